//! Scans the queue of transitions. Accounts take turns, and so do the containers of an account.

use super::{
    jobs::{JobBatches, ReencodeJobs},
    limits::Owner,
};
use meta::packs::{
    PartitionHandle, ReencodeData, ReencodeItem, Transition, VersionContent, VersionKey,
};
use model::{ContainerId, Error, SYSTEM_ACCOUNT, SmallPlace, Version};
use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};
use tokio::time::Instant;

/// Containers that one check discovers, and requests that one step examines.
const STEP_ITEMS: usize = 256;

/// The minimum period of a container's scans, for each request and at most. Stuck requests thus cost little.
const PERIOD_PER_REQUEST: Duration = Duration::from_millis(1);
const MAX_PERIOD: Duration = Duration::from_secs(600);

#[derive(Default)]
pub(super) struct RequestScans {
    /// The key after which the search for containers continues.
    marker: Option<VersionKey>,
    /// The scans of each account, in the order of their turns.
    turns: VecDeque<(Owner, VecDeque<ContainerScan>)>,
    /// When the next scan of a container may begin; `None` during a scan.
    next_scans: BTreeMap<ContainerId, Option<Instant>>,
}

struct ContainerScan {
    container: ContainerId,
    next: Option<Transition>,
    batches: JobBatches,
    began: Instant,
    period: Duration,
}

impl RequestScans {
    pub(super) fn is_idle(&self) -> bool {
        self.turns.is_empty()
    }

    /// Begins scans of the next containers that have requests.
    pub(super) fn discover(&mut self, partition: &PartitionHandle) -> Result<(), Error> {
        let began = Instant::now();
        self.next_scans.retain(|_, next| next.is_none_or(|next| began < next));
        for _ in 0..STEP_ITEMS {
            let Some(first) = partition.next_transition(self.marker.take().as_ref())? else {
                break;
            };
            // The container's last possible key: the greatest name of 1024 bytes, and the oldest version.
            let (container, object) =
                (first.at.container, char::MAX.to_string().repeat(256).parse()?);
            self.marker = Some(VersionKey { container, object, version: Version(0) });
            if self.next_scans.contains_key(&container) {
                continue;
            }
            let owner = Some(partition.account_of(&container)?.unwrap_or(SYSTEM_ACCOUNT.parse()?));
            let (batches, period) = Default::default();
            let scan = ContainerScan { container, next: Some(first), batches, began, period };
            self.next_scans.insert(container, None);
            match self.turns.iter_mut().find(|(other, _)| *other == owner) {
                Some((_, scans)) => scans.push_back(scan),
                None => self.turns.push_back((owner, [scan].into())),
            }
        }
        Ok(())
    }

    /// Starts some jobs. Returns whether more could start.
    pub(super) fn advance(
        &mut self,
        partition: &PartitionHandle,
        jobs: &mut ReencodeJobs,
    ) -> Result<bool, Error> {
        for _ in 0..STEP_ITEMS {
            let turn = self.turns.iter().position(|(owner, _)| jobs.has_room(owner));
            let Some((owner, mut scans)) = turn.and_then(|turn| self.turns.remove(turn)) else {
                return Ok(false);
            };
            let Some(mut scan) = scans.pop_front() else { continue };
            let next = scan.next_job(partition);
            if let Ok(Some(_)) = next {
                scans.push_back(scan);
            } else {
                self.next_scans
                    .insert(scan.container, Some(scan.began + scan.period.min(MAX_PERIOD)));
            }
            self.turns.push_back((owner.clone(), scans));
            jobs.start(&owner, next?.unwrap_or_default());
        }
        Ok(true)
    }
}

impl ContainerScan {
    /// Examines one request, and returns the items that are ready for a job. `None` at the end of the scan.
    fn next_job(
        &mut self,
        partition: &PartitionHandle,
    ) -> Result<Option<Vec<ReencodeItem>>, Error> {
        let Some(Transition { at, policy, .. }) = self.next.take() else {
            return Ok(self.batches.pop());
        };
        self.next = partition
            .next_transition(Some(&at))?
            .filter(|next| next.at.container == self.container);
        self.period += PERIOD_PER_REQUEST;
        let data = if let VersionContent::Small(object) = partition.version_content(&at)?
            && let SmallPlace::Packed { pack, .. } = object.at.location
            && partition.target(&policy).is_ok_and(|target| !target.is_remote())
        {
            ReencodeData::Pack(pack)
        } else {
            ReencodeData::Version(at)
        };
        Ok(Some(self.batches.add(ReencodeItem { data, request: Some(policy.clone()) }, policy)))
    }
}
