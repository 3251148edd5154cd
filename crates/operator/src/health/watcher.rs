//! Collects the facts for a metadata node: rarely at rest, often after a change, and also without a leader.

use super::records::{self, Scope};
use crate::cluster::Cluster;
use boxed::boxed;
use client::{Client, Error};
use diagnosis::{Facts, Finding, Kind, Records};
use model::ClusterMap;
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use tokio::time::Instant;

/// The interval of surveys at rest.
const SURVEY_INTERVAL: Duration = Duration::from_secs(15);

/// The same outside replica set 0. Each node asks every other, so the cost grows with the square of their number.
const FURTHER_SET_SURVEY_INTERVAL: Duration = Duration::from_secs(45);

/// The interval at which records are read at rest.
const RECORDS_INTERVAL: Duration = Duration::from_secs(60);

/// The interval of both for [`SETTLING_TIME`] after a change, because one change often leads to another.
const SETTLING_INTERVAL: Duration = Duration::from_secs(5);
const SETTLING_TIME: Duration = Duration::from_secs(60);

/// How long a node must lack a leader before the majority counts as lost. An election takes less.
const MAJORITY_TIMEOUT: Duration = Duration::from_secs(10);

/// What a metadata node knows without asking another.
#[derive(Debug, Clone)]
pub struct Local {
    /// Its cluster map.
    pub map: Arc<ClusterMap>,
    /// Whether it belongs to replica set 0.
    pub is_in_first_set: bool,
    /// Whether it knows no leader of the directory that has a majority.
    pub lacks_majority: bool,
    /// A number that changes when the cluster's health may have changed.
    pub change: u64,
}

/// Decides when a metadata node collects the facts. It starts no census, and neither probes nor wakes a disk.
#[derive(Default)]
pub struct Watcher {
    /// [`Local::change`], and whether the majority counted as lost, at the last survey.
    seen: Option<(u64, bool)>,
    /// The problems that the last survey found.
    kinds: BTreeSet<Kind>,
    records: Records,
    changed_at: Option<Instant>,
    surveyed_at: Option<Instant>,
    records_read_at: Option<Instant>,
    leaderless_since: Option<Instant>,
}

impl Watcher {
    /// Call this each second. Returns `None` unless new facts were due.
    #[boxed]
    pub async fn poll(&mut self, client: &Client, local: Local) -> Option<Result<Facts, Error>> {
        let now = Instant::now();
        self.leaderless_since = local.lacks_majority.then(|| self.leaderless_since.unwrap_or(now));
        let lacks_majority = self.leaderless_since.is_some_and(|at| now - at >= MAJORITY_TIMEOUT);
        let seen = Some((local.change, lacks_majority));
        let interval =
            if local.is_in_first_set { SURVEY_INTERVAL } else { FURTHER_SET_SURVEY_INTERVAL };
        if self.seen != seen {
            self.seen = seen;
            self.changed_at = Some(now);
        } else if !self.is_due(self.surveyed_at, interval) {
            return None;
        }
        self.surveyed_at = Some(now);
        Some(self.collect(client, local, lacks_majority).await)
    }

    async fn collect(
        &mut self,
        client: &Client,
        local: Local,
        lacks_majority: bool,
    ) -> Result<Facts, Error> {
        let cluster = Cluster::of(client);
        let mut survey = cluster.survey_of(local.map).await?;
        cluster.confirm_links(&mut survey).await;
        if self.is_due(self.records_read_at, RECORDS_INTERVAL) {
            self.records_read_at = self.surveyed_at;
            records::update(client, &survey, Scope::All, &mut self.records).await;
        }
        let has_silent_node = survey.nodes.len() < survey.map.nodes.len();
        let lacks_majority = lacks_majority && has_silent_node;
        let facts = Facts { survey, records: self.records.clone(), lacks_majority };
        let kinds = facts.problems().iter().map(Finding::kind).collect();
        if self.kinds != kinds {
            self.kinds = kinds;
            self.changed_at = Some(Instant::now());
        }
        Ok(facts)
    }

    /// Whether something is due that was last done at `last`, and has this interval at rest.
    fn is_due(&self, last: Option<Instant>, interval: Duration) -> bool {
        let is_settling = self.changed_at.is_some_and(|at| at.elapsed() < SETTLING_TIME);
        let interval = if is_settling { SETTLING_INTERVAL } else { interval };
        last.is_none_or(|at| at.elapsed() >= interval)
    }
}
