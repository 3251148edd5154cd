//! The times for which a container's versions no longer show its state, because some were deleted permanently.

use serde::{Deserialize, Serialize};
use std::ops::Range;

/// A container's record is read for each request, so it must stay small.
const MAX_PERIODS: usize = 8;

/// Periods of dates, in order and apart from each other. They cover every time at which a removed revision was current.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LostHistory(pub(crate) Vec<Range<u64>>);

impl LostHistory {
    /// Adds a period. If there are too many, the two nearest ones are joined.
    pub(crate) fn add(&mut self, mut new: Range<u64>) {
        if new.is_empty() {
            return;
        }
        let periods = &mut self.0;
        let first = periods.partition_point(|period| period.end < new.start);
        let after = periods.partition_point(|period| period.start <= new.end);
        for touched in periods.drain(first..after) {
            new = new.start.min(touched.start)..new.end.max(touched.end);
        }
        periods.insert(first, new);
        let distance = |index: &usize| periods[*index].start - periods[index - 1].end;
        if periods.len() > MAX_PERIODS
            && let Some(index) = (1..periods.len()).min_by_key(distance)
        {
            let later = periods.remove(index);
            periods[index - 1].end = later.end;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::{prop, prop_assert, prop_assert_eq, proptest};

    proptest! {
        #[test]
        fn no_lost_time_is_forgotten_and_few_periods_stay_exact(
            added in prop::collection::vec((0..200_u64, 0..9_u64), 0..30)
        ) {
            let added = Vec::from_iter(added.iter().map(|(start, length)| *start..start + length));
            let mut lost = LostHistory::default();
            added.iter().for_each(|period| lost.add(period.clone()));
            prop_assert!(lost.0.len() <= MAX_PERIODS);
            prop_assert!(lost.0.is_sorted_by(|a, b| a.end < b.start));
            for time in 0..210 {
                let is_lost = added.iter().any(|period| period.contains(&time));
                if is_lost || added.len() <= MAX_PERIODS {
                    prop_assert_eq!(lost.0.iter().any(|period| period.contains(&time)), is_lost);
                }
            }
        }
    }
}
