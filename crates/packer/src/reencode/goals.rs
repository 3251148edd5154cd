//! Walks the chunk maps once for each margin at which the census found data to rewrite, the lowest margin first.

use super::jobs::{JobBatches, ReencodeJobs};
use meta::packs::{ChunkMapCursor, PartitionHandle, ReencodeItem};
use model::{Error, Goal};
use std::{collections::VecDeque, mem::take, sync::atomic::Ordering, time::Duration};
use tokio::time::Instant;

/// The pause before walks are repeated for failed items that were too many to remember.
const OVERFLOW_PAUSE: Duration = Duration::from_secs(600);

#[derive(Default)]
pub(super) struct GoalWalk {
    goals: Vec<Goal>,
    /// The start time of the census that the walks follow.
    census: Option<u64>,
    /// The margins of the current walk and the remaining ones.
    margins: VecDeque<i32>,
    cursor: ChunkMapCursor,
    batches: JobBatches,
    /// The jobs of the last page.
    ready: VecDeque<Vec<ReencodeItem>>,
    repeat_at: Option<Instant>,
}

impl GoalWalk {
    pub(super) fn is_idle(&self) -> bool {
        self.margins.is_empty() && self.ready.is_empty()
    }

    /// Plans walks if the goals have changed, or if the last walks have ended and there is a new census.
    pub(super) fn update(
        &mut self,
        partition: &PartitionHandle,
        goals: Vec<Goal>,
        jobs: &mut ReencodeJobs,
    ) {
        if self.goals != goals {
            *self = Self { goals, ..Self::default() };
        }
        if self.goals.is_empty() || !self.is_idle() {
            return;
        }
        if jobs.count(&None) == 0 && jobs.goal_progressed.swap(false, Ordering::Relaxed) {
            partition.note_conversion();
        }
        if take(&mut jobs.goal_overflowed) {
            self.repeat_at = Some(Instant::now() + OVERFLOW_PAUSE);
        }
        if let Some((began, margins)) = partition.outdated_margins()
            && (self.census != Some(began) || self.repeat_at.is_some_and(|at| at <= Instant::now()))
        {
            (self.census, self.margins, self.repeat_at) = (Some(began), margins.into(), None);
        }
    }

    /// Starts jobs, and reads the next page once all have started. Returns whether it read one.
    pub(super) async fn advance(
        &mut self,
        partition: &PartitionHandle,
        jobs: &mut ReencodeJobs,
    ) -> Result<bool, Error> {
        while jobs.has_room(&None)
            && let Some(items) = self.ready.pop_front()
        {
            jobs.start(&None, items);
        }
        let Some(&margin) = self.margins.front().filter(|_| self.ready.is_empty()) else {
            return Ok(false);
        };
        // The last walk takes everything, because repairs and moves raise margins.
        let margin = if self.margins.len() == 1 { i32::MAX } else { margin };
        let (found, next) = partition.outdated_data(self.cursor.clone(), margin).await?;
        for (data, target) in found {
            self.ready.push_back(self.batches.add(ReencodeItem { data, request: None }, target));
        }
        if next.is_none() {
            self.margins.pop_front();
            self.ready.extend(std::iter::from_fn(|| self.batches.pop()));
        }
        self.cursor = next.unwrap_or_default();
        Ok(true)
    }
}
