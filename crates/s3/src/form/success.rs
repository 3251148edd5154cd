//! The answer that a form asks for.

use super::fields::Fields;
use crate::{
    query::{escape, escape_path},
    xml::Writer,
};
use http::{StatusCode, Uri};

/// The answer to a form whose file is stored.
#[derive(Debug, PartialEq, Eq)]
pub struct Success {
    /// Its status.
    pub status: StatusCode,
    /// The URL of the object, or the target of the redirect.
    pub location: String,
    /// Its body.
    pub document: Option<String>,
}

impl Success {
    /// For the `fields` that were posted to `url`. `etag` has its quotes. As at AWS, a redirect that
    /// is no URL and an unknown status give the default: 204.
    pub fn of(fields: &Fields, url: &str, bucket: &str, etag: &str) -> Self {
        let key = fields.get("key").unwrap_or_default();
        let target = fields.get("success_action_redirect").or(fields.get("redirect"));
        if let Some(target) = target.filter(|target| is_url(target)) {
            let (page, fragment) = target.split_at(target.find('#').unwrap_or(target.len()));
            let joint = if page.contains('?') { '&' } else { '?' };
            let (key, etag) = (escape(key), escape(etag));
            let location = format!("{page}{joint}bucket={bucket}&key={key}&etag={etag}{fragment}");
            return Self { status: StatusCode::SEE_OTHER, location, document: None };
        }
        let location = format!("{}/{}", url.trim_end_matches('/'), escape_path(key));
        let (status, document) = match fields.get("success_action_status") {
            Some("200") => (StatusCode::OK, None),
            Some("201") => {
                let mut xml = Writer::bare("PostResponse");
                xml.text("Location", &location).text("Bucket", bucket);
                xml.text("Key", key).text("ETag", etag);
                (StatusCode::CREATED, Some(xml.finish()))
            }
            _ => (StatusCode::NO_CONTENT, None),
        };
        Self { status, location, document }
    }
}

fn is_url(text: &str) -> bool {
    !text.contains(char::is_control)
        && text.parse::<Uri>().is_ok_and(|url| matches!(url.scheme_str(), Some("http" | "https")))
}
