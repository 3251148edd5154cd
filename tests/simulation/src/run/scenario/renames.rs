//! The scenario of renames: under faults, clients race for a few names of one bucket.

use super::{DoneCounter, FINISH_TIMEOUT, ScenarioRunner};
use crate::{
    invariant::{Invariant, atomic_renames},
    run::Options,
    workload::{VERSIONED, renames::RenameRace},
};
use std::{sync::Arc, time::Duration};

/// The client that reads the names after faults have stopped.
const READER: &str = "reader";

impl ScenarioRunner<'_, '_> {
    pub(super) fn race_renames(&mut self) -> Result<(), String> {
        let Options { clients, operations, .. } = *self.options;
        let container = if self.rng.one_in(3) { VERSIONED } else { "coded" };
        let (race, done) = (Arc::new(RenameRace::new(container)), DoneCounter::default());
        for number in 0..clients {
            let race = race.clone();
            self.spawn_client(&format!("client-{number}"), &done, |worker| async move {
                worker.race_renames(&race, operations).await;
                Ok(())
            })?;
        }
        self.inject_faults(Duration::from_millis(u64::from(operations) * 600), &done, clients)?;
        let shared = race.clone();
        self.spawn_client(READER, &done, |worker| async move {
            worker.read_all_renamed(&shared).await;
            Ok(())
        })?;
        self.run_until("the last read", FINISH_TIMEOUT, &mut None, |_| *done.lock() > clients)?;
        let fault = atomic_renames::check(&race.requests());
        self.cluster.context.observer.report(Invariant::AtomicRenames, fault);
        self.finish()
    }
}
