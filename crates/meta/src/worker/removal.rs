//! Removes volumes that are gone for good, once no row names them.

use super::Lead;
use model::{Administrative, Error, Volume, Worker};
use state::{Command, Mark};
use std::time::Duration;
use work::{Meter, Next, Work};

/// How often the volumes are looked at.
const EVERY: Duration = Duration::from_secs(2);

/// How long a volume that is out must have been down: a restart of its server does not remove it.
const OUT_MICROS: u64 = 3600 * 1_000_000;

pub(super) struct Removal(pub(super) Lead);

impl Work for Removal {
    async fn step(&mut self, _: &Meter) -> Result<Next, Error> {
        let node = &self.0.node;
        let period = node.0.registry.settings().period_micros(Worker::Removal);
        let gone_since = |volume: &Volume| {
            let is_out = volume.administrative == Administrative::Out;
            let wait = if is_out { period.min(OUT_MICROS) } else { period };
            let is_long = |since: &u64| node.time() >= since.saturating_add(wait);
            let may_go = volume.exists() && !volume.is_paused(node.time());
            volume.standing.down_since.filter(|since| may_go && is_long(since))
        };
        if !node.0.registry.logged()?.volumes.iter().any(|volume| gone_since(volume).is_some()) {
            return Ok(Next::Wait(EVERY));
        }
        let survey = node.survey().await?;
        let mut gone = survey.map.volumes.iter().filter_map(|it| Some((it.id, gone_since(it)?)));
        // One at a time: each removal leaves fewer volumes for the policies.
        let Some((volume, down_since)) = gone.find(|(id, _)| survey.may_forget(*id)) else {
            return Ok(Next::Wait(EVERY));
        };
        self.0.propose(Command::MarkVolume { volume, mark: Mark::Remove { down_since } }).await?;
        tracing::info!(%volume, "a volume is removed: it is gone, and no row names it");
        Ok(Next::More)
    }
}
