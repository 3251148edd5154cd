//! JSON for policies. Unlike `serde_json::Value`, it rejects duplicate names: dropping one of two conditions
//! would widen a statement.

use crate::{Code, Error, Result, confusables};
use serde::{Deserialize, Deserializer, de};
use std::{collections::BTreeMap, fmt};

/// The members of an object.
pub type JsonMembers = BTreeMap<String, PolicyJson>;

/// A JSON value. Numbers and booleans are kept as text.
#[derive(Debug)]
pub enum PolicyJson {
    Text(String),
    List(Vec<PolicyJson>),
    Object(JsonMembers),
}

const NOT_VALID: &str = "The policy is not valid";

/// Builds a `MalformedPolicy` error.
pub fn malformed(reason: impl fmt::Display) -> Error {
    Code::MalformedPolicy.summarized(NOT_VALID, format_args!("{reason}."))
}

/// Adds the statement's number, counted from 1, and its Sid to a [`malformed`] error.
pub fn in_statement(number: usize, sid: &str, error: Error) -> Error {
    let sid = if sid.is_empty() { String::new() } else { format!(" (Sid {sid:?})") };
    let reason = format!("statement {number}{sid}: {}", error.reason());
    Error { message: error.code.summarized(NOT_VALID, reason).message, ..error }
}

impl PolicyJson {
    pub fn parse(text: &str) -> Result<Self> {
        serde_json::from_str(text).map_err(|error| {
            let line = text.split('\n').nth(error.line().saturating_sub(1)).unwrap_or_default();
            let rest = line.get(error.column().saturating_sub(1)..).unwrap_or_default();
            malformed(match rest.chars().next().and_then(confusables::explain) {
                Some(character) => format!("line {} has {character}", error.line()),
                None if text.trim_start().starts_with('<') => "it is XML, not JSON".to_owned(),
                None => format!("invalid JSON: {error}"),
            })
        })
    }

    /// The members of an object. Here and below, `name` is for the error message.
    pub fn members(&self, name: &str) -> Result<&JsonMembers> {
        match self {
            Self::Object(members) => Ok(members),
            _ => Err(malformed(format!("{name} must be a JSON object"))),
        }
    }

    /// Like `members`, but rejects a member whose name is not in `known`.
    pub fn only(&self, name: &str, known: &[&str]) -> Result<&JsonMembers> {
        let members = self.members(name)?;
        match members.keys().find(|member| !known.contains(&member.as_str())) {
            Some(unknown) => Err(malformed(format!(
                "{name} has the unknown element {unknown:?}; use {}",
                known.join(", ")
            ))),
            None => Ok(members),
        }
    }

    pub fn text(&self, name: &str) -> Result<&str> {
        match self {
            Self::Text(text) => Ok(text),
            _ => Err(malformed(format!("{name} must be a string"))),
        }
    }

    /// The items of a list. Any other value is a list of one.
    pub fn items(&self) -> &[Self] {
        match self {
            Self::List(items) => items,
            single => std::slice::from_ref(single),
        }
    }

    /// Parses one string, or a list of strings. A repeated string changes no decision, and is left out.
    pub fn each<T>(&self, name: &str, read: impl Fn(&str) -> Result<T>) -> Result<Vec<T>> {
        let mut texts = std::collections::BTreeSet::new();
        let mut values = Vec::new();
        for item in self.items() {
            let text = item.text(name)?;
            if texts.insert(text) {
                values.push(read(text)?);
            }
        }
        if values.is_empty() {
            return Err(malformed(format!("{name} needs a value")));
        }
        values.shrink_to_fit();
        Ok(values)
    }
}

impl<'de> Deserialize<'de> for PolicyJson {
    fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        d.deserialize_any(JsonVisitor)
    }
}

struct JsonVisitor;

macro_rules! as_text {
    ($($visit:ident: $type:ty),+) => {$(
        fn $visit<E: de::Error>(self, value: $type) -> Result<PolicyJson, E> {
            Ok(PolicyJson::Text(value.to_string()))
        }
    )+};
}

impl<'de> de::Visitor<'de> for JsonVisitor {
    type Value = PolicyJson;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string, a list or an object")
    }

    as_text!(visit_str: &str, visit_bool: bool, visit_i64: i64, visit_u64: u64, visit_f64: f64);

    fn visit_seq<A: de::SeqAccess<'de>>(self, items: A) -> Result<PolicyJson, A::Error> {
        Vec::deserialize(de::value::SeqAccessDeserializer::new(items)).map(PolicyJson::List)
    }

    fn visit_map<A: de::MapAccess<'de>>(self, mut entries: A) -> Result<PolicyJson, A::Error> {
        let mut members = JsonMembers::new();
        while let Some((name, value)) = entries.next_entry::<String, PolicyJson>()? {
            if members.contains_key(&name) {
                return Err(de::Error::custom(format!("{name:?} is repeated")));
            }
            members.insert(name, value);
        }
        Ok(PolicyJson::Object(members))
    }
}
