//! Measures the rebuild of a destroyed volume against its lower bound.

use crate::{
    BenchCluster, CENSUS_TIMEOUT,
    daemons::{cpu_seconds, setting},
    floor,
    measure::median,
    random_bytes,
};
use anyhow::{Context, ensure};
use client::types::ChunkName;
use operator::{ClientExt, Verdict};
use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

const LARGEST: usize = 16 << 20;

/// Object sizes from 4 KiB to 16 MiB. Each doubling of the size has 0.7 times as many objects.
fn size_of(number: usize) -> usize {
    let quantile = (number as f64 * 0.618_033_988_75).fract();
    let doublings = (1.0 - quantile * (1.0 - 0.7f64.powi(12))).ln() / 0.7f64.ln();
    (4096.0 * doublings.exp2()) as usize
}

fn chunks(volume: &Path) -> anyhow::Result<Vec<(ChunkName, PathBuf)>> {
    let mut chunks = Vec::new();
    for directory in std::fs::read_dir(volume.join("chunks"))? {
        for file in std::fs::read_dir(directory?.path())? {
            let file = file?;
            chunks.push((file.file_name().to_string_lossy().parse()?, file.path()));
        }
    }
    Ok(chunks)
}

/// For each volume: the bytes that its server has read from files, and the total size of its chunks.
fn volume_io(bench_cluster: &BenchCluster) -> anyhow::Result<Vec<[f64; 2]>> {
    let mut work = Vec::new();
    for (volume, server) in &bench_cluster.servers {
        let io = std::fs::read_to_string(format!("/proc/{}/io", server.pid()))?;
        let read = io
            .split_whitespace()
            .nth(1)
            .context("/proc/PID/io has no count of bytes read")?
            .parse()?;
        let sizes =
            chunks(volume)?.into_iter().filter_map(|(_, file)| Some(file.metadata().ok()?.len()));
        work.push([read, sizes.sum::<u64>() as f64]);
    }
    Ok(work)
}

pub async fn run() -> anyhow::Result<()> {
    let (objects, bytes) = (setting("UPKEEP_MIXED", 20_000)?, random_bytes(LARGEST));
    let smallest = setting("UPKEEP_SMALLEST", 0)?.min(LARGEST);
    let size_of = |number| size_of(number).max(smallest);
    let mut bench_cluster = BenchCluster::start(
        12,
        "--default-policy EC63 --volume-grace 1s --pack-after 2s --pack-grace 0",
    )
    .await?;
    let cluster = bench_cluster.client.cluster();
    bench_cluster.put(0..objects, 16, |number| bytes.slice(..size_of(number))).await?;
    while cluster.count(CENSUS_TIMEOUT).await?.health().waiting > 0 {
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    let (volume, server) = bench_cluster.servers.remove(0);
    let mut files_by_metachunk = BTreeMap::<_, Vec<_>>::new();
    for (name, file) in
        bench_cluster.servers.iter().flat_map(|(volume, _)| chunks(volume)).flatten()
    {
        files_by_metachunk.entry((name.blob, name.metachunk)).or_default().push(file);
    }
    let lost = chunks(&volume)?;
    let sources: Vec<_> = lost
        .iter()
        .filter_map(|(chunk, _)| files_by_metachunk.remove(&(chunk.blob, chunk.metachunk)))
        .collect();
    // The floor and the cluster choose different sources, and both must find them in the page cache.
    sources.iter().flatten().try_for_each(|file| std::fs::read(file).map(drop))?;
    // Nothing is deleted before the end: ext4 may step over every recently freed inode when it creates a file.
    let floor = |round: &str| {
        let scratch = volume.with_extension(round);
        std::fs::create_dir(&scratch)?;
        let before = cpu_seconds(std::process::id())?;
        floor::rebuild(&sources, &scratch)?;
        anyhow::Ok(cpu_seconds(std::process::id())? - before)
    };
    let mut floors = vec![floor("floor1")?, floor("floor2")?];

    let before = volume_io(&bench_cluster)?;
    drop(server);
    let pause = || tokio::time::sleep(Duration::from_millis(500));
    let (mut cpu, mut started, mut reads) = (bench_cluster.cpu()?, Instant::now(), 0);
    while !cluster
        .status()
        .await?
        .iter()
        .flat_map(|node| &node.status)
        .flat_map(|status| &status.replicas)
        .any(|replica| !replica.searches.is_empty())
    {
        (cpu, started) = (bench_cluster.cpu()?, Instant::now());
        pause().await;
    }
    while !matches!(cluster.survey().await?.health().verdict, Verdict::Whole { survives: 3 }) {
        reads += 1;
        let number = reads * 7919 % objects;
        ensure!(
            bench_cluster.get(number).await? == bytes.slice(..size_of(number)),
            "object {number} differs"
        );
        pause().await;
    }
    let (seconds, [meta, servers]) = (started.elapsed().as_secs_f64(), bench_cluster.cpu()?);
    let (meta, servers, after) = (meta - cpu[0], servers - cpu[1], volume_io(&bench_cluster)?);
    floors.push(floor("floor3")?);

    let shares = [0, 1]
        .map(|kind| after.iter().zip(&before).map(|(a, b)| a[kind] - b[kind]).collect::<Vec<_>>());
    let gigabytes = shares[1].iter().sum::<f64>() / 1e9;
    let (cost, floor) =
        ((meta + servers) / gigabytes, median(&floors, |seconds| *seconds) / gigabytes);
    println!(
        "rebuild: {} chunks, {:.0} MB in {seconds:.1} s: {:.0} MB/s, {:.0} objects/s; {reads} reads meanwhile\n\
         CPU seconds per GB: {cost:.1} ({:.1} of the metadata node), floor {floor:.1}: {:.2} times",
        lost.len(),
        gigabytes * 1e3,
        gigabytes * 1e3 / seconds,
        objects as f64 * 9.0 / 12.0 / seconds,
        meta / gigabytes,
        cost / floor,
    );
    for (kind, shares) in ["read", "written"].into_iter().zip(shares) {
        let mean = shares.iter().sum::<f64>() / shares.len() as f64;
        let percent = |pick: fn(f64, f64) -> f64| {
            100.0 * (shares.iter().copied().fold(mean, pick) / mean - 1.0)
        };
        println!(
            "bytes {kind} by each volume: {:+.0} to {:+.0} % of the mean",
            percent(f64::min),
            percent(f64::max)
        );
    }
    Ok(())
}
