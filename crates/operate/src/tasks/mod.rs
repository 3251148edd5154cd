//! The definitions of the tasks. A task calls the cluster with its caller's own rights, so the metadata nodes decide and
//! audit it, whichever front end runs it.
//!
//! The comments of requests and results are the descriptions in the OpenAPI document.

pub mod accounts;
pub mod activity;
pub mod apply;
pub mod bucket_key;
pub mod buckets;
pub mod changes;
pub mod keys;
pub mod maintenance;
pub mod policies;
pub mod replication;
pub mod rewind;
pub mod status;
pub mod usage;
pub mod users;
pub mod volumes;
pub mod workers;

use crate::failure::AdvisedError;
use client::Client;
use gateway::GatewayEnv;
use model::{AccountName, ErrorKind, Right, Role, UserName, text::shell_word};
use operator::ClientExt;
use schemars::JsonSchema;
use serde::{Serialize, de::DeserializeOwned};

/// A request, with its procedure.
pub trait Task: DeserializeOwned + JsonSchema + Send + 'static {
    /// The result.
    type View: Serialize + JsonSchema + Send;

    /// Whether the task can create a credential, or prolong one.
    const GIVES_CREDENTIALS: bool = false;

    fn run(self, cx: &TaskContext) -> impl Future<Output = anyhow::Result<Self::View>> + Send;
}

/// Who runs a task.
pub struct TaskContext {
    /// A client with the caller's rights.
    pub client: Client,
    /// The cluster's time, and randomness.
    pub env: GatewayEnv,
    /// `None` for a caller with the cluster's secret.
    pub caller: Option<(UserName, Role)>,
}

impl TaskContext {
    /// For a client that logs in by itself.
    pub async fn log_in(client: Client) -> Result<Self, client::Error> {
        // The first call logs in, and the map has the cluster's time.
        client.cluster().cached_map().await?;
        let caller = client.logged_in_user().map(|user| (user.name, user.role));
        Ok(Self { env: GatewayEnv::with_cluster_time(&client), caller, client })
    }

    /// Whether the caller's base role has a right. A task skips optional look-ups without it, because each denial gets a
    /// line in the audit log.
    fn may(&self, right: Right) -> bool {
        self.caller.as_ref().is_none_or(|(_, role)| role.reach() >= right)
    }

    fn own_account(&self) -> Option<&AccountName> {
        self.caller.as_ref()?.0.account()
    }

    /// The named account, or else the caller's own, or else the account `default`.
    fn account_or_own(&self, named: Option<AccountName>) -> Result<AccountName, model::Error> {
        let account = named.or_else(|| self.own_account().cloned());
        account.map_or_else(|| model::DEFAULT_ACCOUNT.parse(), Ok)
    }

    /// Rejects an account that does not exist, whose empty listing would be taken for the truth.
    async fn check_account(&self, account: &AccountName) -> anyhow::Result<()> {
        if !self.may(Right::Accounts) {
            return Ok(());
        }
        match self.client.show_account(account).await {
            // A policy may allow only the listing.
            Ok(_) | Err(client::Error::Denied(_)) => Ok(()),
            Err(client::Error::NoSuchAccount(_)) => Err(no_such_account(account)),
            Err(error) => Err(error.into()),
        }
    }
}

fn no_such_account(account: &AccountName) -> anyhow::Error {
    anyhow::Error::new(AdvisedError {
        kind: ErrorKind::NotFound,
        message: format!("there is no account {account}"),
        advice: format!(
            "check the name, or create the account with `cairn account create {}`",
            shell_word(account.as_str())
        ),
    })
}

/// The result of a deletion.
#[derive(Serialize, JsonSchema)]
pub struct Deleted {
    /// Always true.
    pub deleted: bool,
}

const DELETED: Deleted = Deleted { deleted: true };

/// The change that a request makes with a field and its `no_` twin: `Some(None)` removes the setting.
fn set_or_remove<T>(
    field: &str,
    value: Option<T>,
    remove: bool,
) -> anyhow::Result<Option<Option<T>>> {
    if remove && value.is_some() {
        return Err(crate::usage!("{field} contradicts no_{field}: leave one out"));
    }
    Ok((remove || value.is_some()).then_some(value))
}
