//! Conversions between messages and [`model`] types. All input is validated here, once.

mod bucket;
mod cluster;
mod description;
mod goal;
mod iam;
mod job;
mod listing;
mod lock;
mod maintenance;
mod members;
mod object;
mod protection;
mod recovery;
mod replica;
mod replication;
mod revision;
mod small;
#[cfg(test)]
mod tests;
mod upload;
mod user;
mod volume_status;

pub use bucket::{document_kind_from, document_kind_to};
pub use lock::{lock_from, lock_to, retention_change_from, retention_change_to};
pub use maintenance::{setting_from, setting_to};
pub use object::{hash_from, md5_from};
pub use protection::{grants_from, protection_from, protection_to};
pub use replica::{current_from, current_to, peer_from};
pub use replication::replication_state_from;
pub use revision::{
    conditions_from, conditions_to, id_from, id_to, lookup_from, rules_from, rules_to, which_from,
    which_to,
};
pub use upload::{part_number, part_refs_from, upload_description_from};
pub use user::{role_from, role_to};

use crate::v1;
use model::{
    Account, BlobId, Container, ContainerEntry, ContainerId, Error, Extent, Frozen, JobId,
    Metachunk, ObjectName, Properties, Versioning, VolumeId, WriteId,
};

/// The number of [`Versioning::Paused`] in requests. Release 0.1 rejects it and all higher numbers.
const PAUSED_NUMBER: i64 = 1 << 32;

/// The base of the number of [`Versioning::Newest`] in requests. The number of versions to keep is added to it.
const NEWEST_BASE: i64 = 1 << 33;

/// Maximum number of metachunks of an extent in one message.
const MAX_METACHUNKS: usize = 65_536;

fn narrow<T: TryFrom<u32>>(value: u32, label: &str) -> Result<T, Error> {
    T::try_from(value).map_err(|_| Error::invalid(format!("{label} {value} is out of range")))
}

fn missing(label: &str) -> Error {
    Error::invalid(format!("the message has no {label}"))
}

fn unknown(label: &str, value: impl std::fmt::Display) -> Error {
    Error::invalid(format!("{label} {value} is not known to this release"))
}

fn names_from(names: &[String]) -> Result<Vec<ObjectName>, Error> {
    names.iter().map(|name| name.parse()).collect()
}

fn names_to(names: &[ObjectName]) -> Vec<String> {
    names.iter().map(ToString::to_string).collect()
}

/// Converts a list of keys and values. Rejects duplicate keys.
fn pairs_from(list: Vec<v1::Property>, label: &str) -> Result<Properties, Error> {
    let count = list.len();
    let pairs: Properties = list.into_iter().map(|p| (p.key, p.value)).collect();
    if pairs.len() != count {
        return Err(Error::invalid(format!("duplicate {label} key in the request")));
    }
    Ok(pairs)
}

/// Converts and validates properties. Rejects duplicate keys.
pub fn properties_from(list: Vec<v1::Property>) -> Result<Properties, Error> {
    let properties = pairs_from(list, "property")?;
    model::check_properties(&properties)?;
    Ok(properties)
}

/// Converts properties for a message.
pub fn properties_to(properties: Properties) -> Vec<v1::Property> {
    properties.into_iter().map(|(key, value)| v1::Property { key, value }).collect()
}

impl TryFrom<v1::Account> for Account {
    type Error = Error;
    fn try_from(m: v1::Account) -> Result<Self, Error> {
        Ok(Self {
            name: m.name.parse()?,
            containers: m.containers,
            objects: m.objects,
            bytes: m.bytes,
            live_objects: m.live_objects,
            live_bytes: m.live_bytes,
            created: m.created,
            properties: properties_from(m.properties)?,
        })
    }
}

impl From<Account> for v1::Account {
    fn from(a: Account) -> Self {
        Self {
            name: a.name.to_string(),
            containers: a.containers,
            objects: a.objects,
            bytes: a.bytes,
            live_objects: a.live_objects,
            live_bytes: a.live_bytes,
            created: a.created,
            properties: properties_to(a.properties),
            suspended: false,
        }
    }
}

impl TryFrom<v1::ContainerEntry> for ContainerEntry {
    type Error = Error;
    fn try_from(m: v1::ContainerEntry) -> Result<Self, Error> {
        Ok(Self {
            name: m.name.parse()?,
            objects: m.objects,
            bytes: m.bytes,
            live_objects: m.live_objects,
            live_bytes: m.live_bytes,
            modified: m.modified,
            created: m.created,
        })
    }
}

impl From<ContainerEntry> for v1::ContainerEntry {
    fn from(c: ContainerEntry) -> Self {
        Self {
            name: c.name.to_string(),
            objects: c.objects,
            bytes: c.bytes,
            live_objects: c.live_objects,
            live_bytes: c.live_bytes,
            modified: c.modified,
            created: c.created,
        }
    }
}

/// Decodes a versioning mode from its number in a request.
pub fn versioning_from(number: i64) -> Result<Versioning, Error> {
    match u32::try_from(number.saturating_sub(NEWEST_BASE)) {
        Ok(versions) => Ok(Versioning::Newest(versions)),
        Err(_) if number == PAUSED_NUMBER => Ok(Versioning::Paused),
        Err(_) => Versioning::from_number(number),
    }
}

/// The number of a versioning mode in a request: OpenIO's, or one that release 0.1 rejects.
pub fn versioning_to(versioning: Versioning) -> i64 {
    match versioning {
        Versioning::Paused => PAUSED_NUMBER,
        Versioning::Newest(versions) => NEWEST_BASE + i64::from(versions),
        other => other.number(),
    }
}

impl TryFrom<v1::Container> for Container {
    type Error = Error;
    fn try_from(m: v1::Container) -> Result<Self, Error> {
        Ok(Self {
            id: ContainerId::try_from(&m.id[..])?,
            account: m.account.parse()?,
            name: m.name.parse()?,
            incarnation: m.incarnation,
            created: m.created,
            modified: m.modified,
            policy: m.policy.map(|p| p.parse()).transpose()?,
            versioning: versioning_from(m.exact_versioning.unwrap_or(m.versioning))?,
            lock: m.lock.map(TryInto::try_into).transpose()?,
            quota: m.quota,
            objects: m.objects,
            bytes: m.bytes,
            live_objects: m.live_objects,
            live_bytes: m.live_bytes,
            uploading: m.uploading,
            documents: bucket::documents_from(m.documents),
            frozen: m.frozen.map_or(Ok(Frozen::No), TryInto::try_into)?,
            snapshot_of: m.snapshot_of.map(|id| ContainerId::try_from(&id[..])).transpose()?,
            properties: properties_from(m.properties)?,
        })
    }
}

impl TryFrom<v1::container::Frozen> for Frozen {
    type Error = Error;
    fn try_from(m: v1::container::Frozen) -> Result<Self, Error> {
        use v1::container::Frozen as Message;
        Ok(match m {
            Message::FrozenUntil(lease) => {
                Self::Lease { job: JobId::try_from(&lease.job[..])?, until: lease.until }
            }
            Message::FrozenForever(true) => Self::Forever,
            Message::FrozenForever(false) => Self::No,
        })
    }
}

/// Converts a container's frozen state for a message; `None` if it is not frozen.
pub fn frozen_to(frozen: Frozen) -> Option<v1::container::Frozen> {
    use v1::container::Frozen as Message;
    match frozen {
        Frozen::No => None,
        Frozen::Lease { job, until } => {
            Some(Message::FrozenUntil(v1::FreezeLease { job: job.0.to_vec(), until }))
        }
        Frozen::Forever => Some(Message::FrozenForever(true)),
    }
}

impl From<Container> for v1::Container {
    fn from(c: Container) -> Self {
        Self {
            id: c.id.0.to_vec(),
            account: c.account.to_string(),
            name: c.name.to_string(),
            incarnation: c.incarnation,
            created: c.created,
            modified: c.modified,
            policy: c.policy.map(|p| p.to_string()),
            versioning: c.versioning.number(),
            exact_versioning: Some(versioning_to(c.versioning))
                .filter(|exact| *exact >= PAUSED_NUMBER),
            lock: c.lock.map(Into::into),
            quota: c.quota,
            objects: c.objects,
            bytes: c.bytes,
            live_objects: c.live_objects,
            live_bytes: c.live_bytes,
            properties: properties_to(c.properties),
            uploading: c.uploading,
            documents: bucket::documents_to(c.documents),
            frozen: frozen_to(c.frozen),
            snapshot_of: c.snapshot_of.map(|id| id.0.to_vec()),
            role: None,
            lost_history: Vec::new(),
            history_since: None,
        }
    }
}

impl TryFrom<v1::Metachunk> for Metachunk {
    type Error = Error;
    fn try_from(m: v1::Metachunk) -> Result<Self, Error> {
        if m.volumes.len() > model::MAX_WIDTH || m.rewritten.len() > model::MAX_WIDTH {
            return Err(Error::invalid(format!(
                "a metachunk has {} positions; at most {} are possible",
                m.volumes.len(),
                model::MAX_WIDTH
            )));
        }
        Ok(Self {
            length: m.length,
            write: WriteId(m.write),
            volumes: m.volumes.into_iter().map(|v| (v != 0).then_some(VolumeId(v))).collect(),
            rewritten: m
                .rewritten
                .into_iter()
                .map(|r| Ok((narrow(r.position, "position")?, WriteId(r.write))))
                .collect::<Result<_, Error>>()?,
        })
    }
}

impl From<Metachunk> for v1::Metachunk {
    fn from(m: Metachunk) -> Self {
        let rewritten = |(position, write): (u8, WriteId)| v1::metachunk::Rewritten {
            position: position.into(),
            write: write.0,
        };
        Self {
            length: m.length,
            write: m.write.0,
            volumes: m.volumes.into_iter().map(|v| v.map_or(0, |v| v.0)).collect(),
            rewritten: m.rewritten.into_iter().map(rewritten).collect(),
        }
    }
}

impl TryFrom<v1::Extent> for Extent {
    type Error = Error;
    fn try_from(m: v1::Extent) -> Result<Self, Error> {
        if m.metachunks.len() > MAX_METACHUNKS {
            return Err(Error::invalid(format!(
                "an extent has {} metachunks; at most {MAX_METACHUNKS} fit in a message",
                m.metachunks.len()
            )));
        }
        Ok(Self {
            blob: BlobId::try_from(&m.blob[..])?,
            origin: BlobId::try_from(&m.origin[..])?,
            policy: m.policy.parse()?,
            method: m.chunk_method.parse()?,
            chunk_blocks: m.chunk_blocks,
            metachunks: m
                .metachunks
                .into_iter()
                .map(TryInto::try_into)
                .collect::<Result<_, _>>()?,
        })
    }
}

impl From<Extent> for v1::Extent {
    fn from(e: Extent) -> Self {
        Self {
            blob: e.blob.0.to_vec(),
            origin: e.origin.0.to_vec(),
            policy: e.policy.to_string(),
            chunk_method: e.method.to_string(),
            chunk_blocks: e.chunk_blocks,
            metachunks: e.metachunks.into_iter().map(Into::into).collect(),
        }
    }
}
