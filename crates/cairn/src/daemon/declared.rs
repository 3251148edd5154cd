//! Applies the `CAIRN_S3_` variables and the file of `--apply` when a server or a gateway starts.

use crate::{
    apply::{self, Declarations, PlanOptions, Step},
    failure::chain,
};
use client::{Client, ErrorKind};
use std::{path::Path, time::Duration};
use tokio::time::Instant;

/// How long a start retries while the cluster is unavailable.
const RETRY_TIMEOUT: Duration = Duration::from_secs(60);
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// The validated declarations of a daemon.
pub struct Declared {
    all: Declarations,
    /// Only the access key of the variables, and its user.
    key_pair: Declarations,
}

impl Declared {
    /// Reads and validates the variables and the file, with all secrets. Needs no store.
    pub fn load(file: Option<&Path>) -> anyhow::Result<Self> {
        let environment = |name: &str| std::env::var_os(name);
        for warning in apply::minio_warnings(&environment) {
            tracing::warn!("{warning}");
        }
        let variables = apply::read_variables(&environment)?;
        let key_pair = Declarations { users: variables.users.clone(), ..Default::default() };
        let all = match file {
            Some(file) => apply::read_file(file, &environment)?.with_variables(variables)?,
            None => variables,
        };
        Ok(Self { all, key_pair })
    }

    /// The access key ID in the variables.
    pub fn access_key(&self) -> Option<&str> {
        Some(self.key_pair.users.first()?.keys.first()?.id.as_str())
    }

    /// Applies the declarations. A failure is an error only for a new store: an existing one must serve its data.
    pub async fn apply(
        &self,
        client: &Client,
        gateway: &gateway::Config,
        is_new_store: bool,
    ) -> anyhow::Result<()> {
        let options =
            PlanOptions { confirmed: Vec::new(), private_buckets: gateway.s3.private_buckets };
        let deadline = Instant::now() + RETRY_TIMEOUT;
        let error = loop {
            match apply_once(client, &self.all, &options).await {
                Ok(()) => return Ok(()),
                Err(error) if is_transient(&error) && Instant::now() < deadline => {
                    tracing::info!(error = chain(&error), "retrying to apply the declarations");
                    tokio::time::sleep(RETRY_INTERVAL).await;
                }
                Err(error) => break error,
            }
        };
        if is_new_store {
            return Err(error.context("cannot apply the declarations"));
        }
        tracing::warn!(error = chain(&error), "cannot apply the declarations: starting anyway");
        // A conflict over a bucket must not keep a replaced secret valid.
        if let Err(error) = apply_once(client, &self.key_pair, &options).await {
            tracing::warn!(error = chain(&error), "cannot apply the access key of the variables");
        }
        Ok(())
    }
}

async fn apply_once(
    client: &Client,
    declarations: &Declarations,
    options: &PlanOptions,
) -> anyhow::Result<()> {
    if declarations.is_empty() {
        return Ok(());
    }
    let steps = apply::plan(client, declarations, options).await?;
    let mut log = |step: &Step| {
        tracing::info!("applied a declaration: {step}");
        Ok(())
    };
    for step in apply::converge(client, declarations, options, steps, &mut log).await? {
        tracing::warn!(
            "{}: skipped a change that only `cairn apply FILE` makes: {step}",
            step.origin
        );
    }
    Ok(())
}

/// Whether a retry may succeed. A missing feature level is *unavailable* too, but waits for an operator.
fn is_transient(error: &anyhow::Error) -> bool {
    error.downcast_ref::<client::Error>().is_some_and(|error| {
        matches!(error.kind(), ErrorKind::Unavailable | ErrorKind::Indeterminate)
            && !error.to_string().contains(proto::NEEDS_LEVEL)
    })
}
