//! The reports of all metadata nodes on the safety of the data, and on their background work.

use crate::{
    Cluster, Error,
    cluster::NODES_AT_ONCE,
    level::UPKEEP,
    metadata::{MAX_MESSAGE_BYTES, explain_older, with_level},
    problems,
};
use boxed::boxed;
use diagnosis::Survey;
use futures::{StreamExt, stream};
use model::{Node, Upkeep};
use proto::v1::{self, upkeep_client::UpkeepClient};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The first and the longest wait between two questions whether a count is done.
const ASK_AFTER: (Duration, Duration) = (Duration::from_millis(20), Duration::from_secs(1));

/// How long an order waits for the count that it rests on.
pub(crate) const COUNT_PATIENCE: Duration = Duration::from_secs(30);

impl Cluster {
    /// The last counts of the partitions' leaders, and the state of all workers. Health and plans
    /// are computed from it: see [`Survey::health`].
    ///
    /// # Errors
    /// No metadata node answers, or the caller may not ask.
    #[boxed]
    pub async fn survey(&self) -> Result<Survey, Error> {
        self.ask_all(false).await
    }

    /// The same after a new count. If that takes longer than `patience`, the survey has the earlier
    /// one, and [`Survey::is_exact`] is false.
    #[boxed]
    pub async fn count(&self, patience: Duration) -> Result<Survey, Error> {
        let (started, mut wait) = (Instant::now(), ASK_AFTER.0);
        let mut survey = self.ask_all(true).await?;
        while !survey.is_counted() && started.elapsed() < patience {
            sleep(wait).await;
            wait = (2 * wait).min(ASK_AFTER.1);
            survey = self.survey().await?;
        }
        Ok(survey)
    }

    /// The same, however long the count takes.
    ///
    /// # Errors
    /// Unavailable if a partition has no leader that counts.
    #[boxed]
    pub async fn count_to_the_end(&self) -> Result<Survey, Error> {
        let mut survey = self.count(COUNT_PATIENCE).await?;
        while survey.uncounted() == 0 && !survey.is_counted() {
            sleep(ASK_AFTER.1).await;
            survey = self.survey().await?;
        }
        let why = "some partitions have no count: try again, or see `cairn cluster health`";
        if survey.is_counted() { Ok(survey) } else { Err(Error::unavailable(why)) }
    }

    async fn ask_all(&self, count: bool) -> Result<Survey, Error> {
        let map = self.map().await?;
        let asking = map.nodes.clone().into_iter().map(|it| self.upkeep_of(it, count));
        let answers = stream::iter(asking).buffered(NODES_AT_ONCE).collect::<Vec<_>>();
        let (answers, statuses) = tokio::join!(answers, self.status());
        let (mut reports, mut failure) = (Vec::new(), None);
        for answer in answers {
            match answer {
                Ok(report) => reports.push(report),
                Err(error) => failure = Some(error),
            }
        }
        if let Some(error) = failure.filter(|_| reports.is_empty()) {
            return Err(error);
        }
        let (statuses, mut survey) = (statuses?, Survey::new(map, reports));
        survey.problems = problems(&survey.map, &statuses);
        survey.nodes = statuses.into_iter().filter_map(|report| report.status.ok()).collect();
        Ok(survey)
    }

    async fn upkeep_of(&self, node: Node, count: bool) -> Result<Upkeep, Error> {
        let send = |channel| async move {
            UpkeepClient::new(channel)
                .max_decoding_message_size(MAX_MESSAGE_BYTES)
                .get_upkeep(with_level(v1::GetUpkeepRequest { count }))
                .await
                .map_err(|status| explain_older(status, UPKEEP))
        };
        let answer = self.metadata.attempt(&node.address, self.end_of_status(), &send).await;
        Ok(answer.map_err(|refusal| refusal.error)?.try_into()?)
    }
}
