//! `cairn cluster set --confirm-clock`.

use crate::output::{
    Output,
    time::{format_duration, rfc3339},
};
use client::Client;
use model::clock::MAX_TRUSTED_STEP;
use operator::ClientExt;
use std::time::UNIX_EPOCH;

pub async fn confirm(client: &Client, plan: bool, output: Output) -> anyhow::Result<()> {
    let clock = client.cluster().clock().await?;
    let time = rfc3339(clock.time);
    let own_time = UNIX_EPOCH.elapsed().unwrap_or_default().as_micros() as u64;
    anyhow::ensure!(
        clock.time.abs_diff(own_time) <= MAX_TRUSTED_STEP,
        "the store's clock shows {time}, and this machine's {}: correct the wrong one first",
        rfc3339(own_time)
    );
    if !plan {
        client.cluster().confirm_clock().await?;
    }
    let seconds = clock.steps.longest_delay() / 1_000_000;
    let effect = match (seconds, plan) {
        (0, _) => "nothing waits for a confirmation".to_owned(),
        (_, true) => format!("a gap of {} would count as passed", format_duration(seconds)),
        (_, false) => format!("a gap of {} now counts as passed", format_duration(seconds)),
    };
    let changed = seconds > 0 && !plan;
    let json = serde_json::json!({"time": time, "skipped_seconds": seconds, "changed": changed});
    Ok(output.show(&json, |_| format!("the store's clock shows {time}: {effect}"))?)
}
