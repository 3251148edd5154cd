//! `cairn cluster set --min-parity`.

use crate::output::Output;
use client::Client;
use model::{Goals, PolicyName};
use operator::ClientExt;

pub async fn run(client: &Client, parity: u8, plan: bool, output: Output) -> anyhow::Result<()> {
    let (map, goals) = client.map_and_goals().await?;
    let before = goals.min_parity;
    let changed = before != parity && !plan;
    if changed {
        client.cluster().set_min_parity(parity).await?;
    }
    let wanted = Goals { min_parity: parity, ..Goals::clone(&goals) };
    let names = map.policies.iter().map(|policy| &policy.name);
    let below = names.filter(|name| !wanted.allows(&map, name)).map(PolicyName::as_str);
    let below = Vec::from_iter(below);
    let current = if changed { parity } else { before };
    let json = serde_json::json!({"min_parity": current, "changed": changed, "forbidden": below});
    let mut text = if current == parity {
        format!("the minimum parity is {parity}")
    } else {
        format!("the minimum parity is {before}, and would be {parity}")
    };
    if !below.is_empty() {
        text += &format!(
            "\nthat forbids {}: buckets with such a policy store new objects with the default policy, \
             and stored objects keep their code",
            below.join(", ")
        );
    }
    Ok(output.show(&json, |_| text.clone())?)
}
