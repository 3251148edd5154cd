//! Handler responses, and the layout around every page.

use crate::{
    assets,
    failure::{ConsoleError, Result},
    markup::{self, Markup},
    navigation::{self, Section, Tab},
    sign::sign,
};
use askama::Template;
use client::{UserName, admin::Role};
use diagnosis::Headline;
use gateway::http::headers;
use http::{Response, StatusCode};
use transport::{Body, full_body};

/// The result of a handler.
pub type HandlerResult = Result<Reply>;

/// A handler's response.
pub enum Reply {
    /// A page, before the layout is applied.
    Page(PageContent),
    /// Any other response.
    Other(Box<Response<Body>>),
}

impl Reply {
    /// Sets the HTTP status of a page.
    pub fn with_status(self, status: StatusCode) -> Self {
        match self {
            Self::Page(page) => Self::Page(PageContent { status, ..page }),
            other => other,
        }
    }

    /// Shows an error in the request's form, for a handler that renders the page of that form itself.
    pub fn with_refusal(self, error: ConsoleError) -> Self {
        match self {
            Self::Page(page) => Self::Page(PageContent { refusal: Some(error), ..page }),
            other => other,
        }
    }
}

/// The content of a page.
pub struct PageContent {
    /// Its section in the navigation bar.
    pub section: Section,
    /// The HTTP status.
    pub status: StatusCode,
    /// Why the request's form was refused.
    pub refusal: Option<ConsoleError>,
    /// The result of the form that has led to this page.
    pub notice: Option<Markup>,
    pub content: Markup,
    title: String,
}

impl PageContent {
    /// Renders a template as a page.
    pub fn new(section: Section, title: &str, template: &impl Template) -> Self {
        Self {
            section,
            status: StatusCode::OK,
            refusal: None,
            notice: None,
            title: markup::plain_name(title),
            content: Markup::of(template),
        }
    }

    /// Renders the page in the layout, with the user's navigation bar and the health summary.
    pub fn with_layout(
        self,
        user: Option<(&UserName, Role)>,
        headline: Option<Headline>,
        banner: Option<String>,
    ) -> Response<Body> {
        let [style, script, icon] = assets::ASSETS.each_ref().map(|asset| asset.link.as_str());
        // The key in `CAIRN_S3_ACCESS_KEY` is such an admin. Admins of other accounts do not run the server.
        let is_default_admin = user.is_some_and(|(name, role)| {
            role == Role::Admin
                && name.account().is_some_and(|account| account.as_str() == model::DEFAULT_ACCOUNT)
        });
        let layout = PageLayout {
            page: &self,
            tabs: navigation::tabs(user.map(|(_, role)| role), self.section),
            subtabs: navigation::subtabs(self.section),
            user: user.map(|(name, _)| markup::name(&name.to_string())),
            state: headline.as_ref().map(sign),
            stale_state: sign(&Headline::without_report()),
            banner: banner.as_deref().map(markup::prose),
            is_default_admin,
            style,
            script,
            icon,
        };
        text_response(self.status, "text/html; charset=utf-8", Markup::of(&layout).to_string())
    }
}

#[derive(Template)]
#[template(path = "layout.html")]
struct PageLayout<'a> {
    page: &'a PageContent,
    tabs: Vec<Tab>,
    subtabs: Vec<Tab>,
    user: Option<Markup>,
    state: Option<Markup>,
    /// What the script shows instead while the server does not respond.
    stale_state: Markup,
    banner: Option<Markup>,
    is_default_admin: bool,
    style: &'a str,
    script: &'a str,
    icon: &'a str,
}

impl From<Response<Body>> for Reply {
    fn from(response: Response<Body>) -> Self {
        Self::Other(Box::new(response))
    }
}

/// Responds with a page rendered from a template.
pub fn page(section: Section, title: &str, template: &impl Template) -> HandlerResult {
    Ok(Reply::Page(PageContent::new(section, title, template)))
}

/// Redirects the browser to a page with a 303.
pub fn redirect(link: &str) -> HandlerResult {
    Ok(redirect_response(link).into())
}

/// Builds a 303 response.
pub fn redirect_response(link: &str) -> Response<Body> {
    let mut response = text_response(StatusCode::SEE_OTHER, "text/plain", String::new());
    headers::set(response.headers_mut(), "location", link);
    response
}

/// A JSON response for the script.
pub fn json(status: StatusCode, value: &serde_json::Value) -> Response<Body> {
    text_response(status, "application/json", value.to_string())
}

fn text_response(status: StatusCode, media_type: &str, text: String) -> Response<Body> {
    let mut response = Response::new(full_body(text));
    *response.status_mut() = status;
    headers::set(response.headers_mut(), "content-type", media_type);
    response
}
