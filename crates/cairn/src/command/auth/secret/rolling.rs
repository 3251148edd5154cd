//! Changing the secret while the cluster runs: `cairn secret status` and `cairn secret next`.

use crate::{
    arguments::SecretFile,
    command::common::session,
    daemon::{SECRET_GAUGE, shell_quote},
    output::{Output, Render, Table},
    secret,
};
use anyhow::Context;
use client::Client;
use futures::future::join_all;
use http_body_util::{BodyExt, Limited};
use model::{Administrative, ErrorKind, Subject};
use operator::ClientExt;
use serde::Serialize;
use std::{collections::BTreeSet, path::Path, sync::Arc, time::Duration};
use transport::{Bearer, HttpPool, Secret, TcpConnector, full_body};

const METRICS_TIMEOUT: Duration = Duration::from_secs(5);

/// How long Swift tokens signed with the old secret stay valid.
const OVERLAP: Duration = Duration::from_secs(24 * 3600);

/// An upper bound on the size of a daemon's metrics.
const MAX_METRICS_BYTES: usize = 16 << 20;

#[derive(Serialize)]
struct RotationStatus {
    public_key: String,
    /// The fingerprints of the file's secrets, the active one first.
    fingerprints: Vec<String>,
    daemons: Vec<DaemonSecrets>,
    next: String,
}

#[derive(Serialize)]
struct DaemonSecrets {
    address: String,
    /// `None` if the daemon does not report them.
    fingerprints: Option<Vec<String>>,
}

pub async fn status(args: &SecretFile, output: Output) -> anyhow::Result<()> {
    let secret = secret::read(&args.file)?;
    let client = session::open_with_secret(&args.connection, &secret)?.client;
    let (daemons, fingerprints) =
        (fetch_daemon_secrets(&client, &args.gateways).await?, secret.fingerprints());
    let action = match fingerprints.len() {
        1 => "starts a rotation",
        _ => "performs the next step",
    };
    let file = shell_quote(&args.file);
    let next = lagging_daemons_advice(&daemons, &secret, &args.file)
        .unwrap_or_else(|| format!("`cairn secret next {file}` {action}"));
    let status =
        RotationStatus { public_key: secret.public_key().to_string(), fingerprints, daemons, next };
    // Release 0.5 rejects the field, and every release reads the comment.
    let prefix = if client.known_level() < model::level::CREDENTIAL_FIELDS { "# " } else { "" };
    Ok(output.show(&status, |status| {
        let mut table = Table::new(&["DAEMON", "SECRETS"]);
        table.row(["the file".to_owned(), status.fingerprints.join(" ")]);
        for DaemonSecrets { address, fingerprints } in &status.daemons {
            table.row([
                address.clone(),
                fingerprints.as_ref().map_or("not reported".to_owned(), |list| list.join(" ")),
            ]);
        }
        let RotationStatus { public_key, next, .. } = status;
        format!(
            "{}\nfor credentials files:\n{prefix}public_key = \"{public_key}\"\n\nnext: {next}",
            table.render()
        )
    })?)
}

pub async fn next(args: &SecretFile, skip_overlap: bool, output: Output) -> anyhow::Result<()> {
    #[derive(Serialize)]
    struct RotationStep {
        step: u8,
        fingerprints: Vec<String>,
    }
    let secret = secret::read(&args.file)?;
    let client = session::open_with_secret(&args.connection, &secret)?.client;
    if let Some(message) = lagging_daemons_advice(
        &fetch_daemon_secrets(&client, &args.gateways).await?,
        &secret,
        &args.file,
    ) {
        return Err(model::Error::new(ErrorKind::Conflict, Subject::Node, message).into());
    }
    let (step, summary, new) = if let Some(swapped) = secret.swap() {
        client.access_keys().change_secret(&secret.sealing_key(), &swapped.sealing_key()).await?;
        (2, "the new secret is active, and the old one is still accepted", swapped)
    } else if let Some(retired) = secret.retire() {
        let age = secret::changed_at(&args.file).and_then(|time| time.elapsed().ok());
        if !skip_overlap && age.is_some_and(|age| age < OVERLAP) {
            let message = "logins and uploads that use the old secret would fail: wait a day after step 2, \
             or add --now";
            return Err(model::Error::new(ErrorKind::Conflict, Subject::Request, message).into());
        }
        client.access_keys().drop_old_secret().await?;
        (
            3,
            "the old secret is now rejected; keep it as long as you keep backups from before \
             the rotation. The TLS key is still derived from it: if it was stolen, also \
             remove the line `identity`",
            retired,
        )
    } else {
        (1, "a new secret is accepted in addition to the old one", secret.announce(rand::random()))
    };
    secret::replace(&args.file, &secret, &new)
        .with_context(|| format!("cannot write {}", args.file.display()))?;
    Ok(output.show(&RotationStep { step, fingerprints: new.fingerprints() }, |_| {
        let file = shell_quote(&args.file);
        let next = match args.file.exists() {
            true => format!(
                "Copy {file} to every machine, and restart the daemons one machine at a time."
            ),
            false => "Restart the server.".to_owned(),
        };
        format!("step {step} of 3: {summary}.\n{next}")
    })?)
}

/// Describes the daemons whose secrets differ from the file's, if any.
fn lagging_daemons_advice(
    daemons: &[DaemonSecrets],
    secret: &Secret,
    file: &Path,
) -> Option<String> {
    let expected = Some(secret.fingerprints());
    let lagging: Vec<_> = daemons
        .iter()
        .filter(|daemon| daemon.fingerprints != expected)
        .map(|daemon| &*daemon.address)
        .collect();
    (!lagging.is_empty()).then(|| {
        format!(
            "copy {} to {}, and restart the daemons there one machine at a time",
            shell_quote(file),
            lagging.join(", ")
        )
    })
}

async fn fetch_daemon_secrets(
    client: &Client,
    gateways: &[String],
) -> anyhow::Result<Vec<DaemonSecrets>> {
    let map = client.cluster().map().await?;
    let volumes = map
        .volumes
        .iter()
        .filter(|volume| volume.administrative != Administrative::Out)
        .map(|volume| &volume.address);
    let addresses: BTreeSet<_> =
        map.nodes.iter().map(|node| &node.address).chain(volumes).chain(gateways).collect();
    let pool = &HttpPool::new(Arc::new(TcpConnector), Bearer::default());
    let query = async |address: &String| {
        let fingerprints = tokio::time::timeout(METRICS_TIMEOUT, fetch_fingerprints(pool, address))
            .await
            .ok()
            .flatten();
        DaemonSecrets { address: address.clone(), fingerprints }
    };
    Ok(join_all(addresses.into_iter().map(query)).await)
}

async fn fetch_fingerprints(pool: &HttpPool, address: &str) -> Option<Vec<String>> {
    let response =
        pool.send(address, http::Request::get("/metrics").body(full_body("")).ok()?).await.ok()?;
    let metrics =
        Limited::new(response.into_body(), MAX_METRICS_BYTES).collect().await.ok()?.to_bytes();
    let line =
        str::from_utf8(&metrics).ok()?.lines().find(|line| line.starts_with(SECRET_GAUGE))?;
    Some(line.split('"').nth(1)?.split(' ').map(str::to_owned).collect())
}
