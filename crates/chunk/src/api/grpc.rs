//! The gRPC control service: volume status, batch deletes, verification, rebuilds, listings and the trash.
//!
//! In the protocol, `era` is the cluster's generation, and the verdict `Whole` means intact.

use crate::{
    VolumeError,
    engine::{ChunkReader, MeasuredFiles, TrashOperation},
    error::VerifyFailure,
    jobs::{
        probe::check_identity,
        rebuild::{RebuildSpec, Rebuilder},
    },
    volume::{SPACE_TIMEOUT, Volume, set::VolumeSet, verify::verify},
};
use futures::future::join_all;
use model::{BlobId, ChunkName, Error, Label, VolumeId, WriteId};
use proto::{to_status, v1};
use std::{ops::Bound, sync::Arc, time::Duration};
use stripe::{MAX_FOOTER_BYTES, StoredFooter};
use tonic::{Request, Response, Status};
use transport::HttpPool;

/// Maximum chunks per request.
const MAX_CHUNKS: usize = 10_000;

/// Footers that one request reads concurrently.
const CONCURRENT_FOOTERS: usize = 8;

/// The control service of a server's volumes.
pub struct ControlService {
    volumes: Arc<VolumeSet>,
    rebuilder: Rebuilder,
}

impl ControlService {
    /// Creates the service for `volumes`. Rebuilds read their sources through `pool`.
    pub fn new(volumes: Arc<VolumeSet>, pool: HttpPool) -> Self {
        Self { rebuilder: Rebuilder::new(volumes.clone(), pool), volumes }
    }

    async fn run_trash_operation(
        &self,
        operation: TrashOperation,
        request: Request<v1::TrashRequest>,
    ) -> Result<Response<v1::TrashResponse>, Status> {
        let v1::TrashRequest { volume, chunks, era: generation } = request.into_inner();
        self.volumes.generation.check(generation).map_err(status)?;
        let names = parse_names(&chunks).map_err(status)?;
        let volume = self.volumes.get(VolumeId(volume)).map_err(status)?;
        let _in_flight = volume.health().admit_change().map_err(status)?;
        let result =
            volume.engine().map_err(status)?.trash(operation, names).await.map_err(status)?;
        Ok(Response::new(v1::TrashResponse { done: result }))
    }
}

fn status<E: Into<Error>>(error: E) -> Status {
    to_status(&error.into())
}

#[tonic::async_trait]
impl v1::volumes_server::Volumes for ControlService {
    async fn list_volumes(
        &self,
        _: Request<v1::ListVolumesRequest>,
    ) -> Result<Response<v1::ListVolumesResponse>, Status> {
        let served = self.volumes.all();
        let described = served.iter().map(|volume| describe(volume));
        let mut volumes = join_all(described).await;
        // Volumes whose disks are missing are listed too, so that operators see them.
        volumes.extend(self.volumes.unserved().iter().map(|(path, error)| {
            let (path, failed) = (path.display().to_string(), error.to_string());
            v1::list_volumes_response::Volume { path, failed, ..Default::default() }
        }));
        Ok(Response::new(v1::ListVolumesResponse { volumes }))
    }

    async fn follow(&self, request: Request<v1::Era>) -> Result<Response<v1::Era>, Status> {
        self.volumes.generation.offer(request.into_inner(), false);
        Ok(Response::new(self.volumes.generation.current()))
    }

    async fn delete_chunks(
        &self,
        request: Request<v1::DeleteChunksRequest>,
    ) -> Result<Response<v1::DeleteChunksResponse>, Status> {
        let v1::DeleteChunksRequest { volume, chunks, era: generation } = request.into_inner();
        self.volumes.generation.check(generation).map_err(status)?;
        let names = parse_names(&chunks).map_err(status)?;
        let volume = self.volumes.get(VolumeId(volume)).map_err(status)?;
        // Otherwise a running rebuild could create the chunk after its deletion.
        self.rebuilder.cancel(&names).await;
        let _in_flight = volume.health().admit_change().map_err(status)?;
        let results = volume.engine().map_err(status)?.delete(names).await;
        let mut deleted = 0;
        let mut failures = Vec::new();
        for (chunk, result) in chunks.into_iter().zip(results) {
            match result {
                Ok(existed) => deleted += u64::from(existed),
                Err(error) => {
                    let reason = Error::from(error).message;
                    failures.push(v1::delete_chunks_response::Failure { chunk, reason });
                }
            }
        }
        metrics::counter!("cairn_chunk_deletes_total").increment(deleted);
        Ok(Response::new(v1::DeleteChunksResponse { failures }))
    }

    async fn verify_chunk(
        &self,
        request: Request<v1::VerifyChunkRequest>,
    ) -> Result<Response<v1::VerifyChunkResponse>, Status> {
        use v1::verify_chunk_response::Verdict;
        let v1::VerifyChunkRequest { volume, chunk, origin } = request.into_inner();
        let origin = (!origin.is_empty())
            .then(|| BlobId::try_from(&origin[..]))
            .transpose()
            .map_err(status)?;
        let name: ChunkName = chunk.parse().map_err(status)?;
        let volume = self.volumes.get(VolumeId(volume)).map_err(status)?;
        let _in_flight = volume.health().admit().map_err(status)?;
        let verified = match &volume.remote {
            Some(remote) => remote.verify(&name, verify(&volume, &name, origin)).await,
            None => verify(&volume, &name, origin).await.map(drop),
        };
        let (verdict, reason) = match verified {
            Ok(()) => (Verdict::Whole, String::new()),
            Err(VerifyFailure::Damaged(reason)) => (Verdict::Damaged, reason),
            Err(VerifyFailure::Volume(error)) => match error {
                VolumeError::NotFound(_) => (Verdict::Missing, error.to_string()),
                VolumeError::Read { .. } => (Verdict::Damaged, Error::from(error).message),
                other => return Err(status(other)),
            },
        };
        let verdict = verdict.into();
        Ok(Response::new(v1::VerifyChunkResponse { verdict, reason }))
    }

    async fn rebuild_chunk(
        &self,
        request: Request<v1::RebuildChunkRequest>,
    ) -> Result<Response<v1::RebuildChunkResponse>, Status> {
        self.volumes.generation.check(request.get_ref().era).map_err(status)?;
        let spec = RebuildSpec::try_from(request.into_inner()).map_err(status)?;
        let rebuilt = self.rebuilder.rebuild(spec).await.map_err(status)?;
        let lost = rebuilt.lost.into_iter().map(u32::from).collect();
        Ok(Response::new(v1::RebuildChunkResponse {
            bytes: rebuilt.bytes,
            read: rebuilt.read,
            lost,
        }))
    }

    async fn list_chunks(
        &self,
        request: Request<v1::ListChunksRequest>,
    ) -> Result<Response<v1::ListChunksResponse>, Status> {
        let v1::ListChunksRequest { volume, marker, limit } = request.into_inner();
        let volume = self.volumes.get(VolumeId(volume)).map_err(status)?;
        let listed = volume.engine().map_err(status)?.list(&marker, fetch_limit(limit)).await;
        Ok(page(listed.map_err(status)?, limit))
    }

    async fn check_files(
        &self,
        request: Request<v1::CheckFilesRequest>,
    ) -> Result<Response<v1::CheckFilesResponse>, Status> {
        let v1::CheckFilesRequest { volume, max_age_millis, paced } = request.into_inner();
        let volume = self.volumes.get(VolumeId(volume)).map_err(status)?;
        let result = volume.check_files(Duration::from_millis(max_age_millis), !paced).await;
        Ok(Response::new(v1::CheckFilesResponse { done: result.map_err(status)? }))
    }

    async fn measure_files(
        &self,
        request: Request<v1::MeasureFilesRequest>,
    ) -> Result<Response<v1::MeasureFilesResponse>, Status> {
        let v1::MeasureFilesRequest { volume, directory, after } = request.into_inner();
        let after = match after.as_str() {
            "" => None,
            name => Some(name.parse::<ChunkName>().map_err(status)?),
        };
        let volume = self.volumes.get(VolumeId(volume)).map_err(status)?;
        let _in_flight = volume.health().admit().map_err(status)?;
        let MeasuredFiles { files, trash, other_bytes, next } =
            volume.engine().map_err(status)?.measure(directory, after).await.map_err(status)?;
        let files = files.into_iter().map(|(name, size)| v1::measure_files_response::File {
            chunk: name.to_string(),
            length: size.length,
            allocated: size.allocated,
            links: size.links,
        });
        Ok(Response::new(v1::MeasureFilesResponse {
            files: files.collect(),
            trash,
            other_bytes,
            next,
        }))
    }

    async fn list_trash(
        &self,
        request: Request<v1::ListChunksRequest>,
    ) -> Result<Response<v1::ListChunksResponse>, Status> {
        let v1::ListChunksRequest { volume, marker, limit } = request.into_inner();
        let volume = self.volumes.get(VolumeId(volume)).map_err(status)?;
        let from = match marker.parse() {
            Ok(blob) => {
                Bound::Included(ChunkName { blob, metachunk: 0, position: 0, write: WriteId(0) })
            }
            Err(_) if marker.is_empty() => Bound::Unbounded,
            Err(_) => Bound::Excluded(marker.parse().map_err(status::<Error>)?),
        };
        Ok(page(volume.engine().map_err(status)?.list_trash(from, fetch_limit(limit)), limit))
    }

    async fn trash_chunks(
        &self,
        request: Request<v1::TrashRequest>,
    ) -> Result<Response<v1::TrashResponse>, Status> {
        self.run_trash_operation(TrashOperation::Trash, request).await
    }

    async fn return_chunks(
        &self,
        request: Request<v1::TrashRequest>,
    ) -> Result<Response<v1::TrashResponse>, Status> {
        self.run_trash_operation(TrashOperation::Restore, request).await
    }

    async fn purge_trash(
        &self,
        request: Request<v1::TrashRequest>,
    ) -> Result<Response<v1::TrashResponse>, Status> {
        self.run_trash_operation(TrashOperation::Purge, request).await
    }

    async fn describe_chunk(
        &self,
        request: Request<v1::VerifyChunkRequest>,
    ) -> Result<Response<v1::DescribeChunkResponse>, Status> {
        let v1::VerifyChunkRequest { volume, chunk, .. } = request.into_inner();
        let name: ChunkName = chunk.parse().map_err(status)?;
        let volume = self.volumes.get(VolumeId(volume)).map_err(status)?;
        let _in_flight = volume.health().admit().map_err(status)?;
        let reader = volume.engine().map_err(status)?.get(&name).await.map_err(status)?;
        let label = valid_footer(&*reader).await.map(|footer| {
            v1::Label::from(Label {
                origin: footer.origin,
                content: footer.content,
                length: footer.plain_length(),
                compression: footer.frames.and_then(|frames| frames.for_row()),
                policy: footer.policy,
                method: footer.method,
                account: footer.account,
                container: footer.container,
                object: footer.object,
            })
        });
        let written_for = label
            .as_ref()
            .map(|label| format!("{}/{}/{}", label.account, label.container, label.object));
        Ok(Response::new(v1::DescribeChunkResponse { bytes: reader.bytes(), written_for, label }))
    }

    async fn check_footers(
        &self,
        request: Request<v1::CheckFootersRequest>,
    ) -> Result<Response<v1::CheckFootersResponse>, Status> {
        let v1::CheckFootersRequest { volume, chunks } = request.into_inner();
        let names = parse_names(&chunks).map_err(status)?;
        let volume = self.volumes.get(VolumeId(volume)).map_err(status)?;
        let _in_flight = volume.health().admit().map_err(status)?;
        let engine = &volume.engine().map_err(status)?;
        let check = |name: ChunkName| async move {
            let footer = async { valid_footer(&*engine.get(&name).await.ok()?).await };
            footer.await.is_none().then(|| name.to_string())
        };
        let mut suspects = Vec::new();
        for names in names.chunks(CONCURRENT_FOOTERS) {
            let checks: Vec<_> = names.iter().copied().map(check).collect();
            suspects.extend(join_all(checks).await.into_iter().flatten());
        }
        Ok(Response::new(v1::CheckFootersResponse { suspects }))
    }
}

/// Reads a chunk's footer, without a blocking thread if it is in the page cache.
async fn valid_footer(reader: &dyn ChunkReader) -> Option<StoredFooter> {
    let bytes = reader.bytes().min(MAX_FOOTER_BYTES as u64);
    let (offset, bytes) = (reader.bytes() - bytes, bytes as usize);
    let tail = match reader.read_cached(offset, bytes) {
        Some(tail) => tail,
        None => reader.read(offset, bytes).await.ok()?,
    };
    Some(StoredFooter::parse(&tail).ok()?.0)
}

fn parse_names(chunks: &[String]) -> Result<Vec<ChunkName>, Error> {
    if chunks.len() > MAX_CHUNKS {
        return Err(Error::invalid(format!(
            "the request has {} chunks; the limit is {MAX_CHUNKS}",
            chunks.len()
        )));
    }
    chunks.iter().map(|chunk| chunk.parse()).collect()
}

/// The page size plus one: the extra name shows whether the listing is truncated.
fn fetch_limit(limit: u32) -> usize {
    1 + if limit == 0 { MAX_CHUNKS } else { MAX_CHUNKS.min(limit as usize) }
}

fn page(mut names: Vec<ChunkName>, limit: u32) -> Response<v1::ListChunksResponse> {
    let truncated = names.len() == fetch_limit(limit) && names.pop().is_some();
    Response::new(v1::ListChunksResponse {
        chunks: names.iter().map(ToString::to_string).collect(),
        truncated,
    })
}

async fn describe(volume: &Volume) -> v1::list_volumes_response::Volume {
    // Proofs rely on this call, and the routine check of an unused volume may be ten seconds old.
    let identity_check = tokio::time::timeout(SPACE_TIMEOUT, check_identity(volume));
    let (space, _) = tokio::join!(volume.space(), identity_check);
    v1::list_volumes_response::Volume {
        id: volume.id().map_or(0, |id| id.0),
        identity: volume.identity().identity,
        path: volume.path().display().to_string(),
        capacity: space.map_or(0, |s| s.total),
        free: space.map_or(0, |s| s.free),
        chunks: volume.chunks(),
        failed: volume.health().problem().unwrap_or_default(),
        cluster: volume.identity().cluster.map(|cluster| cluster.0.to_vec()).unwrap_or_default(),
    }
}
