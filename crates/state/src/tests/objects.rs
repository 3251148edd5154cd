//! Commands from feature level 2 on with everything filled in, on the object `o` of `a/c`.

use super::harness::{Machine, START, id, properties};
use crate::{
    AbortUpload, Answer, Command, Commit, CompleteUpload, CreateUpload, DescribeObject, Drain,
    Expire, FEATURE_LEVEL, Flush, LockContainer, LockObject, MakeCurrent, PropertyChanges, Purge,
    RemoveObject, RemoveParts, StoreObject, StorePack, StorePart, Truncate, Unpack,
    UpdateContainer, UpdateObject, VERSIONS_ENABLED, read,
};
use model::{
    ContainerId, ContainerLock, DefaultRetention, DescriptionChanges, ListQuery, ListedName,
    Lookup, ObjectEntry, ObjectName, Precondition, Rules, Version, VersionId, Versioning, Which,
};

pub(super) const SECOND: u64 = 1_000_000;

/// When the tests begin, in seconds.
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
    StorePack Unpack);

pub(super) fn container() -> ContainerId {
    id("a", "c")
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
        missing: None,
        bypass: false,
        delete_grace: 1000,
        cause: None,
    }
}

pub(super) fn make_current(version: Version, until: Option<u64>) -> MakeCurrent {
    MakeCurrent { container: container(), object: object(), conditions: Vec::new(), version, until }
}

pub(super) fn describe(rules: Rules, which: Which) -> DescribeObject {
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

pub(super) fn drain(version: Option<Version>) -> Drain {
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

pub(super) fn flush(limit: u32) -> Flush {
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

/// `X-Versions-Enabled` as the gateway of the first release stored it.
pub(super) fn old_versions_enabled(enabled: bool) -> UpdateContainer {
    let mut command = set_versioning(Versioning::Unlimited);
    command.properties.set = properties(&[(VERSIONS_ENABLED, &enabled.to_string())]);
    command
}

pub(super) fn all_revisions(rules: Option<Rules>) -> ListQuery {
    ListQuery { versions: true, rules, limit: 10_000, ..Default::default() }
}

impl Machine {
    /// With the container, at the highest level.
    pub(super) fn raised(versioning: Versioning) -> Self {
        let (mut machine, _) = Self::with_container(Versioning::Suspended);
        machine.raise();
        machine.ok(set_versioning(versioning));
        machine
    }

    pub(super) fn raise(&mut self) {
        self.ok(Command::RaiseFeatureLevel { level: FEATURE_LEVEL });
    }

    pub(super) fn upload(&self, rules: Rules, size: u64) -> StoreObject {
        StoreObject { rules, conditions: Vec::new(), ..self.commit(&container(), "o", size).into() }
    }

    /// A version with a number, as the gateway of the first release wrote it.
    pub(super) fn old_version(&self, size: u64) -> Commit {
        let properties = properties(&[("swift:versioned", "1")]);
        Commit { properties, ..self.commit(&container(), "o", size) }
    }

    /// The empty version by which that gateway made another one current.
    pub(super) fn old_pointer(&self, to: Version, until: Option<u64>) -> Commit {
        let mime_type = format!("text/plain;swift_bytes=1;swift_version={}.", to.0);
        Commit { mime_type, delete_at: until, ..self.old_version(0) }
    }

    pub(super) fn store(&mut self, rules: Rules, size: u64) -> Version {
        self.stored(self.upload(rules, size))
    }

    /// Does not check the state's hash, so it is fast enough for thousands of versions.
    pub(super) fn stored(&mut self, command: StoreObject) -> Version {
        match self.run(command) {
            Ok(Answer::Stored(stored)) => stored.version,
            other => panic!("{other:?}"),
        }
    }

    pub(super) fn show(&self, which: Which) -> model::Object {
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

    /// The revisions as S3 lists them, the newest first: each by its size, or `x` for a delete
    /// marker. The null revision has an `n`, and the current one brackets: `x [2] 1n`.
    pub(super) fn picture(&self) -> String {
        let draw = |entry: &ObjectEntry| {
            let size = if entry.marker { "x".into() } else { entry.size.to_string() };
            let null = if matches!(entry.id, Some(VersionId::Number(_))) { "" } else { "n" };
            if entry.latest { format!("[{size}{null}]") } else { format!("{size}{null}") }
        };
        let entries = self.list(&container(), all_revisions(Some(Rules::S3)));
        entries.iter().map(draw).collect::<Vec<_>>().join(" ")
    }

    /// The command for all entries of the expiry index that are due by log time.
    pub(super) fn expiry(&self) -> Command {
        let page = read::expired(&self.memory, None, self.time, self.time, 200).unwrap();
        expire(page.versions.into_iter().map(|(_, name, version)| (name, version)).collect())
    }

    pub(super) fn expire_at(&mut self, second: u64) {
        self.time = second * SECOND;
        self.ok(self.expiry());
    }
}
