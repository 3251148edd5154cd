//! The listeners and jobs of a gateway, in `cairn gateway` and in `cairn server`.

use super::{certificate, listen, stop::StopSignal, welcome::GatewayUrls};
use crate::{
    config::{ListenAddress, ListenAddresses},
    failure::chain,
};
use anyhow::Context;
use client::Client;
use gateway::{Config, Gateway, GatewayEnv, ListenerKind};
use std::time::Duration;
use tokio::{
    net::TcpListener,
    task::{JoinHandle, JoinSet},
};
use transport::Keys;

/// How long the last report of used access keys may delay a shutdown.
const KEY_USES_TIMEOUT: Duration = Duration::from_secs(1);

/// A gateway's bound listeners and settings, before it serves.
pub struct GatewayTasks {
    settings: Config,
    listeners: Vec<(ListenerKind, TcpListener)>,
    /// A gateway with S3 disabled leaves lifecycle passes, notifications and replication to the other gateways.
    runs_jobs: bool,
    console_url: Option<String>,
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
        let (listeners, endpoints) = Default::default();
        let mut tasks = Self {
            settings,
            listeners,
            runs_jobs: addresses.s3.is_some(),
            console_url: addresses.console_url.clone(),
            endpoints,
        };
        let swift = tasks.listen(ListenerKind::Swift, &addresses.swift, swift_flag).await;
        let swift = swift.context("cannot serve the Swift API")?;
        let cdn = tasks.listen(ListenerKind::Cdn, &addresses.cdn, "--cdn-listen").await;
        let cdn =
            cdn.context("cannot serve Swift's CDN API (disable it with --cdn-listen none)")?;
        let website =
            tasks.listen(ListenerKind::Website, &addresses.website, "--website-listen").await;
        let website = website.context("cannot serve websites")?;
        let s3 = match tasks.listen(ListenerKind::S3, &addresses.s3, "--s3-listen").await {
            Err(error) if !addresses.is_s3_explicit => {
                tracing::warn!("starting without the S3 API: {}", chain(&error));
                None
            }
            s3 => s3.context("cannot serve the S3 API")?,
        };
        let console =
            match tasks.listen(ListenerKind::Console, &addresses.console, "--console-listen").await
            {
                Err(error) if !addresses.is_console_explicit => {
                    tracing::warn!("starting without the console: {}", chain(&error));
                    None
                }
                console => console.context("cannot serve the console")?,
            };
        let region = tasks.settings.s3.region.clone();
        tasks.endpoints = GatewayUrls { swift, cdn, s3, website, console, region };
        Ok(tasks)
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
    /// resolve the host name of a container.
    pub fn console_link_url(&self) -> Option<String> {
        let (_, listener) =
            self.listeners.iter().find(|(api, _)| matches!(api, ListenerKind::Console))?;
        let bound = listener.local_addr().ok()?;
        if self.console_url.is_some() || !bound.ip().is_unspecified() {
            return self.endpoints.console.clone();
        }
        let scheme = if self.settings.tls.is_some() { "https" } else { "http" };
        Some(format!("{scheme}://127.0.0.1:{}", bound.port()))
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
            tasks.spawn(gateway::serve_tcp(gateway.clone(), api, listener, stopped, stop.drain));
        }
        if let Some(tls) = self.settings.tls {
            let stopped = stop.wait();
            tasks.spawn(async move {
                tokio::select! {
                    () = certificate::watch(tls) => {}
                    () = stopped => {}
                }
            });
        }
        if self.runs_jobs {
            // The metadata nodes record the progress of jobs, so jobs can be cancelled at any point.
            let jobs = gateway::run_jobs(gateway.clone(), name.clone());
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

async fn report_key_uses(gateway: Gateway, stopped: impl Future<Output = ()>) {
    tokio::select! {
        () = gateway.report_key_uses() => {}
        () = stopped => {}
    }
    let _ = tokio::time::timeout(KEY_USES_TIMEOUT, gateway.flush_key_uses()).await;
}
