//! The scans of a whole container that a command will run, so that the replicas can run them before it is proposed. A
//! store then knows the ranges that hold only tombstones, and skips them when the command is applied, where a long scan
//! would pause the whole partition.
//!
//! A command reads a bounded number of records, but passes any number of tombstones between them. The tests' harness
//! checks that each such scan of each command is listed here.

use super::{container::MAX_REMOVED_MARKERS, purge};
use crate::{
    Command, Failure, Flush, FlushUnlocked, MAX_REMOVED,
    kv::{containers::container, key::RecordKey, multipart::upload, objects::version},
    machine::multipart::orphan_parts::MAX_UPLOADS_PER_COMMAND,
};
use kvstore::{Read, gaps::PlannedScan};
use model::{AccountName, ContainerId, ContainerName, ReplicaAction, sites::BucketChange};

/// What a command will scan in one container.
#[derive(Debug)]
pub struct ContainerScans {
    /// The container's account.
    pub account: AccountName,
    /// The container.
    pub container: ContainerName,
    /// The scans of its revisions and of its open uploads.
    pub scans: Vec<PlannedScan>,
}

/// The scans of a command. `None` if it scans no container. `view` is called only for commands that do.
///
/// # Errors
/// The key-value store cannot be read.
pub fn planned_scans(
    command: &Command,
    view: impl FnOnce() -> Box<dyn Read>,
) -> Result<Option<ContainerScans>, Failure> {
    let Some((id, scans)) = of_command(command) else { return Ok(None) };
    let record = container::read_including_hidden(&*view(), id)?;
    Ok(record.map(|it| ContainerScans { account: it.account, container: it.name, scans }))
}

/// Whether a command may pass the tombstones of all objects or uploads that a container once had.
pub fn scans_container(command: &Command) -> bool {
    of_command(command).is_some()
}

/// The container that a command scans, and the scans. Unless its arm returns early, a command scans the open uploads,
/// after the scan of revisions that the arm gives, if any.
pub(crate) fn of_command(command: &Command) -> Option<(&ContainerId, Vec<PlannedScan>)> {
    let removals = MAX_REMOVED as usize;
    let (id, revisions) = match command {
        Command::DeleteContainer { container } => {
            (container, Some(ascending(version::all(container), MAX_REMOVED_MARKERS)))
        }
        Command::DeleteEmptyContainer { container, .. }
        | Command::Flush(Flush { container, .. }) => {
            (container, Some(descending(version::all(container), removals)))
        }
        Command::FlushUnlocked(FlushUnlocked { flush, after }) => {
            let id = &flush.container;
            let mut scan = descending(version::all(id), purge::MAX_VISITED);
            if let Some((name, version)) = after {
                scan.keys.end = version::key(id, name.as_str(), *version).into_bytes();
            }
            (id, Some(scan))
        }
        Command::DiscardSnapshot(discard) => {
            (&discard.container, Some(descending(version::all(&discard.container), removals)))
        }
        Command::Purge(purge) => {
            let keys = purge::unvisited_keys(purge);
            let scan = PlannedScan { keys, descending: false, pairs: purge::MAX_VISITED + 1 };
            return Some((&purge.container, vec![scan]));
        }
        Command::SetReplica(set) => match set.action {
            ReplicaAction::Accept { .. } => return Some(first_revision(&set.container)),
            ReplicaAction::Promote => (&set.container, None),
            _ => return None,
        },
        Command::SetBucketSite(set) => match set.change {
            BucketChange::Accept { .. } => return Some(first_revision(&set.container)),
            BucketChange::Promote { .. } => (&set.container, None),
            _ => return None,
        },
        Command::PublishSnapshot(publish) => (&publish.container, None),
        _ => return None,
    };
    let uploads = ascending(upload::all(id), MAX_UPLOADS_PER_COMMAND);
    Some((id, revisions.into_iter().chain([uploads]).collect()))
}

/// The scan that finds out whether a container has any revision.
fn first_revision(id: &ContainerId) -> (&ContainerId, Vec<PlannedScan>) {
    (id, vec![ascending(version::all(id), 0)])
}

/// A command reads one record more than its limit, to learn whether any remain.
fn ascending(prefix: RecordKey, limit: usize) -> PlannedScan {
    let keys = prefix.clone().into_bytes()..prefix.successor();
    PlannedScan { keys, descending: false, pairs: limit + 1 }
}

fn descending(prefix: RecordKey, limit: usize) -> PlannedScan {
    PlannedScan { descending: true, ..ascending(prefix, limit) }
}
