//! The cluster map as a client keeps it.

use super::{MAX_MESSAGE_BYTES, Metadata, intake::Intakes};
use crate::Error;
use model::ClusterMap;
use proto::v1;
use std::{sync::Arc, time::Duration};
use tokio::time::Instant;

/// Age from which the map is fetched again, beside the call that noticed.
const MAP_AGE: Duration = Duration::from_secs(10);

/// How long fetching it beside a call may take.
const REFRESH_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(super) struct CachedMap {
    map: Option<(Arc<ClusterMap>, Instant)>,
    refreshing: bool,
    pub(super) intakes: Intakes,
}

impl Metadata {
    /// The cluster map, at most a little older than ten seconds unless no server answers.
    pub(crate) async fn map(self: &Arc<Self>) -> Result<Arc<ClusterMap>, Error> {
        let map = self.map_before(self.end_of_call()).await;
        map.map_err(|error| error.traced(self.trace.as_ref()))
    }

    pub(super) async fn map_before(
        self: &Arc<Self>,
        end: Instant,
    ) -> Result<Arc<ClusterMap>, Error> {
        let cached = self.map.lock().map.clone();
        if let Some((map, fetched)) = cached {
            if fetched.elapsed() > MAP_AGE {
                self.refresh_soon();
            }
            return Ok(map);
        }
        Box::pin(self.fetch_map(end)).await
    }

    /// Asks the known metadata nodes in turn.
    async fn fetch_map(&self, end: Instant) -> Result<Arc<ClusterMap>, Error> {
        let send = |channel| async move {
            v1::directory_client::DirectoryClient::new(channel)
                .max_decoding_message_size(MAX_MESSAGE_BYTES)
                .get_map(v1::GetMapRequest { leader: false })
                .await
        };
        let ask = |address: String| async move {
            let asked = Instant::now();
            Ok((self.attempt(&address, end, &send).await?, asked))
        };
        match self.ask_in_turn(end, |_| self.known_servers(), ask).await {
            Ok((_, (answer, asked))) => self.remember(answer, asked),
            Err(unanswered) => Err(unanswered.or_unavailable("no metadata node answered")),
        }
    }

    /// The map as it was last fetched.
    pub(crate) fn known_map(&self) -> Option<Arc<ClusterMap>> {
        self.map.lock().map.as_ref().map(|(map, _)| map.clone())
    }

    /// Keeps a map that was asked for and fetched, unless a newer one is there.
    pub(crate) fn remember(
        &self,
        answer: v1::ClusterMap,
        asked: Instant,
    ) -> Result<Arc<ClusterMap>, Error> {
        self.time.told(answer.time, asked);
        let small_bytes = answer.small_bytes;
        let map: Arc<ClusterMap> = Arc::new(answer.try_into()?);
        let mut cached = self.map.lock();
        if let Some((newer, fetched)) = &mut cached.map
            && newer.epoch > map.epoch
        {
            *fetched = Instant::now();
            return Ok(newer.clone());
        }
        cached.intakes.limit_of_map = small_bytes.into();
        cached.map = Some((map.clone(), Instant::now()));
        Ok(map)
    }

    /// Fetches the map beside the caller, once at a time.
    pub(super) fn refresh_soon(self: &Arc<Self>) {
        {
            let mut cached = self.map.lock();
            if cached.refreshing {
                return;
            }
            cached.refreshing = true;
        }
        let metadata = self.clone();
        tokio::spawn(async move {
            if let Err(error) = metadata.fetch_map(Instant::now() + REFRESH_TIMEOUT).await {
                tracing::debug!(%error, "the cluster map could not be refreshed");
            }
            metadata.map.lock().refreshing = false;
        });
    }
}
