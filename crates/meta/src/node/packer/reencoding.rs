//! Explains why the worker `reencode` does not move a version to the policy that a transition has requested.

use crate::node::Node;
use model::{BlobId, ContainerId, ObjectName, PolicyName, SmallPlace, Version, Worker};
use state::{VersionKey, read};

/// Why nothing is re-encoded between a restore and the end of its recovery.
pub(crate) const AWAITS_RECOVERY: &str = "re-encoding waits for `cairn recovery finish`";

/// Data that is re-encoded as a unit.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum ReencodeData {
    /// All data of a version.
    Version(VersionKey),
    /// An extent or a part.
    Extent(BlobId),
    /// Objects of a pack.
    Pack(BlobId),
}

/// Data to re-encode, and why.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ReencodeItem {
    pub data: ReencodeData,
    /// The policy that a transition requests. `None` if the data is re-encoded to meet a redundancy goal.
    pub request: Option<PolicyName>,
}

impl Node {
    /// A lasting reason why the queued transition of a version does not proceed.
    pub(crate) fn transition_obstacle(
        &self,
        container: &ContainerId,
        object: &ObjectName,
        version: Version,
    ) -> Option<String> {
        let partition = self.partition_for_container(container).ok()?;
        if partition.recovery().is_some() {
            return Some(AWAITS_RECOVERY.to_owned());
        }
        if self.registry.settings().pause(Worker::Reencode, self.time()).is_some() {
            return Some(
                "re-encoding is paused until `cairn worker set reencode --resume`".to_owned(),
            );
        }
        let view = partition.local_view();
        let key = VersionKey { container: *container, object: object.clone(), version };
        let Ok(Some(transition)) = read::transition(&*view, &key) else { return None };
        let request = Some(transition.policy);
        // The worker records a failure under the version or, for a packed object, under its pack.
        let mut candidates = vec![ReencodeData::Version(key)];
        if let Ok(Some(small)) = read::small_object(&*view, container, object, Some(version))
            && let SmallPlace::Packed { pack, .. } = small.at.location
        {
            candidates.push(ReencodeData::Pack(pack));
        }
        let stuck = self.packs.stuck.lock();
        let reasons = stuck.get(&partition.id())?;
        candidates
            .into_iter()
            .find_map(|data| reasons.get(&ReencodeItem { data, request: request.clone() }).cloned())
    }
}
