//! Counts the calls of native clients. Their data bypasses the metadata nodes, so an upload counts at its commit, and a
//! download when its object is located.
//!
//! An operation may take several calls. A call that only prepares a later one is marked as a *step*.

use super::{authorize::UserCall, match_message};
use model::{ContainerName, Error, ErrorCause, ErrorKind, ObjectName, Protocol};
use proto::{
    Effect, RawResponse,
    v1::{self, small_response::Outcome},
};
use std::any::Any;
use tonic::{Status, metadata::MetadataMap};
use transport::activity::{ActiveRequest, RequestProgress, Wait, WaitGuard};

/// A native call in flight.
pub(super) struct CountedCall {
    active: ActiveRequest,
    /// Whether the call is part of a link or a snapshot, whose data does not come from the client.
    is_copy: bool,
    _wait: WaitGuard,
}

impl CountedCall {
    /// `None` for a call that a gateway has delegated, because the gateway counts that request.
    pub(super) fn begin(user_call: &UserCall<'_>, headers: &MetadataMap) -> Option<Self> {
        let UserCall { node, call, claims, request, .. } = *user_call;
        if call.origin.protocol != Protocol::Native {
            return None;
        }
        let id = call.trace.as_ref().map(ToString::to_string).unwrap_or_default();
        let progress =
            RequestProgress::new(id, Protocol::Native, call.rpc.name, call.origin.source);
        let wait = progress.wait(Wait::Metadata);
        let key = call.origin.session.as_ref().and_then(|session| session.parent_key.as_ref());
        progress.set_caller(&claims.user, call.caller.access_key().or(key));
        let bucket = request.container().and_then(|name| name.parse::<ContainerName>().ok());
        let object = request.object().and_then(|name| name.parse::<ObjectName>().ok());
        progress.set_names(bucket.as_ref(), object.as_ref());
        if call.rpc.effect == Effect::Step {
            progress.set_step();
        }
        let is_copy = headers.get_bin(proto::COPY_OF_HEADER).is_some();
        Some(Self { active: node.begin_request(progress), is_copy, _wait: wait })
    }

    pub(super) fn progress(&self) -> &RequestProgress {
        &self.active.progress
    }

    pub(super) fn finish(mut self, request: &dyn Any, result: &Result<RawResponse, Status>) {
        match result {
            Ok(response) => self.record_response(request, &**response.get_ref()),
            // The call was redirected. The client repeats it at the leader, which counts it.
            Err(status) if proto::leader_of(status).is_some() => self.progress().set_counted(false),
            Err(status) => self.record_error(&proto::from_status(status)),
        }
    }

    fn record_response(&mut self, request: &dyn Any, response: &dyn Any) {
        self.active.status = 200;
        let small = response.downcast_ref::<v1::SmallResponse>();
        match small.and_then(|small| small.outcome.as_ref()) {
            Some(Outcome::Refused(failure)) => self.record_error(&Error::from(failure.clone())),
            // The object was not stored, and a later call completes the upload.
            Some(Outcome::AsChunks(_) | Outcome::Untimely(_)) => self.progress().set_step(),
            _ if self.is_copy => {}
            _ => {
                self.progress().add_received(uploaded_bytes(request).unwrap_or(0));
                self.progress().add_sent(downloaded_bytes(request, response).unwrap_or(0));
            }
        }
    }

    fn record_error(&mut self, error: &Error) {
        // The client library repeats such a call with encrypted data, and only the repetition counts.
        if error.is(ErrorCause::NeedsEncryption) {
            self.progress().set_counted(false);
        }
        self.progress().note_error(error);
        self.active.error = Some(error.kind.as_str());
        self.active.status = match error.kind {
            ErrorKind::Denied | ErrorKind::Unauthenticated => 403,
            ErrorKind::NotFound => 404,
            ErrorKind::Unavailable | ErrorKind::Indeterminate => 503,
            ErrorKind::Internal | ErrorKind::Corrupt => 500,
            _ => 400,
        };
    }
}

fn uploaded_bytes(request: &dyn Any) -> Option<u64> {
    match_message!(request as m {
        CommitRequest => Some(m.size),
        StoreObjectRequest => Some(m.size),
        StoreSmallRequest => m.object.as_ref().map(|object| object.size),
        StorePartRequest => m.part.as_ref().map(|part| part.size),
        _ => None,
    })
}

/// The bytes that a client is about to read after a `Locate`: the range in its hint, or else the whole object. `None`
/// for other calls, and for a `Locate` that asks only where the data is.
fn downloaded_bytes(request: &dyn Any, response: &dyn Any) -> Option<u64> {
    let request = request.downcast_ref::<v1::LocateRequest>()?;
    if request.place_only {
        return None;
    }
    let response = response.downcast_ref::<v1::LocateResponse>()?;
    let size = response.object.as_ref()?.entry.as_ref()?.size.saturating_sub(response.overhead);
    Some(match &request.read_hint {
        Some(hint) => size.saturating_sub(hint.skip).min(hint.max),
        None => size,
    })
}
