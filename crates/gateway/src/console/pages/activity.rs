//! The activity page: the verdict and the tables of `cairn top`, and graphs of the last hour.

mod graph;
mod tables;

use crate::console::{
    format::{format_bytes, format_count, format_latency, format_number, sentence},
    markup::{Markup, prose},
    pages::{scope::ReportScope, table::FigureTable},
    reply::{self, HandlerResult, Section},
    request::UserRequest,
};
use askama::Template;
use diagnosis::{SpeedCause, SpeedReport};
use graph::Graph;
use model::activity::{Counts, Point};

/// The span of the verdict and the tables, as in `cairn top`.
const WINDOW_SECONDS: u32 = 15;

#[derive(Template)]
#[template(path = "activity.html")]
struct ActivityPage {
    scope: ReportScope,
    verdict: Markup,
    notes: Vec<SpeedNote>,
    graphs: Vec<Graph>,
    /// The span and the totals of the tables.
    totals: String,
    is_complete: bool,
    tables: Vec<FigureTable>,
}

struct SpeedNote {
    text: Markup,
    step: Option<Markup>,
    is_cause: bool,
    /// The label and the URL of the page on which an operator can act.
    page: Option<(&'static str, &'static str)>,
}

/// Renders the page.
pub async fn show(request: &UserRequest) -> HandlerResult {
    let scope = ReportScope::of(request, "Activity")?;
    let cluster = request.cluster();
    let activity = cluster.activity(scope.account.as_ref(), WINDOW_SECONDS, true).await?;
    let speed = cluster.speed(&activity).await;
    let total = &activity.tables.total;
    let page = ActivityPage {
        scope,
        verdict: prose(&sentence(&speed.advice.verdict)),
        notes: notes(&speed),
        graphs: graphs(&activity.history),
        totals: format!(
            "In the last {}: {}, {}, {} received, {} sent.",
            format_count(activity.millis.div_ceil(1000), "second"),
            format_count(total.requests, "request"),
            format_count(total.errors(), "error"),
            format_bytes(total.received_bytes),
            format_bytes(total.sent_bytes),
        ),
        is_complete: activity.is_complete(),
        tables: tables::of(&activity),
    };
    reply::page(Section::Activity, "Activity", &page)
}

fn notes(speed: &SpeedReport) -> Vec<SpeedNote> {
    let mut notes = Vec::new();
    for (index, note) in speed.advice.notes.iter().enumerate() {
        let cause = speed.causes.get(index);
        notes.push(SpeedNote {
            text: prose(&sentence(&note.text)),
            step: note.step.as_deref().map(|step| prose(&sentence(step))),
            is_cause: cause.is_some(),
            page: match cause {
                Some(SpeedCause::SlowDisk { .. }) => Some(("Open the volumes", "volumes")),
                Some(SpeedCause::BackgroundWork { .. }) => Some(("Open the workers", "work")),
                _ => None,
            },
        });
    }
    notes
}

fn graphs(history: &[Point]) -> Vec<Graph> {
    let latency = |counts: &Counts| counts.quantile_micros(99).unwrap_or(0);
    vec![
        Graph::new("Requests a minute", history, |counts| counts.requests, format_number),
        Graph::new("Bytes a minute", history, Counts::bytes, format_bytes),
        Graph::new("Errors a minute", history, Counts::errors, format_number),
        Graph::new("99 % finish within", history, latency, format_latency),
    ]
}
