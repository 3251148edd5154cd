//! The server's side of a call.

use super::{Encode, Payload, decode_request, erase_response};
use crate::codec::{Codec, UnaryCodec};
use prost::Message;
use std::{convert::Infallible, pin::Pin, sync::Arc};
use tonic::{
    Request, Response, Status, Streaming,
    body::Body,
    codegen::{BoxFuture, BoxStream, Bytes, http},
    server::Grpc,
};
use tower::service_fn;

/// The future of a server's HTTP response.
pub type ResponseFuture = BoxFuture<http::Response<Body>, Infallible>;

/// A method of the service `S`, as `async_trait` declares it.
type Method<S, Q, R> = for<'a> fn(&'a S, Request<Q>) -> MethodFuture<'a, R>;

type MethodFuture<'a, R> = Pin<Box<dyn Future<Output = Result<Response<R>, Status>> + Send + 'a>>;

/// A unary method with its service, and without the types of its messages.
pub type RawHandler = dyn Fn(Request<Bytes>) -> BoxFuture<RawResponse, Status> + Send + Sync;

/// The response of any unary method.
pub type RawResponse = Response<Box<dyn Encode>>;

/// Runs around the handler of each request that has an `Arc<dyn Supervisor>` among its extensions.
#[tonic::async_trait]
pub trait Supervisor: Send + Sync {
    /// Rejects the request, or passes it to `handler`.
    async fn supervise(
        &self,
        request: Request<Bytes>,
        handler: &RawHandler,
    ) -> Result<RawResponse, Status>;
}

/// The largest messages of a server, in bytes. `None` means tonic's default.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct MessageLimits {
    pub(crate) decoding: Option<usize>,
    pub(crate) encoding: Option<usize>,
}

impl MessageLimits {
    fn grpc<C: tonic::codec::Codec>(self, codec: C) -> Grpc<C> {
        Grpc::new(codec).apply_max_message_size_config(self.decoding, self.encoding)
    }
}

/// An HTTP request to the service `S`, before it is routed to a method.
pub(crate) struct IncomingCall<S: ?Sized> {
    service: Arc<S>,
    request: http::Request<Body>,
    limits: MessageLimits,
}

impl<S: ?Sized + Send + Sync + 'static> IncomingCall<S> {
    pub(crate) fn new(
        service: Arc<S>,
        request: http::Request<Body>,
        limits: MessageLimits,
    ) -> Self {
        Self { service, request, limits }
    }

    pub(crate) fn path(&self) -> &str {
        self.request.uri().path()
    }

    /// The response to a path that the service does not have.
    pub(crate) fn unimplemented(self) -> ResponseFuture {
        Box::pin(async { Ok(Status::unimplemented("").into_http()) })
    }

    #[inline(never)]
    pub(crate) fn unary<Q: Payload, R: Payload>(self, method: Method<S, Q, R>) -> ResponseFuture {
        let Self { service, request, limits } = self;
        let method: Box<RawHandler> = Box::new(move |request| {
            let service = service.clone();
            Box::pin(async move {
                Ok(erase_response(method(&service, decode_request(request)?).await?))
            })
        });
        raw_unary(method, request, limits)
    }

    pub(crate) fn client_streaming<Q, R>(self, method: Method<S, Streaming<Q>, R>) -> ResponseFuture
    where
        Q: Message + Default + 'static,
        R: Message + 'static,
    {
        let Self { service, request, limits } = self;
        Box::pin(async move {
            let method = service_fn(|request| method(&service, request));
            Ok(limits.grpc(Codec::<R, Q>::default()).client_streaming(method, request).await)
        })
    }

    pub(crate) fn server_streaming<Q, R>(self, method: Method<S, Q, BoxStream<R>>) -> ResponseFuture
    where
        Q: Message + Default + 'static,
        R: Message + 'static,
    {
        let Self { service, request, limits } = self;
        Box::pin(async move {
            let method = service_fn(
                move |request: Request<Q>| -> BoxFuture<Response<BoxStream<R>>, Status> {
                    let service = service.clone();
                    Box::pin(async move {
                        let mut start =
                            Request::new(Bytes::from(request.get_ref().encode_to_vec()));
                        *start.extensions_mut() = request.extensions().clone();
                        supervise_start(start).await?;
                        method(&service, request).await
                    })
                },
            );
            Ok(limits.grpc(Codec::<R, Q>::default()).server_streaming(method, request).await)
        })
    }
}

/// Lets the request's supervisor decide whether a stream of responses may start.
async fn supervise_start(mut request: Request<Bytes>) -> Result<(), Status> {
    fn accept(_: Request<Bytes>) -> BoxFuture<RawResponse, Status> {
        Box::pin(async { Ok(erase_response(Response::new(crate::v1::Empty {}))) })
    }
    match request.extensions_mut().remove::<Arc<dyn Supervisor>>() {
        Some(supervisor) => supervisor.supervise(request, &accept).await.map(drop),
        None => Ok(()),
    }
}

#[inline(never)]
fn raw_unary(
    method: Box<RawHandler>,
    mut request: http::Request<Body>,
    limits: MessageLimits,
) -> ResponseFuture {
    let method: Box<RawHandler> = match request.extensions_mut().remove::<Arc<dyn Supervisor>>() {
        None => method,
        Some(supervisor) => {
            let method: Arc<RawHandler> = method.into();
            Box::new(move |request| {
                let (supervisor, method) = (supervisor.clone(), method.clone());
                Box::pin(async move { supervisor.supervise(request, &*method).await })
            })
        }
    };
    Box::pin(async move { Ok(limits.grpc(UnaryCodec).unary(service_fn(method), request).await) })
}
