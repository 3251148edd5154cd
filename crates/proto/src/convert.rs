//! Conversions between messages and [`model`] types. Decoding validates the message.
//!
//! The reports for operators need no code here: see the option `model` in `options.proto`. Most other conversions are one list of fields, for `convert!` or one of its two variants in `macros.rs`. A conversion is
//! written by hand if its fields do not correspond one to one, are checked together, or serve an older re
//!
//! A forgotten field must not compile. So every conversion takes its message apart without `..`, and builds it without
//! `..Default::default()`.

// A field that is taken out of a message and not used would be lost.
#![deny(unused_variables)]

#[macro_use]
mod macros;

mod bucket;
mod cluster;
mod description;
mod goal;
mod iam;
mod job;
mod listing;
mod lock;
mod maintenance;
mod object;
mod protection;
mod recovery;
mod replica;
mod replication;
mod report;
mod revision;
mod small;
#[cfg(test)]
mod tests;
mod timeline;
mod upload;
mod user;
mod volume_status;
mod wire;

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
pub use timeline::{timeline_from, timeline_to};
pub use upload::{part_number, part_refs_from, upload_description_from};
pub use user::{role_from, role_to};

use crate::v1::{self, metachunk::Rewritten};
use model::{
    Account, BlobId, Compression, Container, ContainerEntry, ContainerId, Error, Extent, Frozen,
    JobId, Metachunk, Properties, Versioning, VolumeId, WriteId,
};

/// The number of [`Versioning::Paused`] in requests.
const PAUSED_NUMBER: i64 = 1 << 32;

/// The base of the number of [`Versioning::Newest`] in requests. The number of versions to keep is added to it.
const NEWEST_BASE: i64 = 1 << 33;

/// Precedes the method of an extent that has compressed metachunks.
const COMPRESSED: &str = "zstd+";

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

/// Converts a list of keys and values. Rejects duplicate keys.
fn pairs_from(list: Vec<v1::Property>, label: &str) -> Result<Properties, Error> {
    let count = list.len();
    let pairs: Properties =
        list.into_iter().map(|v1::Property { key, value }| (key, value)).collect();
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

convert!(Account <=> v1::Account {
    name, containers, objects, bytes, live_objects, live_bytes, created, suspended,
    properties: (properties_from, properties_to),
});

convert!(ContainerEntry <=> v1::ContainerEntry {
    name, objects, bytes, live_objects, live_bytes, modified, created,
});

/// Decodes a versioning mode from its number in a request.
pub fn versioning_from(number: i64) -> Result<Versioning, Error> {
    match u32::try_from(number.saturating_sub(NEWEST_BASE)) {
        Ok(versions) => Ok(Versioning::Newest(versions)),
        Err(_) if number == PAUSED_NUMBER => Ok(Versioning::Paused),
        Err(_) => Versioning::from_number(number),
    }
}

/// The number of a versioning mode in a request: OpenIO's, or one from 2^32 on.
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
        let v1::Container {
            id,
            account,
            name,
            incarnation,
            created,
            modified,
            policy,
            versioning,
            quota,
            objects,
            bytes,
            properties,
            snapshot_of,
            live_objects,
            live_bytes,
            exact_versioning,
            lock,
            uploading,
            documents,
            role: _,
            lost_history: _,
            history_since: _,
            frozen,
        } = m;
        Ok(Self {
            id: ContainerId::try_from(&id[..])?,
            account: account.parse()?,
            name: name.parse()?,
            incarnation,
            created,
            modified,
            policy: policy.map(|p| p.parse()).transpose()?,
            versioning: versioning_from(exact_versioning.unwrap_or(versioning))?,
            lock: lock.map(TryInto::try_into).transpose()?,
            quota,
            objects,
            bytes,
            live_objects,
            live_bytes,
            uploading,
            documents: bucket::documents_from(documents),
            frozen: frozen.map_or(Ok(Frozen::No), TryInto::try_into)?,
            snapshot_of: snapshot_of.map(|id| ContainerId::try_from(&id[..])).transpose()?,
            properties: properties_from(properties)?,
        })
    }
}

impl TryFrom<v1::container::Frozen> for Frozen {
    type Error = Error;
    fn try_from(m: v1::container::Frozen) -> Result<Self, Error> {
        use v1::container::Frozen as Message;
        Ok(match m {
            Message::FrozenUntil(v1::FreezeLease { job, until }) => {
                Self::Lease { job: JobId::try_from(&job[..])?, until }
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

convert_infallible!(Compression <=> v1::Compression { stored, index });

impl TryFrom<v1::Metachunk> for Metachunk {
    type Error = Error;
    fn try_from(m: v1::Metachunk) -> Result<Self, Error> {
        let v1::Metachunk { length, write, volumes, rewritten, compression } = m;
        if volumes.len() > model::MAX_WIDTH || rewritten.len() > model::MAX_WIDTH {
            return Err(Error::invalid(format!(
                "a metachunk has {} positions; at most {} are possible",
                volumes.len(),
                model::MAX_WIDTH
            )));
        }
        Ok(Self {
            length,
            compression: compression.map(Into::into),
            write: WriteId(write),
            volumes: volumes.into_iter().map(|v| (v != 0).then_some(VolumeId(v))).collect(),
            rewritten: rewritten
                .into_iter()
                .map(|Rewritten { position, write }| {
                    Ok((narrow(position, "position")?, WriteId(write)))
                })
                .collect::<Result<_, Error>>()?,
        })
    }
}

impl From<Metachunk> for v1::Metachunk {
    fn from(m: Metachunk) -> Self {
        let rewritten = |(position, write): (u8, WriteId)| Rewritten {
            position: position.into(),
            write: write.0,
        };
        Self {
            length: m.length,
            compression: m.compression.map(Into::into),
            write: m.write.0,
            volumes: m.volumes.into_iter().map(|v| v.map_or(0, |v| v.0)).collect(),
            rewritten: m.rewritten.into_iter().map(rewritten).collect(),
        }
    }
}

impl TryFrom<v1::Extent> for Extent {
    type Error = Error;
    fn try_from(m: v1::Extent) -> Result<Self, Error> {
        let v1::Extent { blob, origin, policy, chunk_method, chunk_blocks, metachunks } = m;
        if metachunks.len() > MAX_METACHUNKS {
            return Err(Error::invalid(format!(
                "an extent has {} metachunks; at most {MAX_METACHUNKS} fit in a message",
                metachunks.len()
            )));
        }
        Ok(Self {
            blob: BlobId::try_from(&blob[..])?,
            origin: BlobId::try_from(&origin[..])?,
            policy: policy.parse()?,
            method: chunk_method.trim_start_matches(COMPRESSED).parse()?,
            chunk_blocks,
            metachunks: metachunks.into_iter().map(TryInto::try_into).collect::<Result<_, _>>()?,
        })
    }
}

impl From<Extent> for v1::Extent {
    fn from(e: Extent) -> Self {
        let prefix = if e.is_compressed() { COMPRESSED } else { "" };
        Self {
            blob: e.blob.0.to_vec(),
            origin: e.origin.0.to_vec(),
            policy: e.policy.to_string(),
            chunk_method: format!("{prefix}{}", e.method),
            chunk_blocks: e.chunk_blocks,
            metachunks: e.metachunks.into_iter().map(Into::into).collect(),
        }
    }
}

impl_wire!(Extent: TryFrom<v1::Extent>);
