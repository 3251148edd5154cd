//! Clients that race to store, rename, delete, read and list the objects under a few names.

use super::{WorkloadClient, operator::retry_until_ok, parse, with_timeout, writes::METACHUNK};
use crate::invariant::{
    Invariant,
    atomic_renames::{Effect, NAMES, Request, Sizes},
};
use bytes::Bytes;
use client::{Error, ErrorKind, InContainer, ListedName, ObjectName, Overwrite};
use parking_lot::Mutex;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::sleep;

const PREFIX: &str = "renamed/";

/// What the clients share.
pub struct RenameRace {
    container: &'static str,
    state: Mutex<RaceState>,
}

#[derive(Default)]
struct RaceState {
    /// Orders the starts and the ends of requests.
    clock: u64,
    requests: Vec<Request>,
    /// The data of each object, by its size.
    objects: BTreeMap<u64, Bytes>,
}

impl RenameRace {
    /// A race in one of the workload's containers.
    pub fn new(container: &'static str) -> Self {
        Self { container, state: Mutex::default() }
    }

    /// The requests that had an effect, or may have had one.
    pub fn requests(&self) -> Vec<Request> {
        self.state.lock().requests.clone()
    }

    /// The name that has last got an object.
    fn last_written(&self) -> Option<usize> {
        self.state.lock().requests.iter().rev().find_map(|request| match request.effect {
            Effect::Store(name, Some(_)) | Effect::Rename { to: name, .. } => Some(name),
            _ => None,
        })
    }

    fn tick(&self) -> u64 {
        let mut state = self.state.lock();
        state.clock += 1;
        state.clock
    }

    fn path(&self, name: usize) -> String {
        format!("{}/{PREFIX}{name}", self.container)
    }

    fn name(&self, name: usize) -> ObjectName {
        parse(&self.path(name)).1
    }
}

impl WorkloadClient {
    /// Makes a number of random requests.
    pub async fn race_renames(&self, race: &RenameRace, requests: u32) {
        for done in 0..requests {
            sleep(Duration::from_millis(self.below(200))).await;
            let name = self.below(NAMES as u64) as usize;
            match self.below(20) {
                _ if done == 0 => self.store_to_rename(race, name).await,
                0..3 => self.store_to_rename(race, name).await,
                3 => self.delete_renamed(race, name).await,
                4..6 => self.rename(race, name).await,
                6..13 => self.rename(race, race.last_written().unwrap_or(name)).await,
                13..15 => _ = self.read_renamed(race, name).await,
                _ => _ = self.list_renamed(race).await,
            }
        }
    }

    /// Lists all names, and reads each.
    pub async fn read_all_renamed(&self, race: &RenameRace) {
        retry_until_ok(|| self.list_renamed(race)).await;
        for name in 0..NAMES {
            retry_until_ok(|| self.read_renamed(race, name)).await;
        }
    }

    fn bucket_of(&self, race: &RenameRace) -> InContainer {
        self.client.container(&self.account, &parse(&race.path(0)).0)
    }

    /// Runs a call that returns its effect, and records that. After a timeout, it may have the effect `intended`.
    async fn record_effect(
        &self,
        race: &RenameRace,
        intended: Option<Effect>,
        call: impl Future<Output = Result<Effect, Error>>,
    ) -> Result<(), Error> {
        let start = race.tick();
        let outcome = with_timeout(call).await;
        let request = match &outcome {
            Ok(effect) => Some(Request { span: (start, race.tick()), effect: *effect }),
            Err(error) if error.kind() == ErrorKind::Indeterminate => {
                intended.map(|effect| Request { span: (start, u64::MAX), effect })
            }
            Err(_) => None,
        };
        let name = &self.name;
        self.history.observer().note(format_args!("{name} [{start}] {intended:?}: {outcome:?}"));
        race.state.lock().requests.extend(request);
        outcome.map(drop)
    }

    /// Stores a small, a large or a multipart object.
    async fn store_to_rename(&self, race: &RenameRace, name: usize) {
        let kind = self.below(3) as usize;
        let size = [100, METACHUNK, 5000][kind] + race.state.lock().objects.len() as u64;
        let bytes = self.data_of_size(size);
        race.state.lock().objects.insert(size, bytes.clone());
        let effect = Effect::Store(name, Some(size));
        let store = async {
            if kind == 2 {
                self.upload_parts(&race.path(name), &bytes, 2, "EC22".parse()?).await?;
            } else {
                self.bucket_of(race).put_object(&race.name(name), bytes.clone()).await?;
            }
            Ok(effect)
        };
        self.record_effect(race, Some(effect), store).await.ok();
    }

    async fn delete_renamed(&self, race: &RenameRace, name: usize) {
        let effect = Effect::Store(name, None);
        let delete = async {
            match self.bucket_of(race).delete_object(&race.name(name)).await {
                Ok(_) => Ok(effect),
                Err(Error::NoSuchObject(_)) => Ok(Effect::Read(name, None)),
                Err(error) => Err(error),
            }
        };
        self.record_effect(race, Some(effect), delete).await.ok();
    }

    async fn rename(&self, race: &RenameRace, from: usize) {
        let to = (from + 1 + self.below(NAMES as u64 - 1) as usize) % NAMES;
        let overwrites = self.below(3) == 0;
        let effect = Effect::Rename { from, to, overwrites };
        let overwrite = if overwrites { Overwrite::Always } else { Overwrite::Never };
        let (bucket, old, new) = (self.bucket_of(race), race.name(from), race.name(to));
        let rename = async {
            let (outcome, effect) = match self.bugs.rename(&bucket, &old, &new, overwrite).await {
                Ok(()) => ("done", effect),
                Err(Error::NoSuchObject(_)) => ("without a source", Effect::Read(from, None)),
                Err(Error::AlreadyExists(_)) => ("refused", Effect::Exists(to)),
                Err(error) => return Err(error),
            };
            self.history.observer().count(&format!("renames {outcome}"));
            Ok(effect)
        };
        if let Err(error) = self.record_effect(race, Some(effect), rename).await {
            self.history.observer().count(&format!("renames failed: {:?}", error.kind()));
        }
    }

    async fn read_renamed(&self, race: &RenameRace, name: usize) -> Result<(), Error> {
        let read = async {
            let bytes = match self.bucket_of(race).get_object(&race.name(name)).await {
                Err(Error::NoSuchObject(_)) => return Ok(Effect::Read(name, None)),
                download => download?.bytes().await?,
            };
            let size = bytes.len() as u64;
            if race.state.lock().objects.get(&size) != Some(&bytes) {
                let fault = format!("{} has bytes that no client stored", race.path(name));
                self.history.observer().report_violation(Invariant::ReadIntegrity, fault);
            }
            Ok(Effect::Read(name, Some(size)))
        };
        self.record_effect(race, None, read).await
    }

    async fn list_renamed(&self, race: &RenameRace) -> Result<(), Error> {
        let list = async {
            let rows = self.bucket_of(race).list_objects().prefix(PREFIX).await?.items;
            let entries = Vec::from_iter(rows.into_iter().filter_map(ListedName::entry));
            let sizes: Sizes = std::array::from_fn(|name| {
                entries.iter().find(|entry| entry.name == race.name(name)).map(|entry| entry.size)
            });
            Ok(Effect::List(sizes))
        };
        self.record_effect(race, None, list).await
    }
}

impl super::ClientBugs {
    /// Renames an object, in one step unless that bug is planted.
    pub(crate) async fn rename(
        self,
        bucket: &InContainer,
        from: &ObjectName,
        to: &ObjectName,
        overwrite: Overwrite,
    ) -> Result<(), Error> {
        if !self.renames_in_two_steps {
            return bucket.rename_object(from, to).overwrite(overwrite).await.map(drop);
        }
        bucket.copy_object(from, to).overwrite(overwrite).await?;
        bucket.delete_object(from).await.map(drop)
    }
}
