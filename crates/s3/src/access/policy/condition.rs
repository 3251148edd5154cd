//! Conditions of statements: an operator, a key, and values of which one must match.

use super::{
    json::{Json, malformed},
    key::{self, Key},
    network::Network,
    pattern::{Pattern, Trial},
};
use crate::Result;
use base64::{Engine, prelude::BASE64_STANDARD};
use std::cmp::Ordering::{self, Equal, Greater, Less};

/// A value of a condition, with the way in which it is compared.
#[derive(Debug, Clone)]
enum Test {
    Text(Pattern),
    TextInAnyCase(Pattern),
    Number(&'static [Ordering], f64),
    Date(&'static [Ordering], i64),
    Bool(bool),
    Binary(Vec<u8>),
    Address(Network),
    /// Whether the key has no value.
    Null(bool),
}

#[derive(Debug, Clone)]
pub struct Condition {
    key: Key,
    tests: Vec<Test>,
    /// Whether a value of the key passes if no test matches it.
    negated: bool,
    /// Whether all values of the key must pass, which holds without any; otherwise one must.
    for_all: bool,
    /// Whether the condition holds if the key has no value.
    if_exists: bool,
}

/// Negated operators, each with its opposite.
const NEGATED: [(&str, &str); 8] = [
    ("StringNotEquals", "StringEquals"),
    ("StringNotEqualsIgnoreCase", "StringEqualsIgnoreCase"),
    ("StringNotLike", "StringLike"),
    ("NumericNotEquals", "NumericEquals"),
    ("DateNotEquals", "DateEquals"),
    ("NotIpAddress", "IpAddress"),
    ("ArnNotEquals", "ArnEquals"),
    ("ArnNotLike", "ArnLike"),
];

impl Condition {
    /// Reads the value of `Condition`.
    pub fn parse_all(json: &Json, variables: bool) -> Result<Vec<Self>> {
        let mut all = Vec::new();
        for (operator, keys) in json.members("Condition")? {
            let keys = keys.members(operator)?;
            if keys.is_empty() {
                return Err(malformed(format!("the condition {operator} needs a key")));
            }
            for (key, values) in keys {
                all.push(Self::parse(operator, key, values, variables)?);
            }
        }
        Ok(all)
    }

    fn parse(operator: &str, key: &str, values: &Json, variables: bool) -> Result<Self> {
        let (for_all, name) = match operator.split_once(':') {
            Some(("ForAllValues", name)) => (Some(true), name),
            Some(("ForAnyValue", name)) => (Some(false), name),
            _ => (None, operator),
        };
        let shorter = name.strip_suffix("IfExists").filter(|name| *name != "Null");
        let (if_exists, name) = (shorter.is_some(), shorter.unwrap_or(name));
        let opposite = NEGATED.iter().find(|(negated, _)| *negated == name).map(|pair| pair.1);
        let (negated, name) = (opposite.is_some(), opposite.unwrap_or(name));
        let tests = values.each(key, |text| Test::parse(name, text, variables))?;
        let for_all = for_all.unwrap_or(negated);
        Ok(Self { key: Key::parse(key)?, tests, negated, for_all, if_exists })
    }

    /// Whether it holds. `None` if it was judged when the caller began the upload: parts do not
    /// repeat the headers of that request.
    pub fn holds(&self, trial: &Trial<'_>) -> Option<bool> {
        if self.key.is_settled(trial.request) {
            return None;
        }
        let values = trial.values(&self.key);
        if values.is_empty() {
            return Some(match self.tests.first() {
                Some(Test::Null(_)) => self.tests.iter().any(|it| matches!(it, Test::Null(true))),
                _ => self.if_exists || self.for_all,
            });
        }
        let passes = |it: &String| self.tests.iter().any(|t| t.matches(trial, it)) != self.negated;
        Some(if self.for_all { values.iter().all(passes) } else { values.iter().any(passes) })
    }

    /// Whether it holds only for fixed accounts, users or networks.
    pub fn fixes_callers(&self) -> bool {
        let is_fixed = |test: &Test| match test {
            Test::Text(pattern) | Test::TextInAnyCase(pattern) => {
                let (text, is_all) = pattern.fixed();
                is_all && !text.eq_ignore_ascii_case(key::ANONYMOUS.as_bytes())
            }
            Test::Address(network) => network.is_narrow(),
            _ => false,
        };
        let is_lenient = self.negated || self.for_all || self.if_exists;
        !is_lenient && self.key.names_callers() && self.tests.iter().all(is_fixed)
    }
}

impl Test {
    fn parse(operator: &str, text: &str, variables: bool) -> Result<Self> {
        let pattern = |wildcards| Pattern::parse(text, wildcards, variables);
        let order = |kind| operator.strip_prefix(kind).and_then(orderings);
        let test = match (operator, order("Numeric"), order("Date")) {
            ("StringEquals", ..) => Some(Self::Text(pattern(false)?)),
            ("StringEqualsIgnoreCase", ..) => Some(Self::TextInAnyCase(pattern(false)?)),
            ("StringLike" | "ArnEquals" | "ArnLike", ..) => Some(Self::Text(pattern(true)?)),
            ("Bool", ..) => truth(text).map(Self::Bool),
            ("Null", ..) => truth(text).map(Self::Null),
            ("BinaryEquals", ..) => BASE64_STANDARD.decode(text).ok().map(Self::Binary),
            ("IpAddress", ..) => Network::parse(text).map(Self::Address),
            (_, Some(order), _) => number(text).map(|number| Self::Number(order, number)),
            (_, _, Some(order)) => key::seconds(text).map(|seconds| Self::Date(order, seconds)),
            _ => return Err(malformed(format!("{operator:?} is no operator of conditions"))),
        };
        test.ok_or_else(|| malformed(format!("{text:?} is no value for {operator}")))
    }

    fn matches(&self, trial: &Trial<'_>, value: &str) -> bool {
        match self {
            Self::Text(pattern) => pattern.matches(trial, value),
            Self::TextInAnyCase(pattern) => pattern.equals_in_any_case(trial, value),
            _ if !trial.steps.take(1 + value.len()) => false,
            Self::Number(order, own) => number(value)
                .and_then(|it| it.partial_cmp(own))
                .is_some_and(|it| order.contains(&it)),
            Self::Date(order, own) => {
                key::seconds(value).is_some_and(|it| order.contains(&it.cmp(own)))
            }
            Self::Bool(own) => truth(value) == Some(*own),
            Self::Binary(own) => value.as_bytes() == own,
            Self::Address(network) => value.parse().is_ok_and(|it| network.contains(it)),
            Self::Null(absent) => !absent,
        }
    }
}

fn orderings(name: &str) -> Option<&'static [Ordering]> {
    Some(match name {
        "Equals" => &[Equal],
        "LessThan" => &[Less],
        "LessThanEquals" => &[Less, Equal],
        "GreaterThan" => &[Greater],
        "GreaterThanEquals" => &[Greater, Equal],
        _ => return None,
    })
}

fn truth(text: &str) -> Option<bool> {
    text.to_ascii_lowercase().parse().ok()
}

fn number(text: &str) -> Option<f64> {
    text.parse().ok().filter(|number: &f64| number.is_finite())
}
