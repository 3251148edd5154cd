//! A week of samples of the used space. Each node keeps its own in a file, so the forecast survives a restart and a
//! change of the leader.

use diagnosis::SpaceSample;
use meta::{Node, upkeep::internal_error};
use model::{Error, SpaceForecast};
use state::read;
use std::{io, time::Duration};

const FILE: &str = "space-history.json";
const MAX_FILE_BYTES: u64 = 64 << 10;

/// The time for all volumes to send a heartbeat, before the first sample and after a failed one.
const HEARTBEAT_WAIT: Duration = Duration::from_secs(60);

const SAMPLE_INTERVAL: Duration = Duration::from_secs(3600);
const MAX_AGE_MICROS: u64 = 7 * 86_400 * 1_000_000;

/// A week has 168 samples, and each start adds one.
const MAX_SAMPLES: usize = 256;

/// The forecast from the history and the present.
pub(crate) fn space_forecast(node: &Node) -> Result<Option<SpaceForecast>, Error> {
    // Without all heartbeats, a forecast would rest on the outdated free space in the logged map.
    let Some(samples) = samples_until_now(node)? else { return Ok(None) };
    Ok(diagnosis::forecast(&samples, &*node.registry.map()?, node.config.repair_room))
}

pub async fn run(node: Node) {
    let stored = load(&node).await.unwrap_or_default();
    *node.usage.samples.lock() = stored;
    let mut wait = HEARTBEAT_WAIT;
    loop {
        tokio::time::sleep(wait).await;
        let Ok(Some(samples)) = samples_until_now(&node) else {
            wait = HEARTBEAT_WAIT;
            continue;
        };
        if let Err(error) = save(&node, &samples).await {
            tracing::debug!(%error, "cannot save the history of the used space");
        }
        *node.usage.samples.lock() = samples;
        wait = SAMPLE_INTERVAL;
    }
}

/// The last week's samples and a new one. `None` while a volume's heartbeat or another set's report is missing.
fn samples_until_now(node: &Node) -> Result<Option<Vec<SpaceSample>>, Error> {
    if !node.registry.has_all_heartbeats()? {
        return Ok(None);
    }
    let mut repairs = 0;
    for id in node.data_partition_ids() {
        if let Some(partition) = node.readable(id) {
            repairs += read::status(&*partition.local_view()).map_err(internal_error)?.repairs;
        } else {
            let Some(group) = node.foreign_group(id) else { return Ok(None) };
            repairs += group.repairs;
        }
    }
    let now = node.time();
    let mut samples = node.usage.samples.lock().clone();
    samples.retain(|sample| now.checked_sub(sample.time).is_some_and(|age| age <= MAX_AGE_MICROS));
    samples.push(SpaceSample::of(&*node.registry.map()?, now, repairs));
    let surplus = samples.len().saturating_sub(MAX_SAMPLES);
    Ok(Some(samples.split_off(surplus)))
}

async fn load(node: &Node) -> io::Result<Vec<SpaceSample>> {
    let files = node.seams.disk.clone();
    let path = node.config.data_dir.join(FILE);
    let read = move || disk::read_file(&*files, &path, MAX_FILE_BYTES);
    let json = disk::offload(&*node.seams.disk, read).await?;
    Ok(serde_json::from_slice(&json)?)
}

async fn save(node: &Node, samples: &[SpaceSample]) -> io::Result<()> {
    let files = node.seams.disk.clone();
    let path = node.config.data_dir.join(FILE);
    let json = serde_json::to_vec(samples)?;
    disk::offload(&*node.seams.disk, move || disk::replace_file(&*files, &path, &json)).await
}
