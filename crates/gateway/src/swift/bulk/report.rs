//! Reports of bulk operations. If the work is slow, the response starts before the outcome is known.

use crate::{
    objects::audit_trail::OutcomeInBody,
    swift::{
        error::{SwiftError, status_line},
        listing::{ListingFormat, escape_xml},
    },
};
use bytes::Bytes;
use futures::stream;
use http::{HeaderMap, HeaderValue, Response, StatusCode, header};
use http_body::Frame;
use http_body_util::{BodyExt, StreamBody};
use serde_json::{Map, Value};
use std::{collections::BTreeMap, convert::Infallible, fmt::Write, future::Future, time::Duration};
use transport::{Body, BoxError, full_body, in_own_task};

/// The interval between keep-alive spaces.
pub const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(10);

/// The outcome of a bulk operation.
#[derive(Debug, Default)]
pub struct BulkReport {
    /// The report's fields, by name.
    pub fields: BTreeMap<&'static str, Value>,
    /// The failed names, each with its reason.
    pub errors: Vec<(String, String)>,
}

impl BulkReport {
    /// Sets the overall status and its message.
    pub fn set_status(&mut self, status: StatusCode, body: impl Into<String>) {
        self.fields.insert("Response Status", status_line(status).into());
        self.fields.insert("Response Body", body.into().into());
    }

    /// Records a stored object from its response headers.
    pub fn record_stored(&mut self, headers: &HeaderMap) {
        self.set_status(StatusCode::CREATED, "");
        for (name, field) in [(header::ETAG, "Etag"), (header::LAST_MODIFIED, "Last Modified")] {
            let value = headers.get(name).and_then(|value| value.to_str().ok());
            self.fields.insert(field, value.unwrap_or_default().into());
        }
    }

    /// Records the failure of the whole request.
    pub fn record_failure(&mut self, error: &SwiftError) {
        let reason = error.status.canonical_reason().unwrap_or_default();
        self.set_status(error.status, format!("{reason}\n{}", error.text()));
    }

    /// Renders the report. `root` is the name of the XML root element.
    pub fn render(self, format: ListingFormat, root: &str) -> String {
        match format {
            ListingFormat::Json => {
                let mut members: Map<String, Value> =
                    self.fields.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
                let error = |(name, status)| Value::Array(vec![Value::String(name), status]);
                let errors = self.errors.into_iter().map(|(n, s)| error((n, s.into())));
                members.insert("Errors".to_owned(), errors.collect());
                Value::Object(members).to_string()
            }
            ListingFormat::Xml => {
                let mut xml = format!("<{root}>\n");
                for (name, value) in self.fields {
                    let name = name.replace(' ', "_").to_lowercase();
                    let _ = writeln!(xml, "<{name}>{}</{name}>", escape_xml(&plain_text(&value)));
                }
                xml.push_str("<errors>\n");
                for (name, status) in self.errors {
                    let (name, status) = (escape_xml(&name), escape_xml(&status));
                    let _ = writeln!(
                        xml,
                        "<object><name>{name}</name><status>{status}</status></object>"
                    );
                }
                let _ = write!(xml, "</errors>\n</{root}>\n");
                xml
            }
            ListingFormat::Text => {
                let mut text = String::new();
                for (name, value) in self.fields {
                    let _ = writeln!(text, "{name}: {}", plain_text(&value));
                }
                text.push_str("Errors:\n");
                for (name, status) in self.errors {
                    let _ = writeln!(text, "{name}, {status}");
                }
                text
            }
        }
    }
}

fn plain_text(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        value => value.to_string(),
    }
}

/// The report format that the client accepts.
///
/// # Errors
/// 406 if it accepts none.
pub fn accepted_format(headers: &HeaderMap) -> Result<ListingFormat, SwiftError> {
    let accept = headers.get(header::ACCEPT).and_then(|value| value.to_str().ok());
    accept.map_or(Ok(ListingFormat::Text), ListingFormat::accepted)
}

fn content_type(format: ListingFormat) -> HeaderValue {
    HeaderValue::from_static(match format {
        ListingFormat::Text => "text/plain",
        ListingFormat::Json => "application/json",
        ListingFormat::Xml => "application/xml",
    })
}

/// A response with a report.
pub fn response(status: StatusCode, format: ListingFormat, text: String) -> Response<Body> {
    let mut response = Response::new(full_body(text));
    *response.status_mut() = status;
    response.headers_mut().insert(header::CONTENT_TYPE, content_type(format));
    response
}

/// A response that sends keep-alive spaces until the report is ready, starting immediately if `eager`. A
/// disconnect while the body streams cancels the work.
pub async fn keep_alive_response(
    status: StatusCode,
    format: ListingFormat,
    eager: bool,
    work: impl Future<Output = String> + Send + 'static,
) -> Response<Body> {
    let mut work = Box::pin(work);
    if !eager && let Ok(text) = tokio::time::timeout(KEEP_ALIVE_INTERVAL, &mut work).await {
        return response(status, format, text);
    }
    // The body is not polled while the client does not read, and the work may hold shared locks.
    let work = Box::pin(in_own_task(work));
    let space = Bytes::from_static(b" ");
    let body_bytes = stream::unfold((Some(work), Some(space.clone())), move |(work, first)| {
        let space = space.clone();
        async move {
            let mut work = work?;
            if let Some(first) = first {
                return Some((first, (Some(work), None)));
            }
            Some(match tokio::time::timeout(KEEP_ALIVE_INTERVAL, &mut work).await {
                Ok(text) => (Bytes::from(format!("\r\n\r\n{text}")), (None, None)),
                Err(_) => (space, (Some(work), None)),
            })
        }
    });
    let frames =
        futures::StreamExt::map(body_bytes, |bytes| Ok::<_, Infallible>(Frame::data(bytes)));
    let body = StreamBody::new(frames).map_err(|never| -> BoxError { match never {} });
    let mut response = Response::new(body.boxed_unsync());
    response.extensions_mut().insert(OutcomeInBody);
    *response.status_mut() = status;
    response.headers_mut().insert(header::CONTENT_TYPE, content_type(format));
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn work_goes_on_while_the_client_does_not_read() {
        let (finish, finished) = tokio::sync::oneshot::channel();
        let work = async move {
            finish.send(()).unwrap();
            String::new()
        };
        let _unread = keep_alive_response(StatusCode::OK, ListingFormat::Json, true, work).await;
        tokio::time::timeout(KEEP_ALIVE_INTERVAL, finished).await.unwrap().unwrap();
    }

    fn report() -> BulkReport {
        let mut report = BulkReport::default();
        report.set_status(StatusCode::BAD_REQUEST, "no");
        report.fields.insert("Number Deleted", 3.into());
        report.errors.push(("a<b".to_owned(), status_line(StatusCode::NOT_FOUND)));
        report
    }

    #[test]
    fn report_renders_in_swift_formats() {
        assert_eq!(
            report().render(ListingFormat::Text, "delete"),
            "Number Deleted: 3\nResponse Body: no\nResponse Status: 400 Bad Request\nErrors:\n\
             a<b, 404 Not Found\n"
        );
        let json: Value =
            serde_json::from_str(&report().render(ListingFormat::Json, "delete")).unwrap();
        let expected = serde_json::json!({
            "Number Deleted": 3, "Response Body": "no", "Response Status": "400 Bad Request",
            "Errors": [["a<b", "404 Not Found"]],
        });
        assert_eq!(json, expected);
        assert_eq!(
            report().render(ListingFormat::Xml, "delete"),
            "<delete>\n<number_deleted>3</number_deleted>\n<response_body>no</response_body>\n\
             <response_status>400 Bad Request</response_status>\n<errors>\n<object>\
             <name>a&lt;b</name><status>404 Not Found</status></object>\n</errors>\n</delete>\n"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn slow_work_sends_keep_alive_spaces() {
        let slow = || async {
            tokio::time::sleep(KEEP_ALIVE_INTERVAL * 5 / 2).await;
            "done".to_owned()
        };
        let read = |response: Response<Body>| async {
            response.into_body().collect().await.unwrap().to_bytes()
        };
        let waited = keep_alive_response(StatusCode::OK, ListingFormat::Text, false, slow()).await;
        assert_eq!(read(waited).await, "  \r\n\r\ndone");
        let eager =
            keep_alive_response(StatusCode::ACCEPTED, ListingFormat::Text, true, slow()).await;
        assert_eq!(
            (eager.status(), read(eager).await),
            (StatusCode::ACCEPTED, "   \r\n\r\ndone".into())
        );
        let quick = keep_alive_response(StatusCode::OK, ListingFormat::Text, false, async {
            "done".into()
        })
        .await;
        assert_eq!(read(quick).await, "done");
    }
}
