//! One request to S3's API, once its route is known and its signature is verified.

use crate::{
    http::{front::Front, headers},
    objects::gateway::Gateway,
    s3::{body::Body, refusal::Result},
};
use client::{ContainerName, ObjectName, Which};
use http::{HeaderMap, Method, Uri};
use s3::{Code, access::Caller, query::Query, route::Route};

/// A request.
pub struct Call {
    /// The gateway.
    pub gateway: Gateway,
    /// Its id, and where it comes from.
    pub front: Front,
    /// Its method.
    pub method: Method,
    /// Its path and query, as they were sent.
    pub uri: Uri,
    /// Its headers, with the parameters of a link that count as headers.
    pub headers: HeaderMap,
    /// Its parameters.
    pub query: Query,
    /// Operation, bucket and key.
    pub route: Route,
    /// The signer.
    pub caller: Caller,
    /// Its body.
    pub body: Body,
}

impl Call {
    /// The key of an operation on an object.
    pub fn key(&self) -> Result<&ObjectName> {
        let missing = || Code::InvalidRequest.because("The operation needs the key of an object.");
        Ok(self.route.key.as_ref().ok_or_else(missing)?)
    }

    /// The revision that `versionId` names.
    pub fn which(&self) -> Result<Which> {
        Ok(s3::version::parse(self.query.get("versionId"))?)
    }

    /// The action of the operation in policies.
    pub fn action(&self) -> &'static str {
        self.route.operation.action(self.query.has("versionId"))
    }

    /// The text of a header.
    pub fn header(&self, name: &str) -> Result<Option<&str>> {
        let odd = |_| Code::InvalidArgument.because(format!("The header {name} is not UTF-8."));
        Ok(headers::text(&self.headers, name).map_err(odd)?)
    }

    /// Seconds since 1970, now.
    pub fn now(&self) -> u64 {
        self.gateway.seams.now_seconds()
    }

    /// Whether the client came by TLS, here or at a proxy that the public URL names.
    pub fn is_secure(&self) -> bool {
        self.front.base.starts_with("https:")
    }

    /// The URL of the call's bucket. A public URL is that of the service, whichever host was asked.
    pub fn bucket_url(&self, bucket: &ContainerName) -> String {
        match self.route.virtual_host && self.gateway.config.s3.public_url.is_none() {
            true => self.front.base.clone(),
            false => format!("{}/{bucket}", self.front.base),
        }
    }

    /// The body as a verified XML document.
    pub async fn xml(&mut self) -> Result<s3::xml::Element> {
        let bytes = self.body.collect(&self.headers, self.route.operation).await?;
        Ok(s3::xml::Element::parse(&bytes)?)
    }
}
