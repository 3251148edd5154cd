//! Removes expired versions.
//!
//! The worker scans an index by expiry time, in passes. Each step continues where the last one stopped, so versions
//! that must wait, such as those in frozen containers, do not block later ones. The command checks each version again.

use super::{FRUITLESS_SCAN_FACTOR, IDLE, PartitionLeader};
use crate::{
    consensus::partition::{Partition, RequestError},
    node::Node,
};
use model::{Action, Container, ContainerId, Error, ObjectName, Subject, Version};
use state::{Command, CommandResponse, Date, Expire, MAX_EXPIRED, read::ExpiryCursor};
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;
use work::{BackgroundTask, NextStep, WorkMeter};

/// Interval at which the scan restarts, and so revisits the versions that had to wait.
const PASS_INTERVAL: Duration = Duration::from_secs(10);

/// The position of a scan.
struct ExpiryPass {
    began: Instant,
    /// The time spent on pages that had only versions which must wait.
    fruitless_time: Duration,
    /// Where the scan continues; `None` at the start.
    cursor: Option<ExpiryCursor>,
}

impl ExpiryPass {
    fn new() -> Self {
        Self { began: Instant::now(), fruitless_time: Duration::ZERO, cursor: None }
    }

    fn is_due_again(&self) -> bool {
        self.began.elapsed() >= PASS_INTERVAL.max(self.fruitless_time * FRUITLESS_SCAN_FACTOR)
    }
}

pub(crate) struct ExpiryWorker {
    leader: PartitionLeader,
    pass: ExpiryPass,
}

impl ExpiryWorker {
    pub(crate) fn new(leader: PartitionLeader) -> Self {
        Self { leader, pass: ExpiryPass::new() }
    }
}

impl BackgroundTask for ExpiryWorker {
    async fn step(&mut self, _: &WorkMeter) -> Result<NextStep, Error> {
        match expire_next_page(&self.leader.node, &self.leader.partition, &mut self.pass).await {
            Ok(true) => Ok(NextStep::More),
            Ok(false) => {
                if self.pass.is_due_again() {
                    self.pass = ExpiryPass::new();
                }
                Ok(IDLE)
            }
            Err(error) => {
                self.pass = ExpiryPass::new();
                Err(error.into())
            }
        }
    }
}

/// Reads one page of the index, and proposes one command per container. Returns false when no more versions are due.
async fn expire_next_page(
    node: &Node,
    partition: &Partition,
    pass: &mut ExpiryPass,
) -> Result<bool, RequestError> {
    let began = Instant::now();
    let page = {
        let view = partition.local_view();
        let clock = node.date();
        // After a recent jump of the clock, which may be an error, the versions that expire before the jump's end must
        // wait. So the scan skips them.
        if let Some(jumped_to) = partition.clock_jump(clock.as_micros()) {
            let after_jump = ExpiryCursor::before(Date::from_micros(jumped_to));
            pass.cursor = pass.cursor.take().max(Some(after_jump));
        }
        let log_time = partition.time(clock.as_micros());
        state::read::expired(&*view, pass.cursor.as_ref(), clock, log_time, MAX_EXPIRED)
            .map_err(|e| Error::internal(e.to_string()))?
    };
    if page.versions.is_empty() && page.more {
        pass.fruitless_time += began.elapsed();
    }
    let mut due: BTreeMap<ContainerId, Vec<(ObjectName, Version)>> = BTreeMap::new();
    for (container, object, version) in page.versions {
        due.entry(container).or_default().push((object, version));
    }
    let commands = due.into_iter().map(|(id, versions)| expire(node, partition, id, versions));
    let has_fit = futures::future::try_join_all(commands).await?;
    if has_fit.contains(&false) {
        // The versions that did not fit into a command are still in the index.
        return Ok(true);
    }
    pass.cursor = page.upto.or(pass.cursor.take());
    Ok(page.more)
}

/// Removes versions of one container. Returns false if not all fit into the command.
async fn expire(
    node: &Node,
    partition: &Partition,
    container: ContainerId,
    versions: Vec<(ObjectName, Version)>,
) -> Result<bool, RequestError> {
    let count = versions.len();
    let delete_grace = node.config.delete_grace.as_micros() as u64;
    let audited_container =
        state::read::find_container(&*partition.local_view(), &container).ok().flatten();
    let command = Command::Expire(Expire { container, versions: versions.clone(), delete_grace });
    match partition.propose(node.now(), None, command).await {
        Ok(CommandResponse::Expired { versions: expired, looked_at }) => {
            metrics::counter!("cairn_expired_versions_total").increment(expired.into());
            if expired > 0
                && let Some(container) = audited_container
            {
                audit_expired(node, partition, &container, &versions[..looked_at as usize]);
            }
            Ok(looked_at as usize == count)
        }
        Ok(_) => {
            Err(Error::internal("expiring versions returned the result of another command").into())
        }
        // The container was frozen or deleted meanwhile.
        Err(RequestError::Failed(error)) if error.subject == Subject::Container => Ok(true),
        Err(other_error) => Err(other_error),
    }
}

/// Writes an audit line for each version that is gone, or whose object has no current version left. The command
/// reports only their number.
fn audit_expired(
    node: &Node,
    partition: &Partition,
    container: &Container,
    versions: &[(ObjectName, Version)],
) {
    let view = partition.local_view();
    for (object, version) in versions {
        let is_gone = |version: Option<Version>| {
            state::read::show_object(&*view, &container.id, object, version).is_err()
        };
        let action = if is_gone(Some(*version)) {
            Action::DeleteObjectVersion
        } else if is_gone(None) {
            Action::DeleteObject
        } else {
            continue;
        };
        node.config.audit.record(&audit::Event {
            kind: audit::Kind::Deletion,
            api: "expiry",
            action: action.name(),
            account: Some(container.account.as_str()),
            bucket: Some(container.name.as_str()),
            object: Some(object.as_str()),
            version: Some(&s3::version::text(model::VersionId::Number(*version))),
            ..Default::default()
        });
    }
}
