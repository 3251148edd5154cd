//! One request to an account, a container or an object.

use crate::{
    http::{body::RequestPayload, query::Query},
    objects::{address::VersionAddress, gateway::Gateway},
    swift::{access::caller::SwiftCaller, error::SwiftError, path::SwiftTarget},
};
use client::{AccountName, Container, ContainerName, ObjectName, Which};
use http::{HeaderMap, Method};
use std::{net::IpAddr, sync::Arc};

/// A parsed request.
pub struct SwiftCall {
    pub gateway: Gateway,
    pub method: Method,
    /// The account, container or object addressed.
    pub target: SwiftTarget,
    /// The raw, percent-encoded path. With domain remapping it lacks the account or container, which the host name
    /// supplies.
    pub path: String,
    pub query: Query,
    pub headers: HeaderMap,
    pub body: RequestPayload,
    pub caller: SwiftCaller,
    /// Scheme and host under which the client reaches this gateway.
    pub base_url: String,
    /// The client's address.
    pub remote: IpAddr,
    pub transaction_id: String,
}

impl SwiftCall {
    /// A subrequest of the same caller, without a body or a query.
    pub fn subrequest(&self, method: Method, target: SwiftTarget) -> Self {
        Self {
            gateway: self.gateway.clone(),
            method,
            path: target.url_path(),
            target,
            query: Query::default(),
            headers: self.headers.clone(),
            body: RequestPayload::none(),
            caller: self.caller.clone(),
            base_url: self.base_url.clone(),
            remote: self.remote,
            transaction_id: self.transaction_id.clone(),
        }
    }

    /// The account's name in Cairn, without the `AUTH_` prefix.
    pub fn account(&self) -> &AccountName {
        &self.target.account.name
    }

    /// The target container.
    ///
    /// # Errors
    /// 404 if the path has none.
    pub fn container(&self) -> Result<&ContainerName, SwiftError> {
        self.target.container.as_ref().ok_or_else(SwiftError::not_found)
    }

    /// The target object.
    ///
    /// # Errors
    /// 404 if the path has none.
    pub fn object(&self) -> Result<&ObjectName, SwiftError> {
        self.target.object.as_ref().ok_or_else(SwiftError::not_found)
    }

    /// Looks up the target container for a write.
    ///
    /// # Errors
    /// 404 if it does not exist.
    pub async fn container_for_write(&self) -> Result<Arc<Container>, SwiftError> {
        Ok(self.gateway.existing_container(self.account(), self.container()?).await?)
    }

    /// Grows this request's memory reservation to `bytes`.
    ///
    /// # Errors
    /// 503 if the caller's share of memory is exhausted.
    pub async fn reserve(&self, bytes: u64) -> Result<(), SwiftError> {
        Ok(self.gateway.reserve(Some(self.account()), bytes).await?)
    }

    /// The current time in seconds since 1970.
    pub fn now(&self) -> u64 {
        self.gateway.env.now_seconds()
    }

    /// The text of a header, if it is UTF-8 and not empty.
    pub fn header(&self, name: &str) -> Option<&str> {
        let value = self.headers.get(name)?;
        std::str::from_utf8(value.as_bytes()).ok().map(str::trim).filter(|text| !text.is_empty())
    }

    /// The address of the target object's current version.
    pub fn address(&self) -> Result<VersionAddress<'_>, SwiftError> {
        Ok(VersionAddress {
            account: self.account(),
            container: self.container()?,
            object: self.object()?,
            which: Which::Current,
        })
    }

    /// Whether the request is for a manifest itself instead of its segments.
    pub fn wants_manifest(&self) -> bool {
        self.query.get("multipart-manifest") == Some("get")
    }

    /// Whether the request is for a symlink itself instead of its target.
    pub fn wants_link(&self) -> bool {
        self.query.get("symlink") == Some("get")
    }

    /// The target's path without percent-encoding, as it is signed.
    pub fn decoded_path(&self) -> String {
        let mut path = format!("/v1/{}", self.target.account);
        if let Some(container) = &self.target.container {
            path = format!("{path}/{container}");
        }
        match &self.target.object {
            Some(object) => format!("{path}/{object}"),
            None if self.path.ends_with('/') => format!("{path}/"),
            None => path,
        }
    }
}
