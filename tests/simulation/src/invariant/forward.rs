//! 27. A replica follows the order of its source's changes.
//!
//! Checked across every log entry of a replica. Each version, and each object's choice of the visible version, passes
//! through a subsequence of its states at the source. The states of a restored source do not count until an operator
//! discards the newer data, so such a source must change nothing at the replica.

use crate::sites::bucket::{BucketState, ObjectState, Timeline};
use model::{ObjectName, Version};
use std::collections::BTreeMap;

/// The checker. For each version, and with `None` for the visible one, it has the earliest position in the source's
/// timeline that explains the replica's changes so far.
#[derive(Default)]
pub struct Positions(BTreeMap<(ObjectName, Option<Version>), usize>);

impl Positions {
    /// Checks a bucket across a log entry, if it is a replica.
    pub fn check(
        &mut self,
        before: &BucketState,
        after: &BucketState,
        source: &Timeline,
    ) -> Option<String> {
        let identity = after.replica.as_ref()?.identity;
        // A bucket may hold anything when it is accepted or restored.
        let is_new = before.replica.as_ref().is_none_or(|replica| replica.identity != identity);
        if is_new {
            self.0.clear();
        }
        for (name, object) in &after.objects {
            let earlier = if is_new { &ObjectState::default() } else { &before.objects[name] };
            for on in object.differences(earlier) {
                let position = self.0.entry((name.clone(), on)).or_default();
                match source[*position..]
                    .iter()
                    .position(|state| state.1[name].explains(object, on))
                {
                    Some(steps) => *position += steps,
                    None if is_new => {}
                    // The source's null version has arrived before the removal of one that only the replica has.
                    None if earlier.explains(object, on) => {}
                    None => {
                        let (from, to) = (earlier.describe(on), object.describe(on));
                        return Some(format!(
                            "{name} went from {from} to {to} only at the replica"
                        ));
                    }
                }
            }
        }
        None
    }
}
