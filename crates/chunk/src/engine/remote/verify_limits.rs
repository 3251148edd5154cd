//! Verifications of chunks in a bucket: reading one costs money, and so does uploading it again for ever.

use super::Remote;
use crate::{VolumeError, engine::Engine, verify::Unverified};
use model::ChunkName;
use std::{collections::BTreeSet, time::Duration};
use tokio::time::Instant;

/// The file that keeps the brake on until an operator removes it.
pub(super) const BRAKE: &str = "brake";

/// So many chunks do not go missing in a day unless somebody deletes them.
const MAX_MISSING: usize = 100;

const MAX_WHOLE: usize = 100_000;

const DAY: Duration = Duration::from_secs(24 * 3600);

/// The verdicts of one day.
pub(super) struct Doubts {
    since: Instant,
    whole: BTreeSet<ChunkName>,
    missing: BTreeSet<ChunkName>,
    is_braked: bool,
}

impl Doubts {
    pub(super) fn new(is_braked: bool) -> Self {
        Self { since: Instant::now(), whole: BTreeSet::new(), missing: BTreeSet::new(), is_braked }
    }
}

impl Remote {
    /// Verifies a chunk by `read`, or only looks for it if it was found whole today.
    pub(crate) async fn verify<T>(
        &self,
        name: &ChunkName,
        read: impl Future<Output = Result<T, Unverified>>,
    ) -> Result<(), Unverified> {
        let was_whole = {
            let doubts = &mut self.0.state.lock().doubts;
            if doubts.since.elapsed() > DAY {
                *doubts = Doubts::new(doubts.is_braked);
            }
            doubts.whole.contains(name)
        };
        let verdict = if was_whole {
            self.stat(name).await.map(drop).map_err(Into::into)
        } else {
            read.await.map(drop)
        };
        match &verdict {
            Ok(()) => {
                let whole = &mut self.0.state.lock().doubts.whole;
                whole.extend((whole.len() < MAX_WHOLE).then_some(*name));
            }
            Err(Unverified::Volume(VolumeError::NotFound(_))) => self.note_missing(name).await?,
            Err(_) => {}
        }
        verdict
    }

    async fn note_missing(&self, name: &ChunkName) -> Result<(), VolumeError> {
        self.check_brake()?;
        let is_much = {
            let missing = &mut self.0.state.lock().doubts.missing;
            missing.insert(*name);
            missing.len() > MAX_MISSING
        };
        if is_much {
            self.on_disk("set the brake", |disk, dir| {
                disk::replace_file(disk, &dir.join(BRAKE), b"")
            })
            .await?;
            self.0.state.lock().doubts = Doubts::new(true);
        }
        self.check_brake()
    }

    pub(super) fn check_brake(&self) -> Result<(), VolumeError> {
        if !self.0.state.lock().doubts.is_braked {
            return Ok(());
        }
        Err(self.unreachable(format_args!(
            "over {MAX_MISSING} chunks went missing in a day: look for a lifecycle rule or somebody who deletes them. \
             Then remove {} on its server, and repairs go on",
            self.0.dir.join(BRAKE).display()
        )))
    }

    pub(super) async fn look_at_brake(&self) {
        let is_removed =
            || self.on_disk("look at the brake", |disk, dir| Ok(!disk.exists(&dir.join(BRAKE))?));
        if self.check_brake().is_err() && is_removed().await.unwrap_or(false) {
            self.0.state.lock().doubts.is_braked = false;
        }
    }
}
