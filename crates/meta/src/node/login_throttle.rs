//! Slows down the guessing of passwords.
//!
//! Attempts count for each pair of user name and client address. Many different wrong passwords block that pair. A
//! repeated wrong password blocks only itself, so that a client with an outdated password locks nobody out.

use parking_lot::Mutex;
use std::{collections::BTreeMap, net::IpAddr, time::Duration};
use tokio::time::Instant;

/// The number of failures that causes the first delay, of one second. Each further failure doubles the delay.
const FREE_FAILURES: usize = 5;

const MAX_DELAY: Duration = Duration::from_secs(60);

/// How long a wrong password counts. Long enough for one guess every [`MAX_DELAY`] to keep that delay.
const MEMORY: Duration = Duration::from_secs(15 * 60);

/// Maximum number of wrong passwords remembered for a client.
const MAX_GUESSES: usize = 16;

const MAX_CLIENTS: usize = 4096;

/// Maximum number of names that count separately at an address, so that one address cannot fill the table.
const MAX_NAMES: usize = 64;

/// A network and a user name. The entry without a name counts all names beyond [`MAX_NAMES`].
type EntryKey = (Option<IpAddr>, Option<String>);

/// A user name and the network of a client.
type LoginClient = (String, Option<IpAddr>);

/// A keyed hash of a password.
type Fingerprint = [u8; 32];

/// The recent failed logins at this node.
#[derive(Default)]
pub(crate) struct LoginThrottle(Mutex<BTreeMap<EntryKey, Vec<Guess>>>);

/// A password that is wrong, or is still being checked.
struct Guess {
    name: String,
    password: Fingerprint,
    first: Instant,
    last: Instant,
    failures: usize,
}

impl Guess {
    fn is(&self, name: &str, password: Fingerprint) -> bool {
        self.name == name && self.password == password
    }
}

impl LoginThrottle {
    /// Admits an attempt, or returns the time to wait. A new password counts as wrong until [`Self::end`] says
    /// otherwise, so concurrent and cancelled attempts count too.
    pub(crate) fn begin(
        &self,
        (name, network): &LoginClient,
        password: Fingerprint,
    ) -> Result<(), Duration> {
        let (mut clients, now) = (self.0.lock(), Instant::now());
        let is_recent = |guess: &Guess| now < guess.last + MEMORY;
        let mut key = (*network, Some(name.clone()));
        let other_names = clients
            .range((*network, Some(String::new()))..)
            .take_while(|(other, _)| other.0 == *network)
            .filter(|(other, guesses)| **other != key && guesses.iter().any(is_recent))
            .count();
        if other_names >= MAX_NAMES {
            key.1 = None;
        }
        if clients.len() >= MAX_CLIENTS && !clients.contains_key(&key) {
            // Attempts with many other names must not displace a blocked client.
            let least = clients
                .iter()
                .min_by_key(|(_, guesses)| guesses.iter().filter(|guess| is_recent(guess)).count());
            if let Some(least) = least.map(|(client, _)| client.clone()) {
                clients.remove(&least);
            }
        }
        let guesses = clients.entry(key).or_default();
        guesses.retain(is_recent);
        if let Some(repeated) = guesses.iter().find(|guess| guess.is(name, password)) {
            return check_delay(repeated.failures, repeated.last);
        }
        if let Some(newest) = guesses.last() {
            check_delay(guesses.len(), newest.first)?;
        }
        if guesses.len() == MAX_GUESSES {
            guesses.remove(0);
        }
        guesses.push(Guess { name: name.clone(), password, first: now, last: now, failures: 0 });
        Ok(())
    }

    /// Records the result of an attempt. A success forgives no other password: several people can share an address.
    pub(crate) fn end(&self, (name, network): &LoginClient, password: Fingerprint, is_valid: bool) {
        let mut clients = self.0.lock();
        for key in [(*network, Some(name.clone())), (*network, None)] {
            let Some(guesses) = clients.get_mut(&key) else { continue };
            if is_valid {
                guesses.retain(|guess| !guess.is(name, password));
            } else if let Some(guess) = guesses.iter_mut().find(|guess| guess.is(name, password)) {
                (guess.failures, guess.last) = (guess.failures + 1, Instant::now());
            }
            if guesses.is_empty() {
                clients.remove(&key);
            }
        }
    }
}

fn check_delay(failures: usize, last: Instant) -> Result<(), Duration> {
    let Some(doublings) = failures.checked_sub(FREE_FAILURES) else { return Ok(()) };
    let delay = Duration::from_secs(1 << doublings.min(16)).min(MAX_DELAY);
    let left = delay.saturating_sub(last.elapsed());
    if left.is_zero() { Ok(()) } else { Err(left) }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RIGHT: u8 = 0;

    /// Makes an attempt, and returns the seconds to wait; 0 if the password was checked.
    fn attempt(throttle: &LoginThrottle, name: &str, host: u8, password: u8) -> u64 {
        let client = (name.to_owned(), Some([192, 0, 2, host].into()));
        if let Err(wait) = throttle.begin(&client, [password; 32]) {
            return wait.as_secs();
        }
        throttle.end(&client, [password; 32], password == RIGHT);
        0
    }

    #[tokio::test(start_paused = true)]
    async fn different_wrong_passwords_block_a_name_at_an_address() {
        let throttle = LoginThrottle::default();
        let delays = [0, 0, 0, 0, 1, 2, 4, 8, 16, 32].into_iter().chain([60; 30]);
        for (password, delay) in (1..).zip(delays) {
            assert_eq!(attempt(&throttle, "alice", 1, password), 0);
            assert_eq!(attempt(&throttle, "alice", 1, RIGHT), delay);
            assert_eq!(attempt(&throttle, "alice", 2, RIGHT), 0);
            assert_eq!(attempt(&throttle, "bob", 1, RIGHT), 0);
            tokio::time::advance(Duration::from_secs(delay)).await;
            assert_eq!(attempt(&throttle, "alice", 1, RIGHT), 0);
        }
        tokio::time::advance(MEMORY).await;
        assert_eq!(attempt(&throttle, "alice", 1, RIGHT), 0);
        assert!(throttle.0.lock().is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn a_repeated_wrong_password_blocks_only_itself() {
        let throttle = LoginThrottle::default();
        let waits =
            [1, 1, 1, 1, 1, 1, RIGHT, 1].map(|password| attempt(&throttle, "alice", 1, password));
        assert_eq!(waits, [0, 0, 0, 0, 0, 1, 0, 1]);
    }

    #[tokio::test(start_paused = true)]
    async fn the_further_names_of_an_address_count_together() {
        let throttle = LoginThrottle::default();
        for number in 0..2 * MAX_NAMES {
            let wait = attempt(&throttle, &format!("user{number}"), 1, 1);
            assert_eq!(wait == 0, number < MAX_NAMES + FREE_FAILURES);
        }
        assert_eq!(throttle.0.lock().len(), MAX_NAMES + 1);
        assert_eq!(attempt(&throttle, "alice", 1, 2), 1);
        assert_eq!(attempt(&throttle, "alice", 2, RIGHT), 0);
        assert_eq!(attempt(&throttle, "user0", 1, RIGHT), 0);
        tokio::time::advance(MEMORY).await;
        for number in 0..MAX_NAMES {
            assert_eq!(attempt(&throttle, &format!("later{number}"), 1, 1), 0);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn unfinished_attempts_count_and_other_names_do_not_displace_them() {
        let (throttle, alice) = (LoginThrottle::default(), ("alice".to_owned(), None));
        for password in [1, 1, 1, 1, 1, 1, 2, 3, 4, 5] {
            throttle.begin(&alice, [password; 32]).unwrap();
        }
        for number in 0..MAX_CLIENTS + 10 {
            attempt(&throttle, &format!("user{number}"), number as u8, 1);
        }
        assert!(throttle.begin(&alice, [6; 32]).is_err());
        assert_eq!(throttle.0.lock().len(), MAX_CLIENTS);
    }
}
