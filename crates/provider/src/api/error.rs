//! Why a request failed.

use http::HeaderMap;
use s3::xml::XmlElement;
use std::fmt;

/// Maximum length of a text that a server supplied.
const MAX_QUOTED_CHARACTERS: usize = 600;

const REGION: &str = "x-amz-bucket-region";

/// The result of a request.
pub type ApiResult<T> = Result<T, ApiError>;

/// A request that failed.
#[derive(Debug, Clone)]
pub struct ApiError {
    /// How far the request got.
    pub kind: ApiErrorKind,
    /// The HTTP status; 0 without a response.
    pub status: u16,
    /// The S3 error code; empty without one.
    pub code: String,
    /// The server's message, or the cause.
    pub message: String,
    /// The headers of the response.
    pub headers: Box<HeaderMap>,
}

/// The kinds of failed requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ApiErrorKind {
    /// The settings, the request or the server's certificate are not valid. Nothing was sent.
    Invalid,
    /// The server's certificate is not trusted, which a file of certificates can change. Nothing was sent.
    Untrusted,
    /// Connecting failed. Nothing was sent.
    Unreachable,
    /// The connection broke or stalled. The request may have taken effect, or may still do so.
    Interrupted,
    /// The stream of the request's body failed. The server got an incomplete body.
    Body,
    /// The server responded with an error.
    Rejected,
    /// The response cannot be parsed, or is too large.
    Malformed,
}

impl ApiError {
    /// An error without a response.
    pub fn new(kind: ApiErrorKind, message: impl Into<String>) -> Self {
        let message = message.into();
        Self { kind, status: 0, code: String::new(), message, headers: Box::default() }
    }

    /// The error for a response that makes no sense.
    pub fn malformed(why: impl fmt::Display) -> Self {
        let why = printable(&why.to_string());
        Self::new(ApiErrorKind::Malformed, format!("the server's response is not valid: {why}"))
    }

    pub(super) fn invalid(message: impl Into<String>) -> Self {
        Self::new(ApiErrorKind::Invalid, message)
    }

    pub(crate) fn unbuildable(error: http::Error) -> Self {
        Self::invalid(format!("cannot build a request: {error}"))
    }

    pub(super) fn interrupted(error: hyper::Error) -> Self {
        let error: &(dyn std::error::Error + 'static) = &error;
        let cause = std::iter::successors(Some(error), |&error| error.source()).last();
        let problem = transport::connection_problem(cause.unwrap_or(error));
        let message = format!("the connection broke: {problem}");
        Self::new(ApiErrorKind::Interrupted, message)
    }

    pub(super) fn stalled() -> Self {
        Self::new(ApiErrorKind::Interrupted, "the server stopped responding")
    }

    /// Reads an error response. MinIO and Cairn repeat the error in headers if the response has no body.
    pub(super) fn rejected(status: u16, mut headers: HeaderMap, body: &XmlElement) -> Self {
        let field = |element, header| {
            let text = body.text_of(element).ok().flatten();
            printable(text.or_else(|| header_text(&headers, header)).unwrap_or_default())
        };
        let code = field("Code", "x-minio-error-code");
        let message = field("Message", "x-minio-error-desc");
        let region = Some(field("Region", REGION)).filter(|region| !region.is_empty());
        if let Some(region) = region.and_then(|region| region.parse().ok()) {
            headers.insert(REGION, region);
        }
        Self { kind: ApiErrorKind::Rejected, status, code, message, headers: Box::new(headers) }
    }

    /// Whether the same request may succeed later.
    pub fn is_transient(&self) -> bool {
        matches!(self.kind, ApiErrorKind::Unreachable | ApiErrorKind::Interrupted)
            || matches!(self.status, 408 | 429 | 500 | 502..=506 | 508..)
            || self.code == "RequestTimeout"
    }

    /// Whether an object, a version or a setting does not exist.
    pub fn is_not_found(&self) -> bool {
        self.status == 404 && self.code != "NoSuchBucket"
    }

    /// Whether the store is full, or a quota is reached.
    pub fn is_full(&self) -> bool {
        self.status == 507 || self.code.ends_with("QuotaExceeded")
    }

    /// The text of a header of the response.
    pub fn header(&self, name: &str) -> Option<&str> {
        header_text(&self.headers, name)
    }

    fn advice(&self) -> Option<&'static str> {
        Some(match (self.status, self.code.as_str()) {
            (_, "InvalidAccessKeyId" | "SignatureDoesNotMatch" | "ExpiredToken") => {
                "check the key file"
            }
            (_, "RequestTimeTooSkewed") => "set the clocks of both sides",
            (_, "AuthorizationHeaderMalformed") => "check the region",
            (301 | 302 | 307 | 308, _) => {
                "redirects are not followed: check the URL and the region"
            }
            _ => return None,
        })
    }
}

impl fmt::Display for ApiError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.kind != ApiErrorKind::Rejected {
            return f.write_str(&self.message);
        }
        write!(f, "the server returned {}", self.status)?;
        let (message, advice) = (self.message.trim_end_matches('.'), self.advice().unwrap_or(""));
        let parts = [(" ", self.code.as_str()), (": ", message), ("; ", advice)];
        let mut parts = parts.into_iter().filter(|(_, text)| !text.is_empty());
        parts.try_for_each(|(separator, text)| write!(f, "{separator}{text}"))
    }
}

impl std::error::Error for ApiError {}

impl From<s3::Error> for ApiError {
    fn from(error: s3::Error) -> Self {
        Self::malformed(error.reason().trim_end_matches('.'))
    }
}

pub(super) fn header_text<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    str::from_utf8(headers.get(name)?.as_bytes()).ok()
}

fn printable(text: &str) -> String {
    let characters = text.trim().chars().take(MAX_QUOTED_CHARACTERS);
    characters.map(|c| if c.is_control() { ' ' } else { c }).collect()
}
