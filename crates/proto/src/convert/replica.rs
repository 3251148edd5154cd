//! Replicas, the writes of their sessions, and listings of version details.

use super::{
    lock_from, lock_to, missing, protection_from, protection_to, timeline_from, timeline_to,
    wire::{OrDefault, Required, decode, encode},
};
use crate::v1::{
    self,
    sync_object_request::{Current, Numbered},
};
use model::{
    Checkpoints, ContainerRole, CurrentVersion, DetailsPage, DetailsQuery, Error, Foreign, JobId,
    Peer, ReplicaStatus, SmallBytes, Version, VersionAttributes, VersionDetails, VersionPosition,
};

/// Decodes the identity of a source or a target, which must be present.
pub fn peer_from(message: Option<v1::ReplicationPeer>) -> Result<Peer, Error> {
    message.ok_or_else(|| missing("identity"))?.try_into()
}

convert!(Peer <=> v1::ReplicationPeer { container, generation, accepted });

convert_infallible!(ContainerRole <=> v1::ContainerRole { rule, replica, aliases, fenced });

convert_infallible!(Checkpoints <=> v1::ReplicaCheckpoints { received, required });

convert!(ReplicaStatus <=> v1::ReplicaStatus {
    account, container, user, source, contact, leader, complete_up_to,
    identity: Required("identity"),
    checkpoints: OrDefault,
});

impl TryFrom<v1::VersionAttributes> for VersionAttributes {
    type Error = Error;
    fn try_from(m: v1::VersionAttributes) -> Result<Self, Error> {
        let v1::VersionAttributes {
            version,
            null,
            created,
            modified,
            delete_at,
            description,
            protection,
            lock,
            foreign_id,
            foreign_etag,
        } = m;
        Ok(Self {
            version: Version(version),
            null,
            created,
            modified,
            delete_at,
            description: description.unwrap_or_default().try_into()?,
            protection: protection_from(protection)?,
            lock: lock_from(lock)?,
            foreign: Foreign { id: foreign_id, etag: foreign_etag },
        })
    }
}

impl From<VersionAttributes> for v1::VersionAttributes {
    fn from(a: VersionAttributes) -> Self {
        Self {
            version: a.version.0,
            null: a.null,
            created: a.created,
            modified: a.modified,
            delete_at: a.delete_at,
            description: Some(a.description.into()),
            protection: protection_to(a.protection),
            lock: lock_to(a.lock),
            foreign_id: a.foreign.id,
            foreign_etag: a.foreign.etag,
        }
    }
}

/// Decodes which version a session makes current.
pub fn current_from(message: Option<Current>) -> CurrentVersion {
    match message {
        None => CurrentVersion::Unchanged,
        Some(Current::Newest(_)) => CurrentVersion::Newest,
        Some(Current::None(_)) => CurrentVersion::None,
        Some(Current::Numbered(Numbered { version, since, until })) => {
            CurrentVersion::Version { version: Version(version), since, until }
        }
    }
}

/// Encodes which version a session makes current.
pub fn current_to(current: CurrentVersion) -> Option<Current> {
    match current {
        CurrentVersion::Unchanged => None,
        CurrentVersion::Newest => Some(Current::Newest(v1::Empty {})),
        CurrentVersion::None => Some(Current::None(v1::Empty {})),
        CurrentVersion::Version { version, since, until } => {
            Some(Current::Numbered(Numbered { version: version.0, since, until }))
        }
    }
}

convert!(VersionPosition <=> v1::VersionPosition { name, version });

impl TryFrom<v1::DetailsQuery> for DetailsQuery {
    type Error = Error;
    fn try_from(m: v1::DetailsQuery) -> Result<Self, Error> {
        let v1::DetailsQuery { job, names, after, through, limit, current, data, per_name } = m;
        Ok(Self {
            job: job.as_deref().map(JobId::try_from).transpose()?,
            names: decode(names)?,
            after: decode(after)?,
            through: decode(through)?,
            limit,
            current,
            data,
            per_name,
        })
    }
}

impl From<&DetailsQuery> for v1::DetailsQuery {
    fn from(q: &DetailsQuery) -> Self {
        Self {
            job: q.job.map(|job| job.0.to_vec()),
            names: q.names.iter().map(ToString::to_string).collect(),
            after: encode(q.after.clone()),
            through: encode(q.through.clone()),
            limit: q.limit,
            current: q.current,
            data: q.data,
            per_name: q.per_name,
        }
    }
}

impl TryFrom<v1::VersionDetails> for VersionDetails {
    type Error = Error;
    fn try_from(m: v1::VersionDetails) -> Result<Self, Error> {
        let v1::VersionDetails {
            entry,
            null,
            stored_size,
            description,
            protection,
            foreign_id,
            foreign_etag,
            data,
            timeline,
        } = m;
        Ok(Self {
            entry: entry.ok_or_else(|| missing("entry"))?.try_into()?,
            null,
            stored_size,
            description: description.unwrap_or_default().try_into()?,
            protection: protection_from(protection)?,
            foreign: Foreign { id: foreign_id, etag: foreign_etag },
            timeline: timeline_from(timeline)?,
            data: data.map(|data| SmallBytes(data.into())),
        })
    }
}

impl From<VersionDetails> for v1::VersionDetails {
    fn from(d: VersionDetails) -> Self {
        Self {
            entry: Some(d.entry.into()),
            null: d.null,
            stored_size: d.stored_size,
            description: Some(d.description.into()),
            protection: protection_to(d.protection),
            foreign_id: d.foreign.id,
            foreign_etag: d.foreign.etag,
            timeline: timeline_to(d.timeline),
            data: d.data.map(|data| data.0.into()),
        }
    }
}

impl_wire!(VersionDetails: TryFrom<v1::VersionDetails>);

convert!(DetailsPage <=> v1::DetailsPage { versions, queued, next });
