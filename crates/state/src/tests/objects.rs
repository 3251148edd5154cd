//! Command builders for the object `o` in the container `c` of account `a`, mostly for feature level 2 and later.

use super::{
    harness::{START, TestPartition, container_id, properties},
    level,
};
use crate::{
    AbortUpload, Command, CommandResponse, Commit, CompleteUpload, CreateUpload, Date,
    DescribeObject, Drain, Expire, FinishTransition, Flush, LockContainer, LockObject, LogTime,
    MakeCurrent, PropertyChanges, Purge, QueueTransition, RemoveObject, RemoveParts, ReplaceExtent,
    SetGoal, StoreObject, StorePack, StorePart, SyncObject, Truncate, Unpack, UpdateContainer,
    UpdateObject, VERSIONS_ENABLED, read,
};
use model::{
    ContainerId, ContainerLock, DefaultRetention, DescriptionChanges, ListQuery, ListedName,
    Lookup, ObjectEntry, ObjectName, Precondition, Rules, Version, VersionId, Versioning, Which,
};

pub(super) const SECOND: u64 = 1_000_000;

/// The time at which tests start, in seconds.
pub(super) const NOW: u64 = START / SECOND;

macro_rules! commands {
    ($($name:ident)*) => {$(
        impl From<$name> for Command {
            fn from(command: $name) -> Self {
                Self::$name(command.into())
            }
        }
    )*};
}

commands!(Commit DescribeObject Drain Flush LockObject MakeCurrent Purge RemoveObject StoreObject
    Truncate UpdateContainer UpdateObject AbortUpload CompleteUpload CreateUpload RemoveParts StorePart
    StorePack Unpack QueueTransition FinishTransition ReplaceExtent SetGoal SyncObject);

pub(super) fn container() -> ContainerId {
    container_id("a", "c")
}

pub(super) fn object() -> ObjectName {
    "o".parse().unwrap()
}

pub(super) fn remove(rules: Rules, which: Which) -> RemoveObject {
    RemoveObject {
        container: container(),
        object: object(),
        conditions: Vec::new(),
        rules,
        which,
        marker_policy_if_missing: None,
        bypass: false,
        delete_grace: 1000,
        cause: None,
    }
}

pub(super) fn make_current(version: Version, until: Option<u64>) -> MakeCurrent {
    MakeCurrent { container: container(), object: object(), conditions: Vec::new(), version, until }
}

pub(super) fn update_metadata(rules: Rules, which: Which) -> DescribeObject {
    DescribeObject {
        container: container(),
        object: object(),
        conditions: Vec::new(),
        rules,
        which,
        changes: DescriptionChanges::default(),
        delete_at: None,
        grants: None,
    }
}

pub(super) fn lock_object(which: Which) -> LockObject {
    LockObject {
        container: container(),
        object: object(),
        conditions: Vec::new(),
        which,
        retention: None,
        hold: None,
        bypass: false,
    }
}

pub(super) fn lock_container(default: Option<DefaultRetention>) -> Command {
    Command::LockContainer(LockContainer::Existing(container(), ContainerLock { default }))
}

pub(super) fn touch(version: Option<Version>) -> UpdateObject {
    UpdateObject {
        container: container(),
        object: object(),
        version,
        precondition: Precondition::None,
        properties: PropertyChanges::default(),
        mime_type: None,
        delete_at: None,
    }
}

pub(super) fn discard_data(version: Option<Version>) -> Drain {
    let precondition = Precondition::None;
    Drain { container: container(), object: object(), version, precondition, delete_grace: 1000 }
}

pub(super) fn purge(keep: u32, markers_before: Option<u64>) -> Purge {
    Purge {
        container: container(),
        object: None,
        keep,
        markers_before,
        after: None,
        limit: 1000,
        delete_grace: 1000,
    }
}

pub(super) fn empty_container(limit: u32) -> Flush {
    Flush { container: container(), incarnation: 1, limit, delete_grace: 1000 }
}

pub(super) fn expire(versions: Vec<(ObjectName, Version)>) -> Command {
    Command::Expire(Expire { container: container(), versions, delete_grace: 1000 })
}

pub(super) fn set_versioning(versioning: Versioning) -> UpdateContainer {
    UpdateContainer {
        container: container(),
        properties: PropertyChanges::default(),
        policy: None,
        versioning: Some(versioning),
        quota: None,
    }
}

/// `X-Versions-Enabled` as the gateway of release 0.1 stored it.
pub(super) fn legacy_versions_enabled(enabled: bool) -> UpdateContainer {
    let mut command = set_versioning(Versioning::Unlimited);
    command.properties.set = properties(&[(VERSIONS_ENABLED, &enabled.to_string())]);
    command
}

pub(super) fn all_revisions(rules: Option<Rules>) -> ListQuery {
    ListQuery { versions: true, rules, limit: 10_000, ..Default::default() }
}

impl TestPartition {
    /// A partition at the highest feature level, with the empty container `a/c`. `Versioning::Suspended` means that
    /// versioning is off; S3's *Suspended* is `Versioning::Paused`.
    pub(super) fn at_highest_level(versioning: Versioning) -> Self {
        let (mut partition, _) = Self::with_container_at(level::FIRST, Versioning::Suspended);
        partition.upgrade();
        partition.apply_ok(set_versioning(versioning));
        partition
    }

    pub(super) fn upgrade(&mut self) {
        self.apply_ok(Command::RaiseFeatureLevel { level: level::HIGHEST });
    }

    pub(super) fn build_store(&self, rules: Rules, size: u64) -> StoreObject {
        StoreObject {
            rules,
            conditions: Vec::new(),
            ..self.build_commit(&container(), "o", size).into()
        }
    }

    /// Builds the commit of a numbered version, as the gateway of release 0.1 wrote it.
    pub(super) fn build_legacy_version(&self, size: u64) -> Commit {
        let properties = properties(&[("swift:versioned", "1")]);
        Commit { properties, ..self.build_commit(&container(), "o", size) }
    }

    /// Builds the commit of a *pointer*: the empty version with which the gateway of release 0.1 made version `to`
    /// current.
    pub(super) fn build_legacy_pointer(&self, to: Version, until: Option<u64>) -> Commit {
        let mime_type = format!("text/plain;swift_bytes=1;swift_version={}.", to.0);
        Commit { mime_type, delete_at: until, ..self.build_legacy_version(0) }
    }

    pub(super) fn store(&mut self, rules: Rules, size: u64) -> Version {
        self.apply_store(self.build_store(rules, size))
    }

    /// Applies the command and returns the new version. Skips the check of the state hash, so it is fast enough for
    /// thousands of versions.
    pub(super) fn apply_store(&mut self, command: StoreObject) -> Version {
        match self.run(command) {
            Ok(CommandResponse::Stored(stored)) => stored.version,
            other => panic!("{other:?}"),
        }
    }

    pub(super) fn head_object(&self, which: Which) -> model::Object {
        let lookup = Lookup { which, rules: Some(Rules::S3), markers: true };
        read::show_object(&self.memory, &container(), &object(), lookup).unwrap()
    }

    /// All pages of a listing.
    pub(super) fn list(&self, container: &ContainerId, mut query: ListQuery) -> Vec<ObjectEntry> {
        let mut entries = Vec::new();
        for _ in 0..1000 {
            let page = read::list_objects(&self.memory, container, &query).unwrap();
            assert!(page.items.len() <= query.limit as usize);
            entries.extend(page.items.into_iter().filter_map(ListedName::entry));
            let Some(next) = page.next else { return entries };
            (query.marker, query.marker_version) = next;
        }
        panic!("the listing does not end: {query:?}");
    }

    /// A one-line summary of the revisions as S3 lists them, newest first: the size of each version, or `x` for a
    /// delete marker. The null revision has an `n`, and the current one is in brackets: `x [2] 1n`.
    pub(super) fn version_summary(&self) -> String {
        let label = |entry: &ObjectEntry| {
            let size = if entry.marker { "x".into() } else { entry.size.to_string() };
            let null = if matches!(entry.id, Some(VersionId::Number(_))) { "" } else { "n" };
            if entry.latest { format!("[{size}{null}]") } else { format!("{size}{null}") }
        };
        let entries = self.list(&container(), all_revisions(Some(Rules::S3)));
        entries.iter().map(label).collect::<Vec<_>>().join(" ")
    }

    /// Builds the `Expire` for all entries of the expiry index that are due by log time.
    pub(super) fn build_expire(&self) -> Command {
        let page = read::expired(
            &self.memory,
            None,
            Date::from_micros(self.time),
            LogTime::from_micros(self.time),
            200,
        )
        .unwrap();
        expire(page.versions.into_iter().map(|(_, name, version)| (name, version)).collect())
    }

    pub(super) fn expire_at(&mut self, second: u64) {
        self.time = second * SECOND;
        self.apply_ok(self.build_expire());
    }
}
