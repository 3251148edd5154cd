//! The incident in which both sites lose more disks than their parity covers.

use super::{
    BUCKET, DiskLoss,
    Site::{self, A, B},
    data::{StoredVersions, unreadable},
    operator::{Operator, Order, Outcome, retry},
    writer::Write,
};
use crate::{
    invariant::{
        Invariant,
        healed::{self, Damage},
        true_verdict::{self, KnownLosses, Verdict},
    },
    run::RunPhase,
    workload::ACCOUNT,
};
use futures::future::{join_all, try_join};
use model::{LockMode, ObjectEntry, ReplicationMode, Retention, VersionPosition, Which};
use operator::ClientExt;
use std::{collections::BTreeSet, time::Duration};
use tokio::time::sleep;

/// How long `cairn cluster lost` waits for a new census.
const CENSUS_TIMEOUT: Duration = Duration::from_secs(10);

/// The pause between two looks at the disks, each of which decodes all versions.
const DISK_POLL: Duration = Duration::from_secs(1);

/// The number of comparisons that may be needed, because broken connections outlast the faults.
const READING_ATTEMPTS: usize = 3;

/// The number of multipart uploads before the loss. Small objects share one pack, which most losses would miss.
const EXTRA_UPLOADS: usize = 4;

impl Operator {
    /// Fills the bucket, loses disks at both sites at once, and lets clients go on under faults while the sites heal.
    pub(super) async fn lose_disks(&mut self) -> Outcome {
        self.fill().await?;
        let losses = Site::BOTH.map(|_| DiskLoss::ALL[self.below(DiskLoss::ALL.len())]);
        let before = self.stored_at_both();
        self.order(Order::LoseDisks(losses)).await;
        let damage = Damage { before, after: self.stored_at_both() };
        if damage.blocks_a_name() {
            // The steps below wait for an empty queue.
            self.observer.count("seeds ended by a loss without a hash at both sites");
            return self.judge_comparison(true, &KnownLosses::default()).await.map(drop);
        }
        self.order(Order::Hook(RunPhase::DisksLost)).await;
        // These would derive new data from lost data.
        self.writes.retain(|write| !matches!(write, Write::Link | Write::Append | Write::Truncate));
        let react = async {
            try_join(self.notice(A, losses[0]), self.notice(B, losses[1])).await?;
            if self.one_in(2) {
                // A metadata node that restarts must find its losses again, so none counts as known.
                self.judge_comparison(self.one_in(2), &KnownLosses::default()).await?;
            }
            Outcome::Ok(())
        };
        self.during_load(A, react).await?;
        self.settle(A).await?;

        let known = try_join(self.known_losses(A, losses[0]), self.known_losses(B, losses[1]));
        let known = KnownLosses::from(known.await?);
        if self.one_in(2) {
            self.await_healing(&damage, &known).await;
        }
        self.link.set_faulty(self.options.enabled_faults.network && self.one_in(2));
        self.judge_comparison(false, &known).await?;
        self.link.set_faulty(false);
        let lost = self.heal_by_reading(&damage, &known).await?;
        self.count_outcomes(&damage);
        self.prove_equal(A, ReplicationMode::Mirror, &lost).await
    }

    /// Writes and locks versions, and waits until all of them are in chunks at both sites.
    async fn fill(&self) -> Outcome {
        self.write(A, self.options.operations, 0).await;
        for _ in 0..EXTRA_UPLOADS {
            // An upload whose first part is empty fails.
            self.at(A).add(Write::Multipart).await.ok();
        }
        let state = self.state(A);
        let until = state.time / 1_000_000 + 3600;
        let retention = Some(Retention { mode: LockMode::Compliance, until });
        let is_chosen = |entry: &&ObjectEntry| entry.delete_at.is_none() && self.one_in(2);
        let lock = |entry: &ObjectEntry| {
            let lock = self.at(A).bucket.lock_object(&entry.name);
            lock.which(Which::Number(entry.version)).retention(retention).into_future()
        };
        if self.writes.contains(&Write::Retain) {
            join_all(state.entries.iter().filter(is_chosen).map(lock)).await;
        }
        self.settle(A).await?;
        self.until("the packs", A, |source, target| source.data.is_packed && target.data.is_packed)
            .await
    }

    fn stored_at_both(&self) -> [StoredVersions; 2] {
        Site::BOTH.map(|site| self.stored(site))
    }

    /// Marks dead volumes out, or has a repair check some versions.
    async fn notice(&self, site: Site, loss: DiskLoss) -> Outcome {
        let client = &self.at(site).client;
        match loss {
            DiskLoss::MarkedOut => {
                let cluster = client.cluster();
                for volume in self.observer_at(site).lost_volumes() {
                    retry("marking a volume out", || cluster.rebuild_volume(volume, true)).await?;
                }
            }
            DiskLoss::CorruptedAndChecked => {
                let account = ACCOUNT.parse()?;
                let bucket = BUCKET.parse()?;
                let repair = |entry: &ObjectEntry| {
                    let repair = client.repair_object(&account, &bucket, &entry.name);
                    repair.version(entry.version).into_future()
                };
                let entries = self.state(site).entries;
                join_all(entries.iter().step_by(1 + self.below(2)).map(repair)).await;
            }
            DiskLoss::Dead | DiskLoss::Corrupted => {}
        }
        Ok(())
    }

    /// The versions that `cairn cluster lost` lists, or must list because their volumes are marked out.
    async fn known_losses(&self, site: Site, loss: DiskLoss) -> Outcome<BTreeSet<VersionPosition>> {
        let cluster = self.at(site).client.cluster();
        let mut known = BTreeSet::new();
        if loss == DiskLoss::MarkedOut {
            let census = || async {
                let survey = cluster.count(CENSUS_TIMEOUT).await;
                survey.is_ok_and(|survey| survey.is_counted()).then_some(()).ok_or(())
            };
            retry("the census", census).await?;
            known.extend(unreadable(&self.stored(site)).cloned());
        }
        let list = || try_join(cluster.lost_objects(), cluster.unreadable_objects());
        let (by_repair, by_census) = retry("the list of lost objects", list).await?;
        for lost in by_repair.into_iter().chain(by_census) {
            known.insert(VersionPosition { name: lost.object, version: lost.version });
        }
        Ok(known)
    }

    /// Waits until the known losses have healed without a request.
    async fn await_healing(&self, damage: &Damage, known: &KnownLosses) {
        let is_known = |site: Site, at: &VersionPosition| known[site as usize].contains(at);
        let poll = || async {
            let Some(fault) = healed::check(damage, &self.stored_at_both(), is_known) else {
                return Ok(());
            };
            sleep(DISK_POLL).await;
            Err(fault)
        };
        let outcome = retry("healing without a request", poll).await;
        self.observer.report(Invariant::Healed, outcome.err().map(|error| error.to_string()));
    }

    /// Runs a comparison, and checks its verdict against the disks.
    async fn judge_comparison(&self, reads_data: bool, known: &KnownLosses) -> Outcome<Verdict> {
        let bugs = self.options.bugs;
        let mut verdict = self.compare(A, reads_data && !bugs.skips_reading).await?;
        verdict.has_read_data |= reads_data && bugs.skips_reading;
        verdict.is_equal |= bugs.ignores_differences;
        let fault = true_verdict::check(&verdict, known, &self.stored_at_both());
        self.observer.report(Invariant::TrueVerdict, fault);
        let word = if verdict.is_equal { "EQUAL" } else { "differences" };
        let data = if verdict.has_read_data { "with" } else { "without" };
        self.observer.count(&format!("after a loss: {word} {data} data"));
        Ok(verdict)
    }

    /// Has a comparison read all data. It must heal what it can, and name the rest. Returns that rest.
    async fn heal_by_reading(
        &self,
        damage: &Damage,
        known: &KnownLosses,
    ) -> Outcome<BTreeSet<VersionPosition>> {
        let mut attempt = 1;
        loop {
            self.settle(A).await?;
            let verdict = self.judge_comparison(true, known).await?;
            let stored = self.stored_at_both();
            let fault = healed::check(damage, &stored, |_, _| true);
            let lost = BTreeSet::from_iter(stored.iter().flat_map(unreadable).cloned());
            let names = BTreeSet::from_iter(lost.iter().map(|at| &at.name));
            let is_exact = names == BTreeSet::from_iter(&verdict.comparison.names);
            if fault.is_none() && is_exact {
                return Ok(lost);
            }
            if attempt == READING_ATTEMPTS {
                self.observer.report(Invariant::Healed, fault);
                return Err(format!("{lost:?} are lost, but verify gives {verdict:?}").into());
            }
            attempt += 1;
        }
    }

    /// Counts the kinds of versions that were healed or stay lost, to show coverage.
    fn count_outcomes(&self, damage: &Damage) {
        for site in Site::BOTH {
            for (at, version) in self.stored(site) {
                if !damage.has_lost(site, &at) {
                    continue;
                }
                if version.bytes.is_none() {
                    self.observer.count("versions lost at both sites");
                    continue;
                }
                self.observer.count(&format!("versions healed at site {site:?}"));
                let shape = &damage.after[site as usize][&at].shape;
                let retention = shape.entry.lock.retention;
                let kinds = [
                    ("packed", shape.is_packed),
                    ("multipart", shape.entry.parts.is_some()),
                    ("appended", shape.entry.hash.is_none() && shape.entry.parts.is_none()),
                    ("encrypted", shape.is_encrypted),
                    ("locked", retention.is_some_and(|it| it.mode == LockMode::Compliance)),
                ];
                for (kind, _) in kinds.into_iter().filter(|(_, applies)| *applies) {
                    self.observer.count(&format!("versions healed: {kind}"));
                }
            }
        }
    }
}
