//! The memory of gRPC calls that come over the network. For a call from the same process, the gateway has reserved it.
//!
//! A call reserves once, before its handler runs, and holds the memory until its response has left the process. The
//! budget is not that of transfers: a gateway waits for this one while it holds the other, and never the other way round.

use super::field_count::count_fields;
use crate::{AccountTag, AdmittedCall, Body, Budget, Caller, PeerAddress, Permit, Tenant};
use bytes::{Bytes, BytesMut};
use futures::{StreamExt, stream};
use http::request::Parts;
use http_body_util::{BodyExt, BodyStream, StreamBody};
use hyper::body::Frame;
use model::{Error, ErrorKind, cost, rejection::overloaded};
use proto::{ResourceNames, Rpc, v1};
use std::{any::Any, net::IpAddr, time::Duration};

/// How long a call waits for memory: half the lifetime of an attempt.
const RESERVE_TIMEOUT: Duration = Duration::from_secs(5);

/// A gRPC message begins with a flag and its length.
const PREFIX_BYTES: usize = 5;

/// Tonic rejects a longer message without reading it.
const MAX_MESSAGE_BYTES: usize = 4 << 20;

/// A user's message up to this length is read before its memory is reserved.
const SHORT_MESSAGE_BYTES: usize = 32 * 1024;

/// The most strings and nested messages in a user's request. The largest valid one has about half as many.
const MAX_FIELDS: usize = 128 * 1024;

/// A call that costs no more than this reserves nothing: its connection's buffers are larger.
const UNRESERVED_BYTES: u64 = 64 * 1024;

/// The copies of a message: as received, decoded for authorization and for the handler, as a command, and in the log.
const MESSAGE_COPIES: u64 = 6;

/// The shortest name in a bulk request, with its framing.
const MIN_ITEM_BYTES: u64 = 3;

/// The memory of a response that has a page of records, or the policies of a user.
const RECORDS_BYTES: u64 = 4 << 20;

/// What a call needs besides the copies of its message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Work {
    Nothing,
    /// A command for each item of the request.
    Bulk,
    /// A command for each version that a scan finds.
    Purge,
    /// A page with as many entries as the request asks for.
    Listing,
    /// A large response that does not depend on the request.
    Records,
}

impl Work {
    fn of(rpc: &Rpc) -> Self {
        match rpc.name {
            "DeleteObjects" | "RemoveObjects" | "ChangePolicies" => Self::Bulk,
            "PurgeContainer" => Self::Purge,
            "ListObjects" | "ListSnapshot" | "ListContainers" | "ListUploads" | "ListParts" => {
                Self::Listing
            }
            "ResolvePrincipal" | "GetIdentity" | "GetUsage" | "GetAccountUsage" | "LocateParts" => {
                Self::Records
            }
            name if name.starts_with("List") => Self::Records,
            _ => Self::Nothing,
        }
    }

    /// The memory of a call whose message has `length` bytes. Without the `request`, that is the worst case.
    fn bytes(self, length: u64, request: Option<&dyn ResourceNames>) -> u64 {
        let work = match self {
            Self::Nothing => 0,
            Self::Bulk => cost::commands_bytes(length / MIN_ITEM_BYTES),
            Self::Purge => cost::commands_bytes(u64::MAX) + cost::MAX_PAGE_BYTES,
            Self::Listing => request.and_then(page_bytes).unwrap_or(cost::MAX_PAGE_BYTES),
            Self::Records => RECORDS_BYTES,
        };
        length * MESSAGE_COPIES + work
    }
}

/// The memory of the page that a listing asks for.
fn page_bytes(request: &dyn ResourceNames) -> Option<u64> {
    let request: &dyn Any = request;
    if let Some(request) = request.downcast_ref::<v1::ListPartsRequest>() {
        return Some(cost::parts_bytes(request.limit));
    }
    if let Some(request) = request.downcast_ref::<v1::ListUploadsRequest>() {
        return Some(cost::page_with_metadata_bytes(request.limit));
    }
    if let Some(request) = request.downcast_ref::<v1::ListContainersRequest>() {
        return Some(cost::page_bytes(request.query.as_ref()?.limit));
    }
    let request = request.downcast_ref::<v1::ListObjectsRequest>()?;
    let query = request.query.as_ref()?;
    if query.properties || query.tags || request.writers {
        Some(cost::page_with_metadata_bytes(query.limit))
    } else {
        Some(cost::page_bytes(query.limit))
    }
}

/// Reserves the memory of a call that the gate has admitted. Returns the request's whole body, and the permit if the
/// call needs one.
///
/// # Errors
/// The share of the caller's account is used up, the request is cut off, or it is larger than any valid one.
pub(super) async fn reserve(
    budget: &Budget,
    parts: &Parts,
    mut body: Body,
) -> Result<(Body, Option<Permit>), Error> {
    let (Some(&PeerAddress(address)), Some(AdmittedCall { caller, .. }), Some(rpc)) =
        (parts.extensions.get(), parts.extensions.get(), Rpc::of(parts.uri.path()))
    else {
        return Ok((body, None));
    };
    let work = Work::of(rpc);
    let is_daemon = *caller == Caller::Daemon;
    // Consensus, heartbeats and the look-ups of gateways must not wait for the accounts' bulk work.
    if is_daemon && matches!(work, Work::Nothing | Work::Records) {
        return Ok((body, None));
    }

    let mut received = BytesMut::new();
    read_at_least(&mut body, &mut received, PREFIX_BYTES).await?;
    let length = match received.first_chunk::<PREFIX_BYTES>() {
        Some(&[_, length @ ..]) => u32::from_be_bytes(length) as usize,
        None => 0,
    };
    if length > MAX_MESSAGE_BYTES {
        return Ok((prepend(received.freeze(), body), None));
    }
    if is_daemon || length <= SHORT_MESSAGE_BYTES {
        read_at_least(&mut body, &mut received, PREFIX_BYTES + length).await?;
        let received = received.freeze();
        // The handler reports a message that is malformed.
        let is_needed = work != Work::Nothing && received.len() >= PREFIX_BYTES;
        let request =
            is_needed.then(|| (rpc.decode)(received.slice(PREFIX_BYTES..)).ok()).flatten();
        let bytes = work.bytes(length as u64, request.as_deref());
        let tenant = tenant_of(caller, address, request.as_deref());
        drop(request);
        if bytes <= UNRESERVED_BYTES {
            return Ok((prepend(received, body), None));
        }
        let permit = budget.acquire(tenant, bytes, RESERVE_TIMEOUT).await.ok_or_else(refused)?;
        return Ok((prepend(received, body), Some(permit)));
    }

    if *caller == Caller::Anonymous {
        return Err(Error::invalid("the request is too long for a login"));
    }
    // An unread message must not wait. It would fill its connection's window, which the admitted calls need.
    let bytes = work.bytes(length as u64, None);
    let Some(permit) = budget.try_acquire(tenant_of(caller, address, None), bytes) else {
        // Discard the message. Some clients miss a response that resets the stream while they still send.
        drop(received);
        while let Some(Ok(_)) = body.frame().await {}
        return Err(refused());
    };
    read_at_least(&mut body, &mut received, PREFIX_BYTES + length).await?;
    if length > 2 * MAX_FIELDS && count_fields(&received[PREFIX_BYTES..]) > MAX_FIELDS {
        return Err(Error::invalid("the request has too many items: send fewer at a time"));
    }
    Ok((prepend(received.freeze(), body), Some(permit)))
}

fn refused() -> Error {
    metrics::counter!("cairn_transfers_refused_total").increment(1);
    let cause = "the account's other calls use its share of the metadata node's memory";
    overloaded(ErrorKind::Unavailable, cause)
}

/// A user is charged to its own account, and a daemon to the account that it acts for.
fn tenant_of(caller: &Caller, address: IpAddr, request: Option<&dyn ResourceNames>) -> Tenant {
    match caller {
        Caller::Anonymous => Tenant::anonymous(address, AccountTag::default()),
        Caller::User(claims) => Tenant::user(&claims.user),
        Caller::Daemon => {
            let account = request.and_then(ResourceNames::account);
            Tenant::account(account.map(AccountTag::of).unwrap_or_default())
        }
    }
}

/// Reads until `received` has `length` bytes, or the body ends.
async fn read_at_least(
    body: &mut Body,
    received: &mut BytesMut,
    length: usize,
) -> Result<(), Error> {
    while received.len() < length
        && let Some(frame) = body.frame().await
    {
        let frame = frame
            .map_err(|error| Error::unavailable(format!("the request was cut off: {error}")))?;
        if let Some(data) = frame.data_ref() {
            received.extend_from_slice(data);
        }
    }
    Ok(())
}

fn prepend(received: Bytes, rest: Body) -> Body {
    let frames = stream::iter([Ok(Frame::data(received))]).chain(BodyStream::new(rest));
    StreamBody::new(frames).boxed_unsync()
}

#[cfg(test)]
mod tests;
