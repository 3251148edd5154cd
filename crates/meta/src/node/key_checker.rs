//! Hashing and verification of users' keys.
//!
//! A generated key has 256 random bits, so a fast hash is safe. A key chosen by a person can be guessed, so it
//! is stretched with Argon2id, which costs memory and time on every attempt. The cost depends on the form of
//! the presented key and never on the user, so the timing of a rejection does not reveal which users exist.

use argon2::{Algorithm, Argon2, Block, Params, Version};
use model::{Error, ErrorKind, KeyHash, Subject, UserKey, UserName};
use parking_lot::Mutex;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::sync::Semaphore;
use transport::{AccountTag, Cache};

const SALT_BYTES: usize = 16;
const HASH_BYTES: usize = 32;

/// The first byte of the stored hash of a generated key. Salt and keyed BLAKE3 follow.
const GENERATED: u8 = 1;
/// The first byte of a stored Argon2id hash. Memory, passes and lanes (u32, big-endian), salt and hash follow.
const STRETCHED: u8 = 2;

/// OWASP's first choice for Argon2id.
const COST: ArgonCost = ArgonCost { memory_kib: 19 * 1024, passes: 2, lanes: 1 };

/// Maximum number of pending attempts in a queue.
const MAX_PENDING: usize = 64;

/// Maximum number of threads of a queue. Each takes 19 MiB while it runs.
const MAX_THREADS: usize = 4;

/// The size of the metadata's cache that allows a queue one thread. By default the cache is at most a 32nd of the
/// memory, so both queues take less than a sixth.
const CACHE_BYTES_PER_THREAD: u64 = 8 << 20;

/// Maximum number of running or waiting attempts for one user.
const MAX_PENDING_PER_USER: usize = 4;

/// How long a verified key is cached.
const CACHE_LIFETIME: Duration = Duration::from_secs(60);

/// The memory for the cached keys.
const MAX_CACHE_BYTES: usize = 1 << 20;

/// The Argon2id parameters.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct ArgonCost {
    memory_kib: u32,
    passes: u32,
    lanes: u32,
}

/// Whether a user has logged in from a client's address before.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ClientKind {
    Known,
    Stranger,
}

/// Hashes keys and compares them, a bounded number at a time.
pub(crate) struct KeyChecker {
    /// For known clients and new passwords, which strangers must not delay.
    known: StretchQueue,
    strangers: StretchQueue,
    /// The keys that were verified, and their accounts.
    cache: Cache<[u8; HASH_BYTES], AccountTag>,
    /// Keys the cache's hashes, so that they are useless outside this process.
    pepper: [u8; 32],
}

impl KeyChecker {
    /// `pepper` must be random. `cache_bytes` is the size of the metadata's cache, which follows the memory.
    pub(crate) fn new(pepper: [u8; 32], cache_bytes: u64) -> Self {
        let processors = std::thread::available_parallelism().map_or(1, usize::from);
        let threads = threads_per_queue(processors, cache_bytes);
        Self {
            known: StretchQueue::new(threads),
            strangers: StretchQueue::new(threads),
            cache: Cache::new("passwords", MAX_CACHE_BYTES, CACHE_LIFETIME, |_, account| {
                (*account, 0)
            }),
            pepper,
        }
    }

    /// Returns the hash to store for a new key.
    pub(crate) async fn hash(
        &self,
        user: &UserName,
        key: &UserKey,
        salt: [u8; SALT_BYTES],
    ) -> Result<KeyHash, Error> {
        if key.is_generated() {
            let hash = fast_hash(&salt, key);
            return [&[GENERATED][..], &salt, hash.as_bytes()].concat().try_into();
        }
        let hash = self.known.stretch(user.to_string(), key, salt, COST).await?;
        let cost = [COST.memory_kib, COST.passes, COST.lanes].map(u32::to_be_bytes).concat();
        [&[STRETCHED][..], &cost, &salt, hash.as_bytes()].concat().try_into()
    }

    /// Whether a key matches the `stored` hash, which is `None` if the user does not exist.
    ///
    /// # Errors
    /// *Unavailable* if too many attempts are pending.
    pub(crate) async fn check(
        &self,
        user: &str,
        key: &UserKey,
        stored: Option<&KeyHash>,
        client: ClientKind,
    ) -> Result<bool, Error> {
        // Without a stored hash of the key's form, the key is still hashed, with a zero salt, so that the rejection
        // takes as long as any other.
        let stored = stored.and_then(StoredHash::parse);
        if key.is_generated() {
            let (salt, expected) = match stored {
                Some(StoredHash::Generated { salt, hash }) => (salt, Some(hash)),
                _ => ([0; SALT_BYTES], None),
            };
            let hash = fast_hash(&salt, key);
            // `blake3::Hash` compares in constant time.
            return Ok(expected.is_some_and(|expected| expected == hash));
        }
        let (cost, salt, expected) = match stored {
            Some(StoredHash::Stretched { cost, salt, hash }) => (cost, salt, Some(hash)),
            _ => (COST, [0; SALT_BYTES], None),
        };
        let cache_key = expected.map(|expected| self.cache_key(key, &expected));
        if cache_key.is_some_and(|cache_key| self.cache.get(&cache_key).is_some()) {
            return Ok(true);
        }
        let queue = match client {
            ClientKind::Known => &self.known,
            ClientKind::Stranger => &self.strangers,
        };
        let hash = queue.stretch(user.to_owned(), key, salt, cost).await?;
        let is_valid = expected.is_some_and(|expected| expected == hash);
        if is_valid && let Some(cache_key) = cache_key {
            self.cache.insert(cache_key, AccountTag::of(account_of(user)));
        }
        Ok(is_valid)
    }

    /// The cache entry of a verified key. It is valid only for this stored hash.
    fn cache_key(&self, key: &UserKey, hash: &blake3::Hash) -> [u8; HASH_BYTES] {
        let mut hasher = blake3::Hasher::new_keyed(&self.pepper);
        hasher.update(hash.as_bytes()).update(key.reveal().as_bytes());
        *hasher.finalize().as_bytes()
    }

    /// Identifies an attempt with `key` until the user's key changes, without revealing `key`.
    pub(crate) fn fingerprint(&self, key: &UserKey, stored: Option<&KeyHash>) -> [u8; HASH_BYTES] {
        self.cache_key(key, &blake3::hash(stored.map_or(&[][..], KeyHash::as_bytes)))
    }
}

/// Whether a hash from another cluster has a form and a cost that this cluster would produce too. Any other hash could
/// make a login expensive.
pub(crate) fn is_usual_hash(hash: &KeyHash) -> bool {
    match StoredHash::parse(hash) {
        Some(StoredHash::Generated { .. }) => true,
        Some(StoredHash::Stretched { cost, .. }) => cost == COST,
        None => false,
    }
}

/// Whether the hash is that of a key that a person has chosen.
pub(crate) fn is_chosen(hash: &KeyHash) -> bool {
    matches!(StoredHash::parse(hash), Some(StoredHash::Stretched { .. }))
}

/// The account in a user's name, or else the name.
pub(super) fn account_of(user: &str) -> &str {
    user.split_once(':').map_or(user, |(account, _)| account)
}

/// The attempts that wait for a thread.
struct StretchQueue {
    /// Limits the threads that stretch keys, so that most of the machine stays available.
    threads: Arc<Semaphore>,
    /// Running or waiting attempts, by user.
    attempts: Mutex<BTreeMap<String, usize>>,
}

fn threads_per_queue(processors: usize, cache_bytes: u64) -> usize {
    let affordable = usize::try_from(cache_bytes / CACHE_BYTES_PER_THREAD).unwrap_or(usize::MAX);
    (processors / 4).min(affordable).clamp(1, MAX_THREADS)
}

impl StretchQueue {
    fn new(threads: usize) -> Self {
        Self { threads: Arc::new(Semaphore::new(threads)), attempts: Mutex::default() }
    }

    /// Stretches a key on a blocking thread.
    async fn stretch(
        &self,
        user: String,
        key: &UserKey,
        salt: [u8; SALT_BYTES],
        cost: ArgonCost,
    ) -> Result<blake3::Hash, Error> {
        let _attempt = LoginAttempt::begin(&self.attempts, user)?;
        let shut_down = |_| Error::internal("the key checker has shut down");
        let permit = self.threads.clone().acquire_owned().await.map_err(shut_down)?;
        let key = key.clone();
        let stretched = tokio::task::spawn_blocking(move || {
            // Held by the thread: a caller that went away does not free it early.
            let _permit = permit;
            stretch(&key, &salt, cost)
        });
        stretched.await.map_err(|_| Error::internal("the task that checks a key failed"))?
    }
}

/// Counts an attempt until dropped.
struct LoginAttempt<'a> {
    attempts: &'a Mutex<BTreeMap<String, usize>>,
    user: String,
}

impl<'a> LoginAttempt<'a> {
    fn begin(attempts: &'a Mutex<BTreeMap<String, usize>>, user: String) -> Result<Self, Error> {
        let mut counts = attempts.lock();
        let total: usize = counts.values().sum();
        let user_attempts = counts.get(&user).copied().unwrap_or(0);
        let of_account = counts.iter().filter(|(other, _)| account_of(other) == account_of(&user));
        let account_attempts: usize = of_account.map(|(_, count)| count).sum();
        // An account may hold only as many places as remain free, so it cannot fill the queue alone.
        let free_places = MAX_PENDING.saturating_sub(total);
        if account_attempts >= free_places || user_attempts >= MAX_PENDING_PER_USER {
            let why = "too many users are logging in; try again in a moment";
            return Err(Error::new(ErrorKind::Unavailable, Subject::User, why));
        }
        counts.insert(user.clone(), user_attempts + 1);
        drop(counts);
        Ok(Self { attempts, user })
    }
}

impl Drop for LoginAttempt<'_> {
    fn drop(&mut self) {
        let mut counts = self.attempts.lock();
        if let Some(count) = counts.get_mut(&self.user) {
            *count -= 1;
            if *count == 0 {
                counts.remove(&self.user);
            }
        }
    }
}

/// A parsed stored hash.
enum StoredHash {
    Generated { salt: [u8; SALT_BYTES], hash: blake3::Hash },
    Stretched { cost: ArgonCost, salt: [u8; SALT_BYTES], hash: blake3::Hash },
}

impl StoredHash {
    fn parse(stored: &KeyHash) -> Option<Self> {
        let (form, rest) = stored.as_bytes().split_first()?;
        let (rest, hash) = rest.split_last_chunk::<HASH_BYTES>()?;
        let (rest, salt) = rest.split_last_chunk::<SALT_BYTES>()?;
        let salt = *salt;
        let hash = blake3::Hash::from_bytes(*hash);
        let (cost_fields, leftover) = rest.as_chunks::<4>();
        if !leftover.is_empty() {
            return None;
        }
        match (*form, cost_fields) {
            (GENERATED, []) => Some(Self::Generated { salt, hash }),
            (STRETCHED, [memory_kib, passes, lanes]) => {
                let number = |bytes: &[u8; 4]| u32::from_be_bytes(*bytes);
                let cost = ArgonCost {
                    memory_kib: number(memory_kib),
                    passes: number(passes),
                    lanes: number(lanes),
                };
                Some(Self::Stretched { cost, salt, hash })
            }
            _ => None,
        }
    }
}

fn fast_hash(salt: &[u8; SALT_BYTES], key: &UserKey) -> blake3::Hash {
    let mut hasher = blake3::Hasher::new_derive_key("cairn hash of a generated key v1");
    hasher.update(salt).update(key.reveal().as_bytes());
    hasher.finalize()
}

fn stretch(key: &UserKey, salt: &[u8; SALT_BYTES], cost: ArgonCost) -> Result<blake3::Hash, Error> {
    let failed = |e: argon2::Error| Error::internal(format!("cannot hash a key: {e}"));
    let params = Params::new(cost.memory_kib, cost.passes, cost.lanes, Some(HASH_BYTES));
    let params = params.map_err(failed)?;
    let mut memory = Vec::new();
    let reserved = memory.try_reserve_exact(params.block_count());
    reserved.map_err(|_| Error::unavailable("no memory is left to check a password: try again"))?;
    memory.resize(params.block_count(), Block::new());
    let argon2 = Argon2::new(Algorithm::Argon2id, Version::V0x13, params);
    let mut hash = [0; HASH_BYTES];
    let password = key.reveal().as_bytes();
    argon2
        .hash_password_into_with_memory(password, salt, &mut hash, &mut memory[..])
        .map_err(failed)?;
    Ok(blake3::Hash::from_bytes(hash))
}

#[cfg(test)]
mod tests;
