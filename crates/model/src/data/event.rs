//! Object events that are queued for delivery as notifications.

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

/// Kinds of requests that result in the same command, but that notifications distinguish.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Via {
    /// Any other request.
    #[default]
    Request,
    /// A browser's form upload.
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
    /// A multipart upload was completed.
    Completed,
    /// A version or delete marker was permanently removed.
    Removed,
    /// A delete marker was added.
    Marked,
}

/// An event's position in its container's event order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct EventId {
    /// The sequence number of the command.
    pub sequence: u64,
    /// Its number among the events of that command.
    pub number: u16,
}

/// A change of an object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Event {
    /// Its position in the event order.
    pub id: EventId,
    /// Its kind.
    pub kind: EventKind,
    /// The date, in microseconds since 1970.
    pub time: u64,
    /// The object.
    pub object: ObjectName,
    /// The version or delete marker.
    pub version: Option<VersionId>,
    /// The size of a new version, in bytes.
    pub size: u64,
    /// The ETag of a new version.
    pub etag: Option<String>,
    /// The request that caused the change.
    pub cause: Cause,
}

/// Queued events of a container, with what a gateway needs to know to deliver them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EventPage {
    /// The events, each with the ID that its version had in a foreign store.
    pub events: Vec<(Event, Option<String>)>,
    /// In the queue's first page: the earlier notification configurations of the queued events, the oldest first. Each has
    /// the last event that was queued under it.
    pub former_rules: Vec<(EventId, Vec<u8>)>,
    /// Whether the webhook of the queue's first event has accepted nothing for an hour.
    pub is_dead: bool,
    /// Whether that is so, and the queue is full.
    pub must_cut: bool,
    /// Whether events can be listed and removed out of order.
    pub is_selective: bool,
}
