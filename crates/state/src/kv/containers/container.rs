//! Containers: settings and counters.

use crate::{
    Date, Fatal, LogTime,
    added::AddedField,
    codec,
    error::ApplyError,
    kv::{Record, RecordKey, RecordKind, containers::history::LostHistory, get},
    reason::Reason,
};
use kvstore::Read;
use model::{
    AccountName, ContainerId, ContainerLock, ContainerName, ContainerRole, Documents, Frozen,
    JobId, PolicyName, Properties, Usage, Version, VersionId, Versioning,
};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ContainerRecord {
    pub(crate) account: AccountName,
    pub(crate) name: ContainerName,
    /// The log index of its creation.
    pub(crate) incarnation: u64,
    pub(crate) created: Date,
    pub(crate) modified: Date,
    pub(crate) policy: Option<PolicyName>,
    pub(crate) versioning: Versioning,
    pub(crate) quota: Option<u64>,
    /// Versions, delete markers not counted.
    pub(crate) objects: u64,
    pub(crate) bytes: u64,
    /// Objects that have a current version.
    pub(crate) live_objects: u64,
    /// Bytes of those versions.
    pub(crate) live_bytes: u64,
    /// How often the counters were corrected.
    pub(crate) corrections: u64,
    pub(crate) frozen: Frozen,
    /// Set if the container is a snapshot.
    pub(crate) snapshot: Option<SnapshotOrigin>,
    /// How the ids of format 1 version records are read. Absent if this record is itself of format 1.
    #[serde(skip)]
    pub(crate) format1_ids: Option<Format1Ids>,
    #[serde(skip)]
    pub(crate) lock: Option<ContainerLock>,
    /// Bytes of the parts of open uploads.
    #[serde(skip)]
    pub(crate) uploading: u64,
    #[serde(skip)]
    pub(crate) configurations: Documents,
    #[serde(skip)]
    pub(crate) role: ContainerRole,
    #[serde(skip)]
    pub(crate) lost_history: LostHistory,
}

/// The end of format 2, if a container has uploaded parts, bucket configurations, a role or lost history. The flag
/// is that of the fence.
type ContainerExtension =
    (u64, Documents, Option<(ContainerRole, AddedField<(LostHistory, bool)>)>);

/// How to read the newest version of an object if its version record is of format 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Format1Ids {
    /// The version is the null revision, unless the release 0.1 gateway gave it the property `swift:versioned`.
    Null,
    /// The version has its number as its id, like all older ones.
    Numbered,
}

/// The origin of a snapshot container.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SnapshotOrigin {
    pub(crate) source: ContainerId,
    pub(crate) incarnation: u64,
    /// The job that makes it, or made it.
    pub(crate) job: JobId,
    /// Whether the snapshot is incomplete, and so visible only to its job.
    pub(crate) hidden: bool,
}

impl Record for ContainerRecord {
    const FORMAT: u8 = 2;

    fn encode(&self) -> codec::Encoded {
        let has_added = self.role != ContainerRole::default() || !self.lost_history.0.is_empty();
        let added = has_added
            .then(|| (self.role, AddedField((self.lost_history.clone(), self.role.fenced))));
        let has_extension = self.uploading > 0 || !self.configurations.is_empty() || has_added;
        let extension: Option<ContainerExtension> =
            has_extension.then(|| (self.uploading, self.configurations.clone(), added));
        match self.format1_ids {
            Some(old) => codec::in_format(2, &(self, old, self.lock, extension)),
            None => codec::in_format(1, self),
        }
    }

    fn read_rest<'a>(&mut self, format: u8, bytes: &'a [u8]) -> codec::Rest<'a> {
        if format == 1 {
            return Ok(bytes);
        }
        let ((format1_ids, lock, extension), rest) =
            postcard::take_from_bytes::<(_, _, Option<ContainerExtension>)>(bytes)?;
        (self.format1_ids, self.lock) = (Some(format1_ids), lock);
        let added;
        (self.uploading, self.configurations, added) = extension.unwrap_or_default();
        let (role, AddedField((lost_history, fenced))) = added.unwrap_or_default();
        self.role = ContainerRole { fenced, ..role };
        self.lost_history = lost_history;
        Ok(rest)
    }
}

pub(crate) fn key(container: &ContainerId) -> RecordKey {
    RecordKey::new(RecordKind::Container).bytes(&container.0)
}

/// The container, even if it is hidden.
pub(crate) fn read_including_hidden(
    view: &dyn Read,
    id: &ContainerId,
) -> Result<Option<ContainerRecord>, Fatal> {
    get(view, key(id).as_bytes())
}

/// The container, unless it is hidden.
pub(crate) fn read(view: &dyn Read, id: &ContainerId) -> Result<Option<ContainerRecord>, Fatal> {
    Ok(read_including_hidden(view, id)?.filter(|container| !container.is_hidden()))
}

/// The container, or *not found*.
pub(crate) fn existing(view: &dyn Read, id: &ContainerId) -> Result<ContainerRecord, ApplyError> {
    Ok(read(view, id)?.ok_or_else(|| missing(id))?)
}

/// The container. Fails if it is missing, frozen or fenced.
pub(crate) fn unfrozen(
    view: &dyn Read,
    id: &ContainerId,
    now: LogTime,
) -> Result<ContainerRecord, ApplyError> {
    let container = existing(view, id)?;
    if container.role.fenced {
        return Err(Reason::ContainerFenced { container: container.name }.into());
    }
    match container.frozen {
        Frozen::Forever => Err(Reason::ContainerFrozen { container: container.name }.into()),
        frozen if frozen.at(now.as_micros()) => {
            Err(Reason::ContainerFrozenForSnapshot { container: container.name }.into())
        }
        _ => Ok(container),
    }
}

pub(crate) fn missing(id: &ContainerId) -> Reason {
    Reason::NoSuchContainer { id: *id }
}

impl ContainerRecord {
    /// Whether it is the target of an unfinished snapshot.
    pub(crate) fn is_hidden(&self) -> bool {
        self.snapshot.as_ref().is_some_and(|snapshot| snapshot.hidden)
    }

    /// The usage that counts against quotas.
    pub(crate) fn usage(&self) -> Usage {
        Usage { bytes: self.bytes.saturating_add(self.uploading), objects: self.live_objects }
    }

    /// The id of one of its revisions.
    pub(crate) fn id_of(&self, version: Version, is_null: bool) -> Option<VersionId> {
        match is_null {
            true => self.versioning.has_ids().then_some(VersionId::Null),
            false => Some(VersionId::Number(version)),
        }
    }

    /// Rejects an operation that began in a deleted container of the same name.
    pub(crate) fn check_incarnation(&self, incarnation: u64) -> Result<(), Reason> {
        if self.incarnation == incarnation {
            return Ok(());
        }
        Err(Reason::ContainerRecreated { container: self.name.clone() })
    }

    pub(crate) fn to_model(&self, id: ContainerId, properties: Properties) -> model::Container {
        model::Container {
            id,
            account: self.account.clone(),
            name: self.name.clone(),
            incarnation: self.incarnation,
            created: self.created.as_micros(),
            modified: self.modified.as_micros(),
            policy: self.policy.clone(),
            versioning: self.versioning,
            lock: self.lock,
            quota: self.quota,
            objects: self.objects,
            bytes: self.bytes,
            live_objects: self.live_objects,
            live_bytes: self.live_bytes,
            uploading: self.uploading,
            documents: self.configurations.clone(),
            frozen: self.frozen,
            snapshot_of: self.snapshot.as_ref().map(|snapshot| snapshot.source),
            properties,
        }
    }
}
