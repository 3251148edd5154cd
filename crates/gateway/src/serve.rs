//! Serves a listener with one of the gateway's APIs.

use crate::{
    http::{
        headers,
        linger::RequestBody,
        pace::paced,
        request_info::RequestInfo,
        server::{self, ClientConnection, ListenerSettings},
        time,
    },
    objects::{
        gateway::Gateway,
        shared::{request_scope::RequestScope, reservation::MemoryReservation},
    },
    s3::{self, site::ReplicaApi},
    swift,
};
use ::s3::route::{HealthProbe, MinioCall, OtherApi};
use boxed::boxed;
use futures::future::BoxFuture;
use http::{Request, Response, StatusCode, header::ORIGIN};
use http_body::Body;
use model::Protocol;
use std::{future::Future, sync::Arc, time::Duration};
use transport::Listener;

/// The API that a listener serves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ListenerKind {
    /// The Swift API.
    Swift,
    /// Swift's public containers, and their management.
    Cdn,
    /// The S3 API.
    S3,
    /// Bucket websites.
    Website,
    /// The web console.
    Console,
}

/// The APIs whose crates build on this one.
pub struct Handlers {
    /// IAM and STS, on the S3 listener.
    pub iam: ApiHandler,
    /// The admin API, on the S3 listener.
    pub admin: ApiHandler,
    /// MinIO's admin API, on the S3 listener.
    pub minio_admin: MinioHandler,
    /// The replica API, on the S3 listener.
    pub replica_api: ReplicaApi,
    /// Only the console's listener needs this one.
    pub console: Option<ConsoleHandler>,
}

/// Answers a call of MinIO's admin API.
pub type MinioHandler = for<'a> fn(
    &'a Gateway,
    &'a RequestInfo,
    MinioCall,
    Request<RequestBody>,
) -> BoxFuture<'a, Response<transport::Body>>;

/// Answers the calls of an API beside S3.
pub type ApiHandler = for<'a> fn(
    &'a Gateway,
    &'a RequestInfo,
    Request<RequestBody>,
) -> BoxFuture<'a, Response<transport::Body>>;

/// Answers the requests to the console.
pub type ConsoleHandler = Arc<
    dyn for<'a> Fn(
            &'a Gateway,
            &'a RequestInfo,
            Request<RequestBody>,
        ) -> BoxFuture<'a, Response<transport::Body>>
        + Send
        + Sync,
>;

/// [`serve`] without generics, so that the gateway's code is compiled in this crate rather than in the caller's.
#[boxed]
pub async fn serve_tcp(
    gateway: Gateway,
    kind: ListenerKind,
    handlers: Handlers,
    listener: tokio::net::TcpListener,
    shutdown: BoxFuture<'static, ()>,
    drain_timeout: Duration,
) {
    serve(gateway, kind, handlers, listener, shutdown, drain_timeout).await;
}

/// Serves connections until `shutdown` completes, as [`transport::accept`] does.
pub async fn serve(
    gateway: Gateway,
    kind: ListenerKind,
    handlers: Handlers,
    listener: impl Listener<Io: ClientConnection>,
    shutdown: impl Future<Output = ()>,
    drain_timeout: Duration,
) {
    let Handlers { iam, admin, minio_admin, replica_api, console } = handlers;
    let config = &gateway.config;
    let protocol = match kind {
        ListenerKind::Swift | ListenerKind::Cdn => Protocol::Swift,
        ListenerKind::S3 | ListenerKind::Website => Protocol::S3,
        ListenerKind::Console => Protocol::Console,
    };
    let settings = ListenerSettings {
        has_access_log: config.has_access_log,
        public_url: match kind {
            ListenerKind::Swift => config.public_url.clone(),
            ListenerKind::Cdn => config.cdn.as_ref().and_then(|cdn| cdn.public_url.clone()),
            ListenerKind::S3 => config.s3.public_url.clone(),
            ListenerKind::Website => None,
            ListenerKind::Console => {
                config.console.as_ref().and_then(|console| console.public_url.clone())
            }
        },
        // Only Swift uses title case. With S3, boto3 would show the metadata `color` as `Color`.
        title_case: matches!(kind, ListenerKind::Swift | ListenerKind::Cdn),
        trusted_proxies: config.trusted_proxies.clone(),
        tls: config.tls.clone(),
        idle_timeout: config.idle_timeout,
        send_timeout: config.send_timeout,
        env: gateway.env.clone(),
        protocol,
        activity: gateway.activity.clone(),
    };
    let handler = move |info: RequestInfo, mut request: Request<RequestBody>| {
        let progress = request.body().progress.clone();
        let scope = RequestScope::new(&info, protocol, progress, &gateway.config.audit);
        request.body_mut().pace = Some(scope.clone());
        let reservation = MemoryReservation::new(info.remote);
        let gateway = gateway.for_request(&scope, &reservation, request.extensions_mut().remove());
        let console = console.clone();
        async move {
            let mut response = match kind {
                _ if awaits_takeover(&gateway, kind, &request) => takeover_response(kind),
                ListenerKind::Swift => {
                    Box::pin(swift::route::handle(&gateway, &info, request)).await
                }
                ListenerKind::Cdn => {
                    Box::pin(swift::web::cdn::handle(&gateway, &info, request)).await
                }
                ListenerKind::S3 => {
                    let domains = &gateway.config.s3.domains;
                    match OtherApi::of(request.method(), request.uri(), request.headers(), domains)
                    {
                        Some(OtherApi::Sts) => {
                            let origin = request.headers().get(ORIGIN).cloned();
                            let mut response = iam(&gateway, &info, request).await;
                            if let Some(cors) = &gateway.config.s3.default_cors {
                                cors.apply(origin.as_ref(), response.headers_mut());
                            }
                            response
                        }
                        Some(OtherApi::Admin) => admin(&gateway, &info, request).await,
                        Some(OtherApi::Minio(call)) => {
                            minio_admin(&gateway, &info, call, request).await
                        }
                        other => {
                            Box::pin(s3::serve::handle(
                                &gateway,
                                &info,
                                other,
                                replica_api,
                                request,
                            ))
                            .await
                        }
                    }
                }
                ListenerKind::Website => {
                    Box::pin(s3::website::handle(&gateway, &info, request)).await
                }
                ListenerKind::Console => {
                    let handle = console.expect("the console's listener has a handler");
                    handle(&gateway, &info, request).await
                }
            };
            if response.status() == StatusCode::FORBIDDEN {
                gateway.audit_denial();
            }
            gateway.audit_written().await;
            // Only a response that is in memory knows its exact size. A slow reader must hold no more than that.
            if let Some(bytes) = response.body().size_hint().exact() {
                reservation.shrink(bytes);
            }
            if scope.limits_bytes() && response.status().is_success() {
                let progress = scope.progress.clone();
                response = response.map(|body| paced(body, scope, progress));
            }
            // Set the date here, because hyper would use the system clock instead of the injected one.
            let date = time::format_http_seconds(gateway.env.now_seconds());
            headers::set(response.headers_mut(), "date", &date);
            // A streaming body may reserve memory later.
            match reservation.is_held() || response.body().size_hint().exact().is_none() {
                true => response.map(|body| transport::guarded_body(body, reservation)),
                false => response,
            }
        }
    };
    server::serve(settings, listener, handler, shutdown, drain_timeout).await;
}

/// A 404 or a 403 for what is still to be copied would make a sync tool delete its own files.
fn awaits_takeover(gateway: &Gateway, kind: ListenerKind, request: &Request<RequestBody>) -> bool {
    let is_liveness_probe = || {
        let api = OtherApi::of(
            request.method(),
            request.uri(),
            request.headers(),
            &gateway.config.s3.domains,
        );
        kind == ListenerKind::S3 && matches!(api, Some(OtherApi::Health(HealthProbe::Live)))
    };
    let end = gateway.config.end_of_takeover.as_ref();
    end.is_some_and(|end| !end.is_cancelled()) && !is_liveness_probe()
}

fn takeover_response(kind: ListenerKind) -> Response<transport::Body> {
    const TEXT: &str = "The server is taking over MinIO's data. Its log shows the progress.";
    let (media_type, body) = match kind {
        ListenerKind::S3 => (
            "application/xml",
            format!("<Error><Code>ServiceUnavailable</Code><Message>{TEXT}</Message></Error>"),
        ),
        _ => ("text/plain", format!("{TEXT}\n")),
    };
    let mut response = Response::new(transport::full_body(body));
    *response.status_mut() = StatusCode::SERVICE_UNAVAILABLE;
    headers::set(response.headers_mut(), "content-type", media_type);
    headers::set(response.headers_mut(), "retry-after", "5");
    response
}
