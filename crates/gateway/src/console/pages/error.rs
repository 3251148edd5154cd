//! The page of a failure.

use crate::console::{
    call::Visit,
    failure::Failure,
    names::{Markup, prose},
    reply::{Page, Section},
    session::{self, in_time},
    words::sentence,
};
use askama::Template;
use client::{ErrorKind, ProblemKind};

#[derive(Template)]
#[template(path = "trouble.html")]
struct Trouble {
    title: &'static str,
    text: Markup,
    step: &'static str,
    /// Whether the page asks again by itself.
    is_live: bool,
    is_outage: bool,
    nodes: Vec<Markup>,
}

/// The fact and the next step. Operators are also told the silent metadata nodes.
pub async fn page(visit: &Visit, failure: &Failure, is_repeatable: bool) -> Page {
    let (status, title, step) = failure.words();
    let is_down = failure.kind == ErrorKind::Unavailable;
    let mut nodes = Vec::new();
    if is_down && session::is_recent_operator(visit) {
        nodes = in_time(Box::pin(silent_nodes(visit))).await.unwrap_or_default();
    }
    let is_outage = *failure == Failure::outage();
    let title = if is_outage { "Most metadata nodes do not answer" } else { title };
    let text = prose(&sentence(&failure.text));
    let trouble =
        Trouble { title, text, step, is_live: is_down && is_repeatable, is_outage, nodes };
    let mut page = Page::new(Section::None, title, &trouble);
    page.status = status;
    page
}

/// Each node is asked directly, so this needs no majority.
async fn silent_nodes(visit: &Visit) -> Result<Vec<Markup>, Failure> {
    let cluster = visit.own_cluster();
    let (map, reports) = (cluster.cached_map().await?, cluster.status().await?);
    let problems = client::problems(&map, &reports).into_iter();
    let silent = problems.filter(|problem| problem.kind == ProblemKind::NodeSilent);
    Ok(silent.map(|problem| prose(&sentence(&problem.text))).collect())
}
