//! The pass that an operator requests: it compresses stored data, or decompresses it while compression is off.
//!
//! Data keeps its policy, code and volume class. A pass that was interrupted starts again, and finds less to do.

use super::{IDLE_INTERVAL, convert::Conversion};
use crate::{blobs::policy_of, draft::PackDraft};
use meta::packs::{ChunkMapCursor, ReencodeTarget};
use model::{BLOCK_BYTES, BlobId, DataKind, Error, Extent, WorkerPass};
use stripe::frame::FrameIndex;
use tokio::time::sleep;

/// The most blocks of an extent that are read to tell whether rewriting it is worthwhile.
const SAMPLES: u64 = 8;

impl Conversion {
    pub(super) async fn run_pass(self, mut pass: WorkerPass) -> Result<(), Error> {
        let mut cursor = Some(ChunkMapCursor::default());
        while let Some(after) = cursor {
            let (page, next) = self.partition().stored_data(after).await?;
            for (extent, kind) in page {
                while self.partition().reason_to_wait().is_some() {
                    sleep(IDLE_INTERVAL).await;
                }
                match Box::pin(self.apply_compression(&extent, kind)).await {
                    Ok(is_rewritten) => pass.counts.moved += u64::from(is_rewritten),
                    Err(_) if !self.partition().has_extent(&extent.blob)? => {}
                    Err(error) => {
                        tracing::warn!(blob = %extent.blob, %error, "cannot change the compression of stored data");
                        pass.counts.stuck += 1;
                    }
                }
            }
            cursor = next;
        }
        self.partition().note_conversion();
        self.partition().finish_pass(pass).await
    }

    /// Returns whether the data was rewritten.
    async fn apply_compression(&self, extent: &Extent, kind: DataKind) -> Result<bool, Error> {
        let compresses = self.partition().compresses()?;
        if extent.is_compressed() == compresses {
            return Ok(false);
        }
        let target = self.partition().target(&extent.policy)?;
        let has_transition = self
            .partition()
            .extent_source(&extent.blob)?
            .is_some_and(|source| source.request.is_some());
        if kind == DataKind::Upload || has_transition || !target.has_class(extent) {
            let why = "it belongs to an open upload, or waits for another policy: run the pass again later";
            // Whoever turns compression off relies on all data being readable without it.
            return if compresses { Ok(false) } else { Err(Error::unavailable(why)) };
        }
        // A link would lose the chunks that it shares, and a provider charges for reads.
        let is_costly = kind == DataKind::Linked || target.is_remote();
        if compresses && (is_costly || !self.saves_space(extent).await?) {
            return Ok(false);
        }
        match kind {
            DataKind::Packed => self.rewrite_pack(extent, &target).await,
            _ => self.rewrite_extent(&extent.blob, compresses).await,
        }
    }

    /// Whether compression saves an eighth of some blocks from all over an extent.
    async fn saves_space(&self, extent: &Extent) -> Result<bool, Error> {
        let length = extent.length();
        let distance = length.div_ceil(SAMPLES).next_multiple_of(BLOCK_BYTES);
        let (mut plain, mut stored) = (0, 0);
        for start in (0..SAMPLES).map(|sample| sample * distance).filter(|start| *start < length) {
            let bytes = BLOCK_BYTES.min(length - start);
            self.pace(bytes).await;
            let mut reader = self.converter.blobs.open(extent, start..start + bytes)?;
            let sample = [reader.read(start, bytes).await?];
            let mut frames = FrameIndex::new(extent.origin, 0, 1);
            frames.push(&sample, false).map_err(|error| Error::internal(error.to_string()))?;
            plain += bytes;
            stored += frames.stored_length();
        }
        Ok(stored * 8 <= plain * 7 && stored < plain)
    }

    /// Rewrites an extent, one segment after another from its end.
    async fn rewrite_extent(&self, blob: &BlobId, compresses: bool) -> Result<bool, Error> {
        let mut is_rewritten = false;
        loop {
            let _permits = self.converter.limits.admit(self.partition(), &self.owner).await;
            let source = self.partition().extent_source(blob)?;
            let Some(source) = source.filter(|source| source.extent.is_compressed() != compresses)
            else {
                return Ok(is_rewritten);
            };
            if source.request.is_some() {
                return Err(Error::unavailable("another policy was requested for it meanwhile"));
            }
            // The old chunks stay for the grace period, and for as long as a link shares them.
            self.partition().target(&source.extent.policy)?.check_growth()?;
            let policy = policy_of(&source.extent);
            self.replace_last_segment(source, policy).await?;
            is_rewritten = true;
        }
    }

    async fn rewrite_pack(&self, pack: &Extent, target: &ReencodeTarget) -> Result<bool, Error> {
        let limits = &self.converter.limits;
        let _permits =
            (limits.admit(self.partition(), &self.owner).await, limits.packs.acquire().await);
        let objects = self.partition().pack_objects(&pack.blob)?;
        if objects.is_empty() {
            return Ok(false);
        }
        target.check_growth()?;
        let mut draft = PackDraft::default();
        self.gather(&mut draft, pack, objects).await?;
        self.write_pack(draft, policy_of(pack), Vec::new()).await.map(|()| true)
    }
}
