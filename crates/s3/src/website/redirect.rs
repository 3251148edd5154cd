//! Website redirects.

use crate::{
    Code, Result,
    query::escape_path,
    xml::{XmlElement, XmlWriter},
};
use http::{StatusCode, Uri};
use serde::{Deserialize, Serialize};

const MAX_LOCATION_BYTES: usize = 2048;

/// A request to a website.
#[derive(Debug, Clone, Copy)]
pub struct WebsiteRequest<'a> {
    /// `http` or `https`.
    pub protocol: &'a str,
    /// The host, with its port.
    pub host: &'a str,
    /// The decoded path without its first slash.
    pub key: &'a str,
    /// The query, as it was sent.
    pub query: Option<&'a str>,
}

/// A redirect response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WebsiteRedirect {
    pub status: StatusCode,
    /// The value of `Location`.
    pub location: String,
}

impl WebsiteRequest<'_> {
    /// The redirect to the same key with a trailing slash.
    pub fn to_directory(&self) -> WebsiteRedirect {
        RedirectOrigin::default().redirect(self, StatusCode::FOUND, &(escape_path(self.key) + "/"))
    }
}

/// The protocol and host of a redirect, where they differ from the request's.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct RedirectOrigin {
    protocol: Option<String>,
    host: Option<String>,
}

impl RedirectOrigin {
    pub fn read(element: &XmlElement) -> Result<Self> {
        let (protocol, host) = (element.text_of("Protocol")?, element.text_of("HostName")?);
        if !matches!(protocol, None | Some("http" | "https")) {
            return Err(Code::InvalidRequest.because("Protocol must be http or https."));
        }
        // The URL parser checks nothing after a `#`.
        let is_host = |host: &str| {
            !host.contains("://")
                && !host.contains('#')
                && format!("http://{host}/").parse::<Uri>().is_ok()
        };
        if !host.is_none_or(is_host) {
            return Err(
                Code::InvalidRequest.because("HostName must be a host, such as example.com.")
            );
        }
        Ok(Self { protocol: protocol.map(str::to_owned), host: host.map(str::to_owned) })
    }

    pub fn write(&self, xml: &mut XmlWriter) {
        xml.optional("HostName", self.host.as_ref()).optional("Protocol", self.protocol.as_ref());
    }

    /// The redirect to an escaped path, which is given without its first slash.
    pub fn redirect(
        &self,
        request: &WebsiteRequest,
        status: StatusCode,
        path: &str,
    ) -> WebsiteRedirect {
        let mut location = if *self != Self::default() {
            let protocol = self.protocol.as_deref().unwrap_or(request.protocol);
            format!("{protocol}://{}/{path}", self.host.as_deref().unwrap_or(request.host))
        } else if let Some(rest) = path.strip_prefix('/') {
            // Escape the second slash: after `//` a browser would read a host name that the visitor chose.
            format!("/%2F{rest}")
        } else {
            format!("/{path}")
        };
        if let Some(query) = request.query.filter(|_| !path.contains('?')) {
            location.extend(["?", query]);
        }
        WebsiteRedirect { status, location }
    }
}

/// Rejects a value of `x-amz-website-redirect-location` that is neither a path nor a URL.
pub fn check_redirect_location(location: &str) -> Result<()> {
    let has_valid_start =
        ["/", "http://", "https://"].iter().any(|start| location.starts_with(start));
    if has_valid_start && location.len() <= MAX_LOCATION_BYTES {
        return Ok(());
    }
    Err(Code::InvalidRedirectLocation.because(format!(
        "A website redirect location must begin with /, http:// or https://, and have at \
         most {MAX_LOCATION_BYTES} bytes."
    )))
}
