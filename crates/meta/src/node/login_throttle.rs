//! Slows down the guessing of passwords.
//!
//! Attempts count for each pair of user name and client address. Many different wrong passwords block that pair. A
//! repeated wrong password blocks only itself, so that a client with an outdated password locks nobody out.
//!
//! A pair that has logged in is *known*, and keeps its count apart from those of strangers. So attempts with other names
//! or from other addresses never delay it. Attempts with its name from its address must: nothing distinguishes them
//! from the user's own.

use super::key_checker::{ClientKind, account_of};
use model::Backoff;
use parking_lot::Mutex;
use std::{collections::BTreeMap, net::IpAddr, sync::Arc, time::Duration};
use tokio::time::Instant;
use transport::{AccountTag, Cache};

/// The number of failures that causes the first delay, of one second. Each further failure doubles the delay.
const FREE_FAILURES: usize = 5;

const MAX_DELAY: Duration = Duration::from_secs(60);

/// How long a wrong password counts. Long enough for one guess every [`MAX_DELAY`] to keep that delay.
const MEMORY: Duration = Duration::from_secs(15 * 60);

/// Maximum number of wrong passwords remembered for a client.
const MAX_GUESSES: usize = 16;

/// Maximum number of strangers that count separately. All guesses of strangers take at most 6 MiB.
const MAX_CLIENTS: usize = 4096;

/// Maximum number of names that count separately at an address, so that one address cannot fill the table.
const MAX_NAMES: usize = 64;

/// The memory for the known clients.
const MAX_KNOWN_BYTES: usize = 16 << 20;

/// How long a client stays known after its last login.
const KNOWN_LIFETIME: Duration = Duration::from_secs(30 * 24 * 3600);

/// The number of counts for the strangers beyond [`MAX_CLIENTS`].
const OVERFLOW_COUNTS: u16 = 1024;

/// The strangers that count together.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum EntryKey {
    /// A network and the hash of a user name.
    Name(Option<IpAddr>, [u8; 32]),
    /// The names of a network beyond [`MAX_NAMES`].
    Network(Option<IpAddr>),
    /// Some of the networks that found the table full. An eviction would give its client new guesses.
    Overflow(u16),
}

/// A user name and the network of a client.
type LoginClient = (String, Option<IpAddr>);

/// A keyed hash of a password.
type Fingerprint = [u8; 32];

/// The recent failed logins at this node.
pub(crate) struct LoginThrottle {
    strangers: Mutex<BTreeMap<EntryKey, Guesses>>,
    known: Cache<LoginClient, Arc<Mutex<Guesses>>>,
}

/// The recent wrong passwords of a client, oldest first.
#[derive(Default)]
struct Guesses(Vec<Guess>);

/// A password that is wrong, or is still being checked.
struct Guess {
    /// A hash of the name and the password.
    id: blake3::Hash,
    first: Instant,
    last: Instant,
    failures: usize,
}

impl Guess {
    fn is_recent(&self, now: Instant) -> bool {
        now < self.last + MEMORY
    }
}

impl Guesses {
    fn begin(&mut self, id: blake3::Hash) -> Result<(), Duration> {
        let now = Instant::now();
        self.0.retain(|guess| guess.is_recent(now));
        if let Some(repeated) = self.0.iter().find(|guess| guess.id == id) {
            return check_delay(repeated.failures, repeated.last);
        }
        if let Some(newest) = self.0.last() {
            check_delay(self.0.len(), newest.first)?;
        }
        if self.0.len() == MAX_GUESSES {
            self.0.remove(0);
        }
        self.0.push(Guess { id, first: now, last: now, failures: 0 });
        Ok(())
    }

    fn end(&mut self, id: blake3::Hash, is_valid: bool) {
        if is_valid {
            self.0.retain(|guess| guess.id != id);
        } else if let Some(guess) = self.0.iter_mut().find(|guess| guess.id == id) {
            guess.failures += 1;
            guess.last = Instant::now();
        }
    }
}

impl Default for LoginThrottle {
    fn default() -> Self {
        Self {
            strangers: Mutex::default(),
            known: Cache::new("known_logins", MAX_KNOWN_BYTES, KNOWN_LIFETIME, |(name, _), _| {
                (AccountTag::of(account_of(name)), name.len() + MAX_GUESSES * size_of::<Guess>())
            }),
        }
    }
}

impl LoginThrottle {
    /// Admits an attempt, or returns the time to wait. A new password counts as wrong until [`Self::end`] says
    /// otherwise, so concurrent and cancelled attempts count too.
    pub(crate) fn begin(
        &self,
        client: &LoginClient,
        password: Fingerprint,
    ) -> Result<ClientKind, Duration> {
        let id = guess_id(client, password);
        let mut strangers = self.strangers.lock();
        if let Some(guesses) = self.known.get(client) {
            return guesses.lock().begin(id).map(|()| ClientKind::Known);
        }
        let now = Instant::now();
        strangers.retain(|_, guesses| guesses.0.iter().any(|guess| guess.is_recent(now)));
        let [name, network, overflow] = entry_keys(client);
        let names = EntryKey::Name(client.1, [0; 32])..=EntryKey::Name(client.1, [u8::MAX; 32]);
        let has_own_count =
            strangers.contains_key(&name) || strangers.range(names).count() < MAX_NAMES;
        let mut key = if has_own_count { name } else { network };
        if strangers.len() >= MAX_CLIENTS && !strangers.contains_key(&key) {
            key = overflow;
        }
        strangers.entry(key).or_default().begin(id).map(|()| ClientKind::Stranger)
    }

    /// Records the result of an attempt. A success forgives no other password: several people can share an address.
    pub(crate) fn end(&self, client: &LoginClient, password: Fingerprint, is_valid: bool) {
        let id = guess_id(client, password);
        let keys @ [own_key, ..] = entry_keys(client);
        let mut strangers = self.strangers.lock();
        for key in keys {
            let Some(guesses) = strangers.get_mut(&key) else { continue };
            guesses.end(id, is_valid);
            if guesses.0.is_empty() {
                strangers.remove(&key);
            }
        }
        if is_valid {
            let earlier = || Arc::new(Mutex::new(strangers.remove(&own_key).unwrap_or_default()));
            self.known.get_or_insert_with(client.clone(), earlier);
        }
        if let Some(guesses) = self.known.get(client) {
            guesses.lock().end(id, is_valid);
        }
    }
}

/// The entries in which a stranger can count.
fn entry_keys((name, network): &LoginClient) -> [EntryKey; 3] {
    let [first, second, ..] = *blake3::hash(format!("{network:?}").as_bytes()).as_bytes();
    [
        EntryKey::Name(*network, blake3::hash(name.as_bytes()).into()),
        EntryKey::Network(*network),
        EntryKey::Overflow(u16::from_be_bytes([first, second]) % OVERFLOW_COUNTS),
    ]
}

fn guess_id((name, _): &LoginClient, password: Fingerprint) -> blake3::Hash {
    blake3::keyed_hash(&password, name.as_bytes())
}

fn check_delay(failures: usize, last: Instant) -> Result<(), Duration> {
    let Some(doublings) = failures.checked_sub(FREE_FAILURES) else { return Ok(()) };
    let delay = Backoff { first: Duration::from_secs(1), longest: MAX_DELAY }
        .nth(doublings.try_into().unwrap_or(u32::MAX));
    let left = delay.saturating_sub(last.elapsed());
    if left.is_zero() { Ok(()) } else { Err(left) }
}

#[cfg(test)]
mod tests;
