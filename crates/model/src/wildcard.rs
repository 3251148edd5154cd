//! Patterns in which `*` is any text and `?` is one character, for policies, searches and exclusions.

use std::cell::Cell;

/// The bytes that are copied or searched in one step.
pub const STEP_BYTES: usize = 16;

/// The encoding of `*`. UTF-8 never contains this byte, so a text that is put into a pattern is never a wildcard.
pub const ANY_TEXT: u8 = 0xFF;

/// The encoding of `?`, which UTF-8 never contains either.
pub const ANY_CHARACTER: u8 = 0xFE;

/// Counts the steps of matching, up to a limit. A step takes a few nanoseconds.
#[derive(Debug)]
pub struct StepBudget {
    used: Cell<usize>,
    limit: usize,
}

impl StepBudget {
    /// A budget of `limit` steps.
    pub fn new(limit: usize) -> Self {
        Self { used: Cell::new(0), limit }
    }

    /// A budget that only counts.
    pub fn unlimited() -> Self {
        Self::new(usize::MAX)
    }

    /// Charges `steps`, and returns whether the budget allows them.
    #[inline]
    pub fn charge(&self, steps: usize) -> bool {
        self.used.set(self.used().saturating_add(steps));
        !self.is_exhausted()
    }

    /// Charges the steps for copying or searching `bytes` bytes.
    #[inline]
    pub fn charge_bytes(&self, bytes: usize) -> bool {
        self.charge(1 + bytes / STEP_BYTES)
    }

    /// The steps that were charged.
    #[inline]
    pub fn used(&self) -> usize {
        self.used.get()
    }

    /// Whether more steps were charged than the budget allows.
    #[inline]
    pub fn is_exhausted(&self) -> bool {
        self.used() > self.limit
    }
}

/// Whether a pattern matches all of a text, byte for byte.
pub fn matches(pattern: &str, text: &str) -> bool {
    matches_encoded(&encode(pattern), text, &StepBudget::unlimited())
}

/// Encodes a text with wildcards for [`matches_encoded`].
pub fn encode(text: &str) -> Vec<u8> {
    let byte = |byte| match byte {
        b'*' => ANY_TEXT,
        b'?' => ANY_CHARACTER,
        other => other,
    };
    text.bytes().map(byte).collect()
}

/// The start of an encoded pattern, up to its first wildcard.
pub fn before_wildcards(pattern: &[u8]) -> &[u8] {
    pattern.split(|byte| *byte >= ANY_CHARACTER).next().unwrap_or_default()
}

/// Whether an encoded pattern matches all of a text; false once the budget is exhausted. The ends of the pattern are
/// compared in place, and only the segments between two `*` are searched for, so a long text costs little.
pub fn matches_encoded(pattern: &[u8], text: &str, steps: &StepBudget) -> bool {
    let mut segments = pattern.split(|byte| *byte == ANY_TEXT);
    let first = segments.next().filter(|_| steps.charge_bytes(pattern.len()));
    let Some(rest) = first.and_then(|first| strip_start(first, text, steps)) else { return false };
    let Some(last) = segments.next_back() else { return rest.is_empty() };
    let Some(middle) = strip_end(last, rest, steps) else { return false };
    segments.try_fold(middle, |rest, segment| after_first_match(segment, rest, steps)).is_some()
}

fn strip_start<'a>(segment: &[u8], text: &'a str, steps: &StepBudget) -> Option<&'a str> {
    let mut start = 0;
    for &expected in segment {
        let actual = *text.as_bytes().get(start).filter(|_| steps.charge(1))?;
        start = match expected {
            ANY_CHARACTER => text.ceil_char_boundary(start + 1),
            _ if expected == actual => start + 1,
            _ => return None,
        };
    }
    text.get(start..)
}

fn strip_end<'a>(segment: &[u8], text: &'a str, steps: &StepBudget) -> Option<&'a str> {
    let mut end = text.len();
    for &expected in segment.iter().rev() {
        let last = end.checked_sub(1).filter(|_| steps.charge(1))?;
        end = match expected {
            ANY_CHARACTER => text.floor_char_boundary(last),
            _ if expected == text.as_bytes()[last] => last,
            _ => return None,
        };
    }
    text.get(..end)
}

/// The text after the first match of a segment.
fn after_first_match<'a>(segment: &[u8], text: &'a str, steps: &StepBudget) -> Option<&'a str> {
    let Ok(literal) = str::from_utf8(segment) else {
        // The segment has a `?`, so each position is tried.
        let mut positions = text.char_indices().take_while(|_| !steps.is_exhausted());
        return positions.find_map(|(at, _)| strip_start(segment, &text[at..], steps));
    };
    let rest = text.split_once(literal).map(|(_, rest)| rest);
    steps.charge_bytes(text.len() - rest.map_or(0, str::len));
    rest
}

#[cfg(test)]
mod tests {
    use super::*;

    fn matches_naively(pattern: &[char], text: &[char]) -> bool {
        match (pattern, text) {
            (['*', rest @ ..], _) => (0..=text.len()).any(|at| matches_naively(rest, &text[at..])),
            ([wanted, pattern @ ..], [found, text @ ..]) => {
                (*wanted == '?' || wanted == found) && matches_naively(pattern, text)
            }
            _ => pattern.is_empty() && text.is_empty(),
        }
    }

    /// All texts of up to `length` characters.
    fn all_texts(alphabet: &str, length: usize) -> Vec<Vec<char>> {
        let mut texts = vec![Vec::new()];
        if length > 0 {
            for shorter in all_texts(alphabet, length - 1) {
                texts.extend(alphabet.chars().map(|last| [&shorter[..], &[last]].concat()));
            }
        }
        texts
    }

    #[test]
    fn wildcards_match_as_defined() {
        // The two accented letters share their first byte.
        let texts = all_texts("aéè", 4);
        for pattern in all_texts("aé*?", 5) {
            for text in &texts {
                let is_match = matches(&String::from_iter(&pattern), &String::from_iter(text));
                assert_eq!(is_match, matches_naively(&pattern, text), "{pattern:?} {text:?}");
            }
        }
    }

    #[test]
    fn matching_stops_when_the_budget_is_exhausted() {
        let pattern = encode(&format!("*{}b*", "?".repeat(500)));
        let steps = StepBudget::new(1000);
        assert!(!matches_encoded(&pattern, &format!("{}b", "a".repeat(1000)), &steps));
        assert!(steps.is_exhausted() && steps.used() < 1100);
    }
}
