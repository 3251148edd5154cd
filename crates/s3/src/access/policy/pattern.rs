//! Texts with wildcards and variables, matched in a bounded number of steps.

use super::{json::malformed, key::Key};
use crate::{Result, access::request::Request};
use std::{borrow::Cow, cell::Cell};

/// Steps of one verdict. Without a bound, a hostile policy keeps a processor busy for seconds.
const MOST_STEPS: usize = 200_000;

/// `*` and `?` as bytes that UTF-8 never has, so the value of a variable is never a wildcard.
const ANY: u8 = 0xFF;
const ONE: u8 = 0xFE;

/// The steps that were taken.
#[derive(Default)]
pub struct Steps(Cell<usize>);

impl Steps {
    /// Counts steps, and tells whether they may be taken.
    pub fn take(&self, steps: usize) -> bool {
        self.0.set(self.0.get().saturating_add(steps));
        !self.are_spent()
    }

    pub fn are_spent(&self) -> bool {
        self.0.get() > MOST_STEPS
    }
}

/// A request while a policy judges it.
pub struct Trial<'a> {
    pub request: &'a Request<'a>,
    pub steps: Steps,
}

impl<'a> Trial<'a> {
    pub fn new(request: &'a Request<'a>) -> Self {
        Self { request, steps: Steps::default() }
    }

    /// The values of a key. None once the steps are spent: the verdict is then certain.
    pub fn values(&self, key: &Key) -> Vec<String> {
        if !self.steps.take(key.cost(self.request)) {
            return Vec::new();
        }
        let values = key.values(self.request);
        self.steps.take(values.iter().map(String::len).sum());
        values
    }
}

#[derive(Debug, Clone)]
enum Piece {
    Bytes(Vec<u8>),
    /// A key with its default.
    Variable(Key, Option<String>),
}

/// A text of a policy.
#[derive(Debug, Clone)]
pub struct Pattern(Vec<Piece>);

impl Pattern {
    /// Reads a text in which `*` and `?` may be `wildcards`, and `${key}` may be `variables`.
    pub fn parse(mut text: &str, wildcards: bool, variables: bool) -> Result<Self> {
        let plain = |text: &str| Piece::Bytes(if wildcards { wild(text) } else { text.into() });
        let mut pieces = Vec::new();
        while let Some((before, rest)) = text.split_once("${").filter(|_| variables) {
            let unclosed = || malformed(format!("the variable in {text:?} lacks its brace"));
            let (inside, after) = rest.split_once('}').ok_or_else(unclosed)?;
            pieces.extend([plain(before), variable(inside)?]);
            text = after;
        }
        pieces.push(plain(text));
        Ok(Self(pieces))
    }

    /// The bytes before the first wildcard or variable, and whether they are all.
    pub fn fixed(&self) -> (&[u8], bool) {
        let [Piece::Bytes(bytes), rest @ ..] = &self.0[..] else { return (&[], false) };
        match bytes.iter().position(|byte| *byte >= ONE) {
            Some(at) => (&bytes[..at], false),
            None => (bytes, rest.is_empty()),
        }
    }

    /// The text with the values of its variables, if they all have one.
    fn expand(&self, trial: &Trial<'_>) -> Option<Cow<'_, [u8]>> {
        if let [Piece::Bytes(bytes)] = &self.0[..] {
            return Some(Cow::Borrowed(bytes));
        }
        let mut whole = Vec::new();
        for piece in &self.0 {
            match piece {
                Piece::Bytes(bytes) => whole.extend(bytes),
                Piece::Variable(key, default) => {
                    whole.extend(trial.values(key).first().or(default.as_ref())?.bytes());
                }
            }
        }
        Some(Cow::Owned(whole))
    }

    pub fn matches(&self, trial: &Trial<'_>, text: &str) -> bool {
        self.expand(trial).is_some_and(|pattern| matches(&pattern, text, &trial.steps))
    }

    pub fn equals_in_any_case(&self, trial: &Trial<'_>, text: &str) -> bool {
        self.expand(trial).is_some_and(|own| {
            trial.steps.take(own.len() + text.len())
                && String::from_utf8_lossy(&own).to_lowercase() == text.to_lowercase()
        })
    }
}

fn variable(inside: &str) -> Result<Piece> {
    if matches!(inside, "*" | "?" | "$") {
        return Ok(Piece::Bytes(inside.into()));
    }
    let (name, default) = inside.split_once(',').map_or((inside, None), |(a, b)| (a, Some(b)));
    let default = default.map(|text| text.trim().trim_matches('\'').to_owned());
    Ok(Piece::Variable(Key::parse(name.trim())?, default))
}

/// The form of a text with wildcards that [`matches()`] takes.
pub fn wild(text: &str) -> Vec<u8> {
    let byte = |byte| match byte {
        b'*' => ANY,
        b'?' => ONE,
        other => other,
    };
    text.bytes().map(byte).collect()
}

/// Whether a pattern matches all of a text. After a mismatch the last `*` takes one more character.
pub fn matches(pattern: &[u8], text: &str, steps: &Steps) -> bool {
    let behind = |at: usize| text.ceil_char_boundary(at + 1);
    let (mut p, mut t, mut star) = (0, 0, None);
    while steps.take(1) {
        (p, t) = match (pattern.get(p), text.as_bytes().get(t), star) {
            (None, None, _) => return true,
            (Some(&ANY), ..) if p + 1 == pattern.len() => return true,
            (Some(&ANY), ..) => *star.insert((p + 1, t)),
            (Some(&ONE), Some(_), _) => (p + 1, behind(t)),
            (Some(wanted), Some(found), _) if wanted == found => (p + 1, t + 1),
            (_, Some(_), Some((p, t))) => *star.insert((p, behind(t))),
            _ => return false,
        };
    }
    false
}
