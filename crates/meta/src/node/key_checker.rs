//! Hashing and verification of users' keys.
//!
//! A generated key has 256 random bits, so a fast hash is safe. A key chosen by a person can be guessed, so it
//! is stretched with Argon2id, which costs memory and time on every attempt. The cost depends on the form of
//! the presented key and never on the user, so the timing of a rejection does not reveal which users exist.

use argon2::{Algorithm, Argon2, Params, Version};
use model::{Error, ErrorKind, KeyHash, Subject, UserKey, UserName};
use parking_lot::Mutex;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::{sync::Semaphore, time::Instant};

const SALT_BYTES: usize = 16;
const HASH_BYTES: usize = 32;

/// The first byte of the stored hash of a generated key. Salt and keyed BLAKE3 follow.
const GENERATED: u8 = 1;
/// The first byte of a stored Argon2id hash. Memory, passes and lanes (u32, big-endian), salt and hash follow.
const STRETCHED: u8 = 2;

/// OWASP's first choice for Argon2id.
const COST: ArgonCost = ArgonCost { memory_kib: 19 * 1024, passes: 2, lanes: 1 };

/// Maximum number of pending attempts across all users.
const MAX_PENDING: usize = 64;

/// Maximum number of running or waiting attempts for one user.
const MAX_PENDING_PER_USER: usize = 4;

/// How long a verified key is cached.
const CACHE_LIFETIME: Duration = Duration::from_secs(60);

/// Maximum number of cached keys.
const MAX_CACHED: usize = 1024;

/// The Argon2id parameters.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct ArgonCost {
    memory_kib: u32,
    passes: u32,
    lanes: u32,
}

/// Hashes keys and compares them, a bounded number at a time.
pub(crate) struct KeyChecker {
    /// Limits the threads that stretch keys, so that most of the machine stays available.
    threads: Arc<Semaphore>,
    /// Running or waiting attempts, by user.
    attempts: Mutex<BTreeMap<String, usize>>,
    cache: Mutex<BTreeMap<[u8; HASH_BYTES], Instant>>,
    /// Keys the cache's hashes, so that they are useless outside this process.
    pepper: [u8; 32],
}

impl KeyChecker {
    /// `pepper` must be random.
    pub(crate) fn new(pepper: [u8; 32]) -> Self {
        let processors = std::thread::available_parallelism().map_or(1, usize::from);
        Self {
            threads: Arc::new(Semaphore::new((processors / 4).max(1))),
            attempts: Mutex::default(),
            cache: Mutex::default(),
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
        let hash = self.stretch(user.to_string(), key, salt, COST).await?;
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
    ) -> Result<bool, Error> {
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
        if cache_key.is_some_and(|cache_key| self.is_cached(&cache_key)) {
            return Ok(true);
        }
        let hash = self.stretch(user.to_owned(), key, salt, cost).await?;
        let is_valid = expected.is_some_and(|expected| expected == hash);
        if let Some(cache_key) = cache_key.filter(|_| is_valid) {
            self.add_to_cache(cache_key);
        }
        Ok(is_valid)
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

    fn is_cached(&self, cache_key: &[u8; HASH_BYTES]) -> bool {
        let cache = self.cache.lock();
        cache.get(cache_key).is_some_and(|at| at.elapsed() < CACHE_LIFETIME)
    }

    fn add_to_cache(&self, cache_key: [u8; HASH_BYTES]) {
        let mut cache = self.cache.lock();
        if cache.len() >= MAX_CACHED {
            cache.retain(|_, at| at.elapsed() < CACHE_LIFETIME);
        }
        if cache.len() < MAX_CACHED {
            cache.insert(cache_key, Instant::now());
        }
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
        if total >= MAX_PENDING || user_attempts >= MAX_PENDING_PER_USER {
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
        let (salt, hash) = (*salt, blake3::Hash::from_bytes(*hash));
        match (*form, rest.as_chunks::<4>()) {
            (GENERATED, ([], [])) => Some(Self::Generated { salt, hash }),
            (STRETCHED, ([memory_kib, passes, lanes], [])) => {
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
    let argon2 = Argon2::new(Algorithm::Argon2id, Version::V0x13, params.map_err(failed)?);
    let mut hash = [0; HASH_BYTES];
    argon2.hash_password_into(key.reveal().as_bytes(), salt, &mut hash).map_err(failed)?;
    Ok(blake3::Hash::from_bytes(hash))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn user() -> UserName {
        "acme:alice".parse().unwrap()
    }

    #[tokio::test]
    async fn only_the_right_key_matches() {
        let checker = KeyChecker::new([1; 32]);
        let chosen: UserKey = "a key of my own".parse().unwrap();
        let generated = UserKey::generate([5; 32]);
        for key in [&chosen, &generated] {
            let stored = checker.hash(&user(), key, [7; 16]).await.unwrap();
            let resalted = checker.hash(&user(), key, [8; 16]).await.unwrap();
            assert_ne!(stored, resalted, "the hash depends on the salt");
            let other_chosen: UserKey = "a key of my own ".parse().unwrap();
            for presented in [&chosen, &generated, &other_chosen, &UserKey::generate([6; 32])] {
                let is_valid = checker.check("acme:alice", presented, Some(&stored)).await.unwrap();
                assert_eq!(is_valid, presented == key);
                assert!(!checker.check("acme:alice", presented, None).await.unwrap());
            }
            assert!(checker.check("acme:alice", key, Some(&resalted)).await.unwrap());
        }
    }

    #[tokio::test]
    async fn a_valid_key_is_cached_and_a_wrong_one_is_not() {
        let checker = KeyChecker::new([1; 32]);
        let (key, wrong): (UserKey, UserKey) = ("right".parse().unwrap(), "wrong".parse().unwrap());
        let stored = checker.hash(&user(), &key, [7; 16]).await.unwrap();
        assert!(!checker.check("acme:alice", &wrong, Some(&stored)).await.unwrap());
        assert!(checker.cache.lock().is_empty());
        assert!(checker.check("acme:alice", &key, Some(&stored)).await.unwrap());
        assert_eq!(checker.cache.lock().len(), 1);
        // A cached key needs no thread.
        checker.threads.close();
        assert!(checker.check("acme:alice", &key, Some(&stored)).await.unwrap());
        assert!(checker.check("acme:alice", &wrong, Some(&stored)).await.is_err());
        let changed = KeyHash::try_from(vec![0; 61]).unwrap();
        assert!(checker.check("acme:alice", &key, Some(&changed)).await.is_err());
    }

    #[tokio::test]
    async fn pending_attempts_are_limited_per_user_and_in_total() {
        let checker = KeyChecker::new([1; 32]);
        let begin_attempt = |user: &str| LoginAttempt::begin(&checker.attempts, user.to_owned());
        let alice_attempts: Vec<_> =
            (0..MAX_PENDING_PER_USER).map(|_| begin_attempt("alice").ok().unwrap()).collect();
        assert_eq!(begin_attempt("alice").err().unwrap().kind, ErrorKind::Unavailable);
        let others = MAX_PENDING - MAX_PENDING_PER_USER;
        let others: Vec<_> =
            (0..others).map(|n| begin_attempt(&n.to_string()).ok().unwrap()).collect();
        assert_eq!(begin_attempt("bob").err().unwrap().kind, ErrorKind::Unavailable);
        drop(alice_attempts);
        assert!(begin_attempt("alice").is_ok() && begin_attempt("bob").is_ok());
        drop(others);
        assert!(checker.attempts.lock().is_empty());
    }

    #[test]
    fn malformed_hashes_are_rejected() {
        for bytes in
            [vec![], vec![GENERATED], vec![GENERATED; 48], vec![STRETCHED; 60], vec![9; 61]]
        {
            let Ok(stored) = KeyHash::try_from(bytes) else { continue };
            assert!(StoredHash::parse(&stored).is_none(), "{:?}", stored.as_bytes());
        }
    }
}
