//! Combines the footer checks of concurrent repairs into one call per volume.
//!
//! A call never covers several volumes of a server, because a disk that hangs would delay the checks of the others.

use model::{ChunkName, VolumeId};
use parking_lot::Mutex;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::{sync::OnceCell, time::sleep};

/// How long a batch waits for more chunks.
const LINGER: Duration = Duration::from_millis(2);

/// Maximum chunks per call. A hard disk reads their footers within a second.
const MAX_CHUNKS: usize = 32;

/// The latest batch of each volume.
#[derive(Default)]
pub struct FooterChecks(Mutex<BTreeMap<VolumeId, Arc<FooterBatch>>>);

#[derive(Default)]
struct FooterBatch {
    request: Mutex<BatchRequest>,
    /// The response: the chunks that look lost.
    suspects: OnceCell<Vec<ChunkName>>,
}

#[derive(Default)]
struct BatchRequest {
    chunks: Vec<ChunkName>,
    is_sent: bool,
}

impl FooterChecks {
    /// Adds a chunk to its volume's batch, and returns whether `call` names it as a suspect. One caller makes the call
    /// for the whole batch. If that caller is cancelled, another takes over.
    pub async fn looks_lost<F: Future<Output = Vec<ChunkName>>>(
        &self,
        volume: VolumeId,
        chunk: ChunkName,
        call: impl FnOnce(Vec<ChunkName>) -> F,
    ) -> bool {
        let batch = self.join_batch(volume, chunk);
        let send = || async {
            sleep(LINGER).await;
            call(batch.close()).await
        };
        batch.suspects.get_or_init(send).await.contains(&chunk)
    }

    fn join_batch(&self, volume: VolumeId, chunk: ChunkName) -> Arc<FooterBatch> {
        let mut batches = self.0.lock();
        let batch = batches.entry(volume).or_default();
        while !batch.try_add(chunk) {
            *batch = Arc::default();
        }
        batch.clone()
    }
}

impl FooterBatch {
    fn try_add(&self, chunk: ChunkName) -> bool {
        let mut request = self.request.lock();
        let is_open = !request.is_sent && request.chunks.len() < MAX_CHUNKS;
        if is_open {
            request.chunks.push(chunk);
        }
        is_open
    }

    fn close(&self) -> Vec<ChunkName> {
        let mut request = self.request.lock();
        request.is_sent = true;
        request.chunks.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::future::join_all;
    use model::{BlobId, WriteId};
    use std::future::{pending, ready};
    use tokio::time::timeout;

    fn chunk(metachunk: u32) -> ChunkName {
        ChunkName { blob: BlobId([1; 16]), metachunk, position: 0, write: WriteId(1) }
    }

    #[tokio::test(start_paused = true)]
    async fn concurrent_checks_of_a_volume_share_bounded_calls() {
        let (checks, calls) = (FooterChecks::default(), Mutex::new(Vec::new()));
        let check = |number: u32| {
            checks.looks_lost(VolumeId(number / 40), chunk(number), |mut chunks| {
                calls.lock().push(chunks.len());
                chunks.retain(|chunk| chunk.metachunk % 3 == 1);
                ready(chunks)
            })
        };
        let expected: Vec<_> = (0..45).map(|number| number % 3 == 1).collect();
        assert_eq!(join_all((0..45).map(check)).await, expected);
        assert!(check(46).await, "a later check starts a new batch");
        calls.lock().sort_unstable();
        assert_eq!(*calls.lock(), [1, 5, 8, MAX_CHUNKS]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_call_that_hangs_delays_only_its_batch_until_it_is_cancelled() {
        let checks = FooterChecks::default();
        let results = tokio::join!(
            biased;
            timeout(10 * LINGER, checks.looks_lost(VolumeId(1), chunk(0), |_| pending())),
            checks.looks_lost(VolumeId(1), chunk(1), ready),
            timeout(5 * LINGER, checks.looks_lost(VolumeId(2), chunk(2), ready)),
        );
        assert!(matches!(results, (Err(_), true, Ok(true))), "{results:?}");
    }
}
