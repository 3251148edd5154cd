//! Enforces the quotas of accounts, whose containers are spread over many partitions.
//!
//! The state machine checks a write against the account's usage in its own partition, plus the usage in the other
//! partitions, which the leader puts into the command. Other writes in flight can make that second number too low. So
//! each write first *reserves* its growth in the account's *ledger* on this node, and then asks the leaders of all
//! partitions for the usage and the reservations. Of two concurrent writes, at least one thus sees the other.
//!
//! A write proceeds if the usage plus all reservations fits, or if its reservation is the only one. Otherwise it gives
//! the reservation up, and tries again.

mod foreign;
mod ledger;
mod marks;

pub(crate) use ledger::QuotaLedgers;

use super::{
    Node,
    foreign::{Freshness, PartitionRead},
};
use crate::{config::PlantedFault, consensus::partition::Partition, storage::fence};
use ledger::Reservation;
use model::{AccountName, Error, Quota, Usage};
use state::{Failure, read};
use std::time::Duration;
use tokio::{
    sync::{OwnedRwLockReadGuard, OwnedRwLockWriteGuard},
    time::{Instant, sleep, timeout_at},
};

/// Timeout for reading the quota and waiting for the write's turn, and again for finding the other nodes idle. Both
/// together must stay within two seconds, because a command with inline data is rejected once it is too old.
const TIMEOUT: Duration = Duration::from_secs(1);

/// A write that has met a write of another node waits for a random time of up to 255 such steps.
const BACKOFF_STEP: Duration = Duration::from_micros(200);

/// A write's place among this node's writes to the account. It must be held until the command has returned.
pub(crate) enum Turn {
    Shared { _guard: OwnedRwLockReadGuard<()> },
    Exclusive { _guard: OwnedRwLockWriteGuard<()> },
}

fn internal_error(failure: Failure) -> Error {
    fence::read_error(failure)
}

/// An account's quota, and its usage as the leader of one partition sees it.
#[derive(Clone, Copy, Default)]
pub(crate) struct QuotaState {
    pub(crate) quota: Option<Quota>,
    /// The usage in that partition.
    pub(crate) here: Usage,
    /// The usage in all other partitions.
    pub(crate) elsewhere: Usage,
    /// The reservations in all partitions, if their leaders were asked.
    reserved: Usage,
}

impl QuotaState {
    /// Whether the quota holds even if every write in flight succeeds.
    fn fits(&self) -> bool {
        self.quota.is_none_or(|quota| quota.allows(self.here + self.elsewhere + self.reserved))
    }
}

impl Node {
    /// The quota of an account, according to the local replica or to a recent read from another set.
    pub(crate) async fn account_quota(
        &self,
        account: &AccountName,
    ) -> Result<Option<Quota>, Error> {
        match self.readable(self.partition_id(account.slot())?) {
            Some(partition) => {
                read::account_quota(&*partition.local_view(), account).map_err(internal_error)
            }
            None => Box::pin(self.foreign_quota(account)).await,
        }
    }

    /// Reads an account's quota, and its usage in all partitions of all sets. The usage is not cached, because a single
    /// writer could then fill the quota once in each set.
    pub(crate) async fn quota_state(
        &self,
        account: &AccountName,
        partition: &Partition,
        freshness: Freshness,
    ) -> Result<QuotaState, Error> {
        let home = self.partition_id(account.slot())?;
        let ignores_other_sets = self.config.hooks.is_planted(PlantedFault::LocalUsage);
        let reads =
            [PartitionRead::Usage(account.clone()), PartitionRead::Account(account.clone())];
        let mut state = QuotaState::default();
        for part in self.read_all(&reads, freshness).await? {
            if part.id == home {
                state.quota = read::account_quota(&*part.view, account).map_err(internal_error)?;
            }
            let usage = read::account_usage(&*part.view, account).map_err(internal_error)?;
            if part.id == partition.id() {
                state.here = usage;
            } else if !ignores_other_sets || self.readable(part.id).is_some() {
                state.elsewhere = state.elsewhere + usage;
            }
            state.reserved = state.reserved + part.reserved;
        }
        Ok(state)
    }

    /// Reserves quota for a write that adds at most `growth` in a partition which this node leads. The look-up of the
    /// account's quota began at `started`.
    ///
    /// # Errors
    /// *Unavailable* if a partition has no leader that responds, or if other writes take too long near the quota.
    pub(crate) async fn reserve_quota(
        &self,
        account: &AccountName,
        partition: &Partition,
        growth: Usage,
        started: Instant,
    ) -> Result<(Turn, Reservation, QuotaState), Error> {
        let ledger = self.ledgers.for_account(account);
        let busy = || {
            Error::unavailable(format!(
                "account {account} is near its quota, where writes are checked one at a time: try again"
            ))
        };
        let deadline = started + TIMEOUT;
        let turn = timeout_at(deadline, ledger.turn.clone().read_owned()).await;
        let shared = turn.map_err(|_| busy())?;
        let reservation = Reservation::new(ledger.clone(), partition.id(), growth);
        let state = self.ask_leaders(account, partition, deadline).await?;
        if state.fits() {
            return Ok((Turn::Shared { _guard: shared }, reservation, state));
        }
        drop(reservation);
        drop(shared);

        // The write may not fit, so it runs alone, and the state machine decides.
        let turn = timeout_at(deadline, ledger.turn.clone().write_owned()).await;
        let exclusive = turn.map_err(|_| busy())?;
        // A separate timeout: in a long queue, each write would otherwise get its turn too late to use it.
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let reservation = Reservation::new(ledger.clone(), partition.id(), growth);
            let state = self.ask_leaders(account, partition, deadline).await?;
            let is_alone = state.reserved - growth == Usage::default();
            if is_alone || state.fits() {
                return Ok((Turn::Exclusive { _guard: exclusive }, reservation, state));
            }
            drop(reservation);
            let [steps] = self.seams.random_bytes::<1>();
            sleep(BACKOFF_STEP * u32::from(steps)).await;
            if Instant::now() + TIMEOUT / 2 > deadline {
                return Err(busy());
            }
        }
    }

    async fn ask_leaders(
        &self,
        account: &AccountName,
        partition: &Partition,
        deadline: Instant,
    ) -> Result<QuotaState, Error> {
        let state = timeout_at(deadline, self.quota_state(account, partition, Freshness::Leader));
        state.await.map_err(|_| self.silent_set(account))?
    }
}
