//! The places to which a website sends its visitors.

use crate::{
    Code, Result,
    query::escape_path,
    xml::{Element, Writer},
};
use http::{StatusCode, Uri};
use serde::{Deserialize, Serialize};

const MOST_LOCATION_BYTES: usize = 2048;

/// The request of a visitor.
#[derive(Debug, Clone, Copy)]
pub struct Visit<'a> {
    /// `http` or `https`.
    pub protocol: &'a str,
    /// The host, with its port.
    pub host: &'a str,
    /// The decoded path without its first slash.
    pub key: &'a str,
    /// The query, as it was sent.
    pub query: Option<&'a str>,
}

/// An answer that sends a visitor elsewhere.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Redirect {
    /// Its status.
    pub status: StatusCode,
    /// The value of `Location`.
    pub location: String,
}

impl Visit<'_> {
    /// The redirect to the same key with a slash behind it.
    pub fn to_directory(&self) -> Redirect {
        Origin::default().redirect(self, StatusCode::FOUND, &(escape_path(self.key) + "/"))
    }
}

/// Protocol and host of a redirect, where they are not those of the visit.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Origin {
    protocol: Option<String>,
    host: Option<String>,
}

impl Origin {
    pub fn read(element: &Element) -> Result<Self> {
        let (protocol, host) = (element.text_of("Protocol")?, element.text_of("HostName")?);
        if !matches!(protocol, None | Some("http" | "https")) {
            return Err(Code::InvalidRequest.because("Protocol must be http or https."));
        }
        // The parser of URLs checks nothing behind a `#`.
        let is_host = |it: &str| {
            !it.contains("://")
                && !it.contains('#')
                && format!("http://{it}/").parse::<Uri>().is_ok()
        };
        if !host.is_none_or(is_host) {
            return Err(
                Code::InvalidRequest.because("HostName must be a host, such as example.com.")
            );
        }
        Ok(Self { protocol: protocol.map(str::to_owned), host: host.map(str::to_owned) })
    }

    pub fn write(&self, xml: &mut Writer) {
        xml.optional("HostName", self.host.as_ref()).optional("Protocol", self.protocol.as_ref());
    }

    /// The redirect to an escaped path, which is given without its first slash.
    pub fn redirect(&self, visit: &Visit, status: StatusCode, path: &str) -> Redirect {
        let mut location = if *self != Self::default() {
            let protocol = self.protocol.as_deref().unwrap_or(visit.protocol);
            format!("{protocol}://{}/{path}", self.host.as_deref().unwrap_or(visit.host))
        } else if let Some(rest) = path.strip_prefix('/') {
            // Behind two slashes a browser would read a host that the visitor chose.
            format!("/%2F{rest}")
        } else {
            format!("/{path}")
        };
        if let Some(query) = visit.query.filter(|_| !path.contains('?')) {
            location.extend(["?", query]);
        }
        Redirect { status, location }
    }
}

/// Refuses a value of `x-amz-website-redirect-location` that is neither a path nor a URL.
pub fn check_redirect_location(location: &str) -> Result<()> {
    let begins = ["/", "http://", "https://"].iter().any(|start| location.starts_with(start));
    if begins && location.len() <= MOST_LOCATION_BYTES {
        return Ok(());
    }
    Err(Code::InvalidRedirectLocation.because(format!(
        "A website redirect location begins with /, http:// or https://, and has at most \
         {MOST_LOCATION_BYTES} bytes."
    )))
}
