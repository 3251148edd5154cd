//! Limits on verifying remote chunks, because reads and endless re-uploads cost money.

use super::RemoteEngine;
use crate::{VolumeError, engine::StorageEngine, error::VerifyFailure};
use model::ChunkName;
use std::{collections::BTreeSet, time::Duration};
use tokio::time::Instant;

/// The file that keeps the circuit breaker tripped until an operator removes it.
pub(super) const BREAKER_FILE: &str = "brake";

/// If more chunks than this go missing in a day, the circuit breaker trips, because something must be deleting them.
const MAX_MISSING: usize = 100;

const MAX_VERIFIED: usize = 100_000;

const DAY: Duration = Duration::from_secs(24 * 3600);

/// One day's verification results, and the state of the circuit breaker.
pub(super) struct VerifyHistory {
    since: Instant,
    verified: BTreeSet<ChunkName>,
    missing: BTreeSet<ChunkName>,
    is_tripped: bool,
}

impl VerifyHistory {
    pub(super) fn new(is_tripped: bool) -> Self {
        Self {
            since: Instant::now(),
            verified: BTreeSet::new(),
            missing: BTreeSet::new(),
            is_tripped,
        }
    }
}

impl RemoteEngine {
    /// Verifies a chunk with `read`, or only checks that it exists if it was verified today.
    pub(crate) async fn verify<T>(
        &self,
        name: &ChunkName,
        read: impl Future<Output = Result<T, VerifyFailure>>,
    ) -> Result<(), VerifyFailure> {
        let was_verified = {
            let history = &mut self.0.state.lock().verify_history;
            if history.since.elapsed() > DAY {
                *history = VerifyHistory::new(history.is_tripped);
            }
            history.verified.contains(name)
        };
        let verdict = if was_verified {
            self.stat(name).await.map(drop).map_err(Into::into)
        } else {
            read.await.map(drop)
        };
        match &verdict {
            Ok(()) => {
                let verified = &mut self.0.state.lock().verify_history.verified;
                verified.extend((verified.len() < MAX_VERIFIED).then_some(*name));
            }
            Err(VerifyFailure::Volume(VolumeError::NotFound(_))) => self.note_missing(name).await?,
            Err(_) => {}
        }
        verdict
    }

    async fn note_missing(&self, name: &ChunkName) -> Result<(), VolumeError> {
        self.check_breaker()?;
        let is_too_many = {
            let missing = &mut self.0.state.lock().verify_history.missing;
            missing.insert(*name);
            missing.len() > MAX_MISSING
        };
        if is_too_many {
            self.in_local_dir("trip the circuit breaker", |disk, dir| {
                disk::replace_file(disk, &dir.join(BREAKER_FILE), b"")
            })
            .await?;
            self.0.state.lock().verify_history = VerifyHistory::new(true);
        }
        self.check_breaker()
    }

    pub(super) fn check_breaker(&self) -> Result<(), VolumeError> {
        if !self.0.state.lock().verify_history.is_tripped {
            return Ok(());
        }
        Err(self.unreachable_error(format_args!(
            "over {MAX_MISSING} chunks went missing in a day: check for a lifecycle rule or \
             a program that deletes them. Then remove {} on its server to resume repairs",
            self.0.dir.join(BREAKER_FILE).display()
        )))
    }

    pub(super) async fn poll_breaker_reset(&self) {
        let is_removed = || {
            self.in_local_dir("check the circuit breaker", |disk, dir| {
                Ok(!disk.exists(&dir.join(BREAKER_FILE))?)
            })
        };
        if self.check_breaker().is_err() && is_removed().await.unwrap_or(false) {
            self.0.state.lock().verify_history.is_tripped = false;
        }
    }
}
