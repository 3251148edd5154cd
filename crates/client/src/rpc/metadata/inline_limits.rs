//! The size of the contents that each partition takes as bytes, and its log time.

use super::{Metadata, Route};
use model::{MAX_SMALL_BYTES, PartitionId};
use proto::v1;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

/// How long the limit that a leader told counts in place of the map's.
const LIMIT_LASTS: Duration = Duration::from_secs(5);

/// A partition's terms for small contents at one moment.
#[derive(Clone, Copy, Default)]
pub(crate) struct Intake {
    /// The largest content; 0 if the partition takes none.
    pub(crate) limit: u64,
    /// In microseconds since 1970. A leader answers a wrong one with its own.
    pub(crate) log_time: u64,
}

impl Intake {
    pub(crate) fn takes(&self, size: u64) -> bool {
        self.limit > 0 && size <= self.limit
    }
}

/// The terms as servers last told them.
#[derive(Default)]
pub(super) struct Intakes {
    pub(super) limit_of_map: u64,
    told: BTreeMap<PartitionId, (Intake, Instant)>,
}

impl Metadata {
    /// The terms of a partition now. Before the first map it takes nothing.
    pub(crate) fn intake(&self, route: Route) -> Intake {
        let Some(map) = self.known_map() else { return Intake::default() };
        let intakes = &self.map.lock().intakes;
        let (limit, log_time) = match intakes.told.get(&route.partition(&map)) {
            None => (intakes.limit_of_map, self.time.now().unwrap_or(1)),
            Some((told, at)) => {
                let age = at.elapsed();
                let limit = if age < LIMIT_LASTS { told.limit } else { intakes.limit_of_map };
                (limit, told.log_time.saturating_add(age.as_micros() as u64))
            }
        };
        Intake { limit: limit.min(MAX_SMALL_BYTES), log_time }
    }

    pub(crate) fn note_intake(&self, route: Route, answer: &v1::SmallResponse) {
        let Some(map) = self.known_map() else { return };
        let told = Intake { limit: answer.small_bytes.into(), log_time: answer.log_time };
        self.map.lock().intakes.told.insert(route.partition(&map), (told, Instant::now()));
    }
}
