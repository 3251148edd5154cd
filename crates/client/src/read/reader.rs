//! Reading parts of a content: which metachunks, in which order, and what to do when chunks
//! turn out to be elsewhere or gone.

use crate::{
    Damage, Damages, Error, VolumeRef,
    counters::Counters,
    download::Part,
    memory::{Memory, Window},
    metachunk::MetachunkReader,
    servers::ChunkServers,
};
use bytes::Bytes;
use futures::{
    StreamExt, TryStreamExt,
    future::BoxFuture,
    stream::{self, BoxStream},
};
use model::{BlobId, Extent, Hash, Metachunk, Method, Object, ObjectName, VolumeId};
use std::{collections::BTreeMap, ops::Range, sync::Arc, time::Duration};
use tokio::sync::mpsc;
use tokio_util::task::AbortOnDropHandle;

/// Parts that wait for the caller.
const PARTS_AHEAD: u32 = 4;

/// Bytes that make a part worth sending.
const PART_BYTES: usize = 256 * 1024;

/// What a reader asks of the metadata.
pub(crate) trait Contents: Send + Sync {
    /// Where the version is now.
    fn locate(&self) -> BoxFuture<'static, Result<(Object, Vec<VolumeRef>), Error>>;
    /// Tells of chunks that are damaged.
    fn report(&self, damages: Vec<Damage>) -> BoxFuture<'static, Result<(), Error>>;
}

/// What a read needs.
pub(crate) struct ReadContext {
    pub(crate) servers: Arc<ChunkServers>,
    pub(crate) memory: Memory,
    pub(crate) counters: Arc<Counters>,
    /// Of the section that is being read.
    pub(crate) contents: Arc<dyn Contents>,
    pub(crate) damages: Damages,
}

/// A version and where its volumes are reached, as last located.
pub(crate) struct Whereabouts {
    pub(crate) object: Object,
    pub(crate) volumes: BTreeMap<VolumeId, VolumeRef>,
}

impl Whereabouts {
    pub(crate) fn new(object: Object, volumes: Vec<VolumeRef>) -> Self {
        Self { object, volumes: volumes.into_iter().map(|v| (v.id, v)).collect() }
    }

    /// Whether it is time to locate again, for capabilities to read the rest.
    pub(crate) fn is_stale(&self) -> bool {
        self.volumes.values().any(|volume| volume.capabilities.is_stale())
    }
}

/// Chunk tables that are located together, and the bytes that are read from them.
pub(crate) struct Section {
    pub(crate) contents: Arc<dyn Contents>,
    pub(crate) whereabouts: Whereabouts,
    pub(crate) spans: Vec<Span>,
}

/// Ranges of a section, and the hash that their bytes must have.
pub(crate) struct Span {
    pub(crate) ranges: Vec<Range<u64>>,
    pub(crate) hash: Option<Hash>,
}

/// The sections of a read, in order.
pub(crate) type Sections = BoxStream<'static, Result<Section, Error>>;

impl Section {
    /// Ranges of a content that was located as a whole. `whole` says that they are all of it, so that
    /// its hash can be checked.
    pub(crate) fn only(
        contents: Arc<dyn Contents>,
        whereabouts: Whereabouts,
        ranges: &[Range<u64>],
        whole: bool,
    ) -> Sections {
        let hash = whereabouts.object.entry.hash.filter(|_| whole);
        let spans = vec![Span { ranges: ranges.to_vec(), hash }];
        stream::iter([Ok(Self { contents, whereabouts, spans })]).boxed()
    }
}

/// Starts reading.
pub(crate) fn start(
    context: ReadContext,
    sections: Sections,
) -> (mpsc::Receiver<Part>, AbortOnDropHandle<()>) {
    // Windows bound what waits in it; the end of the content takes a place, too.
    let (sender, receiver) = mpsc::channel(PARTS_AHEAD as usize + 1);
    let sink = Sink {
        sender,
        memory: context.memory.clone(),
        window: Window::new(PARTS_AHEAD),
        batch: Vec::new(),
        batched: 0,
        hasher: None,
        counters: context.counters.clone(),
    };
    let reader = Reader { context, sink };
    (receiver, AbortOnDropHandle::new(tokio::spawn(reader.run(sections))))
}

struct Reader {
    context: ReadContext,
    sink: Sink,
}

impl Reader {
    async fn run(mut self, sections: Sections) {
        let last = match self.read_all(sections).await {
            Ok(()) => Part::End,
            Err(error) => Part::Failed(error.traced(self.context.servers.trace.as_ref())),
        };
        // A caller that is gone does not need to know.
        self.sink.sender.send(last).await.ok();
    }

    async fn read_all(&mut self, mut sections: Sections) -> Result<(), Error> {
        while let Some(Section { contents, mut whereabouts, spans }) = sections.try_next().await? {
            self.context.contents = contents.clone();
            let known = self.context.damages.list().len();
            let result = self.read_spans(&mut whereabouts, spans).await;
            if self.context.damages.list().len() > known {
                let telling = report(contents, self.context.damages.clone());
                // The bytes are with the caller already. A program that ends with its read would
                // take the report with it: it waits, but not for long.
                tokio::time::timeout(REPORT_WAIT, tokio::spawn(telling)).await.ok();
            }
            result?;
        }
        Ok(())
    }

    async fn read_spans(
        &mut self,
        whereabouts: &mut Whereabouts,
        spans: Vec<Span>,
    ) -> Result<(), Error> {
        for Span { ranges, hash } in spans {
            self.sink.hasher = hash.map(|_| blake3::Hasher::new());
            self.read(whereabouts, ranges).await?;
            self.sink.check_hash(hash, &whereabouts.object)?;
        }
        Ok(())
    }

    async fn read(
        &mut self,
        whereabouts: &mut Whereabouts,
        ranges: Vec<Range<u64>>,
    ) -> Result<(), Error> {
        // All of them, of one state of the object: it may be located again on the way, and each
        // piece is then checked to be what it was.
        let object = &whereabouts.object;
        let pieces: Vec<Piece> =
            ranges.into_iter().flat_map(|range| pieces(object, range)).collect();
        for piece in pieces {
            self.renew(whereabouts).await;
            if !piece.is_in(&whereabouts.object) {
                return Err(Error::unavailable("the object was replaced while it was read"));
            }
            let reader =
                MetachunkReader::new(&self.context, whereabouts, piece.extent, piece.metachunk)?;
            Box::pin(reader.read(piece.range, &mut self.sink)).await?;
        }
        self.sink.flush().await
    }

    /// Locates again before a metachunk, if that is due. Where nobody answers, what there is
    /// has to do: it is good for a while yet.
    async fn renew(&self, whereabouts: &mut Whereabouts) {
        if whereabouts.is_stale()
            && let Ok((object, volumes)) = self.context.contents.locate().await
        {
            *whereabouts = Whereabouts::new(object, volumes);
        }
    }
}

/// A part of a metachunk.
#[derive(Debug, PartialEq, Eq)]
struct Piece {
    extent: usize,
    metachunk: u32,
    shape: Shape,
    /// Within the metachunk.
    range: Range<u64>,
}

/// What a metachunk is, wherever its chunks are.
#[derive(Debug, PartialEq, Eq)]
struct Shape {
    origin: BlobId,
    method: Method,
    length: u64,
}

impl Shape {
    fn new(extent: &Extent, row: &Metachunk) -> Self {
        Self { origin: extent.origin, method: extent.method, length: row.length }
    }
}

impl Piece {
    /// Whether an object that was located later has the metachunk still.
    fn is_in(&self, object: &Object) -> bool {
        let extent = object.extents().get(self.extent);
        let shape = extent.and_then(|extent| {
            extent.metachunks.get(self.metachunk as usize).map(|row| Shape::new(extent, row))
        });
        shape.as_ref() == Some(&self.shape)
    }
}

/// The parts of metachunks that a range of the content is made of.
fn pieces(object: &Object, range: Range<u64>) -> Vec<Piece> {
    let mut pieces = Vec::new();
    let mut start = 0;
    for (extent, table) in object.extents().iter().enumerate() {
        for (metachunk, row) in (0u32..).zip(&table.metachunks) {
            let end = start + row.length;
            let (from, to) = (range.start.max(start), range.end.min(end));
            if from < to {
                let shape = Shape::new(table, row);
                pieces.push(Piece { extent, metachunk, shape, range: from - start..to - start });
            }
            start = end;
        }
    }
    pieces
}

/// How long the end of a read waits for its damages to be told of; telling goes on afterwards.
const REPORT_WAIT: Duration = Duration::from_secs(3);

/// Chunks in one report: the server has them verified one by one, within the call's deadline.
const DAMAGES_PER_REPORT: usize = 128;

/// Tells of damages that are still where they were found.
async fn report(contents: Arc<dyn Contents>, damages: Damages) {
    // Chunks may have moved, or the version gone, since the read began.
    let Ok((object, _)) = contents.locate().await else { return };
    for confirmed in damages.confirmed_by(&object).chunks(DAMAGES_PER_REPORT) {
        if let Err(error) = contents.report(confirmed.to_vec()).await {
            tracing::debug!(%error, "damage could not be reported");
            return;
        }
    }
}

/// Where the bytes go, in order.
pub(crate) struct Sink {
    sender: mpsc::Sender<Part>,
    memory: Memory,
    window: Window,
    batch: Vec<Bytes>,
    batched: usize,
    hasher: Option<blake3::Hasher>,
    counters: Arc<Counters>,
}

impl Sink {
    /// Takes the next bytes.
    pub(crate) async fn push(&mut self, slices: Vec<Bytes>) -> Result<(), Error> {
        for slice in slices {
            if let Some(hasher) = &mut self.hasher {
                hasher.update(&slice);
            }
            self.batched += slice.len();
            self.batch.push(slice);
        }
        if self.batched >= PART_BYTES { self.flush().await } else { Ok(()) }
    }

    async fn flush(&mut self) -> Result<(), Error> {
        if self.batched == 0 {
            return Ok(());
        }
        Counters::add(&self.counters.bytes_read, self.batched as u64);
        let room = self.memory.room(&self.window, self.batched).await;
        self.batched = 0;
        let part = Part::Bytes(std::mem::take(&mut self.batch), room);
        let gone = |_| Error::unavailable("the reader of the content went away");
        self.sender.send(part).await.map_err(gone)
    }

    fn check_hash(&self, expected: Option<Hash>, object: &Object) -> Result<(), Error> {
        let Some(hasher) = &self.hasher else { return Ok(()) };
        let actual = *hasher.finalize().as_bytes();
        if expected.is_some_and(|expected| expected.0 != actual) {
            return Err(wrong_hash(&object.entry.name));
        }
        Ok(())
    }
}

pub(crate) fn wrong_hash(object: &ObjectName) -> Error {
    Error::corrupt(format!("the content of {object} does not have the hash it was stored with"))
}
