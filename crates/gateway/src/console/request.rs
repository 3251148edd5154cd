//! One request, with its parameters and its user.

use crate::{
    config::ConsoleConfig,
    console::{
        failure::{ConsoleError, Result},
        health_cache::{ClusterSnapshot, HealthCache},
        links::Folder,
    },
    http::{body::RequestPayload, query::Query},
    objects::{
        archive::VersionArchive, cluster_access::ClusterAccess, gateway::Gateway,
        shared::rate_limiter::RateExceeded,
    },
};
use client::{
    AccountName, Client, Cluster, Container, ContainerName, DocumentKind, ErrorKind, User, UserName,
};
use http::{HeaderMap, Uri};
use model::Right;
use quick_cache::sync::Cache;
use std::{fmt::Display, ops::Deref, str::FromStr, sync::Arc};
use tokio::time::Instant;

/// The account of users who have no account of their own, as on the command line.
const DEFAULT_ACCOUNT: &str = "default";

/// The console's state between requests. Cheap to clone.
#[derive(Clone)]
pub struct ConsoleState {
    /// The cached cluster report.
    pub(super) health_cache: Arc<HealthCache>,
    /// Each operator's credential generation, and when the metadata last confirmed it.
    pub(super) operators: Arc<Cache<UserName, (u64, Instant)>>,
}

impl Default for ConsoleState {
    fn default() -> Self {
        Self { health_cache: Arc::default(), operators: Arc::new(Cache::new(256)) }
    }
}

/// A request, which may be unauthenticated.
pub struct ConsoleRequest {
    /// The gateway.
    pub gateway: Gateway,
    /// The console's settings.
    pub settings: ConsoleConfig,
    /// The console's shared state.
    pub state: ConsoleState,
    /// The console's base URL, as the browser sees it.
    pub base_url: String,
    /// The headers.
    pub headers: HeaderMap,
    /// The URL's query parameters, followed by the form's fields.
    pub query: Query,
}

impl ConsoleRequest {
    /// Returns a parameter, or an empty string if it is absent.
    pub fn text(&self, name: &str) -> &str {
        self.query.get(name).unwrap_or_default()
    }

    /// Parses an optional parameter. An empty value counts as absent.
    pub fn optional<T: FromStr<Err: Display>>(&self, name: &str) -> Result<Option<T>> {
        let invalid =
            |error| ConsoleError::invalid(format!("the field \"{name}\" is invalid: {error}"));
        self.query.non_empty(name).map(|text| text.parse().map_err(invalid)).transpose()
    }

    /// Parses a required parameter.
    pub fn required<T: FromStr<Err: Display>>(&self, name: &str) -> Result<T> {
        self.optional(name)?
            .ok_or_else(|| ConsoleError::invalid(format!("the field \"{name}\" is empty")))
    }

    /// The administrative API, with the gateway's own rights.
    pub fn gateway_cluster(&self) -> Cluster {
        ClusterAccess::of_gateway(&self.gateway).client().cluster()
    }

    /// The S3 endpoint for the user's machine; `None` if this gateway does not serve S3.
    pub fn s3_url(&self) -> Option<String> {
        self.gateway
            .config
            .s3
            .public_url
            .clone()
            .or_else(|| self.url_at_port(self.settings.s3_port?))
    }

    /// The Swift endpoint for the user's machine; `None` if this gateway does not serve Swift.
    pub fn swift_url(&self) -> Option<String> {
        self.gateway
            .config
            .public_url
            .clone()
            .or_else(|| self.url_at_port(self.settings.swift_port?))
    }

    /// The URL of another port on the host that the browser connected to.
    fn url_at_port(&self, port: u16) -> Option<String> {
        let scheme = if self.gateway.config.tls.is_some() { "https" } else { "http" };
        Some(format!("{scheme}://{}:{port}", self.base_url.parse::<Uri>().ok()?.host()?))
    }
}

/// A request with a valid session.
pub struct UserRequest {
    /// The request.
    pub request: ConsoleRequest,
    /// Its body, unless that was a form.
    pub body: RequestPayload,
    /// The user.
    pub user: Arc<User>,
    /// Access to the cluster with the user's rights.
    pub access: ClusterAccess,
}

impl Deref for UserRequest {
    type Target = ConsoleRequest;
    fn deref(&self) -> &ConsoleRequest {
        &self.request
    }
}

impl UserRequest {
    /// A client with the user's rights.
    pub fn client(&self) -> &Client {
        self.access.client()
    }

    /// The administrative API.
    pub fn cluster(&self) -> Cluster {
        self.client().cluster()
    }

    /// Whether the user's role has a right. Whether it applies to the account is checked by the metadata nodes.
    pub fn may(&self, right: Right) -> bool {
        self.user.role.reach() >= right
    }

    /// Rejects a user whose role lacks a right.
    pub fn require(&self, right: Right) -> Result<()> {
        let User { name, role, .. } = &*self.user;
        let message = || format!("{name} has the role {role}, which does not allow this");
        self.may(right)
            .then_some(())
            .ok_or_else(|| ConsoleError::new(ErrorKind::Denied, &message()))
    }

    /// Applies the rate limit for object writes or, without a container, for container creation and deletion.
    /// Writes that the metadata nodes will deny anyway do not count against the limit.
    pub async fn wait_for_rate_limit(
        &self,
        account: &AccountName,
        container: Option<&ContainerName>,
    ) -> Result<()> {
        if !self.may(Right::Write) || self.user.name.account().is_some_and(|own| own != account) {
            return Ok(());
        }
        let admission =
            self.gateway.rate_limiter.throttle(self.gateway.config.rates, account, container).await;
        let message = "too many writes are queued: the gateway's rate limit would delay this one by more \
         than a minute";
        admission.map_err(|RateExceeded| ConsoleError::new(ErrorKind::Unavailable, message))
    }

    /// The shared cluster report. Only for operators.
    pub async fn cluster_snapshot(&self) -> Result<Arc<ClusterSnapshot>> {
        self.require(Right::Cluster)?;
        Box::pin(self.state.health_cache.snapshot(&self.gateway_cluster())).await
    }

    /// The account of the user's own containers.
    pub fn own_account(&self) -> Result<AccountName> {
        Ok(self.user.name.account().cloned().map_or_else(|| DEFAULT_ACCOUNT.parse(), Ok)?)
    }

    /// The account in the request's parameters, or else the user's own.
    pub fn account(&self) -> Result<AccountName> {
        self.optional("account")?.map_or_else(|| self.own_account(), Ok)
    }

    /// The folder in the request's parameters.
    pub fn folder(&self) -> Result<Folder> {
        let (account, container) = (self.account()?, self.required("container")?);
        Ok(Folder { account, container, prefix: String::new() }.parent_of(self.text("prefix")))
    }

    /// The access with which to write to a container that [`Self::container`] returned. Only gateways may write to a
    /// container with default encryption, so the gateway's access is used if the container has that configuration, or
    /// has an archive container, which might have it.
    pub fn write_access(&self, container: &Container) -> Result<ClusterAccess> {
        self.require(Right::Write)?;
        let may_encrypt = container.documents.contains_key(&DocumentKind::Encryption)
            || VersionArchive::of(container).is_some();
        Ok(if may_encrypt { self.access.as_gateway() } else { self.access.clone() })
    }

    /// Looks up a folder's container, bypassing the cache. Success proves that the user may read its account.
    pub async fn container(&self, folder: &Folder) -> Result<Container> {
        Ok(Box::pin(self.client().show_container(&folder.account, &folder.container)).await?)
    }
}
