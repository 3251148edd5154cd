//! `cairn replication verify`.

use super::{
    bucket::{Bucket, activity, is_stuck},
    status::has_caught_up,
    view::change_lines,
};
use crate::{
    failure::Exit,
    output::{
        printable,
        words::{format_count, format_number},
    },
};
use anyhow::{Context, Result, bail, ensure};
use model::{Change, ObjectName, ReplicationMode, ReplicationStatus};
use serde::Serialize;
use std::time::{Duration, Instant};

/// The result, for `--json`.
#[derive(Serialize)]
struct VerdictView {
    equal: bool,
    mode: Option<ReplicationMode>,
    versions: u64,
    /// The number of objects that differed.
    differences: u64,
    /// The first of them.
    names: Vec<ObjectName>,
    /// Objects that were not compared, because they were queued or had failed.
    left_out: u64,
    failed: u64,
    /// Objects that only the target of a copy has, or of which only the replica of an account has a compliance lock.
    extra: u64,
    /// Whether the data of all compared versions was read on both sides.
    data_read: bool,
    /// Whether the source's list of lost objects was consulted.
    source_losses_checked: bool,
    /// Whether the target's list of lost objects was consulted.
    target_losses_checked: bool,
}

pub async fn run(bucket: &Bucket, timeout: Duration, read_data: bool) -> Result<Exit> {
    let (first, started) = (bucket.source().await?, Instant::now());
    let wait_until = async |is_done: &dyn Fn(&ReplicationStatus) -> bool| -> Result<_> {
        let left = timeout.saturating_sub(started.elapsed());
        match bucket.watch(&first, left, &|now| is_done(now) || is_stuck(now)).await? {
            last if is_stuck(&last) => bail!("cannot verify: {}", activity(&last)),
            last if is_done(&last) => Ok(last),
            last => bail!("timed out; the work continues in the background: {}", activity(&last)),
        }
    };
    if first.paused.is_none() && first.error.is_some() {
        // The target may be back since that error.
        bucket.replication.resume(false).await?;
    }
    // A comparison leaves out queued names, and would call a target equal that lacks them all.
    let is_settled = |now: &ReplicationStatus| has_caught_up(now, first.date) || now.failed > 0;
    wait_until(&is_settled).await?;
    let requested = match read_data {
        true => bucket.replication.verify_data().await?,
        false => bucket.replication.verify().await?,
    };
    let number =
        requested.comparison.or(requested.compared).context("no comparison has started")?.number;
    let last = wait_until(&|now| {
        let result = now.compared.as_ref().filter(|result| result.number >= number);
        result.is_some_and(|result| result.differing > 0 || is_settled(now))
    })
    .await?;
    let result = last.compared.context("no comparison has ended")?;
    let check = last.data_check.filter(|check| check.number == result.number).unwrap_or_default();
    let data_read = check.reads_data && check.versions_read >= result.versions;
    ensure!(
        data_read || !read_data,
        "the data was not read, because another comparison has replaced this one, or a gateway of \
         release 0.3 took part: upgrade the gateways of both sites, and repeat the command"
    );
    let view = VerdictView {
        data_read,
        source_losses_checked: check.source_losses,
        target_losses_checked: check.target_losses,
        equal: result.differing + last.failed == 0,
        mode: last.mode,
        versions: result.versions,
        differences: result.differing,
        names: result.names,
        left_out: result.skipped,
        failed: last.failed,
        extra: result.extra,
    };
    let failures = bucket.first_changes(true).await?;
    bucket.output.show(&view, |view| view.text(&failures))?;
    Ok(if view.equal { Exit::Ok } else { Exit::Failure })
}

impl VerdictView {
    fn text(&self, failures: &[Change]) -> String {
        let compared = match self.mode {
            Some(ReplicationMode::Mirror) => format_count(self.versions, "version"),
            _ => format_count(self.versions, "current version") + ", by size and ETag",
        };
        let mut text = match self.differences + self.failed {
            0 => format!("EQUAL: {compared}"),
            _ if self.differences == 0 => format!("INCOMPLETE: compared {compared}"),
            _ => format!(
                "{} in {compared}",
                format_count(self.differences, "difference").to_uppercase()
            ),
        };
        if self.left_out > 0 {
            text += &format!("; {} left out", format_count(self.left_out, "unsent object"));
        }
        if self.extra > 0 {
            let objects = format_count(self.extra, "object");
            text += &match self.mode {
                Some(ReplicationMode::Mirror) => format!(
                    "; the replica also keeps older versions or longer retentions of {objects}, \
                     because of its compliance locks"
                ),
                _ => format!("; {objects} only at the target"),
            };
        }
        text.extend(self.names.iter().map(|name| format!("\n  {}", printable(name.as_str()))));
        if let more @ 1.. = self.differences.saturating_sub(self.names.len() as u64) {
            text += &format!("\n  and {} more", format_number(more));
        }
        if self.differences > 0 {
            text += "\nThese objects differ, or a site cannot read them. They are being sent again: repeat the command to \
                 confirm the repair. If they remain, run `cairn cluster lost` at both sites.";
        }
        if self.failed > 0 {
            let failed = format_count(self.failed, "object");
            text += &format!("\n{failed} could not be sent:\n{}", change_lines(failures));
        }
        format!("{}\n{}", text.trim_end(), self.scope())
    }

    /// What was compared, and what was not.
    fn scope(&self) -> String {
        let is_mirror = self.mode == Some(ReplicationMode::Mirror);
        let mut checked = vec![if is_mirror { "hashes and metadata" } else { "sizes and ETags" }];
        let mut unchecked = Vec::new();
        let data = if is_mirror { "the data" } else { "the data, metadata and tags" };
        let flag = format!("{data} (--read-data)");
        if self.data_read {
            checked.push(data);
        } else {
            unchecked.push(flag.as_str());
            match (self.source_losses_checked, self.target_losses_checked) {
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
}
