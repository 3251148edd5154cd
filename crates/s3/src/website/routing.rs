//! A routing rule: a redirect of the keys with a prefix, or of an error.

use super::redirect::{Origin, Redirect, Visit};
use crate::{
    Code, Result,
    query::escape_path,
    xml::{Element, Writer},
};
use http::StatusCode;
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use serde::{Deserialize, Serialize};

const ERROR: &str = "HttpErrorCodeReturnedEquals";
const PREFIX: &str = "KeyPrefixEquals";
const STATUS: &str = "HttpRedirectCode";
const NEW_KEY: &str = "ReplaceKeyWith";
const NEW_PREFIX: &str = "ReplaceKeyPrefixWith";

/// Replacements keep `#` and `?`: applications of a single page redirect to `#!/`.
const IN_REPLACEMENTS: &AsciiSet = &CONTROLS.add(b' ').add(b'"').add(b'<').add(b'>').add(b'\\');

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Rule {
    prefix: Option<String>,
    error: Option<u16>,
    origin: Origin,
    status: Option<u16>,
    new_key: Option<String>,
    new_prefix: Option<String>,
}

impl Rule {
    pub fn read(element: &Element) -> Result<Self> {
        let always = Element::default();
        let condition = element.child("Condition")?.unwrap_or(&always).only(&[PREFIX, ERROR])?;
        let redirect = element.only(&["Condition", "Redirect"])?.required("Redirect")?;
        redirect.only(&["Protocol", "HostName", STATUS, NEW_KEY, NEW_PREFIX])?;
        if redirect.children.is_empty() {
            return Err(Code::InvalidRequest.because("A Redirect needs a protocol, host or key."));
        }
        let rule = Self {
            prefix: condition.text_of(PREFIX)?.map(str::to_owned),
            error: condition.value_of(ERROR)?,
            origin: Origin::read(redirect)?,
            status: redirect.value_of(STATUS)?,
            new_key: redirect.text_of(NEW_KEY)?.map(str::to_owned),
            new_prefix: redirect.text_of(NEW_PREFIX)?.map(str::to_owned),
        };
        rule.check().map(|()| rule)
    }

    fn check(&self) -> Result<()> {
        let why = if !matches!(self.error, None | Some(400..600)) {
            format!("{ERROR} must be from 400 to 599.")
        } else if !matches!(self.status, None | Some(301..400)) {
            format!("{STATUS} must be from 301 to 399.")
        } else if self.new_key.is_some() && self.new_prefix.is_some() {
            format!("A Redirect takes {NEW_KEY} or {NEW_PREFIX}, not both.")
        } else {
            return Ok(());
        };
        Err(Code::InvalidRequest.because(why))
    }

    pub fn write(&self, xml: &mut Writer) {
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

    pub fn redirect(&self, visit: &Visit, error: Option<StatusCode>) -> Option<Redirect> {
        if self.error != error.map(u16::from) {
            return None;
        }
        let rest = visit.key.strip_prefix(self.prefix.as_deref().unwrap_or_default())?;
        let replacement = |text: &str| utf8_percent_encode(text, IN_REPLACEMENTS).to_string();
        let path = match (&self.new_key, &self.new_prefix) {
            (Some(key), _) => replacement(key),
            (None, Some(prefix)) => replacement(prefix) + &escape_path(rest),
            (None, None) => escape_path(visit.key).into_owned(),
        };
        let status = self.status.and_then(|status| StatusCode::from_u16(status).ok());
        Some(self.origin.redirect(visit, status.unwrap_or(StatusCode::MOVED_PERMANENTLY), &path))
    }
}
