//! The client's cached copy of the cluster map.

use super::{DIRECTORY, MAX_MESSAGE_BYTES, MetadataRpc, call, inline_limits::InlineLimits};
use crate::Error;
use model::{ClusterFeatures, ClusterMap, Goals, PartitionId, SetId};
use proto::v1::{self, directory_client::DirectoryClient};
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::time::Instant;

/// Age at which the map is refreshed in the background.
const MAP_REFRESH_AGE: Duration = Duration::from_secs(10);

/// Timeout of a background refresh.
const REFRESH_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(super) struct CachedMap {
    map: Option<(Arc<ClusterMap>, Instant)>,
    /// The goals of the map's epoch.
    goals: Arc<Goals>,
    features: ClusterFeatures,
    /// The replica set of each partition that is not in set 0.
    partition_sets: BTreeMap<PartitionId, SetId>,
    private_buckets: bool,
    refreshing: bool,
    pub(super) inline_limits: InlineLimits,
}

impl MetadataRpc {
    /// Returns the cached cluster map, and refreshes it in the background if it is over ten seconds old.
    pub async fn map(self: &Arc<Self>) -> Result<Arc<ClusterMap>, Error> {
        let map = self.map_with_deadline(self.call_deadline()).await;
        map.map_err(|error| error.traced(self.trace.as_ref()))
    }

    /// Fetches the cluster map from the directory's leader, and caches it.
    pub async fn leader_map(self: &Arc<Self>) -> Result<Arc<ClusterMap>, Error> {
        let (request, sent_at) =
            (v1::GetMapRequest { leader: true, without_volumes: false }, Instant::now());
        let response = call!(self, DIRECTORY, Read, DirectoryClient::get_map, request).await?;
        self.cache_map(response, sent_at)
    }

    pub(super) async fn map_with_deadline(
        self: &Arc<Self>,
        deadline: Instant,
    ) -> Result<Arc<ClusterMap>, Error> {
        let cached = self.map.lock().map.clone();
        if let Some((map, fetched_at)) = cached {
            if fetched_at.elapsed() > MAP_REFRESH_AGE {
                self.refresh_in_background();
            }
            return Ok(map);
        }
        Box::pin(self.fetch_map(deadline)).await
    }

    /// Fetches the map from the first known metadata node that responds.
    async fn fetch_map(&self, deadline: Instant) -> Result<Arc<ClusterMap>, Error> {
        let send = |channel| async move {
            DirectoryClient::new(channel)
                .max_decoding_message_size(MAX_MESSAGE_BYTES)
                .get_map(v1::GetMapRequest::default())
                .await
        };
        let try_server = |address: String| async move {
            let sent_at = Instant::now();
            Ok((self.attempt(&address, deadline, &send).await?, sent_at))
        };
        match self.call_with_failover(deadline, |_| self.known_servers(), try_server).await {
            Ok((_, (response, sent_at))) => self.cache_map(response, sent_at),
            Err(mut failure) => {
                if failure.last_error.retryable {
                    failure
                        .last_error
                        .error
                        .cause
                        .get_or_insert(model::ErrorCause::NoNodeResponded);
                }
                Err(failure.or_unavailable("no metadata node responded"))
            }
        }
    }

    /// The cached map, if one was fetched.
    pub fn known_map(&self) -> Option<Arc<ClusterMap>> {
        self.map.lock().map.as_ref().map(|(map, _)| map.clone())
    }

    /// Like [`Self::known_map`], with the goals of the same epoch.
    pub fn known_map_and_goals(&self) -> Option<(Arc<ClusterMap>, Arc<Goals>)> {
        let cached = self.map.lock();
        cached.map.as_ref().map(|(map, _)| (map.clone(), cached.goals.clone()))
    }

    /// The features that came with the cached map.
    pub fn known_features(&self) -> ClusterFeatures {
        self.map.lock().features
    }

    /// Whether the node that sent the cached map has `--private-buckets`.
    pub fn known_private_buckets(&self) -> bool {
        self.map.lock().private_buckets
    }

    /// The replica set of each partition that is not in set 0, by the cached map.
    pub fn known_sets(&self) -> BTreeMap<PartitionId, SetId> {
        self.map.lock().partition_sets.clone()
    }

    /// Ends the error of a call to a partition with its replica set, unless that is set 0.
    pub(super) fn add_set(&self, message: &mut String, partition: PartitionId) {
        if let Some(set) = self.map.lock().partition_sets.get(&partition) {
            *message += &format!("; partition {partition} is on replica set {set}");
        }
    }

    /// Caches a map that was requested at `sent_at`, unless the cached map is newer. Returns the newer of the two.
    pub(crate) fn cache_map(
        &self,
        mut response: v1::ClusterMap,
        sent_at: Instant,
    ) -> Result<Arc<ClusterMap>, Error> {
        self.time.update(response.time, sent_at);
        let v1::ClusterMap { small_bytes, level, private_buckets, .. } = response;
        let goals = Goals::try_from(response.goals.take().unwrap_or_default())?;
        let partition_sets = std::mem::take(&mut response.partition_sets);
        let map: Arc<ClusterMap> = Arc::new(response.try_into()?);
        let mut cached = self.map.lock();
        if let Some((newer, fetched_at)) = &mut cached.map
            && newer.epoch > map.epoch
        {
            *fetched_at = Instant::now();
            return Ok(newer.clone());
        }
        // An upgrade keeps the epoch, so a lagging replica may send the same epoch with a lower feature level.
        let is_same_epoch = cached.map.as_ref().is_some_and(|(known, _)| known.epoch == map.epoch);
        if !is_same_epoch || level >= cached.features.level {
            cached.features.level = level;
        }
        cached.inline_limits.map_limit = small_bytes.into();
        cached.private_buckets = private_buckets;
        cached.goals = Arc::new(goals);
        cached.partition_sets =
            partition_sets.into_iter().map(|(id, set)| (PartitionId(id), SetId(set))).collect();
        cached.map = Some((map.clone(), Instant::now()));
        Ok(map)
    }

    /// Starts a background refresh unless one is running.
    pub(super) fn refresh_in_background(self: &Arc<Self>) {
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
                tracing::debug!(%error, "cannot refresh the cluster map");
            }
            metadata.map.lock().refreshing = false;
        });
    }
}
