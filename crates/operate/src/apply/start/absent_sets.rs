//! Finds the declarations that need a replica set which does not respond, so that a start does not wait for that set.

use super::StartRun;
use crate::apply::{Declarations, observed::if_found};
use anyhow::Result;
use model::{AccountName, Claim, ContainerId, SYSTEM_ACCOUNT, Slot, rejection::set_stays_down};
use operator::ClientExt;
use s3::access::{Policy, Principal};

/// What a start can do while a replica set is absent.
pub struct Reachable {
    /// Why the other declarations wait.
    pub obstacle: client::Error,
    /// `None` if the set has the history, without which no admin's safeguard is known.
    pub declarations: Option<Declarations>,
}

impl StartRun {
    /// `None` if no declaration needs an absent set.
    pub async fn reachable(&self, all: &Declarations) -> Result<Option<Reachable>> {
        let silent = self.client.cluster().silent_partitions().await?;
        let Some(&any_set) = silent.values().next() else { return Ok(None) };
        let map = self.client.cluster().map().await?;
        let absent_set = |slot: Slot| silent.get(&map.slots.partition_of(slot)).copied();
        let system: AccountName = SYSTEM_ACCOUNT.parse()?;
        if let Some(set) = absent_set(system.slot()) {
            let obstacle = set_stays_down("all declarations wait", set).into();
            return Ok(Some(Reachable { obstacle, declarations: None }));
        }

        let mut reachable =
            Declarations { accounts: Vec::new(), buckets: Vec::new(), ..all.clone() };
        let mut needed_set = None;
        for account in &all.accounts {
            match absent_set(account.name.slot()) {
                Some(set) => needed_set = Some(set),
                None => reachable.accounts.push(account.clone()),
            }
        }
        for bucket in &all.buckets {
            let id = ContainerId::of(&bucket.account, &bucket.name);
            let mut slots = vec![id.slot(), Claim::slot(&bucket.name)];
            for principal in bucket.policy().into_iter().flat_map(Policy::principals) {
                if let Principal::Account(account) = principal {
                    slots.push(account.slot());
                }
            }
            let mut absent = slots.into_iter().find_map(absent_set);
            if absent.is_none() {
                let container = self.client.show_container(&bucket.account, &bucket.name).await;
                // Only all sets together know that a name is free.
                absent = if_found(container)?.is_none().then_some(any_set);
            }
            match absent {
                Some(set) => needed_set = Some(set),
                None => reachable.buckets.push(bucket.clone()),
            }
        }
        Ok(needed_set.map(|set| Reachable {
            obstacle: set_stays_down("some declarations wait", set).into(),
            declarations: Some(reachable),
        }))
    }
}
