//! Measures PUT and GET of large objects, and their lower bound (the *floor*).
//!
//! `cargo bench -p cairn --bench transfer`
//!
//! A metadata node and a chunk server with nine volumes run as separate processes on one file system; this process is
//! the client. The floor does only the unavoidable work: see `floor`. Each round measures both, in alternating order.
//! Rates drift with the machine's load, so a ratio is the median of the rounds' ratios. CPU time covers all processes,
//! per 10^9 bytes of data.
//!
//! The `MD5` rows compare PUTs that also compute an MD5 with PUTs that do not.
//!
//! Environment: `TRANSFER_MIB` (256; the object size for a single stream; several streams total twice as much),
//! `TRANSFER_ROUNDS` (3), `TRANSFER_ONLY` (rows to measure, such as `GET EC63`), `TMPDIR` (where chunks are stored).
#![allow(clippy::print_stdout)]

mod chunks;
mod daemons;
#[path = "transfer/floor.rs"]
mod floor;
mod measure;

use anyhow::{Context, ensure};
use bytes::Bytes;
use client::{AccountName, Client, ContainerName, ObjectName};
use daemons::{Cluster, cpu_seconds, setting};
use floor::{Floor, random_bytes};
use futures::{StreamExt, future::try_join_all};
use measure::median;
use std::{path::PathBuf, time::Instant};

const POLICIES: [(&str, usize, usize); 2] = [("EC42", 4, 2), ("EC63", 6, 3)];
const STREAMS: [usize; 3] = [1, 8, 32];
/// Object sizes are multiples of this, so that they fill whole stripes under both policies.
const WHOLE_STRIPES: usize = 12 * floor::BLOCK;

/// The operation to measure.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Operation {
    Put,
    Get,
    /// A PUT that computes an MD5.
    Md5,
}

impl Operation {
    const ALL: [Self; 3] = [Self::Put, Self::Get, Self::Md5];
}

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
    let rounds: usize = setting("TRANSFER_ROUNDS", 3)?;
    let mib: usize = setting("TRANSFER_MIB", 256)?;
    let only = std::env::var("TRANSFER_ONLY").unwrap_or_default();
    ensure!(rounds > 0 && mib >= 4, "there is nothing to measure");
    let payload = random_bytes(mib << 20);
    let directory = tempfile::tempdir()?;
    let cluster = Cluster::start(directory.path())?;
    let floor = Floor::start(&directory.path().join("floor"))?;
    let bench = Bench {
        client: cluster.client().await?,
        cluster,
        floor,
        directory: directory.path().into(),
    };

    println!("Medians of {rounds} rounds; MB and GB are 10^6 and 10^9 bytes of object data.\n");
    println!(
        "{:22}{:>7}{:>7}{:>7} | {:>7}{:>8}{:>7}{:>7}{:>7}{:>8}{:>8}{:>7}",
        "",
        "MB/s",
        "floor",
        "ratio",
        "CPU s/GB",
        "client",
        "chunk",
        "meta",
        "floor",
        "sender",
        "server",
        "ratio"
    );
    for (policy, data, parity) in POLICIES {
        for streams in STREAMS {
            let row = Row { policy, data, parity, streams };
            let mut selected = Operation::ALL.to_vec();
            selected.retain(|operation| row.name(*operation).contains(&only));
            if !selected.is_empty() {
                bench.row(&row, &payload, rounds, &selected).await?;
            }
        }
    }
    bench.cluster.print_peaks()
}

/// One row of the results: a policy and a number of streams.
struct Row {
    policy: &'static str,
    data: usize,
    parity: usize,
    streams: usize,
}

impl Row {
    fn name(&self, operation: Operation) -> String {
        let operation = match operation {
            Operation::Put => "PUT",
            Operation::Get => "GET",
            Operation::Md5 => "MD5",
        };
        format!("{operation} {} {}", self.policy, self.streams)
    }

    /// The data of this row's objects: different slices of `payload`.
    fn payloads(&self, payload: &Bytes) -> Vec<Bytes> {
        let bytes = payload.len().min(payload.len() * 2 / self.streams);
        let bytes = (bytes / WHOLE_STRIPES).max(1) * WHOLE_STRIPES;
        let max_offset = payload.len().saturating_sub(bytes);
        let start = |n: usize| max_offset * n / self.streams;
        (0..self.streams).map(|n| payload.slice(start(n)..start(n) + bytes)).collect()
    }
}

struct Bench {
    client: Client,
    cluster: Cluster,
    floor: Floor,
    directory: PathBuf,
}

/// The cost of one sample.
#[derive(Clone, Copy)]
struct Sample {
    megabytes_per_second: f64,
    /// CPU seconds per GB: of this process, the chunk server (or the floor's server), and the metadata node.
    cpu: [f64; 3],
}

impl Sample {
    fn total(&self) -> f64 {
        self.cpu.iter().sum()
    }
}

impl Bench {
    async fn row(
        &self,
        row: &Row,
        payload: &Bytes,
        rounds: usize,
        selected: &[Operation],
    ) -> anyhow::Result<()> {
        let payloads = row.payloads(payload);
        let mut samples: [Vec<[Sample; 2]>; 3] = Default::default();
        for round in 0..=rounds {
            let name = |n: usize| format!("{}-{}-{round}-{n}", row.policy, row.streams);
            let names: Vec<String> = (0..row.streams).map(name).collect();
            for (operation, samples) in Operation::ALL.into_iter().zip(&mut samples) {
                // GET needs the objects, so PUT runs even if it was not selected.
                if operation != Operation::Put && !selected.contains(&operation) {
                    continue;
                }
                let [mut cairn_sample, mut baseline_sample] = [None, None];
                for sample in 0..2 {
                    if (sample + round) % 2 == 0 {
                        cairn_sample =
                            Some(self.sample_cairn(row, operation, &names, &payloads).await?);
                    } else {
                        baseline_sample = Some(match operation {
                            Operation::Md5 => {
                                self.sample_cairn(row, Operation::Put, &names, &payloads).await?
                            }
                            _ => self.sample_floor(row, operation, &names, &payloads).await?,
                        });
                    }
                }
                // The first round opens connections and files, and is not counted.
                if let (Some(cairn_sample), Some(baseline_sample), true) =
                    (cairn_sample, baseline_sample, round > 0)
                {
                    samples.push([cairn_sample, baseline_sample]);
                }
            }
            if round == 0 {
                self.verify(&names, &payloads).await?;
            }
            // Let both sides reuse page cache memory, because fresh pages cost more.
            chunks::remove_chunks(&self.directory)?;
            self.floor.remove_chunks(&names, row.data + row.parity)?;
        }
        for (operation, samples) in Operation::ALL.into_iter().zip(&samples) {
            if selected.contains(&operation) {
                print_row(&row.name(operation), samples);
            }
        }
        Ok(())
    }

    /// Stores or reads all objects concurrently through the client library.
    async fn sample_cairn(
        &self,
        row: &Row,
        operation: Operation,
        names: &[String],
        payloads: &[Bytes],
    ) -> anyhow::Result<Sample> {
        let servers = [Some(self.cluster.chunk_pid()), Some(self.cluster.meta_pid())];
        measure(payloads, servers, async {
            let objects = names.iter().zip(payloads);
            if operation == Operation::Get {
                let get = |(name, payload): (&String, &Bytes)| self.get(name, payload.len());
                try_join_all(objects.map(get).map(task)).await?;
            } else {
                let md5 = operation == Operation::Md5;
                let put =
                    |(name, payload): (&String, &Bytes)| self.put(row, name, payload.clone(), md5);
                try_join_all(objects.map(put).map(task)).await?;
            }
            Ok(())
        })
        .await
    }

    async fn sample_floor(
        &self,
        row: &Row,
        operation: Operation,
        names: &[String],
        payloads: &[Bytes],
    ) -> anyhow::Result<Sample> {
        let pid = self.floor.pid();
        measure(payloads, [pid, None], async {
            let stream = |(name, payload): (&String, &Bytes)| {
                let object = self.floor.object(name, row.data, row.parity, payload.clone());
                async move {
                    match operation {
                        Operation::Get => object.get().await,
                        _ => object.put().await,
                    }
                }
            };
            try_join_all(names.iter().zip(payloads).map(stream).map(task)).await?;
            Ok(())
        })
        .await
    }

    fn put(
        &self,
        row: &Row,
        name: &str,
        payload: Bytes,
        md5: bool,
    ) -> impl Future<Output = anyhow::Result<()>> + Send + use<> {
        let (client, name, policy) = (self.client.clone(), name.to_owned(), row.policy);
        async move {
            let (account, container, object) = object_names(&name)?;
            let put = client.put_object(&account, &container, &object, payload);
            let stored = put.policy(policy.parse()?).md5(md5).await?;
            ensure!(stored.dropped == 0, "chunks were lost: {:?}", stored.failures);
            Ok(())
        }
    }

    fn get(
        &self,
        name: &str,
        bytes: usize,
    ) -> impl Future<Output = anyhow::Result<()>> + Send + use<> {
        let (client, name) = (self.client.clone(), name.to_owned());
        async move {
            let (account, container, object) = object_names(&name)?;
            let mut download = client.get_object(&account, &container, &object).await?;
            let mut read = 0;
            while let Some(piece) = download.next().await {
                read += piece?.len();
            }
            ensure!(read == bytes, "received {read} bytes, expected {bytes}");
            Ok(())
        }
    }

    async fn verify(&self, names: &[String], payloads: &[Bytes]) -> anyhow::Result<()> {
        for (name, payload) in names.iter().zip(payloads) {
            let (account, container, object) = object_names(name)?;
            let fetched = self.client.get_object(&account, &container, &object).await?;
            ensure!(fetched.bytes().await? == payload, "{name} differs from the data stored");
        }
        Ok(())
    }
}

fn object_names(name: &str) -> anyhow::Result<(AccountName, ContainerName, ObjectName)> {
    Ok(("bench".parse()?, "transfer".parse()?, name.parse()?))
}

async fn task(
    work: impl Future<Output = anyhow::Result<()>> + Send + 'static,
) -> anyhow::Result<()> {
    tokio::spawn(work).await?
}

/// Runs one sample, and measures this process and the servers.
async fn measure(
    payloads: &[Bytes],
    servers: [Option<u32>; 2],
    work: impl Future<Output = anyhow::Result<()>>,
) -> anyhow::Result<Sample> {
    let processes = [Some(std::process::id()), servers[0], servers[1]];
    let cpu_times = || -> anyhow::Result<Vec<f64>> {
        processes.iter().map(|pid| pid.map_or(Ok(0.0), cpu_seconds)).collect()
    };
    let (before, started) = (cpu_times()?, Instant::now());
    work.await?;
    let (seconds, after) = (started.elapsed().as_secs_f64(), cpu_times()?);
    let bytes = payloads.iter().map(Bytes::len).sum::<usize>() as f64;
    let cpu = |n: usize| (after[n] - before[n]) / (bytes / 1e9);
    Ok(Sample { megabytes_per_second: bytes / 1e6 / seconds, cpu: [cpu(0), cpu(1), cpu(2)] })
}

fn print_row(name: &str, samples: &[[Sample; 2]]) {
    let median = |value: &dyn Fn(&[Sample; 2]) -> f64| median(samples, value);
    let rate = |which: usize| median(&|pair| pair[which].megabytes_per_second);
    let total = |which: usize| median(&|pair| pair[which].total());
    let part = |which: usize, process: usize| median(&|pair| pair[which].cpu[process]);
    println!(
        "{name:22}{:7.0}{:7.0}{:7.2} | {:8.2}{:8.2}{:7.2}{:7.2}{:7.2}{:8.2}{:8.2}{:7.2}",
        rate(0),
        rate(1),
        median(&|pair| pair[0].megabytes_per_second / pair[1].megabytes_per_second),
        total(0),
        part(0, 0),
        part(0, 1),
        part(0, 2),
        total(1),
        part(1, 0),
        part(1, 1),
        median(&|pair| pair[0].total() / pair[1].total()),
    );
}
