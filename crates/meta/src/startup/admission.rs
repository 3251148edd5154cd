//! Admission of a starting node: its peers check that its data directory has not been rolled back.
//!
//! Until the node is admitted it neither sends nor receives Raft messages, so it cannot vote twice or acknowledge
//! entries on top of ones it has forgotten. Admission has two steps:
//!
//! 1. The node *asks* the known members and the configured addresses. It proceeds when all voters have responded, or
//!    after [`ADMISSION_GRACE`] with a quorum. So a cluster restarts normally after a full power cut, and one lost node
//!    does not block the others. The peers record nothing in this step. Otherwise an older copy of the directory that
//!    one peer fails to reject could lock out the newest copy.
//! 2. The node *announces* that it takes part. Each peer checks it again, and records the boot before accepting its
//!    messages. A late rejection still stops the node.
//!
//! With several replica sets, the voters of the node's own set count too (`peers::set_voters`).
//!
//! The announcement repeats every few seconds. It carries new memberships and addresses to nodes that were offline. A
//! node without peers admits itself; `single` finds out whether it once had peers and has forgotten them.
//!
//! A peer also verifies the address of the starting process (`address_check`), and rejects a second instance.
//!
//! A node that belongs to no cluster has no records. Its response counts only if all other peers respond too, which
//! means that the cluster is being bootstrapped.

mod round;
mod single;

use crate::{
    Error,
    node::{Node, NodeState, former_members::REPORT_INTERVAL},
    peers::peer_set::PeerSet,
    storage::identity::NodeIdentity,
};
use diagnosis::outage::RestoreAdvice;
use round::{AdmissionPeer, AdmissionRound, RoundKind};
use std::{
    sync::{Arc, Weak, atomic::Ordering},
    time::Duration,
};
use tokio::time::Instant;

/// How long a node with a quorum of responses waits for its other peers: longer than they need to
/// persist a response on a busy disk.
pub(crate) const ADMISSION_GRACE: Duration = Duration::from_secs(5);

/// Timeout for one peer's response.
pub(crate) const ADMIT_TIMEOUT: Duration = Duration::from_secs(2);

/// Delay between attempts to reach a peer.
pub(crate) const RETRY_DELAY: Duration = Duration::from_millis(200);

/// Interval at which a blocked node logs the reason, and an admitted node repeats its announcement.
pub(crate) const ANNOUNCE_INTERVAL: Duration = Duration::from_secs(10);

/// Why a peer rejects this node's admission.
pub(crate) enum AdmissionError {
    /// The peer has seen a newer state of the node than its data directory holds.
    RolledBack(String),
    /// The node is new, and not a member.
    NotMember(String),
    /// The node was a member. `peer` is the address of one of the remaining `members`.
    Removed { peer: String, members: PeerSet },
    /// Another process responds at the node's known address.
    Misplaced(String),
}

impl Node {
    /// Persists the admission, then enables Raft traffic.
    pub(crate) fn start_participating(&self) -> Result<(), Error> {
        if self.admission.is_admitted() {
            return Ok(());
        }
        let is_saved = self.identity.lock().boot.as_ref().is_some_and(|record| record.admitted);
        if !is_saved {
            self.update_identity(NodeIdentity::set_admitted)?;
        }
        self.admission.set_admitted();
        self.update_leadership();
        Ok(())
    }

    /// Requests admission, and returns once enough peers have agreed.
    ///
    /// # Errors
    /// A peer has seen a newer state of this node than its data directory holds, belongs to a cluster without
    /// this node, or finds another process at the node's known address.
    pub(crate) async fn request_admission(&self) -> Result<(), Error> {
        if !self.admission.is_admitted() {
            self.check_own_address().await?;
            self.wait_for_agreement().await.map_err(|error| self.admission_failure(error))?;
            self.start_participating()?;
        }
        // Running peers learn of the admission immediately, so they accept this node's first messages.
        let mut announcement = AdmissionRound::new(self, RoundKind::Announcement);
        let started = Instant::now();
        while !announcement.is_complete(self) && started.elapsed() < ADMIT_TIMEOUT {
            announcement.advance().await.map_err(|error| self.admission_failure(error))?;
        }
        if !self.is_announcing.swap(true, Ordering::AcqRel) {
            tokio::spawn(keep_announcing(announcement));
        }
        Ok(())
    }

    async fn wait_for_agreement(&self) -> Result<(), AdmissionError> {
        let mut round = AdmissionRound::new(self, RoundKind::Request);
        let started = Instant::now();
        let mut last_logged = Instant::now();
        while !round.is_complete(self) {
            if started.elapsed() >= ADMISSION_GRACE && round.has_majority(self) {
                tracing::warn!(
                    silent = round.describe_silent(),
                    "this node is starting with a quorum, although not every member has \
                     admitted it yet; it keeps asking the others"
                );
                break;
            }
            if last_logged.elapsed() >= ANNOUNCE_INTERVAL {
                last_logged = Instant::now();
                let advice = if round.distrusted.is_empty() {
                    format!("If they stay away, {}", RestoreAdvice::default().text())
                } else {
                    "They run, but this server's secret differs from the cluster's: give every \
                     server the same --secret file"
                        .to_owned()
                };
                tracing::warn!(
                    silent = round.describe_silent(),
                    "waiting for other metadata nodes to admit this one. {advice}"
                );
                round.refresh_set_voters(self);
            }
            round.advance().await?;
        }
        Ok(())
    }

    /// Converts a rejection into the node's fatal error.
    pub(crate) fn admission_failure(&self, rejection: AdmissionError) -> Error {
        let path = self.config.data_dir.clone();
        match rejection {
            AdmissionError::RolledBack(why) => {
                let mut first_reason = String::new();
                // Persisted, so that later starts fail too.
                let written = self.update_identity(|identity| {
                    first_reason.clone_from(identity.quarantined.get_or_insert(why));
                });
                if let Err(error) = written {
                    tracing::error!(%error, "cannot record the quarantine in the data directory");
                }
                Error::Quarantined { path, why: first_reason }
            }
            AdmissionError::NotMember(why) => Error::Identity { path, why },
            AdmissionError::Removed { peer, members } => {
                if !self.is_removed() {
                    self.former_members.note_own_removal(members);
                    tokio::spawn(keep_reporting(Arc::downgrade(&self.inner)));
                }
                Error::Removed { path, node: self.id, peer }
            }
            AdmissionError::Misplaced(why) => {
                Error::Misplaced { node: self.id, address: self.config.address.clone(), why }
            }
        }
    }
}

/// Repeats the announcement. A rejection is fatal however late it arrives, with one exception: a node that is removed
/// after its first round stays up, because its process may serve volumes.
async fn keep_announcing(mut announcement: AdmissionRound) {
    let mut round_began = Instant::now();
    let mut is_first_round = true;
    loop {
        let outcome = announcement.advance().await;
        let Some(node) = announcement.node() else { return };
        match outcome {
            Ok(()) if round_began.elapsed() >= ANNOUNCE_INTERVAL => {
                announcement = AdmissionRound::new(&node, RoundKind::Announcement);
                round_began = Instant::now();
                is_first_round = false;
            }
            Ok(()) if node.workers.idle.is_idle() => {
                let pause = node.workers.idle.pause(RETRY_DELAY);
                // This task must not keep a closed node alive.
                drop(node);
                pause.await;
            }
            Ok(()) => {}
            Err(removal @ AdmissionError::Removed { .. }) if !is_first_round => {
                tracing::warn!(
                    "this metadata node is no longer a member, and serves no more calls"
                );
                let _not_fatal = node.admission_failure(removal);
                return;
            }
            Err(error) => {
                let fatal = node.admission_failure(error);
                // Nobody receives it if the node is closing.
                let _ = node.fatal.send(fatal);
                return;
            }
        }
    }
}

/// Tells the members that the process of a removed node still runs, and follows their later changes.
async fn keep_reporting(node: Weak<NodeState>) {
    let remaining = || node.upgrade()?.former_members.remaining();
    while let Some(members) = remaining() {
        let peers = members.nodes.into_iter().map(|(id, address)| AdmissionPeer { id, address });
        let peers = Vec::from_iter(peers);
        for rejection in round::rejections(&node, &peers).await {
            if let AdmissionError::Removed { members, .. } = rejection
                && let Some(node) = node.upgrade()
            {
                node.former_members.note_own_removal(members);
            }
        }
        tokio::time::sleep(REPORT_INTERVAL).await;
    }
}
