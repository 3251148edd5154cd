//! What must hold after a restore, judged by what really happened in the history.

use super::history::{ACCOUNTS, DIRECTORY, History, NAMES, Stores, Written, partition_of};
use model::{
    AccountName, Claim, ContainerId, ContainerName, KmsKey, ListQuery, ListedName, PartitionId,
};
use state::{Command, VolumeMark, read};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rule {
    ListsMatch,
    NameFollowsItsBucket,
    NoBucketOfEarlierTenant,
    NoRecordOfEarlierTenant,
    NoGrantOfEarlierTenant,
    NoGrantToFreeName,
    PoliciesExist,
    VolumesAreKnown,
    VolumesAreNotRemoved,
    VolumeNumbersAreNew,
    KeyNumbersAreNew,
    KeyVersionsAreNew,
    LostKeysAreReported,
}

impl Rule {
    pub const COUNT: usize = Self::LostKeysAreReported as usize + 1;
}

/// A restored cluster, and where it came from.
pub struct Restored<'a> {
    pub history: &'a History,
    pub moments: &'a BTreeMap<PartitionId, usize>,
    pub stores: Stores,
    pub sentences: Vec<String>,
    pub broken: BTreeSet<Rule>,
}

impl<'a> Restored<'a> {
    /// Also changes the cluster, as its users would.
    pub fn check(&mut self) {
        self.check_lists();
        self.check_names();
        self.check_tenants();
        self.check_policies();
        self.check_volumes();
        self.check_keys();
    }

    fn require(&mut self, rule: Rule, holds: bool) {
        if !holds {
            self.broken.insert(rule);
        }
    }

    fn reports(&self, text: &str) -> bool {
        self.sentences.iter().any(|sentence| sentence.contains(text))
    }

    fn versions(&self) -> Vec<&'a Written> {
        let history = self.history;
        history.written.iter().filter(|written| written.exists_in(&self.stores)).collect()
    }

    fn check_lists(&mut self) {
        for account in accounts() {
            let view = self.stores.view(partition_of(account.slot()));
            let query = ListQuery { limit: 100, ..ListQuery::default() };
            let mut listed = BTreeMap::new();
            for item in read::list_containers(&*view, &account, &query)
                .map_or(Vec::new(), |page| page.items)
            {
                if let ListedName::Entry(entry) = item {
                    listed.insert(entry.name, entry.bytes);
                }
            }
            let own = self.stores.containers().into_iter().filter(|it| it.account == account);
            let existing = BTreeMap::from_iter(own.map(|it| (it.name, it.bytes)));
            let total = read::show_account(&*view, &account).map_or(0, |record| record.bytes);
            self.require(
                Rule::ListsMatch,
                listed == existing && total == existing.values().sum::<u64>(),
            );
        }
    }

    /// A bucket that held its name from its restored state to the latest one keeps it, or the restore says why not.
    fn check_names(&mut self) {
        let latest = *self.moments.values().max().unwrap();
        for name in NAMES {
            let name: ContainerName = name.parse().unwrap();
            let Some(holder) = self.history.moments[latest].holders.get(&name) else { continue };
            let moment_of =
                |account| self.moments[&partition_of(ContainerId::of(account, &name).slot())];
            let since = &self.history.moments[moment_of(holder)..=latest];
            if !since.iter().all(|moment| moment.holders.get(&name) == Some(holder)) {
                continue;
            }
            let named = self.stores.containers().into_iter().filter(|it| it.name == name);
            let oldest = named.min_by_key(|container| container.created).unwrap().account;
            let owner = self.stores.claim(&name).map_or(oldest, |claim| claim.account);
            let is_dead = self.stores.container(&owner, &name).is_none()
                && moment_of(&owner) >= self.moments[&partition_of(Claim::slot(&name))];
            let is_reported = self.reports(&format!("name {name} "))
                || self.reports(&format!("{holder}/{name} "));
            let holds = owner == *holder || (is_reported && !is_dead);
            self.require(Rule::NameFollowsItsBucket, holds);
        }
    }

    /// The start of the latest tenant whose user can log in.
    fn active_tenant(&self, account: &AccountName) -> Option<u64> {
        let directory = self.stores.view(DIRECTORY);
        let (users, _) = read::list_users(&*directory, Some(account), None, 100).unwrap();
        let is_active =
            |user: &&model::User| read::user_suspension(&*directory, &user.name).unwrap().is_none();
        users.iter().filter(is_active).map(|user| user.created).max()
    }

    fn check_tenants(&mut self) {
        for container in self.stores.containers() {
            let owner = self.history.owners[&container.incarnation];
            let user = self.active_tenant(&container.account);
            self.require(Rule::NoBucketOfEarlierTenant, user.is_none_or(|user| user <= owner));
        }
        for account in accounts() {
            let home = partition_of(account.slot());
            let source = &self.history.moments[self.moments[&home]].views[&home];
            let Ok(record) = read::show_account(&**source, &account) else { continue };
            let is_own = self.active_tenant(&account).is_none_or(|user| user <= record.created);
            self.require(Rule::NoRecordOfEarlierTenant, is_own);
        }
        let directory = self.stores.view(DIRECTORY);
        for (account, tenant) in self.versions().into_iter().flat_map(|written| &written.grantee) {
            if read::are_grants_suspended(&*directory, account).unwrap() {
                continue;
            }
            let user = self.active_tenant(account);
            self.require(Rule::NoGrantOfEarlierTenant, user.is_none_or(|user| user <= *tenant));
            let has_record =
                read::show_account(&*self.stores.view(partition_of(account.slot())), account)
                    .is_ok();
            let is_numbered =
                read::account_of(&*directory, model::AccountNumber::of(account)).unwrap().is_some();
            self.require(Rule::NoGrantToFreeName, has_record || is_numbered);
        }
    }

    fn check_policies(&mut self) {
        let map = self.stores.map();
        for container in self.stores.containers() {
            let is_writable = map.choose_policy(None, container.policy.as_ref(), None).is_ok();
            self.require(Rule::PoliciesExist, is_writable);
        }
    }

    fn check_volumes(&mut self) {
        let used = BTreeSet::from_iter(self.stores.used_volumes());
        let map = self.stores.map();
        let blank = self.stores.register("blank");
        self.require(Rule::VolumeNumbersAreNew, !used.contains(&blank));
        for volume in used {
            let known = map.volume(volume);
            self.require(Rule::VolumesAreKnown, known.is_some());
            self.require(Rule::VolumesAreNotRemoved, known.is_none_or(model::Volume::exists));
            if known.is_some_and(model::Volume::is_placeholder) {
                assert!(self.reports(&format!("volume {volume} ")));
                let identity = format!("disk-{volume}");
                for claimant in [identity.as_str(), "blank", "late"] {
                    let mark = VolumeMark::Identify(claimant.to_owned());
                    self.stores.run(DIRECTORY, Command::MarkVolume { volume, mark }).unwrap();
                }
                assert_eq!(self.stores.register(&identity), volume);
                assert_eq!(self.stores.register("blank"), blank);
            }
        }
    }

    fn check_keys(&mut self) {
        let versions = self.versions();
        let has_master_key = !read::master_key(&*self.stores.view(DIRECTORY)).unwrap().is_empty();
        if !has_master_key && versions.iter().any(|written| written.needs_master_key) {
            self.require(Rule::LostKeysAreReported, self.reports("the master key is missing"));
        }
        for account in accounts() {
            let keys = versions.iter().flat_map(|written| &written.kms_key);
            let used = Vec::from_iter(keys.filter(|key| key.account == account));
            let restored = self.stores.kms_keys(&account);
            for original in &used {
                let key = restored.iter().find(|key| key.number == original.number);
                let is_same = key.is_some_and(|key| key.name == original.name);
                assert!(is_same || key.is_none_or(|key| !key.enabled), "{key:?}");
                let version = original.versions.len() as u32;
                let opens = is_same
                    && (original.vault.is_none()
                        || key.unwrap().version(version) == original.version(version));
                let is_reported = self.reports("the master key is missing")
                    || key.is_some_and(|key| self.reports(&format!("{account}:{} ", key.name)));
                self.require(Rule::LostKeysAreReported, opens || is_reported);
            }
            for key in restored.into_iter().filter(|key| key.vault.is_some()) {
                let next = self.stores.put_kms_key(key);
                let is_taken = |key: &&KmsKey| {
                    key.number == next.number && key.versions.len() == next.versions.len()
                };
                self.require(Rule::KeyVersionsAreNew, !used.iter().any(is_taken));
            }
            let new = self.stores.put_kms_key(KmsKey::new(account.clone(), "after"));
            self.require(Rule::KeyNumbersAreNew, used.iter().all(|key| key.number != new.number));
        }
    }
}

fn accounts() -> impl Iterator<Item = AccountName> {
    ACCOUNTS.into_iter().map(|name| name.parse().unwrap())
}
