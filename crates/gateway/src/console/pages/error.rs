//! The error page.

use crate::console::{
    failure::ConsoleError,
    format::sentence,
    markup::{Markup, prose},
    reply::{PageContent, Section},
    request::ConsoleRequest,
    session::{self, with_timeout},
};
use askama::Template;
use client::{ErrorKind, ProblemKind};

#[derive(Template)]
#[template(path = "error.html")]
struct ErrorPage {
    title: &'static str,
    text: Markup,
    step: &'static str,
    /// Whether the page retries automatically.
    is_live: bool,
    is_outage: bool,
    nodes: Vec<Markup>,
}

/// Shows the error and what to do next. Operators also see the unresponsive metadata nodes.
pub async fn page(
    request: &ConsoleRequest,
    error: &ConsoleError,
    is_repeatable: bool,
) -> PageContent {
    let (status, title, step) = error.presentation();
    let is_unavailable = error.kind == ErrorKind::Unavailable;
    let mut nodes = Vec::new();
    if is_unavailable && session::is_recent_operator(request) {
        nodes = with_timeout(Box::pin(unresponsive_nodes(request))).await.unwrap_or_default();
    }
    let is_outage = *error == ConsoleError::outage();
    let title = if is_outage { "Most metadata nodes are not responding" } else { title };
    let text = prose(&sentence(&error.text));
    let template =
        ErrorPage { title, text, step, is_live: is_unavailable && is_repeatable, is_outage, nodes };
    let mut page = PageContent::new(Section::None, title, &template);
    page.status = status;
    page
}

/// Lists the metadata nodes that do not respond. Each node is queried directly, so this needs no majority.
async fn unresponsive_nodes(request: &ConsoleRequest) -> Result<Vec<Markup>, ConsoleError> {
    let cluster = request.gateway_cluster();
    let (map, reports) = (cluster.cached_map().await?, cluster.status().await?);
    let problems = client::problems(&map, &reports).into_iter();
    let unresponsive = problems.filter(|problem| problem.kind == ProblemKind::NodeSilent);
    Ok(unresponsive.map(|problem| prose(&sentence(&problem.text))).collect())
}
