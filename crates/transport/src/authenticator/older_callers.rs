//! Whether a daemon still serves the callers of releases up to 0.5, which a rolling upgrade needs.

use model::{Error, ErrorKind, Subject};
use parking_lot::Mutex;
use std::{net::IpAddr, sync::Arc, time::Duration};
use tokio::time::Instant;

const TLS_REQUIRED: &str = "this cluster requires TLS: upgrade this program to release 0.6 or later. An older \
     command line or library also works with the line `public_key` from `cairn secret status FILE` in its \
     credentials file, with `# ` before it";

const KEY_RETIRED: &str = "this cluster no longer accepts the daemons' key of releases before 0.6: upgrade this \
     program";

/// Decides on *older callers*: those without TLS, and those with only the former key of the daemons.
///
/// They are refused until the daemon learns that its cluster has not been upgraded yet. Clones share the decision.
#[derive(Debug, Clone, Default)]
pub struct OlderCallers {
    refuses_plaintext: bool,
    state: Arc<Mutex<State>>,
}

#[derive(Debug, Default)]
struct State {
    decision: Decision,
    /// The last request with only the former key.
    last_daemon: Option<(IpAddr, Instant)>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Decision {
    #[default]
    Pending,
    Admitted,
    Refused,
}

impl OlderCallers {
    /// With `refuses_plaintext`, older callers need TLS even while they are admitted.
    pub fn new(refuses_plaintext: bool) -> Self {
        Self { refuses_plaintext, state: Arc::default() }
    }

    /// Never admits them.
    pub fn refused() -> Self {
        let callers = Self::default();
        callers.follow(true);
        callers
    }

    /// Follows a report on whether the cluster requires TLS. A refusal is final, because a report can be outdated.
    pub fn follow(&self, requires_tls: bool) {
        let mut state = self.state.lock();
        if requires_tls {
            state.decision = Decision::Refused;
        } else if state.decision == Decision::Pending {
            state.decision = Decision::Admitted;
        }
    }

    pub fn are_admitted(&self) -> bool {
        self.state.lock().decision == Decision::Admitted
    }

    /// Records that a daemon of an older release has called.
    pub fn note_daemon(&self, address: IpAddr) {
        self.state.lock().last_daemon = Some((address, Instant::now()));
    }

    /// The address of a daemon of an older release that has called within this time.
    pub fn daemon_within(&self, time: Duration) -> Option<IpAddr> {
        let (address, called_at) = self.state.lock().last_daemon?;
        (called_at.elapsed() <= time).then_some(address)
    }

    /// Rejects an older caller unless it is admitted. While the decision is pending, the error invites a retry.
    pub fn check(&self, is_plaintext: bool) -> Result<(), Error> {
        let kind = match self.state.lock().decision {
            _ if is_plaintext && self.refuses_plaintext => ErrorKind::Unauthenticated,
            Decision::Admitted => return Ok(()),
            Decision::Pending => ErrorKind::Unavailable,
            Decision::Refused => ErrorKind::Unauthenticated,
        };
        let message = if is_plaintext { TLS_REQUIRED } else { KEY_RETIRED };
        Err(Error::new(kind, Subject::Request, message))
    }
}
