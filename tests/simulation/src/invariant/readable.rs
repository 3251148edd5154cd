//! 1. An acknowledged version is readable, byte for byte.
//!
//! Once faults have stopped and all machines are running, each object is read. No read may fail. The read must return
//! the last acknowledged put, unless a possible change overlapped with that put or followed it. In a versioned
//! container, every acknowledged version must exist, unless versions were removed.

use crate::history::{Action, Operation, Outcome};

/// Checks the history of one object.
pub fn check(operations: &[Operation]) -> Option<String> {
    let last: Vec<_> =
        operations.iter().filter(|o| o.is_final_read && o.action.is_read()).collect();
    let removes = |o: &Operation| {
        matches!(o.action, Action::Remove(_) | Action::Purge(_) | Action::Expire(..))
            && o.outcome != Outcome::Rejected
    };
    let keeps_all = !operations.iter().any(removes);
    for read in &last {
        if matches!(read.outcome, Outcome::Rejected | Outcome::Unknown) {
            return Some(format!("the object is unreadable after all faults have stopped: {read}"));
        }
        let reads_a_version = matches!(read.action, Action::ReadVersion(_));
        if keeps_all && reads_a_version && read.outcome == Outcome::Missing {
            return Some(format!("a version is missing although no client removed it: {read}"));
        }
    }
    let put = last_change(operations)?;
    let Action::Put(content) = put.action else { return None };
    let differs =
        |o: &&&Operation| o.action == Action::Read && o.outcome != Outcome::Found(content);
    let lost = last.iter().find(differs)?;
    Some(format!("the final read differs from the acknowledged write:\n  {put}\n  {lost}"))
}

/// The acknowledged change after which nothing can have changed the object.
fn last_change(operations: &[Operation]) -> Option<&Operation> {
    let changes = || {
        let changed = |o: &&Operation| match o.outcome {
            Outcome::Done | Outcome::Unknown => {
                !o.action.is_read() && !matches!(o.action, Action::Purge(_))
            }
            _ => false,
        };
        operations.iter().filter(changed)
    };
    let last = changes().filter(|o| o.outcome == Outcome::Done).max_by_key(|o| o.invoked)?;
    let is_last_for_certain = changes().all(|o| std::ptr::eq(o, last) || o.returned < last.invoked);
    is_last_for_certain.then_some(last)
}
