//! Containers: settings and counters.

use super::{Key, Kind, Record, get};
use crate::{Failure, Fatal, Reserved};
use model::{
    AccountName, ContainerId, ContainerLock, ContainerName, Documents, Error, ErrorKind, Frozen,
    JobId, PolicyName, Properties, Subject, Version, VersionId, Versioning,
};
use serde::{Deserialize, Serialize};
use store::Read;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Container {
    pub(crate) account: AccountName,
    pub(crate) name: ContainerName,
    /// The log index of its creation.
    pub(crate) incarnation: u64,
    pub(crate) created: u64,
    pub(crate) modified: u64,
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
    /// How often the counters were put right.
    pub(crate) corrections: u64,
    pub(crate) frozen: Frozen,
    /// Of what it is a snapshot.
    pub(crate) snapshot: Option<Snapshot>,
    /// Absent in format 1.
    #[serde(skip)]
    pub(crate) old_heads: Option<OldHeads>,
    #[serde(skip)]
    pub(crate) lock: Option<ContainerLock>,
    /// Bytes of the parts of open uploads.
    #[serde(skip)]
    pub(crate) uploading: u64,
    #[serde(skip)]
    pub(crate) documents: Documents,
}

/// The end of format 2 where a container has uploaded parts or documents.
type Extension = (u64, Documents, Option<Reserved>);

/// How to read the newest version of an object if its head is of format 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum OldHeads {
    /// It is the null revision, unless the gateway's property gives it a number.
    Null,
    /// It has its number as id, as all others.
    Numbered,
}

/// Of what a container is a snapshot.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Snapshot {
    pub(crate) source: ContainerId,
    pub(crate) incarnation: u64,
    /// The job that makes it, or made it.
    pub(crate) job: JobId,
    /// Whether it is not whole yet: then nothing but its job finds it.
    pub(crate) hidden: bool,
}

impl Record for Container {
    const FORMAT: u8 = 2;

    fn encode(&self) -> postcard::Result<Vec<u8>> {
        let extension: Option<Extension> = (self.uploading > 0 || !self.documents.is_empty())
            .then(|| (self.uploading, self.documents.clone(), None));
        match self.old_heads {
            Some(old) => postcard::to_extend(&(self, old, self.lock, extension), vec![2]),
            None => postcard::to_extend(self, vec![1]),
        }
    }

    fn read_rest<'a>(&mut self, format: u8, bytes: &'a [u8]) -> postcard::Result<&'a [u8]> {
        if format == 1 {
            return Ok(bytes);
        }
        let ((old_heads, lock, extension), rest) =
            postcard::take_from_bytes::<(_, _, Option<Extension>)>(bytes)?;
        (self.old_heads, self.lock) = (Some(old_heads), lock);
        (self.uploading, self.documents, _) = extension.unwrap_or_default();
        Ok(rest)
    }
}

pub(crate) fn key(container: &ContainerId) -> Key {
    Key::new(Kind::Container).bytes(&container.0)
}

/// The container, be it hidden or not.
pub(crate) fn any(view: &dyn Read, id: &ContainerId) -> Result<Option<Container>, Fatal> {
    get(view, key(id).as_bytes())
}

/// The container, unless it is hidden.
pub(crate) fn read(view: &dyn Read, id: &ContainerId) -> Result<Option<Container>, Fatal> {
    Ok(any(view, id)?.filter(|container| !container.is_hidden()))
}

/// The container, or *not found*.
pub(crate) fn existing(view: &dyn Read, id: &ContainerId) -> Result<Container, Failure> {
    Ok(read(view, id)?.ok_or_else(|| missing(id))?)
}

/// The container, *not found*, or the refusal of a frozen one.
pub(crate) fn writable(view: &dyn Read, id: &ContainerId, now: u64) -> Result<Container, Failure> {
    let container = existing(view, id)?;
    match container.frozen.refusal(&container.name, now) {
        Some(refusal) => Err(refusal.into()),
        None => Ok(container),
    }
}

pub(crate) fn missing(id: &ContainerId) -> Error {
    Error::not_found(Subject::Container, format!("there is no container {id}"))
}

impl Container {
    /// Whether it is the target of a snapshot that is not whole yet.
    pub(crate) fn is_hidden(&self) -> bool {
        self.snapshot.as_ref().is_some_and(|snapshot| snapshot.hidden)
    }

    /// The id of one of its revisions.
    pub(crate) fn id_of(&self, version: Version, is_null: bool) -> Option<VersionId> {
        match is_null {
            true => self.versioning.has_ids().then_some(VersionId::Null),
            false => Some(VersionId::Number(version)),
        }
    }

    /// Refuses what was begun in a container of the same name that is gone.
    pub(crate) fn check_incarnation(&self, incarnation: u64) -> Result<(), Error> {
        if self.incarnation == incarnation {
            return Ok(());
        }
        let message = format!("container {} was deleted and created again meanwhile", self.name);
        Err(Error::new(ErrorKind::Conflict, Subject::Container, message))
    }

    pub(crate) fn to_model(&self, id: ContainerId, properties: Properties) -> model::Container {
        model::Container {
            id,
            account: self.account.clone(),
            name: self.name.clone(),
            incarnation: self.incarnation,
            created: self.created,
            modified: self.modified,
            policy: self.policy.clone(),
            versioning: self.versioning,
            lock: self.lock,
            quota: self.quota,
            objects: self.objects,
            bytes: self.bytes,
            live_objects: self.live_objects,
            live_bytes: self.live_bytes,
            uploading: self.uploading,
            documents: self.documents.clone(),
            frozen: self.frozen,
            snapshot_of: self.snapshot.as_ref().map(|snapshot| snapshot.source),
            properties,
        }
    }
}
