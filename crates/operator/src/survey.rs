//! Collects the reports of all metadata nodes on redundancy (the census) and on background work.

use crate::cluster::{Cluster, MAX_CONCURRENT_NODES, add_statuses};
use boxed::boxed;
use client::Error;
use diagnosis::Survey;
use futures::{StreamExt, stream};
use model::{Backoff, ClusterMap, Node, NodeId, Upkeep};
use proto::v1;
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use tokio::time::{Instant, sleep};

/// The initial and the maximum interval between polls for the result of a census.
const POLL_INTERVAL: Backoff =
    Backoff { first: Duration::from_millis(20), longest: Duration::from_secs(1) };

/// How long to wait for the metadata nodes to check the volumes that reported a lost chunk. A small cluster finishes
/// that check within this time.
const VOLUME_CHECK_WAIT: Duration = Duration::from_secs(5);

/// How long an operation waits for the census that it depends on.
pub(crate) const CENSUS_TIMEOUT: Duration = Duration::from_secs(30);

/// How long a census waits for sleeping disks to spin up and be checked, or to count as hung.
const WAKE_TIMEOUT: Duration = model::SPIN_UP_TIME.saturating_add(Duration::from_secs(10));

/// A census that this client has requested.
#[derive(Default)]
struct NewCensus {
    /// The nodes that have received the request. Any other node would present its previous census as the new one.
    started_by: BTreeSet<NodeId>,
    /// Whether a node has reported that it waits for sleeping disks.
    is_waking: bool,
}

impl Cluster {
    /// Fetches the latest census from each partition's leader, and the state of all workers. Health and plans are
    /// computed from the result: see [`Survey::health`].
    ///
    /// # Errors
    /// Fails if no metadata node responds, or if the caller lacks permission.
    #[boxed]
    pub async fn survey(&self) -> Result<Survey, Error> {
        self.survey_of(self.map().await?).await
    }

    /// Like [`Self::survey`], for a caller that has the map. It needs no leader.
    #[boxed]
    pub(crate) async fn survey_of(&self, map: Arc<ClusterMap>) -> Result<Survey, Error> {
        self.fetch_survey(map, Default::default(), None).await
    }

    /// Like [`Self::survey`], for a proof that waits: wakes the disks that have fallen asleep since [`Self::count`].
    #[doc(hidden)]
    #[boxed]
    pub async fn survey_and_wake(&self) -> Result<Survey, Error> {
        let request = v1::GetUpkeepRequest { wake: true, ..Default::default() };
        self.fetch_survey(self.map().await?, request, None).await
    }

    /// Runs a new census, and then returns the same as [`Self::survey`]. If the census takes longer than
    /// `max_wait`, the survey contains the previous census, and [`Survey::is_exact`] is false. The census relies only
    /// on volumes that respond after the call began. Sleeping disks are woken, for which the call waits up to 40 seconds
    /// more.
    #[boxed]
    pub async fn count(&self, max_wait: Duration) -> Result<Survey, Error> {
        self.run_census(max_wait, Default::default()).await
    }

    /// Like [`Self::count`], but assumes that sleeping disks still work, so the result proves nothing about them.
    /// The report on the survey names those disks.
    #[boxed]
    pub async fn count_without_waking(&self, max_wait: Duration) -> Result<Survey, Error> {
        let request = v1::GetUpkeepRequest { let_disks_sleep: true, ..Default::default() };
        self.run_census(max_wait, request).await
    }

    async fn run_census(
        &self,
        max_wait: Duration,
        mut request: v1::GetUpkeepRequest,
    ) -> Result<Survey, Error> {
        let mut census = NewCensus::default();
        let mut start_time = Instant::now();
        let wake_deadline = start_time + WAKE_TIMEOUT;
        let mut poll_interval = POLL_INTERVAL.first;
        loop {
            let was_waking = std::mem::take(&mut census.is_waking);
            let survey = self.fetch_survey(self.map().await?, request, Some(&mut census)).await?;
            census.is_waking &= !request.let_disks_sleep;
            if census.is_waking {
                start_time = Instant::now().min(wake_deadline);
            } else if was_waking {
                // The first census did not know what the checks of the disks have found.
                census.started_by.clear();
                request.let_disks_sleep = true;
                continue;
            }
            let is_pending = !survey.is_counted()
                || (survey.is_examining() && start_time.elapsed() < VOLUME_CHECK_WAIT);
            if !is_pending || start_time.elapsed() >= max_wait {
                return Ok(survey);
            }
            sleep(poll_interval).await;
            poll_interval = POLL_INTERVAL.after(poll_interval);
        }
    }

    /// Runs a new census like [`Self::count`], and waits for it without a timeout.
    ///
    /// # Errors
    /// [`Error::Unavailable`] if a partition has no leader that runs the census.
    #[boxed]
    pub async fn count_to_the_end(&self) -> Result<Survey, Error> {
        let mut survey = self.count(CENSUS_TIMEOUT).await?;
        while survey.uncounted() == 0 && !survey.is_counted() {
            sleep(POLL_INTERVAL.longest).await;
            survey = self.survey().await?;
        }
        let message = "the redundancy scan has no result for some partitions: try again, or see `cairn \
         cluster health`";
        if survey.is_counted() { Ok(survey) } else { Err(Error::unavailable(message)) }
    }

    /// Makes every metadata node probe the volumes, so that a later [status](Self::status) does not rely on earlier
    /// heartbeats. Nodes that do not respond are skipped; the status reports them.
    #[boxed]
    pub async fn probe_volumes(&self) -> Result<(), Error> {
        let request = v1::GetUpkeepRequest { probe: true, ..Default::default() };
        let nodes = self.cached_map().await?.nodes.clone();
        let requests = nodes.into_iter().map(|node| self.fetch_maintenance_report(node, request));
        stream::iter(requests).buffer_unordered(MAX_CONCURRENT_NODES).count().await;
        Ok(())
    }

    /// Fetches all nodes' reports, and requests a `census` from the nodes that have not started it.
    async fn fetch_survey(
        &self,
        map: Arc<ClusterMap>,
        request: v1::GetUpkeepRequest,
        mut census: Option<&mut NewCensus>,
    ) -> Result<Survey, Error> {
        let already_started = census.as_ref().map(|census| census.started_by.clone());
        let requests = map.nodes.clone().into_iter().map(|node| {
            let count = already_started.as_ref().is_some_and(|ids| !ids.contains(&node.id));
            self.fetch_maintenance_report(node, v1::GetUpkeepRequest { count, ..request })
        });
        let responses = stream::iter(requests).buffered(MAX_CONCURRENT_NODES).collect::<Vec<_>>();
        let (responses, statuses) = tokio::join!(responses, self.status_of(&map));
        let (mut reports, mut failure) = (Vec::new(), None);
        for (node, response) in map.nodes.iter().zip(responses) {
            match response {
                Ok(report) => {
                    if let Some(census) = &mut census {
                        census.started_by.insert(node.id);
                        census.is_waking |= report.waking;
                    }
                    reports.push(report);
                }
                Err(error) => failure = Some(error),
            }
        }
        if let Some(error) = failure.filter(|_| reports.is_empty()) {
            return Err(error);
        }
        let (statuses, mut survey) = (statuses?, Survey::new(map, reports));
        // A partition's leader may not know a goal yet that was just set.
        if let Some((_, goals)) =
            self.metadata.known_map_and_goals().filter(|(map, _)| map.epoch == survey.map.epoch)
        {
            survey.partitions.values_mut().for_each(|report| report.goals = (*goals).clone());
        }
        add_statuses(&mut survey, &statuses);
        Ok(survey)
    }

    async fn fetch_maintenance_report(
        &self,
        node: Node,
        request: v1::GetUpkeepRequest,
    ) -> Result<Upkeep, Error> {
        let report = self.metadata.get_upkeep(&node.address, self.status_deadline(), request).await;
        Ok(report.map_err(|failure| failure.error)?)
    }
}
