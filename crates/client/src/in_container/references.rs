//! Finds the Swift large objects and symlinks of a folder that refer into that folder.

use super::InContainer;
use crate::{
    Error,
    api::transfer::references::{Reference, ReferenceKind, if_readable, refusal},
};
use boxed::boxed;
use futures::TryStreamExt;
use model::{ObjectEntry, ObjectName, redirects_of};
use std::collections::{BTreeMap, BTreeSet};

const PROBLEM: &str = "is found by their present names in this folder";

/// The manifests and symlinks of a folder that refer into it, and what they refer to. A move of the folder would break
/// them, and their copies would depend on the original.
#[doc(hidden)]
#[derive(Default)]
pub struct FolderReferences {
    referrers: BTreeSet<ObjectName>,
    /// Each name that is referred to, and one of its referrers.
    names: BTreeMap<String, ObjectName>,
    /// The same for the prefixes of dynamic large objects.
    prefixes: BTreeMap<String, ObjectName>,
}

impl InContainer {
    /// Lists a whole folder to find the references within it.
    #[doc(hidden)]
    #[boxed]
    pub async fn references_within(&self, folder: &str) -> Result<FolderReferences, Error> {
        match self.find_references(folder, true).await {
            // A listing with properties needs the right to read every object.
            Err(Error::Denied(_)) => self.find_references(folder, false).await,
            result => result,
        }
    }

    async fn find_references(
        &self,
        folder: &str,
        lists_properties: bool,
    ) -> Result<FolderReferences, Error> {
        let mut found = FolderReferences::default();
        let mut entries = self.list_objects().prefix(folder).properties(lists_properties).entries();
        while let Some(entry) = entries.try_next().await? {
            let may_refer = match &entry.properties {
                Some(properties) => !redirects_of(properties).is_empty(),
                None => entry.size == 0 || entry.notes.bytes.is_some(),
            };
            if !may_refer {
                continue;
            }
            for reference in if_readable(self.references_of(&entry).await)? {
                let is_within = reference.name.starts_with(folder) || reference.covers(folder);
                if is_within && reference.is_in(&self.account, &self.container) {
                    found.add(&entry.name, reference);
                }
            }
        }
        Ok(found)
    }

    async fn references_of(&self, entry: &ObjectEntry) -> Result<Vec<Reference>, Error> {
        let properties = match &entry.properties {
            Some(properties) => properties.clone(),
            None => self.show_object(&entry.name).await?.properties,
        };
        self.client.references((&self.account, &self.container), &entry.name, &properties).await
    }
}

impl FolderReferences {
    fn add(&mut self, referrer: &ObjectName, reference: Reference) {
        self.referrers.insert(referrer.clone());
        let referred = match reference.kind {
            ReferenceKind::Prefix => &mut self.prefixes,
            ReferenceKind::Segment | ReferenceKind::Nested => &mut self.names,
        };
        referred.insert(reference.name, referrer.clone());
    }

    /// Fails unless the whole folder can be transferred.
    pub fn check_all(&self) -> Result<(), Error> {
        self.referrers.first().map_or(Ok(()), |name| Err(refusal(name, PROBLEM)))
    }

    pub(super) fn check_copy(&self, name: &ObjectName) -> Result<(), Error> {
        if self.referrers.contains(name) { Err(refusal(name, PROBLEM)) } else { Ok(()) }
    }

    pub(super) fn check_move(&self, name: &ObjectName) -> Result<(), Error> {
        self.check_copy(name)?;
        let text = name.as_str();
        let mut prefixes = (0..=text.len()).filter_map(|end| text.get(..end));
        let referrer =
            self.names.get(text).or_else(|| prefixes.find_map(|prefix| self.prefixes.get(prefix)));
        match referrer {
            None => Ok(()),
            Some(referrer) => Err(Error::invalid(format!(
                "{name} stays, because the Swift large object or symlink {referrer} takes its data \
                 from it"
            ))),
        }
    }
}
