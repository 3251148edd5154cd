//! The parameters of a call of IAM or STS.

use crate::{Code, Error, Result, query};
use std::{
    borrow::Cow,
    collections::{BTreeMap, btree_map::Entry},
    ops::RangeInclusive,
};

/// Maximum size of a form: enough for the longest policy with every byte escaped, and for tags.
pub const MAX_FORM_BYTES: usize = 128 * 1024;

/// Maximum number of parameters: enough for a provider with 100 audiences and 50 tags.
const MAX_PARAMETERS: usize = 256;

/// Decoded parameters. Reading a parameter removes it, so that [`finish`](Self::finish) finds those that would have no
/// effect. Every error is a `ValidationError`, and none quotes a value, which may be a password or a token.
pub struct Parameters(BTreeMap<String, String>);

/// The error for a parameter that breaks a rule.
pub(super) fn invalid(name: &str, problem: &str) -> Error {
    Code::ValidationError.because(format!("The parameter {name:.64} {problem}."))
}

impl Parameters {
    /// Reads a URL's query and a form. Rejects repeated names, text that is not UTF-8, and oversized input.
    pub fn parse(query: &str, body: &[u8]) -> Result<Self> {
        let not_text = || Code::ValidationError.because("The parameters are not UTF-8.");
        let body = str::from_utf8(body).map_err(|_| not_text())?;
        let pairs = || query::split(query).chain(query::split(body));
        if query.len() + body.len() > MAX_FORM_BYTES || pairs().count() > MAX_PARAMETERS {
            return Err(Code::ValidationError.because(format!(
                "A call can have at most {MAX_PARAMETERS} parameters and {MAX_FORM_BYTES} bytes."
            )));
        }
        let decode = |part: &str| {
            query::unescape(&part.replace('+', " ")).map(Cow::into_owned).map_err(|_| not_text())
        };
        let mut parameters = BTreeMap::new();
        for (name, value) in pairs() {
            match parameters.entry(decode(name)?) {
                Entry::Vacant(entry) => entry.insert(decode(value)?),
                Entry::Occupied(entry) => return Err(invalid(entry.key(), "is repeated")),
            };
        }
        Ok(Self(parameters))
    }

    /// Takes an optional parameter.
    pub fn optional(&mut self, name: &str) -> Option<String> {
        self.0.remove(name)
    }

    /// Takes a parameter that must be present and not empty.
    pub fn required(&mut self, name: &str) -> Result<String> {
        self.optional(name)
            .filter(|text| !text.is_empty())
            .ok_or_else(|| invalid(name, "is required"))
    }

    /// Takes an optional number within `range`.
    pub fn number(&mut self, name: &str, range: RangeInclusive<u32>) -> Result<Option<u32>> {
        let Some(text) = self.optional(name) else { return Ok(None) };
        match text.parse() {
            Ok(number) if range.contains(&number) => Ok(Some(number)),
            _ => Err(invalid(
                name,
                &format!("must be a number from {} to {}", range.start(), range.end()),
            )),
        }
    }

    /// Takes an optional parameter that must be one of `choices`.
    pub fn choice(&mut self, name: &str, choices: &[&'static str]) -> Result<Option<&'static str>> {
        let Some(text) = self.optional(name) else { return Ok(None) };
        match choices.iter().find(|choice| **choice == text) {
            Some(choice) => Ok(Some(choice)),
            None => Err(invalid(name, &format!("must be {}", choices.join(" or ")))),
        }
    }

    /// Takes a Boolean, which is false if absent.
    pub fn flag(&mut self, name: &str) -> Result<bool> {
        Ok(self.choice(name, &["true", "false"])? == Some("true"))
    }

    /// Takes a list: `NAME.member.1` and its successors, or `NAME=` for an empty list.
    pub fn list(&mut self, name: &str) -> Vec<String> {
        self.members(name, "")
    }

    /// Takes one field, such as `.Key`, of each member of a list.
    pub(super) fn members(&mut self, name: &str, field: &str) -> Vec<String> {
        if self.0.get(name).is_some_and(String::is_empty) {
            self.0.remove(name);
        }
        (1..=MAX_PARAMETERS)
            .map_while(|n| self.optional(&format!("{name}.member.{n}{field}")))
            .collect()
    }

    /// Rejects the parameters that nothing has taken.
    pub fn finish(&self) -> Result<()> {
        match self.0.keys().next() {
            Some(name) => {
                Err(invalid(name, "is not supported for this action, so nothing was done"))
            }
            None => Ok(()),
        }
    }
}
