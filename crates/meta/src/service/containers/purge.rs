//! Purging containers: of each object the versions beyond so many are removed.
//!
//! Where Swift's clients keep versions, the latest version of an object may be a *pointer*: it has no
//! content, and names the older version that is current. Below feature level 2, [`Purge`] counts a
//! pointer as any other version, and would remove the one that it names. So there the leader picks the
//! versions itself, and each is removed on the condition that the object's latest version is still the
//! one that was seen: no version becomes current in between.

use super::{Services, container_of, mismatched, read_failed};
use crate::partition::{Partition, Refusal};
use futures::future::join_all;
use model::{ErrorKind, ListQuery, ListedName, ObjectEntry, ObjectName, Precondition, Version};
use proto::v1;
use state::{
    Answer, Command, DeleteObject, MAX_REMOVED, Purge, PurgeCursor, VERSIONS_ENABLED,
    VERSIONS_LEVEL, read,
};

/// Versions that a step looks at before it ends behind an object.
const LOOKED_AT: usize = 10_000;

impl Services {
    pub(super) async fn purge_container(
        &self,
        message: v1::PurgeContainerRequest,
    ) -> Result<v1::PurgeContainerResponse, Refusal> {
        let (_, _, container) = container_of(&message.account, &message.container)?;
        let partition = self.0.of_container(&container)?;
        let mut purge = Purge {
            container,
            object: message.object.map(|object| object.parse()).transpose()?,
            keep: message.keep,
            markers_before: message.markers_age.map(|age| self.0.now().saturating_sub(age)),
            after: message.after.map(cursor_from).transpose()?,
            limit: MAX_REMOVED,
            delete_grace: self.grace(),
        };
        let picked = picked(&*partition.read().await?, &purge).map_err(read_failed)?;
        if let Some(step) = picked {
            if step.looked_at > 0 || purge.after.is_some() {
                return self.remove_picked(partition, &purge, step).await;
            }
            // There is nothing to remove; the command says what is missing.
            purge.keep = u32::MAX;
        }
        match self.propose(partition, &message.request_id, Command::Purge(purge)).await? {
            Answer::Purged { versions, markers, next } => Ok(response(versions, markers, next)),
            other => Err(mismatched(other)),
        }
    }

    /// Removes what was picked. An object that was changed meanwhile keeps its versions. Requests
    /// need no ids: to remove a version once more changes nothing.
    async fn remove_picked(
        &self,
        partition: &Partition,
        purge: &Purge,
        step: Step,
    ) -> Result<v1::PurgeContainerResponse, Refusal> {
        let Purge { container, delete_grace, .. } = *purge;
        let deleted = step.deleted.into_iter().map(|object| Purge {
            object: Some(object),
            keep: u32::MAX,
            after: None,
            ..purge.clone()
        });
        let doomed = step.doomed.into_iter().map(|Doomed { object, version, latest }| {
            Command::DeleteObject(DeleteObject {
                container,
                object,
                version: Some(version),
                silent: false,
                missing: None,
                precondition: Precondition::Version(latest),
                delete_grace,
            })
        });
        let (mut versions, mut markers) = (0, 0);
        let proposed = doomed.map(|command| partition.propose(self.0.now(), None, command));
        for answer in join_all(proposed).await {
            versions += u32::from(unless_changed(answer)?.is_some());
        }
        for mut purge in deleted {
            loop {
                let command = Command::Purge(purge.clone());
                let answer = partition.propose(self.0.now(), None, command).await;
                let Some(answer) = unless_changed(answer)? else { break };
                let Answer::Purged { versions: more, markers: more_markers, next } = answer else {
                    return Err(mismatched(answer));
                };
                (versions, markers) = (versions + more, markers + more_markers);
                purge.after = next;
                if purge.after.is_none() {
                    break;
                }
            }
        }
        Ok(response(versions, markers, step.next))
    }
}

fn response(versions: u32, markers: u32, next: Option<PurgeCursor>) -> v1::PurgeContainerResponse {
    v1::PurgeContainerResponse { versions, markers, next: next.map(cursor_to) }
}

pub(super) fn cursor_to(PurgeCursor { object, version, kept }: PurgeCursor) -> v1::PurgeCursor {
    v1::PurgeCursor { object: object.to_string(), version: version.map(|version| version.0), kept }
}

pub(super) fn cursor_from(cursor: v1::PurgeCursor) -> Result<PurgeCursor, model::Error> {
    let (object, version) = (cursor.object.parse()?, cursor.version.map(Version));
    Ok(PurgeCursor { object, version, kept: cursor.kept })
}

/// The answer to a command, or none if the version is gone or the object's latest is another.
fn unless_changed(answer: Result<Answer, Refusal>) -> Result<Option<Answer>, Refusal> {
    match answer {
        Err(Refusal::Failed(error))
            if matches!(error.kind, ErrorKind::NotFound | ErrorKind::Precondition) =>
        {
            Ok(None)
        }
        answer => answer.map(Some),
    }
}

/// The versions that one call removes, where there can be pointers.
fn picked(view: &dyn store::Read, purge: &Purge) -> Result<Option<Step>, state::Failure> {
    if read::status(view)?.feature_level >= VERSIONS_LEVEL {
        return Ok(None);
    }
    match read::show_container(view, &purge.container)?.properties.contains_key(VERSIONS_ENABLED) {
        true => Step::pick(view, purge).map(Some),
        false => Ok(None),
    }
}

/// A version to be removed.
#[derive(Debug, PartialEq, Eq)]
struct Doomed {
    object: ObjectName,
    version: Version,
    /// The latest version of the object.
    latest: Version,
}

/// The versions that one call removes.
#[derive(Debug, Default)]
struct Step {
    doomed: Vec<Doomed>,
    /// Objects that are removed with all their versions: they were deleted long ago.
    deleted: Vec<ObjectName>,
    looked_at: usize,
    next: Option<PurgeCursor>,
}

/// The object that a step is at.
#[derive(Clone, Copy)]
struct Run {
    latest: Version,
    /// The version that is current instead of the latest.
    current: Option<Version>,
    kept: u32,
    /// Whether it is removed with all its versions.
    deleted: bool,
}

impl Step {
    /// Picks versions of whole objects, as far as one call may go. The newest stay, and so does the
    /// one that is current; a pointer that is not the latest version says nothing any more.
    fn pick(view: &dyn store::Read, purge: &Purge) -> Result<Self, state::Failure> {
        let mut query = ListQuery {
            prefix: purge.object.as_ref().map(ToString::to_string).unwrap_or_default(),
            versions: true,
            limit: LOOKED_AT as u32,
            ..ListQuery::default()
        };
        if let Some(after) = &purge.after {
            // Behind all versions of the object, or before them: a step that ends within an object
            // is followed by one that begins with it.
            let behind = after.version.filter(|version| version.0 == 0);
            query.marker = after.object.to_string();
            query.marker_version = Some(behind.unwrap_or(Version(u64::MAX)));
        }
        let mut step = Self::default();
        let mut run = None;
        loop {
            let page = read::list_objects(view, &purge.container, &query)?;
            for entry in page.items.into_iter().filter_map(ListedName::entry) {
                if purge.object.as_ref().is_some_and(|object| *object != entry.name) {
                    return Ok(step);
                }
                if step.is_full(entry.latest) {
                    step.next = Some(PurgeCursor { object: entry.name, version: None, kept: 0 });
                    return Ok(step);
                }
                step.look(entry, &mut run, purge);
            }
            match page.next {
                Some((marker, version)) => {
                    (query.marker, query.marker_version) = (marker, version);
                }
                None => return Ok(step),
            }
        }
    }

    fn is_full(&self, between_objects: bool) -> bool {
        self.doomed.len() + self.deleted.len() >= MAX_REMOVED as usize
            || (between_objects && self.looked_at >= LOOKED_AT)
    }

    /// Looks at the next version of an object: of each the latest comes first.
    fn look(&mut self, entry: ObjectEntry, run: &mut Option<Run>, purge: &Purge) {
        self.looked_at += 1;
        let names = state::pointed_version(entry.size, &entry.mime_type);
        let first = Run { latest: entry.version, current: names, kept: 0, deleted: false };
        let run = match entry.latest {
            true => run.insert(first),
            false => run.get_or_insert(first),
        };
        if entry.marker {
            let is_old = purge.markers_before.is_some_and(|time| entry.created < time);
            if entry.latest && is_old {
                run.deleted = true;
                self.deleted.push(entry.name);
            }
            return;
        }
        if run.deleted || (names.is_some() && entry.latest) {
            return;
        }
        if names.is_none() && run.kept < purge.keep.max(1) {
            run.kept += 1;
        } else if run.current != Some(entry.version) {
            let (version, latest) = (entry.version, run.latest);
            self.doomed.push(Doomed { object: entry.name, version, latest });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The versions that a purge removes of an object with these, the newest first: each with the
    /// one that it names, if it is a pointer.
    fn removed(keep: u32, versions: &[(u64, Option<u64>)]) -> Vec<u64> {
        let purge = Purge {
            container: model::ContainerId([0; 32]),
            object: None,
            keep,
            markers_before: None,
            after: None,
            limit: MAX_REMOVED,
            delete_grace: 0,
        };
        let (mut step, mut run) = (Step::default(), None);
        for (index, (version, names)) in versions.iter().enumerate() {
            let entry = ObjectEntry {
                name: "o".parse().unwrap(),
                version: Version(*version),
                latest: index == 0,
                marker: false,
                drained: false,
                content: model::ContentId([0; 16]),
                size: 0,
                hash: None,
                md5: None,
                mime_type: names.map_or("a/b".into(), |named| {
                    format!("a/b;swift_bytes=3;swift_version={named}.{}", "02".repeat(16))
                }),
                policy: "EC".parse().unwrap(),
                created: *version,
                modified: *version,
                delete_at: None,
                properties: None,
                tags: None,
                owner: None,
                parts: None,
                id: None,
                current_since: None,
                current_until: None,
                notes: model::Notes::default(),
                checksum: None,
                lock: model::Lock::default(),
            };
            step.look(entry, &mut run, &purge);
        }
        assert!(step.doomed.iter().all(|doomed| doomed.latest.0 == versions[0].0));
        step.doomed.iter().map(|doomed| doomed.version.0).collect()
    }

    #[test]
    fn what_a_pointer_makes_current_stays() {
        let plain = [(5, None), (4, None), (3, None)];
        assert_eq!(removed(1, &plain), [4, 3]);
        assert_eq!(removed(0, &plain), [4, 3]);
        // Two contents that expire, one written over the other.
        let expiring = [(8, Some(7)), (7, None), (6, Some(5)), (5, None)];
        assert_eq!(removed(1, &expiring), [6, 5]);
        assert_eq!(removed(2, &expiring), [6]);
        // The oldest was restored.
        let restored = [(9, Some(1)), (3, None), (2, None), (1, None)];
        assert_eq!(removed(1, &restored), [2]);
        assert_eq!(removed(2, &restored), Vec::<u64>::new());
    }
}
