//! Mends or reports the encryption keys that restored objects use and the restored directory lacks.
//!
//! An object's sealed data key refers to its KMS key by account number, key number and version. An older directory
//! would give the same numbers to new keys, so they are reserved here.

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
    /// Adds the missing KMS keys and key versions that `references`, from the data partitions, show in use. Reports the
    /// objects that stay unreadable.
    pub(super) fn mend_keys(
        &mut self,
        map: &ClusterMap,
        references: &BTreeMap<PartitionId, References>,
        buckets: &[Bucket],
    ) -> Result<(), Failure> {
        let mut under_master_key = KeyUse::default();
        // By account number and key number.
        let mut under_kms_keys = BTreeMap::<(u64, u32), KeyUse>::new();
        for found in references.values() {
            under_master_key.merge(&found.master_key);
            for (id, key_use) in &found.kms_keys {
                under_kms_keys.entry(*id).or_default().merge(key_use);
            }
        }
        let mut bucket_owners = BTreeMap::new();
        for bucket in buckets {
            bucket_owners.insert(AccountNumber::of(&bucket.account).get(), &bucket.account);
        }

        let has_master_key = !read::master_key(&*self.directory())?.is_empty();
        for ((account_number, key_number), key_use) in &under_kms_keys {
            let Some(account_number) = AccountNumber::new(*account_number) else { continue };
            let in_directory = read::account_of(&*self.directory(), account_number)?;
            let bucket_owner = bucket_owners.get(&account_number.get()).copied();
            let Some(account) = in_directory.or_else(|| bucket_owner.cloned()) else {
                let objects = self.describe(map, key_use)?;
                let sentence =
                    format!("the KMS key of {objects} belongs to an unknown account: {REMEDY}");
                self.notes.add(Topic::LostKeys, sentence);
                continue;
            };
            let key =
                read::find_kms_key(&*self.directory(), &account, &KmsKeyRef::Number(*key_number))?;
            // Every key that is not in Vault is derived from the master key.
            let is_in_vault = key.as_ref().is_some_and(|key| key.vault.is_some());
            if !is_in_vault {
                under_master_key.merge(key_use);
            }
            match key {
                Some(key) => self.reserve_versions(map, key, key_use)?,
                None => self.add_stand_in(map, account, *key_number, key_use, has_master_key)?,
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

    /// Adds a key in place of a lost one. A built-in key is derived from the master key and its number, so the stand-in
    /// opens the lost key's objects. It starts disabled, because policies that deny the lost key by name do not cover
    /// it.
    fn add_stand_in(
        &mut self,
        map: &ClusterMap,
        account: AccountName,
        number: u32,
        key_use: &KeyUse,
        has_master_key: bool,
    ) -> Result<(), Failure> {
        // `recovery::salvage` names its stand-ins in the same way, so it reuses this key.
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

    /// Adds the versions that objects use, and that the key's record lacks. A built-in key derives its versions from
    /// the master key, so nothing is lost. A missing version of a key in Vault is lost, and is reported.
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
        let is_missing =
            |version: u32| key.version(version).is_none_or(|sealed| sealed.0.is_empty());
        lost.objects.retain(|version, _| is_missing(*version));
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
        // The lost versions stay empty for good. One more empty version follows them, which Vault fills at the next
        // write.
        self.put_key(key, last_version(&lost) + 1)
    }

    /// Pads a key with empty versions until it has `versions`, and stores it. Does nothing if it has that many already.
    /// A key that would need more than `KmsKey::MAX_VERSIONS` gets only that many, and is disabled.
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
