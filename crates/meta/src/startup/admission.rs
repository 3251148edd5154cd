//! How a node that starts comes to take part: its peers are asked first whether they remember
//! more of it than its data directory does.
//!
//! Until then its consensus neither sends nor is sent to, so that it can give no vote twice and
//! acknowledge nothing on top of entries it has forgotten. It asks its circle and the addresses in its
//! settings, and goes on when all voters have answered, or after [`GRACE`] with as many as
//! it needs for a quorum anyway: a cluster that lost its power as a whole starts like any other,
//! and one node that is lost does not hold up the others. Then it tells all of them that it takes
//! part; each judges it again, and remembers it before it counts anything that it says. A refusal
//! that comes late ends it late. What was only asked for leaves no trace: an older copy that one
//! peer does not refuse must not stand in the way of the newest.
//!
//! It tells them again every few seconds. So new circles and addresses reach nodes that were off, and a
//! copy from the time when a node was alone learns that it is not.
//!
//! A peer also looks where the start that asks answers (`place`), and admits no second one.
//!
//! A node that is of no cluster remembers nothing. Its answer counts only beside all the others:
//! then the cluster is being founded.

mod round;

use crate::{Error, identity::Identity, node::Node};
use round::Round;
use std::{sync::atomic::Ordering, time::Duration};
use tokio::time::Instant;

/// How long a node that has answers enough waits for the rest of its peers: longer than they take
/// to write an answer down on a busy disk.
pub(crate) const GRACE: Duration = Duration::from_secs(5);

/// How long one peer may take to answer.
const PATIENCE: Duration = Duration::from_secs(2);

/// How long between two attempts to ask a peer.
pub(crate) const PAUSE: Duration = Duration::from_millis(200);

/// How often a node that cannot go on says why, and one that takes part says so again.
pub(crate) const TELL_EVERY: Duration = Duration::from_secs(10);

/// A reason against a node.
pub(crate) enum Refusal {
    /// More is remembered of it than its data directory knows.
    Older(String),
    /// It is no member.
    Stranger(String),
    /// Another process answers where the cluster knows the node.
    Misplaced(String),
}

impl Node {
    /// Lets consensus speak, after this is written down.
    pub(crate) fn take_part(&self) -> Result<(), Error> {
        if self.0.standing.admitted() {
            return Ok(());
        }
        self.record(Identity::set_admitted)?;
        self.0.standing.set_admitted();
        self.lead_or_stand_aside();
        Ok(())
    }

    /// Asks the other nodes to be let in, and returns once enough of them have agreed.
    ///
    /// # Errors
    /// One of them remembers more of this node than its data directory does, is of a cluster of
    /// which this node is no member, or knows the node where another process answers.
    pub(crate) async fn ask_to_take_part(&self) -> Result<(), Error> {
        if !self.0.standing.admitted() {
            self.check_own_place().await?;
            self.wait_for_agreement().await.map_err(|refusal| self.refused(refusal))?;
            self.take_part()?;
        }
        // Those that work know at once, and count what this node says first.
        let (mut telling, started) = (Round::new(self, true), Instant::now());
        while !telling.is_answered(self) && started.elapsed() < PATIENCE {
            telling.advance().await.map_err(|refusal| self.refused(refusal))?;
        }
        if !self.0.is_telling.swap(true, Ordering::AcqRel) {
            tokio::spawn(keep_telling(telling));
        }
        Ok(())
    }

    async fn wait_for_agreement(&self) -> Result<(), Refusal> {
        let mut asking = Round::new(self, false);
        let (started, mut told) = (Instant::now(), Instant::now());
        while !asking.is_answered(self) {
            if started.elapsed() >= GRACE && asking.has_majority(self) {
                tracing::warn!(
                    silent = ?asking.silent,
                    "this node takes part though not every member has said that it may; the \
                     others are asked on"
                );
                break;
            }
            if told.elapsed() >= TELL_EVERY {
                told = Instant::now();
                tracing::warn!(
                    silent = ?asking.silent,
                    "waiting for other metadata nodes to admit this one. If most are lost for good, \
                     stop it and run `cairn backup --offline` and `cairn restore`"
                );
            }
            asking.advance().await?;
        }
        Ok(())
    }

    /// The error that a refusal ends this node with.
    pub(crate) fn refused(&self, refusal: Refusal) -> Error {
        let path = self.0.config.data_dir.clone();
        match refusal {
            Refusal::Older(why) => {
                let mut first = String::new();
                // For all later starts.
                let written = self.record(|identity| {
                    first.clone_from(identity.quarantined.get_or_insert(why));
                });
                if let Err(error) = written {
                    tracing::error!(%error, "the quarantine is not written down");
                }
                Error::Quarantined { path, why: first }
            }
            Refusal::Stranger(why) => Error::Identity { path, why },
            Refusal::Misplaced(why) => {
                Error::Misplaced { node: self.0.id, address: self.0.config.address.clone(), why }
            }
        }
    }
}

/// A refusal decides however late it comes. A node that is removed while it runs goes on all the same: its
/// process may serve volumes.
async fn keep_telling(mut telling: Round) {
    let (mut began, mut is_first) = (Instant::now(), true);
    loop {
        let outcome = telling.advance().await;
        let Some(node) = telling.node() else { return };
        match outcome {
            Ok(()) if began.elapsed() >= TELL_EVERY => {
                (telling, began, is_first) = (Round::new(&node, true), Instant::now(), false);
            }
            Ok(()) => {}
            Err(Refusal::Stranger(_)) if !is_first => {
                tracing::warn!("this metadata node is no member any more, and may be switched off");
                return node.0.is_removed.store(true, Ordering::Release);
            }
            Err(refusal) => return drop(node.0.fatal.send(node.refused(refusal))),
        }
    }
}
