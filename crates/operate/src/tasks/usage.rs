//! What the accounts and buckets store, and what that takes on the disks.

use super::{Task, TaskContext};
use crate::view::{Table, Target, Value, View};
use diagnosis::words::{format_bytes, format_count, format_duration, format_number};
use model::{AccountName, Sizes, SpaceReport, UsageReport};
use operator::ClientExt;
use schemars::JsonSchema;
use serde::Deserialize;

/// The accounts and buckets in a report, unless the caller asks for another number.
const USAGE_ROWS: u32 = 100;

/// Lists the largest accounts and buckets, with their quotas.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct GetUsage {
    /// By default the caller's own, or the whole store for a caller without one.
    pub account: Option<AccountName>,
    /// The most accounts and buckets to list: 100 by default, and at most 10,000.
    pub limit: Option<u32>,
}

impl Task for GetUsage {
    type View = UsageReport;

    async fn run(self, cx: &TaskContext) -> anyhow::Result<UsageReport> {
        let limit = self.limit.unwrap_or(USAGE_ROWS);
        Ok(match self.account.as_ref().or(cx.own_account()) {
            Some(account) => cx.client.account_usage(account, limit).await?,
            None => cx.client.cluster().usage(limit).await?,
        })
    }
}

/// The tables of the accounts and of the buckets.
pub fn view(usage: &UsageReport) -> View {
    let table = |name| {
        Table::new(&[
            name,
            ">Current|Current objects",
            ">Old versions",
            ">Uploads|Incomplete uploads",
            ">Total",
            ">Quota",
        ])
        .with_long_names()
    };
    let mut accounts = table("Account");
    for row in &usage.accounts {
        let target = Target::AccountSpace(row.account.to_string());
        let name = Value::name(&row.account).with_target(target);
        accounts.named_row(name, figures(row.sizes, row.quota_bytes, row.quota_objects));
    }
    let mut buckets = table("Bucket");
    for row in &usage.buckets {
        let target = Target::BucketSpace {
            account: row.account.to_string(),
            bucket: row.bucket.to_string(),
            has_old_versions: row.sizes.old_bytes > 0,
        };
        let name = Value::name(&row.bucket).with_parent(row.account.as_str()).with_target(target);
        buckets.named_row(name, figures(row.sizes, row.quota_bytes, row.quota_objects));
    }
    let mut view = View::default();
    for (title, table, count) in
        [("Accounts", accounts, usage.account_count), ("Buckets", buckets, usage.bucket_count)]
    {
        let omitted = count.saturating_sub(table.rows.len() as u64);
        view.section(title).add(table);
        if omitted > 0 {
            let omitted = format_number(omitted);
            view.add(format!(
                "and {omitted} more; raise the limit, as in `cairn usage --limit 10000`"
            ));
        }
    }
    view
}

fn figures(sizes: Sizes, quota_bytes: Option<u64>, quota_objects: Option<u64>) -> Vec<Value> {
    let bytes = [sizes.current_bytes, sizes.old_bytes, sizes.upload_bytes, sizes.total_bytes()];
    let mut figures = Vec::from_iter(bytes.map(|bytes| Value::from(format_bytes(bytes))));
    let mut quotas = Vec::from_iter(quota_bytes.map(format_bytes));
    quotas.extend(quota_objects.map(|objects| format_count(objects, "object")));
    figures.push((!quotas.is_empty()).then(|| quotas.join(", ")).into());
    figures
}

/// The terms between the sizes of the objects and the bytes on the disks. Empty before the first measurement.
pub fn measurement_view(space: &SpaceReport) -> View {
    let Some(measurement) = &space.measurement else { return View::default() };
    let size = |sign: char, bytes: u64| format!("{sign} {:>9}", format_bytes(bytes));
    let mut table = Table::new(&["Part", ">Size"]).with_long_names();
    for term in measurement.terms().iter().filter(|term| term.bytes != 0) {
        let sign = if term.bytes < 0 { '-' } else { '+' };
        table.row([term.label, &size(sign, term.bytes.unsigned_abs())]);
    }
    table.total(["sum", &size('=', u64::try_from(measurement.sum()).unwrap_or(0))]);
    table.total(["on the disks", &size(' ', measurement.on_disks)]);
    let age = format_duration(space.time.saturating_sub(measurement.ended) / 1_000_000);
    let mut view = View::of(format!("The disks were measured {age} ago."));
    if measurement.chunk_files > 0 {
        view.add(format!("They hold {}.", format_count(measurement.chunk_files, "chunk file")));
    }
    view.add(table).add_all(diagnosis::space_notes(measurement));
    view
}
