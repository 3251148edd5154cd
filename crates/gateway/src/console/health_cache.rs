//! The survey of the cluster that all operators share, so that open pages cost the cluster little.

use crate::console::failure::{Failure, Result};
use client::{Cluster, Health, Survey, Topic, advice};
use std::{sync::Arc, time::Duration};
use tokio::{
    sync::Mutex,
    time::{Instant, timeout},
};

/// A survey is used for so long. Pages ask every five seconds.
const FRESH: Duration = Duration::from_secs(3);

/// The sentence in the bar may be so old.
const GLANCE: Duration = Duration::from_secs(30);

/// A page waits so long for a new count, and so long for the whole survey.
const PATIENCE: (Duration, Duration) = (Duration::from_secs(2), Duration::from_secs(10));

/// Counts for pages take one part in so many of the time at most.
const COUNT_SHARE: u64 = 50;

/// A survey, and the health that follows from it.
pub struct Look {
    /// The survey.
    pub survey: Survey,
    /// The health.
    pub health: Health,
    at: Instant,
}

/// The latest look.
#[derive(Default)]
pub struct Watch {
    latest: parking_lot::Mutex<Option<Arc<Look>>>,
    /// Held while the cluster is asked.
    turn: Mutex<()>,
}

impl Watch {
    /// A look that is seconds old.
    pub async fn look(&self, cluster: &Cluster) -> Result<Arc<Look>> {
        let ask = async {
            let _turn = self.turn.lock().await;
            if let Some(look) = self.younger(FRESH) {
                return Ok(look);
            }
            let mut survey = Box::pin(cluster.survey()).await?;
            if is_worth_counting(&survey) {
                survey = Box::pin(cluster.count(PATIENCE.0)).await?;
            }
            let look = Arc::new(Look { health: survey.health(), survey, at: Instant::now() });
            *self.latest.lock() = Some(look.clone());
            Ok(look)
        };
        timeout(PATIENCE.1, ask).await.map_err(|_| Failure::outage())?
    }

    /// The sentence about health, for a page that must not wait for it.
    pub async fn glance(self: &Arc<Self>, cluster: Cluster) -> Option<String> {
        if self.younger(FRESH).is_none() && self.turn.try_lock().is_ok() {
            let watch = self.clone();
            let asking = tokio::spawn(async move { drop(watch.look(&cluster).await) });
            if self.younger(GLANCE).is_none() {
                let _ = timeout(Duration::from_millis(500), asking).await;
            }
        }
        self.younger(GLANCE).map(|look| advice(Topic::Health(&look.health)).verdict)
    }

    /// Makes the next page show a change that was just made.
    pub async fn forget(&self) {
        let _turn = self.turn.lock().await;
        *self.latest.lock() = None;
    }

    fn younger(&self, age: Duration) -> Option<Arc<Look>> {
        self.latest.lock().clone().filter(|look| look.at.elapsed() < age)
    }
}

/// A count lacks the objects that were written since. Small clusters can count all the time.
fn is_worth_counting(survey: &Survey) -> bool {
    let counts = survey.partitions.values().filter_map(|report| report.census.as_ref());
    let (took, began) = counts.fold((0, 0), |all, it| (all.0 + it.took, all.1.max(it.began)));
    survey.is_counted()
        && survey.is_cheap()
        && survey.time.saturating_sub(began) > took * COUNT_SHARE
}
