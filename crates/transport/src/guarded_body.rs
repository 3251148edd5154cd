//! Response bodies that keep a guard, such as a memory permit, until their last byte has left the process.

use crate::{Body, BoxError};
use bytes::Bytes;
use http_body_util::BodyExt;
use hyper::body::{Body as HttpBody, Frame, SizeHint};
use std::{
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};

type Guard = Arc<dyn Send + Sync>;

/// Wraps a body so that it keeps `guard` alive. Each frame keeps it alive too, because a connection buffers frames for
/// a slow reader after the body has finished.
pub fn guarded_body(body: Body, guard: Arc<dyn Send + Sync>) -> Body {
    GuardedValue(body, guard).boxed_unsync()
}

struct GuardedValue<T>(T, Guard);

impl AsRef<[u8]> for GuardedValue<Bytes> {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl HttpBody for GuardedValue<Body> {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        let Self(body, guard) = &mut *self;
        let hold = |bytes| Bytes::from_owner(GuardedValue(bytes, guard.clone()));
        Pin::new(body).poll_frame(cx).map_ok(|frame| frame.map_data(hold))
    }

    fn is_end_stream(&self) -> bool {
        self.0.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.0.size_hint()
    }
}
