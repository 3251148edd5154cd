//! JSON as policies use it. Unlike `serde_json::Value`, it refuses a repeated name: dropping one of
//! two conditions would widen a statement.

use crate::{Code, Error, Result};
use serde::{Deserialize, Deserializer, de};
use std::{collections::BTreeMap, fmt};

/// The members of an object.
pub type Members = BTreeMap<String, Json>;

/// A value. Numbers and truth values count as their text.
#[derive(Debug)]
pub enum Json {
    Text(String),
    List(Vec<Json>),
    Object(Members),
}

/// The refusal of a policy.
pub fn malformed(reason: impl fmt::Display) -> Error {
    Code::MalformedPolicy.because(format!("The policy is not valid: {reason}."))
}

impl Json {
    pub fn parse(text: &str) -> Result<Self> {
        serde_json::from_str(text).map_err(|error| malformed(format!("in its JSON, {error}")))
    }

    /// The members of an object. `name` is for the error, as below.
    pub fn members(&self, name: &str) -> Result<&Members> {
        match self {
            Self::Object(members) => Ok(members),
            _ => Err(malformed(format!("{name} must be a JSON object"))),
        }
    }

    /// The members of an object that has only `known` ones.
    pub fn only(&self, name: &str, known: &[&str]) -> Result<&Members> {
        let members = self.members(name)?;
        match members.keys().find(|member| !known.contains(&member.as_str())) {
            Some(odd) => Err(malformed(format!("{name} has {odd:?}; use {}", known.join(", ")))),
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
            one => std::slice::from_ref(one),
        }
    }

    /// Reads one string or several.
    pub fn each<T>(&self, name: &str, read: impl Fn(&str) -> Result<T>) -> Result<Vec<T>> {
        match self.items() {
            [] => Err(malformed(format!("{name} needs a value"))),
            items => items.iter().map(|item| read(item.text(name)?)).collect(),
        }
    }
}

impl<'de> Deserialize<'de> for Json {
    fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        d.deserialize_any(Visitor)
    }
}

struct Visitor;

macro_rules! as_text {
    ($($visit:ident: $type:ty),+) => {$(
        fn $visit<E: de::Error>(self, value: $type) -> Result<Json, E> {
            Ok(Json::Text(value.to_string()))
        }
    )+};
}

impl<'de> de::Visitor<'de> for Visitor {
    type Value = Json;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string, a list or an object")
    }

    as_text!(visit_str: &str, visit_bool: bool, visit_i64: i64, visit_u64: u64, visit_f64: f64);

    fn visit_seq<A: de::SeqAccess<'de>>(self, items: A) -> Result<Json, A::Error> {
        Vec::deserialize(de::value::SeqAccessDeserializer::new(items)).map(Json::List)
    }

    fn visit_map<A: de::MapAccess<'de>>(self, mut entries: A) -> Result<Json, A::Error> {
        let mut members = Members::new();
        while let Some((name, value)) = entries.next_entry::<String, Json>()? {
            if members.contains_key(&name) {
                return Err(de::Error::custom(format!("{name:?} is repeated")));
            }
            members.insert(name, value);
        }
        Ok(Json::Object(members))
    }
}
