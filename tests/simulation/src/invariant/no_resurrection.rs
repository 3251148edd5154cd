//! 2. A deleted or overwritten version never reappears.
//!
//! A read that starts after a delete or overwrite was acknowledged must not return the removed data, meaning data whose
//! writes had all returned before the removal started. Removing a single version legitimately exposes the previous one,
//! so invariant 7 covers those histories.

use crate::history::{Action, Operation, Outcome};

/// Checks the history of one object.
pub fn check(operations: &[Operation]) -> Option<String> {
    let uncovers =
        |o: &Operation| matches!(o.action, Action::Remove(_)) && o.outcome != Outcome::Rejected;
    if operations.iter().any(uncovers) {
        return None;
    }
    for read in operations {
        let (Action::Read, Outcome::Found(content)) = (read.action, read.outcome) else { continue };
        let writes = [Action::Put(content), Action::Append(content)];
        let puts = operations
            .iter()
            .filter(|o| writes.contains(&o.action) && !matches!(o.outcome, Outcome::Rejected));
        let puts: Vec<_> = puts.collect();
        let removal = operations.iter().find(|o| {
            o.outcome == Outcome::Done
                && matches!(o.action, Action::Put(_) | Action::Delete(_))
                && o.action != Action::Put(content)
                && o.returned < read.invoked
                && !puts.is_empty()
                && puts.iter().all(|put| put.outcome == Outcome::Done && put.returned < o.invoked)
        });
        if let Some(removal) = removal {
            return Some(format!("removed data reappeared:\n  {}\n  {removal}\n  {read}", puts[0]));
        }
    }
    None
}
