//! The health scenario: chunks are silently removed or corrupted, while a client reads and an operator queries health.
//!
//! In half of the seeds machines also crash, or a volume is lost. In a third, repairs are paused, so that losses
//! persist.

use super::{DoneCounter, FINISH_TIMEOUT, ScenarioRunner, WATCHER};
use crate::{
    faults::FaultSet,
    invariant::health_tolerance::{Chunk, REPORTED_WITHIN},
};
use futures::future::join3;
use std::time::Duration;

/// How long readers have to discover the last loss.
const DISCOVERY_TIME: Duration = Duration::from_secs(1);

impl ScenarioRunner<'_, '_> {
    pub(super) fn lose_chunks(&mut self) -> Result<(), String> {
        let observer = self.cluster.context.observer.clone();
        let FaultSet { losses, crashes, .. } = self.options.enabled_faults;
        let (pauses_repairs, crashes) =
            (self.rng.one_in(3), crashes && (!losses || self.rng.one_in(2)));
        self.run_operator_task("the objects to be stored", |worker| async move {
            worker.fill().await;
            if pauses_repairs { worker.pause_repairs(true).await } else { Ok(()) }
        })?;
        observer.set_fault_free(true);
        let (stop_flag, done) = (DoneCounter::default(), DoneCounter::default());
        let (watcher_stop_flag, watcher_observer) = (stop_flag.clone(), observer.clone());
        self.spawn_client(WATCHER, &done, |worker| async move {
            let is_over = || *watcher_stop_flag.lock() > 0;
            let census_queries = worker.watch_health(true, 100..900, is_over);
            let console_queries = worker
                .watch_health(false, 200..1000, || is_over() || !watcher_observer.is_fault_free());
            join3(worker.read_repeatedly(is_over), census_queries, console_queries).await;
            Ok(())
        })?;
        let mut crashed_machine = None;
        for _ in 0..self.rng.within(2..u64::from(self.options.operations) + 1) {
            if losses {
                self.lose_some_chunks();
            }
            let pause = Duration::from_millis(self.rng.within(100..1500));
            self.run_for(pause, None)?;
            if crashes && self.rng.one_in(2) {
                match crashed_machine.take() {
                    Some(machine) => self.switch_on(machine),
                    None => crashed_machine = self.switch_off(),
                }
            }
        }
        self.run_for(DISCOVERY_TIME + REPORTED_WITHIN, None)?;
        *stop_flag.lock() = 1;
        crashed_machine.into_iter().for_each(|machine| self.switch_on(machine));
        self.run_until("the last health report", FINISH_TIMEOUT, &mut None, |_| *done.lock() == 1)?;
        if pauses_repairs {
            self.run_operator_task("repairs", |worker| async move {
                worker.pause_repairs(false).await
            })?;
        }
        self.finish()
    }

    /// Makes one volume lose one, several or all of its chunks, as far as their metachunks tolerate it.
    fn lose_some_chunks(&mut self) {
        let observer = self.cluster.context.observer.clone();
        let Some(&(volume, first)) = self.rng.pick(&observer.referenced_chunks()) else { return };
        let (quarters_lost, halves_flipped) =
            ([0, 2, 2, 4][self.rng.below(4) as usize], self.rng.below(3));
        for chunk @ (_, name) in self.chunks_on(|id| id == volume) {
            if (name != first && self.rng.below(4) >= quarters_lost) || !observer.can_lose(&[chunk])
            {
                continue;
            }
            let Some((device, file)) = observer.locate_chunk(volume, &name) else { continue };
            let (event, happened) = match self.rng.below(2) < halves_flipped {
                true => ("bits flipped", device.flip_bit(&file)),
                false => ("chunks removed", device.remove_silently(&file)),
            };
            if happened {
                observer.note(format_args!("volume {volume} loses {name}"));
                observer.count(event);
            }
        }
    }

    fn chunks_on(&self, is_volume: impl Fn(model::VolumeId) -> bool) -> Vec<Chunk> {
        self.cluster
            .context
            .observer
            .referenced_chunks()
            .into_iter()
            .filter(|chunk| is_volume(chunk.0))
            .collect()
    }

    /// Crashes a machine. A chunk server may also lose a volume. With several metadata nodes, some then miss a census
    /// request while others respond.
    fn switch_off(&mut self) -> Option<String> {
        let observer = self.cluster.context.observer.clone();
        let machine = self.rng.pick(&self.cluster.machines)?.clone();
        observer.set_fault_free(false);
        self.cluster.crash(machine.name(), self.rng.one_in(2));
        observer.record_power_switch(machine.name(), false);
        observer.count("machines crashed");
        if self.cluster.metas().len() > 1 {
            self.cluster.context.request_dropper.set(Some(self.rng.fork("drops")));
        }
        if let Some(root) = self.rng.pick(&machine.volumes()).cloned()
            && self.rng.one_in(3)
            && let Some(volume) = observer.volume_at(machine.name(), &root)
            && observer.can_lose(&self.chunks_on(|id| id == volume))
        {
            observer.lose_volume(machine.name(), &root);
            observer.note(format_args!("{} loses volume {volume}", machine.name()));
            observer.count("volumes lost");
            machine.replace_volume(&root, &observer);
        }
        Some(machine.name().to_owned())
    }

    fn switch_on(&mut self, machine: String) {
        self.cluster.context.request_dropper.set(None);
        self.cluster.context.observer.record_power_switch(&machine, true);
        self.cluster.start(&machine);
    }
}
