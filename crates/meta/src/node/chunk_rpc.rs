//! Calls to chunk servers, and the addresses of volumes.

use super::{Node, registry::sleep::SleepStates};
use crate::peers::connections::PeerConnection;
use boxed::boxed;
use futures::future::join_all;
use model::{BlobId, ChunkName, ClusterMap, Error, ErrorKind, Liveness, Volume, VolumeId};
use proto::v1::{self, verify_chunk_response::Verdict, volumes_client::VolumesClient};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use tokio::time::{Instant, timeout};

/// How long a chunk server may take to verify a chunk, or to list or delete a batch.
const CALL_TIMEOUT: Duration = Duration::from_secs(60);

/// How much longer than its deadline the response to a rebuild may take.
const RESPONSE_MARGIN: Duration = Duration::from_secs(10);

/// Timeout for probing a chunk server. Clients wait three seconds for the whole response.
const PROBE_TIMEOUT: Duration = Duration::from_millis(1500);

/// The result of verifying a chunk.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum VerifyResult {
    /// Its server read and verified all of it.
    Intact,
    /// Its server does not have it.
    Missing,
    /// Its server has found this fault in it.
    Damaged(String),
    /// Its server gave no verdict.
    Unknown(String),
}

impl VerifyResult {
    /// Why the chunk is lost, if it is.
    pub fn loss(&self) -> Option<&str> {
        match self {
            Self::Missing => Some("missing"),
            Self::Damaged(reason) => Some(reason),
            Self::Intact | Self::Unknown(_) => None,
        }
    }
}

impl Node {
    /// Makes a call to the server of a volume.
    pub async fn call_volume<T, F>(
        &self,
        volume: &Volume,
        call: impl FnOnce(VolumesClient<PeerConnection>) -> F,
    ) -> Result<T, Error>
    where
        F: Future<Output = Result<tonic::Response<T>, tonic::Status>>,
    {
        let response = timeout(CALL_TIMEOUT, call(self.peers.volumes(&volume.address)?)).await;
        let timed_out = |_| Error::indeterminate(format!("no response within {CALL_TIMEOUT:?}"));
        Ok(response.map_err(timed_out)?.map_err(|status| proto::from_status(&status))?.into_inner())
    }

    /// Asks a chunk's server to verify it. An unreachable server implies nothing about the chunk.
    #[boxed]
    pub async fn verify_chunk(
        &self,
        volume: &Volume,
        chunk: ChunkName,
        origin: BlobId,
    ) -> VerifyResult {
        let request = v1::VerifyChunkRequest {
            volume: volume.id.0,
            chunk: chunk.to_string(),
            origin: origin.0.to_vec(),
        };
        match self
            .call_volume(volume, |mut server| async move { server.verify_chunk(request).await })
            .await
        {
            Ok(response) => match response.verdict() {
                Verdict::Whole => VerifyResult::Intact,
                Verdict::Missing => VerifyResult::Missing,
                Verdict::Damaged => VerifyResult::Damaged(response.reason),
                Verdict::Unspecified => {
                    VerifyResult::Unknown("the chunk server returned an unknown verdict".into())
                }
            },
            Err(error) => VerifyResult::Unknown(error.to_string()),
        }
    }

    /// Returns the chunks that are missing, or whose footers are unreadable. Each costs the chunk server one short read.
    #[boxed]
    pub async fn check_footers(&self, volume: &Volume, chunks: Vec<ChunkName>) -> Vec<ChunkName> {
        let names = chunks.iter().map(ToString::to_string).collect();
        let request = v1::CheckFootersRequest { volume: volume.id.0, chunks: names };
        let call = |mut server: VolumesClient<PeerConnection>| async move {
            server.check_footers(request).await
        };
        if chunks.len() > 1
            && let Ok(response) = self.call_volume(volume, call).await
        {
            return response.suspects.iter().filter_map(|name| name.parse().ok()).collect();
        }
        let check = |chunk| async move { self.looks_lost(volume, chunk).await.then_some(chunk) };
        join_all(chunks.into_iter().map(check)).await.into_iter().flatten().collect()
    }

    async fn looks_lost(&self, volume: &Volume, chunk: ChunkName) -> bool {
        let request = v1::VerifyChunkRequest {
            volume: volume.id.0,
            chunk: chunk.to_string(),
            origin: vec![],
        };
        let description = self
            .call_volume(volume, |mut server| async move { server.describe_chunk(request).await });
        match description.await {
            // `written_for` is absent if the footer is damaged.
            Ok(chunk) => chunk.written_for.is_none(),
            Err(error) => error.kind == ErrorKind::NotFound,
        }
    }

    /// Asks a chunk server to compare a volume's index with its files, unless it has done so after `since`. Returns
    /// true once that check is done, and false while it is running. A check that no caller finds urgent leaves most of
    /// the disk's time to clients.
    #[boxed]
    pub async fn check_files(
        &self,
        volume: &Volume,
        since: Instant,
        is_urgent: bool,
    ) -> Result<bool, Error> {
        let max_age_millis = since.elapsed().as_millis() as u64;
        let request =
            v1::CheckFilesRequest { volume: volume.id.0, max_age_millis, paced: !is_urgent };
        let response =
            self.call_volume(volume, |mut server| async move { server.check_files(request).await });
        Ok(response.await?.done)
    }

    /// Probes whether the volumes of all chunk servers work now, because the last heartbeat of a machine that has just
    /// crashed is still fresh. A volume that fails the probe is unconfirmed until its next heartbeat.
    #[boxed]
    pub async fn probe_volumes(&self) -> Result<(), Error> {
        let map = self.registry.map()?;
        let mut servers = BTreeMap::<&str, Vec<&Volume>>::new();
        let is_up = |volume: &&Volume| volume.exists() && volume.liveness == Liveness::Up;
        for volume in map.volumes.iter().filter(is_up) {
            servers.entry(&volume.address).or_default().push(volume);
        }
        join_all(servers.values().map(|volumes| self.probe_server(volumes))).await;
        Ok(())
    }

    async fn probe_server(&self, volumes: &[&Volume]) {
        let Some(first) = volumes.first() else { return };
        let started = Instant::now();
        let call = self.call_volume(first, |mut server| async move {
            server.list_volumes(v1::ListVolumesRequest {}).await
        });
        // A timeout is dated to the start of the probe: a server that is too busy to respond may have sent a heartbeat
        // meanwhile, and that heartbeat confirms its volumes.
        let (listed, probed_at) = match timeout(PROBE_TIMEOUT, call).await {
            Ok(response) => (response.unwrap_or_default().volumes, Instant::now()),
            Err(_) => (Vec::new(), started),
        };
        for volume in volumes {
            let is_working = listed
                .iter()
                .any(|reported| reported.identity == volume.identity && reported.failed.is_empty());
            let failed_at = if is_working { None } else { Some(probed_at) };
            self.registry.note_probe(volume.id, failed_at);
        }
    }

    /// Asks the target's server to rebuild a chunk.
    #[boxed]
    pub async fn rebuild_chunk(
        &self,
        target: &Volume,
        request: v1::RebuildChunkRequest,
    ) -> Result<v1::RebuildChunkResponse, Error> {
        let max_wait = Duration::from_millis(request.deadline) + RESPONSE_MARGIN;
        let mut server = self.peers.volumes(&target.address)?;
        let response = timeout(max_wait, server.rebuild_chunk(request)).await;
        let timed_out =
            |_| Error::indeterminate("the chunk server took too long to rebuild a chunk");
        let response =
            response.map_err(timed_out)?.map_err(|status| proto::from_status(&status))?;
        Ok(response.into_inner())
    }

    /// Deletes chunks of one volume. Returns those that remain, with the reason.
    pub(crate) async fn delete_chunks(
        &self,
        volume: &Volume,
        chunks: &[ChunkName],
    ) -> Result<Vec<(ChunkName, String)>, Error> {
        // A single server copies its metadata to its data disks. No chunk is deleted while a copy may still refer to
        // it.
        self.copies.wait_before_deletion().await?;
        let request = v1::DeleteChunksRequest {
            volume: volume.id.0,
            chunks: chunks.iter().map(ToString::to_string).collect(),
            era: self.registry.generation()?,
        };
        self.call_volume(volume, |mut server| async move { server.delete_chunks(request).await })
            .await?
            .failures
            .into_iter()
            .map(|failure| Ok((failure.chunk.parse()?, failure.reason)))
            .collect()
    }
}

/// Looks up a volume in the map.
pub fn find_volume(map: &ClusterMap, id: VolumeId) -> Result<&Volume, Error> {
    map.volume(id).ok_or_else(|| unknown_volume(id))
}

/// The addresses and states of some volumes, without duplicates.
///
/// # Errors
/// *Unavailable* for a volume that is not in the map. Volumes are never removed from it, so the map is outdated: this
/// node has restarted, and its replica of the directory lags. If the volume were omitted, the caller would consider its
/// chunks lost.
pub(crate) fn volume_refs(
    map: &ClusterMap,
    sleep: &SleepStates,
    volumes: impl Iterator<Item = VolumeId>,
) -> Result<Vec<v1::VolumeRef>, Error> {
    let ids: BTreeSet<_> = volumes.collect();
    let reference = |id| {
        let volume = map.volume(id).ok_or_else(|| unknown_volume(id))?;
        Ok(v1::VolumeRef {
            id: volume.id.0,
            address: volume.address.clone(),
            up: volume.liveness == model::Liveness::Up,
            score: volume.score.into(),
            remote: volume.is_remote(),
            may_sleep: sleep.may_sleep(id),
        })
    };
    ids.into_iter().map(reference).collect()
}

/// The error for a volume that this node's outdated map lacks.
pub(crate) fn unknown_volume(id: VolumeId) -> Error {
    Error::unavailable(format!(
        "this node does not know volume {id} yet: its cluster map is outdated"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_volume_missing_from_the_map_is_an_error() {
        let map = ClusterMap {
            classes: Default::default(),
            epoch: 1,
            cluster: model::ClusterId([1; 16]),
            default_policy: "SINGLE".parse().unwrap(),
            policies: Vec::new(),
            nodes: Vec::new(),
            volumes: Vec::new(),
            partitions: Vec::new(),
            slots: model::PartitionTable::even(1),
        };
        let error =
            volume_refs(&map, &SleepStates::default(), std::iter::once(VolumeId(3))).unwrap_err();
        assert_eq!(error.kind, ErrorKind::Unavailable);
        assert!(volume_refs(&map, &SleepStates::default(), std::iter::empty()).unwrap().is_empty());
    }
}
