//! Places, opens and closes the metachunks of an upload.

use super::{DataWriter, MAX_PLACEMENTS};
use crate::{
    Error,
    error::VolumeFailure,
    write::{
        encoder::MetachunkChecksums,
        metachunk::{MetachunkPlacement, MetachunkWriter},
    },
};
use bytes::Bytes;
use model::{BlobId, FooterMark, Label, Metachunk, VolumeId};
use std::{collections::VecDeque, time::Duration};
use stripe::{StoredFooter, frame::FrameIndex};
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;

/// Maximum number of metachunks that await acknowledgement while a later one is written.
const MAX_FINISHING_METACHUNKS: usize = 2;

/// For how long an upload avoids a volume that has failed. A restarted server is soon needed again.
const AVOID_DURATION: Duration = Duration::from_secs(10);

/// A metachunk that is being written.
pub(super) struct OpenMetachunk {
    pub(super) number: u32,
    pub(super) placement: MetachunkPlacement,
    pub(super) writer: MetachunkWriter,
    pub(super) checksums: MetachunkChecksums,
    /// All data that it has received.
    pub(super) frames: FrameIndex,
    /// The stored bytes that have been sent, and when the last were.
    pub(super) sent_bytes: u64,
    pub(super) last_sent: Instant,
    /// The frames, or their rest, that do not fill a stripe yet.
    pub(super) unsent: VecDeque<Bytes>,
    /// The content id of its footers. It is final once the metachunk is closed.
    pub(super) content: BlobId,
}

impl OpenMetachunk {
    pub(super) fn push(&mut self, blocks: Vec<Bytes>, bytes: u64) {
        self.writer.push(blocks);
        self.sent_bytes += bytes;
        self.last_sent = Instant::now();
    }

    pub(super) fn unsent_bytes(&self) -> u64 {
        self.unsent.iter().map(|piece| piece.len() as u64).sum()
    }

    pub(super) fn stored_on(&self, volumes: Vec<Option<VolumeId>>) -> Metachunk {
        Metachunk {
            length: self.frames.length(),
            compression: self.frames.for_row(),
            write: self.placement.write_id,
            volumes,
            rewritten: Vec::new(),
        }
    }
}

impl DataWriter {
    /// Opens the next metachunk.
    pub(super) async fn open_metachunk(&mut self) -> Result<OpenMetachunk, Error> {
        // After a slow source, placements may have stale capabilities and must be requested again.
        loop {
            self.placements.retain(|placed| !placed.is_stale());
            if !self.placements.is_empty() {
                break;
            }
            let placing = match self.placement_task.take() {
                Some(placing) => placing,
                None => self.place_more(),
            };
            let placed = placing.await.map_err(|error| Error::internal(error.to_string()))??;
            if placed.is_empty() {
                return Err(Error::internal("the prepare response has no placements"));
            }
            self.placements.extend(placed);
        }
        let Some(placed) = self.placements.pop_front() else {
            return Err(Error::internal("no placement is available"));
        };
        self.began.get_or_insert(((placed.write_id.millis() + 1) * 1000, Instant::now()));
        let number = self.next_number;
        self.next_number += 1;
        Ok(self.open_at(number, placed))
    }

    pub(super) fn open_at(&self, number: u32, placement: MetachunkPlacement) -> OpenMetachunk {
        let writer = MetachunkWriter::open(self.context.clone(), number, &placement);
        let checksums = MetachunkChecksums::new(self.context.blob, number, self.spec.policy.method);
        OpenMetachunk {
            number,
            placement,
            writer,
            checksums,
            frames: FrameIndex::new(self.context.blob, number, self.frame_blocks()),
            sent_bytes: 0,
            last_sent: Instant::now(),
            unsent: VecDeque::new(),
            content: self.spec.content,
        }
    }

    /// Requests more placements. The number doubles each time, because a long upload is likely to continue.
    pub(super) fn place_more(
        &mut self,
    ) -> AbortOnDropHandle<Result<Vec<MetachunkPlacement>, Error>> {
        let remaining_bytes =
            self.spec.length.map(|length| length.saturating_sub(self.written.size));
        let metachunk = self.spec.policy.metachunk_bytes().max(1);
        let metachunks_needed = remaining_bytes
            .map_or(u64::MAX, |remaining_bytes| remaining_bytes.div_ceil(metachunk).max(1));
        let count = u64::from(self.next_placement_count).min(metachunks_needed) as u32;
        self.next_placement_count = (self.next_placement_count * 2).min(MAX_PLACEMENTS);
        let avoid = self.recently_failed_volumes();
        AbortOnDropHandle::new(tokio::spawn(self.placer.place(count, avoid)))
    }

    /// Closes a metachunk: queues its footers, and awaits its acknowledgements while the next one is written. A
    /// metachunk without data is discarded.
    pub(super) async fn close_metachunk(
        &mut self,
        active: Option<OpenMetachunk>,
    ) -> Result<(), Error> {
        let Some(mut active) = active else { return Ok(()) };
        if active.frames.length() == 0 {
            // The next metachunk reuses this number, but with a new placement: a server may not have noticed yet that
            // its chunk was abandoned.
            self.next_number = active.number;
            return Ok(());
        }
        if let bytes @ 1.. = active.unsent_bytes() {
            Box::pin(self.send_unsent(&mut active, bytes)).await?;
        }
        self.closed_bytes += active.frames.length();
        active.content = self.content_of_closed();
        self.send_footers(&active);
        self.finishing.push_back(active);
        while self.finishing.len() > MAX_FINISHING_METACHUNKS {
            self.finish_oldest().await?;
        }
        Ok(())
    }

    /// The content id for the metachunk that has just been closed. It tells a salvage whether it has found the end of
    /// the upload, and which of two uploads ended first.
    fn content_of_closed(&self) -> BlobId {
        let mut content = self.spec.content;
        if let Some((micros, instant)) = self.began {
            let now = micros.saturating_add(instant.elapsed().as_micros() as u64);
            content = Label::content_with_time(content, self.context.blob, now);
        }
        // A last stripe that is not full can fill the metachunk before the writer has noticed the end of the source.
        let is_last = self.is_at_end
            || self.spec.length == Some(self.closed_bytes)
            || !self.closed_bytes.is_multiple_of(self.stripe_bytes());
        if is_last {
            FooterMark::Last.apply(content)
        } else if self.spec.length.is_some() {
            FooterMark::Continued.apply(content)
        } else {
            content
        }
    }

    pub(super) fn send_footers(&self, metachunk: &OpenMetachunk) {
        let footers: Vec<Bytes> = (0..self.spec.policy.method.width() as u8)
            .map(|position| Bytes::from(self.footer(metachunk, position).encode()))
            .collect();
        metachunk.writer.end(footers);
    }

    fn footer(&self, active: &OpenMetachunk, position: u8) -> StoredFooter {
        StoredFooter {
            origin: self.context.blob,
            content: active.content,
            metachunk: active.number,
            position,
            length: active.sent_bytes,
            frames: active.frames.is_compressed().then(|| active.frames.clone()),
            stripes_hash: active.checksums.stripes.finish(),
            policy: self.spec.policy.name.clone(),
            method: self.spec.policy.method,
            account: self.spec.account.clone(),
            container: self.spec.container.clone(),
            object: self.spec.object.clone(),
        }
    }

    /// Waits for the oldest closed metachunk.
    async fn finish_oldest(&mut self) -> Result<(), Error> {
        // The metachunk stays in the queue during the wait, so that it is not lost if this future is cancelled.
        let Some(oldest) = self.finishing.front_mut() else { return Ok(()) };
        let outcome = oldest.writer.wait().await?;
        let Some(oldest) = self.finishing.pop_front() else { return Ok(()) };
        self.record_failures(outcome.failures);
        let mut metachunk = oldest.stored_on(outcome.volumes);
        if metachunk.durable() < self.context.quorum {
            metachunk = Box::pin(self.rewrite(oldest, &metachunk)).await?;
        }
        self.written.metachunks.push(metachunk);
        Ok(())
    }

    pub(super) async fn finish_all(&mut self) -> Result<(), Error> {
        while !self.finishing.is_empty() {
            self.finish_oldest().await?;
        }
        Ok(())
    }

    /// Ends the current metachunk, and discards the placements that were made before a server failed or began to stop.
    pub(super) async fn move_to_other_volumes(
        &mut self,
        active: Option<OpenMetachunk>,
    ) -> Result<(), Error> {
        self.moves += 1;
        self.close_metachunk(active).await?;
        self.finish_all().await?;
        self.placements.clear();
        self.placement_task = None;
        Ok(())
    }

    pub(super) fn recently_failed_volumes(&self) -> Vec<VolumeId> {
        let recent = self.failed_at.iter().filter(|(_, at)| at.elapsed() < AVOID_DURATION);
        recent.map(|(volume, _)| *volume).collect()
    }

    pub(super) fn record_failures(&mut self, failures: Vec<VolumeFailure>) {
        self.failed_at.extend(failures.iter().map(|failure| (failure.volume, Instant::now())));
        self.written.failures.extend(failures);
    }
}
