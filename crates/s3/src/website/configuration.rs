//! The setting that makes a bucket a website.

use super::{
    redirect::{Origin, Redirect, Visit},
    routing::Rule,
};
use crate::{
    Code, Result,
    query::escape_path,
    xml::{Element, Writer},
};
use http::StatusCode;
use model::ObjectName;
use serde::{Deserialize, Serialize};

const ELSEWHERE: &str = "RedirectAllRequestsTo";
const MOST_RULES: usize = 50;

/// The website of a bucket. It has an index document, or redirects all requests.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Configuration {
    elsewhere: Option<Origin>,
    index: Option<ObjectName>,
    error: Option<ObjectName>,
    rules: Vec<Rule>,
}

impl Configuration {
    /// Reads the body of PutBucketWebsite.
    pub fn from_xml(root: &Element) -> Result<Self> {
        root.named("WebsiteConfiguration")?;
        root.only(&[ELSEWHERE, "IndexDocument", "ErrorDocument", "RoutingRules"])?;
        let site = Self {
            elsewhere: root.child(ELSEWHERE)?.map(elsewhere).transpose()?,
            index: document(root, "IndexDocument", "Suffix")?,
            error: document(root, "ErrorDocument", "Key")?,
            rules: root.child("RoutingRules")?.map(rules).transpose()?.unwrap_or_default(),
        };
        let why = match (&site.elsewhere, &site.index) {
            (Some(_), _) if root.children.len() > 1 => format!("{ELSEWHERE} must stand alone."),
            (None, None) => format!("A website needs an IndexDocument, or {ELSEWHERE}."),
            (_, Some(index)) if index.as_str().contains('/') => {
                "The Suffix of the IndexDocument cannot have a slash.".to_owned()
            }
            _ => return Ok(site),
        };
        Err(Code::InvalidArgument.because(why))
    }

    /// The answer of GetBucketWebsite.
    pub fn to_xml(&self) -> String {
        let mut xml = Writer::new("WebsiteConfiguration");
        if let Some(origin) = &self.elsewhere {
            xml.element(ELSEWHERE, |xml| origin.write(xml));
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

    /// The redirect of a visit: before its object is read, or after reading ended with an `error`.
    pub fn redirect(&self, visit: &Visit, error: Option<StatusCode>) -> Option<Redirect> {
        match &self.elsewhere {
            Some(to) => {
                Some(to.redirect(visit, StatusCode::MOVED_PERMANENTLY, &escape_path(visit.key)))
            }
            None => self.rules.iter().find_map(|rule| rule.redirect(visit, error)),
        }
    }

    /// The key of the object that is shown for a path: of a directory, its index document.
    pub fn page(&self, path: &str) -> String {
        match &self.index {
            Some(index) if path.is_empty() || path.ends_with('/') => format!("{path}{index}"),
            _ => path.to_owned(),
        }
    }

    /// The object that is shown in place of a missing or forbidden one.
    pub fn error_document(&self) -> Option<&ObjectName> {
        self.error.as_ref()
    }
}

fn elsewhere(element: &Element) -> Result<Origin> {
    element.only(&["HostName", "Protocol"])?.required("HostName")?;
    Origin::read(element)
}

fn document(root: &Element, outer: &str, inner: &str) -> Result<Option<ObjectName>> {
    let Some(element) = root.child(outer)? else { return Ok(None) };
    let key = element.only(&[inner])?.required_text(inner)?.parse().map(Some);
    key.map_err(|why| Code::InvalidArgument.because(format!("{outer} names no key: {why}.")))
}

fn rules(element: &Element) -> Result<Vec<Rule>> {
    if element.children.len() > MOST_RULES {
        let text = format!("A website has at most {MOST_RULES} routing rules.");
        return Err(Code::InvalidRequest.because(text));
    }
    element.only(&["RoutingRule"])?.children.iter().map(Rule::read).collect()
}
