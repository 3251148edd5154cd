//! The state of an account's job, and its calls to the other site.

use crate::replica::roles::MirroredBuckets;
use client::{Client, admin::ClusterId};
use gateway::{
    Gateway,
    objects::{cluster_access::ClusterAccess, error::Error as GatewayError},
};
use model::sites::{AccountMirror, account_rule};
use operator::ClientExt;
use provider::api::ApiClient;
use replication::account::{AccountCall, AccountClient, SiteState};
use tokio::time::timeout;

/// Why a step has failed, for the operator.
#[derive(Debug)]
pub struct Problem(pub String);

/// A result with a [`Problem`].
pub type Result<T> = std::result::Result<T, Problem>;

impl From<client::Error> for Problem {
    fn from(error: client::Error) -> Self {
        Self(error.to_string())
    }
}

impl From<GatewayError> for Problem {
    fn from(error: GatewayError) -> Self {
        Self(error.to_string())
    }
}

impl From<replication::Error> for Problem {
    fn from(error: replication::Error) -> Self {
        Self(error.message.replace(char::is_control, " "))
    }
}

/// The job of one account, for one order.
pub struct AccountJob {
    /// The gateway that runs it.
    pub gateway: Gateway,
    /// The client for the cluster.
    pub client: Client,
    /// The mirror, as it was last read.
    pub mirror: AccountMirror,
    /// The connection to the other site, and the id of this cluster. A failure drops it, since the remote may have changed.
    connection: Option<(ApiClient, ClusterId)>,
}

impl AccountJob {
    /// Creates the job.
    pub fn new(gateway: Gateway, mirror: AccountMirror) -> Self {
        let client = ClusterAccess::of_gateway(&gateway).client().clone();
        Self { gateway, client, mirror, connection: None }
    }

    pub fn buckets(&self) -> MirroredBuckets<'_> {
        MirroredBuckets { client: &self.client, mirror: &self.mirror }
    }

    /// Whether the other site has made this one the source, and no operator here has since ordered that the site's own
    /// buckets and identities are mirrored too.
    pub fn keeps_own(&self) -> bool {
        self.mirror.term != 0 && self.mirror.overruled_term == self.mirror.term
    }

    /// The note on something that stays at this site for that reason.
    pub fn note_own(&self, what: impl std::fmt::Display) -> String {
        let AccountMirror { account, remote, .. } = &self.mirror;
        format!(
            "{what} is this site's own, and is mirrored after `cairn replication start --all -a \
             {account} --to {remote}`"
        )
    }

    /// The date, in microseconds since 1970.
    pub fn now(&self) -> u64 {
        self.gateway.env.now_micros()
    }

    /// Reads and changes the mirror. Fails if it has got another order.
    pub async fn update(
        &mut self,
        change: impl Fn(&mut AccountMirror) + Send + Sync,
    ) -> Result<()> {
        self.mirror = self.client.sites().update_ordered(&self.mirror, &change).await?;
        Ok(())
    }

    /// Makes the next call read the remote again.
    pub fn disconnect(&mut self) {
        self.connection = None;
    }

    /// The client for the other site, with the mirror's present state.
    pub async fn peer(&mut self) -> Result<AccountClient> {
        let (api, cluster) = match self.connection.clone() {
            Some(connection) => connection,
            None => {
                let name = account_rule(&self.mirror.remote, String::new()).remote;
                let remote = self.gateway.remote(&name, &self.mirror.account).await?;
                let api = self.gateway.connect(&remote.map_err(Problem)?).map_err(Problem)?;
                (api, self.client.cluster().map().await?.cluster)
            }
        };
        self.connection = Some((api.clone(), cluster));
        Ok(AccountClient { api, sender: SiteState::of(cluster, &self.mirror) })
    }

    /// Asks for the state of the other site.
    pub async fn hello(&mut self) -> Result<SiteState> {
        self.greet().await?
    }

    /// As [`Self::hello`]. The inner error is that of a site which has no mirror of the account with this key.
    pub async fn greet(&mut self) -> Result<Result<SiteState>> {
        let peer = self.peer().await?;
        let AccountMirror { account, remote, .. } = &self.mirror;
        let limit = self.gateway.config.s3.replication.lease;
        let error = match timeout(limit, peer.state(AccountCall::Hello)).await {
            Ok(Ok(state)) => return Ok(Ok(state)),
            Ok(Err(error)) => error,
            Err(_) => return Err(Problem(format!("remote {remote} does not answer"))),
        };
        let is_denied = error.kind == replication::ErrorKind::Denied;
        let Problem(message) = error.into();
        if !is_denied {
            return Err(Problem(format!("remote {remote}: {message}")));
        }
        Ok(Err(Problem(format!(
            "remote {remote} rejects the key ({message}): its site needs a remote \
             with the same key file, and `cairn replication accept --all -a {account} --from REMOTE`"
        ))))
    }

    /// Raises the checkpoint before a change is sent, and returns the client that announces it. The other site must have
    /// admitted the last one, or else a restored source would catch up by counting.
    pub async fn checkpoint(&mut self) -> Result<AccountClient> {
        self.update(|mirror| mirror.checkpoint += 1).await?;
        self.peer().await
    }
}
