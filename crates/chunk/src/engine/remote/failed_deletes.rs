//! Deletions that the provider rejects. The volume still accepts chunks, but deleted data stays stored and
//! billed.

use model::ChunkName;
use provider::{Error, FailureKind};
use std::time::Duration;
use tokio::time::Instant;

/// Timeouts and server errors are reported once they have lasted this long.
const REPORT_AFTER: Duration = Duration::from_secs(60);

/// A failure is forgotten after this time. The deletion queue retries more often.
const FORGET_AFTER: Duration = Duration::from_secs(10 * 60);

#[derive(Default)]
pub(super) struct FailedDeletes {
    /// The error, if any, from deleting the old versions of the lease file after the last renewal.
    pub(super) after_renewal: Option<Error>,
    last_chunk: Option<FailedDeletion>,
}

/// The latest of a series of failures.
struct FailedDeletion {
    chunk: ChunkName,
    error: Error,
    first_failed_at: Instant,
    last_failed_at: Instant,
}

impl FailedDeletes {
    /// Records the outcome of a chunk's deletion.
    pub(super) fn note(&mut self, chunk: ChunkName, failure: Option<&Error>) {
        let last = Instant::now();
        match failure.cloned() {
            Some(error) => {
                let first = self.recent().map_or(last, |failed| failed.first_failed_at);
                self.last_chunk = Some(FailedDeletion {
                    chunk,
                    error,
                    first_failed_at: first,
                    last_failed_at: last,
                });
            }
            None => _ = self.last_chunk.take_if(|failed| failed.chunk == chunk),
        }
    }

    fn recent(&self) -> Option<&FailedDeletion> {
        self.last_chunk.as_ref().filter(|failed| failed.last_failed_at.elapsed() < FORGET_AFTER)
    }

    pub(super) fn problem(&self) -> Option<String> {
        let persists = |failed: &&FailedDeletion| {
            !matches!(failed.error.kind, FailureKind::Transient(_))
                || failed.last_failed_at - failed.first_failed_at >= REPORT_AFTER
        };
        let error = self
            .after_renewal
            .as_ref()
            .or(self.recent().filter(persists).map(|failed| &failed.error))?;
        Some(format!(
            "deletions fail, so deleted data stays at the provider ({error}). The key must \
             be allowed to list and delete versions, and the bucket must have no retention or \
             legal hold"
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn server_errors_are_a_problem_only_while_they_last() {
        let chunk = "0001abcdef060708090a0b0c0d0e0f00.7.11.0123456789abcdef".parse().unwrap();
        let error =
            Error { kind: FailureKind::Transient(Duration::ZERO), message: "500".to_owned() };
        let mut failures = FailedDeletes::default();
        failures.note(chunk, Some(&error));
        tokio::time::advance(REPORT_AFTER).await;
        assert_eq!(failures.problem(), None);
        failures.note(chunk, Some(&error));
        assert!(failures.problem().is_some());
        tokio::time::advance(FORGET_AFTER).await;
        assert_eq!(failures.problem(), None);
    }
}
