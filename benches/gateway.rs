//! Measures PUT and GET through the Swift gateway, through the client library alone, and their lower bound (the
//! *floor*).
//!
//! `cargo bench -p cairn --bench gateway`
//!
//! A metadata node, a chunk server with nine volumes and a gateway run as separate processes on one file system. Each
//! round measures these variants, in alternating order:
//!
//! - gateway: PUT or GET over HTTP, with one persistent connection per concurrent request;
//! - library: the same through the client library in this process. PUT computes an MD5, as the gateway must;
//! - plain: PUT through the library without an MD5. The difference is the cost of the MD5;
//! - floor: `gateway/hop.rs` plus the floor of the bench `small` (below 64 KiB) or `transfer`.
//!
//! The CPU time of the gateway's HTTP client is not counted. `above` is the gateway's process minus the library's.
//! `hop` is an HTTP server that only receives or sends bodies. The other columns cover all processes. Costs are per
//! 1000 requests below 64 KiB, otherwise per 10^9 bytes of data, and are medians of the rounds.
//!
//! Environment: `GATEWAY_ROUNDS` (3), `GATEWAY_SCALE` (100; percentage of the default number of requests),
//! `GATEWAY_ONLY` (rows to measure, such as `PUT 4 KiB`), `TMPDIR` (where the data is stored).
#![allow(clippy::print_stdout)]

mod chunks;
mod daemons;
#[path = "gateway/hop.rs"]
mod hop;
#[path = "transfer/floor.rs"]
mod large;
mod measure;
#[path = "small/floor.rs"]
mod small;

use anyhow::{Context, ensure};
use bytes::Bytes;
use client::{AccountName, Client, ContainerName, ObjectName};
use daemons::{Cluster, Daemon, cpu_seconds, peak_megabytes, setting};
use futures::{
    StreamExt,
    future::{BoxFuture, try_join_all},
};
use http::{Method, Request, Response, StatusCode};
use http_body_util::{BodyExt, Full};
use hyper::{body::Incoming, client::conn::http1::SendRequest};
use hyper_util::rt::TokioIo;
use measure::median;
use std::{
    path::{Path, PathBuf},
    process::{Command, Stdio},
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Instant,
};
use tokio::net::TcpStream;

const SIZES: [usize; 3] = [4 << 10, 1 << 20, 64 << 20];
const CONCURRENCY: [usize; 3] = [1, 8, 32];
const POLICY: &str = "EC42";
const WIDTH: (usize, usize) = (4, 2);
const ACCOUNT: &str = "bench";
const CONTAINER: &str = "bench";
/// From this object size on, costs are reported per byte instead of per request.
const LARGE: usize = 64 << 10;

fn main() -> anyhow::Result<()> {
    let runtime = tokio::runtime::Runtime::new()?;
    let mut arguments = std::env::args_os().skip(1);
    let mode = arguments.next().unwrap_or_default();
    let mut directory = || -> anyhow::Result<PathBuf> {
        Ok(arguments.next().context("the floor's server needs a directory")?.into())
    };
    if mode == hop::SERVER_MODE {
        runtime.block_on(hop::serve())
    } else if mode == small::SERVER_MODE {
        runtime.block_on(small::serve(directory()?))
    } else if mode == large::SERVER_MODE {
        runtime.block_on(large::serve(directory()?))
    } else {
        runtime.block_on(run())
    }
}

async fn run() -> anyhow::Result<()> {
    let rounds = setting("GATEWAY_ROUNDS", 3)?;
    let scale = setting("GATEWAY_SCALE", 100)?;
    let only = std::env::var("GATEWAY_ONLY").unwrap_or_default();
    ensure!(rounds > 0 && scale > 0, "there is nothing to measure");
    let directory = tempfile::tempdir()?;
    let bench = Bench::start(directory.path()).await?;

    println!("Medians of {rounds} rounds, policy {POLICY}; CPU seconds.\n");
    println!(
        "{:15}{:>8}{:>9}{:>9} | {:>5}{:>8}{:>8}{:>7}{:>7}{:>9}{:>7}{:>7}{:>7}{:>7}{:>7}",
        "",
        "MB/s",
        "library",
        "per 1000",
        "per",
        "whole",
        "gateway",
        "chunk",
        "meta",
        "library",
        "MD5",
        "above",
        "hop",
        "floor",
        "ratio"
    );
    for size in SIZES {
        for concurrency in CONCURRENCY {
            let rows = [Operation::Put, Operation::Get].map(|operation| Row {
                operation,
                size,
                concurrency,
                scale,
            });
            if rows.iter().any(|row| row.name().contains(&only)) {
                bench.clone().measure(rows, rounds, &only).await?;
            }
        }
    }
    bench.cluster.print_peaks()?;
    println!("Gateway: {:.0} MB.", peak_megabytes(bench.gateway.pid())?);
    Ok(())
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Operation {
    Put,
    Get,
}

/// The path that an operation takes. The module comment describes each variant.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Variant {
    Gateway,
    Library,
    Plain,
    Hop,
    Floor,
}

const VARIANTS: [Variant; 5] =
    [Variant::Gateway, Variant::Library, Variant::Plain, Variant::Hop, Variant::Floor];

/// One row of the results: an operation, an object size and a concurrency.
#[derive(Clone, Copy)]
struct Row {
    operation: Operation,
    size: usize,
    concurrency: usize,
    scale: usize,
}

impl Row {
    fn name(&self) -> String {
        let operation = if self.operation == Operation::Put { "PUT" } else { "GET" };
        match self.size {
            size if size < 1 << 20 => {
                format!("{operation} {} KiB, {}", size >> 10, self.concurrency)
            }
            size => format!("{operation} {} MiB, {}", size >> 20, self.concurrency),
        }
    }

    /// The number of objects in one sample.
    fn objects(&self) -> usize {
        let max_count = match self.size {
            size if size < LARGE => 2000,
            size => (2 << 30) / size,
        };
        // Sequential requests take longer, so send fewer.
        let count = if self.concurrency == 1 { max_count / 4 } else { max_count };
        (count * self.scale / 100).max(self.concurrency)
    }

    /// The number of requests in one sample. Small objects are read several times, because reads are fast.
    fn requests(&self) -> usize {
        match (self.operation, self.size < LARGE) {
            (Operation::Get, true) => self.objects() * 4,
            _ => self.objects(),
        }
    }
}

/// The cost of one sample. `cpu` has the CPU seconds of the client or HTTP server, the chunk server, and the metadata
/// node.
#[derive(Clone, Copy, Default)]
struct Sample {
    seconds: f64,
    cpu: [f64; 3],
}

impl Sample {
    fn total(&self) -> f64 {
        self.cpu.iter().sum()
    }
}

struct Bench {
    cluster: Cluster,
    client: Client,
    gateway: Daemon,
    hop: Daemon,
    small: small::Floor,
    large: large::Floor,
    directory: PathBuf,
    /// The gateway's address, and a token for it.
    address: String,
    token: String,
    content: Bytes,
}

impl Bench {
    async fn start(directory: &Path) -> anyhow::Result<Arc<Self>> {
        let cluster = Cluster::start(directory)?;
        let client = cluster.client().await?;
        let (user, key) = ("bench:bench".parse()?, "a key of this bench alone".parse()?);
        client.users().create(&user, client::Role::Admin, &key).await?;
        client
            .create_container(&ACCOUNT.parse()?, &CONTAINER.parse()?)
            .policy(POLICY.parse()?)
            .await?;
        let gateway = start_gateway(&cluster, directory)?;
        let first_line: serde_json::Value = serde_json::from_str(&gateway.first_line)?;
        let url = first_line["swift"].as_str().context("the gateway did not print its address")?;
        let address = url.trim_start_matches("http://").to_owned();
        let login = Request::builder()
            .uri("/auth/v1.0")
            .header("x-auth-user", "bench:bench")
            .header("x-auth-key", key.reveal());
        let response =
            Connection::open(&address).await?.send_request(login.body(Full::default())?).await?;
        let token =
            response.headers().get("x-auth-token").context("the login returned no token")?;
        Ok(Arc::new(Self {
            token: token.to_str()?.to_owned(),
            address,
            gateway,
            client,
            cluster,
            hop: hop::start()?,
            small: small::Floor::start(&directory.join("small"))?,
            large: large::Floor::start(&directory.join("large"))?,
            directory: directory.to_owned(),
            content: large::random_bytes(SIZES[SIZES.len() - 1]),
        }))
    }

    async fn measure(
        self: Arc<Self>,
        rows: [Row; 2],
        rounds: usize,
        only: &str,
    ) -> anyhow::Result<()> {
        let mut measured = rows.map(|_| Vec::new());
        // The first round opens connections and is not counted.
        for round in 0..=rounds {
            for (row, measured) in rows.iter().zip(&mut measured) {
                let mut samples = [Sample::default(); VARIANTS.len()];
                for sample in 0..VARIANTS.len() {
                    let at = if round % 2 == 0 { sample } else { VARIANTS.len() - 1 - sample };
                    samples[at] = self.clone().sample(*row, VARIANTS[at], round).await?;
                }
                if round > 0 {
                    measured.push(samples);
                }
            }
            // Growing directories would slow down later rounds.
            chunks::remove_chunks(&self.directory)?;
            self.small.remove_chunks()?;
            if rows[0].size >= LARGE {
                let names: Vec<String> = (0..rows[0].objects()).map(|n| n.to_string()).collect();
                self.large.remove_chunks(&names, WIDTH.0 + WIDTH.1)?;
            }
        }
        for (row, measured) in rows.iter().zip(&measured) {
            if row.name().contains(only) {
                print_row(row, measured);
            }
        }
        Ok(())
    }

    async fn sample(
        self: Arc<Self>,
        row: Row,
        variant: Variant,
        round: usize,
    ) -> anyhow::Result<Sample> {
        // Reads compute no MD5, so this variant does not apply.
        if variant == Variant::Plain && row.operation == Operation::Get {
            return Ok(Sample::default());
        }
        let (chunk, meta) = (Some(self.cluster.chunk_pid()), Some(self.cluster.meta_pid()));
        let own_pid = Some(std::process::id());
        let processes = match variant {
            Variant::Gateway => [Some(self.gateway.pid()), chunk, meta],
            Variant::Library | Variant::Plain => [own_pid, chunk, meta],
            Variant::Hop => [Some(self.hop.pid()), None, None],
            Variant::Floor if row.size < LARGE => [own_pid, Some(self.small.pid()), None],
            Variant::Floor => [own_pid, self.large.pid(), None],
        };
        let cpu_times = || -> anyhow::Result<Vec<f64>> {
            processes.iter().map(|pid| pid.map_or(Ok(0.0), cpu_seconds)).collect()
        };
        let (before, started, next) = (cpu_times()?, Instant::now(), Arc::new(AtomicUsize::new(0)));
        let worker = |_| tokio::spawn(self.clone().work(row, variant, round, next.clone()));
        for result in try_join_all((0..row.concurrency).map(worker)).await? {
            result?;
        }
        let (seconds, after) = (started.elapsed().as_secs_f64(), cpu_times()?);
        Ok(Sample { seconds, cpu: std::array::from_fn(|n| after[n] - before[n]) })
    }

    /// Sends requests sequentially until the sample has none left.
    async fn work(
        self: Arc<Self>,
        row: Row,
        variant: Variant,
        round: usize,
        next: Arc<AtomicUsize>,
    ) -> anyhow::Result<()> {
        let mut connection = match variant {
            Variant::Gateway => Some(Connection::open(&self.address).await?),
            Variant::Hop => Some(Connection::open(self.hop.first_line.trim()).await?),
            _ => None,
        };
        loop {
            let n = next.fetch_add(1, Ordering::Relaxed);
            if n >= row.requests() {
                return Ok(());
            }
            let n = n % row.objects();
            let data = self.content.slice(..row.size);
            let name = format!("{}-{}-{round}/{n:06}", row.size, row.concurrency);
            let file = (round * SIZES.len() * 100_000 + n) as u64;
            let work: BoxFuture<'_, anyhow::Result<()>> =
                match (variant, row.operation, &mut connection) {
                    (Variant::Library | Variant::Plain, ..) => {
                        Box::pin(self.library(row, variant, &name, data))
                    }
                    (Variant::Floor, Operation::Put, _) if row.size < LARGE => {
                        Box::pin(self.small.put(file, row.size, WIDTH))
                    }
                    (Variant::Floor, Operation::Get, _) if row.size < LARGE => {
                        Box::pin(self.small.get(file, row.size, WIDTH))
                    }
                    (Variant::Floor, Operation::Put, _) => {
                        Box::pin(self.large.object(&n.to_string(), WIDTH.0, WIDTH.1, data).put())
                    }
                    (Variant::Floor, Operation::Get, _) => {
                        Box::pin(self.large.object(&n.to_string(), WIDTH.0, WIDTH.1, data).get())
                    }
                    (_, _, Some(connection)) => {
                        Box::pin(self.http(row, variant, &name, data, connection))
                    }
                    (_, _, None) => anyhow::bail!("there is no connection"),
                };
            work.await.with_context(|| row.name())?;
        }
    }

    async fn http(
        &self,
        row: Row,
        variant: Variant,
        name: &str,
        data: Bytes,
        connection: &mut Connection,
    ) -> anyhow::Result<()> {
        let path = match variant {
            Variant::Hop => format!("/{}", row.size),
            _ => format!("/v1/AUTH_{ACCOUNT}/{CONTAINER}/gateway/{name}"),
        };
        let request = Request::builder().uri(path).header("x-auth-token", &self.token);
        let (request, expected) = match row.operation {
            Operation::Put => (request.method(Method::PUT).body(Full::new(data))?, 0),
            Operation::Get => (request.body(Full::default())?, row.size),
        };
        let response = connection.send_request(request).await?;
        let (status, mut body) = (response.status(), response.into_body());
        let mut read = 0;
        while let Some(frame) = body.frame().await.transpose()? {
            read += frame.data_ref().map_or(0, Bytes::len);
        }
        ensure!(
            [StatusCode::OK, StatusCode::CREATED].contains(&status),
            "unexpected status {status}"
        );
        ensure!(read == expected, "received {read} bytes, expected {expected}");
        Ok(())
    }

    async fn library(
        &self,
        row: Row,
        variant: Variant,
        name: &str,
        data: Bytes,
    ) -> anyhow::Result<()> {
        let account: AccountName = ACCOUNT.parse()?;
        let container: ContainerName = CONTAINER.parse()?;
        let object: ObjectName = format!("library/{name}").parse()?;
        if row.operation == Operation::Put {
            let put = self.client.put_object(&account, &container, &object, data);
            let stored = put.md5(variant == Variant::Library).await?;
            ensure!(stored.dropped == 0, "chunks were lost: {:?}", stored.failures);
            return Ok(());
        }
        let mut download = self.client.get_object(&account, &container, &object).await?;
        let mut read = 0;
        while let Some(piece) = download.next().await {
            read += piece?.len();
        }
        ensure!(read == row.size, "received {read} bytes, expected {}", row.size);
        Ok(())
    }
}

/// Starts a gateway at its default log level.
fn start_gateway(cluster: &Cluster, directory: &Path) -> anyhow::Result<Daemon> {
    let mut command = Command::new(daemons::program());
    command.args(["gateway", "--listen", "127.0.0.1:0", "--cdn-listen", "none", "--json"]);
    command.args(["--s3-listen", "127.0.0.1:0"]);
    command.args(["--admin-listen", "127.0.0.1:0", "--meta", &cluster.meta_address]);
    command.arg("--secret").arg(directory.join("secret"));
    Daemon::start(command.stderr(Stdio::null()))
}

/// A persistent HTTP connection.
struct Connection {
    sender: SendRequest<Full<Bytes>>,
    host: String,
}

impl Connection {
    async fn open(address: &str) -> anyhow::Result<Self> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        let handshake = hyper::client::conn::http1::handshake(TokioIo::new(stream));
        let (sender, connection) = handshake.await?;
        tokio::spawn(connection);
        Ok(Self { sender, host: address.to_owned() })
    }

    async fn send_request(
        &mut self,
        mut request: Request<Full<Bytes>>,
    ) -> anyhow::Result<Response<Incoming>> {
        request.headers_mut().insert(http::header::HOST, self.host.parse()?);
        self.sender.ready().await?;
        Ok(self.sender.send_request(request).await?)
    }
}

fn print_row(row: &Row, measured: &[[Sample; VARIANTS.len()]]) {
    let median = |value: &dyn Fn(&[Sample; VARIANTS.len()]) -> f64| median(measured, value);
    let requests = row.requests() as f64;
    let (thousands, gigabytes) = (requests / 1e3, requests * row.size as f64 / 1e9);
    let (unit, per) = if row.size < LARGE { ("1000", thousands) } else { ("GB", gigabytes) };
    let md5 = |samples: &[Sample; VARIANTS.len()]| match row.operation {
        Operation::Put => samples[1].cpu[0] - samples[2].cpu[0],
        Operation::Get => 0.0,
    };
    let floor = |samples: &[Sample; VARIANTS.len()]| samples[3].total() + samples[4].total();
    println!(
        "{:15}{:8.1}{:9.1}{:9.3} | {unit:>5}{:8.3}{:8.3}{:7.3}{:7.3}{:9.3}{:7.3}{:7.3}{:7.3}{:7.3}{:7.2}",
        row.name(),
        median(&|round| gigabytes * 1e3 / round[0].seconds),
        median(&|round| gigabytes * 1e3 / round[1].seconds),
        median(&|round| round[0].total() / thousands),
        median(&|round| round[0].total() / per),
        median(&|round| round[0].cpu[0] / per),
        median(&|round| round[0].cpu[1] / per),
        median(&|round| round[0].cpu[2] / per),
        median(&|round| round[1].total() / per),
        median(&|round| md5(round) / per),
        median(&|round| (round[0].cpu[0] - round[1].cpu[0]) / per),
        median(&|round| round[3].total() / per),
        median(&|round| floor(round) / per),
        median(&|round| (round[0].total() - md5(round)) / floor(round)),
    );
}
