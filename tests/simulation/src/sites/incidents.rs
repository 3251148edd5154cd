//! The course of each incident. All begin with a rule on a used bucket, and end with a proof of equality.

use super::{
    BUCKET, Incident, NAMES,
    Site::{self, A, B},
    operator::{Operator, Order, Outcome, retry},
    writer::{ADDING, CHANGING, LOCKING, Write},
};
use crate::{
    invariant::{Invariant, caught_up},
    run::RunPhase,
    workload::ACCOUNT,
};
use client::SyncData;
use futures::future::{join, try_join};
use model::{
    ContainerLock, CurrentVersion, ObjectName, PauseReason,
    ReplicationMode::{self, Mirror},
    Version, VersionAttributes, Versioning,
};
use std::{collections::BTreeSet, time::Duration};

/// The longest pause of a client between two writes.
const WRITE_PAUSE_MILLIS: usize = 700;

impl Operator {
    /// Plays an incident.
    pub async fn play(mut self, incident: Incident) -> Outcome {
        tokio::spawn(self.link.clone().deliver_late_requests());
        self.observer.count(&format!("incident {incident:?}"));
        let mode = if incident == Incident::Copy { ReplicationMode::Copy } else { Mirror };
        self.tracker.lock().follows_data =
            matches!(incident, Incident::LostDisks | Incident::AccountSwitch);
        self.prepare(incident).await?;
        self.order(Order::Hook(RunPhase::Up)).await;
        if incident == Incident::AccountCommands {
            return Box::pin(self.give_any_commands()).await;
        }
        self.write(A, 2, 0).await;
        if incident == Incident::AccountSwitch {
            self.mirror_account().await?;
        } else {
            if mode == Mirror {
                self.accept(B, false).await?;
            }
            self.start(A, mode).await?;
        }
        self.order(Order::Hook(RunPhase::Stored)).await;
        // Otherwise the incident meets the initial comparison.
        if mode == Mirror && !self.one_in(3) {
            self.await_report(0).await?;
        }
        match incident {
            Incident::PlantedDifference => self.plant_difference().await?,
            Incident::Interruption => self.during_load(A, self.interrupt()).await?,
            Incident::Copy => tokio::select! {
                outcome = self.copy() => outcome?,
                outcome = self.resume_copy(), if self.options.has_faults() => outcome?,
            },
            Incident::ReplicaRestored => self.restore(B).await?,
            Incident::ReplicaRolledBack => self.roll_back_replica().await?,
            Incident::SourceRestored => self.restore_source().await?,
            Incident::SourceRolledBack => self.roll_back_source().await?,
            Incident::Failover => self.fail_over().await?,
            Incident::Switch => self.switch().await?,
            Incident::Rewind => self.rewind_and_undo().await?,
            Incident::Renames => Box::pin(self.rename_in_bursts()).await?,
            Incident::LostDisks => return self.lose_disks().await,
            Incident::AccountSwitch | Incident::AccountCommands => self.switch_account().await?,
        }
        let is_reversed = self.state(A).replica.is_some();
        self.prove_equal(if is_reversed { B } else { A }, mode, &BTreeSet::new()).await
    }

    /// Creates the buckets, and chooses the kinds of writes.
    async fn prepare(&mut self, incident: Incident) -> Outcome {
        let mirrors_account =
            matches!(incident, Incident::AccountSwitch | Incident::AccountCommands);
        let loses_disks = incident == Incident::LostDisks;
        // Neither a rewind nor a backup of the metadata brings back deleted data.
        let only_adds = matches!(incident, Incident::Rewind | Incident::SourceRestored)
            || mirrors_account
            || incident == Incident::Failover && self.one_in(2);
        let mode = |keeps| if keeps { Versioning::Unlimited } else { Versioning::OFF };
        let keeps_versions = only_adds || !self.one_in(3);
        let at_target = (!mirrors_account).then(|| mode(self.one_in(2)));
        try_join(self.set_up(A, Some(mode(keeps_versions))), self.set_up(B, at_target)).await?;
        let has_lock = keeps_versions && self.one_in(if loses_disks { 2 } else { 3 });
        let lock = has_lock.then_some(ContainerLock { default: None });
        if keeps_versions && self.one_in(3) {
            self.import(lock).await?;
        } else if let Some(lock) = lock {
            self.at(A).bucket.lock_container(lock).await?;
        }
        // Each seed omits some kinds, so that the others meet more often.
        let mut writes = [ADDING, if only_adds { &[] } else { CHANGING }].concat();
        writes.retain(|write| match write {
            Write::Put => true,
            Write::CustomerKey | Write::Drain if incident == Incident::Copy => false,
            Write::Flush => !loses_disks && self.one_in(4),
            _ => !self.one_in(3),
        });
        writes.extend(LOCKING.iter().filter(|_| lock.is_some() && !only_adds));
        self.writes = writes;
        Ok(())
    }

    /// Waits until the second site knows that it is complete up to a time.
    async fn await_report(&self, time: u64) -> Outcome {
        self.until("a report to the replica", A, |_, target| {
            target.replica.as_ref().is_some_and(|replica| replica.complete_up_to >= Some(time))
        })
        .await
    }

    /// Does something at a random moment while clients write under faults.
    pub(super) async fn during_load<T>(&self, site: Site, task: impl Future<Output = T>) -> T {
        self.order(Order::StartFaults).await;
        let task = async {
            self.idle(3500).await;
            task.await
        };
        join(self.write(site, self.options.operations, WRITE_PAUSE_MILLIS), task).await.1
    }

    /// Writes under faults, with a comparison in between, and lets the target catch up.
    async fn load_and_settle(&self) -> Outcome {
        self.during_load(A, self.replication(A).verify()).await.ok();
        self.settle(A).await
    }

    async fn plant_difference(&self) -> Outcome {
        self.load_and_settle().await?;
        // A periodic comparison could repair the difference before the operator looks.
        if self.link.tuning.compare_every < Duration::from_secs(3600) {
            return Ok(());
        }
        let state = self.state(A);
        let status = state.source.as_ref().ok_or("the rule is gone")?;
        let name: ObjectName = NAMES[self.below(NAMES.len())].parse()?;
        let versions = &state.objects[&name].versions;
        let victim = versions.values().nth(self.below(versions.len()));
        let removes = victim.is_some_and(|facts| facts.data.is_none() || self.one_in(2));
        self.tracker.lock()[B].is_altered = true;
        let plant = || async {
            let replica = self.replication(B);
            let (session, _) =
                replica.open(status.identity, false, status.versioning, None).await?;
            let sync =
                |remove| replica.session(session).sync(&name, remove, CurrentVersion::Unchanged);
            match victim.map(|facts| facts.attributes.clone()) {
                Some(attributes) if removes => sync(vec![attributes.version]).await,
                Some(mut attributes) => {
                    attributes.description.tags.insert("planted".into(), "yes".into());
                    sync(Vec::new()).write(attributes, SyncData::Unchanged).await
                }
                None => {
                    let extra =
                        VersionAttributes { version: Version(state.time), ..Default::default() };
                    sync(Vec::new()).write(extra, SyncData::Source(self.at(B).data().into())).await
                }
            }
        };
        retry("planting a difference", plant).await?;
        if victim.is_some() {
            let fault = caught_up::check_comparison(&self.verify(A).await?, Some(&name));
            let is_unchanged = self.state(A).objects == state.objects;
            self.observer.report(Invariant::CaughtUp, fault.filter(|_| is_unchanged));
        } else {
            let source = self.replication(A);
            retry("verify", || source.verify()).await?;
            self.await_pause(PauseReason::Diverged).await?;
            self.discard_newer_data().await?;
        }
        self.observer.count("planted differences found");
        self.settle(A).await?;
        self.tracker.lock()[B].is_altered = false;
        Ok(())
    }

    async fn interrupt(&self) -> Outcome {
        if self.one_in(2) {
            return self.restart_rule().await;
        }
        self.fill_replica().await
    }

    /// Puts the replica over its quota for a while.
    pub(super) async fn fill_replica(&self) -> Outcome {
        let set_quota =
            |bytes| retry("the quota", move || self.at(B).bucket.update_container().quota(bytes));
        set_quota(Some(200)).await?;
        self.idle(4000).await;
        set_quota(None).await.map(drop)
    }

    async fn restart_rule(&self) -> Outcome {
        let source = self.replication(A);
        retry("stop", || source.stop()).await?;
        self.idle(1500).await;
        self.start(A, Mirror).await
    }

    /// A late request can win at a plain bucket until the next comparison.
    async fn copy(&self) -> Outcome {
        self.load_and_settle().await?;
        let before = self.state(A).objects;
        let (comparison, target) = (self.verify(A).await?, self.state(B).objects);
        let deleted = before.iter().filter(|(_, object)| object.visible().is_none());
        let extra = deleted.filter(|(name, _)| target[*name].visible().is_some()).count() as u64;
        if comparison.differing + extra > 0 {
            self.observer.count("copies that a late request made differ");
        }
        let is_unexplained = comparison.differing + extra > 0 && !self.options.has_faults();
        // An object that the copy wrote itself counts as a difference, and is deleted.
        let is_noticed =
            (comparison.extra..=comparison.extra + comparison.differing).contains(&extra);
        if is_unexplained || !is_noticed && self.state(A).objects == before {
            return Err(format!(
                "the copy has {extra} extra objects, and verify gives {comparison:?}"
            )
            .into());
        }
        Ok(())
    }

    /// A late PUT of a deleted version looks like data that the source has lost, and so can pause a copy.
    async fn resume_copy(&self) -> Outcome {
        loop {
            if self.await_pause(PauseReason::Diverged).await.is_ok() {
                self.observer.count("copies that a late request paused");
                self.discard_newer_data().await?;
            }
        }
    }

    /// Takes a backup of a site under load, and restores it a little later.
    async fn restore(&self, site: Site) -> Outcome {
        let restore = async {
            let backup = self.back_up(site).await?;
            self.idle(3000).await;
            self.order(Order::Restore(site, backup)).await;
            self.finish_recovery(site).await
        };
        self.during_load(A, restore).await
    }

    async fn restore_source(&self) -> Outcome {
        // Only a replica that has met its source can tell that it was restored.
        self.until("a session", A, |source, target| source.is_mirrored_to(target)).await?;
        self.restore(A).await?;
        if self.one_in(3) {
            self.restart_rule().await?;
        }
        self.await_pause(PauseReason::SourceRestored).await?;
        self.keep_either_site().await
    }

    /// Takes images of a site under load, and lets both sites get ahead of them.
    async fn outdate_images(&self, site: Site) -> Outcome {
        self.during_load(A, self.order(Order::TakeImages(site))).await;
        self.order(Order::StopFaults).await;
        let name = NAMES[4].parse()?;
        retry("a PUT", || self.at(A).bucket.put_object(&name, self.at(A).data())).await?;
        self.settle(A).await?;
        self.await_report(self.state(A).time).await
    }

    /// The source must notice and repair the loss without a request for a comparison.
    async fn roll_back_replica(&self) -> Outcome {
        self.outdate_images(B).await?;
        self.order(Order::PowerOff(B)).await;
        self.write(A, 1, 0).await;
        self.until("the end of the session", A, |source, _| {
            source.source.as_ref().is_some_and(|status| status.holder.is_none())
        })
        .await?;
        self.tracker.lock()[B].is_altered = true;
        self.order(Order::RollBack(B)).await;
        self.await_report(self.state(A).time).await?;
        self.tracker.lock()[B].is_altered = false;
        Ok(())
    }

    async fn roll_back_source(&self) -> Outcome {
        self.outdate_images(A).await?;
        self.order(Order::RollBack(A)).await;
        self.write(A, 1, 0).await;
        self.await_pause(PauseReason::Diverged).await?;
        if self.one_in(3) {
            self.restart_rule().await?;
            self.await_pause(PauseReason::Diverged).await?;
        }
        self.keep_either_site().await
    }

    /// Ends the pause of a source that has lost data.
    async fn keep_either_site(&self) -> Outcome {
        if self.one_in(2) {
            return self.discard_newer_data().await;
        }
        self.promote().await?;
        self.accept(A, true).await?;
        self.start(B, Mirror).await
    }

    /// The first site loses power, or keeps taking writes while the second is promoted.
    async fn fail_over(&self) -> Outcome {
        self.until("a session", A, |source, target| source.is_mirrored_to(target)).await?;
        let loses_power = self.one_in(2);
        let take_over = async {
            if loses_power {
                self.order(Order::PowerOff(A)).await;
            }
            let complete_up_to = self.promote().await?;
            let timeline = self.tracker.lock()[A].timeline.clone();
            if self.writes.iter().all(|write| ADDING.contains(write))
                && let Some(moment) = timeline.into_iter().rfind(|it| Some(it.0) <= complete_up_to)
            {
                self.rewind(B, moment).await?;
            }
            self.write(B, 2, 0).await;
            if loses_power {
                self.order(Order::PowerOn(A)).await;
            }
            self.await_pause(PauseReason::Promoted).await
        };
        self.during_load(A, take_over).await?;
        self.accept(A, true).await?;
        self.start(B, Mirror).await?;
        self.write(B, 2, WRITE_PAUSE_MILLIS).await;
        Ok(())
    }

    /// Clients keep writing to the former source, which must reject them.
    async fn switch(&self) -> Outcome {
        let (account, container) = (ACCOUNT.parse()?, BUCKET.parse()?);
        self.settle(A).await?;
        self.at(A).client.freeze_container(&account, &container).await?;
        self.promote().await?;
        self.accept(A, false).await?;
        self.start(B, Mirror).await?;
        self.during_load(B, self.write(A, 3, WRITE_PAUSE_MILLIS)).await;
        Ok(())
    }

    async fn rewind_and_undo(&self) -> Outcome {
        self.write(A, self.options.operations / 2, 0).await;
        let mut timeline = self.tracker.lock()[A].timeline.clone();
        // Imported versions are older than their log entries, so take none of the first moments.
        let time = timeline[(4 + self.below(8)).min(timeline.len() - 1)].0;
        // Several changes can share a log time, and a rewind includes all of them.
        let moment = timeline.swap_remove(timeline.partition_point(|moment| moment.0 <= time) - 1);
        self.order(Order::StartFaults).await;
        self.idle(1500).await;
        let undo = self.rewind(A, moment).await?;
        self.rewind(A, undo).await.map(drop)
    }
}
