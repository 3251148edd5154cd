//! Replicas, the writes of their sessions, and listings of version details.

use super::{lock_from, lock_to, missing, names_from, names_to, protection_from, protection_to};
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

impl TryFrom<v1::ReplicationPeer> for Peer {
    type Error = Error;
    fn try_from(m: v1::ReplicationPeer) -> Result<Self, Error> {
        Ok(Self::new(m.container[..].try_into()?, m.generation, m.accepted))
    }
}

impl From<Peer> for v1::ReplicationPeer {
    fn from(p: Peer) -> Self {
        Self { container: p.container.0.to_vec(), generation: p.generation, accepted: p.accepted }
    }
}

impl From<v1::ContainerRole> for ContainerRole {
    fn from(v1::ContainerRole { rule, replica, aliases, fenced }: v1::ContainerRole) -> Self {
        Self { rule, replica, aliases, fenced }
    }
}

impl From<ContainerRole> for v1::ContainerRole {
    fn from(ContainerRole { rule, replica, aliases, fenced }: ContainerRole) -> Self {
        Self { rule, replica, aliases, fenced }
    }
}

impl From<v1::ReplicaCheckpoints> for Checkpoints {
    fn from(m: v1::ReplicaCheckpoints) -> Self {
        Self { received: m.received, required: m.required }
    }
}

impl From<Checkpoints> for v1::ReplicaCheckpoints {
    fn from(c: Checkpoints) -> Self {
        Self { received: c.received, required: c.required }
    }
}

impl TryFrom<v1::ReplicaStatus> for ReplicaStatus {
    type Error = Error;
    fn try_from(m: v1::ReplicaStatus) -> Result<Self, Error> {
        let (user, identity) = (m.user.parse()?, peer_from(m.identity)?);
        let mut status = Self::new(m.account.parse()?, m.container.parse()?, user, identity);
        status.source = m.source.map(TryInto::try_into).transpose()?;
        status.contact = m.contact;
        status.leader = m.leader;
        status.complete_up_to = m.complete_up_to;
        status.checkpoints = m.checkpoints.unwrap_or_default().into();
        Ok(status)
    }
}

impl From<ReplicaStatus> for v1::ReplicaStatus {
    fn from(s: ReplicaStatus) -> Self {
        Self {
            account: s.account.to_string(),
            container: s.container.to_string(),
            user: s.user.to_string(),
            identity: Some(s.identity.into()),
            source: s.source.map(Into::into),
            contact: s.contact,
            leader: s.leader,
            complete_up_to: s.complete_up_to,
            checkpoints: Some(s.checkpoints.into()),
        }
    }
}

impl TryFrom<v1::VersionAttributes> for VersionAttributes {
    type Error = Error;
    fn try_from(m: v1::VersionAttributes) -> Result<Self, Error> {
        Ok(Self {
            version: Version(m.version),
            null: m.null,
            created: m.created,
            modified: m.modified,
            delete_at: m.delete_at,
            description: m.description.unwrap_or_default().try_into()?,
            protection: protection_from(m.protection)?,
            lock: lock_from(m.lock)?,
            foreign: Foreign { id: m.foreign_id, etag: m.foreign_etag },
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

pub(super) fn position_from(
    message: Option<v1::VersionPosition>,
) -> Result<Option<VersionPosition>, Error> {
    let Some(m) = message else { return Ok(None) };
    Ok(Some(VersionPosition { name: m.name.parse()?, version: Version(m.version) }))
}

pub(super) fn position_to(position: Option<&VersionPosition>) -> Option<v1::VersionPosition> {
    position.map(|p| v1::VersionPosition { name: p.name.to_string(), version: p.version.0 })
}

impl TryFrom<v1::DetailsQuery> for DetailsQuery {
    type Error = Error;
    fn try_from(m: v1::DetailsQuery) -> Result<Self, Error> {
        Ok(Self {
            job: m.job.as_deref().map(JobId::try_from).transpose()?,
            names: names_from(&m.names)?,
            after: position_from(m.after)?,
            through: position_from(m.through)?,
            limit: m.limit,
            current: m.current,
            data: m.data,
        })
    }
}

impl From<&DetailsQuery> for v1::DetailsQuery {
    fn from(q: &DetailsQuery) -> Self {
        Self {
            job: q.job.map(|job| job.0.to_vec()),
            names: names_to(&q.names),
            after: position_to(q.after.as_ref()),
            through: position_to(q.through.as_ref()),
            limit: q.limit,
            current: q.current,
            data: q.data,
        }
    }
}

impl TryFrom<v1::VersionDetails> for VersionDetails {
    type Error = Error;
    fn try_from(m: v1::VersionDetails) -> Result<Self, Error> {
        Ok(Self {
            entry: m.entry.ok_or_else(|| missing("entry"))?.try_into()?,
            null: m.null,
            stored_size: m.stored_size,
            description: m.description.unwrap_or_default().try_into()?,
            protection: protection_from(m.protection)?,
            foreign: Foreign { id: m.foreign_id, etag: m.foreign_etag },
            data: m.data.map(|data| SmallBytes(data.bytes)),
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
            data: d.data.map(|data| data.0.into()),
        }
    }
}

impl TryFrom<v1::DetailsPage> for DetailsPage {
    type Error = Error;
    fn try_from(m: v1::DetailsPage) -> Result<Self, Error> {
        Ok(Self {
            versions: m.versions.into_iter().map(TryInto::try_into).collect::<Result<_, _>>()?,
            queued: names_from(&m.queued)?,
            next: position_from(m.next)?,
        })
    }
}

impl From<DetailsPage> for v1::DetailsPage {
    fn from(page: DetailsPage) -> Self {
        Self {
            versions: page.versions.into_iter().map(Into::into).collect(),
            queued: names_to(&page.queued),
            next: position_to(page.next.as_ref()),
        }
    }
}
