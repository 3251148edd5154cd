//! One server holds a bucket. Every machine with a copy of the settings can reach it: a clone, or a cluster that was
//! restored on trial, would delete the chunks of the living one.
//!
//! The holder writes a new beat into `standing.json` again and again. Another server waits until the file has stood
//! still, writes itself into it, waits for late writes, and reads it again. Times are measured by waiting.

use super::{CHUNKS, Remote, write_identity};
use crate::{VolumeError, identity::Identity};
use serde::{Deserialize, Serialize};
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

const STANDING: &str = "standing.json";

/// Beats for which a holder may change the bucket after one that was written, and that a new holder waits.
const GOOD: u32 = 3;

/// Beats of silence after which a holder is gone.
const SILENCE: u32 = 15;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
struct Standing {
    /// A random number of the holder's start; none after a stop in good order.
    holder: Option<u64>,
    beat: u64,
    /// The holder's time between beats.
    millis: u32,
    /// The era of the last holder. No server of an earlier one takes the bucket.
    era: u64,
}

impl Remote {
    /// Begins to take the bucket, once the directory has accepted the volume.
    pub(crate) fn begin(&self, identity: Identity, era: u64) {
        let mut state = self.0.state.lock();
        (state.identity, state.era) = (identity, era);
        if state.holder.is_none() {
            state.holder = Some(tokio::spawn(self.clone().hold()).abort_handle());
        }
    }

    /// Spares the next server the wait for silence.
    pub(super) async fn release(&self) {
        let was_held = self.check_held().is_ok();
        let holder = {
            let mut state = self.0.state.lock();
            (state.held_until, state.waits) = (None, "its server is stopping".to_owned());
            state.holder.take()
        };
        holder.iter().for_each(tokio::task::AbortHandle::abort);
        if was_held {
            // Without it the next start waits longer.
            let _ = timeout(Duration::from_secs(5), self.write(&Standing::default())).await;
        }
    }

    async fn hold(self) {
        let beat = self.0.config.beat;
        let holder = Some(u128::from_le_bytes((self.0.seams.random)()) as u64);
        let mut mine = Standing { holder, beat: 0, millis: beat.as_millis() as u32, era: 0 };
        loop {
            self.wait_for_silence(&mine).await;
            mine.beat += 1;
            match self.take(&mine).await {
                Ok(true) => self.keep(&mut mine).await,
                _ => sleep(beat).await,
            }
        }
    }

    fn wait_because(&self, why: String) {
        let mut state = self.0.state.lock();
        (state.held_until, state.failure, state.waits) = (None, None, why);
    }

    /// A server that has seen another hold the bucket does not slip in while that restarts.
    async fn wait_for_silence(&self, mine: &Standing) {
        let (beat, mut seen) = (self.0.config.beat, None::<(Standing, Instant)>);
        loop {
            let asked = Instant::now();
            if self.confirm().await.is_ok()
                && let Ok(now) = self.read().await
            {
                let silence = beat.max(Duration::from_millis(now.millis.into())) * SILENCE;
                let is_free = now.holder == mine.holder || (now.holder.is_none() && seen.is_none());
                let since = seen
                    .take()
                    .filter(|(before, _)| *before == now)
                    .map_or_else(Instant::now, |it| it.1);
                let is_outdated = now.era > self.0.state.lock().era;
                if !is_outdated && (is_free || asked >= since + silence) {
                    return;
                }
                self.wait_because(match is_outdated {
                    true => "a cluster that was restored since has taken it".to_owned(),
                    false => format!("another server or an earlier start holds it; this one takes it once that has been silent for {silence:?}"),
                });
                seen = Some((now, since));
            }
            sleep(beat).await;
        }
    }

    /// Of two servers that write at once, one gives way.
    async fn take(&self, mine: &Standing) -> Result<bool, VolumeError> {
        let settle = self.0.config.beat * GOOD;
        self.write(mine).await?;
        self.wait_because(format!("its server is taking it, which takes {settle:?}"));
        let (counted, ()) = tokio::join!(self.count(), sleep(settle));
        let (used, there, asked) = (counted?, self.confirm().await?, Instant::now());
        if self.read().await?.holder != mine.holder {
            return Ok(false);
        }
        let ours = self.0.state.lock().identity.clone();
        if there != ours {
            write_identity(self.bucket(), &ours).await.map_err(|error| self.fail(error))?;
        }
        let mut state = self.0.state.lock();
        (state.used, state.held_until, state.failure) = (used, Some(asked + settle), None);
        "its provider has missed several beats".clone_into(&mut state.waits);
        Ok(true)
    }

    /// Returns when the bucket is not held any more.
    async fn keep(&self, mine: &mut Standing) {
        let beat = self.0.config.beat;
        while self.check_held().is_ok() {
            let asked = Instant::now();
            mine.beat += 1;
            let is_written = match self.read().await {
                Ok(now) if now.holder != mine.holder => break,
                Ok(_) => self.confirm().await.is_ok() && self.write(mine).await.is_ok(),
                Err(_) => false,
            };
            if is_written {
                self.look_at_brake().await;
                let mut state = self.0.state.lock();
                (state.held_until, state.failure) = (Some(asked + beat * GOOD), None);
            }
            sleep(if is_written { beat.saturating_sub(asked.elapsed()) } else { beat / 10 }).await;
        }
        self.0.state.lock().held_until = None;
    }

    /// A damaged file counts as that of an unknown holder.
    async fn read(&self) -> Result<Standing, VolumeError> {
        let bytes = self.bucket().read(STANDING).await.map_err(|error| self.fail(error))?;
        let unknown = Standing { holder: Some(0), ..Standing::default() };
        Ok(bytes.map(|it| serde_json::from_slice(&it).unwrap_or(unknown)).unwrap_or_default())
    }

    async fn write(&self, standing: &Standing) -> Result<(), VolumeError> {
        let standing = Standing { era: self.0.state.lock().era, ..standing.clone() };
        let bytes = serde_json::to_vec(&standing).unwrap_or_default();
        self.bucket().replace(STANDING, bytes.into()).await.map_err(|error| self.fail(error))
    }

    /// The chunks in the bucket, and their bytes.
    async fn count(&self) -> Result<(u64, u64), VolumeError> {
        let (mut used, mut after) = ((0, 0), String::new());
        loop {
            let (mut files, more) = self
                .bucket()
                .list(CHUNKS, &after, usize::MAX)
                .await
                .map_err(|error| self.fail(error))?;
            used = files
                .iter()
                .fold(used, |(chunks, bytes), it| (chunks + 1, it.bytes.saturating_add(bytes)));
            match files.pop().filter(|_| more) {
                Some(last) => after = last.name,
                None => return Ok(used),
            }
        }
    }
}
