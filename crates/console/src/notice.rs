//! The result of a form, on the page that the form redirects to. A reload of that page repeats no action.
//!
//! The notice travels sealed in the URL, so no link can claim work that was not done. It appears only for its user, on
//! its page, and for a short time.

use crate::{
    markup::Markup,
    request::UserRequest,
    seal::{open, seal},
};

/// The last parameter of the URL.
const PARAMETER: &str = "notice=";

const LIFETIME_SECONDS: u64 = 5 * 60;

/// Adds a notice to the URL of a page.
pub fn add(request: &UserRequest, link: &str, notice: &Markup) -> String {
    let start = format!("{link}{}", if link.contains('?') { '&' } else { '?' });
    let expires = request.gateway.env.now_seconds() + LIFETIME_SECONDS;
    let sealed = seal(request, &context(request, &start), &(expires, notice.to_string()));
    format!("{start}{PARAMETER}{sealed}")
}

/// The valid notice in the URL of a page.
pub fn find(request: &UserRequest, link: &str) -> Option<Markup> {
    let (start, sealed) = link.rsplit_once(PARAMETER)?;
    let (expires, html): (u64, String) = open(request, &context(request, start), sealed)?;
    (request.gateway.env.now_seconds() < expires).then(|| Markup::from_html(html))
}

fn context(request: &UserRequest, start_of_link: &str) -> String {
    format!("notice {start_of_link} {}", request.user.name)
}
