//! Which protocol a listener speaks.

use crate::{
    console,
    http::{
        front::Front,
        headers,
        server::{self, Connection, Settings},
        time,
    },
    objects::gateway::Gateway,
    s3, swift,
};
use boxed::boxed;
use std::{future::Future, time::Duration};
use transport::Listener;

/// The API that a listener serves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Face {
    /// Swift's API.
    Swift,
    /// Public containers, and their settings.
    Cdn,
    /// S3's API.
    S3,
    /// The websites of buckets.
    Website,
    /// The pages for browsers.
    Console,
}

/// [`serve`] without generics, so that this crate compiles the gateway and not its caller.
#[boxed]
pub async fn serve_tcp(
    gateway: Gateway,
    face: Face,
    listener: tokio::net::TcpListener,
    shutdown: futures::future::BoxFuture<'static, ()>,
    drain: Duration,
) {
    serve(gateway, face, listener, shutdown, drain).await;
}

/// Serves everyone who connects until `shutdown` is ready, as [`transport::accept`] does.
pub async fn serve(
    gateway: Gateway,
    face: Face,
    listener: impl Listener<Io: Connection>,
    shutdown: impl Future<Output = ()>,
    drain: Duration,
) {
    let config = &gateway.config;
    let settings = Settings {
        public_url: match face {
            Face::Swift => config.public_url.clone(),
            Face::Cdn => config.cdn.as_ref().and_then(|cdn| cdn.public_url.clone()),
            Face::S3 => config.s3.public_url.clone(),
            Face::Website => None,
            Face::Console => config.console.as_ref().and_then(|it| it.public_url.clone()),
        },
        // boto3 would show the metadata `color` as `Color`.
        title_case: matches!(face, Face::Swift | Face::Cdn),
        tls: config.tls.clone(),
        idle_timeout: config.idle_timeout,
        seams: gateway.seams.clone(),
    };
    let memory = console::Memory::default();
    let answer = move |front: Front, request| {
        let gateway = gateway.traced(&front.transaction);
        let memory = memory.clone();
        async move {
            let mut response = match face {
                Face::Swift => Box::pin(swift::route::answer(&gateway, &front, request)).await,
                Face::Cdn => Box::pin(swift::web::cdn::answer(&gateway, &front, request)).await,
                Face::S3 => Box::pin(s3::serve::answer(&gateway, &front, request)).await,
                Face::Website => Box::pin(s3::site::answer(&gateway, &front, request)).await,
                Face::Console => Box::pin(console::answer(&gateway, memory, &front, request)).await,
            };
            // Hyper would take the system's clock.
            let date = time::http_seconds(gateway.seams.now_seconds());
            headers::set(response.headers_mut(), "date", &date);
            response
        }
    };
    server::serve(settings, listener, answer, shutdown, drain).await;
}
