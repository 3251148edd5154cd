//! Error responses.

use crate::http::path::escape;
use http::{HeaderName, HeaderValue, Response, StatusCode, header};
use std::borrow::Cow;
use transport::{Body, full_body};

/// An error response.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{status}: {}", self.text())]
pub struct SwiftError {
    pub status: StatusCode,
    /// Whether `text` is HTML.
    html: bool,
    /// The message; `None` for the status's default text.
    text: Option<Cow<'static, str>>,
    /// Whether a bulk report has the message too, because the status alone would mislead or not suffice.
    is_reported: bool,
    /// Further headers.
    pub(super) headers: Vec<(HeaderName, HeaderValue)>,
}

/// A result with an error response.
pub type SwiftResult<T = Response<Body>> = Result<T, SwiftError>;

impl SwiftError {
    /// An error with the status's default text.
    pub fn new(status: StatusCode) -> Self {
        Self { status, html: true, text: None, is_reported: false, headers: Vec::new() }
    }

    pub fn with_message(status: StatusCode, text: impl Into<Cow<'static, str>>) -> Self {
        Self { html: false, text: Some(text.into()), ..Self::new(status) }
    }

    /// An error whose message also appears in a bulk report.
    pub fn reported(status: StatusCode, text: impl Into<Cow<'static, str>>) -> Self {
        Self { is_reported: true, ..Self::with_message(status, text) }
    }

    /// The entry for one name in a bulk report.
    pub fn report_entry(&self) -> String {
        let status = status_line(self.status);
        if self.is_reported { format!("{status}: {}", self.text()) } else { status }
    }

    /// An error with an HTML page.
    pub fn page(status: StatusCode, page: String) -> Self {
        Self { html: true, ..Self::with_message(status, page) }
    }

    /// 400 with a message.
    pub fn bad_request(text: impl Into<Cow<'static, str>>) -> Self {
        Self::with_message(StatusCode::BAD_REQUEST, text)
    }

    /// 404.
    pub fn not_found() -> Self {
        Self::new(StatusCode::NOT_FOUND)
    }

    /// Adds a header.
    pub fn header(mut self, name: HeaderName, value: impl Into<HeaderValue>) -> Self {
        self.headers.push((name, value.into()));
        self
    }

    /// Adds a header, unless the text is not a valid header value.
    pub fn text_header(self, name: HeaderName, text: &str) -> Self {
        match HeaderValue::from_str(text) {
            Ok(value) => self.header(name, value),
            Err(_) => self,
        }
    }

    /// The error message.
    pub fn text(&self) -> Cow<'static, str> {
        self.text.clone().unwrap_or_else(|| explanation(self.status).into())
    }

    /// Builds the response.
    pub fn into_response(self) -> Response<Body> {
        let text = match self.text {
            Some(page) if self.html => page.into_owned(),
            // The text may quote the client.
            Some(text) => text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;"),
            None => {
                let title = self.status.canonical_reason().unwrap_or("Error");
                format!("<html><h1>{title}</h1><p>{}</p></html>", explanation(self.status))
            }
        };
        let mut response = Response::new(full_body(text));
        *response.status_mut() = self.status;
        response
            .headers_mut()
            .insert(header::CONTENT_TYPE, HeaderValue::from_static("text/html; charset=UTF-8"));
        for (name, value) in self.headers {
            response.headers_mut().insert(name, value);
        }
        response
    }
}

/// A status with its reason.
pub fn status_line(status: StatusCode) -> String {
    format!("{} {}", status.as_u16(), status.canonical_reason().unwrap_or("Unknown"))
}

/// The explanation of a status for the client.
fn explanation(status: StatusCode) -> &'static str {
    match status.as_u16() {
        304 => "",
        400 => {
            "The server could not comply with the request since it is either malformed or \
             otherwise incorrect."
        }
        401 => {
            "This server could not verify that you are authorized to access the document you \
             requested."
        }
        403 => "Access was denied to this resource.",
        404 => "The resource could not be found.",
        405 => "The method is not allowed for this resource.",
        406 => "The resource is not available in a format acceptable to your browser.",
        408 => "The server has waited too long for the request to be sent by the client.",
        409 => "There was a conflict when trying to complete your request.",
        411 => "Content-Length header required.",
        412 => "A precondition for this request was not met.",
        413 => "The body of your request was too large for this server.",
        416 => "The Range requested is not available.",
        422 => "Unable to process the contained instructions",
        499 => "This request was cancelled by the client.",
        501 => "The requested method is not implemented by this server.",
        507 => "There was not enough space to save the resource.",
        503 => "The server is currently unavailable. Please try again at a later time.",
        _ => "The server has either erred or is incapable of performing the requested operation.",
    }
}

/// The value of `WWW-Authenticate` in every 401.
pub fn challenge(realm: &str) -> String {
    format!("Swift realm=\"{}\"", escape(realm))
}
