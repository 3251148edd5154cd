//! Measures a cluster's background maintenance.
//!
//! `cargo bench -p cairn --bench upkeep [-- rebuild|walk|pace]`
//!
//! - `rebuild`: one of twelve volumes is destroyed, and rebuilt automatically while a client reads.
//! - `walk`: a census and a reconciliation (the worker `comparison`: metadata against disks) of many objects.
//! - `pace`: PUT and GET with reconciliation and scrub paused, and with both at their default rate.
//!
//! Environment: `UPKEEP_MIXED` (20000 objects for the rebuild), `UPKEEP_SMALLEST` (their minimum size in bytes),
//! `UPKEEP_WALKED` (1000000 objects for the walk), `UPKEEP_ROUNDS` (5), `TMPDIR` (where the data is stored).
#![allow(clippy::print_stdout)]

#[path = "../daemons.rs"]
#[allow(dead_code, reason = "other benches use the rest")]
mod daemons;
mod floor;
#[path = "../measure.rs"]
mod measure;
mod rebuild;
mod walk;

use bytes::Bytes;
use client::{Client, InContainer};
use daemons::{Daemon, address, cpu_seconds, program};
use futures::{TryStreamExt, stream};
use std::{path::PathBuf, process::Command, time::Duration};
use transport::Secret;

/// Longer than any census.
const CENSUS_TIMEOUT: Duration = Duration::from_secs(600);

fn main() -> anyhow::Result<()> {
    let selected: Vec<_> = std::env::args().skip(1).filter(|arg| !arg.starts_with('-')).collect();
    let is_selected = |part: &str| selected.is_empty() || selected.iter().any(|arg| arg == part);
    tokio::runtime::Runtime::new()?.block_on(async {
        if is_selected("rebuild") {
            rebuild::run().await?;
        }
        if is_selected("pace") {
            walk::pace().await?;
        }
        if is_selected("walk") {
            walk::run().await?;
        }
        Ok(())
    })
}

/// A metadata node, and one chunk server per volume, so that a process's reads are those of its volume.
struct BenchCluster {
    client: Client,
    objects: InContainer,
    meta: Daemon,
    servers: Vec<(PathBuf, Daemon)>,
    _directory: tempfile::TempDir,
}

impl BenchCluster {
    async fn start(volumes: usize, flags: &str) -> anyhow::Result<Self> {
        let directory = tempfile::tempdir()?;
        let path = |name: &str| directory.path().join(name);
        let secret =
            Secret::new(blake3::hash(directory.path().as_os_str().as_encoded_bytes()).into());
        secret.write(&path("secret"))?;
        let daemon = |role: &str, data: &str| {
            let mut command = Command::new(program());
            command.args([role, "--listen", "127.0.0.1:0", "--json", "--log", "error"]);
            command.arg("--secret").arg(path("secret")).arg("--data").arg(path(data));
            command
        };
        let meta = Daemon::start(daemon("meta", "meta").args(flags.split(' ')))?;
        let mut servers = Vec::new();
        for number in 0..volumes {
            let (mut command, volume) =
                (daemon("chunk", &format!("chunk{number}")), path(&format!("volume{number}")));
            command.args([
                "--meta",
                &address(&meta)?,
                "--volume",
                &format!("{}=host{number}.a", volume.display()),
            ]);
            servers.push((volume, Daemon::start(&mut command)?));
        }
        let client = Client::builder()
            .autocreate(true)
            .seed(&address(&meta)?)
            .access_key(secret.access_key())
            .connector(secret.connector())
            .connect()
            .await?;
        let objects = client.container(&"bench".parse()?, &"c".parse()?);
        Ok(Self { client, objects, meta, servers, _directory: directory })
    }

    /// The CPU seconds of the metadata node, and of the chunk servers.
    fn cpu(&self) -> anyhow::Result<[f64; 2]> {
        let servers = self.servers.iter().map(|(_, server)| cpu_seconds(server.pid()));
        Ok([cpu_seconds(self.meta.pid())?, servers.sum::<anyhow::Result<f64>>()?])
    }

    /// Stores one object per number, with the number as its name.
    async fn put(
        &self,
        numbers: std::ops::Range<usize>,
        concurrency: usize,
        data_of: impl Fn(usize) -> Bytes,
    ) -> anyhow::Result<()> {
        let data_of = &data_of;
        let put = |number: usize| async move {
            self.objects.put_object(&number.to_string().parse()?, data_of(number)).await?;
            anyhow::Ok(())
        };
        stream::iter(numbers.map(Ok)).try_for_each_concurrent(concurrency, put).await
    }

    async fn get(&self, number: usize) -> anyhow::Result<Bytes> {
        Ok(self.objects.get_object(&number.to_string().parse()?).await?.bytes().await?)
    }
}

fn random_bytes(length: usize) -> Bytes {
    let mut bytes = vec![0; length];
    blake3::Hasher::new().finalize_xof().fill(&mut bytes);
    bytes.into()
}
