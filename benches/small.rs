//! Measures operations on small objects, and their lower bound (the *floor*).
//!
//! `cargo bench -p cairn --bench small`
//!
//! A metadata node and a chunk server with nine volumes run as separate processes on one file system; this process is
//! the client. Every acknowledged write is synced. An empty object has no chunks, so its PUT shows the metadata cost of
//! any PUT. `small/floor.rs` describes the floor. Cairn and the floor are measured in alternating order. CPU time
//! covers all processes, per 1000 operations.
//!
//! Environment: `SMALL_OPERATIONS` (2000; operations per sample at concurrency 8 and 64, a quarter as many at 1),
//! `SMALL_ROUNDS` (3), `SMALL_POLICY` (EC42), `SMALL_ONLY` (rows to measure, such as `HEAD`), `TMPDIR` (where the data
//! is stored).
#![allow(clippy::print_stdout)]

mod chunks;
mod daemons;
#[path = "small/floor.rs"]
mod floor;
mod measure;

use anyhow::{Context, ensure};
use bytes::Bytes;
use client::{AccountName, Client, ContainerName, ObjectName};
use daemons::{Cluster, cpu_seconds, setting};
use floor::{Floor, FloorCommand, REQUEST_BYTES, RESPONSE_BYTES};
use futures::{StreamExt, TryStreamExt, future::BoxFuture, stream};
use measure::median;
use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Instant,
};

const SIZES: [usize; 3] = [0, 4 << 10, 64 << 10];
const CONCURRENCY: [usize; 3] = [1, 8, 64];
/// The number of objects in the listed container.
const LISTED: usize = 10_000;
const PAGE: usize = 1000;
/// The size of a listing page on the wire.
const PAGE_BYTES: usize = 150 * PAGE;
/// How often each object is read. A single pass would be too short for the resolution of the CPU clock.
const READS: usize = 4;

fn main() -> anyhow::Result<()> {
    let runtime = tokio::runtime::Runtime::new()?;
    let mut arguments = std::env::args_os().skip(1);
    if arguments.next().is_some_and(|first| first == floor::SERVER_MODE) {
        let directory = arguments.next().context("the floor's server needs a directory")?;
        return runtime.block_on(floor::serve(directory.into()));
    }
    runtime.block_on(run())
}

async fn run() -> anyhow::Result<()> {
    let operations: usize = setting("SMALL_OPERATIONS", 2000)?;
    let rounds: usize = setting("SMALL_ROUNDS", 3)?;
    let policy = std::env::var("SMALL_POLICY").unwrap_or_else(|_| "EC42".to_owned());
    let only = std::env::var("SMALL_ONLY").unwrap_or_default();
    ensure!(rounds > 0 && operations >= 100, "there is nothing to measure");
    let directory = tempfile::tempdir()?;
    let cluster = Cluster::start(directory.path())?;
    let floor = Floor::start(&directory.path().join("floor"))?;
    let client = cluster.client().await?;
    let width = width(&policy)?;
    let bench = Arc::new(Bench { client, floor, policy, width, files: AtomicU64::new(0) });

    println!("Medians of {rounds} rounds, policy {}; CPU seconds per 1000.\n", bench.policy);
    println!(
        "{:16}{:>9}{:>9} | {:>8}{:>8}{:>8}{:>8}{:>8}{:>8}",
        "", "per s", "floor", "CPU s", "client", "chunk", "meta", "floor", "ratio"
    );
    let mut rows = Vec::new();
    for concurrency in CONCURRENCY {
        let count = if concurrency == 1 { operations / 4 } else { operations };
        let row = |kind, size, count| Row { kind, size, concurrency, count };
        for size in SIZES {
            let kinds = [Operation::Put, Operation::Head, Operation::Get, Operation::Delete];
            let mut group = kinds.map(|kind| row(kind, size, count)).to_vec();
            // An empty object has no data to read.
            group.retain(|row| row.size > 0 || row.kind != Operation::Get);
            let selected = group.iter().any(|row| row.name().contains(&only));
            // The other operations need the objects, so PUT runs even if it was not selected.
            group.retain(|row| {
                selected && (row.kind == Operation::Put || row.name().contains(&only))
            });
            rows.extend(group);
        }
        rows.extend(
            Some(row(Operation::List, 0, count / 5)).filter(|row| row.name().contains(&only)),
        );
    }
    let fill = Row { kind: Operation::Put, size: 0, concurrency: 64, count: LISTED };
    bench.clone().sample(&fill, "listed", false).await?;
    let mut measured: Vec<Vec<[Sample; 2]>> = rows.iter().map(|_| Vec::new()).collect();
    // The first round opens connections and is not counted.
    for round in 0..=rounds {
        for (row, samples) in rows.iter().zip(&mut measured) {
            let name = format!("{}-{}-{round}", row.size, row.concurrency);
            let mut pair = [None, None];
            for sample in 0..2 {
                let side = (sample + round) % 2;
                pair[side] = Some(bench.clone().measure(row, &name, side == 1, &cluster).await?);
            }
            if let ([Some(floor), Some(cairn)], true) = (pair, round > 0) {
                samples.push([cairn, floor]);
            }
        }
        // Growing directories would slow down later rounds.
        chunks::remove_chunks(directory.path())?;
        bench.floor.remove_chunks()?;
    }
    for (row, samples) in rows.iter().zip(&measured) {
        print_row(&row.name(), samples);
    }
    cluster.print_peaks()
}

/// The numbers of data and parity fragments that the floor writes for a policy.
fn width(policy: &str) -> anyhow::Result<(usize, usize)> {
    Ok(match policy {
        "SINGLE" => (1, 0),
        "EC42" => (4, 2),
        "EC63" => (6, 3),
        other => anyhow::bail!("no floor is known for policy {other}"),
    })
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Operation {
    Put,
    Head,
    Get,
    Delete,
    List,
}

/// One row of the results: an operation, an object size and a concurrency.
#[derive(Clone, Copy)]
struct Row {
    kind: Operation,
    size: usize,
    concurrency: usize,
    count: usize,
}

impl Row {
    fn name(&self) -> String {
        let operation = match self.kind {
            Operation::Put => "PUT",
            Operation::Head => "HEAD",
            Operation::Get => "GET",
            Operation::Delete => "DELETE",
            Operation::List => return format!("LIST {PAGE}, {}", self.concurrency),
        };
        match self.size {
            0 => format!("{operation} empty, {}", self.concurrency),
            size => format!("{operation} {} KiB, {}", size >> 10, self.concurrency),
        }
    }

    /// The number of operations in one sample.
    fn operations(&self) -> usize {
        match self.kind {
            Operation::Head | Operation::Get => self.count * READS,
            _ => self.count,
        }
    }
}

struct Bench {
    client: Client,
    floor: Floor,
    policy: String,
    width: (usize, usize),
    /// The number of files that the floor has written.
    files: AtomicU64,
}

/// The cost of one sample.
#[derive(Clone, Copy)]
struct Sample {
    per_second: f64,
    /// CPU seconds per 1000 operations: of this process, the chunk server, and the metadata node.
    cpu: [f64; 3],
}

impl Sample {
    fn total(&self) -> f64 {
        self.cpu.iter().sum()
    }
}

impl Bench {
    async fn measure(
        self: Arc<Self>,
        row: &Row,
        name: &str,
        is_cairn: bool,
        cluster: &Cluster,
    ) -> anyhow::Result<Sample> {
        let floor = self.floor.pid();
        let cpu_times = || -> anyhow::Result<[f64; 3]> {
            let client = cpu_seconds(std::process::id())?;
            Ok(match is_cairn {
                true => {
                    [client, cpu_seconds(cluster.chunk_pid())?, cpu_seconds(cluster.meta_pid())?]
                }
                false => [client, cpu_seconds(floor)?, 0.0],
            })
        };
        let (before, started) = (cpu_times()?, Instant::now());
        self.sample(row, name, !is_cairn).await?;
        let (seconds, after) = (started.elapsed().as_secs_f64(), cpu_times()?);
        let thousands = row.operations() as f64 / 1000.0;
        let cpu = std::array::from_fn(|n| (after[n] - before[n]) / thousands);
        Ok(Sample { per_second: row.operations() as f64 / seconds, cpu })
    }

    /// Runs all operations of a sample, at the row's concurrency.
    async fn sample(self: Arc<Self>, row: &Row, name: &str, floor: bool) -> anyhow::Result<()> {
        let first = match row.kind {
            Operation::Put if floor => self.files.fetch_add(row.count as u64, Ordering::Relaxed),
            _ => self.files.load(Ordering::Relaxed).saturating_sub(row.count as u64),
        };
        let name: Arc<str> = name.into();
        let row = *row;
        stream::iter((0..row.operations()).map(anyhow::Ok))
            .try_for_each_concurrent(row.concurrency, |n| {
                let bench = self.clone();
                let name = name.clone();
                let work: BoxFuture<'static, _> = match floor {
                    true => Box::pin(bench.floor(row, first + (n % row.count) as u64)),
                    false => Box::pin(bench.run_on_cairn(row, name, n)),
                };
                async move { tokio::spawn(work).await? }
            })
            .await
    }

    async fn run_on_cairn(
        self: Arc<Self>,
        row: Row,
        name: Arc<str>,
        n: usize,
    ) -> anyhow::Result<()> {
        let container =
            if &*name == "listed" || row.kind == Operation::List { "listed" } else { "small" };
        let account: AccountName = "bench".parse()?;
        let container: ContainerName = container.parse()?;
        let object: ObjectName = format!("{name}/{:06}", n % row.count).parse()?;
        match row.kind {
            Operation::Put => {
                let data = Bytes::from(vec![n as u8; row.size]);
                let put = self.client.put_object(&account, &container, &object, data);
                let stored = put.policy(self.policy.parse()?).await?;
                ensure!(stored.dropped == 0, "chunks were lost: {:?}", stored.failures);
            }
            Operation::Head => {
                let info = self.client.show_object(&account, &container, &object).await?;
                ensure!(info.entry.size == row.size as u64, "HEAD returned the wrong size");
            }
            Operation::Get => {
                let mut download = self.client.get_object(&account, &container, &object).await?;
                let mut read = 0;
                while let Some(piece) = download.next().await {
                    read += piece?.len();
                }
                ensure!(read == row.size, "received {read} bytes, expected {}", row.size);
            }
            Operation::Delete => {
                self.client.delete_object(&account, &container, &object).await?;
            }
            Operation::List => {
                let marker = format!("listed/{:06}", n * PAGE % LISTED);
                let page = self.client.list_objects(&account, &container).marker(marker);
                let entries = page.limit(PAGE as u32).await?.items.len();
                ensure!(entries >= PAGE - 1, "a page has {entries} entries");
            }
        }
        Ok(())
    }

    async fn floor(self: Arc<Self>, row: Row, file: u64) -> anyhow::Result<()> {
        let (floor, request) = (&self.floor, [0; REQUEST_BYTES]);
        match row.kind {
            Operation::Put => floor.put(file, row.size, self.width).await?,
            Operation::Get => floor.get(file, row.size, self.width).await?,
            Operation::Head => {
                drop(floor.send_request(FloorCommand::Respond, 0, &request, RESPONSE_BYTES).await?)
            }
            Operation::List => {
                drop(floor.send_request(FloorCommand::Respond, 0, &request, PAGE_BYTES).await?)
            }
            Operation::Delete => drop(floor.send_request(FloorCommand::Log, 0, &request, 8).await?),
        }
        Ok(())
    }
}

fn print_row(name: &str, samples: &[[Sample; 2]]) {
    let median = |value: &dyn Fn(&[Sample; 2]) -> f64| median(samples, value);
    println!(
        "{name:16}{:9.0}{:9.0} | {:8.3}{:8.3}{:8.3}{:8.3}{:8.3}{:8.1}",
        median(&|pair| pair[0].per_second),
        median(&|pair| pair[1].per_second),
        median(&|pair| pair[0].total()),
        median(&|pair| pair[0].cpu[0]),
        median(&|pair| pair[0].cpu[1]),
        median(&|pair| pair[0].cpu[2]),
        median(&|pair| pair[1].total()),
        median(&|pair| pair[0].total() / pair[1].total()),
    );
}
