//! Changes of a version that keep its content: making it current, and describing it.

use crate::{
    Client, Error,
    changes::{awaitable, expiry_to, names_revision, takes_conditions},
    container::Place,
    level::REVISIONS,
    metadata::ask,
};
use model::{
    AccountName, Condition, ContainerName, DescriptionChanges, Grant, ObjectName, Version,
    VersionId, Which,
};
use proto::{
    convert::{conditions_to, id_from, rules_to, which_to},
    v1::{self, metadata_client::MetadataClient},
};
use serde::Serialize;

impl Client {
    /// Makes a version the current one; it need not be the newest. No revision is added or removed.
    /// Conditions are about the version that was current before.
    pub fn make_current(
        &self,
        account: &AccountName,
        container: &ContainerName,
        object: &ObjectName,
        version: Version,
    ) -> MakeCurrent {
        MakeCurrent {
            place: self.place(account, container),
            object: object.clone(),
            conditions: Vec::new(),
            version,
            until: None,
        }
    }

    /// Replaces parts of the description of a version. A change of tags alone does not count as a
    /// modification, and a lock allows it.
    pub fn describe_object(
        &self,
        account: &AccountName,
        container: &ContainerName,
        object: &ObjectName,
        changes: DescriptionChanges,
    ) -> DescribeObject {
        DescribeObject {
            place: self.place(account, container),
            object: object.clone(),
            conditions: Vec::new(),
            which: Which::Current,
            changes,
            delete_at: None,
            grants: None,
        }
    }
}

/// The version that a call changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Changed {
    /// Its id for clients of gateways. The null revision has none in a container without ids
    /// ([`Versioning::has_ids`](model::Versioning::has_ids)).
    pub id: Option<VersionId>,
    /// Its number.
    pub version: Version,
    /// Log time of the change, in microseconds since 1970.
    pub time: u64,
    /// Its MD5 in hexadecimal, else its BLAKE3, where one is known.
    pub etag: Option<String>,
    /// Bytes of its content.
    pub size: u64,
}

impl Changed {
    pub(crate) fn of(answer: v1::CommitResponse) -> Result<Self, Error> {
        let version = Version(answer.version);
        // A plain commit may be told no time. The number of a version is the time of its first commit.
        let time = if answer.time == 0 { version.0 } else { answer.time };
        Ok(Self {
            id: id_from(answer.id, version)?,
            version,
            time,
            etag: answer.etag,
            size: answer.size,
        })
    }
}

/// Makes a version current when awaited.
#[must_use = "nothing happens until it is awaited"]
pub struct MakeCurrent {
    place: Place,
    object: ObjectName,
    conditions: Vec<Condition>,
    version: Version,
    until: Option<u64>,
}

awaitable!(MakeCurrent => Changed);
takes_conditions!(MakeCurrent: conditions);

impl MakeCurrent {
    /// When it ceases to be current, in seconds since 1970. Then it stays, and no version is current.
    pub fn until(mut self, seconds: u64) -> Self {
        self.until = Some(seconds);
        self
    }

    async fn run(self) -> Result<Changed, Error> {
        let place = &self.place;
        let (metadata, route) = (&place.metadata, place.route());
        let request = v1::MakeCurrentRequest {
            request_id: metadata.request_id(),
            account: place.account.to_string(),
            container: place.container.to_string(),
            object: self.object.to_string(),
            conditions: conditions_to(self.conditions),
            rules: rules_to(place.rules),
            version: self.version.0,
            until: self.until,
        };
        let answer =
            ask!(metadata, route, Write, MetadataClient::make_current, request, REVISIONS).await?;
        Changed::of(answer)
    }
}

/// Changes the description of a version when awaited.
#[must_use = "nothing happens until it is awaited"]
pub struct DescribeObject {
    place: Place,
    object: ObjectName,
    conditions: Vec<Condition>,
    which: Which,
    changes: DescriptionChanges,
    delete_at: Option<Option<u64>>,
    grants: Option<Option<Vec<Grant>>>,
}

awaitable!(DescribeObject => Changed);
names_revision!(DescribeObject);
takes_conditions!(DescribeObject: conditions);

impl DescribeObject {
    /// Replaces or removes the access list. Like a change of tags, it is no modification. For gateways
    /// and operators.
    pub fn grants(mut self, grants: Option<Vec<Grant>>) -> Self {
        self.grants = Some(grants);
        self
    }

    /// Says when the version expires, in seconds since 1970, or that it does not. By Swift's rules a
    /// current version whose id is a number only ceases to be current then.
    pub fn delete_at(mut self, seconds: Option<u64>) -> Self {
        self.delete_at = Some(seconds);
        self
    }

    async fn run(self) -> Result<Changed, Error> {
        let place = &self.place;
        let (metadata, route) = (&place.metadata, place.route());
        let request = v1::DescribeObjectRequest {
            request_id: metadata.request_id(),
            account: place.account.to_string(),
            container: place.container.to_string(),
            object: self.object.to_string(),
            conditions: conditions_to(self.conditions),
            rules: rules_to(place.rules),
            which: which_to(self.which),
            changes: Some(self.changes.into()),
            delete_at: expiry_to(self.delete_at),
            grants: self.grants.map(|to| v1::GrantsChange { to: to.map(Into::into) }),
        };
        let answer =
            ask!(metadata, route, Write, MetadataClient::describe_object, request, REVISIONS)
                .await?;
        Changed::of(answer)
    }
}
