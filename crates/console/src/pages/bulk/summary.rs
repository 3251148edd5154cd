//! The part of a confirmation that lists and counts the selection.

use crate::{
    failure::Result,
    format::format_bytes,
    markup::{Markup, name},
    pages::confirm::bounded_count,
    request::UserRequest,
    search::SEARCH_DURATION,
    selection::{SelectedEntry, Selection},
};
use askama::Template;
use gateway::objects::shared::reservation::PAGE_ENTRIES;
use tokio::time::Instant;

/// The objects of a folder that a change concerns.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Counted {
    Current,
    Deleted,
}

#[derive(Template)]
#[template(path = "bulk/summary.html")]
struct Summary {
    values: Vec<String>,
    /// Each entry, and the words after it.
    labels: Vec<(Markup, &'static str)>,
    /// `None` if the labels tell the number.
    count: Option<String>,
    /// The number of objects for the progress bar; empty if it is unknown.
    total: String,
}

/// Renders the selection within a form, which then sends it again.
pub async fn summary(
    request: &UserRequest,
    selection: &Selection,
    counted: Counted,
) -> Result<Markup> {
    let mut summary = Summary {
        values: selection.form_values(),
        labels: selection.entries.iter().map(|entry| label(selection, entry, counted)).collect(),
        count: None,
        total: String::new(),
    };
    if !selection.has_only_objects() {
        let count = Box::pin(count(request, selection.clone(), counted)).await?;
        let mut text = bounded_count(count.objects, "object", count.is_complete);
        if let (Some(bytes), Counted::Current) = (count.bytes, counted) {
            text += &format!(", {}", format_bytes(bytes));
        }
        summary.count = Some(text);
        if count.is_complete {
            summary.total = count.objects.to_string();
        }
    }
    // A refused form is recognized by its hidden fields.
    if let Some(sent) = request.query.get("total") {
        sent.clone_into(&mut summary.total);
    }
    Ok(Markup::of(&summary))
}

fn label(selection: &Selection, entry: &SelectedEntry, counted: Counted) -> (Markup, &'static str) {
    let relative = |text: &str| name(selection.folder.relative(text));
    match (entry, counted) {
        (SelectedEntry::Object(object), _) => (relative(object), ""),
        (SelectedEntry::Folder(prefix), Counted::Current) => {
            (relative(prefix), "and everything in it")
        }
        (SelectedEntry::Folder(prefix), Counted::Deleted) => {
            (relative(prefix), "and every deleted file in it")
        }
        (SelectedEntry::Matches(search), _) => {
            (name(&format!("All matches: {}", search.description())), "also in subfolders")
        }
    }
}

struct Count {
    objects: u64,
    /// `None` if an object was selected by its name, which does not tell its size.
    bytes: Option<u64>,
    is_complete: bool,
}

async fn count(request: &UserRequest, mut selection: Selection, counted: Counted) -> Result<Count> {
    let deadline = Instant::now() + SEARCH_DURATION;
    let mut objects = 0;
    let mut bytes = Some(0_u64);
    while !selection.is_finished() && Instant::now() < deadline {
        let list = selection.list(request.client()).deleted(counted == Counted::Deleted);
        for object in selection.next_batch(list, PAGE_ENTRIES).await? {
            objects += 1;
            let size = object.listed.map(|entry| entry.logical_size());
            bytes = bytes.zip(size).map(|(bytes, size)| bytes.saturating_add(size));
        }
    }
    Ok(Count { objects, bytes, is_complete: selection.is_finished() })
}
