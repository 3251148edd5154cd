//! A routing rule: a redirect of the keys with a prefix, or of an error.

use super::redirect::{RedirectOrigin, WebsiteRedirect, WebsiteRequest};
use crate::{
    Code, Result,
    query::escape_path,
    xml::{XmlElement, XmlWriter},
};
use http::StatusCode;
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use serde::{Deserialize, Serialize};

const ERROR: &str = "HttpErrorCodeReturnedEquals";
const PREFIX: &str = "KeyPrefixEquals";
const STATUS: &str = "HttpRedirectCode";
const NEW_KEY: &str = "ReplaceKeyWith";
const NEW_PREFIX: &str = "ReplaceKeyPrefixWith";

/// The characters that are escaped in a replacement key. `#` and `?` are not: single-page applications redirect to
/// `#!/`.
const ESCAPED_IN_REPLACEMENTS: &AsciiSet =
    &CONTROLS.add(b' ').add(b'"').add(b'<').add(b'>').add(b'\\');

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct RoutingRule {
    prefix: Option<String>,
    error: Option<u16>,
    origin: RedirectOrigin,
    status: Option<u16>,
    new_key: Option<String>,
    new_prefix: Option<String>,
}

impl RoutingRule {
    pub fn read(element: &XmlElement) -> Result<Self> {
        let no_condition = XmlElement::default();
        let condition =
            element.child("Condition")?.unwrap_or(&no_condition).only(&[PREFIX, ERROR])?;
        let redirect = element.only(&["Condition", "Redirect"])?.required("Redirect")?;
        redirect.only(&["Protocol", "HostName", STATUS, NEW_KEY, NEW_PREFIX])?;
        if redirect.children.is_empty() {
            return Err(Code::InvalidRequest.because("A Redirect needs a protocol, host or key."));
        }
        let rule = Self {
            prefix: condition.text_of(PREFIX)?.map(str::to_owned),
            error: condition.value_of(ERROR)?,
            origin: RedirectOrigin::read(redirect)?,
            status: redirect.value_of(STATUS)?,
            new_key: redirect.text_of(NEW_KEY)?.map(str::to_owned),
            new_prefix: redirect.text_of(NEW_PREFIX)?.map(str::to_owned),
        };
        rule.check().map(|()| rule)
    }

    fn check(&self) -> Result<()> {
        let reason = if !matches!(self.error, None | Some(400..600)) {
            format!("{ERROR} must be from 400 to 599.")
        } else if !matches!(self.status, None | Some(301..400)) {
            format!("{STATUS} must be from 301 to 399.")
        } else if self.new_key.is_some() && self.new_prefix.is_some() {
            format!("A Redirect can have {NEW_KEY} or {NEW_PREFIX}, but not both.")
        } else {
            return Ok(());
        };
        Err(Code::InvalidRequest.because(reason))
    }

    pub fn write(&self, xml: &mut XmlWriter) {
        if self.prefix.is_some() || self.error.is_some() {
            xml.element("Condition", |xml| {
                xml.optional(ERROR, self.error).optional(PREFIX, self.prefix.as_ref());
            });
        }
        xml.element("Redirect", |xml| {
            self.origin.write(xml);
            xml.optional(STATUS, self.status);
            xml.optional(NEW_KEY, self.new_key.as_ref());
            xml.optional(NEW_PREFIX, self.new_prefix.as_ref());
        });
    }

    pub fn redirect(
        &self,
        request: &WebsiteRequest,
        error: Option<StatusCode>,
    ) -> Option<WebsiteRedirect> {
        if self.error != error.map(u16::from) {
            return None;
        }
        let rest = request.key.strip_prefix(self.prefix.as_deref().unwrap_or_default())?;
        let replacement =
            |text: &str| utf8_percent_encode(text, ESCAPED_IN_REPLACEMENTS).to_string();
        let path = match (&self.new_key, &self.new_prefix) {
            (Some(key), _) => replacement(key),
            (None, Some(prefix)) => replacement(prefix) + &escape_path(rest),
            (None, None) => escape_path(request.key).into_owned(),
        };
        let status = self.status.and_then(|status| StatusCode::from_u16(status).ok());
        Some(self.origin.redirect(request, status.unwrap_or(StatusCode::MOVED_PERMANENTLY), &path))
    }
}
