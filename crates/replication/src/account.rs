//! The calls between the two sites of an account mirror, and their client.

use crate::{
    error::{Error, ErrorKind, Result},
    session::{post, send, unexpected},
    wire::{self, Reply, Request},
};
use boxed::boxed;
use model::{
    ClusterId, ContainerName, Hash, Properties, VersionPosition,
    sites::{
        AccountMirror, MirrorRole, SharedChange, SharedName, SharedOutcome, SharedState,
        SourceSettings, StatementId,
    },
};
use provider::api::ApiClient;
use serde::{Deserialize, Serialize};

/// Marks a request that is signed with the key of an account mirror. Its access key ID is the account's number.
pub const SITE_HEADER: &str = "x-cairn-site";

/// The label of these calls. Their path names no bucket.
pub const LABEL: &str = "account";

/// Maximum number of changes or buckets in a call.
pub const MAX_ITEMS: usize = 20;

/// Maximum number of buckets of a mirrored account.
pub const MAX_BUCKETS: usize = 20_000;

/// A site's part in an account mirror. The fields are those of [`model::sites::AccountMirror`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteState {
    pub cluster: ClusterId,
    pub role: MirrorRole,
    pub is_settled: bool,
    pub term: u64,
    pub checkpoint: u64,
}

impl SiteState {
    /// The state of a mirror in a cluster.
    pub fn of(cluster: ClusterId, mirror: &AccountMirror) -> Self {
        let AccountMirror { role, is_settled, term, checkpoint, .. } = *mirror;
        Self { cluster, role, is_settled, term, checkpoint }
    }

    /// Whether this site has taken over from the source with this mirror.
    pub fn replaces(&self, source: &AccountMirror) -> bool {
        let is_source = self.role == MirrorRole::Source || self.role.is_switching();
        is_source && self.term > source.term.max(source.overruled_term)
    }
}

/// A call of the source. All but `Hello`, `ListHoldings` and those for a fenced site need a settled replica.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum AccountCall {
    /// Returns `State`.
    Hello,
    /// Returns `Shared`. The argument is the [`fingerprint`] of the source's items.
    ListShared(Hash),
    /// Writes items in order. Returns `Outcomes`.
    Share(Vec<SharedChange>),
    /// Makes buckets replicas of the containers with these identities. Returns `Outcomes`: `Kept` for no change.
    Accept(Vec<(ContainerName, Hash)>),
    /// Ends a pass. Replicas of other buckets are fenced, and so are never promoted. Returns `State`.
    Finish {
        /// All buckets of the source.
        buckets: Vec<ContainerName>,
        properties: Properties,
    },
    /// Makes the replica the source. Returns `State`, once its buckets take writes.
    TakeOver,
    /// Looks for buckets with the names of the source's read-only ones. Returns `Outcomes`: `Failed` if there is one.
    FindNamesakes(Vec<ContainerName>),
    /// Returns `Holdings`, in any role.
    ListHoldings,
    /// Returns `Report`.
    Inspect,
    /// Says whether the source has suspended the account. Returns `State`.
    Suspend(bool),
    /// Gives a fenced site the restrictions in its successor's changes. Returns `Outcomes`.
    Restrict(Vec<SharedChange>),
    /// Gives a fenced site the settings of a bucket, with their id. It takes only the restrictions. Returns `State`.
    RestrictBucket(Box<SourceSettings>, StatementId),
    /// Has a fenced site close the buckets and drop the account's grants that its successor lacks. Returns `State`.
    RestrictAccount {
        /// All buckets of the successor.
        buckets: Vec<ContainerName>,
        properties: Properties,
    },
}

/// What a site has of a mirrored account.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Holdings {
    /// The items that have a mark.
    pub items: Vec<SharedState>,
    /// The identities of the containers.
    pub buckets: Vec<Hash>,
}

/// What a client would find at a replica's site, as far as no comparison shows it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteReport {
    /// Why the site could not take over.
    pub problems: Vec<String>,
    /// Other things that the source's operator should know.
    pub notes: Vec<String>,
    /// The replicas whose S3 bucket name leads to another account.
    pub taken_names: Vec<ContainerName>,
    /// Some of the versions that cannot be read.
    pub lost: Vec<(ContainerName, VersionPosition)>,
    /// The names of the KMS keys that cannot be used, each with the reason.
    pub unusable_keys: Vec<(String, String)>,
}

/// The result of an [`AccountCall`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum AccountReply {
    /// The state of the called site.
    State(SiteState),
    /// The items that the replica has from the source, with the source's digests; `None` if the fingerprint is theirs.
    Shared(Option<Vec<(SharedName, Hash)>>),
    /// One for each item or bucket.
    Outcomes(Vec<SharedOutcome>),
    Holdings(Holdings),
    Report(SiteReport),
}

/// The hash of a list of items and their digests.
pub fn fingerprint(items: &[(SharedName, Hash)]) -> Hash {
    Hash(blake3::hash(&wire::encode(&items)).into())
}

/// Calls the other site of an account mirror. Every call can be repeated.
#[derive(Clone)]
pub struct AccountClient {
    /// Signs with the mirror's key.
    pub api: ApiClient,
    /// The state of the calling site.
    pub sender: SiteState,
}

impl AccountClient {
    /// Sends a call that returns the other site's state.
    #[boxed]
    pub async fn state(&self, call: AccountCall) -> Result<SiteState> {
        match self.call(call).await? {
            AccountReply::State(state) => Ok(state),
            _ => Err(unexpected()),
        }
    }

    /// Sends [`AccountCall::ListShared`].
    #[boxed]
    pub async fn shared(&self, own: Hash) -> Result<Option<Vec<(SharedName, Hash)>>> {
        match self.call(AccountCall::ListShared(own)).await? {
            AccountReply::Shared(items) => Ok(items),
            _ => Err(unexpected()),
        }
    }

    /// Sends a call with `count` items or buckets.
    #[boxed]
    pub async fn outcomes(&self, count: usize, call: AccountCall) -> Result<Vec<SharedOutcome>> {
        match self.call(call).await? {
            AccountReply::Outcomes(outcomes) if outcomes.len() == count => Ok(outcomes),
            _ => Err(unexpected()),
        }
    }

    /// Sends [`AccountCall::ListHoldings`].
    #[boxed]
    pub async fn holdings(&self) -> Result<Holdings> {
        match self.call(AccountCall::ListHoldings).await.map_err(Error::with_upgrade_advice)? {
            AccountReply::Holdings(holdings) => Ok(holdings),
            _ => Err(unexpected()),
        }
    }

    /// Sends [`AccountCall::Inspect`].
    #[boxed]
    pub async fn inspect(&self) -> Result<SiteReport> {
        match self.call(AccountCall::Inspect).await.map_err(Error::with_upgrade_advice)? {
            AccountReply::Report(report) => Ok(report),
            _ => Err(unexpected()),
        }
    }

    /// Sends [`AccountCall::Suspend`].
    #[boxed]
    pub async fn suspend(&self, is_suspended: bool) -> Result<()> {
        let state = self.state(AccountCall::Suspend(is_suspended)).await;
        state.map(drop).map_err(Error::with_upgrade_advice)
    }

    /// Offers restrictions to a fenced site. That site rejects them unless the sender is its successor, which is no error.
    #[boxed]
    pub async fn offer_restrictions(&self, call: AccountCall) -> Result<()> {
        match self.call(call).await {
            Err(error) if error.kind == ErrorKind::Rejected => Ok(()),
            reply => reply.map(drop),
        }
    }

    async fn call(&self, call: AccountCall) -> Result<AccountReply> {
        let frame = wire::frame(&Request::Account(self.sender, call));
        match send(&self.api, post("cairn-site", LABEL).bytes(frame)).await? {
            Reply::Account(reply) => Ok(reply),
            _ => Err(unexpected()),
        }
    }
}
