//! Handlers that create, show, update, delete and list accounts, and list their containers.

use super::account_deletion::conflict;
use crate::{
    consensus::partition::{Partition, RequestError},
    service::{
        Services,
        auth::properties::{self, PropertyOwner},
        property_changes_from, unexpected_result,
    },
};
use model::{
    AccountName, ContainerId, DEFAULT_ACCOUNT, ErrorKind, ListQuery, PartitionId, Properties,
    Quota, Right,
};
use proto::{convert::properties_from, v1};
use state::{Command, CommandResponse};

/// Maximum accounts per page.
const MAX_PAGE: u32 = 10_000;

impl Services {
    pub(crate) async fn create_account(
        &self,
        message: v1::CreateAccountRequest,
    ) -> Result<v1::CreatedResponse, RequestError> {
        let account: AccountName = message.account.parse()?;
        let properties = properties_from(message.properties)?;
        let partition = self.node.partition_for_account(&account)?;
        self.write_missing_record(partition, &account).await?;
        let sets_quota = has_quota(&properties);
        let command = Command::CreateAccount { account: account.clone(), properties };
        match self
            .change_account(partition, &account, &message.request_id, command, sets_quota)
            .await?
        {
            CommandResponse::Created { created } => Ok(v1::CreatedResponse { created }),
            other => Err(unexpected_result(other)),
        }
    }

    pub(crate) async fn show_account(
        &self,
        message: v1::AccountRequest,
        highest_right: Right,
    ) -> Result<v1::Account, RequestError> {
        let account = message.account.parse()?;
        let mut record = self.existing_account(&account).await?;
        properties::hide_private(&mut record.properties, highest_right);
        // Only resellers and operators need `suspended` to be up to date. The account's own users cannot call while it
        // is suspended, and gateways ask the directory.
        if matches!(highest_right, Right::Accounts | Right::Cluster) {
            self.catch_up(self.node.directory()).await?;
        }
        Ok(v1::Account { suspended: self.is_suspended(&account)?, ..record.into() })
    }

    pub(crate) async fn update_account(
        &self,
        message: v1::UpdateAccountRequest,
        highest_right: Right,
    ) -> Result<v1::Empty, RequestError> {
        let account = message.account.parse()?;
        let partition = self.node.partition_for_account(&account)?;
        let mut properties = property_changes_from(message.properties)?;
        // A request to clear all properties removes only those that the caller may change.
        if PropertyOwner::Account.needs_narrowing(&properties, highest_right) {
            let record =
                state::read::show_account(&*partition.linearizable_view().await?, &account);
            // If the account is missing, the command below reports that.
            let present = record.map(|record| record.properties).unwrap_or_default();
            PropertyOwner::Account.narrow(&mut properties, present, highest_right);
        }
        self.check_copy_properties(&account, &properties)?;
        self.write_missing_record(partition, &account).await?;
        let sets_quota = has_quota(&properties.set);
        let command = Command::UpdateAccount { account: account.clone(), properties };
        self.change_account(partition, &account, &message.request_id, command, sets_quota).await?;
        Ok(v1::Empty {})
    }

    pub(crate) async fn delete_account(
        &self,
        message: v1::DeleteAccountRequest,
    ) -> Result<v1::Empty, RequestError> {
        let account: AccountName = message.account.parse()?;
        if account.as_str() == DEFAULT_ACCOUNT {
            return Err(conflict(&account, "always exists, and cannot be deleted"));
        }
        let partition = self.node.partition_for_account(&account)?;
        let record = state::read::show_account(&*partition.linearizable_view().await?, &account);
        match record {
            Ok(record) if record.containers == 0 => {
                self.prepare_account_deletion(partition, &account).await?;
            }
            // The account has only identities in the directory, so this partition has no record to delete.
            Err(_) if self.exists_without_record(&account).await? => {
                self.prepare_account_deletion(partition, &account).await?;
                return Ok(v1::Empty {});
            }
            // The account is missing or still has containers. The command below reports either.
            _ => {}
        }
        let command = Command::DeleteAccount { account: account.clone() };
        self.change_account(partition, &account, &message.request_id, command, false).await?;
        Ok(v1::Empty {})
    }

    /// Proposes a command that may change an account's quota.
    ///
    /// The directory *marks* the accounts that have a quota. If the command sets a quota, the mark is set first
    /// (`mark_quota` with `true`), so that no quota is ever unmarked. Once the command's outcome is known, the mark is
    /// made to match the account (`mark_quota` with `false`).
    async fn change_account(
        &self,
        partition: &Partition,
        account: &AccountName,
        request_id: &[u8],
        command: Command,
        sets_quota: bool,
    ) -> Result<CommandResponse, RequestError> {
        partition.check_is_leader()?;
        let quota = || state::read::account_quota(&*partition.local_view(), account);
        let had_quota = quota()?.is_some();
        if sets_quota {
            let marked = Box::pin(self.node.mark_quota(partition, account, true)).await;
            marked.map_err(|error| error.restated(ErrorKind::Unavailable))?;
        }
        let response = self.propose(partition, request_id, command).await;
        let is_decided = match &response {
            Ok(_) => true,
            Err(RequestError::Failed(error)) => error.kind != ErrorKind::Indeterminate,
            Err(RequestError::NotLeader { .. }) => false,
        };
        let has_lost_quota = had_quota && quota()?.is_none();
        // A new quota is marked again too: meanwhile another change may have cleared the first mark, or the cluster may
        // have begun to mark quotas.
        if is_decided && (sets_quota || has_lost_quota) {
            let marked = Box::pin(self.node.mark_quota(partition, account, false)).await;
            marked.map_err(|error| error.restated(ErrorKind::Indeterminate))?;
        }
        response
    }

    pub(crate) async fn list_accounts(
        &self,
        message: v1::ListAccountsRequest,
    ) -> Result<v1::ListAccountsResponse, RequestError> {
        let partition = PartitionId(message.partition);
        let view = self.node.partition(partition)?.linearizable_view().await?;
        let limit = if message.limit == 0 { MAX_PAGE } else { message.limit.min(MAX_PAGE) };
        let (mut accounts, mut truncated) =
            state::read::list_accounts(&*view, &message.marker, limit)?;
        accounts.extend(self.accounts_without_record(partition, &*view, &message.marker)?);
        accounts.sort();
        truncated |= accounts.len() > limit as usize;
        let accounts = accounts.iter().take(limit as usize).map(ToString::to_string).collect();
        Ok(v1::ListAccountsResponse { accounts, truncated })
    }

    pub(crate) async fn list_containers(
        &self,
        message: v1::ListContainersRequest,
    ) -> Result<v1::ListContainersResponse, RequestError> {
        let account = message.account.parse()?;
        let query = ListQuery::try_from(message.query.unwrap_or_default())?;
        let partition = self.node.partition_for_account(&account)?;
        let listing =
            state::read::list_containers(&*partition.linearizable_view().await?, &account, &query);
        match listing.map_err(RequestError::from) {
            Ok(listing) => Ok(listing.into()),
            Err(RequestError::Failed(error))
                if error.kind == ErrorKind::NotFound
                    && self.exists_without_record(&account).await? =>
            {
                Ok(v1::ListContainersResponse::default())
            }
            Err(error) => Err(error),
        }
    }

    pub(crate) async fn find_containers(
        &self,
        message: v1::FindContainersRequest,
    ) -> Result<v1::FindContainersResponse, RequestError> {
        let account = match &*message.account {
            "" => None,
            account => Some(account.parse()?),
        };
        let after = match &message.after[..] {
            [] => None,
            id => Some(ContainerId::try_from(id)?),
        };
        let view = self.node.partition(PartitionId(message.partition))?.linearizable_view().await?;
        let (page, next) = state::read::find_containers(&*view, account.as_ref(), after.as_ref())?;
        let names = page.iter().map(|(account, name)| (account.to_string(), name.to_string()));
        let (accounts, containers) = names.unzip();
        let next = next.map(|id| id.0.to_vec()).unwrap_or_default();
        Ok(v1::FindContainersResponse { containers, next, accounts })
    }
}

fn has_quota(properties: &Properties) -> bool {
    Quota::of(properties, Quota::ACCOUNT_PROPERTIES).is_some()
}
