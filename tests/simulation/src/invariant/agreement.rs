//! 45. The partitions of a restored cluster agree with each other, whatever the ages of their sources.
//!
//! All partitions have one generation. The directory has every volume, policy and KMS key that a version names, and each
//! account lists exactly its containers. The restore reads raw records; this checker uses only the queries of clients.

use crate::disasters::remains::Views;
use kvstore::Read;
use model::{
    AccountName, AccountNumber, ClusterMap, Container, ContainerId, Encryption, KmsKeyRef,
    ListQuery, ListedName, PartitionId,
};
use state::{Failure, LogTime, read};

/// Checks one view of every partition, the directory included. Holds right after a restore, before any node has started,
/// and later whenever no client changes a container.
pub fn check(partitions: &Views) -> Option<String> {
    match faults(partitions) {
        Ok(faults) => faults.into_iter().next(),
        Err(failure) => Some(format!("a restored partition cannot be read: {failure}")),
    }
}

fn faults(partitions: &Views) -> Result<Vec<String>, Failure> {
    let Some(directory) = partitions.get(&PartitionId::DIRECTORY) else {
        return Ok(vec!["the directory is missing".to_owned()]);
    };
    let Some(map) = read::cluster_map(&**directory)? else {
        return Ok(vec!["the directory has no cluster map".to_owned()]);
    };
    if let Some(missing) = map.partitions.iter().find(|it| !partitions.contains_key(&it.id)) {
        return Ok(vec![format!("partition {} is missing", missing.id)]);
    }
    let mut checker =
        Checker { partitions, directory: &**directory, map: &map, faults: Vec::new() };
    for partition in &map.partitions {
        let view = &*partitions[&partition.id];
        checker.check_generation(partition.id, view)?;
        checker.check_volumes(partition.id, view)?;
        checker.check_accounts(view)?;
        for container in containers(view)? {
            checker.check_container(view, &container)?;
            checker.check_versions(view, &container)?;
        }
    }
    Ok(checker.faults)
}

struct Checker<'a> {
    partitions: &'a Views,
    directory: &'a dyn Read,
    map: &'a ClusterMap,
    faults: Vec<String>,
}

impl Checker<'_> {
    fn check_generation(&mut self, id: PartitionId, view: &dyn Read) -> Result<(), Failure> {
        let generation = read::recovery(view)?.map(|recovery| recovery.era);
        if generation != read::recovery(self.directory)?.map(|recovery| recovery.era) {
            self.faults.push(format!("partition {id} has another generation than the directory"));
        }
        Ok(())
    }

    fn check_volumes(&mut self, id: PartitionId, view: &dyn Read) -> Result<(), Failure> {
        let lost = read::lost_volumes(view)?;
        for (volume, chunk) in read::referenced_chunks(view)? {
            let known = self.map.volume(volume);
            // An upload can commit after the removal of its volume, and is then queued for repair.
            if !known.is_some_and(|known| known.exists() || lost.contains(&volume)) {
                self.faults.push(format!(
                    "partition {id} has chunk {chunk} on volume {volume}, which the directory lacks"
                ));
            }
        }
        for deletion in read::due_deletions(view, LogTime::MIN, LogTime::MAX, usize::MAX)? {
            for (volume, chunk) in deletion.chunks {
                if self.map.volume(volume).is_none() {
                    self.faults.push(format!("{chunk} can never be deleted from volume {volume}"));
                }
            }
        }
        Ok(())
    }

    /// Every listed container exists, and the totals are the sums of the list.
    fn check_accounts(&mut self, view: &dyn Read) -> Result<(), Failure> {
        for name in read::list_accounts(view, "", read::MAX_PAGE_ENTRIES)?.0 {
            let listed = listed_containers(view, &name)?;
            for entry in &listed {
                let id = ContainerId::of(&name, &entry.name);
                let home = &*self.partitions[&self.map.slots.partition_of(id.slot())];
                let is_pending = read::undelivered(home, &id)?.is_some();
                if !is_pending && read::find_container(home, &id)?.is_none() {
                    self.faults.push(format!("{name} lists {}, which does not exist", entry.name));
                }
            }
            let account = read::show_account(view, &name)?;
            let objects: u64 = listed.iter().map(|entry| entry.objects).sum();
            if account.containers != listed.len() as u64 || account.objects != objects {
                self.faults.push(format!("the totals of {name} are not those of its list"));
            }
        }
        Ok(())
    }

    fn check_container(&mut self, view: &dyn Read, container: &Container) -> Result<(), Failure> {
        let Container { account, name, .. } = container;
        if let Some(policy) = &container.policy
            && self.map.policy(policy).is_err()
        {
            self.faults.push(format!("{account}/{name} has the unknown policy {policy}"));
        }
        if read::undelivered(view, &container.id)?.is_some() {
            return Ok(());
        }
        let home = &*self.partitions[&self.map.slots.partition_of(account.slot())];
        let listed = listed_containers(home, account).unwrap_or_default();
        let is_listed = listed.iter().any(|entry| {
            entry.name == *name
                && entry.objects == container.objects
                && entry.bytes == container.bytes
        });
        if !is_listed {
            self.faults.push(format!("{account} does not list {name} with its counters"));
        }
        Ok(())
    }

    fn check_versions(&mut self, view: &dyn Read, container: &Container) -> Result<(), Failure> {
        let mut query =
            ListQuery { versions: true, limit: read::MAX_PAGE_ENTRIES, ..ListQuery::default() };
        loop {
            let page = read::list_objects(view, &container.id, &query)?;
            for item in page.items {
                let ListedName::Entry(entry) = item else { continue };
                // A delete marker or an expired version is not found.
                let Ok(object) =
                    read::show_object(view, &container.id, &entry.name, Some(entry.version))
                else {
                    continue;
                };
                let label = format!("{}/{}/{}", container.account, container.name, entry.name);
                if self.map.policy(&entry.policy).is_err() {
                    self.faults.push(format!("{label} has the unknown policy {}", entry.policy));
                }
                if let Some(sealed) = &object.encryption
                    && self.lacks_kms_key(sealed)?
                {
                    self.faults.push(format!("the id of the KMS key of {label} is free"));
                }
            }
            let Some((marker, version)) = page.next else { return Ok(()) };
            query.marker = marker;
            query.marker_version = version;
        }
    }

    /// Whether a new KMS key or version could get the id in a sealed key. The layout is that of `cipher/FORMAT.md`.
    fn lacks_kms_key(&self, sealed: &Encryption) -> Result<bool, Failure> {
        let Some(id) = sealed.key.0.strip_prefix(b"CAIRNGC1") else { return Ok(false) };
        let field = |bytes: &[u8]| bytes.iter().fold(0, |sum, byte| sum * 256 + u64::from(*byte));
        let number = field(&id[5..9]) as u32;
        let version = field(&id[9..12]) as usize;
        let Some(account) = AccountNumber::new(field(&id[..5])).filter(|_| number > 0) else {
            return Ok(false);
        };
        let Some(account) = read::account_of(self.directory, account)? else { return Ok(true) };
        let key = read::find_kms_key(self.directory, &account, &KmsKeyRef::Number(number))?;
        Ok(key.is_none_or(|key| key.versions.len() < version))
    }
}

fn containers(view: &dyn Read) -> Result<Vec<Container>, Failure> {
    let mut containers = Vec::new();
    let mut after = None;
    loop {
        let (names, next) = read::find_containers(view, None, after.as_ref())?;
        for (account, name) in names {
            containers.extend(read::find_container(view, &ContainerId::of(&account, &name))?);
        }
        after = next;
        if after.is_none() {
            return Ok(containers);
        }
    }
}

fn listed_containers(
    view: &dyn Read,
    account: &AccountName,
) -> Result<Vec<model::ContainerEntry>, Failure> {
    let query = ListQuery { limit: read::MAX_PAGE_ENTRIES, ..ListQuery::default() };
    let mut entries = Vec::new();
    for item in read::list_containers(view, account, &query)?.items {
        if let ListedName::Entry(entry) = item {
            entries.push(entry);
        }
    }
    Ok(entries)
}
