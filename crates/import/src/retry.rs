//! When a failed request is repeated, and after which pause.

use crate::config::{LoginReader, SourceLogin};
use provider::api::{ApiError, ApiResult};
use std::{
    cell::{Cell, RefCell},
    time::{Duration, SystemTime},
};
use tokio::time::{Instant, sleep};

/// The number of times that a request, a transfer or a pass is repeated after a transient failure.
pub const RETRIES: u32 = 4;

const PAUSES: model::Backoff =
    model::Backoff { first: Duration::from_millis(400), longest: Duration::from_millis(12_800) };

/// How long a server may ask for fewer requests. S3 sends SlowDown for minutes while it scales.
const MAX_THROTTLE: Duration = Duration::from_secs(300);

/// How long the file with expired credentials is watched for new ones, and how often it is read.
const MAX_RENEWAL_WAIT: Duration = Duration::from_secs(60);
const RENEWAL_INTERVAL: Duration = Duration::from_secs(1);

/// Maximum number of new credentials that one request tries.
const MAX_RENEWALS: u32 = 8;

/// Why a request may succeed later.
#[derive(Debug, Clone, Copy)]
pub enum Cause {
    /// A connection or a server failed.
    Failure,
    /// The server asks for fewer requests, and for at least this pause.
    Throttle(Duration),
}

/// The pauses of one request.
#[derive(Default)]
pub struct Backoff {
    failures: u32,
    throttles: u32,
    throttled: Duration,
}

impl Backoff {
    pub fn allows(&self, cause: Cause) -> bool {
        match cause {
            Cause::Failure => self.failures < RETRIES,
            Cause::Throttle(_) => self.throttled < MAX_THROTTLE,
        }
    }

    /// The pauses after [`RETRIES`] failures add up to six seconds.
    pub async fn pause(&mut self, cause: Cause) {
        match cause {
            Cause::Failure => {
                sleep(PAUSES.nth(self.failures.min(RETRIES))).await;
                self.failures += 1;
            }
            Cause::Throttle(asked) => {
                let own = PAUSES.nth(self.throttles);
                // The jitter keeps concurrent requests from returning together.
                let pause = asked.min(MAX_THROTTLE).max(own) + own.mul_f64(rand::random::<f64>());
                self.throttles += 1;
                self.throttled += pause;
                sleep(pause).await;
            }
        }
    }
}

/// The state that all requests to the source share: its credentials, and the wait for it.
pub struct SourceAccess {
    login: RefCell<SourceLogin>,
    read_login: LoginReader,
    /// How often the credentials were replaced.
    renewals: Cell<u32>,
    /// Whether the source has ever accepted a request. Until then, rejected credentials are wrong and not expired.
    has_worked: Cell<bool>,
    /// Since when the source has served no request. With it, a thousand requests wait no longer than one.
    blocked_since: Cell<Option<Instant>>,
    /// The reason for the latest pause, until the user is told.
    news: RefCell<Option<String>>,
}

impl SourceAccess {
    pub fn new(login: SourceLogin, read_login: LoginReader) -> Self {
        Self {
            login: RefCell::new(login),
            read_login,
            renewals: Cell::new(0),
            has_worked: Cell::new(false),
            blocked_since: Cell::new(None),
            news: RefCell::new(None),
        }
    }

    pub fn login(&self) -> SourceLogin {
        self.login.borrow().clone()
    }

    pub fn take_news(&self) -> Option<String> {
        self.news.take()
    }

    /// Repeats a request after a failure, a throttle, or a change of the credentials.
    pub async fn retried<T>(&self, attempt: impl AsyncFn() -> ApiResult<T>) -> ApiResult<T> {
        let mut backoff = Backoff::default();
        let mut logins = 0;
        loop {
            let renewals = self.renewals.get();
            let error = match attempt().await {
                Err(error) => error,
                served => {
                    self.has_worked.set(true);
                    self.blocked_since.set(None);
                    return served;
                }
            };
            // The response to a HEAD has no error code, so any of these may mean expired credentials.
            if matches!(error.status, 400 | 401 | 403) && logins < MAX_RENEWALS {
                self.renew();
                if self.renewals.get() != renewals {
                    logins += 1;
                    continue;
                }
            }
            if is_expired(&error) && self.has_worked.get() {
                let reason =
                    "the credentials for the source have expired; write new ones into the file";
                if !self.may_wait(MAX_RENEWAL_WAIT, reason) {
                    return Err(error);
                }
                sleep(RENEWAL_INTERVAL).await;
                continue;
            }
            let cause = match requested_pause(&error) {
                Some(pause) => {
                    let reason =
                        format!("the source asks for fewer requests (status {})", error.status);
                    if !self.may_wait(MAX_THROTTLE, &reason) {
                        return Err(error);
                    }
                    Cause::Throttle(pause)
                }
                None if error.is_transient() => Cause::Failure,
                None => return Err(error),
            };
            if !backoff.allows(cause) {
                return Err(error);
            }
            backoff.pause(cause).await;
        }
    }

    fn renew(&self) {
        let Some(login) = (self.read_login)() else { return };
        if login != *self.login.borrow() {
            self.login.replace(login);
            self.renewals.set(self.renewals.get().wrapping_add(1));
        }
    }

    /// Whether the source has been blocked for less than `limit`.
    fn may_wait(&self, limit: Duration, reason: &str) -> bool {
        let since = self.blocked_since.get().unwrap_or_else(Instant::now);
        self.blocked_since.set(Some(since));
        let Some(left) = limit.checked_sub(since.elapsed()) else { return false };
        self.news.replace(Some(format!("{reason}; waiting up to {} s more", left.as_secs())));
        true
    }
}

/// Repeats a request to the gateway.
pub async fn retried<T>(attempt: impl AsyncFn() -> ApiResult<T>) -> ApiResult<T> {
    let mut backoff = Backoff::default();
    loop {
        let error = match attempt().await {
            Err(error) if error.is_transient() => error,
            other => return other,
        };
        let is_busy = error.code == "SlowDown";
        let cause = if is_busy { Cause::Throttle(Duration::ZERO) } else { Cause::Failure };
        if !backoff.allows(cause) {
            return Err(error);
        }
        backoff.pause(cause).await;
    }
}

/// Whether the source no longer knows the credentials.
pub fn is_expired(error: &ApiError) -> bool {
    let codes = ["ExpiredToken", "TokenRefreshRequired", "InvalidAccessKeyId", "InvalidTokenId"];
    error.status == 401 || codes.contains(&error.code.as_str())
}

/// The pause that the server asks for; `None` if it does not ask for fewer requests.
fn requested_pause(error: &ApiError) -> Option<Duration> {
    // With this code and a Retry-After, MinIO reports an object that it has lost.
    if error.code == "SlowDownRead" {
        return None;
    }
    let asked = error.header("retry-after").and_then(parse_retry_after);
    // Swift's rate limit is 498, and SlowDown has no code in the response to a HEAD.
    let is_throttle = matches!(error.status, 429 | 498)
        || error.code == "SlowDown"
        || (error.status == 503 && error.code.is_empty())
        || (error.is_transient() && asked.is_some());
    is_throttle.then(|| asked.unwrap_or_default())
}

fn parse_retry_after(text: &str) -> Option<Duration> {
    if let Ok(seconds) = text.trim().parse() {
        return Some(Duration::from_secs(seconds));
    }
    let time = httpdate::parse_http_date(text).ok()?;
    Some(time.duration_since(SystemTime::now()).unwrap_or_default())
}
