//! Changes of objects that wait to be delivered as notifications.

use crate::{ObjectName, UserName, VersionId};
use serde::{Deserialize, Serialize};
use std::net::IpAddr;

/// The request behind a change, as a gateway saw it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cause {
    /// The user, unless the request was anonymous.
    pub user: Option<UserName>,
    /// The address that the request came from.
    pub address: Option<IpAddr>,
    /// The kind of request.
    pub via: Via,
}

/// Kinds of requests that lead to the same command, and that notifications tell apart.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Via {
    /// None of the others.
    #[default]
    Request,
    /// A browser's form.
    Form,
    /// A copy.
    Copy,
    /// A lifecycle rule, or the object's own expiry.
    Lifecycle,
}

/// A kind of change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum EventKind {
    /// A version was stored.
    Stored,
    /// An upload was completed.
    Completed,
    /// A revision was removed for good.
    Removed,
    /// A delete marker was added.
    Marked,
}

/// The place of an event in the order of its container.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct EventId {
    /// The sequence of the command.
    pub sequence: u64,
    /// Its number among the events of that command.
    pub number: u16,
}

/// A change of an object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Event {
    /// Its place in the order.
    pub id: EventId,
    /// Its kind.
    pub kind: EventKind,
    /// Log time, in microseconds since 1970.
    pub time: u64,
    /// The object.
    pub object: ObjectName,
    /// The revision.
    pub version: Option<VersionId>,
    /// Bytes of a new version.
    pub size: u64,
    /// The entity tag of a new version.
    pub etag: Option<String>,
    /// The request.
    pub cause: Cause,
}
