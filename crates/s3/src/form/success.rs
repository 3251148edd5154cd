//! The response that a form asks for.

use super::fields::PostFields;
use crate::{
    query::{escape, escape_path},
    xml::{XmlWriter, lossy},
};
use http::{StatusCode, Uri};

/// The response to a form whose file is stored.
#[derive(Debug, PartialEq, Eq)]
pub struct PostSuccess {
    pub status: StatusCode,
    /// The URL of the object, or the target of the redirect.
    pub location: String,
    pub body: Option<String>,
}

impl PostSuccess {
    /// Builds the response for `fields` posted to `url`. `etag` is quoted. As on AWS, an invalid redirect URL or
    /// an unknown status yields the default, 204.
    pub fn of(fields: &PostFields, url: &str, bucket: &str, etag: &str) -> Self {
        let key = fields.get("key").unwrap_or_default();
        let target = fields.get("success_action_redirect").or(fields.get("redirect"));
        if let Some(target) = target.filter(|target| is_url(target)) {
            let (page, fragment) = target.split_at(target.find('#').unwrap_or(target.len()));
            let separator = if page.contains('?') { '&' } else { '?' };
            let (key, etag) = (escape(key), escape(etag));
            let location =
                format!("{page}{separator}bucket={bucket}&key={key}&etag={etag}{fragment}");
            return Self { status: StatusCode::SEE_OTHER, location, body: None };
        }
        let location = format!("{}/{}", url.trim_end_matches('/'), escape_path(key));
        let (status, body) = match fields.get("success_action_status") {
            Some("200") => (StatusCode::OK, None),
            Some("201") => {
                let mut xml = XmlWriter::bare("PostResponse");
                xml.text("Location", &location).text("Bucket", bucket);
                xml.text("Key", lossy(key)).text("ETag", etag);
                (StatusCode::CREATED, Some(xml.finish()))
            }
            _ => (StatusCode::NO_CONTENT, None),
        };
        Self { status, location, body }
    }
}

fn is_url(text: &str) -> bool {
    !text.contains(char::is_control)
        && text.parse::<Uri>().is_ok_and(|url| matches!(url.scheme_str(), Some("http" | "https")))
}
