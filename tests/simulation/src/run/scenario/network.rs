//! The network scenario. Clients work in three partitions while links fail, and an account races for its quota. After
//! the usual checks, one fault stays, and a host is stopped if the cluster allows it.

use super::{FINISH_TIMEOUT, ScenarioRunner};
use crate::{
    faults::{FaultSchedule, FaultSet},
    invariant::{Invariant, quota},
};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The manual's time within which health knows of a faulty link.
const DETECTION_TIME: Duration = Duration::from_secs(10);

/// How long after the stop requests may still fail. Leaders are elected meanwhile, because the host does not resign.
const FAILOVER_TIME: Duration = Duration::from_secs(20);

impl ScenarioRunner<'_, '_> {
    pub(super) fn break_links(&mut self) -> Result<(), String> {
        let partitions = self.options.partitions;
        self.run_operator_task("the accounts", |worker| async move {
            worker.create_spread_accounts(partitions).await
        })?;
        if self.options.enabled_faults.losses {
            self.watch_health()?;
        }
        let raced = self.spawn_operator_task(|worker, _| async move {
            worker.race_for_quota(partitions).await
        })?;
        self.work(None, false)?;
        self.run_until("the race for the quota", FINISH_TIMEOUT, &mut None, |_| {
            *raced.lock() == 1
        })?;
        self.finish()?;
        let (before, after) = self.ask_operator("a full quota", async move |worker| {
            worker.fill_quota(partitions).await
        })?;
        self.cluster.context.observer.report(Invariant::Quota, quota::check(before, after));
        self.stop_a_host()
    }

    fn stop_a_host(&mut self) -> Result<(), String> {
        let partitions = self.options.partitions;
        let observer = self.cluster.context.observer.clone();
        let written = self.spawn_operator_task(|worker, _| async move {
            // The fault may fail these writes, or leave them with fewer chunks.
            drop(worker.write_and_read(partitions, "before").await);
            Ok(())
        })?;
        let mut faults =
            FaultSchedule::new(FaultSet::NONE, &[], self.rng.fork("lasting"), self.cluster);
        faults.inject_link_fault(self.cluster, Duration::MAX);
        self.run_for(DETECTION_TIME, None)?;
        self.run_until("the writes", FINISH_TIMEOUT, &mut None, |_| *written.lock() == 1)?;

        let servers =
            self.cluster.active_machines().into_iter().filter(|machine| !machine.is_gateway());
        let hosts: Vec<_> = servers.map(|machine| machine.name().to_owned()).collect();
        let allowed = self.ask_operator("the verdicts", async move |worker| {
            Ok(worker.hosts_that_may_stop(hosts).await)
        })?;
        let Some(host) = self.rng.pick(&allowed).cloned() else {
            observer.count("no host may stop");
            return Ok(());
        };
        observer.count("hosts stopped with consent");
        self.cluster.retire(&host);
        let failure = self.ask_operator("requests without the host", async move |worker| {
            let end = Instant::now() + FAILOVER_TIME;
            loop {
                let is_last_try = Instant::now() >= end;
                let requests = tokio::try_join!(
                    worker.write_and_read(partitions, "after"),
                    worker.read_everything(partitions, "before")
                );
                match requests {
                    Ok(_) => return Ok(None),
                    Err(error) if is_last_try => return Ok(Some(error)),
                    Err(_) => sleep(Duration::from_secs(1)).await,
                }
            }
        })?;
        observer.report(
            Invariant::MayStop,
            failure.map(|error| format!("{host} was allowed to stop, but then: {error}")),
        );
        Ok(())
    }
}
