//! `cairn top`.

use super::{format, selected_account};
use crate::{
    arguments::{SortOrder, TopCommand},
    command::common::session,
    failure::usage,
    output::{
        self, Output, Render, Screen, Table, printable,
        words::{format_bytes, format_count, format_number},
    },
};
use diagnosis::SpeedReport;
use model::{
    AccountName, ErrorKind,
    activity::{Activity, Counts, MAX_WINDOW_SECONDS, RequestRecord, Row},
};
use operator::{ClientExt, Cluster};
use serde::Serialize;
use std::{cmp::Reverse, time::Duration};

const REDRAW_INTERVAL: Duration = Duration::from_secs(2);
const MIN_WINDOW_SECONDS: u32 = 5;

pub async fn run(command: TopCommand, output: Output) -> anyhow::Result<()> {
    let seconds = u32::try_from(command.window.0.as_secs()).unwrap_or(u32::MAX);
    if !(MIN_WINDOW_SECONDS..=MAX_WINDOW_SECONDS).contains(&seconds) {
        return Err(usage!("--window must be from {MIN_WINDOW_SECONDS}s to {MAX_WINDOW_SECONDS}s"));
    }
    let client = session::open(&command.scope.access, output).await?;
    let account = selected_account(&command.scope, &client).await?;
    let cluster = client.cluster();
    let layout = Layout { order: command.sort, rows: command.rows.into() };
    if command.once || output.json || !output::stdout_is_terminal() {
        let view = TopView::fetch(&cluster, account.as_ref(), seconds).await?;
        return Ok(output.show(&view, |view| view.text(layout))?);
    }
    loop {
        let result = TopView::fetch(&cluster, account.as_ref(), seconds).await;
        let screen = Screen::measure();
        let text = match result {
            Ok(view) => view.text_for_screen(layout, &screen),
            Err(error) if error.kind() == ErrorKind::Unavailable => {
                format!("{}\nTrying again.\n", printable(&error.to_string()))
            }
            Err(error) => return Err(error.into()),
        };
        screen.draw(&text)?;
        tokio::time::sleep(REDRAW_INTERVAL).await;
    }
}

#[derive(Clone, Copy)]
struct Layout {
    order: SortOrder,
    rows: usize,
}

#[derive(Serialize)]
struct TopView {
    activity: Activity,
    speed: SpeedReport,
}

impl TopView {
    async fn fetch(
        cluster: &Cluster,
        account: Option<&AccountName>,
        seconds: u32,
    ) -> Result<Self, client::Error> {
        let activity = cluster.activity(account, seconds, false).await?;
        let speed = cluster.speed(&activity).await;
        Ok(Self { activity, speed })
    }

    /// Shortens the tables until all of them fit.
    fn text_for_screen(&self, mut layout: Layout, screen: &Screen) -> String {
        loop {
            let text = self.text(layout);
            if layout.rows <= 1 || screen.fits(&text) {
                return text;
            }
            layout.rows -= layout.rows.div_ceil(10);
        }
    }

    fn text(&self, layout: Layout) -> String {
        let tables = &self.activity.tables;
        let mut sections = vec![
            self.speed.advice.render(),
            self.totals(),
            self.counts_table("USER AND KEY", &tables.callers, layout, |row| {
                format::caller(&row.name, &row.key)
            }),
            self.counts_table("BUCKET", &tables.buckets, layout, |row| row.name.clone()),
            self.counts_table("ADDRESS", &tables.addresses, layout, |row| {
                format::or_dash(&row.name)
            }),
            requests_table("IN FLIGHT", &self.activity.in_flight, layout),
            requests_table("SLOWEST", &tables.slowest, layout),
        ];
        sections.retain(|section| !section.is_empty());
        sections.join("\n")
    }

    fn totals(&self) -> String {
        let activity = &self.activity;
        let total = &activity.tables.total;
        let mut outcomes: Vec<String> = total
            .errors_by_kind()
            .into_iter()
            .map(|(count, kind)| format!("{} {kind}", format_number(count)))
            .collect();
        if outcomes.is_empty() {
            outcomes.push("no errors".to_owned());
        }
        if total.misses > 0 {
            outcomes.push(format!("{} not found", format_number(total.misses)));
        }
        format!(
            "Last {}s of {}{}: {} ({}), {} in, {} out\n",
            activity.millis.div_ceil(1000),
            printable(&format::scope(&activity.account)),
            if activity.is_complete() { "" } else { " (incomplete)" },
            format_count(total.requests, "request"),
            outcomes.join(", "),
            format_bytes(total.received_bytes),
            format_bytes(total.sent_bytes),
        )
    }

    fn counts_table(
        &self,
        heading: &'static str,
        rows: &[Row],
        layout: Layout,
        name: fn(&Row) -> String,
    ) -> String {
        if rows.is_empty() {
            return String::new();
        }
        let mut shown = rows.to_vec();
        shown.sort_by_key(|row| {
            Reverse(match layout.order {
                SortOrder::Bytes => row.counts.bytes(),
                SortOrder::Requests => row.counts.requests,
                SortOrder::Errors => row.counts.errors(),
                SortOrder::Time => row.counts.waits.total(),
            })
        });
        shown.truncate(layout.rows);
        let mut table = Table::new(&[
            heading,
            "ACCOUNT",
            ">REQ/S",
            ">IN/S",
            ">OUT/S",
            ">ERRORS",
            "MOSTLY",
            ">P50",
            ">P99",
            "WAITS FOR",
        ]);
        for row in &shown {
            table.row(self.cells(name(row), &row.account, &row.counts));
        }
        let others = self.activity.tables.others(&shown);
        if others.requests > 0 || others.bytes() > 0 {
            table.row(self.cells("(others)".to_owned(), "", &others));
        }
        table.render()
    }

    fn cells(&self, name: String, account: &str, counts: &Counts) -> [String; 10] {
        let byte_rate = |bytes| format_bytes(self.activity.per_second(bytes) as u64);
        let latency = |percent| {
            counts.quantile_micros(percent).map_or_else(|| "-".to_owned(), format::duration)
        };
        [
            name,
            format::or_dash(account),
            format!("{:.2}", self.activity.per_second(counts.requests)),
            byte_rate(counts.received_bytes),
            byte_rate(counts.sent_bytes),
            format_number(counts.errors()),
            counts.commonest_error().unwrap_or("-").to_owned(),
            latency(50),
            latency(99),
            format::longest_wait(&counts.waits).to_owned(),
        ]
    }
}

fn requests_table(heading: &'static str, records: &[RequestRecord], layout: Layout) -> String {
    if records.is_empty() {
        return String::new();
    }
    let mut table =
        Table::new(&[heading, ">TIME", "WAITS FOR", ">BYTES", "USER", "ADDRESS", "OBJECT"]);
    for record in records.iter().take(layout.rows) {
        let operation = match record.status {
            0 => record.operation.clone(),
            status => format!("{} {status}", record.operation),
        };
        table.row([
            operation,
            format::duration(record.waits.total()),
            format::longest_wait(&record.waits).to_owned(),
            format_bytes(record.received_bytes.saturating_add(record.sent_bytes)),
            format::caller(&record.user, ""),
            format::or_dash(&record.address),
            format::resource(record),
        ]);
    }
    table.render()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_verdict_and_the_totals_name_the_same_window() {
        let activity = Activity { millis: 17_400, ..Default::default() };
        let speed = SpeedReport::new(&activity, None, &[]);
        let text = TopView { activity, speed }.text(Layout { order: SortOrder::Requests, rows: 1 });
        assert!(text.contains("last 18s") && text.contains("Last 18s"), "{text}");
    }

    #[test]
    fn tables_are_sorted_cut_and_escaped() {
        let mut activity = Activity { millis: 1000, lost_reports: 1, ..Default::default() };
        for (name, requests) in [("quiet", 2), ("busy\n\x1b[2J", 5)] {
            let counts = Counts { requests, ..Default::default() };
            activity.tables.total.merge(&counts);
            activity.tables.buckets.push(Row { name: name.into(), counts, ..Default::default() });
        }
        let speed = SpeedReport::new(&activity, None, &[]);
        let text = TopView { activity, speed }.text(Layout { order: SortOrder::Requests, rows: 1 });
        assert!(text.contains("(incomplete): 7 requests") && !text.contains('\x1b'), "{text}");
        let rows: Vec<_> = text.lines().skip_while(|line| !line.starts_with("BUCKET")).collect();
        assert_eq!(rows.len(), 3, "{text}");
        assert!(rows[1].starts_with("busy\\n") && rows[1].contains("5.00"), "{text}");
        assert!(rows[2].starts_with("(others)") && rows[2].contains("2.00"), "{text}");
    }
}
