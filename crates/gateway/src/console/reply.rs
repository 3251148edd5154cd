//! The answers of handlers, and the frame around every page.

use crate::{
    console::{
        assets,
        failure::Result,
        names::{self, Markup},
    },
    http::headers,
};
use askama::Template;
use client::{Role, UserName};
use http::{Response, StatusCode};
use transport::{Body, full_body};

/// The result of a handler.
pub type Outcome = Result<Reply>;

/// An answer.
pub enum Reply {
    /// A page, still without its frame.
    Page(Page),
    /// Any other.
    Other(Box<Response<Body>>),
}

/// The entries of the bar on top.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Section {
    Health,
    Files,
    Volumes,
    Work,
    Access,
    Cluster,
    None,
}

/// The content of a page.
pub struct Page {
    /// Its entry in the bar.
    pub section: Section,
    /// Its status.
    pub status: StatusCode,
    title: String,
    content: Markup,
}

impl Page {
    /// The page of a template.
    pub fn new(section: Section, title: &str, template: &impl Template) -> Self {
        Self {
            section,
            status: StatusCode::OK,
            title: names::spelled(title),
            content: Markup::of(template),
        }
    }

    /// The whole document, with the bar for a user and the sentence about health.
    pub fn framed(self, user: Option<(&UserName, Role)>, state: Option<String>) -> Response<Body> {
        use Section::*;
        let sections: &[Section] = match user {
            Some((_, Role::Operator)) => &[Health, Files, Volumes, Work, Access, Cluster],
            Some(_) => &[Files, Access],
            _ => &[],
        };
        let entry = |it: &Section| (format!("{it:?}"), *it == self.section);
        let [style, script, icon] = assets::ALL.each_ref().map(|asset| asset.link.as_str());
        let layout = Layout {
            page: &self,
            entries: sections.iter().map(entry).collect(),
            user: user.map(|(name, _)| names::name(&name.to_string())),
            state: state.as_deref().map(names::prose),
            style,
            script,
            icon,
        };
        document(self.status, "text/html; charset=utf-8", Markup::of(&layout).to_string())
    }
}

#[derive(Template)]
#[template(path = "layout.html")]
struct Layout<'a> {
    page: &'a Page,
    entries: Vec<(String, bool)>,
    user: Option<Markup>,
    state: Option<Markup>,
    style: &'a str,
    script: &'a str,
    icon: &'a str,
}

impl From<Response<Body>> for Reply {
    fn from(response: Response<Body>) -> Self {
        Self::Other(Box::new(response))
    }
}

/// The page of a template.
pub fn page(section: Section, title: &str, template: &impl Template) -> Outcome {
    Ok(Reply::Page(Page::new(section, title, template)))
}

/// Sends the browser to a page, which reads the store again.
pub fn see(link: &str) -> Outcome {
    Ok(redirection(link).into())
}

/// The same as a response.
pub fn redirection(link: &str) -> Response<Body> {
    let mut response = document(StatusCode::SEE_OTHER, "text/plain", String::new());
    headers::set(response.headers_mut(), "location", link);
    response
}

/// An answer to the script.
pub fn json(status: StatusCode, value: &serde_json::Value) -> Response<Body> {
    document(status, "application/json", value.to_string())
}

fn document(status: StatusCode, media_type: &str, text: String) -> Response<Body> {
    let mut response = Response::new(full_body(text));
    *response.status_mut() = status;
    headers::set(response.headers_mut(), "content-type", media_type);
    response
}
