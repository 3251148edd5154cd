//! `cairn top`.

use super::selected_account;
use crate::{
    arguments::{SortOrder, TopCommand},
    command::common::session,
    failure::usage,
    output::{self, Output, Render, Screen, printable},
};
use diagnosis::SpeedReport;
use model::{
    AccountName, ErrorKind,
    activity::{Activity, MAX_WINDOW_SECONDS},
};
use operate::{
    tasks::activity::{self, Layout, Order},
    view::View,
};
use operator::{ClientExt, Cluster};
use serde::Serialize;
use std::time::Duration;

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
    let order = match command.sort {
        SortOrder::Bytes => Order::Bytes,
        SortOrder::Requests => Order::Requests,
        SortOrder::Errors => Order::Errors,
        SortOrder::Time => Order::Time,
    };
    let layout = Layout { order, rows: command.rows.into() };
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
        let mut view = View::of(self.speed.advice.clone());
        view.section("").add(activity::totals(&self.activity));
        view.sections.extend(activity::tables(&self.activity, layout).sections);
        view.render()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::activity::{Counts, Row};

    #[test]
    fn the_verdict_and_the_totals_name_the_same_window() {
        let activity = Activity { millis: 17_400, ..Default::default() };
        let speed = SpeedReport::new(&activity, None, &[]);
        let text = TopView { activity, speed }.text(Layout { order: Order::Requests, rows: 1 });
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
        let text = TopView { activity, speed }.text(Layout { order: Order::Requests, rows: 1 });
        assert!(text.contains("(incomplete): 7 requests") && !text.contains('\x1b'), "{text}");
        let rows: Vec<_> = text.lines().skip_while(|line| !line.starts_with("BUCKET")).collect();
        assert_eq!(rows.len(), 3, "{text}");
        assert!(rows[1].starts_with("busy\\n") && rows[1].contains("5.00"), "{text}");
        assert!(rows[2].starts_with("(others)") && rows[2].contains("2.00"), "{text}");
    }
}
