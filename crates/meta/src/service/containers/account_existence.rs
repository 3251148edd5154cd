//! Whether an account exists.
//!
//! An account exists if its partition has its record. Two kinds of accounts need none: `default`, and one that an earlier
//! release created implicitly with its first identity. They read as empty, and get their record at their first change.

use crate::{
    consensus::partition::{Partition, RequestError},
    node::foreign::PartitionRead,
    service::Services,
};
use boxed::boxed;
use kvstore::Read;
use model::{
    Account, AccountName, AccountNumber, DEFAULT_ACCOUNT, Error, ErrorKind, IdentityKind,
    PartitionId, Properties, Subject, text::shell_word,
};
use state::{Command, Date, read};

/// The account's record in a view of its partition.
fn find_record(view: &dyn Read, account: &AccountName) -> Result<Option<Account>, RequestError> {
    match read::show_account(view, account).map_err(RequestError::from) {
        Err(RequestError::Failed(error)) if error.kind == ErrorKind::NotFound => Ok(None),
        record => record.map(Some),
    }
}

impl Services {
    /// Rejects an account that does not exist, on any node. A new user, role or KMS key thus never creates one.
    pub(crate) async fn require_account(&self, account: &AccountName) -> Result<(), RequestError> {
        if self.exists_without_record(account).await? {
            return Ok(());
        }
        let reads = [PartitionRead::Account(account.clone())];
        let partition = self.read_slot(account.slot(), &reads).await?;
        if find_record(&*partition.view, account)?.is_some() {
            return Ok(());
        }
        let message = format!(
            "there is no account {account}: check the name, or create the account with \
             `cairn account create {}`",
            shell_word(account.as_str())
        );
        Err(Error::not_found(Subject::Account, message).into())
    }

    /// Reads an account from the partition that this node must lead.
    #[boxed]
    pub async fn existing_account(&self, account: &AccountName) -> Result<Account, RequestError> {
        let partition = self.node.partition_for_account(account)?;
        let record = find_record(&*partition.linearizable_view().await?, account)?;
        if let Some(record) = record {
            return Ok(record);
        }
        if !self.exists_without_record(account).await? {
            return Ok(read::show_account(&*partition.local_view(), account)?);
        }
        let partition_created = read::status(&*partition.local_view())?.dates_since;
        Ok(Account {
            name: account.clone(),
            containers: 0,
            objects: 0,
            bytes: 0,
            live_objects: 0,
            live_bytes: 0,
            created: partition_created.map_or(0, Date::as_micros),
            properties: Properties::new(),
            suspended: false,
        })
    }

    /// Writes the record of an account that exists without one. The commands that change an account need it.
    pub(super) async fn write_missing_record(
        &self,
        partition: &Partition,
        account: &AccountName,
    ) -> Result<(), RequestError> {
        partition.check_is_leader()?;
        let has_record = find_record(&*partition.local_view(), account)?.is_some();
        if !has_record && self.exists_without_record(account).await? {
            let command =
                Command::CreateAccount { account: account.clone(), properties: Properties::new() };
            self.propose(partition, &self.new_request_id(), command).await?;
        }
        Ok(())
    }

    /// Whether an account exists even if it has no record.
    pub(super) async fn exists_without_record(
        &self,
        account: &AccountName,
    ) -> Result<bool, RequestError> {
        if account.as_str() == DEFAULT_ACCOUNT {
            return Ok(true);
        }
        // No new account comes about in this way, so a replica that lags can only have missed a deletion.
        if !self.exists_in_directory(account)? {
            return Ok(false);
        }
        Box::pin(self.catch_up(self.node.directory())).await?;
        self.exists_in_directory(account)
    }

    /// The accounts after `marker` that exist without a record in `view`, although their slot is in its `partition`.
    pub(super) fn accounts_without_record(
        &self,
        partition: PartitionId,
        view: &dyn Read,
        marker: &str,
    ) -> Result<Vec<AccountName>, RequestError> {
        let lacks_record = |account: &AccountName| -> Result<bool, RequestError> {
            Ok(account.as_str() > marker
                && self.node.partition_id(account.slot())? == partition
                && find_record(view, account)?.is_none())
        };
        let default: AccountName = DEFAULT_ACCOUNT.parse()?;
        let mut found = Vec::new();
        if lacks_record(&default)? {
            found.push(default.clone());
        }
        let directory = self.node.directory().local_view();
        let mut next = Some(0);
        while let Some(first) = next {
            let (page, has_more) =
                read::numbered_accounts(&*directory, first, read::MAX_PAGE_ENTRIES)?;
            next = page.last().filter(|_| has_more).map(|last| AccountNumber::of(last).get() + 1);
            for account in page {
                if account != default
                    && lacks_record(&account)?
                    && self.exists_in_directory(&account)?
                {
                    found.push(account);
                }
            }
        }
        Ok(found)
    }

    /// Whether the local replica of the directory shows that an account is in use. The last step of a deletion suspends
    /// the grants to the account's name.
    fn exists_in_directory(&self, account: &AccountName) -> Result<bool, RequestError> {
        let view = self.node.directory().local_view();
        // The directory numbers an account when it gets its first identity or KMS key.
        let numbered = read::account_of(&*view, AccountNumber::of(account))?;
        let has_had_identities = numbered.as_ref() == Some(account);
        let may_be_deleted = read::are_grants_suspended(&*view, account)?;
        // After a deletion, an active user or an IAM role shows that the name is in use again: a deletion leaves
        // neither.
        Ok((has_had_identities && !may_be_deleted)
            || !self.active_users(account)?.is_empty()
            || self.first_identity(account, IdentityKind::Role)?.is_some())
    }
}
