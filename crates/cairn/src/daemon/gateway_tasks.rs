//! The listeners and jobs of a gateway, in `cairn gateway` and in `cairn server`.

use super::{certificate, listen, stop::StopSignal, welcome::GatewayUrls};
use crate::{
    config::{ListenAddress, ListenAddresses},
    failure::chain,
};
use anyhow::Context;
use client::Client;
use futures::future::OptionFuture;
use gateway::{Config, Gateway, GatewayEnv, Handlers, ListenerKind};
use std::time::Duration;
use tokio::{
    net::TcpListener,
    task::{JoinHandle, JoinSet},
};
use tokio_util::sync::CancellationToken;
use transport::Keys;

/// How long the last report of used access keys may delay a shutdown.
const KEY_USES_TIMEOUT: Duration = Duration::from_secs(1);

/// The first of these that is served gives the gateway its name.
const APIS: [ListenerKind; 5] = [
    ListenerKind::Swift,
    ListenerKind::Cdn,
    ListenerKind::Website,
    ListenerKind::S3,
    ListenerKind::Console,
];

/// What a daemon does if it cannot listen on an API's address.
#[derive(Clone, Copy, PartialEq, Eq)]
enum IfBusy {
    Fail,
    StartWithout,
    TakeFreePort,
}

/// An API to listen for.
struct WantedListener<'a> {
    api: ListenerKind,
    address: &'a Option<ListenAddress>,
    /// The API and its flag in messages.
    name: &'a str,
    flag: &'a str,
    if_busy: IfBusy,
}

impl<'a> WantedListener<'a> {
    fn of(api: ListenerKind, all: &'a ListenAddresses, swift_flag: &'a str) -> Self {
        let flag = |own, minio| if all.is_minio { minio } else { own };
        let (address, name, flag, is_optional) = match api {
            ListenerKind::Swift => (
                &all.swift,
                "the Swift API",
                flag(swift_flag, "CAIRN_SWIFT_LISTEN"),
                all.is_swift_optional,
            ),
            ListenerKind::Cdn => (
                &all.cdn,
                "Swift's CDN API (disable it with --cdn-listen none)",
                flag("--cdn-listen", "CAIRN_CDN_LISTEN"),
                all.is_cdn_optional,
            ),
            ListenerKind::Website => {
                (&all.website, "websites", flag("--website-listen", "CAIRN_WEBSITE_LISTEN"), false)
            }
            ListenerKind::S3 => {
                (&all.s3, "the S3 API", flag("--s3-listen", "--address"), !all.is_s3_explicit)
            }
            ListenerKind::Console => (
                &all.console,
                "the console",
                flag("--console-listen", "--console-address"),
                !all.is_console_explicit,
            ),
        };
        let if_busy = if !is_optional {
            IfBusy::Fail
        } else if all.may_move_console && api == ListenerKind::Console {
            IfBusy::TakeFreePort
        } else {
            IfBusy::StartWithout
        };
        Self { api, address, name, flag, if_busy }
    }
}

/// A gateway's bound listeners and settings, before it serves.
pub struct GatewayTasks {
    settings: Config,
    listeners: Vec<(ListenerKind, TcpListener)>,
    /// A gateway with S3 disabled leaves lifecycle passes, notifications and replication to the other gateways.
    runs_jobs: bool,
    console_url: Option<String>,
    wants_console: bool,
    pub endpoints: GatewayUrls,
}

impl GatewayTasks {
    /// Binds the listeners. `swift_flag` is the flag for Swift's address.
    ///
    /// Call it after the process has bound its other ports: one of them may be S3's default.
    pub async fn bind(
        addresses: &ListenAddresses,
        swift_flag: &str,
        settings: Config,
    ) -> anyhow::Result<Self> {
        for reason in settings.s3.default_cors.iter().flat_map(|cors| cors.unmatchable_values()) {
            tracing::warn!("--s3-cors-origin (cors_origins): {reason}");
        }
        let (listeners, endpoints) = Default::default();
        let mut tasks = Self {
            settings,
            listeners,
            runs_jobs: addresses.s3.is_some(),
            console_url: addresses.console_url.clone(),
            wants_console: addresses.console.is_some(),
            endpoints,
        };
        let mut wanted = APIS.map(|api| WantedListener::of(api, addresses, swift_flag));
        // A default must not take a port that the operator has chosen for another API.
        wanted.sort_by_key(|listener| listener.if_busy != IfBusy::Fail);
        for listener in &wanted {
            let url = tasks.listen_or_give_way(listener).await?;
            let endpoints = &mut tasks.endpoints;
            match listener.api {
                ListenerKind::Swift => endpoints.swift = url,
                ListenerKind::Cdn => endpoints.cdn = url,
                ListenerKind::Website => endpoints.website = url,
                ListenerKind::S3 => endpoints.s3 = url,
                ListenerKind::Console => endpoints.console = url,
            }
        }
        tasks.listeners.sort_by_key(|(api, _)| APIS.iter().position(|other| other == api));
        tasks.endpoints.region.clone_from(&tasks.settings.s3.region);
        tasks.endpoints.is_minio = addresses.is_minio;
        Ok(tasks)
    }

    async fn listen_or_give_way(
        &mut self,
        wanted: &WantedListener<'_>,
    ) -> anyhow::Result<Option<String>> {
        let WantedListener { api, address, name, flag, if_busy } = *wanted;
        let error = match self.listen(api, address, flag).await {
            Ok(url) => return Ok(url),
            Err(error) => error,
        };
        match if_busy {
            IfBusy::Fail => Err(error.context(format!("cannot serve {name}"))),
            IfBusy::StartWithout => {
                tracing::warn!("starting without {name}: {}", chain(&error));
                Ok(None)
            }
            IfBusy::TakeFreePort => {
                tracing::warn!("{name} takes a free port: {}", chain(&error));
                let free = address.as_ref().map(ListenAddress::with_free_port);
                self.listen(api, &free, flag).await.with_context(|| format!("cannot serve {name}"))
            }
        }
    }

    /// Adds a listener if there is an address, and returns its URL for clients.
    async fn listen(
        &mut self,
        api: ListenerKind,
        address: &Option<ListenAddress>,
        flag: &str,
    ) -> anyhow::Result<Option<String>> {
        let Some(address) = address else { return Ok(None) };
        let (listener, address) = listen::bind(address, flag).await?;
        let public_url = match api {
            ListenerKind::Swift => self.settings.public_url.clone(),
            ListenerKind::Cdn => self.settings.cdn.as_ref().and_then(|cdn| cdn.public_url.clone()),
            ListenerKind::S3 => self.settings.s3.public_url.clone(),
            ListenerKind::Website => None,
            ListenerKind::Console => self.console_url.clone(),
        };
        self.listeners.push((api, listener));
        let scheme = if self.settings.tls.is_some() { "https" } else { "http" };
        Ok(Some(public_url.unwrap_or_else(|| format!("{scheme}://{address}"))))
    }

    /// The console's URL for login links. A wildcard listener gets the loopback address, because a browser cannot
    /// resolve the host name of a container. If another program has the port, a login link must not lead there.
    pub fn console_link_url(&self) -> Option<String> {
        let console = self.listeners.iter().find(|(api, _)| matches!(api, ListenerKind::Console));
        let Some((_, listener)) = console else {
            return self.wants_console.then(|| crate::credentials::NO_CONSOLE.to_owned());
        };
        let bound = listener.local_addr().ok()?;
        if self.console_url.is_some() || !bound.ip().is_unspecified() {
            return self.endpoints.console.clone();
        }
        let scheme = if self.settings.tls.is_some() { "https" } else { "http" };
        Some(format!("{scheme}://127.0.0.1:{}", bound.port()))
    }

    /// The URL of S3 for share links; `None` if that API is turned off.
    pub fn s3_link_url(&self) -> Option<String> {
        let endpoint = self.endpoints.s3.as_deref()?;
        Some(self.settings.s3.url_for_links().unwrap_or(endpoint).to_owned())
    }

    /// Whether every API is turned off.
    pub fn is_disabled(&self) -> bool {
        self.listeners.is_empty()
    }

    /// Creates the gateway for these listeners.
    pub fn gateway(&self, client: Client, keys: &Keys, seams: GatewayEnv) -> Gateway {
        let mut settings = self.settings.clone();
        let port = |requested| {
            let (_, listener) = self.listeners.iter().find(|(api, _)| *api == requested)?;
            Some(listener.local_addr().ok()?.port())
        };
        settings.cdn = settings
            .cdn
            .zip(port(ListenerKind::Cdn))
            .map(|(cdn, port)| gateway::CdnConfig { port, ..cdn });
        settings.console = port(ListenerKind::Console).map(|_| gateway::ConsoleConfig {
            public_url: self.console_url.clone(),
            s3_port: port(ListenerKind::S3),
            swift_port: port(ListenerKind::Swift),
            keys: keys.clone(),
        });
        settings.user_tokens = Some(keys.tokens.clone());
        Gateway::new(settings, client, keys.gateway.clone(), seams)
    }

    /// The gateway's host and first port.
    pub fn name(&self) -> String {
        let first_address =
            self.listeners.first().and_then(|(_, listener)| listener.local_addr().ok());
        let port = first_address.map_or(0, |address| address.port());
        format!("{}:{port}", crate::config::host_name())
    }

    /// Serves until stopped. The task finishes after the last request.
    pub fn start(self, gateway: &Gateway, stop: &StopSignal) -> JoinHandle<()> {
        let mut tasks = JoinSet::new();
        let name = self.name();
        let reporting_gateway = (!self.is_disabled()).then(|| gateway.clone());
        if !self.is_disabled() {
            tasks.spawn(report_key_uses(gateway.clone(), stop.wait()));
            let name = name.clone();
            let gateway = gateway.clone();
            let stopped = stop.wait();
            tasks.spawn(async move {
                tokio::select! {
                    () = gateway.watch_vaults(&name) => {}
                    () = stopped => {}
                }
            });
        }
        for (api, listener) in self.listeners {
            let stopped = Box::pin(stop.wait());
            tasks.spawn(gateway::serve_tcp(
                gateway.clone(),
                api,
                handlers(api),
                listener,
                stopped,
                stop.drain,
            ));
        }
        if let Some(gateway) = reporting_gateway.clone() {
            let stopped = stop.wait();
            tasks.spawn(async move {
                tokio::select! {
                    () = certificate::watch(gateway) => {}
                    () = stopped => {}
                }
            });
        }
        if self.runs_jobs {
            // The metadata nodes record the progress of jobs, so jobs can be cancelled at any point.
            let jobs = jobs::run(gateway.clone(), name.clone(), sites::jobs(gateway.clone()));
            let end_of_takeover = self.settings.end_of_takeover.clone();
            let jobs = async move {
                // A lifecycle rule must not change a bucket that may be compared again.
                OptionFuture::from(end_of_takeover.as_ref().map(CancellationToken::cancelled))
                    .await;
                jobs.await
            };
            let stopped = stop.wait();
            tasks.spawn(async move {
                tokio::select! {
                    _ = jobs => {}
                    () = stopped => {}
                }
            });
        }
        let finished = async move { while tasks.join_next().await.is_some() {} };
        tokio::spawn(async move {
            match reporting_gateway {
                Some(gateway) => gateway.report_activity(&name, Box::pin(finished)).await,
                None => finished.await,
            }
        })
    }
}

/// The APIs beside the gateway's own on a listener.
pub fn handlers(api: ListenerKind) -> Handlers {
    Handlers {
        iam: iam::handle,
        admin: operate::api::handle,
        minio_admin: iam::minio::handle,
        replica_api: sites::REPLICA_API,
        console: (api == ListenerKind::Console).then(console::handler),
    }
}

async fn report_key_uses(gateway: Gateway, stopped: impl Future<Output = ()>) {
    tokio::select! {
        () = gateway.report_key_uses() => {}
        () = stopped => {}
    }
    let _ = tokio::time::timeout(KEY_USES_TIMEOUT, gateway.flush_key_uses()).await;
}
