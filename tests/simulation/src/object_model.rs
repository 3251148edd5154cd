//! A minimal sequential model of one object and its operations. Every history must be linearizable against it.

use crate::{
    contents::{ContentId, ContentStore},
    history::{Action, Operation, Outcome},
    workload::keeps_versions,
};
use model::Version;

/// A version.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct StoredVersion {
    /// The version number, if the writer received it.
    version: Option<Version>,
    /// The data, or `None` for a delete marker.
    content: Option<ContentId>,
    data_discarded: bool,
    /// The expiry time, in Unix seconds.
    delete_at: Option<u64>,
}

impl StoredVersion {
    fn matches_outcome(&self, outcome: Outcome, contents: &mut ContentStore) -> bool {
        let Some(content) = self.content else { return outcome == Outcome::Missing };
        match outcome {
            Outcome::Drained => self.data_discarded,
            Outcome::Found(seen_id) => !self.data_discarded && seen_id == content,
            Outcome::Observed(observation) => {
                !self.data_discarded && contents.matches_observation(content, &observation)
            }
            _ => false,
        }
    }
}

/// An object's versions, oldest first. In an unversioned container there is at most one.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct ObjectModel(Vec<StoredVersion>);

impl ObjectModel {
    fn latest(&self) -> Option<&StoredVersion> {
        self.0.last().filter(|entry| entry.content.is_some())
    }

    fn position(&self, version: Version) -> Option<usize> {
        self.0.iter().position(|entry| entry.version == Some(version))
    }

    /// Returns the object with a new latest version, or `None` if its number is not above all others.
    fn with_new_version(&self, operation: &Operation, content: Option<ContentId>) -> Option<Self> {
        let version = operation.version;
        let before = self.0.iter().rev().find_map(|entry| entry.version);
        if version.is_some() && version <= before {
            return None;
        }
        let is_versioned = keeps_versions(&operation.object);
        let mut after = if is_versioned { self.clone() } else { Self::default() };
        if is_versioned || content.is_some() {
            after.0.push(StoredVersion {
                version,
                content,
                data_discarded: false,
                delete_at: None,
            });
        }
        Some(after)
    }

    /// Returns the object with its latest version changed.
    fn with_latest_changed(&self, change: impl FnOnce(&mut StoredVersion)) -> Self {
        let mut after = self.clone();
        if let Some(entry) = after.0.last_mut() {
            change(entry);
        }
        after
    }

    /// Returns the state after an operation, or `None` if its outcome is impossible in this state. An operation with an
    /// unknown outcome is applied if the state allows it.
    pub fn after(&self, operation: &Operation, contents: &mut ContentStore) -> Option<Self> {
        use {Action as A, Outcome as O};
        let unchanged_if = |holds: bool| holds.then(|| self.clone());
        let latest = self.latest();
        let intact = latest.filter(|entry| !entry.data_discarded).and_then(|entry| entry.content);
        match (operation.action, operation.outcome) {
            (A::Read, O::Missing) => unchanged_if(latest.is_none()),
            (A::Read, outcome) => {
                unchanged_if(latest.is_some_and(|entry| entry.matches_outcome(outcome, contents)))
            }
            (A::ReadVersion(version), outcome) => match self.position(version) {
                Some(at) => unchanged_if(self.0[at].matches_outcome(outcome, contents)),
                None => unchanged_if(outcome == O::Missing),
            },
            (_, O::Drained) => unchanged_if(latest.is_some_and(|entry| entry.data_discarded)),
            (A::Put(_) | A::PutUntil(..) | A::Append(_), O::Exists) => {
                unchanged_if(latest.is_some())
            }
            (A::Put(content) | A::PutInParts(content), O::Done | O::Unknown) => {
                self.with_new_version(operation, Some(content))
            }
            (A::PutUntil(content, second), O::Done | O::Unknown) => {
                let after = self.with_new_version(operation, Some(content))?;
                Some(after.with_latest_changed(|entry| entry.delete_at = Some(second)))
            }
            (A::Expire(content, second), _) => self.after_expiry(content, second),
            (A::Append(more), O::Done | O::Unknown) => match (latest, intact) {
                (None, _) => self.with_new_version(operation, Some(more)),
                (Some(_), None) => None,
                (Some(entry), Some(content)) => {
                    let is_another_version =
                        |reported| entry.version.is_some_and(|known| known != reported);
                    if operation.version.is_some_and(is_another_version) {
                        return None;
                    }
                    let content = contents.append(content, more)?;
                    Some(self.with_latest_changed(|entry| entry.content = Some(content)))
                }
            },
            (A::Truncate(size), O::Done | O::Unknown) => {
                let content = contents.truncate(intact?, size)?;
                Some(self.with_latest_changed(|entry| entry.content = Some(content)))
            }
            (A::Truncate(size), O::TooShort) => unchanged_if(contents.size(intact?)? < size),
            (A::Drain, O::Done | O::Unknown) => {
                latest.map(|_| self.with_latest_changed(|entry| entry.data_discarded = true))
            }
            (A::Truncate(_) | A::Drain, O::Missing) => unchanged_if(latest.is_none()),
            // A versioned container gets a delete marker, even on top of another marker.
            (A::Delete(marks_missing), outcome) => {
                let finds_nothing =
                    self.0.is_empty() && !(marks_missing && keeps_versions(&operation.object));
                match outcome {
                    O::Done | O::Unknown if !finds_nothing => {
                        self.with_new_version(operation, None)
                    }
                    O::Missing => unchanged_if(finds_nothing),
                    _ => None,
                }
            }
            (A::Remove(version), O::Done | O::Unknown) => {
                let mut after = self.clone();
                after.0.remove(self.position(version)?);
                Some(after)
            }
            (A::Remove(version), O::Missing) => unchanged_if(self.position(version).is_none()),
            (A::Purge(keep), O::Done | O::Unknown) => Some(self.after_purge(keep)),
            (
                A::Put(_) | A::PutInParts(_) | A::PutUntil(..) | A::Append(_) | A::Purge(_),
                O::Missing,
            )
            | (_, O::Rejected | O::Exists | O::TooShort | O::Found(_) | O::Observed(_)) => None,
        }
    }

    /// Removes an expired version. A delete marker replaces it if an older version would become visible.
    fn after_expiry(&self, content: ContentId, second: u64) -> Option<Self> {
        let expires = |entry: &StoredVersion| {
            entry.content == Some(content) && entry.delete_at == Some(second)
        };
        let mut after = self.clone();
        let at = after.0.iter().position(expires)?;
        after.0.remove(at);
        if at == after.0.len() && after.latest().is_some() {
            let marker = StoredVersion {
                version: None,
                content: None,
                data_discarded: false,
                delete_at: None,
            };
            after.0.push(marker);
        }
        Some(after)
    }

    /// Keeps the newest `keep` versions, and all delete markers.
    fn after_purge(&self, keep: u32) -> Self {
        let mut newer_count = 0;
        let mut after = self.clone();
        after.0.reverse();
        after.0.retain(|entry| {
            newer_count += u32::from(entry.content.is_some());
            entry.content.is_none() || newer_count <= keep
        });
        after.0.reverse();
        after
    }
}
