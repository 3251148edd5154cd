//! Makes the accounts of a restore agree with their buckets and users.
//!
//! An account is spread over partitions, which may differ in age. Its record and its list of containers are in its
//! *home* partition, its users in the directory, and its buckets anywhere. An account may also have been deleted and
//! created again in between, for another *tenant*. If one tenant could then reach what belongs to the other, the
//! account or the grants to it are suspended.
//!
//! Two tests compare ages. `is_newer(a, b)`: partition `a` was restored from a later backup or node than `b`.
//! `reaches(partition, date)`: the partition's restored state is recent enough to include a change made at `date`.
//!
//! A bucket's partition updates the account's list through an *outbox*, a queue of container states. An *identity* is a
//! user or an IAM role.

use super::{editor::StateEditor, notes::Topic};
use model::{
    AccountName, AccountNumber, ClusterMap, ContainerId, ContainerName, IdentityKind, IdentityName,
    PartitionId, SYSTEM_ACCOUNT, Suspension, text::shell_word,
};
use state::{Command, Failure, SetSuspended, SuspensionTarget, read, restore};
use std::collections::{BTreeMap, BTreeSet};

/// Container states per command.
const STATES_PER_COMMAND: usize = 400;

/// A container of a restored partition.
pub(super) struct Bucket {
    pub account: AccountName,
    pub name: ContainerName,
    pub partition: PartitionId,
    pub incarnation: u64,
    pub created: u64,
    /// Whether the bucket was deleted after the restored state of its partition: its account's newer list lacks it.
    pub was_deleted: bool,
}

impl Bucket {
    pub(super) fn id(&self) -> ContainerId {
        ContainerId::of(&self.account, &self.name)
    }
}

/// The partition with an account's record and list.
fn home_of(map: &ClusterMap, account: &AccountName) -> PartitionId {
    map.slots.partition_of(account.slot())
}

impl StateEditor {
    /// Mends the lists, numbers and grants of all accounts. Returns the containers of all partitions.
    pub(super) fn mend_accounts(&mut self, map: &ClusterMap) -> Result<Vec<Bucket>, Failure> {
        // Delivering an outbox creates missing account records, so the restored records are read first.
        let records = self.account_records(map)?;
        // With no update in transit, a list differs from the containers only where partitions differ in age.
        self.deliver_outboxes(map)?;
        let buckets = self.buckets(map)?;
        self.refresh_lists(map, &buckets)?;

        let mut by_account = BTreeMap::from_iter(records.keys().map(|name| (name, Vec::new())));
        for bucket in &buckets {
            by_account.entry(&bucket.account).or_default().push(bucket);
        }
        by_account.retain(|account, _| account.as_str() != SYSTEM_ACCOUNT);
        for (account, own_buckets) in &by_account {
            self.mend_account(map, account, records.get(*account).copied(), own_buckets)?;
        }
        self.mend_grants(map, &records)?;
        Ok(buckets)
    }

    /// The date of creation of each account that has a record.
    fn account_records(&self, map: &ClusterMap) -> Result<BTreeMap<AccountName, u64>, Failure> {
        let mut records = BTreeMap::new();
        for partition in &map.partitions {
            let view = self.view(partition.id);
            let mut marker = String::new();
            loop {
                let (names, has_more) =
                    read::list_accounts(&*view, &marker, read::MAX_PAGE_ENTRIES)?;
                for name in names {
                    marker = name.to_string();
                    let created = read::show_account(&*view, &name)?.created;
                    records.insert(name, created);
                }
                if !has_more {
                    break;
                }
            }
        }
        Ok(records)
    }

    /// Applies the container states that wait in each partition's outbox to the lists of their accounts.
    fn deliver_outboxes(&mut self, map: &ClusterMap) -> Result<(), Failure> {
        for source in map.partitions.iter().map(|partition| partition.id) {
            let mut after = 0;
            loop {
                let batch = read::outbox(&*self.view(source), after, STATES_PER_COMMAND)?;
                if batch.states.is_empty() {
                    break;
                }
                after = batch.upto;
                let indexes = batch.states.iter().map(|dated| dated.state.index).collect();
                let mut by_home = BTreeMap::<PartitionId, Vec<_>>::new();
                for dated in batch.states {
                    by_home.entry(home_of(map, &dated.state.account)).or_default().push(dated);
                }
                for (home, states) in by_home {
                    let command = Command::TakeOverContainers { source, states };
                    self.apply(home, command)?;
                }
                self.apply(source, Command::OutboxDelivered { indexes })?;
            }
        }
        Ok(())
    }

    /// The containers of all partitions.
    fn buckets(&self, map: &ClusterMap) -> Result<Vec<Bucket>, Failure> {
        let mut listed = BTreeSet::new();
        for partition in &map.partitions {
            for entry in read::listed_containers(&*self.view(partition.id)) {
                let (account, name) = entry?;
                listed.insert(ContainerId::of(&account, &name));
            }
        }
        let mut buckets = Vec::new();
        for partition in map.partitions.iter().map(|partition| partition.id) {
            let view = self.view(partition);
            let mut after = None;
            loop {
                let (names, next) = read::find_containers(&*view, None, after.as_ref())?;
                for (account, name) in names {
                    let id = ContainerId::of(&account, &name);
                    let Some(container) = read::find_container(&*view, &id)? else { continue };
                    let was_deleted =
                        self.is_newer(home_of(map, &account), partition) && !listed.contains(&id);
                    let model::Container { incarnation, created, .. } = container;
                    buckets.push(Bucket {
                        account,
                        name,
                        partition,
                        incarnation,
                        created,
                        was_deleted,
                    });
                }
                after = next;
                if after.is_none() {
                    break;
                }
            }
        }
        Ok(buckets)
    }

    /// Makes each account list exactly the containers that exist, with their counters.
    fn refresh_lists(&mut self, map: &ClusterMap, buckets: &[Bucket]) -> Result<(), Failure> {
        for Bucket { account, name, partition, was_deleted, .. } in buckets {
            if *was_deleted {
                let sentence = format!(
                    "bucket {account}/{name} was deleted, and is back with its earlier settings: \
                     delete it again if nobody needs it"
                );
                self.notes.add(Topic::ReturnedBuckets, sentence);
            }
            let refresh =
                Command::RefreshContainer { account: account.clone(), container: name.clone() };
            self.apply(*partition, refresh)?;
        }
        for home in map.partitions.iter().map(|partition| partition.id) {
            let view = self.view(home);
            for entry in read::listed_containers(&*view) {
                let (account, container) = entry?;
                let id = ContainerId::of(&account, &container);
                let partition = map.slots.partition_of(id.slot());
                if read::find_container(&*self.view(partition), &id)?.is_some() {
                    continue;
                }
                if self.is_newer(home, partition) {
                    let sentence = format!(
                        "bucket {account}/{container} is missing, because it was created after the \
                         state of partition {partition}: create it again, with its settings"
                    );
                    self.notes.add(Topic::MissingBuckets, sentence);
                }
                // Refreshing a missing container reports it as deleted, which removes it from the account's list.
                self.apply(partition, Command::RefreshContainer { account, container })?;
            }
        }
        self.deliver_outboxes(map)
    }

    /// Mends one account: reports a missing record, reserves the account's number if the directory is too old to know
    /// it, and suspends the account if it mixes two tenants. `created` is the date in the account's record, if the
    /// record was restored.
    fn mend_account(
        &mut self,
        map: &ClusterMap,
        account: &AccountName,
        created: Option<u64>,
        buckets: &[&Bucket],
    ) -> Result<(), Failure> {
        let directory = PartitionId::DIRECTORY;
        let word = shell_word(account.as_str());
        // Within one backup, a new account's first bucket can precede the account's record. So a missing record is
        // reported only if the partitions differ in age.
        let home = home_of(map, account);
        let has_other_age = |bucket: &&Bucket| {
            self.is_newer(bucket.partition, home) || self.is_newer(home, bucket.partition)
        };
        if created.is_none() && buckets.iter().any(has_other_age) {
            let sentence = format!(
                "account {account} has buckets but had no record, and is created without a quota: \
                 set one with `cairn account set {word} --quota SIZE` if it had one"
            );
            self.notes.add(Topic::MissingAccounts, sentence);
        }
        // The directory records an account's number with its first identity or KMS key. `has_newer_bucket` means that a
        // bucket was created after the directory's state, which may therefore lack the account's users.
        let is_numbered =
            read::account_of(&*self.directory(), AccountNumber::of(account))?.is_some();
        let has_newer_bucket = buckets.iter().any(|bucket| {
            self.is_newer(bucket.partition, directory) && !self.reaches(directory, bucket.created)
        });
        if !is_numbered && has_newer_bucket {
            // Policies and sealed keys contain the number, so no other name may take it.
            self.edit_directory(restore::reserve_account_number(&*self.directory(), account)?)?;
            let sentence = format!(
                "account {account} has no users in the restored state, which is older than its \
                 buckets: if it had any, create them and their access keys again"
            );
            self.notes.add(Topic::NewerAccounts, sentence);
        }

        // Without an active user or role, no tenant can log in and reach the data of another.
        let Some(first_identity) = self.first_active_identity(account)? else { return Ok(()) };
        if self.suspend_if_tenants_mix(map, account, created, first_identity, buckets)? {
            return Ok(());
        }
        // The users may belong to an earlier tenant. But usually the account just got its first bucket, and with it its
        // record, after its users. So the operator is only warned.
        let is_record_newer_than_users = created.is_some_and(|date| !self.reaches(directory, date));
        if has_newer_bucket && is_record_newer_than_users {
            let sentence = format!(
                "account {account} was created after the state of its users: if another tenant had \
                 that name before, run `cairn account set {word} --disable`, and replace the users"
            );
            self.notes.add(Topic::NewerAccounts, sentence);
        }
        Ok(())
    }

    /// Suspends an account if one of its buckets, or its record, is from an earlier tenant. Returns whether it did.
    ///
    /// `created` is the date in the account's record, and `first_identity` that of its oldest active user or role.
    fn suspend_if_tenants_mix(
        &mut self,
        map: &ClusterMap,
        account: &AccountName,
        created: Option<u64>,
        first_identity: u64,
        buckets: &[&Bucket],
    ) -> Result<bool, Failure> {
        let word = shell_word(account.as_str());
        for bucket in buckets {
            // There are two signs of a later tenant. The account's record was created after the state of the bucket's
            // partition, and its list lacks the bucket. Or the directory shows it (`has_later_tenant`).
            let was_created_again = bucket.was_deleted
                && created.is_some_and(|date| !self.reaches(bucket.partition, date));
            if was_created_again
                || self.has_later_tenant(map, account, created, first_identity, bucket.partition)?
            {
                self.suspend(SuspensionTarget::Account(account.clone()))?;
                let sentence = format!(
                    "account {account} is suspended, because it was deleted and created again, and \
                     its bucket {} is from before that: delete the buckets and users of the earlier \
                     tenant, then run `cairn account set {word} --enable`",
                    bucket.name
                );
                self.notes.add(Topic::SuspendedAccounts, sentence);
                return Ok(true);
            }
        }
        // The record itself may be the earlier tenant's. Its Swift ACL and keys would then open the later tenant's
        // buckets.
        let home = home_of(map, account);
        if created.is_some()
            && self.has_later_tenant(map, account, created, first_identity, home)?
        {
            self.suspend(SuspensionTarget::Account(account.clone()))?;
            let sentence = format!(
                "account {account} is suspended, because it was deleted and created again, and its \
                 properties are from before that: check them with `cairn account show {word}`, \
                 remove the earlier tenant's Swift ACL and temporary URL keys, then run \
                 `cairn account set {word} --enable`"
            );
            self.notes.add(Topic::SuspendedAccounts, sentence);
            return Ok(true);
        }
        Ok(false)
    }

    /// Suspends the grants in ACLs and bucket policies that could pass to a tenant that they were not meant for.
    fn mend_grants(
        &mut self,
        map: &ClusterMap,
        records: &BTreeMap<AccountName, u64>,
    ) -> Result<(), Failure> {
        let directory = PartitionId::DIRECTORY;
        // A policy can name an account by its number.
        let numbers: BTreeSet<u64> =
            records.keys().map(|name| AccountNumber::of(name).get()).collect();
        for partition in map.partitions.iter().map(|partition| partition.id) {
            let is_newer = self.is_newer(partition, directory);
            let has_age_of_directory = !is_newer && !self.is_newer(directory, partition);
            if has_age_of_directory {
                continue;
            }
            for grantee in self.grantees(partition)? {
                let number = AccountNumber::of(&grantee);
                let numbered = read::account_of(&*self.directory(), number)?;
                let is_unknown = numbered.is_none() && !numbers.contains(&number.get());
                let account = numbered.unwrap_or(grantee);
                if read::are_grants_suspended(&*self.directory(), &account)? {
                    continue;
                }
                let created = records.get(&account).copied();
                let why = if is_newer && is_unknown {
                    "the restored users do not include that account, so anybody could get its name"
                } else if let Some(first) = self.first_active_identity(&account)?
                    && self.has_later_tenant(map, &account, created, first, partition)?
                {
                    "some grants are from before that account was deleted and created again"
                } else {
                    continue;
                };
                let sentence = format!(
                    "users of account {account} cannot reach the buckets of other accounts, because \
                     {why}: check the ACLs and bucket policies that name it, then run \
                     `cairn account set {} --inherit-grants`",
                    shell_word(account.as_str())
                );
                self.notes.add(Topic::SuspendedGrants, sentence);
                self.suspend(SuspensionTarget::Grants(account))?;
            }
        }
        Ok(())
    }

    /// Whether an account may have been deleted and created again since the restored state of `partition`.
    ///
    /// The directory records that an account was deleted, but not when. A deletion suspends all users, though, so it
    /// precedes `first_identity`, the date of the oldest active user or role. `created` is the date in the account's
    /// record.
    fn has_later_tenant(
        &self,
        map: &ClusterMap,
        account: &AccountName,
        created: Option<u64>,
        first_identity: u64,
        partition: PartitionId,
    ) -> Result<bool, Failure> {
        // Only a newer directory can know of a deletion that `partition` has missed. And if `partition` reaches the
        // first identity, it is from after any deletion.
        if !self.is_newer(PartitionId::DIRECTORY, partition)
            || self.reaches(partition, first_identity)
        {
            return Ok(false);
        }
        // A deletion between the state of `partition` and the first identity would have removed the account's record.
        // So there was none if the record was created before that span, and the home partition still has it after.
        let has_lasted = self.reaches(home_of(map, account), first_identity)
            && created.is_some_and(|date| self.reaches(partition, date));
        Ok(!has_lasted && restore::was_deleted(&*self.directory(), account)?)
    }

    /// The date of creation of an account's oldest IAM role or user that is not suspended itself.
    fn first_active_identity(&self, account: &AccountName) -> Result<Option<u64>, Failure> {
        let directory = self.directory();
        let mut dates = Vec::new();
        for kind in [IdentityKind::User, IdentityKind::Role] {
            let mut after = IdentityName::new(Some(account.clone()), kind, "");
            loop {
                let (identities, has_more) = read::list_identities(&*directory, &after)?;
                for identity in identities {
                    after = identity.name;
                    let Some(name) = after.user_name() else {
                        // A role, which has no suspension of its own.
                        dates.push(identity.created);
                        continue;
                    };
                    if read::user_suspension(&*directory, &name)? != Some(Suspension::User) {
                        dates.extend(
                            read::find_user(&*directory, &name)?.map(|(user, _)| user.created),
                        );
                    }
                }
                if !has_more {
                    break;
                }
            }
        }
        Ok(dates.into_iter().min())
    }

    fn suspend(&mut self, target: SuspensionTarget) -> Result<(), Failure> {
        let command = Command::SetSuspended(SetSuspended { target, suspended: true });
        self.apply(PartitionId::DIRECTORY, command)
    }
}
