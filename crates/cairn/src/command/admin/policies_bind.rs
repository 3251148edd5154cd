//! `cairn cluster set --policies-bind`.

use crate::{
    arguments::ClusterSettings,
    command::common::confirm,
    output::{Output, Table, printable},
};
use client::{Client, Error};
use model::{AccountName, ContainerName, DocumentKind, ErrorKind, PoliciesBind};
use serde::Serialize;

#[derive(Serialize)]
struct AffectedBucket {
    account: AccountName,
    bucket: ContainerName,
    policy: bool,
    public_access_block: bool,
}

pub async fn run(
    client: &Client,
    wanted: PoliciesBind,
    args: &ClusterSettings,
    output: Output,
) -> anyhow::Result<()> {
    let before = client.cluster().features().await?.policies_bind;
    let buckets = if before == wanted { Vec::new() } else { affected_buckets(client).await? };
    if !buckets.is_empty() && !output.json {
        output.list(&buckets, table)?;
    }
    let apis = if wanted == PoliciesBind::All { "every API" } else { "only S3" };
    let changed = before != wanted && !args.plan;
    if changed {
        let question = format!("The settings of these buckets will bind {apis}. Continue?");
        let answer = confirm::ask(question, args.yes || buckets.is_empty(), output).await?;
        anyhow::ensure!(answer != Some(false), "cancelled: nothing was changed");
        client.cluster().set_policies_bind(wanted).await?;
    }
    let (current, tense) = match changed {
        true => (wanted, "now"),
        false => (before, if before == wanted { "already" } else { "would" }),
    };
    let json =
        serde_json::json!({"policies_bind": current, "changed": changed, "buckets": buckets});
    Ok(output
        .show(&json, |_| format!("bucket policies and public access blocks {tense} bind {apis}"))?)
}

async fn affected_buckets(client: &Client) -> Result<Vec<AffectedBucket>, Error> {
    let mut buckets = Vec::new();
    for account in client.list_accounts().await? {
        let mut next = Some(String::new());
        while let Some(marker) = next {
            let page = client.list_containers(&account).marker(&marker).await?;
            next = page.next.map(|(marker, _)| marker);
            for entry in page.items.into_iter().filter_map(|item| item.entry()) {
                let documents = match client.show_container(&account, &entry.name).await {
                    Err(error) if error.kind() == ErrorKind::NotFound => continue,
                    container => container?.documents,
                };
                let [policy, public_access_block] =
                    [DocumentKind::Policy, DocumentKind::PublicAccess]
                        .map(|kind| documents.contains_key(&kind));
                if policy || public_access_block {
                    let (account, bucket) = (account.clone(), entry.name);
                    buckets.push(AffectedBucket { account, bucket, policy, public_access_block });
                }
            }
        }
    }
    Ok(buckets)
}

fn table(buckets: &[AffectedBucket]) -> String {
    let mut table = Table::new(&["ACCOUNT", "BUCKET", "POLICY", "PUBLIC ACCESS BLOCK"]);
    let mark = |is_set| if is_set { "yes" } else { "-" }.to_owned();
    for row in buckets {
        let [account, bucket] = [row.account.as_str(), row.bucket.as_str()].map(printable);
        table.row([account, bucket, mark(row.policy), mark(row.public_access_block)]);
    }
    table.render()
}
