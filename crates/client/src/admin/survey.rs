//! Collects the reports of all metadata nodes on redundancy (the census) and on background work.

use crate::{
    Cluster, Error,
    admin::cluster::MAX_CONCURRENT_NODES,
    problems,
    rpc::metadata::{MAX_MESSAGE_BYTES, explain_older_release, with_level},
};
use boxed::boxed;
use diagnosis::Survey;
use futures::{StreamExt, stream};
use model::{Node, NodeId, Upkeep, level};
use proto::v1::{self, upkeep_client::UpkeepClient};
use std::{collections::BTreeSet, time::Duration};
use tokio::time::{Instant, sleep};

/// The initial and the maximum interval between polls for the result of a census.
const POLL_INTERVAL: (Duration, Duration) = (Duration::from_millis(20), Duration::from_secs(1));

/// How long to wait for the metadata nodes to check the volumes that reported a lost chunk. A small cluster finishes
/// that check within this time.
const VOLUME_CHECK_WAIT: Duration = Duration::from_secs(5);

/// How long an operation waits for the census that it depends on.
pub(crate) const CENSUS_TIMEOUT: Duration = Duration::from_secs(30);

impl Cluster {
    /// Fetches the latest census from each partition's leader, and the state of all workers. Health and plans are
    /// computed from the result: see [`Survey::health`].
    ///
    /// # Errors
    /// Fails if no metadata node responds, or if the caller lacks permission.
    #[boxed]
    pub async fn survey(&self) -> Result<Survey, Error> {
        self.fetch_survey(None).await
    }

    /// Runs a new census, and then returns the same as [`Self::survey`]. If the census takes longer than
    /// `max_wait`, the survey contains the previous census, and [`Survey::is_exact`] is false. The census relies only
    /// on volumes that respond after the call began.
    #[boxed]
    pub async fn count(&self, max_wait: Duration) -> Result<Survey, Error> {
        let (start_time, mut poll_interval) = (Instant::now(), POLL_INTERVAL.0);
        let mut census_nodes = BTreeSet::new();
        let mut survey = self.fetch_survey(Some(&mut census_nodes)).await?;
        let is_pending = |survey: &Survey| {
            !survey.is_counted()
                || (survey.is_examining() && start_time.elapsed() < VOLUME_CHECK_WAIT)
        };
        while is_pending(&survey) && start_time.elapsed() < max_wait {
            sleep(poll_interval).await;
            poll_interval = (2 * poll_interval).min(POLL_INTERVAL.1);
            survey = self.fetch_survey(Some(&mut census_nodes)).await?;
        }
        Ok(survey)
    }

    /// Runs a new census like [`Self::count`], and waits for it without a timeout.
    ///
    /// # Errors
    /// [`Error::Unavailable`] if a partition has no leader that runs the census.
    #[boxed]
    pub async fn count_to_the_end(&self) -> Result<Survey, Error> {
        let mut survey = self.count(CENSUS_TIMEOUT).await?;
        while survey.uncounted() == 0 && !survey.is_counted() {
            sleep(POLL_INTERVAL.1).await;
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
        let request = v1::GetUpkeepRequest { count: false, probe: true };
        let nodes = self.cached_map().await?.nodes.clone();
        let requests = nodes.into_iter().map(|node| self.fetch_maintenance_report(node, request));
        stream::iter(requests).buffer_unordered(MAX_CONCURRENT_NODES).count().await;
        Ok(())
    }

    /// Fetches all nodes' reports. `census_nodes`, if given, holds the nodes that have started the new census: the call
    /// requests a census from every other node, and adds those that respond. Otherwise a node that missed the first
    /// request would present its previous census as the new one.
    async fn fetch_survey(
        &self,
        mut census_nodes: Option<&mut BTreeSet<NodeId>>,
    ) -> Result<Survey, Error> {
        let (map, already_started) = (self.map().await?, census_nodes.as_deref().cloned());
        let requests = map.nodes.clone().into_iter().map(|node| {
            let count = already_started.as_ref().is_some_and(|ids| !ids.contains(&node.id));
            self.fetch_maintenance_report(node, v1::GetUpkeepRequest { count, probe: false })
        });
        let responses = stream::iter(requests).buffered(MAX_CONCURRENT_NODES).collect::<Vec<_>>();
        let (responses, statuses) = tokio::join!(responses, self.status());
        let (mut reports, mut failure) = (Vec::new(), None);
        for (node, response) in map.nodes.iter().zip(responses) {
            match response {
                Ok(report) => {
                    if let Some(census_nodes) = &mut census_nodes {
                        census_nodes.insert(node.id);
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
        survey.problems = problems(&survey.map, &statuses);
        survey.nodes = statuses.into_iter().filter_map(|report| report.status.ok()).collect();
        Ok(survey)
    }

    async fn fetch_maintenance_report(
        &self,
        node: Node,
        request: v1::GetUpkeepRequest,
    ) -> Result<Upkeep, Error> {
        let send = |channel| async move {
            UpkeepClient::new(channel)
                .max_decoding_message_size(MAX_MESSAGE_BYTES)
                .get_upkeep(with_level(request))
                .await
                .map_err(|status| explain_older_release(status, level::MAINTENANCE))
        };
        let response = self.metadata.attempt(&node.address, self.status_deadline(), &send).await;
        Ok(response.map_err(|failure| failure.error)?.try_into()?)
    }
}
