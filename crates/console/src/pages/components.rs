//! Components that several pages share.

use crate::{
    format::{capitalize, sentence},
    links::Folder,
    markup::{Markup, name, prose},
};
use askama::Template;
use operator::{Advice, Topic, advice};

/// A list of labels with their values.
#[derive(Default, Template)]
#[template(
    ext = "html",
    source = "<dl>{% for (label, value) in self.0 %}<dt>{{ label }}<dd>{{ value }}{% endfor %}</dl>"
)]
pub struct FactList(Vec<(String, Markup)>);

impl FactList {
    /// Adds a line of text, unless the text is empty.
    pub fn add_text(&mut self, label: &str, text: &str) -> &mut Self {
        self.0.extend((!text.is_empty()).then(|| (capitalize(label), prose(text))));
        self
    }

    /// Adds a line with a user-supplied name, unless the name is empty.
    pub fn add_name(&mut self, label: &str, text: &str) -> &mut Self {
        self.0.extend((!text.is_empty()).then(|| (capitalize(label), name(text))));
        self
    }

    /// Renders the list.
    pub fn markup(&self) -> Markup {
        Markup::of(self)
    }
}

#[derive(Template)]
#[template(
    ext = "html",
    source = r#"<p>{{ verdict }}</p>{% for (text, step) in notes %}<p><span class="alert">{{ text }}</span> {{ step }}</p>{% endfor %}"#
)]
struct AdviceBlock {
    verdict: Markup,
    notes: Vec<(Markup, Markup)>,
}

/// Renders a plan and its warnings in the command line's wording.
pub fn render_plan(topic: Topic<'_>) -> Markup {
    advice_block(advice(topic))
}

/// Renders a verdict with its notes.
pub fn advice_block(Advice { verdict, notes }: Advice) -> Markup {
    let render = |text: &str| prose(&sentence(text));
    let notes = notes
        .iter()
        .map(|note| (render(&note.text), note.step.as_deref().map(render).unwrap_or_default()));
    Markup::of(&AdviceBlock { verdict: render(&verdict), notes: notes.collect() })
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
