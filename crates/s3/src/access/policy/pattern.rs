//! Texts with wildcards and variables, matched in a bounded number of steps.

use super::{
    ALLOCATION_BYTES, dialect::PolicyDialect, global_key::GlobalKey, json::malformed,
    key::ConditionKey,
};
use crate::{
    Result,
    access::{
        action::{self, ActionBits},
        arn,
        request::AnyRequest,
    },
};
use model::wildcard::{
    self, ANY_CHARACTER, ANY_TEXT, STEP_BYTES, StepBudget, before_wildcards, matches_encoded,
};
use std::{borrow::Cow, cell::Cell};

/// The step budget for all policies of a request. Without it, a hostile policy could occupy a CPU for seconds.
const MAX_STEPS: usize = 200_000;

/// The state that the policies of one request share.
pub struct PolicyEvaluation<'a> {
    pub request: AnyRequest<'a>,
    /// The action in lowercase.
    pub action: String,
    /// Zero unless the action is a known one of S3.
    pub action_bit: ActionBits,
    pub resource: String,
    pub steps: StepBudget,
    used_unknown_value: Cell<bool>,
}

impl<'a> PolicyEvaluation<'a> {
    pub fn new(request: AnyRequest<'a>) -> Self {
        Self {
            request,
            action_bit: action::bit(request.action()),
            action: request.action().name().to_ascii_lowercase(),
            resource: request.resource(),
            steps: StepBudget::new(MAX_STEPS),
            used_unknown_value: Cell::new(false),
        }
    }

    /// The result of a test, unless the test used a value that the request does not tell.
    pub fn if_known(&self, test: impl FnOnce() -> bool) -> Option<bool> {
        let result = test();
        (!self.used_unknown_value.take()).then_some(result)
    }

    /// The value of a variable. A claim that is empty or has several values is unknown: `home/${jwt:name}*` must not
    /// open every home.
    fn variable(&self, key: &ConditionKey) -> Option<String> {
        let values = self.values(key);
        if matches!(key, ConditionKey::Global(GlobalKey::Claim { .. } | GlobalKey::Groups))
            && (values.len() > 1 || values.iter().any(String::is_empty))
        {
            self.used_unknown_value.set(true);
        }
        values.into_iter().next()
    }

    /// The values of a key. Empty once the budget is spent: the request is then denied anyway.
    pub fn values(&self, key: &ConditionKey) -> Vec<String> {
        if key.is_unknown(self.request) {
            self.used_unknown_value.set(true);
        }
        if !self.steps.charge(key.cost(self.request)) {
            return Vec::new();
        }
        let values = key.values(self.request);
        self.steps.charge_bytes(values.iter().map(|value| value.len() + STEP_BYTES).sum());
        values
    }
}

#[derive(Debug, Clone)]
enum PatternPiece {
    Bytes(Box<[u8]>),
    /// A variable `${key, 'default'}`: its condition key, and the default for a request without that key.
    Variable(Box<(ConditionKey, Option<String>)>),
}

/// A policy string, possibly with wildcards and variables. A policy can have thousands, so most take one allocation.
#[derive(Debug, Clone)]
pub struct PolicyPattern {
    /// The text before the first `${`.
    start: Box<[u8]>,
    rest: Box<[PatternPiece]>,
}

impl PolicyPattern {
    /// Parses a string. `*` and `?` are special if `wildcards` is set, and `${key}` if the dialect has variables.
    pub fn parse(text: &str, wildcards: bool, dialect: &PolicyDialect) -> Result<Self> {
        // The encoded text before the first variable, and its length.
        let split = |text: &str| -> (Box<[u8]>, usize) {
            let variable_at = if dialect.variables { text.find("${") } else { None };
            let plain = &text[..variable_at.unwrap_or(text.len())];
            let bytes = if wildcards { wildcard::encode(plain) } else { plain.into() };
            (bytes.into(), plain.len())
        };
        let (start, length) = split(text);
        let mut unread = &text[length..];
        let mut rest = Vec::new();
        while let Some(opened) = unread.strip_prefix("${") {
            let unclosed = || malformed(format!("the variable in {text:?} has no closing brace"));
            let (inside, after) = opened.split_once('}').ok_or_else(unclosed)?;
            rest.push(variable(inside, dialect)?);
            let (bytes, length) = split(after);
            if length > 0 {
                rest.push(PatternPiece::Bytes(bytes));
            }
            unread = &after[length..];
        }
        Ok(Self { start, rest: rest.into() })
    }

    /// An upper estimate of the memory that the pattern points to, without the bytes of the texts.
    pub fn heap_bytes(&self) -> usize {
        let pieces = self.rest.iter().map(|piece| match piece {
            PatternPiece::Bytes(_) => ALLOCATION_BYTES,
            PatternPiece::Variable(variable) => size_of_val(&**variable) + 2 * ALLOCATION_BYTES,
        });
        let blocks = if self.rest.is_empty() { 1 } else { 2 };
        blocks * ALLOCATION_BYTES + size_of_val(&*self.rest) + pieces.sum::<usize>()
    }

    /// The literal prefix before the first wildcard or variable, and whether it is the whole pattern.
    pub fn literal_prefix(&self) -> (&[u8], bool) {
        let prefix = before_wildcards(&self.start);
        (prefix, prefix.len() == self.start.len() && self.rest.is_empty())
    }

    /// The texts before, between and after the wildcards and variables.
    pub fn literals(&self) -> Vec<String> {
        let mut encoded = self.start.to_vec();
        for piece in &self.rest {
            match piece {
                PatternPiece::Bytes(bytes) => encoded.extend_from_slice(bytes),
                PatternPiece::Variable(..) => encoded.push(ANY_TEXT),
            }
        }
        let literals = encoded.split(|byte| *byte >= ANY_CHARACTER);
        literals.map(|bytes| String::from_utf8_lossy(bytes).into_owned()).collect()
    }

    /// Whether the literal prefix and the text agree as far as both go. This rules out most resources quickly.
    pub fn can_start_like(&self, text: &str) -> bool {
        let difference = self.start.iter().zip(text.as_bytes()).find(|(a, b)| a != b);
        difference.is_none_or(|(byte, _)| *byte >= ANY_CHARACTER)
    }

    /// Whether the pattern spells out an account's number.
    pub fn has_account_number(&self) -> bool {
        arn::has_number(&self.start)
    }

    /// Whether the pattern, as a resource, can match a bucket.
    pub fn can_be_bucket(&self) -> bool {
        !self.has_literal(b'/')
    }

    /// Whether the pattern, as a resource, can match `key/NAME`.
    pub fn can_be_kms_key(&self) -> bool {
        self.can_start_like("key/") && self.can_be_object() && !self.has_literal(b':')
    }

    fn has_literal(&self, byte: u8) -> bool {
        self.start.contains(&byte)
            || self
                .rest
                .iter()
                .any(|piece| matches!(piece, PatternPiece::Bytes(bytes) if bytes.contains(&byte)))
    }

    /// Whether the pattern, as a resource, can match an object.
    pub fn can_be_object(&self) -> bool {
        let (fixed, is_whole_pattern) = self.literal_prefix();
        !is_whole_pattern
            || fixed.iter().position(|byte| *byte == b'/').is_some_and(|at| at + 1 < fixed.len())
    }

    /// Substitutes the variables; `None` if one has no value.
    fn expand(&self, evaluation: &PolicyEvaluation<'_>) -> Option<Cow<'_, [u8]>> {
        if self.rest.is_empty() {
            return Some(Cow::Borrowed(&self.start));
        }
        let mut expanded = self.start.to_vec();
        for piece in &self.rest {
            match piece {
                PatternPiece::Bytes(bytes) => expanded.extend_from_slice(bytes),
                PatternPiece::Variable(variable) => {
                    let (key, default) = &**variable;
                    expanded
                        .extend(evaluation.variable(key).as_ref().or(default.as_ref())?.bytes());
                }
            }
        }
        Some(Cow::Owned(expanded))
    }

    pub fn matches(&self, evaluation: &PolicyEvaluation<'_>, text: &str) -> bool {
        self.expand(evaluation)
            .is_some_and(|pattern| matches_encoded(&pattern, text, &evaluation.steps))
    }

    /// Whether every text that begins with `prefix` is sure to match.
    pub fn matches_all_with_prefix(&self, evaluation: &PolicyEvaluation<'_>, prefix: &str) -> bool {
        self.expand(evaluation).is_some_and(|pattern| {
            pattern.ends_with(&[ANY_TEXT]) && matches_encoded(&pattern, prefix, &evaluation.steps)
        })
    }

    /// Whether some text that begins with `prefix` matches.
    pub fn matches_any_with_prefix(&self, evaluation: &PolicyEvaluation<'_>, prefix: &str) -> bool {
        let Some(pattern) = self.expand(evaluation) else { return false };
        let mut at = 0;
        for &expected in pattern.iter() {
            at = match (expected, prefix.as_bytes().get(at)) {
                (ANY_TEXT, _) | (_, None) => return true,
                (ANY_CHARACTER, _) => prefix.ceil_char_boundary(at + 1),
                (_, Some(&actual)) if expected == actual => at + 1,
                _ => return false,
            };
        }
        at == prefix.len()
    }

    pub fn equals_ignoring_case(&self, evaluation: &PolicyEvaluation<'_>, text: &str) -> bool {
        self.expand(evaluation).is_some_and(|expanded| {
            // Lowercasing changes a character's length by less than a factor of four, so a longer text cannot be
            // equal.
            text.len() <= 4 * expanded.len()
                && evaluation.steps.charge_bytes(expanded.len() + text.len())
                && String::from_utf8_lossy(&expanded).to_lowercase() == text.to_lowercase()
        })
    }
}

/// Patterns without variables, in one allocation. The allocator would keep the pages of thousands of small ones.
#[derive(Debug, Clone, Default)]
pub struct PackedPatterns(Vec<u8>);

impl PackedPatterns {
    /// Follows each pattern. UTF-8 never contains this byte.
    const END: u8 = 0xFD;

    /// Adds a pattern unless it has a variable, and returns whether it did.
    pub fn try_push(&mut self, pattern: &PolicyPattern) -> bool {
        if !pattern.rest.is_empty() {
            return false;
        }
        self.0.extend_from_slice(&pattern.start);
        self.0.push(Self::END);
        true
    }

    pub fn shrink_to_fit(&mut self) {
        self.0.shrink_to_fit();
    }

    pub fn iter(&self) -> impl Iterator<Item = PolicyPattern> {
        self.0.split_inclusive(|byte| *byte == Self::END).map(|ended| PolicyPattern {
            start: ended[..ended.len() - 1].into(),
            rest: Box::default(),
        })
    }
}

fn variable(inside: &str, dialect: &PolicyDialect) -> Result<PatternPiece> {
    if matches!(inside, "*" | "?" | "$") {
        return Ok(PatternPiece::Bytes(inside.as_bytes().into()));
    }
    let (name, default) = inside.split_once(',').map_or((inside, None), |(a, b)| (a, Some(b)));
    let default = default.map(|text| text.trim().trim_matches('\'').to_owned());
    Ok(PatternPiece::Variable(Box::new((ConditionKey::parse(name.trim(), dialect)?, default))))
}
