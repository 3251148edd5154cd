//! Writes into the directory which volumes answer, when that changes.

use super::Lead;
use model::Error;
use state::Command;
use std::time::Duration;
use tokio::time::Instant;
use work::{Meter, Next, Work};

/// How often the volumes' last words are looked at.
const EVERY: Duration = Duration::from_millis(500);

pub(super) struct Liveness {
    lead: Lead,
    leading_since: Instant,
}

impl Liveness {
    pub(super) fn new(lead: Lead) -> Self {
        Self { lead, leading_since: Instant::now() }
    }
}

impl Work for Liveness {
    async fn step(&mut self, _: &Meter) -> Result<Next, Error> {
        for (volume, liveness) in self.lead.node.0.registry.disagreements(self.leading_since)? {
            match liveness {
                model::Liveness::Down => {
                    tracing::warn!(%volume, "a volume does not answer: it is down");
                }
                model::Liveness::Up => tracing::info!(%volume, "a volume answers again: it is up"),
            }
            self.lead.propose(Command::SetLiveness { volume, liveness }).await?;
        }
        Ok(Next::Wait(EVERY))
    }
}
