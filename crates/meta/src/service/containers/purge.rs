//! Purges a container: removes all but the newest N versions of each object.
//!
//! In a container with Swift versioning, the latest version of an object may be a *pointer*: it has no data, and refers
//! to the older version that is current. Below feature level 2, [`Purge`] counts a pointer like any other version, and
//! would remove the version that it refers to. So at that feature level the leader picks the versions itself. It
//! removes each on the condition that the object's latest version is unchanged, so no version becomes current in
//! between.

use crate::{
    consensus::partition::{Partition, RequestError},
    service::{Services, bulk_commands::run_commands, parse_container, unexpected_result},
    storage::scan_pool,
};
use model::{
    ErrorKind, ListQuery, ListedName, ObjectEntry, ObjectName, Precondition, Version, level,
};
use proto::v1;
use state::{
    Command, CommandResponse, DeleteObject, MAX_REMOVED, Purge, PurgeCursor, VERSIONS_ENABLED, read,
};

/// After scanning this many versions, a step stops at the next object boundary.
const MAX_SCANNED: usize = 10_000;

impl Services {
    pub(crate) async fn purge_container(
        &self,
        message: v1::PurgeContainerRequest,
    ) -> Result<v1::PurgeContainerResponse, RequestError> {
        let (_, _, container) = parse_container(&message.account, &message.container)?;
        let partition = self.node.partition_for_container(&container)?;
        let tenant = scan_pool::tenant_of(&message);
        let mut purge = Purge {
            container,
            object: message.object.map(|object| object.parse()).transpose()?,
            keep: message.keep,
            markers_before: message.markers_age.map(|age| self.node.now().saturating_sub(age)),
            after: message.after.map(cursor_from_proto).transpose()?,
            limit: MAX_REMOVED,
            delete_grace: self.delete_grace_micros(),
        };
        let view = partition.linearizable_view().await?;
        let requested = purge.clone();
        let pick = Box::pin(async move { pick_versions(&*view, &requested) });
        // With a `step`, the leader has picked the versions. Without one, the state machine picks them.
        if let Some(step) = scan_pool::run_listing(tenant, pick).await?? {
            if step.scanned > 0 || purge.after.is_some() {
                return self.remove_picked(partition, &purge, step).await;
            }
            // The scan found no version at all, so the container is empty or the object is missing. The command tells
            // these apart and reports the error. With this `keep`, it spares any version that was written meanwhile.
            purge.keep = u32::MAX;
        }
        match self.propose(partition, &message.request_id, Command::Purge(purge)).await? {
            CommandResponse::Purged { versions, markers, next } => {
                Ok(purge_response(versions, markers, next))
            }
            other => Err(unexpected_result(other)),
        }
    }

    /// Removes the picked versions. An object that was changed meanwhile keeps its versions. The commands need no
    /// request ids, because removing a version is idempotent.
    async fn remove_picked(
        &self,
        partition: &Partition,
        purge: &Purge,
        step: PurgeStep,
    ) -> Result<v1::PurgeContainerResponse, RequestError> {
        let Purge { container, delete_grace, .. } = *purge;
        let commands =
            step.candidates.into_iter().map(|PurgeCandidate { object, version, latest }| {
                Command::DeleteObject(DeleteObject {
                    container,
                    object,
                    version: Some(version),
                    is_expiry: false,
                    marker_policy_if_missing: None,
                    precondition: Precondition::Version(latest),
                    delete_grace,
                })
            });
        let mut versions = 0;
        let mut markers = 0;
        let proposed = commands.map(|command| self.propose_in_time(partition, None, command));
        for reply in run_commands(proposed).await {
            versions += u32::from(unless_changed(reply)?.is_some());
        }
        // For an object that was deleted long ago, the state machine removes the old delete marker with the versions
        // that it hides. `keep` protects the versions of an object that was written again meanwhile.
        for object in step.deleted {
            let mut purge =
                Purge { object: Some(object), keep: u32::MAX, after: None, ..purge.clone() };
            loop {
                let command = Command::Purge(purge.clone());
                let reply = self.propose_in_time(partition, None, command).await;
                let Some(reply) = unless_changed(reply)? else { break };
                let CommandResponse::Purged {
                    versions: more_versions,
                    markers: more_markers,
                    next,
                } = reply
                else {
                    return Err(unexpected_result(reply));
                };
                versions += more_versions;
                markers += more_markers;
                purge.after = next;
                if purge.after.is_none() {
                    break;
                }
            }
        }
        Ok(purge_response(versions, markers, step.next))
    }
}

fn purge_response(
    versions: u32,
    markers: u32,
    next: Option<PurgeCursor>,
) -> v1::PurgeContainerResponse {
    v1::PurgeContainerResponse { versions, markers, next: next.map(cursor_to_proto) }
}

pub(crate) fn cursor_to_proto(
    PurgeCursor { object, version, kept }: PurgeCursor,
) -> v1::PurgeCursor {
    v1::PurgeCursor { object: object.to_string(), version: version.map(|version| version.0), kept }
}

pub(crate) fn cursor_from_proto(cursor: v1::PurgeCursor) -> Result<PurgeCursor, model::Error> {
    Ok(PurgeCursor {
        object: cursor.object.parse()?,
        version: cursor.version.map(Version),
        kept: cursor.kept,
    })
}

/// The result of a command, or `None` if the version is gone or the object has another latest version.
fn unless_changed(
    reply: Result<CommandResponse, RequestError>,
) -> Result<Option<CommandResponse>, RequestError> {
    match reply {
        Err(RequestError::Failed(error))
            if matches!(error.kind, ErrorKind::NotFound | ErrorKind::Precondition) =>
        {
            Ok(None)
        }
        reply => reply.map(Some),
    }
}

/// Picks the versions that one call removes. Returns `None` if the state machine can pick them itself, because it knows
/// pointers or the container has none.
fn pick_versions(
    view: &dyn kvstore::Read,
    purge: &Purge,
) -> Result<Option<PurgeStep>, state::Failure> {
    if read::status(view)?.feature_level >= level::VERSIONS {
        return Ok(None);
    }
    let container = read::show_container(view, &purge.container)?;
    if !container.properties.contains_key(VERSIONS_ENABLED) {
        return Ok(None);
    }
    PurgeStep::pick(view, purge).map(Some)
}

/// A version to be removed.
#[derive(Debug, PartialEq, Eq)]
struct PurgeCandidate {
    object: ObjectName,
    version: Version,
    /// The latest version of the object.
    latest: Version,
}

/// The versions that one call removes.
#[derive(Debug, Default)]
struct PurgeStep {
    candidates: Vec<PurgeCandidate>,
    /// Objects that are removed with all their versions: they were deleted long ago.
    deleted: Vec<ObjectName>,
    scanned: usize,
    next: Option<PurgeCursor>,
}

/// The state of the object that a step is scanning.
#[derive(Clone, Copy)]
struct ObjectScan {
    latest: Version,
    /// The version that the latest version points to, if that is a pointer.
    current: Option<Version>,
    kept: u32,
    /// Whether the object is removed with all its versions.
    deleted: bool,
}

impl PurgeStep {
    /// Picks versions, up to the limit of one call. The newest versions are kept, and so is the current one. A pointer
    /// that is not the latest version is obsolete.
    fn pick(view: &dyn kvstore::Read, purge: &Purge) -> Result<Self, state::Failure> {
        let mut query = ListQuery {
            prefix: purge.object.as_ref().map(ToString::to_string).unwrap_or_default(),
            versions: true,
            limit: MAX_SCANNED as u32,
            ..ListQuery::default()
        };
        if let Some(after) = &purge.after {
            // Versions are listed from the highest down. A cursor at version 0 has finished its object. With any other
            // cursor, the object is scanned again from its latest version.
            let has_finished_object = after.version == Some(Version(0));
            query.marker = after.object.to_string();
            query.marker_version = Some(Version(if has_finished_object { 0 } else { u64::MAX }));
        }
        let mut step = Self::default();
        let mut scan = None;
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
                step.visit(entry, &mut scan, purge);
            }
            match page.next {
                Some((marker, version)) => {
                    query.marker = marker;
                    query.marker_version = version;
                }
                None => return Ok(step),
            }
        }
    }

    fn is_full(&self, between_objects: bool) -> bool {
        self.candidates.len() + self.deleted.len() >= MAX_REMOVED as usize
            || (between_objects && self.scanned >= MAX_SCANNED)
    }

    /// Keeps the next version of an object, or picks it for removal. Each object's latest version comes first. An
    /// object whose latest version is an old delete marker is picked as a whole. Otherwise the markers stay, and so do
    /// a latest pointer, its target, and the newest `keep` versions with data.
    fn visit(&mut self, entry: ObjectEntry, scan: &mut Option<ObjectScan>, purge: &Purge) {
        self.scanned += 1;
        let pointed_version = state::pointed_version(entry.size, &entry.mime_type);
        let is_pointer = pointed_version.is_some();
        if entry.latest {
            *scan = None;
        }
        let scan = scan.get_or_insert(ObjectScan {
            latest: entry.version,
            current: pointed_version,
            kept: 0,
            deleted: false,
        });
        if entry.marker {
            let is_old = purge.markers_before.is_some_and(|time| entry.created < time);
            if entry.latest && is_old {
                scan.deleted = true;
                self.deleted.push(entry.name);
            }
            return;
        }
        if scan.deleted || (is_pointer && entry.latest) {
            return;
        }
        if !is_pointer && scan.kept < purge.keep.max(1) {
            scan.kept += 1;
        } else if scan.current != Some(entry.version) {
            self.candidates.push(PurgeCandidate {
                object: entry.name,
                version: entry.version,
                latest: scan.latest,
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The versions that a purge removes from an object. `versions` is newest first, each with its target if it is a
    /// pointer.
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
        let (mut step, mut scan) = (PurgeStep::default(), None);
        for (index, (version, target)) in versions.iter().enumerate() {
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
                mime_type: target.map_or("a/b".into(), |pointed| {
                    format!("a/b;swift_bytes=3;swift_version={pointed}.{}", "02".repeat(16))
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
            step.visit(entry, &mut scan, &purge);
        }
        assert!(step.candidates.iter().all(|candidate| candidate.latest.0 == versions[0].0));
        step.candidates.iter().map(|candidate| candidate.version.0).collect()
    }

    #[test]
    fn purge_keeps_the_target_of_a_pointer() {
        let plain = [(5, None), (4, None), (3, None)];
        assert_eq!(removed(1, &plain), [4, 3]);
        assert_eq!(removed(0, &plain), [4, 3]);
        // Two expiring uploads, the second overwriting the first.
        let expiring = [(8, Some(7)), (7, None), (6, Some(5)), (5, None)];
        assert_eq!(removed(1, &expiring), [6, 5]);
        assert_eq!(removed(2, &expiring), [6]);
        // The oldest was restored.
        let restored = [(9, Some(1)), (3, None), (2, None), (1, None)];
        assert_eq!(removed(1, &restored), [2]);
        assert_eq!(removed(2, &restored), Vec::<u64>::new());
    }
}
