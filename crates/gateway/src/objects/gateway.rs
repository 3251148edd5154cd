//! The state that all requests share.

use crate::{
    config::Config,
    objects::{
        level::{self, Level, NotReady},
        pace::Pace,
        remembered::{Md5s, Memory},
    },
    seams::Seams,
};
use client::Client;
use std::{ops::Deref, sync::Arc};
use tokio::sync::Semaphore;
use transport::TokenKey;

/// Bytes of large XML bodies that are read at a time. Other requests with such a body wait.
const DOCUMENT_BUDGET_BYTES: usize = 256 << 20;

/// The same for callers outside of a bucket's account. Rights can depend on the body, so anybody can
/// use this budget up.
const OUTSIDER_BUDGET_BYTES: usize = 32 << 20;

/// A gateway. Cheap to clone.
#[derive(Clone)]
pub struct Gateway {
    shared: Arc<Inner>,
    /// The store, asked as a daemon: callers get an authority only after their rights were checked.
    pub(super) client: Client,
}

/// The shared state.
pub struct Inner {
    /// Settings.
    pub(crate) config: Config,
    /// Clock and randomness.
    pub(crate) seams: Seams,
    /// The key that signs tokens.
    pub(crate) tokens: TokenKey,
    /// Accounts, containers, users and the map, as they were looked up last.
    pub(crate) memory: Memory,
    /// MD5s that were computed of contents stored without one.
    pub(crate) md5s: Md5s,
    /// Whose turn it is to write.
    pub(crate) pace: Pace,
    /// A permit for each byte of the bodies that S3 reads whole.
    pub(crate) document_budget: Arc<Semaphore>,
    /// The same for callers outside of a bucket's account.
    pub(crate) outsider_budget: Arc<Semaphore>,
    level: Level,
    s3_level: Level,
}

impl Gateway {
    /// A gateway to the store of `client`, which must be allowed everything.
    pub fn new(config: Config, client: Client, tokens: TokenKey, seams: Seams) -> Self {
        let shared = Inner {
            config,
            seams,
            tokens,
            memory: Memory::default(),
            md5s: Md5s::default(),
            pace: Pace::default(),
            document_budget: Arc::new(Semaphore::new(DOCUMENT_BUDGET_BYTES)),
            outsider_budget: Arc::new(Semaphore::new(OUTSIDER_BUDGET_BYTES)),
            level: Level::new(level::SWIFT),
            s3_level: Level::new(level::S3),
        };
        Self { shared: Arc::new(shared), client }
    }

    /// Whether the cluster is known to be at the level that the gateway needs. Until then every
    /// request is answered with 503.
    ///
    /// # Errors
    /// The reason, for the operator.
    pub fn ready(&self) -> Result<(), NotReady> {
        self.level.known()
    }

    /// Waits until the gateway is [ready](Self::ready). Without this call, the first request finds
    /// that out.
    pub async fn wait_for_level(&self) {
        self.level.wait(&self.client).await;
    }

    /// Whether a request can be served now.
    pub(crate) async fn check_level(&self) -> Result<(), NotReady> {
        self.level.check(&self.client).await
    }

    /// Whether a request of S3 can be served now.
    pub(crate) async fn check_s3_level(&self) -> Result<(), NotReady> {
        self.s3_level.check(&self.client).await
    }

    /// The same gateway for one transaction, whose id the servers of the store log too.
    pub(crate) fn traced(&self, transaction: &str) -> Self {
        match transaction.parse() {
            Ok(trace) => Self { shared: self.shared.clone(), client: self.client.traced(trace) },
            Err(_) => self.clone(),
        }
    }
}

impl Deref for Gateway {
    type Target = Inner;
    fn deref(&self) -> &Inner {
        &self.shared
    }
}
