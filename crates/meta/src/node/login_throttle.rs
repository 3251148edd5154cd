//! Slows down the guessing of passwords.
//!
//! Attempts count for each *client*: a pair of a user name and the network address that it comes from. Many different
//! wrong passwords block that pair. A repeated wrong password blocks only itself, so that a client with an outdated
//! password locks nobody out.
//!
//! A pair that has logged in is *known*, and has a count of its own. All other pairs are *strangers*, which may have to
//! share a count. So attempts with other names or from other addresses never delay a known pair. Wrong passwords with
//! the same name and from the same address do delay it: nothing distinguishes them from the user's own attempts.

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

/// Identifies a count of strangers. The later variants are shared by more clients.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum EntryKey {
    /// A network and the hash of a user name.
    Name(Option<IpAddr>, [u8; 32]),
    /// The names of a network beyond [`MAX_NAMES`].
    Network(Option<IpAddr>),
    /// Shared by some of the networks that found the table full. Evicting an entry for them would give that entry's
    /// client new guesses.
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
    first_tried: Instant,
    /// When the password last failed, or else `first_tried`.
    last_tried: Instant,
    failures: usize,
}

impl Guess {
    fn is_recent(&self, now: Instant) -> bool {
        now < self.last_tried + MEMORY
    }
}

impl Guesses {
    /// Admits a guess, or returns the time to wait. The delay of a repeated password grows with its own failures, and
    /// that of a new password with the number of different wrong passwords.
    fn begin(&mut self, id: blake3::Hash) -> Result<(), Duration> {
        let now = Instant::now();
        self.0.retain(|guess| guess.is_recent(now));
        if let Some(repeated) = self.0.iter().find(|guess| guess.id == id) {
            return check_delay(repeated.failures, repeated.last_tried);
        }
        if let Some(newest) = self.0.last() {
            check_delay(self.0.len(), newest.first_tried)?;
        }
        if self.0.len() == MAX_GUESSES {
            self.0.remove(0);
        }
        self.0.push(Guess { id, first_tried: now, last_tried: now, failures: 0 });
        Ok(())
    }

    fn end(&mut self, id: blake3::Hash, is_valid: bool) {
        if is_valid {
            self.0.retain(|guess| guess.id != id);
        } else if let Some(guess) = self.0.iter_mut().find(|guess| guess.id == id) {
            guess.failures += 1;
            guess.last_tried = Instant::now();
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
        let key = choose_entry(&strangers, client);
        strangers.entry(key).or_default().begin(id).map(|()| ClientKind::Stranger)
    }

    /// Records the result of an attempt. A success forgives no other password: several people can share an address.
    pub(crate) fn end(&self, client: &LoginClient, password: Fingerprint, is_valid: bool) {
        let id = guess_id(client, password);
        let keys = EntryKeys::of(client);
        let mut strangers = self.strangers.lock();
        // `begin` has put a stranger's guess into one of these entries.
        for key in [keys.name, keys.network, keys.overflow] {
            let Some(guesses) = strangers.get_mut(&key) else { continue };
            guesses.end(id, is_valid);
            if guesses.0.is_empty() {
                strangers.remove(&key);
            }
        }
        if is_valid {
            // A client that becomes known takes its own wrong passwords along.
            let earlier_guesses =
                || Arc::new(Mutex::new(strangers.remove(&keys.name).unwrap_or_default()));
            self.known.get_or_insert_with(client.clone(), earlier_guesses);
        }
        if let Some(guesses) = self.known.get(client) {
            guesses.lock().end(id, is_valid);
        }
    }
}

/// The entries in which a stranger can count.
struct EntryKeys {
    name: EntryKey,
    network: EntryKey,
    overflow: EntryKey,
}

impl EntryKeys {
    fn of((name, network): &LoginClient) -> Self {
        let [first, second, ..] = *blake3::hash(format!("{network:?}").as_bytes()).as_bytes();
        Self {
            name: EntryKey::Name(*network, blake3::hash(name.as_bytes()).into()),
            network: EntryKey::Network(*network),
            overflow: EntryKey::Overflow(u16::from_be_bytes([first, second]) % OVERFLOW_COUNTS),
        }
    }
}

/// The entry in which a stranger's attempt counts: the most specific one for which the table has room.
fn choose_entry(strangers: &BTreeMap<EntryKey, Guesses>, client: &LoginClient) -> EntryKey {
    let keys = EntryKeys::of(client);
    let (_, network) = *client;
    // The keys sort by network before the hash of the name, so this range has all names of the network.
    let names_of_network =
        EntryKey::Name(network, [0; 32])..=EntryKey::Name(network, [u8::MAX; 32]);
    let has_own_count =
        strangers.contains_key(&keys.name) || strangers.range(names_of_network).count() < MAX_NAMES;
    let key = if has_own_count { keys.name } else { keys.network };
    let has_room = strangers.len() < MAX_CLIENTS || strangers.contains_key(&key);
    if has_room { key } else { keys.overflow }
}

fn guess_id((name, _): &LoginClient, password: Fingerprint) -> blake3::Hash {
    blake3::keyed_hash(&password, name.as_bytes())
}

/// Fails with the time left to wait, if the delay after this many `failures` has not passed since the `last` one.
fn check_delay(failures: usize, last: Instant) -> Result<(), Duration> {
    let Some(doublings) = failures.checked_sub(FREE_FAILURES) else { return Ok(()) };
    let delay = Backoff { first: Duration::from_secs(1), longest: MAX_DELAY }
        .nth(doublings.try_into().unwrap_or(u32::MAX));
    let left = delay.saturating_sub(last.elapsed());
    if left.is_zero() { Ok(()) } else { Err(left) }
}

#[cfg(test)]
mod tests;
