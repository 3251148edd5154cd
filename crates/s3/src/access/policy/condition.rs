//! Policy conditions: an operator, a key, and values of which one must match.

use super::{
    ALLOCATION_BYTES, claim_rule,
    dialect::PolicyDialect,
    global_key::{ANONYMOUS, GlobalKey},
    json::{PolicyJson, malformed},
    key::{self, ConditionKey},
    network::CidrRange,
    pattern::{PackedPatterns, PolicyEvaluation, PolicyPattern},
};
use crate::{Result, access::request::AnyRequest, object::encryption::split_kms_key_id};
use base64::{Engine, prelude::BASE64_STANDARD};
use model::Action;
use std::{
    borrow::Cow,
    cmp::Ordering::{self, Equal, Greater, Less},
    net::IpAddr,
};

/// A condition with more values packs its texts, which saves memory and costs time in each evaluation.
const MAX_UNPACKED: usize = 32;

/// One value of a condition, with its comparison.
#[derive(Debug, Clone)]
enum ValueMatcher {
    Text(PolicyPattern),
    TextInAnyCase(PolicyPattern),
    Number(&'static [Ordering], f64),
    Date(&'static [Ordering], i64),
    Bool(bool),
    Binary(Vec<u8>),
    Address(CidrRange),
    /// The operator `Null`: true matches a key that has no value, and false a key that has one.
    Null(bool),
}

#[derive(Debug, Clone)]
pub struct PolicyCondition {
    key: ConditionKey,
    /// The values that are not among the `packed` ones.
    unpacked: Vec<ValueMatcher>,
    packed: PackedPatterns,
    /// Whether the `packed` values match in any case.
    ignores_case: bool,
    /// Whether a value of the key passes if no matcher matches it.
    negated: bool,
    /// Whether all values of the key must pass (true if it has none). Otherwise one value must.
    for_all: bool,
    /// Whether the condition holds if the key has no value.
    if_exists: bool,
    /// Why one of the values can never match, and the right form.
    mistake: Option<&'static str>,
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

impl PolicyCondition {
    /// Parses the value of a statement's `Condition` element.
    pub fn parse_all(json: &PolicyJson, dialect: &PolicyDialect) -> Result<Vec<Self>> {
        let mut conditions = Vec::new();
        for (operator, keys) in json.members("Condition")? {
            let keys = keys.members(operator)?;
            if keys.is_empty() {
                return Err(malformed(format!("the condition {operator} needs a key")));
            }
            for (key, values) in keys {
                conditions.push(Self::parse(operator, key, values, dialect)?);
            }
        }
        conditions.shrink_to_fit();
        Ok(conditions)
    }

    /// An upper estimate of the memory, without the bytes of the texts.
    pub fn bytes(&self) -> usize {
        let matchers = self.unpacked.iter().map(|matcher| match matcher {
            ValueMatcher::Text(pattern) | ValueMatcher::TextInAnyCase(pattern) => {
                size_of::<ValueMatcher>() + pattern.heap_bytes()
            }
            _ => size_of::<ValueMatcher>() + ALLOCATION_BYTES,
        });
        size_of::<Self>() + 4 * ALLOCATION_BYTES + matchers.sum::<usize>()
    }

    fn parse(
        operator: &str,
        key: &str,
        values: &PolicyJson,
        dialect: &PolicyDialect,
    ) -> Result<Self> {
        let (for_all, name) = match operator.split_once(':') {
            Some(("ForAllValues", name)) => (Some(true), name),
            Some(("ForAnyValue", name)) => (Some(false), name),
            _ => (None, operator),
        };
        let without_if_exists = name.strip_suffix("IfExists").filter(|name| *name != "Null");
        let (if_exists, name) = (without_if_exists.is_some(), without_if_exists.unwrap_or(name));
        let opposite = NEGATED.iter().find(|(negated, _)| *negated == name).map(|pair| pair.1);
        let (negated, name) = (opposite.is_some(), opposite.unwrap_or(name));
        let lowercase_key = key.to_ascii_lowercase();
        let mut matchers = values.each(key, |text| {
            if lowercase_key.strip_prefix("s3:") == Some(key::KMS_KEY_HEADER) {
                let id = text.replacen(":${aws:PrincipalAccount}:", "::", 1);
                return ValueMatcher::parse(name, split_kms_key_id(&id).1, dialect);
            }
            // The leading slash of a copy source is optional, and the request's value has none.
            let trimmed = text
                .strip_prefix('/')
                .filter(|_| lowercase_key == "s3:x-amz-copy-source" && name.starts_with("String"));
            ValueMatcher::parse(name, trimmed.unwrap_or(text), dialect)
        })?;
        let mistake = matchers.iter().find_map(|matcher| matcher.mistake_for(&lowercase_key));
        let for_all = for_all.unwrap_or(negated);
        let ignores_case = matches!(matchers.first(), Some(ValueMatcher::TextInAnyCase(_)));
        let packed = pack_texts(&mut matchers);
        Ok(Self {
            key: ConditionKey::parse(key, dialect)?,
            unpacked: matchers,
            packed,
            ignores_case,
            negated,
            for_all,
            if_exists,
            mistake,
        })
    }

    /// All values, in no particular order.
    fn matchers(&self) -> impl Iterator<Item = Cow<'_, ValueMatcher>> {
        let matcher =
            if self.ignores_case { ValueMatcher::TextInAnyCase } else { ValueMatcher::Text };
        let packed = self.packed.iter().map(matcher).map(Cow::Owned);
        self.unpacked.iter().map(Cow::Borrowed).chain(packed)
    }

    /// Whether the condition was already evaluated when the caller created the multipart upload: the requests for its
    /// parts do not repeat the headers of CreateMultipartUpload.
    pub fn was_checked_at_creation(&self, evaluation: &PolicyEvaluation<'_>) -> bool {
        evaluation.request.s3().is_some_and(|request| self.key.was_checked_at_creation(request))
    }

    /// Whether the condition tests the client's address, and a proxy hides that.
    pub fn tests_hidden_source(&self, request: AnyRequest<'_>) -> bool {
        matches!(self.key, ConditionKey::Global(GlobalKey::SourceIp))
            && request.context().hides_source
    }

    pub fn holds(&self, evaluation: &PolicyEvaluation<'_>) -> bool {
        // This condition is common, and printing and parsing the address would be most of its cost.
        if let (ConditionKey::Global(GlobalKey::SourceIp), [ValueMatcher::Address(_), ..]) =
            (&self.key, &self.unpacked[..])
            && let Some(source) = evaluation.request.context().source
        {
            let contains = |matcher: &ValueMatcher| matches!(matcher, ValueMatcher::Address(range) if range.contains(source.to_canonical()));
            return self.unpacked.iter().any(contains) != self.negated;
        }
        let values = evaluation.values(&self.key);
        if values.is_empty() {
            return self.holds_without_value();
        }
        let passes = |value: &String| {
            let matches = |matcher: &ValueMatcher| {
                matcher.matches(evaluation, value) || self.matches_spelling(matcher, evaluation)
            };
            self.matchers().any(|matcher| matches(&matcher)) != self.negated
        };
        if self.for_all { values.iter().all(passes) } else { values.iter().any(passes) }
    }

    /// Whether another spelling of an account or ARN matches. Only a whole number matches an account's number: a
    /// pattern for names, like `*1`, must not admit a tenth of all accounts.
    fn matches_spelling(&self, matcher: &ValueMatcher, evaluation: &PolicyEvaluation<'_>) -> bool {
        match (&self.key, matcher) {
            (
                ConditionKey::Global(key),
                ValueMatcher::Text(pattern) | ValueMatcher::TextInAnyCase(pattern),
            ) if key.has_spellings() => {
                let passes = |text: &str| matcher.matches(evaluation, text);
                key.any_spelling(evaluation.request, pattern.has_account_number(), &passes)
            }
            _ => false,
        }
    }

    fn holds_without_value(&self) -> bool {
        match self.unpacked.first() {
            Some(ValueMatcher::Null(_)) => {
                self.unpacked.iter().any(|matcher| matches!(matcher, ValueMatcher::Null(true)))
            }
            _ => self.if_exists || self.for_all,
        }
    }

    /// Whether the condition can hold for any request with this action.
    pub fn can_hold(&self, action: Action) -> bool {
        self.key.exists_for(action) || self.holds_without_value()
    }

    /// Rejects a value that is meant to select requests, but matches none.
    pub fn check_values(&self) -> Result<()> {
        match self.mistake.filter(|_| !self.negated) {
            Some(mistake) => {
                Err(malformed(format!("a value in a Condition can never match: {mistake}")))
            }
            None => Ok(()),
        }
    }

    fn claim_name(&self) -> Option<&str> {
        match &self.key {
            ConditionKey::Global(GlobalKey::Claim { name, .. }) => Some(name),
            _ => None,
        }
    }

    /// Whether the condition holds only for particular holders of the issuer's tokens. Another of `all` the statement's
    /// conditions may rule out the tokens that lack the claim.
    pub fn selects_holders(&self, issuer: &str, all: &[Self]) -> bool {
        let ConditionKey::Global(GlobalKey::Claim { issuer: named, name }) = &self.key else {
            return false;
        };
        let issuer = named.as_deref().unwrap_or(issuer);
        let needs_claim = |other: &Self| {
            other.claim_name() == Some(name.as_str()) && !other.holds_without_value()
        };
        let selects = |matcher: &ValueMatcher| {
            let literals = match matcher {
                ValueMatcher::Text(pattern) | ValueMatcher::TextInAnyCase(pattern) => {
                    pattern.literals()
                }
                ValueMatcher::Number([Equal], _)
                | ValueMatcher::Bool(_)
                | ValueMatcher::Binary(_) => vec![String::new()],
                _ => return false,
            };
            claim_rule::selects_holders(issuer, name, &literals)
        };
        !self.negated
            && all.iter().any(needs_claim)
            && self.matchers().all(|matcher| selects(&matcher))
    }

    /// Why the request does not have the key's value, if the caller cannot guess that.
    pub fn doubt(&self, request: AnyRequest<'_>) -> Option<&'static str> {
        self.key.doubt(request)
    }

    /// Whether the condition holds only for fixed accounts, users or networks.
    pub fn restricts_callers(&self) -> bool {
        let is_fixed = |matcher: &ValueMatcher| match matcher {
            ValueMatcher::Text(pattern) | ValueMatcher::TextInAnyCase(pattern) => {
                let (text, is_whole_pattern) = pattern.literal_prefix();
                is_whole_pattern && !text.eq_ignore_ascii_case(ANONYMOUS.as_bytes())
            }
            ValueMatcher::Address(network) => network.is_narrow(),
            _ => false,
        };
        let is_lenient = self.negated || self.for_all || self.if_exists;
        !is_lenient
            && self.key.identifies_caller()
            && self.matchers().all(|matcher| is_fixed(&matcher))
    }
}

impl ValueMatcher {
    fn parse(operator: &str, text: &str, dialect: &PolicyDialect) -> Result<Self> {
        let pattern = |wildcards| PolicyPattern::parse(text, wildcards, dialect);
        let order = |kind| operator.strip_prefix(kind).and_then(orderings);
        let matcher = match (operator, order("Numeric"), order("Date")) {
            ("StringEquals", ..) => Some(Self::Text(pattern(false)?)),
            ("StringEqualsIgnoreCase", ..) => Some(Self::TextInAnyCase(pattern(false)?)),
            ("StringLike" | "ArnEquals" | "ArnLike", ..) => Some(Self::Text(pattern(true)?)),
            ("Bool", ..) => parse_bool(text).map(Self::Bool),
            ("Null", ..) => parse_bool(text).map(Self::Null),
            ("BinaryEquals", ..) => BASE64_STANDARD.decode(text).ok().map(Self::Binary),
            ("IpAddress", ..) => CidrRange::parse(text).map(Self::Address),
            (_, Some(order), _) => number(text).map(|number| Self::Number(order, number)),
            (_, _, Some(order)) => {
                key::parse_seconds(text).map(|seconds| Self::Date(order, seconds))
            }
            _ => return Err(malformed(format!("{operator:?} is not a condition operator"))),
        };
        matcher.ok_or_else(|| malformed(format!("{text:?} is not a valid value for {operator}")))
    }

    /// The right form for a lowercase key, if this value has a form that the key never has.
    fn mistake_for(&self, key: &str) -> Option<&'static str> {
        let (Self::Text(pattern) | Self::TextInAnyCase(pattern)) = self else { return None };
        let (prefix, is_whole_pattern) = pattern.literal_prefix();
        let has_wrong_case =
            matches!(self, Self::Text(_)) && prefix.iter().any(u8::is_ascii_uppercase);
        let prefix = String::from_utf8_lossy(prefix).to_ascii_lowercase();
        let is_protocol = ["s3", "swift", "console", "native"].contains(&prefix.as_str());
        let can_be_arn =
            prefix.starts_with("arn:") || !is_whole_pattern && "arn:".starts_with(&prefix);
        Some(match key {
            "cairn:protocol" if has_wrong_case || is_whole_pattern && !is_protocol => {
                "cairn:Protocol is s3, swift, console or native"
            }
            "aws:username" if prefix.contains(':') => {
                "aws:username is the NAME without the account; for ACCOUNT:NAME, use aws:userid"
            }
            "aws:userid" if prefix.starts_with("arn:aws:") => {
                "aws:userid has the form ACCOUNT:NAME"
            }
            "aws:principalaccount" if prefix.starts_with("arn:aws:") => {
                "aws:PrincipalAccount is the name or number of an account, not an ARN"
            }
            "aws:principalarn" if !can_be_arn => {
                "aws:PrincipalArn has the form arn:aws:iam::ACCOUNT:user/NAME"
            }
            "aws:sourceip"
                if prefix.contains('/')
                    || is_whole_pattern && prefix.parse::<IpAddr>().is_err() =>
            {
                "aws:SourceIp is one address; for a range like 192.0.2.0/24, use the operator IpAddress"
            }
            _ => return None,
        })
    }

    fn matches(&self, evaluation: &PolicyEvaluation<'_>, value: &str) -> bool {
        match self {
            Self::Text(pattern) => pattern.matches(evaluation, value),
            Self::TextInAnyCase(pattern) => pattern.equals_ignoring_case(evaluation, value),
            _ if !evaluation.steps.charge(1 + value.len()) => false,
            Self::Number(order, expected) => number(value)
                .and_then(|number| number.partial_cmp(expected))
                .is_some_and(|ordering| order.contains(&ordering)),
            Self::Date(order, expected) => key::parse_seconds(value)
                .is_some_and(|seconds| order.contains(&seconds.cmp(expected))),
            Self::Bool(expected) => parse_bool(value) == Some(*expected),
            Self::Binary(expected) => value.as_bytes() == expected,
            Self::Address(network) => value.parse().is_ok_and(|address| network.contains(address)),
            Self::Null(absent) => !absent,
        }
    }
}

/// Takes the texts without variables out of a long list.
fn pack_texts(matchers: &mut Vec<ValueMatcher>) -> PackedPatterns {
    let mut packed = PackedPatterns::default();
    if matchers.len() > MAX_UNPACKED {
        matchers.retain(|matcher| match matcher {
            ValueMatcher::Text(pattern) | ValueMatcher::TextInAnyCase(pattern) => {
                !packed.try_push(pattern)
            }
            _ => true,
        });
        matchers.shrink_to_fit();
        packed.shrink_to_fit();
    }
    packed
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

fn parse_bool(text: &str) -> Option<bool> {
    text.to_ascii_lowercase().parse().ok()
}

fn number(text: &str) -> Option<f64> {
    text.parse().ok().filter(|number: &f64| number.is_finite())
}
