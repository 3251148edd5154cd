//! The long-running scenario. Each month a disk dies, a bit flips, a stray file appears, and clients work under faults.
//! Every second month a volume is drained, and every sixth a metadata node dies and is replaced. No operator requests a
//! repair.

use super::{DoneCounter, OPERATOR, SETTLE_TIMEOUT, ScenarioRunner};
use crate::invariant::{Invariant, redundancy, self_healing};
use chunk::files::VolumePaths;
use model::{ChunkName, VolumeId};
use parking_lot::Mutex;
use std::sync::Arc;

impl ScenarioRunner<'_, '_> {
    pub(super) fn run_months(&mut self) -> Result<(), String> {
        let seed = self.rng.clone();
        self.run_operator_task("shorter worker periods", |worker| async move {
            worker.shorten_periods().await
        })?;
        for month in 1..=self.options.months {
            (self.month, self.rng) = (month, seed.fork(&format!("month {month}")));
            self.cluster.context.observer.note(format_args!("month {month} begins"));
            let drained = if month.is_multiple_of(2) { self.drain()? } else { None };
            self.kill_a_disk(drained);
            match month % 6 {
                3 => self.replace_a_node(true)?,
                _ => self.work(None, false)?,
            }
            self.settle(drained)?;
            self.flip_a_bit();
            self.settle(None)?;
            if let Some(fault) =
                redundancy::check(&self.cluster.active_machines(), &self.cluster.context.observer)
            {
                self.cluster.context.observer.report_violation(Invariant::Convergence, fault);
            }
        }
        self.finish()
    }

    /// Runs an operator task, and waits for it to finish.
    pub(super) fn run_operator_task<F>(
        &mut self,
        task: &str,
        work: impl FnOnce(crate::workload::WorkloadClient) -> F,
    ) -> Result<(), String>
    where
        F: Future<Output = Result<(), client::Error>> + 'static,
    {
        let (done, name) =
            (DoneCounter::default(), format!("{OPERATOR}-{}", self.cluster.clients.len()));
        self.spawn_client(&name, &done, work)?;
        self.run_until(task, SETTLE_TIMEOUT, &mut None, |_| *done.lock() == 1)
    }

    pub(super) fn drain(&mut self) -> Result<Option<VolumeId>, String> {
        let Some(&(volume, _)) = self.rng.pick(&self.cluster.context.observer.referenced_chunks())
        else {
            return Ok(None);
        };
        self.cluster.context.observer.count("volumes drained");
        self.run_operator_task(
            "a drain",
            |worker| async move { worker.drain_volume(volume).await },
        )?;
        Ok(Some(volume))
    }

    /// Replaces a random volume with an empty one, and puts an orphan chunk on the machine's other volume.
    fn kill_a_disk(&mut self, drained: Option<VolumeId>) {
        let Some(machine) = self.rng.pick(&self.cluster.chunk_servers()).cloned() else { return };
        let (observer, name) = (self.cluster.context.observer.clone(), machine.name());
        let mut roots = machine.volumes();
        let lost = roots.remove(self.rng.below(2) as usize);
        self.cluster.crash(name, true);
        let id = observer.lose_volume(name, &lost);
        observer.note(format_args!("{name} loses {}, volume {id:?}", lost.display()));
        observer.count(if id == drained { "volumes lost in a drain" } else { "volumes lost" });
        machine.replace_volume(&lost, &observer);

        let (disk, paths) =
            (machine.device().boot(), VolumePaths::new(&roots[0], VolumePaths::DIGITS));
        let mut stray = ChunkName {
            blob: model::BlobId::NONE,
            metachunk: 0,
            position: 0,
            write: model::WriteId(1),
        };
        self.rng.fill(&mut stray.blob.0);
        if disk::replace_file(&disk, &paths.chunk(&stray), b"no chunk").is_ok() {
            observer.count("stray files");
        }
        self.cluster.start(name);
    }

    fn flip_a_bit(&mut self) {
        let observer = self.cluster.context.observer.clone();
        let Some(&(volume, chunk)) = self.rng.pick(&observer.referenced_chunks()) else { return };
        if observer
            .locate_chunk(volume, &chunk)
            .is_some_and(|(device, file)| device.flip_bit(&file))
        {
            observer.note(format_args!("flip a bit of {chunk} on volume {volume}"));
            observer.count("bits flipped");
        }
    }

    /// Waits until the background workers have checked and repaired everything. Then returns a drained volume to
    /// service.
    pub(super) fn settle(&mut self, drained: Option<VolumeId>) -> Result<(), String> {
        let (machines, observer) =
            (self.cluster.active_machines(), self.cluster.context.observer.clone());
        let last_problem = Arc::new(Mutex::new(String::new()));
        let slot = last_problem.clone();
        let check = move |survey: &operator::Survey, since| {
            let fault = self_healing::check(survey, since, &machines, &observer);
            fault.map(|fault| *slot.lock() = fault).is_none()
        };
        let settled = self.run_operator_task("the cluster to heal", |worker| async move {
            worker.await_healing(drained, check).await
        });
        settled.map_err(|error| format!("{error}: {}", last_problem.lock()))
    }
}
