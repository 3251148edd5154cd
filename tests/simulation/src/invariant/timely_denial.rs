//! 24. No request that starts five seconds after an acknowledged Deny succeeds.

/// How long gateways and metadata nodes may use old policies, in microseconds.
pub const MAX_DELAY: u64 = 5_000_000;

/// Checks a request that succeeded. `denied_at` is when the Deny was acknowledged.
pub fn check(request: &str, started_at: u64, denied_at: Option<u64>) -> Option<String> {
    let delay = started_at.saturating_sub(denied_at?);
    (delay > MAX_DELAY).then(|| format!("{request} succeeded {} ms after the Deny", delay / 1000))
}
