//! The activity page: the verdict and the tables of `cairn top`, and graphs of the last hour.

mod graph;

use crate::{
    format::{format_bytes, format_latency, format_number, sentence},
    markup::{Markup, prose},
    navigation::Section,
    pages::scope::ReportScope,
    reply::{self, HandlerResult},
    request::UserRequest,
    view::ToMarkup,
};
use askama::Template;
use diagnosis::{SpeedCause, SpeedReport, across_accounts};
use graph::{Figure, Graph};
use model::activity::Counts;
use operate::tasks::activity::{self, Layout, Order};

/// The span of the verdict and the tables, as in `cairn top`.
const WINDOW_SECONDS: u32 = 15;

const LAYOUT: Layout = Layout { order: Order::AnyLoad, rows: 10 };

const FIGURES: [Figure; 4] = [
    Figure {
        title: "Requests a minute",
        of_minute: |counts| counts.requests,
        of_share: |share| share.requests,
        to_text: format_number,
    },
    Figure {
        title: "Bytes a minute",
        of_minute: Counts::bytes,
        of_share: |share| share.bytes,
        to_text: format_bytes,
    },
    Figure {
        title: "Errors a minute",
        of_minute: Counts::errors,
        of_share: |share| share.errors,
        to_text: format_number,
    },
    Figure {
        title: "99 % finish within",
        of_minute: |counts| counts.quantile_micros(99).unwrap_or(0),
        of_share: |share| share.micros,
        to_text: format_latency,
    },
];

#[derive(Template)]
#[template(path = "activity.html")]
struct ActivityPage {
    scope: ReportScope,
    verdict: Markup,
    notes: Vec<SpeedNote>,
    graphs: Vec<Graph>,
    /// The span and the totals of the tables.
    totals: Markup,
    tables: Markup,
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
    let mut activity = cluster.activity(scope.account.as_ref(), WINDOW_SECONDS, true).await?;
    let speed = cluster.speed(&activity).await;
    // A caller or an address gets one row, whichever accounts it uses.
    activity.tables.callers = across_accounts(&activity.tables.callers);
    activity.tables.addresses = across_accounts(&activity.tables.addresses);
    let page = ActivityPage {
        scope,
        verdict: prose(&sentence(&speed.advice.verdict)),
        notes: notes(&speed),
        graphs: FIGURES.iter().map(|figure| Graph::new(figure, &activity.history)).collect(),
        totals: prose(&sentence(&activity::totals(&activity))),
        tables: activity::tables(&activity, LAYOUT).markup(),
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
