//! Cairn's gRPC services and their messages, compiled from the files in `proto/`.
//!
//! - [`v1`] is generated: its messages by prost, and its clients and servers by `generator/`. They are used like
//!   tonic's, and run on the code in `rpc`.
//! - [`convert`] converts messages to the types of [`model`] and back. Converted values are valid, and need
//!   no further checks.
//! - `status` maps [`model::ErrorKind`] to gRPC status codes and back.
//! - `rights` has the right, action, effect and audit text of each RPC.
//! - [`routed_calls!`] and [`served_calls!`] list the RPCs for the client and for the metadata node.
//! - [`Codec`] encodes and decodes the messages of streams.
#![forbid(unsafe_code)]

mod codec;
pub mod convert;
mod rights;
mod rpc;
mod status;

pub use codec::Codec;
pub use prost::Message;
pub use rights::{Effect, ResourceNames, Rpc};
pub use rpc::{
    Encode,
    client::{Transport, UnaryCall},
    server::{RawHandler, RawResponse, Supervisor},
};
pub use status::{LEADER, from_status, leader_of, level_of, to_status};

/// The header of metadata calls, and the trailer of errors, with the sender's highest feature level.
pub const LEVEL_HEADER: &str = "x-cairn-level";

/// The header that marks a daemon's metadata call as made for a user to whom account quotas apply.
pub const QUOTA_HEADER: &str = "x-cairn-quota";

/// The header that marks a daemon's metadata call as a gateway's, which fills Swift archives itself.
pub const GATEWAY_HEADER: &str = "x-cairn-gateway";

/// The header with which a user asks to create no container whose name S3 resolves to another account's bucket.
pub const UNIQUE_NAME_HEADER: &str = "x-cairn-unique-name";

/// The header with which a look-up accepts a response that lacks the changes of the last [`RECENT_READ_AGE`].
pub const RECENT_READ_HEADER: &str = "x-cairn-recent";

/// How long a leader's state counts as recent after a majority has confirmed its leadership.
pub const RECENT_READ_AGE: std::time::Duration = std::time::Duration::from_secs(1);

/// The header with the time after which an attempt must change nothing: microseconds since 1970, by the receiver's clock.
pub const EXPIRES_HEADER: &str = "x-cairn-expires";

/// The trailer with the node's clock, in the errors of attempts that expire.
pub const CLOCK_TRAILER: &str = "x-cairn-clock";

/// For how long after it was sent an attempt may change metadata.
pub const ATTEMPT_LIFETIME: std::time::Duration = std::time::Duration::from_secs(10);

/// The binary header in which a link or a snapshot names its source, for the audit log.
pub const COPY_OF_HEADER: &str = "x-cairn-copy-of-bin";

/// The binary header in which a gateway names the client that it writes for, as an encoded [`model::Writer`].
pub const WRITER_HEADER: &str = "x-cairn-writer-bin";

/// Messages, clients and servers of protocol version 1.
pub mod v1 {
    #![allow(clippy::all)]
    include!("../generated/cairn.v1.rs");
}

include!("../generated/calls.rs");
