//! Writes an object's data: cuts the source into batches of stripes, and groups them into metachunks.

mod frames;
mod metachunks;
mod rewrite;

use crate::{
    Error,
    error::VolumeFailure,
    memory::{TransferMemory, TransferWindow},
    write::{
        encoder::{Batch, BatchLayout, Defer, StripeEncoder},
        metachunk::{MetachunkPlacement, WriteContext},
        prepare::QuotaWatch,
        source::{Source, read_error},
        source_file,
    },
};
use futures::future::BoxFuture;
use metachunks::OpenMetachunk;
use model::{
    AccountName, BLOCK_BYTES, BlobId, ContainerName, Hash, Metachunk, Method, ObjectName, Policy,
    VolumeId,
};
use multimd5::{Hashers, Md5Stream};
use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
    time::Duration,
};
use stripe::{StripeGeometry, frame::MAX_FRAMES};
use tokio::{
    io::AsyncRead,
    time::{Instant, sleep_until},
};
use tokio_util::task::AbortOnDropHandle;

/// The number of batches that an upload keeps in memory.
pub(crate) const BATCHES_IN_FLIGHT: u32 = 4;

/// The same for the stripes that are cut from compressed frames.
pub(crate) const FRAME_BATCHES_IN_FLIGHT: u32 = 3;

/// The most stripes in a batch for the disks of this process, which write each position's blocks with one call. With
/// 4+2, an upload then holds at most 12 MiB.
const MAX_LOCAL_STRIPES: u32 = 8;

/// The same for other servers. Their links would stand idle while a large batch is filled.
const MAX_STRIPES: u32 = 4;

/// A batch has no more stripes than the source supplies in this time. After twice the time it is sent as it is, so a
/// source that pauses holds only one stripe.
const BATCH_TIME: Duration = Duration::from_millis(100);

/// If the source does not fill a stripe within this time, the metachunk is closed before that stripe, so that chunk
/// servers need not wait.
pub(crate) const SOURCE_STALL_TIMEOUT: Duration = Duration::from_secs(30);

/// How often an upload ends a metachunk early because of a server. A version's metachunks are limited.
const MAX_MOVES: u32 = 100;

/// Maximum number of metachunks placed by one call.
pub(crate) const MAX_PLACEMENTS: u32 = 16;

/// The most that an upload reads of its source before all other servers have accepted it.
pub(crate) fn window_bytes(method: Method) -> u64 {
    u64::from(BATCHES_IN_FLIGHT) * StripeGeometry::new(method).stripe_bytes()
}

/// Chooses the volumes for metachunks.
pub(crate) trait MetachunkPlacer: Send + Sync {
    /// Places up to `count` metachunks, avoiding the volumes that failed.
    fn place(
        &self,
        count: u32,
        avoid: Vec<VolumeId>,
    ) -> BoxFuture<'static, Result<Vec<MetachunkPlacement>, Error>>;
}

/// The object's identity for the chunk footers, and the limits of the write.
pub(crate) struct WriteSpec {
    pub(crate) account: AccountName,
    pub(crate) container: ContainerName,
    pub(crate) object: ObjectName,
    pub(crate) content: BlobId,
    pub(crate) policy: Policy,
    /// The threads that compute the MD5, if it was requested.
    pub(crate) hashers: Option<Hashers>,
    /// The expected length, if the caller specified one.
    pub(crate) length: Option<u64>,
    pub(crate) quota: Option<Box<QuotaWatch>>,
    /// How long the source may take to fill a stripe while a metachunk is open.
    pub(crate) stall_timeout: Duration,
    /// Whether the data may be compressed.
    pub(crate) compresses: bool,
    /// Whether each compressed frame is decoded and compared, because the data replaces its only other copy.
    pub(crate) verifies_frames: bool,
}

/// Data whose chunks are durable, but not committed yet.
#[derive(Debug)]
pub(crate) struct WrittenData {
    pub(crate) metachunks: Vec<Metachunk>,
    pub(crate) size: u64,
    pub(crate) hash: Hash,
    pub(crate) md5: Option<[u8; 16]>,
    pub(crate) failures: Vec<VolumeFailure>,
}

/// Writes the data of one object or part.
pub(crate) struct DataWriter {
    spec: WriteSpec,
    context: Arc<WriteContext>,
    placer: Arc<dyn MetachunkPlacer>,
    memory: TransferMemory,
    encoder: StripeEncoder,
    /// How many stripes the source supplies in `BATCH_TIME`, by its last batch.
    source_stripes: u32,
    md5: Option<Md5Stream>,
    /// Placements for the next metachunks.
    placements: VecDeque<MetachunkPlacement>,
    /// A request for more placements that is in flight.
    placement_task: Option<AbortOnDropHandle<Result<Vec<MetachunkPlacement>, Error>>>,
    next_placement_count: u32,
    /// Closed metachunks that await their acknowledgements, oldest first.
    finishing: VecDeque<OpenMetachunk>,
    /// The number of the next metachunk.
    next_number: u32,
    /// The volumes that have failed, and when the writer learned of it.
    failed_at: BTreeMap<VolumeId, Instant>,
    /// How often the upload has moved to other volumes.
    moves: u32,
    /// The bytes of the closed metachunks.
    closed_bytes: u64,
    /// Whether any stripe has been deferred. The source is then read faster than the servers take its data.
    has_deferred: bool,
    /// Whether all of the source has been sent.
    is_at_end: bool,
    /// The log time of the first placement in microseconds, rounded up, and when the writer began to use it.
    began: Option<(u64, Instant)>,
    /// The result so far.
    written: WrittenData,
}

impl DataWriter {
    /// Creates a writer with the placements of the first metachunks.
    pub(crate) fn new(
        spec: WriteSpec,
        context: Arc<WriteContext>,
        placer: Arc<dyn MetachunkPlacer>,
        memory: TransferMemory,
        placements: Vec<MetachunkPlacement>,
    ) -> Result<Self, Error> {
        let encoder = StripeEncoder::new(spec.policy.method)?;
        let done = WrittenData {
            metachunks: Vec::new(),
            size: 0,
            hash: Hash([0; 32]),
            md5: None,
            failures: Vec::new(),
        };
        Ok(Self {
            spec,
            context,
            placer,
            memory,
            encoder,
            source_stripes: u32::MAX,
            md5: None,
            placements: placements.into(),
            placement_task: None,
            next_placement_count: 1,
            finishing: VecDeque::new(),
            next_number: 0,
            failed_at: BTreeMap::new(),
            moves: 0,
            closed_bytes: 0,
            has_deferred: false,
            is_at_end: false,
            began: None,
            written: done,
        })
    }

    /// Discards the prepared placements, because an earlier attempt has used their write IDs.
    pub(crate) fn forget_placements(&mut self) {
        self.placements.clear();
    }

    /// Writes the whole source. After an error, none of the chunks is usable.
    pub(crate) async fn write(mut self, mut source: Source) -> Result<WrittenData, Error> {
        let failed = self.context.failed.clone();
        self.md5 = self.spec.hashers.as_ref().map(|hashers| source.sha256.start(hashers));
        // A failed metachunk stops the upload, even while it waits for the source.
        let written = tokio::select! {
            biased;
            () = failed.cancelled() => return Err(self.context.take_error()),
            result = self.write_all(&mut source.reader) => result,
        };
        self.written.hash = self.encoder.digest();
        match (written, source.file_check) {
            // The file was truncated.
            (Err(Error::LengthMismatch { expected, actual }), Some(_))
                if actual < expected && source.size == Some(expected) =>
            {
                return Err(Error::Source(source_file::modified_error()));
            }
            (Ok(()), Some(file)) => file.verify(self.written.hash).await.map_err(Error::Source)?,
            (written, _) => written?,
        }
        if let Some(md5) = self.md5 {
            self.written.md5 = Some(source.sha256.finish(md5).await);
        }
        Ok(self.written)
    }

    /// Like [`Self::write`], for bytes in memory whose hash is not needed.
    pub(crate) async fn write_unhashed(mut self, source: Source) -> Result<Vec<Metachunk>, Error> {
        self.encoder.is_hashing = false;
        Ok(self.write(source).await?.metachunks)
    }

    async fn write_all(
        &mut self,
        source: &mut (impl AsyncRead + Unpin + ?Sized),
    ) -> Result<(), Error> {
        let (mut active, mut partial_stripe) = (None, Vec::new());
        loop {
            self.wait_until_accepted(active.as_ref()).await;
            let first_block = active.as_ref().map_or(0, |active| active.checksums.blocks);
            let stripes = self.useful_stripes(active.as_ref());
            let mut batch = self.new_batch(&self.context.window, stripes, first_block).await;
            // A failure frees the window. Reading on would keep the upload from starting again.
            if self.context.failed.is_cancelled() {
                return Err(self.context.take_error());
            }
            batch.append(&std::mem::take(&mut partial_stripe));
            let began = Instant::now();
            let more = self.fill(source, &mut batch, &mut active).await?;
            if more {
                partial_stripe = batch.take_partial_stripe();
                let share = BATCH_TIME.div_duration_f64(began.elapsed());
                self.source_stripes =
                    (share * batch.bytes() as f64 / self.stripe_bytes() as f64) as u32;
            }
            if let Some(quota) = &mut self.spec.quota {
                quota.check(self.written.size).await?;
            }
            if batch.bytes() > 0 {
                self.send(batch, &mut active).await?;
            }
            if !more {
                break;
            }
        }
        self.check_length(true)?;
        self.is_at_end = true;
        self.close_metachunk(active.take()).await?;
        self.finish_all().await
    }

    fn stripe_bytes(&self) -> u64 {
        StripeGeometry::new(self.spec.policy.method).stripe_bytes()
    }

    /// An upload can start again only while it has read no more than [`window_bytes`].
    async fn wait_until_accepted(&self, active: Option<&OpenMetachunk>) {
        if let Some(active) = active
            && self.has_deferred
            && active.number == 0
            && self.written.size >= window_bytes(self.spec.policy.method)
        {
            active.writer.accepted.cancelled().await;
        }
    }

    /// Waits for the memory of one stripe, and returns the largest batch of up to `stripes` that the process can spare.
    async fn new_batch(
        &self,
        window: &TransferWindow,
        mut stripes: u32,
        first_block: u32,
    ) -> Batch {
        let method = self.spec.policy.method;
        let least = BatchLayout::new(method, 1);
        let mut permit = self.memory.reserve(window, least.buffer_bytes()).await;
        while stripes > 1 {
            let layout = BatchLayout::new(method, stripes);
            match self.memory.larger_buffer(permit, layout.buffer_bytes()) {
                Ok(buffer) => return Batch::new(buffer, layout, first_block),
                Err(unused) => permit = unused,
            }
            stripes = stripes.next_power_of_two() / 2;
        }
        Batch::new(self.memory.buffer_for(permit, least.buffer_bytes()), least, first_block)
    }

    fn useful_stripes(&self, active: Option<&OpenMetachunk>) -> u32 {
        let is_local = match active {
            Some(active) => active.writer.is_local,
            None => self.placements.front().is_some_and(|it| it.is_local(&self.context.servers)),
        };
        let is_accepted = self.written.size > window_bytes(self.spec.policy.method);
        let limit = match is_local {
            true => MAX_LOCAL_STRIPES,
            false if is_accepted => MAX_STRIPES,
            false => 1,
        };
        let open_bytes = active.map_or(0, |active| active.frames.length());
        let sent = self.closed_bytes + open_bytes;
        let unsent = self.spec.length.map_or(u64::MAX, |length| length.saturating_sub(sent));
        let room = unsent.min(self.spec.policy.metachunk_bytes() - open_bytes);
        room.div_ceil(self.stripe_bytes()).min(limit.min(self.source_stripes).into()) as u32
    }

    /// The size of a frame in blocks. Those of packs are short, because a read wants one small object.
    fn frame_blocks(&self) -> u8 {
        let is_short =
            self.spec.length.is_some_and(|bytes| bytes <= MAX_FRAMES as u64 * BLOCK_BYTES);
        if self.context.blob.is_pack() && is_short {
            1
        } else {
            self.spec.policy.method.data() as u8
        }
    }

    /// A stripe can be encoded where it was read only if it is also a stripe of the stored data.
    fn stripes_to_defer(&self, active: Option<&OpenMetachunk>) -> Defer {
        if !self.spec.compresses {
            Defer::None
        } else if self.context.blob.is_pack() || active.is_some_and(|it| !it.unsent.is_empty()) {
            Defer::All
        } else {
            Defer::Compressible
        }
    }

    /// Fills and encodes a batch, and returns false if the source ended. Opens a metachunk as soon as its first byte
    /// arrives. If the source stalls or a server is lost, closes the current metachunk; the next one then opens when the
    /// batch is sent.
    async fn fill(
        &mut self,
        source: &mut (impl AsyncRead + Unpin + ?Sized),
        batch: &mut Batch,
        active: &mut Option<OpenMetachunk>,
    ) -> Result<bool, Error> {
        let time_limit = if batch.is_large() { 2 * BATCH_TIME } else { self.spec.stall_timeout };
        let mut deadline = std::pin::pin!(sleep_until(Instant::now() + time_limit));
        let mut may_open = true;
        // The end of the source is briefly awaited with its last batch, so that the footers follow that at once.
        while !batch.is_full() || self.spec.length == Some(self.written.size) {
            let read = tokio::select! {
                biased;
                () = self.context.disturbed.notified(), if self.moves < MAX_MOVES => {
                    may_open = false;
                    Box::pin(self.move_to_other_volumes(active.take())).await?;
                    continue;
                }
                read = batch.read(source) => read.map_err(read_error)?,
                () = &mut deadline, if batch.is_large() || active.is_some() => {
                    if batch.is_large() || batch.is_full() {
                        break;
                    }
                    may_open = false;
                    self.close_metachunk(active.take()).await?;
                    continue;
                }
            };
            self.written.size += read as u64;
            self.check_length(false)?;
            let defer = self.stripes_to_defer(active.as_ref());
            self.encoder.encode(batch, read == 0, defer)?;
            if read == 0 {
                return Ok(false);
            }
            if active.is_none() && may_open {
                *active = Some(self.open_metachunk().await?);
                deadline.as_mut().reset(Instant::now() + time_limit);
            }
            if batch.is_full() && self.spec.length == Some(self.written.size) {
                deadline.as_mut().reset(Instant::now() + BATCH_TIME);
            }
        }
        Ok(true)
    }

    fn check_length(&self, is_at_end: bool) -> Result<(), Error> {
        let actual = self.written.size;
        match self.spec.length {
            Some(expected) if actual > expected || (is_at_end && actual != expected) => {
                Err(Error::LengthMismatch { expected, actual })
            }
            _ => Ok(()),
        }
    }

    /// Passes a batch to its metachunk.
    async fn send(
        &mut self,
        batch: Batch,
        active: &mut Option<OpenMetachunk>,
    ) -> Result<(), Error> {
        let mut current = match active.take() {
            Some(current) => current,
            // The previous metachunk was closed during this batch.
            None => self.open_metachunk().await?,
        };
        let sealed = batch.seal(&mut current.checksums);
        if sealed.encoded_bytes > 0 {
            current.frames.push_raw(sealed.encoded_bytes);
            current.push(sealed.blocks, sealed.encoded_bytes);
        }
        // The batch holds its window slot until it is both hashed and sent.
        let mut data = sealed.data;
        if let Some(md5) = &mut self.md5 {
            data.extend(sealed.deferred.iter().cloned());
            md5.push(data);
        }
        if !sealed.deferred.is_empty() {
            self.has_deferred = true;
            Box::pin(self.send_frames(&mut current, sealed.deferred)).await?;
        }
        let stripes = current.frames.length().div_ceil(self.stripe_bytes());
        let full = u64::from(self.spec.policy.chunk_blocks);
        if stripes == full {
            return self.close_metachunk(Some(current)).await;
        }
        let more_expected = self.spec.length.is_none_or(|length| length > self.written.size);
        let none_placed = self.placements.is_empty() && self.placement_task.is_none();
        if stripes >= full.div_ceil(2) && more_expected && none_placed {
            self.placement_task = Some(self.place_more());
        }
        *active = Some(current);
        Ok(())
    }
}
