//! The buckets that imported policies will meet in the account, and their names at the source.

use super::pattern::Renames;
use client::{Client, Error};
use futures::TryStreamExt;
use model::{AccountName, ContainerName, Peer};
use std::collections::{BTreeMap, BTreeSet};

/// The prefix of the internal properties that name the source of an imported bucket.
const IMPORT_PROPERTY: &str = "swift:import-";

/// The internal properties with the source of an unfinished and of a finished import.
pub const STARTED: &str = "swift:import-started";
pub const FINISHED: &str = "swift:import-finished";

/// The buckets of an account that receives an import.
#[derive(Default)]
pub struct BucketNames {
    /// The name in Cairn of each bucket of the source.
    pub imported: Renames,
    /// The account's buckets with other data.
    pub foreign: BTreeSet<String>,
    /// Whether a bucket of the source is finished, so that applications may already use the imported keys.
    pub is_in_use: bool,
    /// Buckets that those applications may have created. Each is compared with a bucket of its name at the source.
    pub newer: BTreeSet<String>,
}

impl BucketNames {
    /// The buckets of this run alone.
    pub fn of(selected: &[(String, ContainerName)]) -> Self {
        let imported = selected.iter().map(|(old, new)| (old.clone(), new.to_string()));
        Self { imported: imported.collect(), ..Self::default() }
    }

    /// Adds the buckets that earlier runs imported, the source's other buckets, and the account's own. `at_source` has
    /// the identity of each bucket of the source. `users_created` is the time of the first imported user.
    pub async fn complete(
        &mut self,
        client: &Client,
        account: &AccountName,
        at_source: &BTreeMap<String, Peer>,
        users_created: Option<u64>,
    ) -> Result<(), Error> {
        let origins = at_source.iter().map(|(old, peer)| (peer.container.to_string(), old));
        let origins = BTreeMap::from_iter(origins);
        let entries: Vec<_> = match client.list_containers(account).entries().try_collect().await {
            Err(Error::NoSuchAccount(_)) => Vec::new(),
            listed => listed?,
        };
        for entry in entries {
            let name = entry.name.to_string();
            if self.is_new_name(&name) {
                continue;
            }
            let container = match client.show_container(account, &entry.name).await {
                Err(error) if error.kind() == model::ErrorKind::NotFound => continue,
                shown => shown?,
            };
            let marks = container.properties.iter();
            let mut marks = marks.filter(|(key, _)| key.starts_with(IMPORT_PROPERTY));
            let origin = marks.find_map(|(_, value)| origins.get(value).copied());
            self.is_in_use |= origin.is_some() && container.properties.contains_key(FINISHED);
            let is_older = users_created.is_none_or(|time| entry.created.unwrap_or(0) < time);
            if let Some(old) = origin
                && !self.imported.contains_key(old)
            {
                self.imported.insert(old.clone(), name);
            } else if origin.is_some() || (is_older && container.objects > 0) {
                self.foreign.insert(name);
            } else if container.objects > 0 {
                self.newer.insert(name);
            }
        }
        if !self.is_in_use {
            self.foreign.append(&mut self.newer);
        }
        for old in at_source.keys() {
            if !self.is_taken(old) {
                self.imported.insert(old.clone(), old.clone());
            }
        }
        Ok(())
    }

    /// The name in Cairn of a bucket of the source.
    pub fn new_name(&self, old: &str) -> String {
        self.imported.get(old).map_or(old, String::as_str).to_owned()
    }

    /// The buckets whose names change.
    pub fn renames(&self) -> Renames {
        self.imported.clone().into_iter().filter(|(old, new)| old != new).collect()
    }

    /// Whether a bucket has this name, at the source or in Cairn.
    pub fn is_taken(&self, name: &str) -> bool {
        self.imported.contains_key(name) || self.is_new_name(name) || self.foreign.contains(name)
    }

    fn is_new_name(&self, name: &str) -> bool {
        self.imported.values().any(|new| new == name)
    }
}
