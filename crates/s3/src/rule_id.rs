//! The IDs of lifecycle and notification rules.

use crate::{Code, Result};
use std::collections::BTreeSet;

const MAX_CHARACTERS: usize = 255;

/// Rejects IDs that are too long or repeated, and generates one for each rule that has none.
pub(crate) fn validate_and_fill<'a>(ids: impl Iterator<Item = &'a mut String>) -> Result<()> {
    let (empty_ids, given_ids): (Vec<_>, Vec<_>) = ids.partition(|id| id.is_empty());
    let mut taken = BTreeSet::new();
    for id in &given_ids {
        if id.chars().count() > MAX_CHARACTERS {
            let text = format!("A rule's ID can have at most {MAX_CHARACTERS} characters.");
            return Err(Code::InvalidArgument.because(text));
        }
        if !taken.insert(id.as_str()) {
            let text = format!("Two rules have the ID \"{id}\". Rule IDs must be unique.");
            return Err(Code::InvalidArgument.because(text));
        }
    }
    let free = (1..).map(|n| format!("rule-{n}")).filter(|id| !taken.contains(id.as_str()));
    for (id, free) in empty_ids.into_iter().zip(free) {
        *id = free;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_rule_gets_an_id_of_its_own() {
        let mut ids = ["", "rule-1", ""].map(String::from);
        validate_and_fill(ids.iter_mut()).unwrap();
        assert_eq!(ids, ["rule-2", "rule-1", "rule-3"]);
        assert!(validate_and_fill(["a", "a"].map(String::from).iter_mut()).is_err());
        assert!(validate_and_fill(["a".repeat(256)].iter_mut()).is_err());
    }
}
