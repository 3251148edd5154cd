//! The gRPC services of Cairn and their messages, compiled from the files in `proto/`.
//!
//! [`v1`] is generated: its messages by prost, and its clients and servers by `codegen.rs`. They are used like
//! tonic's, and run on the code in `rpc`. `convert` turns messages into the types of [`model`] and back, checking
//! every bound on the way in: what has passed it needs no further checks. `status` is the one
//! table between [`model::ErrorKind`] and gRPC's codes, `rights` the one table of what each call
//! needs of its caller, [`Codec`] how messages become bytes.
#![forbid(unsafe_code)]

mod codec;
pub mod convert;
mod rights;
mod rpc;
mod status;

pub use codec::Codec;
pub use prost::Message;
pub use rights::right_of;
pub use rpc::client::{Transport, UnaryCall};
pub use status::{LEADER, from_status, leader_of, level_of, to_status};

/// Header of metadata calls, and trailer of refusals, with the highest feature level that the
/// sender knows. The first release sends none.
pub const LEVEL_HEADER: &str = "x-cairn-level";

/// The value of [`LEVEL_HEADER`]: the highest feature level whose requests these messages express.
pub const KNOWN_LEVEL: &str = "11";

/// The beginning of a partition's refusal, as *unavailable*, of a request above its feature level.
/// Callers do not repeat such a request: only an operator raises the level.
pub const NEEDS_LEVEL: &str = "the request needs feature level";

/// Messages, clients and servers of protocol version 1.
pub mod v1 {
    #![allow(missing_docs, clippy::all)]
    tonic::include_proto!("cairn.v1");
}
