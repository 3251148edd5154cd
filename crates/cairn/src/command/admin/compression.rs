//! `cairn cluster set --compression`.

use crate::output::Output;
use client::Client;
use operator::ClientExt;

pub async fn run(client: &Client, on: bool, plan: bool, output: Output) -> anyhow::Result<()> {
    let was_on = !client.map_and_goals().await?.1.compression_off;
    if !plan {
        client.cluster().set_compression(on).await?;
    }
    let is_on = if plan { was_on } else { on };
    let word = |on| if on { "on" } else { "off" };
    let text = if is_on == on {
        format!(
            "compression is {} for new data; `cairn worker run reencode` applies that to stored data",
            word(on)
        )
    } else {
        format!("compression is {}, and would be {}", word(is_on), word(on))
    };
    let json = serde_json::json!({"compression": is_on, "changed": is_on != was_on});
    Ok(output.show(&json, |_| text.clone())?)
}
