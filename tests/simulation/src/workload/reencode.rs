//! Requests for other policies and for redundancy goals, and the operations that race with them.

use super::{
    WorkloadClient, keeps_versions,
    operator::{PAUSE, retry_until_ok},
    parse,
    samples::Sample,
    with_timeout,
};
use crate::{
    invariant::{Invariant, goal_met},
    stage::Stage,
};
use client::{
    Error, ErrorKind, PolicyName, Version,
    admin::{Worker, WorkerChange},
};
use futures::future::{OptionFuture, join_all, join3};
use model::{Failures, Method, Policy};
use operator::{ClientExt, GoalRequest};
use std::time::Duration;
use tokio::time::sleep;

/// The objects whose conversions race with other operations.
const RACED: [&str; 4] = ["coded/object-0", "copied/object-0", "kept/object-0", IN_PARTS];

/// The raced object that is uploaded in parts.
const IN_PARTS: &str = "coded/object-1";

/// A policy whose metachunks end at other offsets than those of the cluster's first policies.
const WIDE: &str = "EC32";

impl WorkloadClient {
    /// Defines a third policy to convert to.
    pub async fn define_wide_policy(&self) -> Result<(), Error> {
        let policy = Policy::new(WIDE, Method::Erasure { data: 3, parity: 2 })?;
        let (cluster, policy) = (self.client.cluster(), Policy { chunk_blocks: 1, ..policy });
        retry_until_ok(|| cluster.set_policy(policy.clone(), false)).await;
        Ok(())
    }

    /// Makes garbage collection run every few seconds.
    pub async fn collect_garbage_often(&self) {
        let cluster = self.client.cluster();
        let change = WorkerChange { period_seconds: Some(Some(3)), ..Default::default() };
        retry_until_ok(|| cluster.set_worker(Worker::Comparison, change)).await;
    }

    pub(super) async fn pause_up_to(&self, millis: u64) {
        sleep(Duration::from_millis(self.below(millis))).await;
    }

    /// Picks a policy that a version does not have, by default the newest.
    fn other_policy(&self, object: &str, version: Option<Version>) -> Result<PolicyName, Error> {
        let mut names = vec!["EC22", "COPIES3", WIDE];
        let key = |version| (object.to_owned(), version);
        let versions = key(Version(0))..=key(version.unwrap_or(Version(u64::MAX)));
        let layouts = self.history.observer().layouts();
        if let Some((_, layout)) = layouts.versions.range(versions).next_back() {
            names.retain(|name| *name != layout.object.entry.policy.as_str());
        }
        Ok(names[self.below(names.len() as u64) as usize].parse()?)
    }

    /// Requests another policy for an object, and returns that policy.
    async fn change_policy(&self, object: &str) -> Result<PolicyName, Error> {
        let ((container, name), policy) = (parse(object), self.other_policy(object, None)?);
        let change = self.client.change_policy(&self.account, &container, &name, policy.clone());
        let result = with_timeout(change.into_future()).await;
        self.history.observer().note(format_args!("change {object} to {policy}: {result:?}"));
        result.map(|_| policy)
    }

    /// Requests one or two conversions of a sample, while perhaps reading and linking it. Returns it and its link.
    pub async fn convert_sample(&self, sample: Sample, has_faults: bool) -> Vec<Sample> {
        self.pause_up_to(1500).await;
        let convert = async {
            let mut policy = sample.policy.clone();
            for _ in 0..1 + self.below(3) / 2 {
                match self.change_policy(&sample.object).await {
                    Ok(new) => policy = policy.and(Some(new)),
                    Err(error) if error.kind() == ErrorKind::Indeterminate => policy = None,
                    Err(_) => {}
                }
                self.pause_up_to(900).await;
            }
            policy
        };
        let read = async {
            self.pause_up_to(600).await;
            if self.below(2) == 0 {
                self.read_sample(&sample, has_faults, async {}).await;
            }
        };
        let link = OptionFuture::from((self.below(5) == 0).then_some(async {
            self.pause_up_to(600).await;
            self.link_sample(&sample).await
        }));
        let (policy, (), link) = join3(convert, read, link).await;
        link.flatten().into_iter().chain([Sample { policy, ..sample }]).collect()
    }

    /// Requests conversions of an object, and follows each with an operation that arrives at about the time of a step.
    pub async fn race(&self, rounds: u32) {
        let object = RACED[self.below(RACED.len() as u64) as usize];
        let is_resizable = object != IN_PARTS && !keeps_versions(object);
        let put = async || match object {
            IN_PARTS => self.put_in_parts(object).await,
            _ => self.put(object).await,
        };
        let mut exists = false;
        for _ in 0..rounds {
            if !std::mem::replace(&mut exists, true) {
                put().await;
            }
            self.change_policy(object).await.ok();
            self.pause_up_to(300).await;
            match self.below(if is_resizable { 13 } else { 7 }) {
                0 | 1 => put().await,
                2 | 3 => {
                    self.delete(object).await;
                    exists = false;
                }
                4 if keeps_versions(object) => self.remove_version().await,
                4 => self.read_range(object).await,
                5 => self.link_latest(object).await,
                6 => {
                    let (container, name) = parse(object);
                    let repair = self.client.repair_object(&self.account, &container, &name);
                    with_timeout(repair.into_future()).await.ok();
                }
                7..10 => self.append(object).await,
                _ => self.truncate(object).await,
            }
        }
    }

    /// Sets goals one after the other, and checks the reports in between.
    pub async fn set_goals(&self, goals: Vec<Failures>) -> Result<(), Error> {
        let (cluster, observer) = (self.client.cluster(), self.history.observer());
        for failures in goals {
            self.pause_up_to(1500).await;
            let mut request = GoalRequest::default();
            // A simulated machine has one device for all its volumes.
            (request.failures, request.force) = (Some(failures), true);
            request.include.extend((self.below(2) == 0).then_some("COPIES3".parse()?));
            let set = async { cluster.set_goal(&cluster.plan_goal(&request).await?).await };
            if let Err(error) = with_timeout(set).await {
                observer.note(format_args!("cannot set the goal of {failures}: {error}"));
                continue;
            }
            observer.reach(Stage::GoalSet);
            for _ in 0..2 {
                with_timeout(self.check_goals(false)).await.ok();
                self.pause_up_to(800).await;
            }
        }
        Ok(())
    }

    /// Checks the goals that a new census reports as met. Describes a goal that has work left, if there is one.
    pub async fn check_goals(&self, is_repaired: bool) -> Result<Option<String>, Error> {
        let observer = self.history.observer();
        let (map, goals) = self.client.map_and_goals().await?;
        let before = observer.layouts().versions.clone();
        if let Some(goal) = goals.goals.first() {
            let survey = self.client.cluster().count(5 * PAUSE).await?;
            let statuses = survey.goal_statuses();
            let status = statuses.first().filter(|_| survey.map.epoch == map.epoch);
            let is_done = status.is_some_and(|status| status.done);
            if status.is_some_and(|status| status.met) {
                observer.check_goal(goal, &before, is_repaired && is_done);
            }
            if !is_done {
                return Ok(Some(format!("{statuses:?}")));
            }
        }
        Ok(None)
    }

    /// Checks the samples and the codes of all versions, once the cluster is idle.
    pub async fn verify_conversions(&self, samples: &[Sample]) {
        let observer = self.history.observer();
        let (map, goals) = retry_until_ok(|| self.client.map_and_goals()).await;
        let fault = || goal_met::check_codes(&map, &goals, &observer.layouts().versions);
        // A pack that was begun under the old code may be stored after the goal was reached. The goal must then have
        // work again, until that pack is converted.
        for _ in 0..60 {
            if fault().is_none() || matches!(self.check_goals(false).await, Ok(None)) {
                break;
            }
            self.pause_up_to(1000).await;
        }
        observer.report(Invariant::GoalMet, fault());
        join_all(samples.iter().map(|sample| self.verify_sample(sample))).await;
    }

    /// Converts a version to another policy, and waits for the end.
    pub async fn convert(&self, object: &str, version: Version) -> Result<(), Error> {
        let ((container, name), policy) =
            (parse(object), self.other_policy(object, Some(version))?);
        loop {
            let change =
                self.client.change_policy(&self.account, &container, &name, policy.clone());
            match change.version(version).wait(10 * PAUSE).await {
                Ok(change) if change.done => return Ok(()),
                // The version has expired.
                Err(Error::NoSuchObject(_)) => return Ok(()),
                // The version is locked, and the policy would depend on one of the remaining hosts.
                Err(Error::Denied(error)) if error.message.contains("is locked") => return Ok(()),
                _ => sleep(PAUSE).await,
            }
        }
    }
}
