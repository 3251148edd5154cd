//! Compresses the stripes that the encoder has deferred, and cuts their frames into stripes again.

use super::{DataWriter, OpenMetachunk};
use crate::Error;
use bytes::Bytes;

impl DataWriter {
    /// Turns pieces of 64 KiB into frames, and sends the stripes that those fill.
    pub(super) async fn send_frames(
        &mut self,
        metachunk: &mut OpenMetachunk,
        pieces: Vec<Bytes>,
    ) -> Result<(), Error> {
        // Slow text could leave the servers without a block until they give up. A raw stripe always fills one.
        let is_starving = metachunk.last_sent.elapsed() >= self.spec.stall_timeout * 2 / 3;
        let mut raw_blocks = if is_starving { self.spec.policy.method.data() } else { 0 };
        for frame in pieces.chunks(metachunk.frames.frame_blocks()) {
            let mut compressed = None;
            if raw_blocks > 0 {
                raw_blocks = raw_blocks.saturating_sub(frame.len());
                metachunk.frames.push_raw(frame.iter().map(|piece| piece.len() as u64).sum());
            } else {
                let pushed = metachunk.frames.push(frame, self.spec.verifies_frames);
                compressed = pushed.map_err(|error| {
                    Error::internal(format!(
                        "cannot compress metachunk {}: {error}",
                        metachunk.number
                    ))
                })?;
            }
            match compressed {
                Some(stored) => {
                    metachunk.unsent.push_back(stored);
                    // A batch would hold this thread for milliseconds.
                    tokio::task::yield_now().await;
                }
                None => metachunk.unsent.extend(frame.iter().cloned()),
            }
        }
        drop(pieces);
        let stripes = metachunk.unsent_bytes() / self.stripe_bytes();
        self.send_unsent(metachunk, stripes * self.stripe_bytes()).await?;
        // The rest is copied, so that it keeps no batch of the source in memory.
        let rest = metachunk.unsent.make_contiguous().concat();
        metachunk.unsent.clear();
        metachunk.unsent.extend((!rest.is_empty()).then(|| Bytes::from(rest)));
        Ok(())
    }

    /// Encodes and sends the first `bytes` of the unsent frames. Only the last stripe of a metachunk may be short.
    pub(super) async fn send_unsent(
        &mut self,
        metachunk: &mut OpenMetachunk,
        mut bytes: u64,
    ) -> Result<(), Error> {
        while bytes > 0 {
            let stripes = bytes.div_ceil(self.stripe_bytes()) as u32;
            // A batch of the source may be held meanwhile, so these batches have a window of their own.
            let window = &self.context.frame_window;
            let mut batch = self.new_batch(window, stripes, metachunk.checksums.blocks).await;
            while bytes > 0 && !batch.is_full() {
                let stripe_bytes = bytes.min(self.stripe_bytes());
                let end = batch.bytes() + stripe_bytes as usize;
                while batch.bytes() < end
                    && let Some(piece) = metachunk.unsent.front_mut()
                {
                    batch.append(&piece.split_to(piece.len().min(end - batch.bytes())));
                    metachunk.unsent.pop_front_if(|piece| piece.is_empty());
                }
                bytes -= stripe_bytes;
                self.encoder.encode_stored(&mut batch)?;
            }
            let sealed = batch.seal(&mut metachunk.checksums);
            metachunk.push(sealed.blocks, sealed.encoded_bytes);
        }
        Ok(())
    }
}
