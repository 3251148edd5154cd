//! Measures a census and a reconciliation pass, and how background passes affect the cost of requests.

use crate::{BenchCluster, CENSUS_TIMEOUT, daemons::setting, measure::median, random_bytes};
use anyhow::ensure;
use client::admin::{Worker, WorkerChange};
use futures::{TryStreamExt, stream};
use operator::ClientExt;
use std::time::{Duration, Instant};

pub async fn run() -> anyhow::Result<()> {
    let (objects, bytes) = (setting("UPKEEP_WALKED", 1_000_000)?, random_bytes(100));
    let bench_cluster = BenchCluster::start(1, "--default-policy SINGLE --small-bytes 0").await?;
    let cluster = bench_cluster.client.cluster();
    bench_cluster.put(0..objects, 128, |_| bytes.clone()).await?;
    cluster.count(CENSUS_TIMEOUT).await?;
    for worker in [Worker::Census, Worker::Comparison] {
        let (before, started) = (bench_cluster.cpu()?, Instant::now());
        let counted = if worker == Worker::Census {
            cluster
                .count(CENSUS_TIMEOUT)
                .await?
                .health()
                .policies
                .iter()
                .map(|policy| policy.metachunks)
                .sum()
        } else {
            let settings = cluster
                .set_worker(worker, WorkerChange { run: true, ..Default::default() })
                .await?;
            loop {
                tokio::time::sleep(Duration::from_millis(250)).await;
                let survey = cluster.survey().await?;
                let pass = survey.worker(worker);
                if survey.settings.of(worker) == settings && !pass.requested {
                    break pass.last.unwrap_or_default().chunks;
                }
            }
        };
        ensure!(counted == objects as u64, "the {worker} saw {counted} chunks");
        let (seconds, [meta, server]) = (started.elapsed().as_secs_f64(), bench_cluster.cpu()?);
        println!(
            "{worker} of {objects} objects: {seconds:.1} s; CPU seconds: metadata node {:.1}, chunk server {:.1}",
            meta - before[0],
            server - before[1]
        );
    }
    Ok(())
}

pub async fn pace() -> anyhow::Result<()> {
    const OBJECTS: usize = 1000;
    let (bench_cluster, bytes) =
        (BenchCluster::start(9, "--default-policy EC63").await?, random_bytes(256 << 10));
    let cluster = bench_cluster.client.cluster();
    let (mut stored, mut ratios) = (0, Vec::new());
    for round in 0..setting("UPKEEP_ROUNDS", 5)? {
        let mut costs = [[0.0; 2]; 2];
        for sample in [round % 2, 1 - round % 2] {
            for worker in [Worker::Comparison, Worker::Scrub] {
                let pause_seconds = Some([3600, 0][sample]);
                cluster
                    .set_worker(worker, WorkerChange { pause_seconds, ..Default::default() })
                    .await?;
            }
            let cpu = || bench_cluster.cpu().map(|[meta, servers]| meta + servers);
            let (numbers, start) = (stored..stored + OBJECTS, cpu()?);
            bench_cluster.put(numbers.clone(), 16, |_| bytes.clone()).await?;
            let (between, bench_cluster) = (cpu()?, &bench_cluster);
            stream::iter(numbers.map(Ok))
                .try_for_each_concurrent(16, |number| async move {
                    bench_cluster.get(number).await.map(drop)
                })
                .await?;
            (costs[sample], stored) = ([between - start, cpu()? - between], stored + OBJECTS);
        }
        ratios.push([0, 1].map(|kind| costs[1][kind] / costs[0][kind]));
    }
    let [put, get] = [0, 1].map(|kind| median(&ratios, |ratio| ratio[kind]));
    println!(
        "CPU of the servers with workers, as a multiple of that without: PUT {put:.2}, GET {get:.2}"
    );
    Ok(())
}
