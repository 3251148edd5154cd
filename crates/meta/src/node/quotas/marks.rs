//! Keeps a *mark* in the directory for each account that has a quota. An account without a mark can then write even
//! while the replica set that holds its record is down.
//!
//! A missing mark would let a write pass a quota, and a needless one only costs a read. So a quota is marked before it
//! is set, and its mark is cleared after it is removed. Each leader also compares its whole partition with the marks.
//! After the first such pass, the directory records that the partition's marks are *complete*, and only then is a
//! missing mark trusted.

use super::internal_error;
use crate::{
    consensus::{
        partition::{Partition, RequestError},
        raft::applied_sequence,
    },
    node::Node,
};
use futures::FutureExt;
use kvstore::Read;
use model::{AccountName, Error, PartitionId};
use proto::v1;
use state::{Command, MarkQuotas, read};
use std::collections::BTreeMap;

/// Accounts per command. They fit even with the longest names.
const MAX_MARKS: usize = 400;

impl Node {
    /// Whether the marks of a partition's accounts must be kept up to date. A cluster with one set needs no marks,
    /// because every node has the record of every account. But once a partition's marks are complete they must stay so,
    /// because another set may form.
    pub(crate) fn marks_quotas(&self, partition: PartitionId) -> Result<bool, Error> {
        if self.has_sets() {
            return Ok(true);
        }
        read::are_quotas_marked(&*self.directory().local_view(), partition).map_err(internal_error)
    }

    /// Sets an account's mark if the account has a quota or `gets_quota` next, and clears the mark otherwise.
    pub(crate) async fn mark_quota(
        &self,
        partition: &Partition,
        account: &AccountName,
        gets_quota: bool,
    ) -> Result<(), Error> {
        if !self.marks_quotas(partition.id())? {
            return Ok(());
        }
        let view = partition.local_view();
        let has_quota = read::account_quota(&*view, account).map_err(internal_error)?.is_some();
        let accounts = BTreeMap::from([(account.clone(), has_quota || gets_quota)]);
        let index = index_of(&*view)?;
        drop(view);
        self.send_marks(partition.id(), index, accounts, false).await
    }

    /// Corrects the marks of all accounts of a partition that this node leads.
    pub(crate) async fn mark_all_quotas(&self, partition: &Partition) -> Result<(), Error> {
        self.catch_up(self.directory()).await?;
        let mut after = String::new();
        loop {
            let view = partition.linearizable_view().await?;
            let (accounts, has_more) =
                read::list_accounts(&*view, &after, MAX_MARKS as u32).map_err(internal_error)?;
            after = accounts.last().map(ToString::to_string).unwrap_or_default();
            let directory = self.directory().local_view();
            let wrong = wrong_marks(&*view, &*directory, accounts).map_err(internal_error)?;
            let was_complete =
                read::are_quotas_marked(&*directory, partition.id()).map_err(internal_error)?;
            let completes = !has_more && !was_complete;
            let index = index_of(&*view)?;
            drop((view, directory));
            if completes || !wrong.is_empty() {
                self.send_marks(partition.id(), index, wrong, completes).await?;
            }
            if !has_more {
                return Ok(());
            }
        }
    }

    /// Sends marks to the directory's leader. `index` is the applied sequence number at which the partition was read:
    /// marks may arrive out of order, and the directory keeps the one with the higher `index`. `completes` says that
    /// every quota of the partition is marked afterwards.
    async fn send_marks(
        &self,
        partition: PartitionId,
        index: u64,
        accounts: BTreeMap<AccountName, bool>,
        completes: bool,
    ) -> Result<(), Error> {
        let accounts = accounts.into_iter().map(|(name, has_quota)| (name.to_string(), has_quota));
        let request = v1::MarkQuotasRequest {
            partition: partition.0,
            index,
            accounts: accounts.collect(),
            completes,
        };
        let send = |address: String| {
            let peer = self.peers.get(&address).map_err(|error| proto::to_status(&error));
            let request = request.clone();
            async move { peer?.mark_quotas(request).await.map(drop) }.boxed()
        };
        self.at_leader(PartitionId::DIRECTORY, &send).await
    }

    /// Serves `MarkQuotas`.
    pub(crate) async fn store_marks(
        &self,
        request: v1::MarkQuotasRequest,
    ) -> Result<(), RequestError> {
        if request.accounts.len() > MAX_MARKS {
            return Err(Error::invalid("the request marks too many quotas").into());
        }
        let mut accounts = BTreeMap::new();
        for (name, has_quota) in request.accounts {
            accounts.insert(name.parse::<AccountName>()?, has_quota);
        }
        let command = Command::MarkQuotas(MarkQuotas {
            partition: PartitionId(request.partition),
            index: request.index,
            accounts,
            completes: request.completes,
        });
        self.directory().propose(self.now(), None, command).await.map(drop)
    }
}

fn index_of(view: &dyn Read) -> Result<u64, Error> {
    applied_sequence(view).ok_or_else(|| Error::unavailable("the replica has no state yet"))
}

/// The accounts whose marks differ from their records, with the right marks.
fn wrong_marks(
    view: &dyn Read,
    directory: &dyn Read,
    accounts: Vec<AccountName>,
) -> Result<BTreeMap<AccountName, bool>, state::Failure> {
    let mut wrong = BTreeMap::new();
    for account in accounts {
        let has_quota = read::account_quota(view, &account)?.is_some();
        if has_quota != read::has_quota_mark(directory, &account)? {
            wrong.insert(account, has_quota);
        }
    }
    Ok(wrong)
}
