//! A cached cluster report (`Survey`) shared by all operators, so that open pages put little load on the cluster.

use crate::failure::{ConsoleError, Result};
use client::Client;
use diagnosis::{Facts, Headline, Report};
use model::ReplicationStatus;
use operator::{ClientExt, Survey};
use std::{cmp::Reverse, sync::Arc, time::Duration};
use tokio::{
    sync::Mutex,
    time::{Instant, timeout},
};

/// The report's time to live. Pages poll every five seconds.
const REPORT_TTL: Duration = Duration::from_secs(3);

/// The maximum age of the verdict in the top bar.
const MAX_VERDICT_AGE: Duration = Duration::from_secs(30);

/// How long a page waits for a new census (redundancy scan) before it uses the last one.
const CENSUS_TIMEOUT: Duration = Duration::from_secs(2);

/// The number of replicated buckets on the health page.
const MAX_SOURCES: usize = 20;

/// The timeout for the whole report.
const REPORT_TIMEOUT: Duration = Duration::from_secs(10);

/// Censuses started by pages may run for at most `1 / CENSUS_TIME_DIVISOR` of the time.
const CENSUS_TIME_DIVISOR: u64 = 50;

/// A cluster report, and the health derived from it.
pub struct ClusterSnapshot {
    /// The cluster report.
    pub survey: Survey,
    /// The verdict and its details.
    pub safety: Report,
    /// The replicated buckets with the largest lag.
    pub sources: Vec<ReplicationStatus>,
    fetched_at: Instant,
}

/// The cache of the latest report.
#[derive(Default)]
pub struct HealthCache {
    latest: parking_lot::Mutex<Option<Arc<ClusterSnapshot>>>,
    /// Held while the cluster is queried.
    refresh_lock: Mutex<()>,
}

impl HealthCache {
    /// Returns a report that is at most `REPORT_TTL` old.
    pub async fn snapshot(&self, client: &Client) -> Result<Arc<ClusterSnapshot>> {
        let refresh = async {
            let _guard = self.refresh_lock.lock().await;
            if let Some(snapshot) = self.if_newer_than(REPORT_TTL) {
                return Ok(snapshot);
            }
            let cluster = client.cluster();
            let mut survey = Box::pin(cluster.survey()).await?;
            if should_start_census(&survey) {
                survey = Box::pin(cluster.count_without_waking(CENSUS_TIMEOUT)).await?;
            }
            let facts = operator::health::complete(client, survey).await;
            let safety = Report::new(&facts, "");
            let Facts { survey, records, .. } = facts;
            let mut sources = records.sources;
            sources.sort_by_key(|source| Reverse(source.lag()));
            sources.truncate(MAX_SOURCES);
            let snapshot =
                Arc::new(ClusterSnapshot { survey, safety, sources, fetched_at: Instant::now() });
            *self.latest.lock() = Some(snapshot.clone());
            Ok(snapshot)
        };
        timeout(REPORT_TIMEOUT, refresh).await.map_err(|_| ConsoleError::outage())?
    }

    /// The state in a few words, for a page that must not wait for a new report.
    pub async fn headline(self: &Arc<Self>, client: Client) -> Headline {
        if self.if_newer_than(REPORT_TTL).is_none() && self.refresh_lock.try_lock().is_ok() {
            let cache = self.clone();
            let refreshing = tokio::spawn(async move { drop(cache.snapshot(&client).await) });
            if self.if_newer_than(MAX_VERDICT_AGE).is_none() {
                let _ = timeout(Duration::from_millis(500), refreshing).await;
            }
        }
        self.if_newer_than(MAX_VERDICT_AGE)
            .map_or_else(Headline::without_report, |snapshot| snapshot.safety.headline())
    }

    /// Invalidates the cache, so that the next page shows a change that was just made.
    pub async fn invalidate(&self) {
        let _guard = self.refresh_lock.lock().await;
        *self.latest.lock() = None;
    }

    fn if_newer_than(&self, age: Duration) -> Option<Arc<ClusterSnapshot>> {
        self.latest.lock().clone().filter(|snapshot| snapshot.fetched_at.elapsed() < age)
    }
}

/// Whether to start a new census, because the last one does not cover newer objects. Only small clusters qualify, and
/// only within the time allowed by `CENSUS_TIME_DIVISOR`.
fn should_start_census(survey: &Survey) -> bool {
    let censuses = survey.partitions.values().filter_map(|report| report.census.as_ref());
    let (total_duration, latest_start) =
        censuses.fold((0, 0), |sum, census| (sum.0 + census.took, sum.1.max(census.began)));
    survey.is_counted()
        && survey.is_cheap()
        && survey.time.saturating_sub(latest_start) > total_duration * CENSUS_TIME_DIVISOR
}
