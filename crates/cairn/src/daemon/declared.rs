//! Applies the `CAIRN_S3_` variables and the file of `--apply` when a server or a gateway starts, and reports the
//! declarations that are not in effect.

mod renewal;

use crate::{
    apply::{self, Declarations, KeyVariables, PlanOptions, Review, StartRun, VariableSource},
    config::host_location,
    failure::{chain, usage},
    identity::now_micros,
};
use client::{Client, ErrorKind};
use diagnosis::declarations::{REPORT_LIFETIME, expired_reports, report, report_key};
use gateway::OperatorPair;
use model::{AccountName, Backoff, ErrorCause, SYSTEM_ACCOUNT};
use parking_lot::Mutex;
use std::{
    path::Path,
    sync::{Arc, OnceLock},
    time::Duration,
};
use tokio::{sync::Notify, time::Instant};
use transport::Keys;

/// How long a start retries while the cluster is unavailable.
const RETRY_TIMEOUT: Duration = Duration::from_secs(60);
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// How long a start waits for its report to be stored.
const REPORT_TIMEOUT: Duration = Duration::from_secs(3);

/// How long a start waits for the check of the passwords.
const PASSWORDS_TIMEOUT: Duration = Duration::from_secs(15);

/// The pause before the first check whether the reported declarations are in effect by now. It doubles each time.
const FIRST_CHECK: Duration = Duration::from_secs(2);

/// The validated declarations of a daemon.
pub struct Declared {
    /// `HOST/ROLE`. Unlike an address, it is the same at the next start.
    daemon: String,
    role: &'static str,
    /// The declarations, with their newest secrets. Locked while they are applied.
    all: tokio::sync::Mutex<Declarations>,
    files: renewal::SecretFiles,
    /// The two parts of the report: what the start has left unapplied, and what a renewal has.
    start_lines: Mutex<Vec<String>>,
    renewal_lines: Mutex<Vec<String>>,
    /// The access key of the variables at the start, and its user.
    key_pair: Declarations,
    /// The pair that the gateway knows.
    operator_pair: OnceLock<Arc<Mutex<OperatorPair>>>,
    /// The run of the start, once that has ended.
    started: OnceLock<StartRun>,
    /// Set while the passwords are not checked yet, as under a leader of an older release.
    unchecked_passwords: Mutex<Option<Client>>,
    pub key_variables: KeyVariables,
    /// Whether an access key is declared, which is of no use without S3.
    pub has_s3_key: bool,
    /// Whether a bucket is declared with a storage policy of its own.
    pub has_storage_policy: bool,
    /// The run that left declarations unapplied.
    unfinished: Mutex<Option<(StartRun, Outcome)>>,
    is_unfinished: Notify,
}

/// The result of applying the declarations.
struct Outcome {
    failure: Option<anyhow::Error>,
    unapplied: Vec<String>,
    /// Whether the start followed a release without a history. A later review would not find the reasons for the lines again.
    is_first: bool,
}

impl Declared {
    /// Reads and validates the variables and the file, with all secrets. Needs no store.
    pub fn load(
        role: &'static str,
        file: Option<&Path>,
        environment: apply::Environment,
        source: &VariableSource,
    ) -> anyhow::Result<Self> {
        let (all, files) = renewal::load(file, environment, source)?;
        Ok(Self {
            daemon: format!("{}/{role}", host_location()),
            role,
            key_pair: all.key_pair(),
            has_s3_key: all.users.iter().flat_map(|user| &user.keys).any(|key| !key.is_absent),
            has_storage_policy: all
                .buckets
                .iter()
                .any(|it| matches!(it.storage_policy, Some(Some(_)))),
            all: all.into(),
            files,
            start_lines: Mutex::default(),
            renewal_lines: Mutex::default(),
            operator_pair: OnceLock::new(),
            started: OnceLock::new(),
            unchecked_passwords: Mutex::default(),
            key_variables: source.key,
            unfinished: Mutex::default(),
            is_unfinished: Notify::new(),
        })
    }

    /// The access key ID in the variables, if the store confirms that the pair works. An admin may have revoked it.
    pub async fn working_access_key(&self, client: &Client) -> Option<String> {
        let user = self.key_pair.users.first()?;
        let declared = user.keys.first()?;
        let client = client.until(Instant::now() + REPORT_TIMEOUT);
        let keys = client.access_keys().list(Some(&user.name)).await.ok()?;
        let stored = keys.iter().find(|key| key.id == declared.id)?;
        let is_enabled = stored.denial(now_micros(&client) / 1_000_000).is_none();
        let secret = declared.secret.as_ref()?;
        let has_secret = client.access_keys().has_secret_key(&declared.id, secret).await.ok()?;
        let is_suspended = client.users().show(&user.name).await.ok()?.suspension.is_some();
        (is_enabled && has_secret && !is_suspended).then(|| declared.id.to_string())
    }

    /// The key pair in the variables, for `console_key_is_operator`.
    pub fn operator_pair(&self) -> anyhow::Result<Arc<Mutex<OperatorPair>>> {
        let pair = Self::pair_of(&self.key_pair)?;
        Ok(self.operator_pair.get_or_init(|| Arc::new(Mutex::new(pair))).clone())
    }

    fn pair_of(key_pair: &Declarations) -> anyhow::Result<OperatorPair> {
        let missing = || {
            usage!(
                "--console-key-is-operator (console_key_is_operator) needs a key pair: set \
                 CAIRN_S3_ACCESS_KEY and CAIRN_S3_SECRET_KEY"
            )
        };
        let key = key_pair.users.first().and_then(|user| user.keys.first()).ok_or_else(missing)?;
        Ok(OperatorPair {
            access_key: key.id.clone(),
            secret: key.secret.clone().ok_or_else(missing)?,
            operator: super::operator::NAME.parse()?,
        })
    }

    /// Applies the declarations. A failure is an error only for a new store: an existing one must serve its data.
    pub async fn apply(
        &self,
        client: &Client,
        keys: &Keys,
        gateway: &gateway::Config,
        is_new_store: bool,
    ) -> anyhow::Result<()> {
        for ignored in &self.all.lock().await.ignored_passwords {
            tracing::warn!("{}", ignored.warning);
        }
        if !is_new_store && let Err(error) = self.remove_shared_passwords(client).await {
            tracing::info!(%error, "cannot check yet whether a secret key is also a password");
        }
        if self.all.lock().await.is_empty() {
            self.publish(client, &[]).await;
            return Ok(());
        }
        let run = self.start_run(client, keys, gateway);
        let deadline = Instant::now() + RETRY_TIMEOUT;
        let mut outcome = self.attempt(&run, is_new_store).await;
        while let Some(error) = outcome.transient_failure()
            && !outcome.awaits_set()
            && Instant::now() < deadline
        {
            tracing::info!(error = chain(error), "retrying to apply the declarations");
            tokio::time::sleep(RETRY_INTERVAL).await;
            outcome = self.attempt(&run, is_new_store).await;
        }
        if is_new_store && let Some(error) = outcome.failure.take() {
            return Err(error.context("cannot apply the declarations"));
        }
        if let Some(error) = &outcome.failure {
            tracing::warn!(error = chain(error), "cannot apply the declarations: starting anyway");
        }
        for line in &outcome.unapplied {
            tracing::warn!("a declaration is not in effect: {line}");
        }
        self.publish(client, &outcome.unapplied).await;
        if !outcome.awaits_set() {
            self.warn_of_unworkable_values(client).await;
        }
        self.started.get_or_init(|| run.clone());
        if !outcome.unapplied.is_empty() {
            *self.unfinished.lock() = Some((run, outcome));
            self.is_unfinished.notify_one();
        }
        Ok(())
    }

    fn start_run(&self, client: &Client, keys: &Keys, gateway: &gateway::Config) -> StartRun {
        let options = PlanOptions {
            confirmed: Vec::new(),
            private_buckets: gateway.s3.private_buckets,
            ignore_public_acls: gateway.s3.ignore_public_acls,
        };
        StartRun {
            client: client.clone(),
            options,
            // Stored digests depend on this key. With another, revoked secrets would count as new.
            cluster_key: keys.daemon.reveal_former(),
            role: self.role,
        }
    }

    /// Applies only the key of the variables, so that an import finds MinIO's root user, and none of the buckets.
    pub async fn apply_key(
        &self,
        client: &Client,
        keys: &Keys,
        gateway: &gateway::Config,
    ) -> anyhow::Result<()> {
        let run = self.start_run(client, keys, gateway);
        run.remember(&Box::pin(run.apply(&self.key_pair, true)).await?).await
    }

    /// After a failure, the next renewal of the secrets tries again.
    async fn remove_shared_passwords(&self, client: &Client) -> Result<(), client::Error> {
        let all = self.all.lock().await;
        let bounded = client.until(Instant::now() + PASSWORDS_TIMEOUT);
        let result = Box::pin(apply::shared_passwords::remove_at_start(&bounded, &all)).await;
        *self.unchecked_passwords.lock() = result.is_err().then(|| client.clone());
        result
    }

    /// A start neither waits long for these warnings nor fails without them.
    async fn warn_of_unworkable_values(&self, client: &Client) {
        let client = client.until(Instant::now() + REPORT_TIMEOUT);
        let all = self.all.lock().await;
        let warnings = Box::pin(apply::warnings::unworkable_values(&client, &all)).await;
        for warning in warnings.unwrap_or_default() {
            tracing::warn!("{warning}");
        }
    }

    async fn attempt(&self, run: &StartRun, is_new_store: bool) -> Outcome {
        let declared = self.all.lock().await;
        let reachable = Box::pin(run.reachable(&declared)).await;
        // Any other failure shows again in the next step.
        let (all, applied) = match reachable.ok().flatten().filter(|_| !is_new_store) {
            None => (declared.clone(), Box::pin(run.apply(&declared, is_new_store)).await),
            Some(reachable) => {
                let obstacle = anyhow::Error::new(reachable.obstacle);
                let Some(part) = reachable.declarations else {
                    return Outcome::of_failure(obstacle);
                };
                (part, Err(obstacle))
            }
        };
        let (review, failure) = match applied {
            Ok(review) => (Some(review), None),
            Err(error) if is_new_store => (None, Some(error)),
            Err(error) => {
                Box::pin(run.restrict(&all)).await;
                let key_pair = all.key_pair();
                if !key_pair.is_empty()
                    && let Err(error) = Box::pin(run.apply(&key_pair, is_new_store)).await
                {
                    tracing::warn!(error = chain(&error), "cannot apply the key of the variables");
                }
                (run.review(&all).await.ok(), Some(error))
            }
        };
        let is_first = review.as_ref().is_some_and(|review| review.is_first());
        let mut outcome = Outcome { failure, unapplied: Vec::new(), is_first };
        let mut unapplied = Vec::new();
        if let Some(review) = &review {
            unapplied = run.unapplied(review, outcome.failure.is_some());
            // Otherwise the next attempt would keep the secrets that this one has failed to end.
            if !(is_first && outcome.transient_failure().is_some()) {
                outcome.failure = outcome.failure.or(run.remember(review).await.err());
            }
        }
        outcome.set_unapplied(unapplied);
        outcome
    }

    /// Applies renewed secrets, and keeps the report current. Never returns.
    pub async fn watch(&self) -> anyhow::Error {
        tokio::select! {
            never = Box::pin(self.renew_report()) => never,
            never = Box::pin(self.apply_renewed_secrets()) => never,
        }
    }

    /// Renews the report until all declarations are in effect. Never returns.
    ///
    /// Only a run that found the cluster unavailable is repeated. Otherwise a daemon that has not been restarted yet
    /// would undo the newer declarations of another.
    async fn renew_report(&self) -> anyhow::Error {
        self.is_unfinished.notified().await;
        let unfinished = self.unfinished.lock().take();
        if let Some((run, mut outcome)) = unfinished {
            let backoff = Backoff { first: FIRST_CHECK, longest: REPORT_LIFETIME / 3 };
            let mut pause = backoff.first;
            while !outcome.unapplied.is_empty() {
                tokio::time::sleep(pause).await;
                pause = backoff.after(pause);
                if outcome.transient_failure().is_some() {
                    outcome = self.attempt(&run, false).await;
                } else if let Ok(review) = self.review(&run).await {
                    let unapplied = run.unapplied(&review, outcome.failure.is_some());
                    if unapplied.is_empty() {
                        outcome.failure = None;
                    }
                    if unapplied.is_empty() || !outcome.is_first {
                        outcome.set_unapplied(unapplied);
                    }
                }
                self.publish(&run.client, &outcome.unapplied).await;
            }
        }
        std::future::pending().await
    }

    async fn review(&self, run: &StartRun) -> anyhow::Result<Review> {
        run.review(&*self.all.lock().await).await
    }

    /// Reports what the start has left unapplied.
    async fn publish(&self, client: &Client, unapplied: &[String]) {
        *self.start_lines.lock() = unapplied.to_vec();
        self.publish_all(client).await;
    }

    /// Replaces this daemon's report, which `cairn cluster status` and `cairn cluster health` show.
    async fn publish_all(&self, client: &Client) {
        let mut unapplied = self.renewal_lines.lock().clone();
        unapplied.extend_from_slice(&self.start_lines.lock());
        let client = client.until(Instant::now() + REPORT_TIMEOUT);
        let stored = Box::pin(store_report(&client, report_key(&self.daemon), &unapplied)).await;
        if let Err(error) = stored
            && !unapplied.is_empty()
        {
            tracing::warn!(error = chain(&error), "cannot report the unapplied declarations");
        }
    }
}

impl Outcome {
    fn of_failure(failure: anyhow::Error) -> Self {
        let mut outcome = Self { failure: Some(failure), unapplied: Vec::new(), is_first: false };
        outcome.set_unapplied(Vec::new());
        outcome
    }

    /// Whether declarations need an absent replica set. The daemon serves the other sets meanwhile.
    fn awaits_set(&self) -> bool {
        let error = self.failure.as_ref().and_then(|it| it.downcast_ref::<client::Error>());
        error.is_some_and(|error| error.is(ErrorCause::SetStaysDown))
    }

    /// The failure, if a retry may succeed. A missing feature level is *unavailable* too, but waits for an operator.
    fn transient_failure(&self) -> Option<&anyhow::Error> {
        let failure = self.failure.as_ref()?;
        let error = failure.downcast_ref::<client::Error>()?;
        let is_transient =
            matches!(error.kind(), ErrorKind::Unavailable | ErrorKind::Indeterminate)
                && !error.is(ErrorCause::NeedsLevel);
        is_transient.then_some(failure)
    }

    /// Sets the lines of the report, after the cause of a failed step. Conflicts are among the lines already.
    fn set_unapplied(&mut self, lines: Vec<String>) {
        let cause = self.failure.as_ref().filter(|error| error.is::<client::Error>());
        self.unapplied = cause.map(chain).into_iter().chain(lines).collect();
    }
}

/// Replaces a report in the system account, or removes it if it has no lines.
pub async fn store_report(
    client: &Client,
    key: String,
    unapplied: &[String],
) -> anyhow::Result<()> {
    let system: AccountName = SYSTEM_ACCOUNT.parse()?;
    if !unapplied.is_empty() {
        client.create_account(&system).await?;
    }
    let properties = client.show_account(&system).await?.properties;
    if unapplied.is_empty() && !properties.contains_key(&key) {
        return Ok(());
    }
    let now = now_micros(client);
    let mut update = client.update_account(&system);
    for expired in expired_reports(&properties, now).filter(|expired| **expired != key) {
        update = update.remove(expired);
    }
    match unapplied {
        [] => update.remove(key).await?,
        lines => update.set(key, report(lines, now)).await?,
    }
    Ok(())
}
