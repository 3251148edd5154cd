//! The walks of census and comparison, and the cost of requests beside passes.

use crate::{PATIENCE, Site, daemons::setting, measure::median, noise};
use anyhow::ensure;
use client::{Worker, WorkerChange};
use futures::{TryStreamExt, stream};
use std::time::{Duration, Instant};

pub async fn run() -> anyhow::Result<()> {
    let (objects, bytes) = (setting("UPKEEP_WALKED", 1_000_000)?, noise(100));
    let site = Site::start(1, "--default-policy SINGLE --small-bytes 0").await?;
    let cluster = site.client.cluster();
    site.put(0..objects, 128, |_| bytes.clone()).await?;
    cluster.count(PATIENCE).await?;
    for worker in [Worker::Census, Worker::Comparison] {
        let (before, began) = (site.cpu()?, Instant::now());
        let counted = if worker == Worker::Census {
            cluster.count(PATIENCE).await?.health().policies.iter().map(|it| it.metachunks).sum()
        } else {
            let asked = cluster
                .set_worker(worker, WorkerChange { run: true, ..Default::default() })
                .await?;
            loop {
                tokio::time::sleep(Duration::from_millis(250)).await;
                let survey = cluster.survey().await?;
                let pass = survey.worker(worker);
                if survey.settings.of(worker) == asked && !pass.requested {
                    break pass.last.unwrap_or_default().chunks;
                }
            }
        };
        ensure!(counted == objects as u64, "the {worker} saw {counted} chunks");
        let (seconds, [meta, server]) = (began.elapsed().as_secs_f64(), site.cpu()?);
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
    let (site, bytes) = (Site::start(9, "--default-policy EC63").await?, noise(256 << 10));
    let cluster = site.client.cluster();
    let (mut stored, mut ratios) = (0, Vec::new());
    for round in 0..setting("UPKEEP_ROUNDS", 5)? {
        let mut costs = [[0.0; 2]; 2];
        for turn in [round % 2, 1 - round % 2] {
            for worker in [Worker::Comparison, Worker::Scrub] {
                let pause_seconds = Some([3600, 0][turn]);
                cluster
                    .set_worker(worker, WorkerChange { pause_seconds, ..Default::default() })
                    .await?;
            }
            let cpu = || site.cpu().map(|[meta, servers]| meta + servers);
            let (numbers, start) = (stored..stored + OBJECTS, cpu()?);
            site.put(numbers.clone(), 16, |_| bytes.clone()).await?;
            let (between, site) = (cpu()?, &site);
            stream::iter(numbers.map(Ok))
                .try_for_each_concurrent(16, |it| async move { site.get(it).await.map(drop) })
                .await?;
            (costs[turn], stored) = ([between - start, cpu()? - between], stored + OBJECTS);
        }
        ratios.push([0, 1].map(|kind| costs[1][kind] / costs[0][kind]));
    }
    let [put, get] = [0, 1].map(|kind| median(&ratios, |it| it[kind]));
    println!(
        "CPU of the servers with workers, as a multiple of that without: PUT {put:.2}, GET {get:.2}"
    );
    Ok(())
}
