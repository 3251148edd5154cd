//! The cost of objects made of parts.
//!
//! `cargo bench -p cairn --bench parts`
//!
//! A metadata node and a chunk server run as processes of their own; the client is this process. An
//! upload of many parts of 4 KiB is completed and read, beside a plain object with the same bytes. Then
//! objects of many empty parts are listed, beside plain ones.
//!
//! Environment: `PARTS` (10000), `PARTS_LISTED` (1000 objects), `PARTS_EACH` (100 parts of each),
//! `PARTS_ROUNDS` (200), `CAIRN_BIN` (the daemons' program), `TMPDIR` (where everything is kept).
#![allow(clippy::print_stdout)]

mod daemons;

use anyhow::ensure;
use bytes::Bytes;
use client::{AccountName, Client, CompleteUpload, ContainerName, InContainer, ObjectName};
use daemons::{Cluster, cpu_seconds, setting};
use futures::{StreamExt, TryStreamExt, stream};
use std::time::Instant;

const CONCURRENCY: usize = 64;
const PART_BYTES: usize = 4096;

fn main() -> anyhow::Result<()> {
    tokio::runtime::Runtime::new()?.block_on(run())
}

async fn run() -> anyhow::Result<()> {
    let (parts, rounds) = (setting("PARTS", 10_000)?, setting("PARTS_ROUNDS", 200)?);
    ensure!(parts >= 2 && rounds >= 1, "the bench needs two parts and one round at least");
    let directory = tempfile::tempdir()?;
    let cluster = Cluster::start(directory.path())?;
    let client = cluster.client().await?;
    let bench =
        Bench { client, cluster, account: "bench".parse()?, container: "c".parse()?, rounds };
    bench.objects().create_container().policy("SINGLE".parse()?).await?;
    println!("{:48}{:>12}{:>18}", "", "median ms", "daemons' CPU ms");
    bench.large(parts).await?;
    bench.listings(setting("PARTS_LISTED", 1000)?, setting("PARTS_EACH", 100)?).await?;
    bench.cluster.print_peaks()
}

struct Bench {
    client: Client,
    cluster: Cluster,
    account: AccountName,
    container: ContainerName,
    rounds: usize,
}

impl Bench {
    fn objects(&self) -> InContainer {
        self.client.container(&self.account, &self.container)
    }

    async fn large(&self, count: usize) -> anyhow::Result<()> {
        let mut all = vec![0; count * PART_BYTES];
        blake3::Hasher::new().finalize_xof().fill(&mut all);
        let (all, parts, plain) = (Bytes::from(all), "parts".parse()?, "plain".parse()?);
        let upload = self.upload(&parts, &all, count);
        let complete = self.once(&format!("store {count} parts"), upload).await?;
        self.once("complete", async { Ok(complete.await?) }).await?;
        self.objects().put_object(&plain, all.clone()).await?;
        for name in [&parts, &plain] {
            let read = async |start: usize, end: usize| {
                let get = self.objects().get_object(name).range((start as u64, end as u64 - 1));
                ensure!(get.await?.bytes().await? == all[start..end], "other bytes were read");
                Ok(())
            };
            let across = async |round| {
                let start = round * 7919 % (count - 1) * PART_BYTES + PART_BYTES / 2;
                read(start, start + PART_BYTES).await
            };
            self.repeat(&format!("{name}: read 4 KiB across a boundary"), across).await?;
            self.once(&format!("{name}: read all"), read(0, all.len())).await?;
        }
        Ok(())
    }

    async fn listings(&self, objects: usize, each: usize) -> anyhow::Result<()> {
        for n in 0..objects {
            self.upload(&format!("parts/{n}").parse()?, &Bytes::new(), each).await?.await?;
            self.objects().put_object(&format!("plain/{n}").parse()?, "").md5(true).await?;
        }
        for kind in ["parts", "plain"] {
            let list = async |_| {
                let entries = self.objects().list_objects().prefix(format!("{kind}/")).entries();
                ensure!(
                    entries.try_collect::<Vec<_>>().await?.len() == objects,
                    "objects are missing"
                );
                Ok(())
            };
            self.repeat(&format!("{kind}: list {objects} objects"), list).await?;
        }
        Ok(())
    }

    /// Stores a content in `count` equal parts. Gives the completion, which is not sent yet.
    async fn upload(
        &self,
        name: &ObjectName,
        all: &Bytes,
        count: usize,
    ) -> anyhow::Result<CompleteUpload> {
        let Self { client, account, container, .. } = self;
        let id = client.create_upload(account, container, name).await?;
        let upload = client.list_parts(account, container, name, id, 0, 0).await?.upload;
        let put = |n: usize| {
            let bytes = all.slice(n * all.len() / count..(n + 1) * all.len() / count);
            client.put_part(account, container, &upload, n as u32 + 1, bytes).into_future()
        };
        let parts: Vec<_> =
            stream::iter(0..count).map(put).buffered(CONCURRENCY).try_collect().await?;
        Ok(client.complete_upload(account, container, name, id, &parts))
    }

    async fn once<T>(
        &self,
        row: &str,
        work: impl Future<Output = anyhow::Result<T>>,
    ) -> anyhow::Result<T> {
        let (cpu, start) = (self.cpu()?, Instant::now());
        let outcome = work.await?;
        print_row(row, start.elapsed().as_secs_f64(), self.cpu()? - cpu);
        Ok(outcome)
    }

    async fn repeat(
        &self,
        row: &str,
        work: impl AsyncFn(usize) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let (cpu, mut times) = (self.cpu()?, Vec::new());
        for round in 0..self.rounds {
            let start = Instant::now();
            work(round).await?;
            times.push(start.elapsed());
        }
        times.sort();
        print_row(
            row,
            times[self.rounds / 2].as_secs_f64(),
            (self.cpu()? - cpu) / self.rounds as f64,
        );
        Ok(())
    }

    fn cpu(&self) -> anyhow::Result<f64> {
        Ok(cpu_seconds(self.cluster.meta_pid())? + cpu_seconds(self.cluster.chunk_pid())?)
    }
}

fn print_row(row: &str, seconds: f64, cpu_seconds: f64) {
    println!("{row:48}{:12.2}{:18.2}", seconds * 1e3, cpu_seconds * 1e3);
}
