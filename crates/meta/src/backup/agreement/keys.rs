//! The master key and KMS keys. A sealed data key names its wrapping key by numbers that the directory counts.

use super::{accounts::Bucket, editor::StateEditor, notes::Topic};
use model::{
    AccountName, AccountNumber, ClusterMap, KmsKey, KmsKeyRef, PartitionId, Sealed,
    text::shell_word,
};
use state::{
    Failure, read,
    restore::{self, KeyUse, References},
};
use std::collections::BTreeMap;

const REMEDY: &str = "only a restore from a source with newer users and keys brings it back";

impl StateEditor {
    pub(super) fn mend_keys(
        &mut self,
        map: &ClusterMap,
        references: &BTreeMap<PartitionId, References>,
        buckets: &[Bucket],
    ) -> Result<(), Failure> {
        let mut under_master_key = KeyUse::default();
        let mut under_kms_keys = BTreeMap::<(u64, u32), KeyUse>::new();
        for found in references.values() {
            under_master_key.merge(&found.master_key);
            for (id, key_use) in &found.kms_keys {
                under_kms_keys.entry(*id).or_default().merge(key_use);
            }
        }
        let mut accounts = BTreeMap::new();
        for bucket in buckets {
            accounts.insert(AccountNumber::of(&bucket.account).get(), &bucket.account);
        }

        let has_master_key = !read::master_key(&*self.directory())?.is_empty();
        for ((account, number), key_use) in &under_kms_keys {
            let Some(account) = AccountNumber::new(*account) else { continue };
            let name = read::account_of(&*self.directory(), account)?;
            let Some(name) = name.or_else(|| accounts.get(&account.get()).copied().cloned()) else {
                let objects = self.describe(map, key_use)?;
                let sentence =
                    format!("the KMS key of {objects} belongs to an unknown account: {REMEDY}");
                self.notes.add(Topic::LostKeys, sentence);
                continue;
            };
            let key = read::find_kms_key(&*self.directory(), &name, &KmsKeyRef::Number(*number))?;
            if key.as_ref().is_none_or(|key| key.vault.is_none()) {
                under_master_key.merge(key_use);
            }
            match key {
                Some(key) => self.reserve_versions(map, key, key_use)?,
                None => self.add_stand_in(map, name, *number, key_use, has_master_key)?,
            }
        }
        if !has_master_key && !under_master_key.objects.is_empty() {
            let objects = self.describe(map, &under_master_key)?;
            let sentence =
                format!("the master key is missing, so {objects} cannot be read: {REMEDY}");
            self.notes.add(Topic::LostKeys, sentence);
        }
        Ok(())
    }

    /// A built-in key is derived from the master key and its id, so a record with its number opens its objects. The
    /// policies that denied the key by name are lost, so the record is disabled.
    fn add_stand_in(
        &mut self,
        map: &ClusterMap,
        account: AccountName,
        number: u32,
        key_use: &KeyUse,
        has_master_key: bool,
    ) -> Result<(), Failure> {
        // The salvage gives its stand-ins the same names, and then uses this one.
        let mut key = KmsKey::new(account, &format!("recovered-{}-{number}", self.generation));
        key.number = number;
        key.created = self.now;
        key.enabled = false;
        if has_master_key {
            let name = format!("{}:{}", key.account, key.name);
            let sentence = format!(
                "the KMS key of {} is missing, and the disabled key {name} stands in for it: deny \
                 that key to those who must not read them, then run `cairn kms enable {}`. If the \
                 key was in Vault, {REMEDY}",
                self.describe(map, key_use)?,
                shell_word(&name)
            );
            self.notes.add(Topic::DisabledKeys, sentence);
        }
        // The lost key may have been in Vault, so new objects get a version that none of its objects has.
        self.put_key(key, last_version(key_use) + 1)
    }

    /// Adds the versions that objects use, and that the key's record lacks.
    fn reserve_versions(
        &mut self,
        map: &ClusterMap,
        key: KmsKey,
        key_use: &KeyUse,
    ) -> Result<(), Failure> {
        if key.vault.is_none() {
            return self.put_key(key, last_version(key_use));
        }
        let mut lost = key_use.clone();
        lost.objects.retain(|version, _| key.version(*version).is_none_or(|it| it.0.is_empty()));
        if lost.objects.is_empty() {
            return Ok(());
        }
        let sentence = format!(
            "{} cannot be read, because a version of KMS key {}:{} is missing: {REMEDY}",
            self.describe(map, &lost)?,
            key.account,
            key.name
        );
        self.notes.add(Topic::LostKeys, sentence);
        // The next write has Vault fill the last version if that is empty. The others stay empty.
        self.put_key(key, last_version(&lost) + 1)
    }

    /// Writes a key with at least this many versions, unless it has them.
    fn put_key(&mut self, mut key: KmsKey, versions: usize) -> Result<(), Failure> {
        if key.versions.len() >= versions {
            return Ok(());
        }
        if versions > KmsKey::MAX_VERSIONS {
            key.enabled = false;
        }
        key.versions.resize(versions.min(KmsKey::MAX_VERSIONS), Sealed(Vec::new()));
        key.revision = self.next_sequence();
        self.edit_directory(restore::put_kms_key(&*self.directory(), &key)?)
    }

    /// Such as `3 objects (see bucket acme/photos)`.
    fn describe(&self, map: &ClusterMap, key_use: &KeyUse) -> Result<String, Failure> {
        let count = match key_use.objects.values().sum::<u64>() {
            1 => "1 object".to_owned(),
            objects => format!("{objects} objects"),
        };
        let Some(id) = key_use.example else { return Ok(count) };
        let view = self.view(map.slots.partition_of(id.slot()));
        let Some(bucket) = read::find_container(&*view, &id)? else { return Ok(count) };
        Ok(format!("{count} (see bucket {}/{})", bucket.account, bucket.name))
    }
}

fn last_version(key_use: &KeyUse) -> usize {
    key_use.objects.last_key_value().map_or(0, |(version, _)| *version as usize)
}
