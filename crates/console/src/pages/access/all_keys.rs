//! The access keys of all users, for operators.

use crate::{
    links::link,
    markup::Markup,
    navigation::Section,
    reply::{self, HandlerResult},
    request::UserRequest,
    view::ToMarkup,
};
use askama::Template;
use model::Right;
use operate::tasks::{
    Task,
    keys::{KeyView, ListKeys},
};

/// The number of keys per page.
const PAGE_SIZE: usize = 200;

#[derive(Template)]
#[template(path = "access/all_keys.html")]
struct AllKeysPage {
    table: Markup,
    next: Option<String>,
}

/// Renders the page.
pub async fn show(request: &UserRequest) -> HandlerResult {
    request.require(Right::Cluster)?;
    let mut keys = Box::pin(ListKeys { user: None }.run(&request.task_context())).await?.keys;
    keys.retain(|key| key.access_key.as_str() >= request.text("from"));
    keys.sort_by(|a, b| a.access_key.as_str().cmp(b.access_key.as_str()));
    let next = keys.get(PAGE_SIZE).map(|key| link("keys", &[("from", key.access_key.as_str())]));
    keys.truncate(PAGE_SIZE);
    let page = AllKeysPage { table: KeyView::table(&keys).markup(), next };
    reply::page(Section::Access, "All access keys", &page)
}
