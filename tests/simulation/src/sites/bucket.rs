//! The replicated bucket, as one site's state store has it.

use super::{NAMES, data::DataMap};
use kvstore::Read;
use model::{
    ChangesQuery, ContainerId, CurrentVersion, DetailsQuery, Hash, ObjectEntry, ObjectName,
    ReplicaStatus, ReplicationState, ReplicationStatus, Version, VersionAttributes, VersionDetails,
};
use state::{Failure, read};
use std::collections::{BTreeMap, BTreeSet};

/// What a mirror must preserve of a version or a delete marker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VersionFacts {
    /// Its attributes, without the data key, which each site seals differently.
    pub attributes: VersionAttributes,
    /// `None` for a delete marker.
    pub data: Option<DataFacts>,
}

/// The same for a version's data.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DataFacts {
    /// Whether the data was discarded.
    pub drained: bool,
    encrypted: bool,
    size: u64,
    /// Left out for ciphertext, whose header has the sealed key.
    hash: Option<Hash>,
    md5: Option<[u8; 16]>,
}

/// An object's versions and delete markers.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ObjectState {
    /// By number.
    pub versions: BTreeMap<Version, VersionFacts>,
    /// The current one.
    pub current: Option<CurrentVersion>,
}

/// The state of each name, also of those without versions.
pub type Objects = BTreeMap<ObjectName, ObjectState>;

/// The successive states of a bucket, each with the log time from which it held.
pub type Timeline = [(u64, Objects)];

/// The bucket after a log entry.
#[derive(Clone, Default)]
pub struct BucketState {
    /// The log time.
    pub time: u64,
    /// The objects.
    pub objects: Objects,
    /// Their listing entries.
    pub entries: Vec<ObjectEntry>,
    /// Set at a source.
    pub source: Option<ReplicationStatus>,
    /// Set at a replica.
    pub replica: Option<ReplicaStatus>,
    /// The queued and the failed names.
    pub queued: BTreeSet<ObjectName>,
    /// The names that S3 reports as `COMPLETED`.
    pub completed: Vec<ObjectName>,
    /// Where the data is. Only the incidents that look at the disks fill it in.
    pub data: DataMap,
}

impl VersionFacts {
    fn of(details: &VersionDetails) -> Self {
        let ObjectEntry { marker, drained, size, hash, md5, .. } = details.entry;
        let mut attributes = details.attributes();
        let encrypted = attributes.protection.encryption.take().is_some();
        // The key of discarded data does not travel.
        let hash = hash.filter(|_| !encrypted && !drained);
        let data = DataFacts { drained, encrypted: encrypted && !drained, size, hash, md5 };
        Self { attributes, data: (!marker).then_some(data) }
    }
}

impl ObjectState {
    /// The version that a read returns.
    pub fn visible(&self) -> Option<&VersionFacts> {
        let CurrentVersion::Version { version, .. } = self.current? else { return None };
        self.versions.get(&version).filter(|facts| facts.data.is_some())
    }

    /// Whether two states agree on a version, or with `None`, on which version is visible.
    pub fn agrees(&self, other: &Self, on: Option<Version>) -> bool {
        let number = |state: &Self| state.visible().map(|facts| facts.attributes.version);
        match on {
            Some(version) => self.versions.get(&version) == other.versions.get(&version),
            None => number(self) == number(other),
        }
    }

    /// As [`Self::agrees`], for a source and a replica in the middle of a transfer. A null version gets its number as id
    /// there if its successor arrives before its removal.
    pub fn explains(&self, replica: &Self, on: Option<Version>) -> bool {
        let numbered = |version| {
            let mut facts = self.versions.get(&version)?.clone();
            facts.attributes.null = false;
            Some(facts)
        };
        self.agrees(replica, on)
            || on
                .is_some_and(|version| numbered(version).as_ref() == replica.versions.get(&version))
    }

    /// The arguments for which [`Self::agrees`] is false.
    pub fn differences(&self, other: &Self) -> BTreeSet<Option<Version>> {
        let versions = self.versions.keys().chain(other.versions.keys()).copied().map(Some);
        versions.chain([None]).filter(|on| !self.agrees(other, *on)).collect()
    }

    /// Describes a version, or with `None`, which one is current.
    pub fn describe(&self, what: Option<Version>) -> String {
        match what {
            Some(version) => format!("version {version} as {:?}", self.versions.get(&version)),
            None => format!("the current version {:?}", self.current),
        }
    }
}

impl BucketState {
    /// Reads the bucket, if it exists.
    pub fn read(view: &dyn Read, id: &ContainerId) -> Result<Option<Self>, Failure> {
        if read::find_container(view, id)?.is_none() {
            return Ok(None);
        }
        let time = read::status(view)?.log_time;
        let (source, replica) = (read::replication(view, id, time)?, read::replica(view, id)?);
        let mut state = Self { time: time.as_micros(), source, replica, ..Self::default() };
        for name in NAMES {
            let name: ObjectName = name.parse()?;
            if read::replication_state(view, id, &name)? == Some(ReplicationState::Completed) {
                state.completed.push(name.clone());
            }
            state.objects.insert(name, ObjectState::default());
        }
        for details in read::version_details(view, id, &DetailsQuery::default())?.versions {
            let object = state.objects.entry(details.entry.name.clone()).or_default();
            object.versions.insert(details.entry.version, VersionFacts::of(&details));
            object.current = object.current.or(details.current());
            state.entries.push(details.entry);
        }
        for failed in [false, true].into_iter().filter(|_| state.source.is_some()) {
            let query = ChangesQuery { failed, limit: 100, ..ChangesQuery::default() };
            state.queued.extend(read::changes(view, id, &query)?.into_iter().map(|it| it.name));
        }
        Ok(Some(state))
    }

    /// The names under which a read returns an object of this size.
    pub fn names_of(&self, size: u64) -> Vec<&ObjectName> {
        let size_of = |object: &ObjectState| Some(object.visible()?.data.as_ref()?.size);
        let objects = self.objects.iter().filter(|(_, object)| size_of(object) == Some(size));
        objects.map(|(name, _)| name).collect()
    }

    /// Whether this is the source of a mirror whose status is about `target` as it is now, and not before a restore.
    pub fn is_mirrored_to(&self, target: &Self) -> bool {
        let peer = self.source.as_ref().and_then(|status| status.peer);
        let peer = peer.map(model::Peer::without_key_mark);
        let replica = target.replica.as_ref().map(|replica| replica.identity.without_key_mark());
        replica.is_some() && peer == replica
    }

    /// Whether this is a source with nothing left to send, compare or expire.
    pub fn is_settled(&self) -> bool {
        let is_idle = |it: &ReplicationStatus| {
            it.connected.is_some() && it.complete_up_to.is_some() && it.comparison.is_none()
        };
        self.source.as_ref().is_some_and(is_idle)
            && self.queued.is_empty()
            && self.entries.iter().all(|entry| entry.expires().or(entry.current_until).is_none())
    }
}
