//! Limits the calls per second of a user or an access key at this node.
//!
//! With a limit of n, each call books 1/n of a second, beginning where the user's previous booking ends, or now if
//! that is past. A call is rejected if its booking would end more than a second from now. So a user who has been idle
//! may make n calls at once, and then gets the steady rate.

use model::{AccessKeyId, Error, ErrorKind, Subject, UserName};
use parking_lot::Mutex;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

const SECOND: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct RequestLimits {
    /// For each active user or key with a limit, the end of the last call's booking.
    booked_until: Mutex<BTreeMap<(UserName, Option<AccessKeyId>), Instant>>,
}

impl RequestLimits {
    /// Counts a call, or rejects the call if it exceeds the limit of `key`, or else of the user.
    pub(super) fn admit(
        &self,
        user: &UserName,
        key: Option<&AccessKeyId>,
        per_second: u32,
    ) -> Result<(), Error> {
        let holder = (user.clone(), key.cloned());
        let mut bookings = self.booked_until.lock();
        let now = Instant::now();
        if !bookings.contains_key(&holder) {
            // The map is about to grow, so forget the users whose bookings are past.
            bookings.retain(|_, booked_until| *booked_until > now);
        }
        let booked_until = bookings.entry(holder).or_insert(now);
        if per_second == 0 {
            return Err(limit_exceeded(user, key, per_second));
        }
        let booking_start = now.max(*booked_until);
        let booking_end = booking_start + SECOND / per_second;
        if booking_end > now + SECOND {
            return Err(limit_exceeded(user, key, per_second));
        }
        *booked_until = booking_end;
        Ok(())
    }
}

/// The error is *unavailable*, so clients retry with a backoff.
fn limit_exceeded(user: &UserName, key: Option<&AccessKeyId>, per_second: u32) -> Error {
    let holder = model::Writer::of(user, key);
    let message =
        format!("{holder} exceeds the limit of {per_second} requests per second: slow down");
    Error::new(ErrorKind::Unavailable, Subject::User, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn each_user_gets_the_rate_and_saves_at_most_a_second() {
        let limits = RequestLimits::default();
        let admitted = |user: &str| {
            (0..100).filter(|_| limits.admit(&user.parse().unwrap(), None, 10).is_ok()).count()
        };
        assert_eq!(["a:u", "a:v", "a:u"].map(admitted), [10, 10, 0]);
        for (pause, expected) in [(SECOND / 2, 5), (SECOND * 60, 10)] {
            tokio::time::advance(pause).await;
            assert_eq!(admitted("a:u"), expected);
        }
    }
}
