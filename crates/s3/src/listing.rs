//! The parameters that all listings share.

use crate::{
    Code, Result,
    query::Query,
    xml::{XmlWriter, is_forbidden},
};
use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use std::borrow::Cow;

/// Maximum number of entries per page.
pub const MAX_ENTRIES: u32 = 1000;

/// A space becomes `%20` and a plus `%2B`, because boto3 reads `+` as a space.
const ENCODED: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'/').remove(b'-').remove(b'_').remove(b'.').remove(b'*');

/// The parameters of a listing request.
#[derive(Debug, Clone, Copy)]
pub struct S3ListParams<'a> {
    /// Names that start with this.
    pub prefix: &'a str,
    /// Names with this after the prefix are grouped into common prefixes, unless it is empty.
    pub delimiter: &'a str,
    /// Maximum number of entries and common prefixes together.
    pub limit: u32,
    /// Whether names in the response are percent-encoded.
    pub encoded: bool,
}

/// The size of a page, from a parameter such as `max-keys`.
pub fn limit(query: &Query, name: &'static str) -> Result<u32> {
    let Some(text) = query.get(name).filter(|text| !text.is_empty()) else {
        return Ok(MAX_ENTRIES);
    };
    let limit = text.parse::<u32>().map_err(|_| invalid(name, "a non-negative integer"))?;
    Ok(limit.min(MAX_ENTRIES))
}

fn invalid(name: &'static str, expected: &str) -> crate::Error {
    let error = Code::InvalidArgument.because(format!("The parameter {name} must be {expected}."));
    error.detail("ArgumentName", name)
}

/// The continuation token for resuming after a name.
pub fn token(name: &str) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(name)
}

/// The name in a [`token`].
pub fn parse_token(token: &str) -> Result<String> {
    let name =
        BASE64_URL_SAFE_NO_PAD.decode(token).ok().and_then(|bytes| String::from_utf8(bytes).ok());
    name.ok_or_else(|| invalid("continuation-token", "the token from the previous page"))
}

impl<'a> S3ListParams<'a> {
    /// Reads the parameters. `limit_name` is the one with the size of the page.
    pub fn parse(query: &'a Query, limit_name: &'static str) -> Result<Self> {
        let encoded = match query.get("encoding-type") {
            None | Some("") => false,
            Some(kind) if kind.eq_ignore_ascii_case("url") => true,
            Some(_) => return Err(invalid("encoding-type", "url")),
        };
        Ok(Self {
            prefix: query.get("prefix").unwrap_or_default(),
            delimiter: query.get("delimiter").unwrap_or_default(),
            limit: limit(query, limit_name)?,
            encoded,
        })
    }

    /// The name and the version or upload after which a listing begins. A marker within a common prefix is replaced
    /// with that prefix. The listing then omits the prefix, because it sorts no later than the marker.
    pub fn start<T>(&self, (name, id): (String, Option<T>)) -> (String, Option<T>) {
        let rest = name.strip_prefix(self.prefix).filter(|_| !self.delimiter.is_empty());
        match rest.and_then(|rest| rest.split_once(self.delimiter)) {
            Some((folder, _)) => ([self.prefix, folder, self.delimiter].concat(), None),
            None => (name, id),
        }
    }

    /// Encodes a name for the response.
    pub fn encode<'n>(&self, name: &'n str) -> Cow<'n, str> {
        if self.encoded { utf8_percent_encode(name, ENCODED).into() } else { name.into() }
    }

    /// The prefix as ListObjects (version 1) echoes it. The Java SDK decodes it and boto3 does not, so it is escaped
    /// only if decoding would change it or XML cannot carry it.
    pub fn v1_prefix(&self) -> Cow<'a, str> {
        let needs_escape = |c: char| "%+".contains(c) || is_forbidden(c);
        if self.prefix.contains(needs_escape) {
            self.encode(self.prefix)
        } else {
            self.prefix.into()
        }
    }

    /// Echoes the delimiter and the encoding in a response.
    pub fn echo(&self, xml: &mut XmlWriter) {
        let delimiter = (!self.delimiter.is_empty()).then(|| self.encode(self.delimiter));
        xml.optional("Delimiter", delimiter)
            .optional("EncodingType", self.encoded.then_some("url"));
    }

    /// Adds a common prefix to a response.
    pub fn common_prefix(&self, xml: &mut XmlWriter, prefix: &str) {
        xml.element("CommonPrefixes", |xml| {
            xml.text("Prefix", self.encode(prefix));
        });
    }
}
