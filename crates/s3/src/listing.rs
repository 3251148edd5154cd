//! The parameters that all listings share.

use crate::{Code, Result, query::Query, xml::Writer};
use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use std::borrow::Cow;

/// Most entries of a page.
pub const MOST_ENTRIES: u32 = 1000;

/// A blank becomes `%20` and a plus `%2B`, because boto3 reads `+` as a blank.
const ENCODED: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'/').remove(b'-').remove(b'_').remove(b'.').remove(b'*');

/// The names that a listing asks for, and their form in the answer.
#[derive(Debug, Clone, Copy)]
pub struct Wanted<'a> {
    /// Names that start with this.
    pub prefix: &'a str,
    /// Names with this behind the prefix are folded, unless it is empty.
    pub delimiter: &'a str,
    /// Most entries and common prefixes together.
    pub limit: u32,
    /// Whether names are sent with percent escapes.
    pub encoded: bool,
}

/// The size of a page, from a parameter such as `max-keys`.
pub fn limit(query: &Query, name: &'static str) -> Result<u32> {
    let Some(text) = query.get(name).filter(|text| !text.is_empty()) else {
        return Ok(MOST_ENTRIES);
    };
    let limit = text.parse::<u32>().map_err(|_| invalid(name, "a number from 0 on"))?;
    Ok(limit.min(MOST_ENTRIES))
}

fn invalid(name: &'static str, expected: &str) -> crate::Error {
    let error = Code::InvalidArgument.because(format!("The parameter {name} must be {expected}."));
    error.detail("ArgumentName", name)
}

/// The token with which a listing goes on behind a name.
pub fn token(name: &str) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(name)
}

/// The name in a [`token`].
pub fn name_in(token: &str) -> Result<String> {
    let name = BASE64_URL_SAFE_NO_PAD.decode(token).ok().and_then(|it| String::from_utf8(it).ok());
    name.ok_or_else(|| invalid("continuation-token", "the token of the page before"))
}

impl<'a> Wanted<'a> {
    /// Reads the parameters. `limit_name` is the one with the size of the page.
    pub fn of(query: &'a Query, limit_name: &'static str) -> Result<Self> {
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

    /// A name as the answer has it.
    pub fn shown<'n>(&self, name: &'n str) -> Cow<'n, str> {
        if self.encoded { utf8_percent_encode(name, ENCODED).into() } else { name.into() }
    }

    /// The prefix as the first version of ListObjects repeats it. Java's SDK decodes it and boto3 does
    /// not, so it is escaped only if decoding would change it or XML cannot carry it.
    pub fn sparing_prefix(&self) -> Cow<'a, str> {
        let needs_escape = |c: char| "%+".contains(c) || c.is_control() && !"\t\n\r".contains(c);
        if self.prefix.contains(needs_escape) {
            self.shown(self.prefix)
        } else {
            self.prefix.into()
        }
    }

    /// Repeats delimiter and encoding in an answer.
    pub fn repeat(&self, xml: &mut Writer) {
        let delimiter = (!self.delimiter.is_empty()).then(|| self.shown(self.delimiter));
        xml.optional("Delimiter", delimiter)
            .optional("EncodingType", self.encoded.then_some("url"));
    }

    /// Adds a common prefix to an answer.
    pub fn common_prefix(&self, xml: &mut Writer, prefix: &str) {
        xml.element("CommonPrefixes", |xml| {
            xml.text("Prefix", self.shown(prefix));
        });
    }
}
