//! An S3 request, after routing and authentication.

use crate::{
    http::{headers, request_info::RequestInfo},
    objects::gateway::Gateway,
    s3::{
        body::{MemoryForLength, S3RequestBody},
        error::Result,
    },
};
use client::{ContainerName, ObjectName, Which};
use http::{HeaderMap, Method, Uri};
use model::Action;
use s3::{Code, access::S3Caller, query::Query, route::S3Route, xml::XmlElement};

/// A routed and authenticated request.
pub struct S3Call {
    pub gateway: Gateway,
    /// The request's ID, client address and base URL.
    pub info: RequestInfo,
    pub method: Method,
    /// The path and query, as sent.
    pub uri: Uri,
    /// The headers, including the parameters of a presigned URL that count as headers.
    pub headers: HeaderMap,
    /// The query parameters.
    pub query: Query,
    /// Operation, bucket and key.
    pub route: S3Route,
    /// The version that `versionId` selects, if that took a look-up of aliases.
    pub selected: Option<Which>,
    /// The signer.
    pub caller: S3Caller,
    pub body: S3RequestBody,
}

impl S3Call {
    /// The key of an operation on an object.
    pub fn key(&self) -> Result<&ObjectName> {
        let no_key = || Code::InvalidRequest.because("The operation requires an object key.");
        Ok(self.route.key.as_ref().ok_or_else(no_key)?)
    }

    /// The version that `versionId` selects.
    pub fn which(&self) -> Result<Which> {
        Ok(self.selected.map_or_else(|| s3::version::parse(self.query.get("versionId")), Ok)?)
    }

    /// The operation's policy action.
    pub fn action(&self) -> Action {
        self.route.operation.action(self.query.has("versionId"))
    }

    /// The text of a header.
    pub fn header(&self, name: &str) -> Result<Option<&str>> {
        let invalid = |_| Code::InvalidArgument.because(format!("The header {name} is not UTF-8."));
        Ok(headers::text(&self.headers, name).map_err(invalid)?)
    }

    /// The current time in seconds since 1970.
    pub fn now(&self) -> u64 {
        self.gateway.env.now_seconds()
    }

    /// Whether the client used TLS, to this gateway or to the proxy at the public URL.
    pub fn is_secure(&self) -> bool {
        self.info.is_secure
    }

    /// The bucket's URL. With a public URL it is path-style, whichever host the client used.
    pub fn bucket_url(&self, bucket: &ContainerName) -> String {
        match self.gateway.config.s3.url_for_links() {
            Some(url) => format!("{url}/{bucket}"),
            None if self.route.virtual_host => self.info.base_url.clone(),
            None => format!("{}/{bucket}", self.info.base_url),
        }
    }

    /// The body as a verified XML document.
    pub async fn read_xml(&mut self) -> Result<XmlElement> {
        self.read_xml_for(&|_| 0).await
    }

    /// Like [`Self::read_xml`], and also reserves `work_bytes` for what the request does with the document.
    pub async fn read_xml_for(&mut self, work_bytes: MemoryForLength<'_>) -> Result<XmlElement> {
        let operation = self.route.operation;
        let bytes = self.body.collect_for(&self.headers, operation, work_bytes).await?;
        Ok(XmlElement::parse_up_to(&bytes, operation.max_body_elements())?)
    }
}
