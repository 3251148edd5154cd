//! Rebuilds a lost chunk on its target volume: reads and verifies the remaining chunks block by block, decodes as
//! needed, and writes the result like any other chunk.
//!
//! Everything is verified: each source block by its checksum, each decoded stripe by the stripe checksum, and the
//! entire chunk by the footer's hash of the stripe checksums. A source that fails a check counts as lost, and another
//! replaces it.

mod request;
mod source;
mod stripes;
mod tasks;

pub use request::{RebuildSource, RebuildSpec};

use crate::{
    VolumeError,
    engine::ChunkWriter,
    error::VerifyFailure,
    volume::{Volume, set::VolumeSet, verify::verify},
};
use bytes::Bytes;
use model::{ChunkName, Error, ErrorKind, Subject};
use parking_lot::Mutex;
use std::{collections::VecDeque, sync::Arc, time::Duration};
use stripe::{BlockSeed, ChunkVerifier, StoredFooter, StripeGeometry, StripesHash};
use stripes::SourceSet;
use tasks::{RebuildHandle, RebuildRegistry};
use tokio::{sync::Semaphore, time::timeout};
use transport::HttpPool;

/// Maximum concurrent rebuilds per server. Each reads from k servers, and holds one stripe plus their
/// connections' read-ahead.
const MAX_CONCURRENT_REBUILDS: usize = 4;

/// The longest deadline that is honoured.
const MAX_DEADLINE: Duration = Duration::from_secs(10 * 60);

/// Maximum candidates examined for a local replica to clone.
const MAX_REPLICA_CANDIDATES: usize = 8;

/// Maximum names of rebuilt chunks that are remembered.
const MAX_REMEMBERED: usize = 1024;

/// The result of a rebuild.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RebuiltChunk {
    /// The chunk's length.
    pub bytes: u64,
    /// Bytes read from the sources.
    pub read: u64,
    /// Positions of sources found missing or damaged.
    pub lost: Vec<u8>,
}

/// Rebuilds chunks on the volumes of a server. Cheap to clone.
#[derive(Clone)]
pub struct Rebuilder {
    volumes: Arc<VolumeSet>,
    pool: HttpPool,
    permits: Arc<Semaphore>,
    tasks: RebuildRegistry,
    /// The chunks that were rebuilt last. Their chunk maps may not reference them yet.
    rebuilt: Arc<Mutex<VecDeque<ChunkName>>>,
}

impl Rebuilder {
    /// Creates a rebuilder for `volumes` that reads sources through `pool`.
    pub fn new(volumes: Arc<VolumeSet>, pool: HttpPool) -> Self {
        let permits = Arc::new(Semaphore::new(MAX_CONCURRENT_REBUILDS));
        Self { volumes, pool, permits, tasks: RebuildRegistry::default(), rebuilt: Arc::default() }
    }

    /// Waits for a slot and rebuilds a chunk. If the caller cancels, the chunk ends up complete or absent.
    pub async fn rebuild(&self, spec: RebuildSpec) -> Result<RebuiltChunk, Error> {
        let volume = self.volumes.get(spec.volume)?;
        let this = self.clone();
        let handle = self.tasks.begin(spec.name);
        // Run in a separate task. If the work were dropped with the call, its last step would continue untracked,
        // and a deletion could not wait for it.
        let task = tokio::spawn(async move { this.run(&volume, &spec, &handle).await });
        task.await.map_err(|error| Error::internal(format!("a rebuild task failed: {error}")))?
    }

    /// Cancels the rebuilds of chunks that are about to be deleted.
    pub async fn cancel(&self, names: &[ChunkName]) {
        self.tasks.cancel(names).await;
    }

    async fn run(
        &self,
        volume: &Volume,
        spec: &RebuildSpec,
        handle: &RebuildHandle,
    ) -> Result<RebuiltChunk, Error> {
        let deadline = spec.deadline.min(MAX_DEADLINE);
        let _lock = handle.lock().await;
        let mut use_replicas = true;
        loop {
            let work = async {
                let _permit = self.permits.acquire().await;
                let _in_flight = volume.health().admit_change()?;
                self.prepare(volume, spec, use_replicas).await
            };
            let prepared = tokio::select! {
                prepared = timeout(deadline, work) => prepared.map_err(|_| timeout_error(spec, deadline))??,
                () = handle.cancelled() => {
                    let name = spec.name;
                    let why = format!("the rebuild of {name} was cancelled, because the chunk is being \
                     deleted");
                    return Err(Error::new(ErrorKind::Conflict, Subject::Chunk, why));
                }
            };
            // The commit is never cancelled: a deletion that waits for the rebuild must find the chunk.
            match prepared {
                PreparedChunk::Exists(bytes) => {
                    return Ok(RebuiltChunk { bytes, read: 0, lost: Vec::new() });
                }
                PreparedChunk::Replica(replica) => {
                    match volume.engine()?.clone_chunk(&replica, &spec.name).await {
                        Ok(bytes) => return Ok(RebuiltChunk { bytes, read: 0, lost: Vec::new() }),
                        Err(
                            error @ (VolumeError::Failed { .. } | VolumeError::NotDurable { .. }),
                        ) => {
                            return Err(error.into());
                        }
                        Err(error) => {
                            tracing::debug!(%replica, %error, "cannot clone a local replica; reading the sources instead");
                            use_replicas = false;
                        }
                    }
                }
                PreparedChunk::Written(writer, last_slices, rebuilt) => {
                    writer.finish(last_slices).await?;
                    self.remember(spec.name);
                    metrics::counter!("cairn_chunk_rebuilds_total").increment(1);
                    metrics::counter!("cairn_chunk_rebuild_bytes_total").increment(rebuilt.bytes);
                    return Ok(rebuilt);
                }
            }
        }
    }

    fn remember(&self, name: ChunkName) {
        let mut rebuilt = self.rebuilt.lock();
        rebuilt.push_front(name);
        rebuilt.truncate(MAX_REMEMBERED);
    }

    /// Whether a local chunk may be cloned. A writer's capability can store any bytes under another write id, with
    /// valid checksums.
    fn is_trusted(&self, spec: &RebuildSpec, name: &ChunkName) -> bool {
        let is_of_origin = name.blob == spec.origin && name.write == spec.origin_write;
        is_of_origin || self.rebuilt.lock().contains(name)
    }

    async fn prepare(
        &self,
        volume: &Volume,
        spec: &RebuildSpec,
        use_replicas: bool,
    ) -> Result<PreparedChunk, Error> {
        let mut candidates = replica_candidates(volume, spec).await?;
        // A chunk that an earlier call has rebuilt is itself a candidate, if a local index has it.
        let may_exist = !candidates.is_empty() || volume.remote.is_some();
        if may_exist && let Some(bytes) = existing_length(volume, spec).await? {
            return Ok(PreparedChunk::Exists(bytes));
        }
        candidates.retain(|name| self.is_trusted(spec, name));
        if use_replicas && let Some(replica) = find_replica(volume, spec, candidates).await {
            return Ok(PreparedChunk::Replica(replica));
        }
        // A replica of the chunk is the cheapest source, but reading it does not prove that its stripes match the
        // other chunks. If it fails the final check, decode from the other chunks.
        match self.write(volume, spec, true).await {
            Err(error) if error.kind == ErrorKind::Corrupt && spec.has_replica_source() => {
                tracing::warn!(chunk = %spec.name, %error, "a replica is corrupt; rebuilding from the other chunks");
                self.write(volume, spec, false).await
            }
            // The index lacks the chunk.
            Err(error) if error.kind == ErrorKind::AlreadyExists => {
                existing_length(volume, spec).await?.map(PreparedChunk::Exists).ok_or(error)
            }
            prepared => prepared,
        }
    }

    /// Reads, decodes and writes the chunk, without committing it.
    async fn write(
        &self,
        volume: &Volume,
        spec: &RebuildSpec,
        replica: bool,
    ) -> Result<PreparedChunk, Error> {
        let geometry = StripeGeometry::new(spec.method);
        let mut sources = SourceSet::new(&self.pool, spec);
        let (mut reader, footer) = sources.start(replica).await?;
        let mut writer = volume.engine()?.put(&spec.name, Some(chunk_length(&footer))).await?;
        if volume.remote.is_none() {
            writer = volume.rebuild_pacer.pace(writer);
        }
        let mut verifier = ChunkVerifier::new(&spec.name, spec.origin);
        let seed = BlockSeed::of(&spec.name, spec.origin);
        let mut stripes_hash = StripesHash::new();
        let mut batch = SliceBatch::new(volume.health().batch_bytes());
        for number in 0.. {
            let Some(stripe) = geometry.stripe(spec.length, number) else { break };
            let (fragment, stripe_crc) = sources.fragment(&mut reader, stripe).await?;
            stripes_hash.push(stripe_crc);
            let tail = seed.tail(number, &fragment, stripe_crc);
            batch.push(fragment, &mut verifier)?;
            batch.push(Bytes::copy_from_slice(&tail), &mut verifier)?;
            batch.write_if_full(&mut *writer).await?;
        }
        let footer = sources.matching_footer(footer, stripes_hash.finish()).await?;
        batch.push(footer.encode().into(), &mut verifier)?;
        let verified = verifier.finish().map_err(|e| corrupt(spec, e))?;
        let (read, lost) = sources.outcome();
        let rebuilt = RebuiltChunk { bytes: verified.bytes, read, lost };
        Ok(PreparedChunk::Written(writer, batch.slices, rebuilt))
    }
}

enum PreparedChunk {
    /// The chunk already exists durably, with this length.
    Exists(u64),
    /// The volume has the same bytes under another name.
    Replica(ChunkName),
    /// The chunk is written except for these last slices, and not committed.
    Written(Box<dyn ChunkWriter>, Vec<Bytes>, RebuiltChunk),
}

/// Slices that are not written yet.
struct SliceBatch {
    slices: Vec<Bytes>,
    bytes: usize,
    limit: usize,
}

impl SliceBatch {
    fn new(limit: usize) -> Self {
        Self { slices: Vec::new(), bytes: 0, limit }
    }

    fn push(&mut self, slice: Bytes, verifier: &mut ChunkVerifier) -> Result<(), Error> {
        self.bytes += slice.len();
        let verified = verifier.push(&slice);
        self.slices.push(slice);
        verified.map_err(|e| Error::internal(format!("a rebuilt chunk fails verification: {e}")))
    }

    async fn write_if_full(&mut self, writer: &mut dyn ChunkWriter) -> Result<(), VolumeError> {
        if self.bytes < self.limit {
            return Ok(());
        }
        self.bytes = 0;
        writer.write(std::mem::take(&mut self.slices)).await
    }
}

/// The chunk's length, if an earlier call has already rebuilt it.
async fn existing_length(volume: &Volume, spec: &RebuildSpec) -> Result<Option<u64>, Error> {
    match verify(volume, &spec.name, None).await {
        Ok(footer) if spec.matches_chunk(&footer) => Ok(Some(chunk_length(&footer))),
        Ok(_) | Err(VerifyFailure::Damaged(_)) => Err(Error::new(
            ErrorKind::AlreadyExists,
            Subject::Chunk,
            format!(
                "chunk {} already exists with other or damaged data; use another name",
                spec.name
            ),
        )),
        Err(VerifyFailure::Volume(VolumeError::NotFound(_))) => Ok(None),
        Err(VerifyFailure::Volume(error)) => Err(error.into()),
    }
}

/// The indexed chunks whose names suggest the same data: from a copy of the object, or from a rebuild whose outcome
/// was unknown.
async fn replica_candidates(volume: &Volume, spec: &RebuildSpec) -> Result<Vec<ChunkName>, Error> {
    let (engine, mut candidates) = (volume.engine()?, Vec::new());
    for prefix in spec.replica_prefixes() {
        // An incomplete index finds nothing, which only costs the reads from the sources.
        let Ok(names) = engine.list(&prefix, MAX_REPLICA_CANDIDATES).await else { continue };
        candidates.extend(names.into_iter().filter(|name| name.to_string().starts_with(&prefix)));
    }
    Ok(candidates)
}

/// Finds a local replica: an intact chunk with the same data under another name.
async fn find_replica(
    volume: &Volume,
    spec: &RebuildSpec,
    candidates: Vec<ChunkName>,
) -> Option<ChunkName> {
    for replica in candidates {
        if verify(volume, &replica, None).await.is_ok_and(|footer| spec.matches_chunk(&footer)) {
            return Some(replica);
        }
    }
    None
}

fn chunk_length(footer: &StoredFooter) -> u64 {
    footer.body_bytes() + footer.encode().len() as u64
}

fn timeout_error(spec: &RebuildSpec, deadline: Duration) -> Error {
    Error::unavailable(format!("chunk {} was not rebuilt within {deadline:?}", spec.name))
}

fn corrupt(spec: &RebuildSpec, why: impl std::fmt::Display) -> Error {
    Error::new(
        ErrorKind::Corrupt,
        Subject::Chunk,
        format!("chunk {} cannot be rebuilt: {why}", spec.name),
    )
}
