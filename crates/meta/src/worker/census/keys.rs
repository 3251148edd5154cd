//! Finds the encrypted versions of a partition that no key of the cluster opens, for the census.
//!
//! A write uses a key that works, so the result changes only with the master key, or when such versions are deleted.
//! Customers keep their own keys (SSE-C), and only gateways reach a Vault: there, the stored version of the key must
//! exist. A disabled key is not lost.

use crate::{
    node::{Node, worker_state::census::LostKeys},
    worker::{PartitionLeader, internal_error},
};
use cipher::{KeyId, WrappingKey};
use kvstore::Read;
use model::{Encryption, Error, KeyHolder, KmsKey, KmsKeyRef, Sealed, iam::AccountNumber};
use state::{
    Failure,
    read::{self, EncryptedVersion},
};
use std::{
    collections::{BTreeMap, btree_map::Entry},
    time::Duration,
};
use tokio::time::Instant;

/// Records per step, which holds one view for a few milliseconds.
const STEP_RECORDS: usize = if cfg!(test) { 2 } else { 2048 };

/// Maximum number of versions that a result lists. It counts all of them.
const MAX_LISTED: usize = 10_000;

/// A library may store any bytes as a key, so even a result without losses is checked again after this time.
const RESULT_LIFETIME: Duration = Duration::from_secs(24 * 3600);

/// The encrypted copies of the master key, as far as this node knows.
fn seals(node: &Node) -> Result<Vec<Sealed>, Error> {
    read::master_key(&*node.directory().local_view()).map_err(internal_error)
}

/// Whether the master key may have been replaced since a scan. Its creation loses nothing, but
/// makes the next census scan again, and record the seals.
pub(super) fn has_master_key_changed(node: &Node, last: &LostKeys) -> Result<bool, Error> {
    Ok(!last.seals.is_empty() && last.seals != seals(node)?)
}

/// A running scan.
pub(super) struct KeyScan {
    result: LostKeys,
    /// The key of the last record that was read; `None` at the end.
    after: Option<Vec<u8>>,
    pub(super) took: Duration,
}

impl KeyScan {
    /// A scan that is already finished if the `last` result still holds.
    pub(super) fn new(node: &Node, last: Option<&LostKeys>) -> Result<Self, Error> {
        let seals = seals(node)?;
        let holds = |last: &&LostKeys| {
            last.count == 0 && last.seals == seals && last.began.elapsed() < RESULT_LIFETIME
        };
        let last = last.filter(holds);
        let began = last.map_or_else(Instant::now, |last| last.began);
        Ok(Self {
            result: LostKeys { count: 0, listed: Vec::new(), seals, began },
            after: last.is_none().then(Vec::new),
            took: Duration::ZERO,
        })
    }

    pub(super) fn is_finished(&self) -> bool {
        self.after.is_none()
    }

    pub(super) fn finish(self) -> LostKeys {
        self.result
    }

    /// Checks the next page.
    pub(super) async fn advance(&mut self, leader: &PartitionLeader) -> Result<(), Error> {
        let Some(after) = self.after.take() else { return Ok(()) };
        let PartitionLeader { node, partition } = leader.clone();
        let scan = move || {
            let start = Instant::now();
            let (versions, next) =
                read::encrypted_versions(&*partition.local_view(), &after, STEP_RECORDS)?;
            Ok((without_key(&node, versions)?, next, start.elapsed()))
        };
        let (mut lost, next, took) = leader.run_long_read(scan).await?;
        if !lost.is_empty() {
            // This replica of the directory may only lack a new key.
            leader.node.catch_up(leader.node.directory()).await?;
            let node = leader.node.clone();
            lost = leader.run_long_read(move || without_key(&node, lost)).await?;
        }
        self.result.count += lost.len() as u64;
        let room = MAX_LISTED - self.result.listed.len();
        let positions = lost.into_iter().map(|it| (it.container, it.object, it.version));
        self.result.listed.extend(positions.take(room));
        self.after = next;
        self.took += took;
        Ok(())
    }
}

/// Those of the versions that no key opens.
fn without_key(
    node: &Node,
    versions: Vec<EncryptedVersion>,
) -> Result<Vec<EncryptedVersion>, Failure> {
    let directory = node.directory().local_view();
    let master_key = node.keys.secret.sealing_key().open_master(&read::master_key(&*directory)?);
    let mut keys = ClusterKeys {
        directory: &*directory,
        master_key: master_key.ok().map(|key| *key.reveal()),
        kms_keys: BTreeMap::new(),
    };
    let mut lost = Vec::new();
    for version in versions {
        if !keys.can_open(&version.encryption)? {
            lost.push(version);
        }
    }
    Ok(lost)
}

struct ClusterKeys<'a> {
    directory: &'a dyn Read,
    /// `None` if there is none, or the node's secret does not open it.
    master_key: Option<[u8; 32]>,
    /// Those that were looked up, by the numbers of account and key.
    kms_keys: BTreeMap<(u64, u32), Option<KmsKey>>,
}

impl ClusterKeys<'_> {
    fn can_open(&mut self, sealed: &Encryption) -> Result<bool, Failure> {
        if sealed.by == KeyHolder::Customer {
            return Ok(true);
        }
        let id = KeyId::of(sealed);
        if let KeyId::Kms { account, number, version } = id {
            let Some(key) = self.kms_key(account, number)? else { return Ok(false) };
            if key.vault.is_some() {
                return Ok(key.version(version).is_some_and(|wrapped| !wrapped.0.is_empty()));
            }
        }
        Ok(self.master_key.is_some_and(|key| WrappingKey::new(id, key).open(sealed).is_some()))
    }

    fn kms_key(&mut self, account: u64, number: u32) -> Result<Option<&KmsKey>, Failure> {
        let slot = match self.kms_keys.entry((account, number)) {
            Entry::Occupied(known) => return Ok(known.into_mut().as_ref()),
            Entry::Vacant(slot) => slot,
        };
        let mut key = None;
        if let Some(account) = AccountNumber::new(account)
            && let Some(name) = read::account_of(self.directory, account)?
        {
            key = read::find_kms_key(self.directory, &name, &KmsKeyRef::Number(number))?;
        }
        Ok(slot.insert(key).as_ref())
    }
}
