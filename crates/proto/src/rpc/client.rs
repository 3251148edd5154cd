//! The client's side of a call.

use super::{Encode, Payload, decode_response, erase_request};
use crate::codec::UnaryCodec;
use std::{
    marker::PhantomData,
    pin::Pin,
    task::{Context, Poll},
};
use tonic::{
    Request, Response, Status,
    body::Body,
    client::{Grpc, GrpcService},
    codegen::{Body as HttpBody, Bytes, StdError, http::uri::PathAndQuery},
};

/// The channel of a client: the bounds that tonic's generated clients have, and `Send`.
pub trait Transport:
    GrpcService<
        Body,
        Future: Send,
        ResponseBody: HttpBody<Data = Bytes, Error: Into<StdError> + Send> + Send + 'static,
    > + Send
{
}

impl<T> Transport for T where
    T: GrpcService<
            Body,
            Future: Send,
            ResponseBody: HttpBody<Data = Bytes, Error: Into<StdError> + Send> + Send + 'static,
        > + Send
{
}

type RawCall<'a> = Pin<Box<dyn Future<Output = Result<Response<Bytes>, Status>> + Send + 'a>>;

/// The future of a unary call, with the output `Result<tonic::Response<M>, tonic::Status>`.
#[must_use = "the request is not sent until the call is awaited"]
pub struct UnaryCall<'a, M> {
    raw: RawCall<'a>,
    response: PhantomData<fn() -> M>,
}

impl<M: Payload> Future for UnaryCall<'_, M> {
    type Output = Result<Response<M>, Status>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let response = std::task::ready!(self.raw.as_mut().poll(context))?;
        Poll::Ready(decode_response(response))
    }
}

/// Calls the unary method at `path`.
pub(crate) fn unary<'a, M>(
    grpc: &'a mut Grpc<impl Transport>,
    path: &'static str,
    request: Request<impl Payload>,
) -> UnaryCall<'a, M> {
    UnaryCall { raw: raw_unary(grpc, path, erase_request(request)), response: PhantomData }
}

#[inline(never)]
fn raw_unary<'a>(
    grpc: &'a mut Grpc<impl Transport>,
    path: &'static str,
    request: Request<Box<dyn Encode>>,
) -> RawCall<'a> {
    Box::pin(async move {
        let path = ready(grpc, path).await?;
        grpc.unary(request, path, UnaryCodec).await
    })
}

/// Waits until the channel accepts a call, and returns `path` as tonic needs it.
pub(crate) async fn ready(
    grpc: &mut Grpc<impl Transport>,
    path: &'static str,
) -> Result<PathAndQuery, Status> {
    match grpc.ready().await {
        Ok(()) => Ok(PathAndQuery::from_static(path)),
        Err(error) => Err(Status::unknown(format!("Service was not ready: {}", error.into()))),
    }
}
