//! Polling for conditions, with a timeout.
//!
//! A test that fails here may be repeated. So a check must itself assert whatever no amount of waiting can mend.

use std::{
    io,
    time::{Duration, Instant},
};

/// The shortest and the longest pause between two checks.
const PAUSE: (Duration, Duration) = (Duration::from_millis(20), Duration::from_secs(1));

/// A pause is this many times as long as the check before it. Checks that run a command would otherwise keep a core busy.
const PAUSE_PER_CHECK: u32 = 5;

/// Repeats `check` until it returns a value. The test fails at the timeout.
#[track_caller]
pub fn eventually<T>(description: &str, timeout: Duration, check: impl FnMut() -> Option<T>) -> T {
    poll(description, timeout, check, |took| (PAUSE_PER_CHECK * took).clamp(PAUSE.0, PAUSE.1))
}

/// Like [`eventually`], almost without pauses: for a state that passes quickly.
#[track_caller]
pub fn as_soon_as<T>(description: &str, timeout: Duration, check: impl FnMut() -> Option<T>) -> T {
    poll(description, timeout, check, |_| Duration::from_millis(1))
}

#[track_caller]
fn poll<T>(
    description: &str,
    timeout: Duration,
    mut check: impl FnMut() -> Option<T>,
    pause: impl Fn(Duration) -> Duration,
) -> T {
    let started = Instant::now();
    loop {
        let check_started = Instant::now();
        if let Some(value) = check() {
            return value;
        }
        assert!(started.elapsed() < timeout, "not within {timeout:?}: {description}");
        std::thread::sleep(pause(check_started.elapsed()));
    }
}

/// Fails the test unless the call returns in time.
pub async fn within<T>(
    timeout: Duration,
    description: &str,
    call: impl IntoFuture<Output = T>,
) -> T {
    match tokio::time::timeout(timeout, call.into_future()).await {
        Ok(result) => result,
        Err(_) => panic!("not within {timeout:?}: {description}"),
    }
}

/// Fails the test if a socket's read or write has reached its timeout. Returns any other result.
#[track_caller]
pub fn unless_timed_out<T>(
    timeout: Duration,
    description: &str,
    result: io::Result<T>,
) -> io::Result<T> {
    let kind = result.as_ref().err().map(io::Error::kind);
    let has_timed_out = matches!(kind, Some(io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut));
    assert!(!has_timed_out, "not within {timeout:?}: {description}");
    result
}
