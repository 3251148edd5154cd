//! The listeners and jobs of a gateway, in `cairn gateway` and in `cairn server`.

use super::{
    listen,
    stop::{DRAIN, Stop},
    welcome::Endpoints,
};
use crate::{
    config::{Address, Listeners},
    failure::chain,
};
use anyhow::Context;
use client::Client;
use gateway::{Config, Face, Gateway, Seams};
use tokio::{
    net::TcpListener,
    task::{JoinHandle, JoinSet},
};
use transport::Keys;

/// A gateway that is about to be served.
pub struct Front {
    settings: Config,
    listeners: Vec<(Face, TcpListener)>,
    /// A gateway whose S3 is turned off leaves lifecycle passes and notifications to the others.
    takes_jobs: bool,
    console_url: Option<String>,
    pub endpoints: Endpoints,
}

impl Front {
    /// Listens. `swift_flag` is the flag for Swift's address.
    ///
    /// Call it after the process has bound its other ports: one of them may be S3's default.
    pub async fn bind(at: &Listeners, swift_flag: &str, settings: Config) -> anyhow::Result<Self> {
        let (listeners, endpoints) = Default::default();
        let mut front = Self {
            settings,
            listeners,
            takes_jobs: at.s3.is_some(),
            console_url: at.console_url.clone(),
            endpoints,
        };
        let swift = front.listen(Face::Swift, &at.swift, swift_flag).await;
        let swift = swift.context("the gateway for Swift cannot start")?;
        let cdn = front.listen(Face::Cdn, &at.cdn, "--cdn-listen").await;
        let cdn =
            cdn.context("public containers cannot be served; --cdn-listen none serves none")?;
        let website = front.listen(Face::Website, &at.website, "--website-listen").await;
        let website = website.context("websites cannot be served")?;
        let s3 = match front.listen(Face::S3, &at.s3, "--s3-listen").await {
            Err(error) if !at.s3_named => {
                tracing::warn!("S3 is not served: {}", chain(&error));
                None
            }
            s3 => s3.context("S3 cannot be served")?,
        };
        let console = match front.listen(Face::Console, &at.console, "--console-listen").await {
            Err(error) if !at.console_named => {
                tracing::warn!("the console is not served: {}", chain(&error));
                None
            }
            console => console.context("the console cannot be served")?,
        };
        let region = front.settings.s3.region.clone();
        front.endpoints = Endpoints { swift, cdn, s3, website, console, region };
        Ok(front)
    }

    /// Adds a listener if there is an address; the URL that clients reach it at.
    async fn listen(
        &mut self,
        face: Face,
        address: &Option<Address>,
        flag: &str,
    ) -> anyhow::Result<Option<String>> {
        let Some(address) = address else { return Ok(None) };
        let (listener, address) = listen::bind(address, flag).await?;
        let public = match face {
            Face::Swift => self.settings.public_url.clone(),
            Face::Cdn => self.settings.cdn.as_ref().and_then(|cdn| cdn.public_url.clone()),
            Face::S3 => self.settings.s3.public_url.clone(),
            Face::Website => None,
            Face::Console => self.console_url.clone(),
        };
        self.listeners.push((face, listener));
        let scheme = if self.settings.tls.is_some() { "https" } else { "http" };
        Ok(Some(public.unwrap_or_else(|| format!("{scheme}://{address}"))))
    }

    /// Whether every API is turned off.
    pub fn is_off(&self) -> bool {
        self.listeners.is_empty()
    }

    /// The gateway for these listeners, with the clock of `seams`.
    pub fn gateway(&self, client: Client, keys: &Keys, seams: Seams) -> Gateway {
        let mut settings = self.settings.clone();
        let port = |wanted| {
            let (_, listener) = self.listeners.iter().find(|(face, _)| *face == wanted)?;
            Some(listener.local_addr().ok()?.port())
        };
        settings.cdn =
            settings.cdn.zip(port(Face::Cdn)).map(|(cdn, port)| gateway::Cdn { port, ..cdn });
        settings.console = port(Face::Console).map(|_| gateway::Console {
            public_url: self.console_url.clone(),
            s3_port: port(Face::S3),
            swift_port: port(Face::Swift),
            keys: keys.clone(),
        });
        Gateway::new(settings, client, keys.gateway.clone(), seams)
    }

    /// Serves until told to stop. Ready when the last request is done.
    pub fn start(self, gateway: &Gateway, stop: &Stop) -> JoinHandle<()> {
        let mut tasks = JoinSet::new();
        for (face, listener) in self.listeners {
            let stopped = Box::pin(stop.wait());
            tasks.spawn(gateway::serve_tcp(gateway.clone(), face, listener, stopped, DRAIN));
        }
        if self.takes_jobs {
            // The store records the progress of jobs, so they can be dropped at any point.
            let (jobs, stopped) = (gateway::run_jobs(gateway.clone()), stop.wait());
            tasks.spawn(async move {
                tokio::select! {
                    _ = jobs => {}
                    () = stopped => {}
                }
            });
        }
        tokio::spawn(async move { while tasks.join_next().await.is_some() {} })
    }
}
