//! One form of a page: whether a request came from it, and its fields.

use super::tags::{Document, Tag};
use crate::{
    failure::ConsoleError,
    links::{FROM_PAGE, split_link},
};
use client::ErrorKind;
use gateway::http::query::Query;
use http::Method;
use std::ops::Range;

/// The hidden field with a fingerprint of the state for which a form was filled in. A refused form keeps the old
/// fingerprint, so that sending it again cannot overwrite a change that the user has not seen.
const FINGERPRINT: &str = "seen";

/// The hidden field with the ID of what a form will create. It differs each time that the page is rendered.
pub const NEW_ID: &str = "new_id";

/// A request that a form has sent.
pub struct Submission<'a> {
    pub method: &'a Method,
    /// The page in the request's URL.
    pub page: &'a str,
    /// The parameters of the URL, followed by the fields of the body.
    pub fields: &'a Query,
}

impl Submission<'_> {
    fn has(&self, name: &str, value: &str) -> bool {
        self.fields.all(name).any(|sent| sent == value)
    }

    /// Whether the request went to a form's action. A form without one is sent to its own page.
    fn went_to(&self, action: Option<&str>) -> bool {
        let Some(action) = action else { return true };
        split_link(action).is_some_and(|(page, parameters)| {
            page == self.page && parameters.pairs().all(|(name, value)| self.has(name, value))
        })
    }
}

/// The indices of a form's tags, from its start tag up to its end tag.
pub struct Form(Range<usize>);

/// The forms of a page.
pub fn forms_in(document: &Document) -> Vec<Form> {
    let starts = (0..document.tags.len()).filter(|at| document.tags[*at].name() == "form");
    starts.map(|start| Form(start..document.end_of(start))).collect()
}

impl Form {
    /// The form that a request came from. Of several that could have sent it, the one with the most similar fields.
    pub fn sent(document: &Document, sent: &Submission<'_>) -> Option<Self> {
        let forms = forms_in(document).into_iter().rev();
        let possible = forms.filter(|form| form.could_send(document, sent));
        possible.max_by_key(|form| form.similarity(document, sent))
    }

    pub fn start(&self) -> usize {
        self.0.start
    }

    pub fn end(&self) -> usize {
        self.0.end
    }

    pub fn has_field(&self, document: &Document, name: &str) -> bool {
        self.fields(document).iter().any(|(_, own)| own == name)
    }

    /// The index and the name of each field, including the hidden ones.
    fn fields(&self, document: &Document) -> Vec<(usize, String)> {
        let is_field =
            |at: &usize| ["input", "select", "textarea"].contains(&document.tags[*at].name());
        let named = |at: usize| Some((at, document.tags[at].get("name")?));
        self.0.clone().filter(is_field).filter_map(named).collect()
    }

    /// The position of the pressed button among the form's buttons.
    fn pressed(&self, document: &Document, sent: &Submission<'_>) -> Option<usize> {
        let action = document.tags[self.start()].get("action");
        let mut buttons = document.tags[self.0.clone()].iter().filter(|tag| tag.name() == "button");
        buttons.position(|button| {
            let value = button.get("value").unwrap_or_default();
            sent.went_to(button.get("formaction").as_deref().or(action.as_deref()))
                && button.get("name").is_none_or(|name| sent.has(&name, &value))
        })
    }

    fn could_send(&self, document: &Document, sent: &Submission<'_>) -> bool {
        // Hidden fields tell the forms of a list's rows apart.
        let differs = |(at, name): &(usize, String)| {
            let tag = &document.tags[*at];
            tag.is("type", "hidden")
                && ![FINGERPRINT, FROM_PAGE, NEW_ID].contains(&name.as_str())
                && !sent.has(name, &tag.get("value").unwrap_or_default())
        };
        document.tags[self.start()].is("method", "post") == (sent.method == Method::POST)
            && self.pressed(document, sent).is_some()
            && !self.fields(document).iter().any(differs)
    }

    /// One point for each field or button that was sent, and one less for each field that should have been.
    fn similarity(&self, document: &Document, sent: &Submission<'_>) -> i64 {
        let points = |tag: &Tag| match tag.get("name") {
            None => 0,
            Some(name) if tag.name() == "button" || tag.is("type", "checkbox") => {
                sent.has(&name, &ticked_value(tag)).into()
            }
            Some(name) if sent.fields.has(&name) => 1,
            Some(_) => -1,
        };
        document.tags[self.0.clone()].iter().map(points).sum()
    }

    /// The field that an error is about: the one that it names, or else the only one that the form's main button sends.
    pub fn field_of(
        &self,
        document: &Document,
        sent: &Submission<'_>,
        error: &ConsoleError,
    ) -> Option<usize> {
        let mut fields = self.fields(document);
        fields.retain(|(at, _)| !document.tags[*at].is("type", "hidden"));
        if let Some(field) = &error.field {
            let mut named = fields.iter().filter(|(_, name)| *name == field.name);
            return named.nth(field.row).map(|(at, _)| *at);
        }
        let is_about_input = matches!(
            error.kind,
            ErrorKind::Invalid | ErrorKind::NotFound | ErrorKind::AlreadyExists
        );
        fields.retain(|(at, _)| !document.tags[*at].is("type", "checkbox"));
        match fields[..] {
            [(only, _)] if is_about_input && self.pressed(document, sent) == Some(0) => Some(only),
            _ => None,
        }
    }

    /// Puts the sent values into the fields. Passwords, and fields with the attribute `data-secret`, stay empty.
    pub fn fill_in(&self, document: &mut Document, sent: &Query) {
        let fields = self.fields(document);
        for (position, (at, name)) in fields.iter().enumerate() {
            // Counted from the end, because the URL may have a parameter of the same name.
            let later = fields[position + 1..].iter().filter(|(_, other)| other == name).count();
            let values: Vec<_> = sent.all(name).collect();
            let value = values.iter().rev().nth(later).copied();
            let tag = &mut document.tags[*at];
            let kind = tag.get("type").unwrap_or_else(|| tag.name().to_owned());
            match (kind.as_str(), value) {
                _ if tag.has("data-secret") => {}
                ("checkbox" | "radio", _) => {
                    let own = ticked_value(tag);
                    tag.set_flag("checked", values.contains(&own.as_str()));
                }
                ("hidden", Some(value)) if name == FINGERPRINT => tag.set("value", value),
                ("password" | "file" | "hidden", _) | (_, None) => {}
                // Browsers drop the first line break.
                ("textarea", Some(value)) => tag.set_text(&format!("\n{value}")),
                ("select", Some(value)) => {
                    let end = document.end_of(*at);
                    select(&mut document.tags[*at..end], value);
                }
                (_, Some(value)) => tag.set("value", value),
            }
        }
    }
}

/// What a box sends if it is ticked.
fn ticked_value(tag: &Tag) -> String {
    tag.get("value").unwrap_or_else(|| "on".to_owned())
}

/// Selects the option with a value, if there is one.
fn select(tags: &mut [Tag], value: &str) {
    let has_value = |option: &Tag| {
        option.get("value").unwrap_or_else(|| option.text().trim().to_owned()) == value
    };
    let options: Vec<_> = tags.iter_mut().filter(|tag| tag.name() == "option").collect();
    if options.iter().any(|option| has_value(option)) {
        for option in options {
            let is_chosen = has_value(option);
            option.set_flag("selected", is_chosen);
        }
    }
}
