//! The error page.

use crate::{
    failure::ConsoleError,
    format::sentence,
    markup::{Markup, prose},
    navigation::Section,
    reply::PageContent,
    request::ConsoleRequest,
    session::{self, with_timeout},
};
use askama::Template;
use client::ErrorKind;
use diagnosis::{outage::RestoreAdvice, words::format_silent_node};

#[derive(Template)]
#[template(path = "error.html")]
struct ErrorPage {
    title: &'static str,
    text: Markup,
    step: &'static str,
    /// Whether the page retries automatically.
    is_live: bool,
    is_outage: bool,
    outage_steps: Markup,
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
    let mut advice = RestoreAdvice::default();
    if is_unavailable && session::is_recent_operator(request) {
        advice = with_timeout(Box::pin(find_survivors(request))).await.unwrap_or_default();
    }
    let is_outage = *error == ConsoleError::outage();
    let title = if is_outage { "Most metadata nodes are not responding" } else { title };
    let text = prose(&error.sentence_with_field());
    let describe = |address: &String| prose(&sentence(&format_silent_node(address)));
    let template = ErrorPage {
        title,
        text,
        step,
        is_live: is_unavailable && is_repeatable,
        is_outage,
        outage_steps: prose(&sentence(&advice.text())),
        nodes: advice.missing.iter().map(describe).collect(),
    };
    let mut page = PageContent::new(Section::None, title, &template);
    page.status = status;
    page
}

/// Finds the metadata nodes that respond, and those that do not. Each node is queried directly, so this needs no majority.
async fn find_survivors(request: &ConsoleRequest) -> Result<RestoreAdvice, ConsoleError> {
    let mut advice = RestoreAdvice::default();
    for report in request.gateway_cluster().status().await? {
        let list = if report.status.is_ok() { &mut advice.survivors } else { &mut advice.missing };
        list.push(report.node.address);
    }
    Ok(advice)
}
