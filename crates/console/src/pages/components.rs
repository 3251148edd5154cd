//! Components that several pages share.

use crate::{
    links::Folder,
    markup::{Markup, name},
    reply::{self, HandlerResult},
    request::UserRequest,
    view::ToMarkup,
};
use askama::Template;
use operator::{Topic, advice};

/// Redirects to a page that must show a change to the cluster at once.
pub async fn show_change(request: &UserRequest, link: &str) -> HandlerResult {
    request.state.health_cache.invalidate().await;
    reply::redirect(link)
}

/// Renders a plan and its warnings in the command line's wording.
pub fn render_plan(topic: Topic<'_>) -> Markup {
    advice(topic).markup()
}

#[derive(Template)]
#[template(
    ext = "html",
    source = r#"<nav class="crumbs" aria-label="Folders">{% for (label, link) in self.0 %}<a href="{{ link }}">{{ label }}</a> / {% endfor %}</nav>"#
)]
struct BreadcrumbList(Vec<(Markup, String)>);

/// Renders the breadcrumb links of a folder, given each one's label and URL.
pub fn crumbs(links: Vec<(&str, String)>) -> Markup {
    Markup::of(&BreadcrumbList(
        links.into_iter().map(|(label, link)| (name(label), link)).collect(),
    ))
}

/// A folder's upload form, with the script's progress display.
#[derive(Template)]
#[template(path = "uploads.html")]
pub struct UploadForm {
    action: String,
    /// The page to open after the upload; empty to stay on the current page.
    then: String,
}

impl UploadForm {
    /// The form for a folder. With `create`, the first upload creates the container.
    pub fn for_folder(folder: &Folder, create: bool) -> Markup {
        let action = folder.link("upload", &[("create", if create { "yes" } else { "" })]);
        Markup::of(&Self {
            action,
            then: if create { folder.link("folder", &[]) } else { String::new() },
        })
    }
}
