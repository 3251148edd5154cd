//! Measures operations in a container with a million objects.
//!
//! `cargo bench -p cairn --bench million`
//!
//! A metadata node and a chunk server run as separate processes; this process is the client. The objects are empty, so
//! only the metadata grows. Costs are printed after every 100,000 PUTs and DELETEs, as CPU seconds of all processes per
//! 1000 operations. One page of a listing counts as one operation. Finally, an object with many single-block metachunks
//! is stored, located, partly read and deleted.
//!
//! Environment: `MILLION_OBJECTS` (1000000), `MILLION_STEP` (100000), `MILLION_METACHUNKS` (10000), `TMPDIR` (where the
//! data is stored).
#![allow(clippy::print_stdout)]

mod daemons;

use anyhow::ensure;
use bytes::Bytes;
use client::{AccountName, Client, ContainerName, ObjectName};
use daemons::{Cluster, cpu_seconds, peak_megabytes, setting};
use futures::{TryStreamExt, stream};
use std::{sync::Arc, time::Instant};

const CONCURRENCY: usize = 64;
const PAGE: usize = 1000;
/// The metachunk size of the policy SHORT.
const BLOCK: usize = 64 * 1024;
/// The number of objects located after each step, spread over the container.
const LOCATED: usize = 5000;

fn main() -> anyhow::Result<()> {
    tokio::runtime::Runtime::new()?.block_on(run())
}

async fn run() -> anyhow::Result<()> {
    let objects = setting("MILLION_OBJECTS", 1_000_000)?;
    let step = setting("MILLION_STEP", 100_000)?;
    ensure!(step > 0 && objects % step == 0, "MILLION_OBJECTS must be a multiple of MILLION_STEP");
    let directory = tempfile::tempdir()?;
    let cluster = Cluster::start(directory.path())?;
    let bench = Arc::new(Bench { client: cluster.client().await?, cluster });

    println!(
        "{:>9}{:>10}{:>10}{:>10}{:>10}{:>10}{:>12}",
        "objects", "PUT", "per s", "LOCATE", "LIST 1000", "DELETE", "meta MB"
    );
    for end in (step..=objects).step_by(step) {
        let put = bench.clone().run_all((end - step)..end, Operation::Put).await?;
        let spread = (0..LOCATED).map(|n| n * 7919 % end);
        let located = bench.clone().run_all(spread, Operation::Locate).await?;
        let listed = bench.list(end).await?;
        println!(
            "{end:9}{:10.3}{:10.0}{:10.3}{:10.3}{:10}{:12.0}",
            put.cpu,
            put.per_second,
            located.cpu,
            listed.cpu,
            "",
            peak_megabytes(bench.cluster.meta_pid())?
        );
    }
    // Delete in name order, so that a listing starts in the deleted range.
    for start in (0..objects).step_by(step) {
        let deleted = bench.clone().run_all(start..start + step, Operation::Delete).await?;
        let remaining = objects - start - step;
        let listed = bench.list(remaining).await?;
        println!(
            "{remaining:9}{:10}{:10.0}{:10}{:10.3}{:10.3}{:12.0}",
            "",
            deleted.per_second,
            "",
            listed.cpu,
            deleted.cpu,
            peak_megabytes(bench.cluster.meta_pid())?
        );
    }
    bench.measure_large_chunk_map(setting("MILLION_METACHUNKS", 10_000)?).await?;
    bench.cluster.print_peaks()
}

#[derive(Clone, Copy)]
enum Operation {
    Put,
    Locate,
    Delete,
}

struct Bench {
    client: Client,
    cluster: Cluster,
}

/// The cost of a series of operations.
struct Cost {
    /// CPU seconds of all processes per 1000 operations.
    cpu: f64,
    per_second: f64,
}

impl Bench {
    fn container_names(&self) -> anyhow::Result<(AccountName, ContainerName)> {
        Ok(("bench".parse()?, "million".parse()?))
    }

    fn cpu_used(&self) -> anyhow::Result<f64> {
        let pids = [std::process::id(), self.cluster.chunk_pid(), self.cluster.meta_pid()];
        pids.into_iter().map(cpu_seconds).sum()
    }

    fn cost(&self, before: (f64, Instant), operations: usize) -> anyhow::Result<Cost> {
        let operations = operations.max(1) as f64;
        Ok(Cost {
            cpu: (self.cpu_used()? - before.0) * 1000.0 / operations,
            per_second: operations / before.1.elapsed().as_secs_f64(),
        })
    }

    async fn run_all(
        self: Arc<Self>,
        numbers: impl Iterator<Item = usize>,
        operation: Operation,
    ) -> anyhow::Result<Cost> {
        let before = (self.cpu_used()?, Instant::now());
        let operations = stream::iter(numbers.map(anyhow::Ok)).map_ok(|n| {
            let bench = self.clone();
            async move { tokio::spawn(bench.run_one(n, operation)).await? }
        });
        let done = operations.try_buffer_unordered(CONCURRENCY);
        let count = done.try_fold(0, |count, ()| async move { Ok(count + 1) }).await?;
        self.cost(before, count)
    }

    async fn run_one(self: Arc<Self>, number: usize, operation: Operation) -> anyhow::Result<()> {
        let (account, container) = self.container_names()?;
        let object: ObjectName = format!("object-{number:08}").parse()?;
        match operation {
            Operation::Put => {
                self.client.put_object(&account, &container, &object, Bytes::new()).await?;
            }
            Operation::Locate => {
                self.client.locate_object(&account, &container, &object).await?;
            }
            Operation::Delete => {
                self.client.delete_object(&account, &container, &object).await?;
            }
        }
        Ok(())
    }

    /// Measures an object with a large chunk map.
    async fn measure_large_chunk_map(&self, metachunks: usize) -> anyhow::Result<()> {
        let (account, container) = self.container_names()?;
        let object: ObjectName = "long".parse()?;
        let mut data = vec![0; metachunks * BLOCK];
        blake3::Hasher::new().finalize_xof().fill(&mut data);
        let data = Bytes::from(data);
        println!("\nAn object of {metachunks} metachunks; CPU seconds and wall seconds:");
        let report = |operation: &str, before: (f64, Instant)| -> anyhow::Result<(f64, Instant)> {
            let (cpu, seconds) = (self.cpu_used()? - before.0, before.1.elapsed().as_secs_f64());
            println!("{operation:10}{cpu:10.2}{seconds:10.2}");
            Ok((self.cpu_used()?, Instant::now()))
        };
        let before = (self.cpu_used()?, Instant::now());
        let put = self.client.put_object(&account, &container, &object, data.clone());
        put.policy("SHORT".parse()?).await?;
        let before = report("PUT", before)?;
        let located = self.client.locate_object(&account, &container, &object).await?;
        ensure!(located.chunks.len() == metachunks, "located {} chunks", located.chunks.len());
        let before = report("LOCATE", before)?;
        // The range crosses a metachunk boundary in the middle of the object.
        let first = data.len() / 2 - 1000;
        let range = first as u64..=first as u64 + 1999;
        let get = self.client.get_object(&account, &container, &object).range(range);
        ensure!(get.await?.bytes().await? == data[first..first + 2000], "the data read differs");
        let before = report("GET 2 KB", before)?;
        self.client.delete_object(&account, &container, &object).await?;
        report("DELETE", before)?;
        Ok(())
    }

    /// Lists all objects, and checks their number.
    async fn list(&self, expected: usize) -> anyhow::Result<Cost> {
        let (account, container) = self.container_names()?;
        let before = (self.cpu_used()?, Instant::now());
        let (mut marker, mut listed, mut pages) = (String::new(), 0, 0);
        loop {
            let page = self.client.list_objects(&account, &container).marker(marker);
            let page = page.limit(PAGE as u32).await?;
            listed += page.items.len();
            pages += 1;
            match page.next {
                Some((next, _)) => marker = next,
                None => break,
            }
        }
        ensure!(listed == expected, "listed {listed} objects, expected {expected}");
        self.cost(before, pages)
    }
}
