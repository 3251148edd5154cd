//! Measures multipart objects.
//!
//! `cargo bench -p cairn --bench parts`
//!
//! A metadata node and a chunk server run as separate processes; this process is the client. A multipart upload with
//! many 4 KiB parts is completed and read, and compared with a plain object of the same bytes. Then objects with many
//! empty parts are listed, and compared with plain objects.
//!
//! Environment: `PARTS` (10000), `PARTS_LISTED` (1000 objects), `PARTS_EACH` (100 parts per object), `PARTS_ROUNDS`
//! (200), `CAIRN_TEST_BIN` (the daemons' binary), `TMPDIR` (where the data is stored).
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
    ensure!(parts >= 2 && rounds >= 1, "the bench needs at least two parts and one round");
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
        let mut data = vec![0; count * PART_BYTES];
        blake3::Hasher::new().finalize_xof().fill(&mut data);
        let (data, parts, plain) = (Bytes::from(data), "parts".parse()?, "plain".parse()?);
        let upload = self.upload(&parts, &data, count);
        let complete = self.measure_once(&format!("store {count} parts"), upload).await?;
        self.measure_once("complete", async { Ok(complete.await?) }).await?;
        self.objects().put_object(&plain, data.clone()).await?;
        for name in [&parts, &plain] {
            let read = async |start: usize, end: usize| {
                let get = self.objects().get_object(name).range((start as u64, end as u64 - 1));
                ensure!(get.await?.bytes().await? == data[start..end], "the data read differs");
                Ok(())
            };
            let read_across_boundary = async |round| {
                let start = round * 7919 % (count - 1) * PART_BYTES + PART_BYTES / 2;
                read(start, start + PART_BYTES).await
            };
            self.measure_repeatedly(
                &format!("{name}: read 4 KiB across a boundary"),
                read_across_boundary,
            )
            .await?;
            self.measure_once(&format!("{name}: read all"), read(0, data.len())).await?;
        }
        Ok(())
    }

    async fn listings(&self, objects: usize, parts_per_object: usize) -> anyhow::Result<()> {
        for n in 0..objects {
            self.upload(&format!("parts/{n}").parse()?, &Bytes::new(), parts_per_object)
                .await?
                .await?;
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
            self.measure_repeatedly(&format!("{kind}: list {objects} objects"), list).await?;
        }
        Ok(())
    }

    /// Uploads data in `count` equal parts. Returns the completion request, unsent.
    async fn upload(
        &self,
        name: &ObjectName,
        data: &Bytes,
        count: usize,
    ) -> anyhow::Result<CompleteUpload> {
        let Self { client, account, container, .. } = self;
        let id = client.create_upload(account, container, name).await?;
        let upload = client.list_parts(account, container, name, id, 0, 0).await?.upload;
        let put = |n: usize| {
            let bytes = data.slice(n * data.len() / count..(n + 1) * data.len() / count);
            client.put_part(account, container, &upload, n as u32 + 1, bytes).into_future()
        };
        let parts: Vec<_> =
            stream::iter(0..count).map(put).buffered(CONCURRENCY).try_collect().await?;
        Ok(client.complete_upload(account, container, name, id, &parts))
    }

    async fn measure_once<T>(
        &self,
        row: &str,
        work: impl Future<Output = anyhow::Result<T>>,
    ) -> anyhow::Result<T> {
        let (cpu, start) = (self.cpu()?, Instant::now());
        let outcome = work.await?;
        print_row(row, start.elapsed().as_secs_f64(), self.cpu()? - cpu);
        Ok(outcome)
    }

    async fn measure_repeatedly(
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
