//! One request, with its parameters and its user.

use crate::{
    config::Console,
    console::{
        failure::{Failure, Result},
        links::Folder,
        watch::{Look, Watch},
    },
    http::{body::Payload, query::Query},
    objects::{archive::Archive, authority::Authority, gateway::Gateway},
};
use client::{AccountName, Client, Cluster, Container, DocumentKind, ErrorKind, User, UserName};
use http::{HeaderMap, Uri};
use model::Right;
use quick_cache::sync::Cache;
use std::{fmt::Display, ops::Deref, str::FromStr, sync::Arc};
use tokio::time::Instant;

/// The account of users who belong to none, as on the command line.
const DEFAULT_ACCOUNT: &str = "default";

/// The things that a console remembers between requests. Cheap to clone.
#[derive(Clone)]
pub struct Memory {
    /// The survey.
    pub(super) watch: Arc<Watch>,
    /// The revision of each operator, and when the directory last confirmed it.
    pub(super) operators: Arc<Cache<UserName, (u64, Instant)>>,
}

impl Default for Memory {
    fn default() -> Self {
        Self { watch: Arc::default(), operators: Arc::new(Cache::new(256)) }
    }
}

/// A request of anybody.
pub struct Visit {
    /// The gateway.
    pub gateway: Gateway,
    /// The console's settings.
    pub settings: Console,
    /// Its memory.
    pub memory: Memory,
    /// The URL under which the browser reaches it.
    pub base: String,
    /// The headers.
    pub headers: HeaderMap,
    /// The parameters of the URL, then the fields of a form.
    pub query: Query,
}

impl Visit {
    /// A parameter; empty if it is not there.
    pub fn text(&self, name: &str) -> &str {
        self.query.get(name).unwrap_or_default()
    }

    /// A parameter that may be absent or empty.
    pub fn optional<T: FromStr<Err: Display>>(&self, name: &str) -> Result<Option<T>> {
        let wrong = |error| Failure::invalid(format!("the field \"{name}\" is wrong: {error}"));
        self.query.filled(name).map(|text| text.parse().map_err(wrong)).transpose()
    }

    /// A parameter that must be there.
    pub fn parsed<T: FromStr<Err: Display>>(&self, name: &str) -> Result<T> {
        self.optional(name)?
            .ok_or_else(|| Failure::invalid(format!("the field \"{name}\" is empty")))
    }

    /// The cluster as the gateway sees it.
    pub fn own_cluster(&self) -> Cluster {
        Authority::of_gateway(&self.gateway).client().cluster()
    }

    /// The URL of S3 for the user's machine; none if this gateway does not serve it.
    pub fn s3_url(&self) -> Option<String> {
        self.gateway.config.s3.public_url.clone().or_else(|| self.beside(self.settings.s3_port?))
    }

    /// The same of Swift.
    pub fn swift_url(&self) -> Option<String> {
        self.gateway.config.public_url.clone().or_else(|| self.beside(self.settings.swift_port?))
    }

    /// The host that the browser came to, with another port.
    fn beside(&self, port: u16) -> Option<String> {
        let scheme = if self.gateway.config.tls.is_some() { "https" } else { "http" };
        Some(format!("{scheme}://{}:{port}", self.base.parse::<Uri>().ok()?.host()?))
    }
}

/// A request with a valid session.
pub struct Call {
    /// The request.
    pub visit: Visit,
    /// Its body, unless that was a form.
    pub body: Payload,
    /// The user.
    pub user: Arc<User>,
    /// The store, with that user's rights.
    pub authority: Authority,
}

impl Deref for Call {
    type Target = Visit;
    fn deref(&self) -> &Visit {
        &self.visit
    }
}

impl Call {
    /// The store.
    pub fn client(&self) -> &Client {
        self.authority.client()
    }

    /// Its calls for operators.
    pub fn cluster(&self) -> Cluster {
        self.client().cluster()
    }

    /// Whether the user's role has a right. The store also checks the account.
    pub fn may(&self, right: Right) -> bool {
        self.user.role.reach() >= right
    }

    /// Refuses a user whose role lacks a right.
    pub fn need(&self, right: Right) -> Result<()> {
        let User { name, role, .. } = &*self.user;
        let refusal = || format!("{name} has the role {role}, which does not allow this");
        self.may(right).then_some(()).ok_or_else(|| Failure::new(ErrorKind::Denied, &refusal()))
    }

    /// The shared survey, for an operator.
    pub async fn look(&self) -> Result<Arc<Look>> {
        self.need(Right::Cluster)?;
        Box::pin(self.memory.watch.look(&self.own_cluster())).await
    }

    /// The account of the user's own containers.
    pub fn home(&self) -> Result<AccountName> {
        Ok(self.user.name.account().cloned().map_or_else(|| DEFAULT_ACCOUNT.parse(), Ok)?)
    }

    /// The account that the request names, or else the user's.
    pub fn account(&self) -> Result<AccountName> {
        self.optional("account")?.map_or_else(|| self.home(), Ok)
    }

    /// The folder that the request names.
    pub fn folder(&self) -> Result<Folder> {
        let (account, container) = (self.account()?, self.parsed("container")?);
        Ok(Folder { account, container, prefix: String::new() }.around(self.text("prefix")))
    }

    /// The store for changes in a container that [`Self::container`] gave. Only gateways may write to a
    /// container with an encryption setting, and its archive may be such a one.
    pub fn writer(&self, container: &Container) -> Result<Authority> {
        self.need(Right::Write)?;
        let may_encrypt = container.documents.contains_key(&DocumentKind::Encryption)
            || Archive::of(container).is_some();
        Ok(if may_encrypt { self.authority.as_gateway() } else { self.authority.clone() })
    }

    /// The container of a folder as it is now. That proves the user's right to read its account.
    pub async fn container(&self, folder: &Folder) -> Result<Container> {
        Ok(Box::pin(self.client().show_container(&folder.account, &folder.container)).await?)
    }
}
