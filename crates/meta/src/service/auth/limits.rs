//! Limits the calls per second of a user at this node.

use model::{Error, ErrorKind, Subject, UserName};
use parking_lot::Mutex;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

const SECOND: Duration = Duration::from_secs(1);

/// For each active user with a limit, the time up to which calls have used the allowance.
#[derive(Default)]
pub(super) struct RequestLimits(Mutex<BTreeMap<UserName, Instant>>);

impl RequestLimits {
    /// Counts a call. A second's calls may come at once. The error is *unavailable*, so clients retry with a backoff.
    pub(super) fn admit(&self, user: &UserName, per_second: u32) -> Result<(), Error> {
        let (mut users, now) = (self.0.lock(), Instant::now());
        if !users.contains_key(user) {
            users.retain(|_, used| *used > now);
        }
        let used = users.entry(user.clone()).or_insert(now);
        let after = SECOND.checked_div(per_second).map(|cost| now.max(*used) + cost);
        *used = after.filter(|after| *after <= now + SECOND).ok_or_else(|| {
            let message =
                format!("{user} exceeds the limit of {per_second} requests per second: slow down");
            Error::new(ErrorKind::Unavailable, Subject::User, message)
        })?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn each_user_gets_the_rate_and_saves_at_most_a_second() {
        let limits = RequestLimits::default();
        let admitted = |user: &str| {
            (0..100).filter(|_| limits.admit(&user.parse().unwrap(), 10).is_ok()).count()
        };
        assert_eq!(["a:u", "a:v", "a:u"].map(admitted), [10, 10, 0]);
        for (pause, expected) in [(SECOND / 2, 5), (SECOND * 60, 10)] {
            tokio::time::advance(pause).await;
            assert_eq!(admitted("a:u"), expected);
        }
    }
}
