//! The rule for all forms: a refused form comes back on its page, with what the user entered and the error at its field.
//!
//! No template or handler has code for that. [`link_to_page`] gives each form a hidden field with the URL of its page.
//! If the handler of the form fails, `serve` renders that page again, and [`show_refusal`] edits the page's HTML. A
//! handler only names the field, with [`ConsoleError::at`], if its form has several.
//!
//! - `tags`: the HTML as a list of tags. `form`: recognizes the form of a request, and fills it in.

mod form;
mod tags;

use crate::{
    failure::ConsoleError,
    format::sentence,
    links::{FROM_PAGE, link},
    markup::{Markup, prose},
};
use askama::Template;
use client::ErrorKind;
use form::{Form, forms_in};
pub use form::{NEW_ID, Submission};
use tags::{Document, escape};

/// The ID of the element with the error. `console.js` knows it too.
const ERROR_ID: &str = "form-error";

#[derive(Template)]
#[template(
    ext = "html",
    source = r#"<span id="{{ self::ERROR_ID }}" class="alert" role="alert" data-page="{{ page }}"
{%- if !is_at_field %} tabindex="-1" autofocus{% endif %}>{{ text }}
{%- if let Some(step) = step %} {{ step }}{% endif %}
{%- if is_stale %} <a href="{{ page }}">Load the page again</a>{% endif %}</span>"#
)]
struct ErrorMessage<'a> {
    text: Markup,
    step: Option<&'static str>,
    page: &'a str,
    is_at_field: bool,
    /// Whether the form was filled in for an earlier state, so that sending it again cannot succeed.
    is_stale: bool,
}

/// Disables the buttons of each form that would change something.
pub fn read_only(content: &Markup) -> Markup {
    let mut document = Document::parse(content);
    for form in forms_in(&document) {
        if document.tags[form.start()].is("method", "post") {
            let tags = document.tags[form.start()..form.end()].iter_mut();
            tags.filter(|tag| tag.name() == "button")
                .for_each(|tag| tag.set_flag("disabled", true));
        }
    }
    document.into_markup()
}

/// Makes each form of a page send `page` in the field [`FROM_PAGE`], unless the form names a page itself.
pub fn link_to_page(content: &Markup, page: &str) -> Markup {
    let mut document = Document::parse(content);
    for form in forms_in(&document) {
        if form.has_field(&document, FROM_PAGE) {
            continue;
        }
        let tag = &mut document.tags[form.start()];
        if tag.has("enctype") {
            // Only the handler reads a multipart body.
            let action = tag.get("action").unwrap_or_default();
            let separator = if action.contains('?') { '&' } else { '?' };
            let parameter = link("", &[(FROM_PAGE, page)]);
            tag.set("action", &format!("{action}{separator}{}", &parameter[1..]));
        } else {
            let field =
                format!(r#"<input type="hidden" name="{FROM_PAGE}" value="{}">"#, escape(page));
            // At the end, because the style sheet has rules for first children.
            document.insert_before(form.end(), &field);
        }
    }
    document.into_markup()
}

/// Whether a page has the form that was sent.
pub fn has_form(content: &Markup, sent: &Submission<'_>) -> bool {
    Form::sent(&Document::parse(content), sent).is_some()
}

/// Shows an error in the form that was sent, and fills that form in again. `page` is the URL of the page.
///
/// An error without a field stands at the top of the form, or of the page if the form is no longer there.
pub fn show_refusal(
    content: &Markup,
    sent: &Submission<'_>,
    error: &ConsoleError,
    page: &str,
) -> Markup {
    let mut document = Document::parse(content);
    let form = Form::sent(&document, sent);
    let field = form.as_ref().and_then(|form| form.field_of(&document, sent, error));
    let is_stale = field.is_none() && error.kind == ErrorKind::Conflict;
    let message = Markup::of(&ErrorMessage {
        text: prose(&sentence(&error.text)),
        step: error.step_in_form(),
        page,
        is_at_field: field.is_some(),
        is_stale,
    })
    .to_string();
    if let Some(form) = &form {
        form.fill_in(&mut document, sent.fields);
    }
    match (form, field) {
        (_, Some(field)) => show_at_field(&mut document, field, &message),
        (Some(form), None) => {
            document.tags[form.start()].set("aria-describedby", ERROR_ID);
            let heading = document.heading_at(form.start() + 1);
            document.open_details_around(form.start());
            document.insert_after(heading.unwrap_or(form.start()), &message);
        }
        (None, None) => document.insert_before(0, &message),
    }
    // The script would replace such an element with a fresh one, which has neither the error nor the input.
    for tag in &mut document.tags {
        tag.remove("data-live");
    }
    document.into_markup()
}

fn show_at_field(document: &mut Document, field: usize, message: &str) {
    let tag = &mut document.tags[field];
    tag.set("aria-invalid", "true");
    tag.set("aria-describedby", ERROR_ID);
    tag.set("autofocus", "");
    document.open_details_around(field);
    // Within the label, the message would become a part of the field's name.
    let outermost =
        ["fieldset", "label"].into_iter().find_map(|name| document.around(field, name).last());
    document.insert_after(document.end_of(outermost.unwrap_or(field)), message);
}

#[cfg(test)]
mod tests {
    use super::*;
    use gateway::http::query::Query;
    use http::Method;
    use proptest::prelude::*;

    fn refuse(html: &str, fields: &str, error: &ConsoleError) -> String {
        let fields = Query::parse(fields).unwrap();
        let sent = Submission { method: &Method::POST, page: "p", fields: &fields };
        show_refusal(&Markup::from_html(html.to_owned()), &sent, error, "p").to_string()
    }

    #[test]
    fn a_form_for_another_row_does_not_get_the_input() {
        let html = r#"<form method="post" action="p"><input type="hidden" name="row" value="a"><input name="x"><button></button></form>"#;
        let error = ConsoleError::invalid("no");
        assert!(refuse(html, "row=b&x=1", &error).ends_with(html));
        assert!(
            refuse(html, "row=a&x=1", &error).contains(r#"name="x" value="1" aria-invalid="true""#)
        );
    }

    proptest! {
        #[test]
        fn no_input_creates_a_tag_or_an_attribute(text in "[<>\"'&#;=/ a\n]{0,40}|\\PC{0,100}") {
            let html = r#"<form method="post" action="p"><input name="x"><textarea name="y"></textarea><button></form>"#;
            let fields = link("", &[("x", &text), ("y", &text)]);
            let error = ConsoleError::invalid("no");
            let shown = refuse(html, fields.trim_start_matches('?'), &error);
            let document = Document::parse(&Markup::from_html(shown));
            let names: Vec<_> = document.tags.iter().map(|tag| tag.name()).collect();
            prop_assert_eq!(names, ["form", "span", "/span", "input", "textarea", "/textarea", "button", "/form"]);
            prop_assert_eq!(document.tags[3].get("value").unwrap_or_default(), text);
        }
    }
}
