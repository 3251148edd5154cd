//! Pieces that several pages have.

use crate::console::{
    links::Folder,
    names::{Markup, name, prose},
    words::{capital, sentence},
};
use askama::Template;
use client::{Advice, Topic, advice};

/// Labels with their values.
#[derive(Default, Template)]
#[template(
    ext = "html",
    source = "<dl>{% for (label, value) in self.0 %}<dt>{{ label }}<dd>{{ value }}{% endfor %}</dl>"
)]
pub struct Facts(Vec<(String, Markup)>);

impl Facts {
    /// Adds a line of words, unless they are empty.
    pub fn say(&mut self, label: &str, text: &str) -> &mut Self {
        self.0.extend((!text.is_empty()).then(|| (capital(label), prose(text))));
        self
    }

    /// Adds a line with a name, unless that is empty.
    pub fn name(&mut self, label: &str, text: &str) -> &mut Self {
        self.0.extend((!text.is_empty()).then(|| (capital(label), name(text))));
        self
    }

    /// The list.
    pub fn markup(&self) -> Markup {
        Markup::of(self)
    }
}

#[derive(Template)]
#[template(
    ext = "html",
    source = r#"<p>{{ verdict }}</p>{% for (text, step) in notes %}<p><span class="alert">{{ text }}</span> {{ step }}</p>{% endfor %}"#
)]
struct Plan {
    verdict: Markup,
    notes: Vec<(Markup, Markup)>,
}

/// The sentences of the command line about a plan, with its warnings.
pub fn plan(topic: Topic<'_>) -> Markup {
    let Advice { verdict, notes } = advice(topic);
    let said = |text: &str| prose(&sentence(text));
    let notes = notes
        .iter()
        .map(|note| (said(&note.text), note.step.as_deref().map(said).unwrap_or_default()));
    Markup::of(&Plan { verdict: said(&verdict), notes: notes.collect() })
}

#[derive(Template)]
#[template(
    ext = "html",
    source = r#"<nav class="crumbs" aria-label="Folders">{% for (label, link) in self.0 %}<a href="{{ link }}">{{ label }}</a> / {% endfor %}</nav>"#
)]
struct Crumbs(Vec<(Markup, String)>);

/// Links to the levels of a folder.
pub fn crumbs(levels: Vec<(&str, String)>) -> Markup {
    Markup::of(&Crumbs(levels.into_iter().map(|(label, link)| (name(label), link)).collect()))
}

/// The form by which files go to a folder, and the script's report of them.
#[derive(Template)]
#[template(path = "uploads.html")]
pub struct Uploads {
    action: String,
    /// The page that shows the files; empty if that is this one.
    then: String,
}

impl Uploads {
    /// For a folder. With `create`, the first file makes its container.
    pub fn to(folder: &Folder, create: bool) -> Markup {
        let action = folder.link("upload", &[("create", if create { "yes" } else { "" })]);
        Markup::of(&Self {
            action,
            then: if create { folder.link("folder", &[]) } else { String::new() },
        })
    }
}
