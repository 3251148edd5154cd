//! Months of a cluster's life. In each a disk dies, a bit flips, garbage appears, and clients work
//! under faults; in every second one a volume is drained, and in every sixth a metadata node dies and is replaced. Nobody orders a repair.

use super::{Flag, Life, OPERATOR, SETTLE};
use crate::invariant::{Invariant, census, tidy};
use chunk::files::Paths;
use model::{ChunkName, VolumeId};
use parking_lot::Mutex;
use std::sync::Arc;

impl Life<'_, '_> {
    pub(super) fn age(&mut self) -> Result<(), String> {
        let seed = self.rng.clone();
        self.operate("periods", |worker| async move { worker.shorten_periods().await })?;
        for month in 1..=self.options.months {
            (self.month, self.rng) = (month, seed.fork(&format!("month {month}")));
            self.cluster.site.observer.note(format_args!("month {month} begins"));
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
                census::check(&self.cluster.counting(), &self.cluster.site.observer)
            {
                self.cluster.site.observer.violated(Invariant::Converges, fault);
            }
        }
        self.finish()
    }

    /// Has the operator do something, and waits for its end.
    pub(super) fn operate<F>(
        &mut self,
        task: &str,
        work: impl FnOnce(crate::workload::Worker) -> F,
    ) -> Result<(), String>
    where
        F: Future<Output = Result<(), client::Error>> + 'static,
    {
        let (done, name) = (Flag::default(), format!("{OPERATOR}-{}", self.cluster.clients.len()));
        self.client(&name, &done, work)?;
        self.until(task, SETTLE, &mut None, |_| *done.lock() == 1)
    }

    pub(super) fn drain(&mut self) -> Result<Option<VolumeId>, String> {
        let Some(&(volume, _)) = self.rng.pick(&self.cluster.site.observer.named()) else {
            return Ok(None);
        };
        self.cluster.site.observer.count("volumes drained");
        self.operate("a drain", |worker| async move { worker.drain_volume(volume).await })?;
        Ok(Some(volume))
    }

    /// A new disk takes its place, and the machine's other one gets a chunk without an owner.
    fn kill_a_disk(&mut self, drained: Option<VolumeId>) {
        let Some(machine) = self.rng.pick(&self.cluster.chunk_servers()).cloned() else { return };
        let (observer, name) = (self.cluster.site.observer.clone(), machine.name());
        let mut roots = machine.volumes();
        let lost = roots.remove(self.rng.below(2) as usize);
        self.cluster.crash(name, true);
        let id = observer.lose_volume(name, &lost);
        observer.note(format_args!("{name} loses {}, volume {id:?}", lost.display()));
        observer.count(if id == drained { "volumes lost in a drain" } else { "volumes lost" });
        machine.replace_volume(&lost, &observer);

        let (disk, paths) = (machine.platter().boot(), Paths::new(&roots[0], Paths::DIGITS));
        let mut stray = ChunkName {
            blob: model::BlobId::NONE,
            metachunk: 0,
            position: 0,
            write: model::WriteId(1),
        };
        self.rng.fill(&mut stray.blob.0);
        if disk::replace_file(&disk, &paths.chunk(&stray), b"no chunk").is_ok() {
            observer.count("strays");
        }
        self.cluster.start(name);
    }

    fn flip_a_bit(&mut self) {
        let observer = self.cluster.site.observer.clone();
        let Some(&(volume, chunk)) = self.rng.pick(&observer.named()) else { return };
        if observer.whereabouts(volume, &chunk).is_some_and(|(platter, file)| platter.flip(&file)) {
            observer.note(format_args!("flip a bit of {chunk} on volume {volume}"));
            observer.count("bits flipped");
        }
    }

    /// Waits until the workers have looked at everything and mended it. A drained volume then returns.
    pub(super) fn settle(&mut self, drained: Option<VolumeId>) -> Result<(), String> {
        let (machines, observer) = (self.cluster.counting(), self.cluster.site.observer.clone());
        let untidy = Arc::new(Mutex::new(String::new()));
        let told = untidy.clone();
        let check = move |survey: &client::Survey, since| {
            let fault = tidy::check(survey, since, &machines, &observer);
            fault.map(|fault| *told.lock() = fault).is_none()
        };
        let settled =
            self.operate("order", |worker| async move { worker.await_order(drained, check).await });
        settled.map_err(|error| format!("{error}: {}", untidy.lock()))
    }
}
