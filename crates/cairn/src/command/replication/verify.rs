//! `cairn replication verify`.

use super::{
    bucket::{Bucket, order_error},
    view::change_lines,
};
use crate::{
    failure::Exit,
    output::{
        Output, printable,
        words::{format_count, format_number},
    },
};
use anyhow::Result;
use model::{ContainerName, ReplicationMode};
use serde::Serialize;
use sites::orders::{Account, BucketVerdict};
use std::time::Duration;

/// The result for a whole account, for `--json`.
#[derive(Serialize)]
struct AccountVerdictView {
    equal: bool,
    buckets: Vec<NamedVerdict>,
    problems: Vec<String>,
    notes: Vec<String>,
}

#[derive(Serialize)]
struct NamedVerdict {
    bucket: ContainerName,
    #[serde(flatten)]
    verdict: BucketVerdict,
}

pub async fn bucket(bucket: &Bucket, timeout: Duration, read_data: bool) -> Result<Exit> {
    let verdict = bucket.orders().verify(timeout, read_data).await.map_err(order_error)?;
    bucket
        .output
        .show(&verdict, |verdict| format!("{}\n{}", result_text(verdict), scope(verdict)))?;
    Ok(if verdict.equal { Exit::Ok } else { Exit::Failure })
}

pub async fn account(
    account: &Account<'_>,
    timeout: Duration,
    read_data: bool,
    output: Output,
) -> Result<Exit> {
    let verdict = account.verify(timeout, read_data).await.map_err(order_error)?;
    let view = AccountVerdictView {
        equal: verdict.is_equal(),
        buckets: verdict
            .buckets
            .into_iter()
            .map(|(bucket, verdict)| NamedVerdict { bucket, verdict })
            .collect(),
        problems: verdict.problems,
        notes: verdict.notes,
    };
    output.show(&view, AccountVerdictView::text)?;
    Ok(if view.equal { Exit::Ok } else { Exit::Failure })
}

impl AccountVerdictView {
    fn text(&self) -> String {
        let versions = self.buckets.iter().map(|it| it.verdict.versions).sum();
        let mut lines = vec![format!(
            "{}: {} in {}, with the account's users, keys and settings",
            if self.equal { "EQUAL" } else { "NOT EQUAL" },
            format_count(versions, "version"),
            format_count(self.buckets.len() as u64, "bucket")
        )];
        for NamedVerdict { bucket, verdict } in &self.buckets {
            if !verdict.equal || verdict.left_out + verdict.extra > 0 {
                lines.push(format!(
                    "bucket {}: {}",
                    printable(bucket.as_str()),
                    result_text(verdict)
                ));
            }
        }
        lines
            .extend(self.problems.iter().map(|problem| format!("problem: {}", printable(problem))));
        lines.extend(self.notes.iter().map(|note| format!("note: {}", printable(note))));
        let weakest = self
            .buckets
            .iter()
            .map(|it| &it.verdict)
            .min_by_key(|it| (it.data_read, it.target_losses_checked));
        lines.extend(weakest.map(scope));
        lines.join("\n")
    }
}

fn result_text(verdict: &BucketVerdict) -> String {
    let compared = match verdict.mode {
        Some(ReplicationMode::Mirror) => format_count(verdict.versions, "version"),
        _ => format_count(verdict.versions, "current version") + ", by size and ETag",
    };
    let mut text = match verdict.differences + verdict.failed {
        0 => format!("EQUAL: {compared}"),
        _ if verdict.differences == 0 => format!("INCOMPLETE: compared {compared}"),
        _ => format!(
            "{} in {compared}",
            format_count(verdict.differences, "difference").to_uppercase()
        ),
    };
    if verdict.left_out > 0 {
        text += &format!("; {} left out", format_count(verdict.left_out, "unsent object"));
    }
    if verdict.extra > 0 {
        let objects = format_count(verdict.extra, "object");
        text += &match verdict.mode {
            Some(ReplicationMode::Mirror) => format!(
                "; for {objects} the replica keeps a narrower ACL, or older versions or longer \
                     retentions because of its compliance locks"
            ),
            _ => format!("; {objects} only at the target"),
        };
    }
    text.extend(verdict.names.iter().map(|name| format!("\n  {}", printable(name.as_str()))));
    if let more @ 1.. = verdict.differences.saturating_sub(verdict.names.len() as u64) {
        text += &format!("\n  and {} more", format_number(more));
    }
    if verdict.differences > 0 {
        text += "\nThese objects differ, or a site cannot read them. They are being sent again: repeat the command to \
                 confirm the repair. If they remain, run `cairn cluster lost` at both sites.";
    }
    if verdict.failed > 0 {
        let failed = format_count(verdict.failed, "object");
        text += &format!("\n{failed} could not be sent:\n{}", change_lines(&verdict.failures));
    }
    text.trim_end().to_owned()
}

/// What was compared, and what was not.
fn scope(verdict: &BucketVerdict) -> String {
    let is_mirror = verdict.mode == Some(ReplicationMode::Mirror);
    let mut checked = vec![if is_mirror { "hashes and metadata" } else { "sizes and ETags" }];
    let mut unchecked = Vec::new();
    let data = if is_mirror { "the data" } else { "the data, metadata and tags" };
    let flag = format!("{data} (--read-data)");
    if verdict.data_read {
        checked.push(data);
    } else {
        unchecked.push(flag.as_str());
        match (verdict.source_losses_checked, verdict.target_losses_checked) {
            (true, true) => checked.push("both sites' lists of lost objects"),
            (true, false) => unchecked.push("losses at the target"),
            (false, _) => unchecked.push("losses at either site"),
        }
    }
    if !is_mirror {
        unchecked.push("older versions");
    }
    let mut text = format!("Compared: {}.", checked.join("; "));
    if !unchecked.is_empty() {
        text += &format!(" Not compared: {}.", unchecked.join("; "));
    }
    text
}
