//! Health queries, and the objects and readers of the health scenario.

use super::{OBJECTS, WorkloadClient, objects, operator::retry_until_ok, parse, with_timeout};
use client::{Error, admin::WorkerChange, requests::TrustLevel};
use futures::future::join_all;
use operator::ClientExt;
use std::{ops::Range, time::Duration};
use tokio::time::sleep;

/// How long `cairn cluster health` waits for a new census.
const CENSUS_TIMEOUT: Duration = Duration::from_secs(10);

/// The objects of the first two containers, which cover both policies and have no expiry.
fn lasting_objects() -> Vec<String> {
    objects().into_iter().take(2 * OBJECTS as usize).collect()
}

impl WorkloadClient {
    /// Queries health repeatedly until `is_over`. With `requests_census`, requests a new census as the command line
    /// does; otherwise queries as the console does.
    pub async fn watch_health(
        &self,
        requests_census: bool,
        millis: Range<u64>,
        is_over: impl Fn() -> bool,
    ) {
        let (cluster, observer) = (self.client.cluster(), self.history.observer());
        while !is_over() {
            let pending = observer.begin_health_query(requests_census);
            let survey = if requests_census {
                cluster.count(CENSUS_TIMEOUT).await
            } else {
                cluster.survey().await
            };
            if let Ok(survey) = survey {
                observer.check_renderings(&survey);
                observer.check_health_report(&pending, &survey.health());
            }
            let pause = self.rng.lock().within(millis.clone());
            sleep(Duration::from_millis(pause)).await;
        }
    }

    /// Stores the objects that will lose chunks.
    pub async fn fill(&self) {
        join_all(lasting_objects().iter().map(|object| self.put(object))).await;
    }

    /// Reads some of those objects, or checks their chunks, until `is_over`.
    pub async fn read_repeatedly(&self, is_over: impl Fn() -> bool) {
        let mut objects = lasting_objects();
        // Read only some of the objects. Losses in the others are found only when their volume is examined.
        objects.rotate_left(self.below(2 * OBJECTS) as usize);
        objects.truncate(1 + self.below(2 * OBJECTS) as usize);
        while !is_over() {
            let object = self.pick(&objects);
            if self.below(4) == 0 {
                let (container, name) = parse(object);
                let head = self.client.head_object(&self.account, &container, &name);
                // The result does not matter, only that the chunk servers look for the files.
                with_timeout(head.trust(TrustLevel::Complete).into_future()).await.ok();
            } else {
                self.read(object, None).await;
            }
            sleep(Duration::from_millis(self.below(400))).await;
        }
    }

    /// Pauses repairs for an hour, or resumes them.
    pub async fn pause_repairs(&self, paused: bool) -> Result<(), Error> {
        let pause_seconds = Some(if paused { 3600 } else { 0 });
        let (cluster, change) =
            (self.client.cluster(), WorkerChange { pause_seconds, ..Default::default() });
        retry_until_ok(|| cluster.set_worker(client::admin::Worker::Repair, change)).await;
        Ok(())
    }
}
