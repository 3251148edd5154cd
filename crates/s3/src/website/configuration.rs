//! The setting that makes a bucket a website.

use super::{
    redirect::{RedirectOrigin, WebsiteRedirect, WebsiteRequest},
    routing::RoutingRule,
};
use crate::{
    Code, Result,
    query::escape_path,
    xml::{XmlElement, XmlWriter},
};
use http::StatusCode;
use model::ObjectName;
use serde::{Deserialize, Serialize};

const REDIRECT_ALL: &str = "RedirectAllRequestsTo";
const MAX_RULES: usize = 50;

/// The website of a bucket. It has an index document, or redirects all requests to `elsewhere`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WebsiteConfig {
    elsewhere: Option<RedirectOrigin>,
    index: Option<ObjectName>,
    error: Option<ObjectName>,
    rules: Vec<RoutingRule>,
}

impl WebsiteConfig {
    /// Reads the body of PutBucketWebsite.
    pub fn from_xml(root: &XmlElement) -> Result<Self> {
        root.named("WebsiteConfiguration")?;
        root.only(&[REDIRECT_ALL, "IndexDocument", "ErrorDocument", "RoutingRules"])?;
        let site = Self {
            elsewhere: root.child(REDIRECT_ALL)?.map(redirect_all).transpose()?,
            index: document(root, "IndexDocument", "Suffix")?,
            error: document(root, "ErrorDocument", "Key")?,
            rules: root.child("RoutingRules")?.map(rules).transpose()?.unwrap_or_default(),
        };
        let reason = match (&site.elsewhere, &site.index) {
            (Some(_), _) if root.children.len() > 1 => {
                format!("{REDIRECT_ALL} cannot be combined with other elements.")
            }
            (None, None) => format!("A website needs an IndexDocument, or {REDIRECT_ALL}."),
            (_, Some(index)) if index.as_str().contains('/') => {
                "The Suffix of the IndexDocument cannot have a slash.".to_owned()
            }
            _ => return Ok(site),
        };
        Err(Code::InvalidArgument.because(reason))
    }

    /// The response to GetBucketWebsite.
    pub fn to_xml(&self) -> String {
        let mut xml = XmlWriter::new("WebsiteConfiguration");
        if let Some(origin) = &self.elsewhere {
            xml.element(REDIRECT_ALL, |xml| origin.write(xml));
        }
        let documents =
            [("IndexDocument", "Suffix", &self.index), ("ErrorDocument", "Key", &self.error)];
        for (outer, inner, key) in documents.into_iter().filter(|(.., key)| key.is_some()) {
            xml.element(outer, |xml| {
                xml.optional(inner, key.as_ref());
            });
        }
        if !self.rules.is_empty() {
            xml.element("RoutingRules", |xml| {
                for rule in &self.rules {
                    xml.element("RoutingRule", |xml| rule.write(xml));
                }
            });
        }
        xml.finish()
    }

    /// The redirect for a request: before its object is read, or after the read failed with `error`.
    pub fn redirect(
        &self,
        request: &WebsiteRequest,
        error: Option<StatusCode>,
    ) -> Option<WebsiteRedirect> {
        match &self.elsewhere {
            Some(to) => {
                Some(to.redirect(request, StatusCode::MOVED_PERMANENTLY, &escape_path(request.key)))
            }
            None => self.rules.iter().find_map(|rule| rule.redirect(request, error)),
        }
    }

    /// The key of the object to serve for a path; for a directory, its index document.
    pub fn page(&self, path: &str) -> String {
        match &self.index {
            Some(index) if path.is_empty() || path.ends_with('/') => format!("{path}{index}"),
            _ => path.to_owned(),
        }
    }

    /// The object to serve in place of a missing or forbidden one.
    pub fn error_document(&self) -> Option<&ObjectName> {
        self.error.as_ref()
    }
}

fn redirect_all(element: &XmlElement) -> Result<RedirectOrigin> {
    element.only(&["HostName", "Protocol"])?.required("HostName")?;
    RedirectOrigin::read(element)
}

fn document(root: &XmlElement, outer: &str, inner: &str) -> Result<Option<ObjectName>> {
    let Some(element) = root.child(outer)? else { return Ok(None) };
    let key = element.only(&[inner])?.required_text(inner)?.parse().map(Some);
    key.map_err(|reason| {
        Code::InvalidArgument.because(format!("{outer} does not have a valid key: {reason}."))
    })
}

fn rules(element: &XmlElement) -> Result<Vec<RoutingRule>> {
    if element.children.len() > MAX_RULES {
        let text = format!("A website can have at most {MAX_RULES} routing rules.");
        return Err(Code::InvalidRequest.because(text));
    }
    element.only(&["RoutingRule"])?.children.iter().map(RoutingRule::read).collect()
}
