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
    assert!(throttle.strangers.lock().is_empty());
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
    assert_eq!(throttle.strangers.lock().len(), MAX_NAMES + 1);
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
    assert!(throttle.strangers.lock().len() <= MAX_CLIENTS + 10);
    // In a full table, further clients do not erase each other's guesses either.
    let waits = [1, 2, 3, 4, 5, 6].map(|password| {
        attempt(&throttle, "filler", 100 + password, 1);
        attempt(&throttle, "bob", 200, password)
    });
    assert_eq!(waits, [0, 0, 0, 0, 0, 1]);
}

#[tokio::test(start_paused = true)]
async fn strangers_neither_block_a_known_client_nor_reset_its_count() {
    let throttle = LoginThrottle::default();
    assert_eq!(attempt(&throttle, "alice", 1, RIGHT), 0);
    for password in 1..FREE_FAILURES as u8 {
        assert_eq!(attempt(&throttle, "alice", 1, password), 0);
    }
    for number in 0..MAX_CLIENTS + 500 {
        let host = (number / (MAX_NAMES + FREE_FAILURES)) as u8;
        attempt(&throttle, &format!("user{number}"), host, 1);
    }
    assert_eq!(attempt(&throttle, "bob", 1, RIGHT), 1);
    assert_eq!(attempt(&throttle, "alice", 1, RIGHT), 0);
    assert_eq!(attempt(&throttle, "alice", 1, 9), 0);
    assert_eq!(attempt(&throttle, "alice", 1, 10), 1);
}
