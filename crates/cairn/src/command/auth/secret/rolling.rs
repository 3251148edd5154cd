//! Changing the secret while the cluster runs: `cairn secret status` and `cairn secret next`.

use crate::{
    arguments::SecretFile,
    command::session,
    daemon::{SECRET_GAUGE, quoted},
    output::{Output, Table},
};
use anyhow::Context;
use client::Client;
use futures::future::join_all;
use http_body_util::{BodyExt, Limited};
use model::{Administrative, ErrorKind, Subject};
use serde::Serialize;
use std::{collections::BTreeSet, io::Write, path::Path, sync::Arc, time::Duration};
use transport::{Bearer, HttpPool, Secret, TcpConnector, full_body};

const PATIENCE: Duration = Duration::from_secs(5);

/// Tokens of Swift that the old secret has signed are good for so long.
const OVERLAP: Duration = Duration::from_secs(24 * 3600);

/// No daemon has more metrics.
const MAX_METRICS_BYTES: usize = 16 << 20;

#[derive(Serialize)]
struct Status {
    public_key: String,
    /// Of the file's secrets, the used one first.
    fingerprints: Vec<String>,
    daemons: Vec<Daemon>,
    next: String,
}

#[derive(Serialize)]
struct Daemon {
    address: String,
    /// `None` if it does not say.
    fingerprints: Option<Vec<String>>,
}

pub async fn status(given: &SecretFile, output: Output) -> anyhow::Result<()> {
    let secret = Secret::read(&given.file)?;
    let client = session::open_with_secret(&given.store, &secret)?.client;
    let (daemons, fingerprints) = (daemons(&client, &given.gateways).await?, secret.fingerprints());
    let action = match fingerprints.len() {
        1 => "begins a change",
        _ => "takes the next step",
    };
    let file = quoted(&given.file);
    let next = lagging(&daemons, &secret, &given.file)
        .unwrap_or_else(|| format!("`cairn secret next {file}` {action}"));
    let status =
        Status { public_key: secret.public_key().to_string(), fingerprints, daemons, next };
    Ok(output.show(&status, |status| {
        let mut table = Table::new(&["DAEMON", "SECRETS"]);
        table.row(["the file".to_owned(), status.fingerprints.join(" ")]);
        for Daemon { address, fingerprints } in &status.daemons {
            table.row([
                address.clone(),
                fingerprints.as_ref().map_or("does not say".to_owned(), |it| it.join(" ")),
            ]);
        }
        let Status { public_key, next, .. } = status;
        format!(
            "{}\nfor TLS in credentials files:\n# public_key = \"{public_key}\"\n\nnext: {next}",
            table.render()
        )
    })?)
}

pub async fn next(given: &SecretFile, now: bool, output: Output) -> anyhow::Result<()> {
    #[derive(Serialize)]
    struct Step {
        step: u8,
        fingerprints: Vec<String>,
    }
    let secret = Secret::read(&given.file)?;
    let client = session::open_with_secret(&given.store, &secret)?.client;
    if let Some(why) = lagging(&daemons(&client, &given.gateways).await?, &secret, &given.file) {
        return Err(model::Error::new(ErrorKind::Conflict, Subject::Node, why).into());
    }
    let (step, done, new) = if let Some(swapped) = secret.swap() {
        client.access_keys().change_secret(&secret.sealing_key(), &swapped.sealing_key()).await?;
        (2, "the new secret is used, and the old one still accepted", swapped)
    } else if let Some(retired) = secret.retire() {
        if !now && given.file.metadata()?.modified()?.elapsed().is_ok_and(|age| age < OVERLAP) {
            let why = "logins and uploads under the old secret would fail: wait a day after step 2, or add --now";
            return Err(model::Error::new(ErrorKind::Conflict, Subject::Request, why).into());
        }
        client.access_keys().drop_old_secret().await?;
        (
            3,
            "the old secret is refused; keep it as long as backups from before the change. It still yields the key \
 of TLS: after a theft remove the line `identity` too",
            retired,
        )
    } else {
        (1, "a new secret is accepted beside the old one", secret.announce(rand::random()))
    };
    replace(&given.file, &new).with_context(|| format!("cannot write {}", given.file.display()))?;
    Ok(output.show(&Step { step, fingerprints: new.fingerprints() }, |_| {
        let file = quoted(&given.file);
        format!("step {step} of 3: {done}.\nCopy {file} to every machine, and restart the daemons one machine at a time.")
    })?)
}

fn replace(path: &Path, secret: &Secret) -> std::io::Result<()> {
    let (path, before) = (path.canonicalize()?, path.metadata()?);
    let dir = path.parent().unwrap_or(Path::new("/"));
    let mut new = tempfile::NamedTempFile::new_in(dir)?;
    new.write_all(secret.reveal().as_bytes())?;
    // The daemons may run as another user than this command.
    std::os::unix::fs::fchown(
        new.as_file(),
        Some(std::os::unix::fs::MetadataExt::uid(&before)),
        None,
    )?;
    new.as_file().sync_all()?;
    new.persist(&path)?;
    std::fs::File::open(dir)?.sync_all()
}

/// Words about the daemons that do not run with the file, if there are any.
fn lagging(daemons: &[Daemon], secret: &Secret, file: &Path) -> Option<String> {
    let wanted = Some(secret.fingerprints());
    let lagging: Vec<_> =
        daemons.iter().filter(|it| it.fingerprints != wanted).map(|it| &*it.address).collect();
    (!lagging.is_empty()).then(|| {
        format!(
            "copy {} to {}, and restart the daemons there one machine at a time",
            quoted(file),
            lagging.join(", ")
        )
    })
}

async fn daemons(client: &Client, gateways: &[String]) -> anyhow::Result<Vec<Daemon>> {
    let map = client.cluster().map().await?;
    let volumes = map
        .volumes
        .iter()
        .filter(|it| it.administrative != Administrative::Out)
        .map(|it| &it.address);
    let addresses: BTreeSet<_> =
        map.nodes.iter().map(|it| &it.address).chain(volumes).chain(gateways).collect();
    let pool = &HttpPool::new(Arc::new(TcpConnector), Bearer::default());
    let ask = async |address: &String| {
        let fingerprints =
            tokio::time::timeout(PATIENCE, fingerprints(pool, address)).await.ok().flatten();
        Daemon { address: address.clone(), fingerprints }
    };
    Ok(join_all(addresses.into_iter().map(ask)).await)
}

async fn fingerprints(pool: &HttpPool, address: &str) -> Option<Vec<String>> {
    let answer =
        pool.send(address, http::Request::get("/metrics").body(full_body("")).ok()?).await.ok()?;
    let metrics =
        Limited::new(answer.into_body(), MAX_METRICS_BYTES).collect().await.ok()?.to_bytes();
    let line =
        str::from_utf8(&metrics).ok()?.lines().find(|line| line.starts_with(SECRET_GAUGE))?;
    Some(line.split('"').nth(1)?.split(' ').map(str::to_owned).collect())
}
