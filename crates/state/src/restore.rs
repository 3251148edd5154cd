//! What a restore needs to make partitions of different ages agree.
//!
//! A restore writes its stores before any log exists, so its edits need no commands and no feature level. They write
//! only records that commands can write too. Each returns the changes for the directory, with the new state hash.

mod references;

pub use references::{KeyUse, References, StoredCode, references};

use crate::{
    EntryBatch, Failure, Fatal,
    kv::{
        self,
        admin::{
            cluster::{self, ClusterRecord},
            iam::{self, KmsKeyNumber, KmsKeyRecord, NumberedAccount},
            suspension,
            volume::{self, VolumeHistory, VolumeRecord},
        },
        partition::PartitionRecord,
    },
    reason::Reason,
    txn::Txn,
};
use kvstore::{Change, Read};
use model::{AccountName, AccountNumber, Administrative, KmsKey, Liveness, Standing, VolumeId};

/// Adds a [placeholder](model::Volume::is_placeholder) for a volume that the directory lacks, and keeps its number from
/// new volumes. Unless it `has_data`, it is a removed volume, for which nothing waits.
pub fn add_placeholder(
    directory: &dyn Read,
    id: VolumeId,
    has_data: bool,
) -> Result<Vec<Change>, Failure> {
    let mut txn = Txn::new(directory);
    let mut cluster: ClusterRecord = kv::required(directory, &cluster::key())?;
    cluster.next_volume = cluster.next_volume.max(id.0.saturating_add(1));
    kv::put(&mut txn, cluster::key(), &cluster)?;

    let partition = PartitionRecord::read(directory)?;
    let now = partition.clock.estimate(partition.log_time).as_micros();
    let removed = if has_data { None } else { Some(now) };
    let status = Standing { down_since: Some(now), removed, ..Standing::default() };
    let record = VolumeRecord {
        id,
        identity: String::new(),
        address: String::new(),
        location: format!("unknown.volume-{id}").parse()?,
        capacity: 0,
        free: 0,
        liveness: Liveness::Down,
        administrative: if has_data { Administrative::In } else { Administrative::Out },
        history: VolumeHistory { last_start: None, status },
    };
    kv::put(&mut txn, volume::key(id), &record)?;
    Ok(with_hash(txn)?)
}

/// Makes a removed volume one that is only out, so that partitions search for its chunks again.
pub fn undo_removal(directory: &dyn Read, id: VolumeId) -> Result<Vec<Change>, Failure> {
    let mut txn = Txn::new(directory);
    let mut record: VolumeRecord = kv::required(directory, &volume::key(id))?;
    record.history.status.removed = None;
    kv::put(&mut txn, volume::key(id), &record)?;
    Ok(with_hash(txn)?)
}

/// Reserves an account's number. Rejected if another account has it.
pub fn reserve_account_number(
    directory: &dyn Read,
    account: &AccountName,
) -> Result<Vec<Change>, Failure> {
    let mut txn = Txn::new(directory);
    reserve_numbers(&mut txn, account, 0)?;
    Ok(with_hash(txn)?)
}

/// Writes a KMS key as it is, under its own number. No later key gets that number or a lower one.
pub fn put_kms_key(directory: &dyn Read, key: &KmsKey) -> Result<Vec<Change>, Failure> {
    key.check()?;
    let mut txn = Txn::new(directory);
    reserve_numbers(&mut txn, &key.account, key.number)?;
    kv::put(&mut txn, iam::kms_name_key(&key.account, &key.name), &KmsKeyNumber(key.number))?;
    kv::put(&mut txn, iam::kms_key(&key.account, key.number), &KmsKeyRecord(key.clone(), None))?;
    Ok(with_hash(txn)?)
}

/// Whether an account of this name was ever deleted, even if an operator has lifted the suspension of its grants since.
pub fn was_deleted(directory: &dyn Read, account: &AccountName) -> Result<bool, Failure> {
    Ok(suspension::read(directory, &suspension::grants_key(account))?.count > 0)
}

fn reserve_numbers(txn: &mut Txn, account: &AccountName, kms_keys: u32) -> Result<(), Failure> {
    let key = iam::numbers().u64(AccountNumber::of(account).get());
    let mut record = match kv::get::<NumberedAccount>(txn, key.as_bytes())? {
        Some(record) if record.name == *account => record,
        Some(_) => return Err(Reason::AccountNumberTaken { account: account.clone() }.into()),
        None => {
            NumberedAccount { name: account.clone(), identities: 0, kms_keys: 0, reserved: None }
        }
    };
    record.kms_keys = record.kms_keys.max(kms_keys);
    Ok(kv::put(txn, key, &record)?)
}

fn with_hash(txn: Txn) -> Result<Vec<Change>, Fatal> {
    let mut batch = EntryBatch::new(txn.unchanged());
    batch.extend(txn.into_changes());
    batch.into_changes()
}
