//! What is asked of chunk servers.

use crate::{node::Node, peers::PeerConnection, service::unknown_volume};
use model::{ChunkName, ClusterMap, Error, Volume, VolumeId};
use proto::v1::{self, verify_chunk_response::Verdict, volumes_client::VolumesClient};
use std::time::Duration;
use tokio::time::timeout;

/// How long a chunk server may take to verify a chunk, or to list or delete a batch.
const PATIENCE: Duration = Duration::from_secs(60);

/// How much longer than its own deadline the answer to a rebuild may take.
const ANSWER: Duration = Duration::from_secs(10);

/// The reason in [`Found::Lost`] for a chunk that is not there.
pub const MISSING: &str = "missing";

/// What is known of a chunk.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Found {
    /// Its server read and checked all of it.
    Whole,
    /// Its server says that it is missing or damaged.
    Lost(String),
    /// Its server did not say.
    Unknown(String),
}

impl Node {
    /// Makes a call to the server of a volume.
    pub(crate) async fn ask_volume<T, F>(
        &self,
        volume: &Volume,
        call: impl FnOnce(VolumesClient<PeerConnection>) -> F,
    ) -> Result<T, Error>
    where
        F: Future<Output = Result<tonic::Response<T>, tonic::Status>>,
    {
        let answer = timeout(PATIENCE, call(self.0.peers.volumes(&volume.address)?)).await;
        let late = |_| Error::indeterminate(format!("no answer within {PATIENCE:?}"));
        Ok(answer.map_err(late)?.map_err(|status| proto::from_status(&status))?.into_inner())
    }

    /// What a chunk's own server finds. A server that cannot be asked says nothing of the chunk.
    pub(crate) async fn verify_chunk(&self, volume: &Volume, chunk: ChunkName) -> Found {
        let request = v1::VerifyChunkRequest { volume: volume.id.0, chunk: chunk.to_string() };
        match self.ask_volume(volume, |mut it| async move { it.verify_chunk(request).await }).await
        {
            Ok(answer) => match answer.verdict() {
                Verdict::Whole => Found::Whole,
                Verdict::Missing => Found::Lost(MISSING.to_owned()),
                Verdict::Damaged => Found::Lost(answer.reason),
                Verdict::Unspecified => Found::Unknown("the answer is not understood".into()),
            },
            Err(error) => Found::Unknown(error.to_string()),
        }
    }

    /// Has a chunk made anew.
    pub(crate) async fn rebuild_chunk(
        &self,
        target: &Volume,
        request: v1::RebuildChunkRequest,
    ) -> Result<v1::RebuildChunkResponse, Error> {
        let patience = Duration::from_millis(request.deadline) + ANSWER;
        let mut server = self.0.peers.volumes(&target.address)?;
        let answer = timeout(patience, server.rebuild_chunk(request)).await;
        let late = |_| Error::indeterminate("the chunk server took too long to rebuild a chunk");
        let answer = answer.map_err(late)?.map_err(|status| proto::from_status(&status))?;
        Ok(answer.into_inner())
    }

    /// Has chunks of one volume deleted; those that are left, with the reason.
    pub(crate) async fn delete_chunks(
        &self,
        volume: &Volume,
        chunks: &[ChunkName],
    ) -> Result<Vec<(ChunkName, String)>, Error> {
        let request = v1::DeleteChunksRequest {
            volume: volume.id.0,
            chunks: chunks.iter().map(ToString::to_string).collect(),
            era: self.0.registry.era()?,
        };
        self.ask_volume(volume, |mut it| async move { it.delete_chunks(request).await })
            .await?
            .failures
            .into_iter()
            .map(|failure| Ok((failure.chunk.parse()?, failure.reason)))
            .collect()
    }
}

/// A volume of the map.
pub(crate) fn known(map: &ClusterMap, id: VolumeId) -> Result<&Volume, Error> {
    map.volume(id).ok_or_else(|| unknown_volume(id))
}
