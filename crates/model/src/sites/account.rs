//! Remotes, and the state of an account's mirror at one site.

use crate::{AccountName, ClusterId, JobId, ReplicationMode, Sealed};
use serde::{Deserialize, Serialize};

/// Maximum number of problems, notes or warnings in a record.
pub const MAX_MESSAGES: usize = 20;

const MAX_MESSAGE_BYTES: usize = 512;

/// A remote that is stored in the cluster. Its fields are those of `[[s3.remote]]`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Remote {
    /// The name in rules.
    pub name: String,
    /// The URL of its S3 API.
    pub url: String,
    /// The region for which requests are signed.
    pub region: String,
    /// How its buckets are written.
    pub mode: ReplicationMode,
    /// The accounts that may use it.
    pub accounts: Vec<AccountName>,
    /// The certificates to trust in place of the system's, in PEM.
    pub certificates: Option<String>,
    /// Whether a copy sends tags.
    pub tags: bool,
    /// Whether a copy requests encryption.
    pub encrypt: bool,
    /// The access key ID.
    pub key_id: String,
    /// The secret key, sealed under the master key. The metadata nodes set it.
    pub secret: Sealed,
}

impl Remote {
    /// The context of the seal. It binds the secret to its destination.
    pub fn secret_context(&self) -> Vec<u8> {
        format!("cairn remote key v1/{}/{}", self.name, self.url).into_bytes()
    }
}

/// Remotes and account mirrors.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct SiteList {
    /// The remotes, by name.
    pub remotes: Vec<Remote>,
    /// The account mirrors.
    pub mirrors: Vec<AccountMirror>,
}

/// What a site does for a mirrored account.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MirrorRole {
    /// It takes the writes, and sends them.
    Source,
    /// It receives.
    Replica,
    /// A source that lets its target catch up for a switch.
    Preparing,
    /// A source that has stopped the writes for a switch, and sends the last ones.
    Draining,
    /// A source that has sent everything, and has its target take over.
    HandingOver,
    /// A source that was replaced.
    Fenced,
    /// A replica that was made writable for a test. Its source goes on.
    Drill,
}

impl MirrorRole {
    /// The name in messages.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Source => "source",
            Self::Replica => "replica",
            Self::Preparing => "preparing",
            Self::Draining => "draining",
            Self::HandingOver => "handing over",
            Self::Fenced => "fenced",
            Self::Drill => "drill",
        }
    }

    /// Whether the site is a source that takes no writes.
    pub fn stops_writes(self) -> bool {
        matches!(self, Self::Draining | Self::HandingOver | Self::Fenced)
    }

    /// Whether the other site is the account's one writer, so that this site takes only restrictions.
    pub fn follows(self) -> bool {
        matches!(self, Self::Replica | Self::Fenced)
    }

    /// Whether a planned switch is under way.
    pub fn is_switching(self) -> bool {
        matches!(self, Self::Preparing | Self::Draining | Self::HandingOver)
    }
}

/// An account's mirror at one site. An operator or the other site orders a role, and a gateway brings the buckets in
/// line with it. Times are in microseconds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccountMirror {
    /// The account, which has the same name at both sites.
    pub account: AccountName,
    /// The stored remote of the other site. Its key signs the requests in both directions.
    pub remote: String,
    /// Changes with each write; 0 before the first. A write succeeds only with the stored revision.
    pub revision: u64,
    /// The role.
    pub role: MirrorRole,
    /// Identifies the order of the role; later orders have higher numbers. The store replaces 0 with a new one.
    pub order: u64,
    /// Whether all buckets are in line with the role.
    pub is_settled: bool,
    /// Whether the operator has given up what the other site lacks. It ends with the first complete pass.
    pub discards: bool,
    /// Rises with each promotion. Of two sources, that with the lower term was replaced.
    pub term: u64,
    /// The other site's term that caused the last fence. Only a later one causes another.
    pub overruled_term: u64,
    /// The term in which a replica's site was last the source.
    pub former_term: Option<u64>,
    /// The other site. A replica accepts no other source.
    pub peer: Option<ClusterId>,
    /// The other site's role, if it has answered since the order and was settled.
    pub peer_role: Option<MirrorRole>,
    /// A source raises it before it sends a change of identities or of the list of buckets. A replica rejects a lower
    /// one than it has seen, which comes from a restored or rolled-back source.
    pub checkpoint: u64,
    /// The gateway that does the work.
    pub holder: Option<JobId>,
    /// The number of passes that commands have requested.
    pub requested: u64,
    /// The value of `requested` at the start of the last pass that ended.
    pub served: u64,
    /// The date of the last contact between the sites.
    pub contact: Option<u64>,
    /// How long a switch may wait for the last writes.
    pub max_pause: u64,
    /// The date at which the last switch stopped the writes.
    pub stopped: u64,
    /// How long it took until the other site took them.
    pub pause: Option<u64>,
    /// Why the last switch was called off; or, after a request, why this site must not follow the other one.
    pub refusal: Option<String>,
    /// What keeps the account from being mirrored whole.
    pub problems: Vec<String>,
    /// Other things that an operator should know.
    pub notes: Vec<String>,
}

impl AccountMirror {
    /// A mirror that is not stored yet.
    pub fn new(account: AccountName, remote: String, role: MirrorRole) -> Self {
        Self {
            account,
            remote,
            revision: 0,
            role,
            order: 0,
            is_settled: false,
            discards: false,
            term: 0,
            overruled_term: 0,
            former_term: None,
            peer: None,
            peer_role: None,
            checkpoint: 0,
            holder: None,
            requested: 0,
            served: 0,
            contact: None,
            max_pause: 0,
            stopped: 0,
            pause: None,
            refusal: None,
            problems: Vec::new(),
            notes: Vec::new(),
        }
    }

    /// Orders a role.
    pub fn set_role(&mut self, role: MirrorRole) {
        self.role = role;
        self.order = 0;
        self.is_settled = false;
        self.discards = false;
        self.peer_role = None;
        self.problems.clear();
        self.notes.clear();
    }

    /// Makes the site the source in place of the other one. With the date in the term, the later of two promotions wins
    /// even if it knew nothing of the earlier one.
    pub fn take_over(&mut self, date: u64) {
        self.set_role(MirrorRole::Source);
        self.term = date.max(self.term.saturating_add(1));
    }

    /// Stops a source that the other site has replaced in this `term`. If an operator lifts the fence, it stays lifted.
    pub fn fence(&mut self, term: u64) {
        self.set_role(MirrorRole::Fenced);
        self.overruled_term = term;
    }

    /// Keeps the first messages, and the start of each.
    pub fn bounded(mut messages: Vec<String>) -> Vec<String> {
        if messages.len() > MAX_MESSAGES {
            let more = messages.len() - (MAX_MESSAGES - 1);
            messages.truncate(MAX_MESSAGES - 1);
            messages.push(format!("and {more} more"));
        }
        for message in &mut messages {
            let end = (0..=MAX_MESSAGE_BYTES).rfind(|end| message.is_char_boundary(*end));
            message.truncate(end.unwrap_or(0));
        }
        messages
    }
}
