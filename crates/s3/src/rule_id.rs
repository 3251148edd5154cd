//! The ids of the rules for lifecycle and notifications.

use crate::{Code, Result};
use std::collections::BTreeSet;

const MOST_CHARACTERS: usize = 255;

/// Refuses ids that are too long or repeated, and gives each rule without an id one.
pub(crate) fn settle<'a>(ids: impl Iterator<Item = &'a mut String>) -> Result<()> {
    let (missing, given): (Vec<_>, Vec<_>) = ids.partition(|id| id.is_empty());
    let mut taken = BTreeSet::new();
    for id in &given {
        if id.chars().count() > MOST_CHARACTERS {
            let text = format!("The id of a rule has at most {MOST_CHARACTERS} characters.");
            return Err(Code::InvalidArgument.because(text));
        }
        if !taken.insert(id.as_str()) {
            let text = format!("Two rules have the id \"{id}\". Give each its own.");
            return Err(Code::InvalidArgument.because(text));
        }
    }
    let free = (1..).map(|n| format!("rule-{n}")).filter(|id| !taken.contains(id.as_str()));
    for (id, free) in missing.into_iter().zip(free) {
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
        settle(ids.iter_mut()).unwrap();
        assert_eq!(ids, ["rule-2", "rule-1", "rule-3"]);
        assert!(settle(["a", "a"].map(String::from).iter_mut()).is_err());
        assert!(settle(["a".repeat(256)].iter_mut()).is_err());
    }
}
