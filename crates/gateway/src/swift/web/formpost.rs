//! Swift's FormPost: a form signed by the owner allows uploads under a prefix until it expires, with limits on
//! the number and size of files.

use crate::{
    http::{
        body::{BodyError, BodyFrames, RequestPayload},
        form_data::{FormError, FormEvent, FormParser, parameters},
        headers,
    },
    swift::{
        access::{
            caller::SwiftCaller,
            grant::SignatureGrant,
            signature::{HmacSignature, TempUrlKey, keys},
        },
        call::SwiftCall,
        dispatch::handle_call,
        error::{SwiftError, SwiftResult},
        path::{container_name, object_name},
    },
};
use bytes::Bytes;
use futures::StreamExt;
use http::{HeaderMap, Method, Response, StatusCode, header};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use std::collections::BTreeMap;
use tokio::sync::mpsc;
use transport::{Body, full_body};

/// The maximum size of a non-file field. Longer values are truncated.
const MAX_FIELD_BYTES: usize = 4096;

/// The maximum number of fields in a form.
const MAX_FIELDS: usize = 256;

/// The number of buffers of a file that are queued for its PUT.
const QUEUED_BUFFERS: usize = 4;

/// The multipart boundary, if the request is a form upload.
pub fn boundary(method: &Method, headers: &HeaderMap) -> Option<String> {
    let kind = headers.get(header::CONTENT_TYPE).filter(|_| *method == Method::POST)?;
    let (kind, parameters) = parameters(kind.to_str().ok()?);
    let boundary = parameters.into_iter().find(|(name, _)| name == "boundary")?.1;
    (kind == "multipart/form-data").then_some(boundary)
}

/// The outcome of a form.
struct FormResult {
    status: StatusCode,
    message: &'static str,
}

/// The fields before a file.
type FormPostFields = BTreeMap<String, String>;

/// Handles a form upload.
pub async fn handle(mut call: SwiftCall, boundary: &str) -> SwiftResult {
    let form = FormParser::new(boundary).ok_or_else(|| malformed(FormError::InvalidStart))?;
    let mut reader = FormPostReader { form, frames: call.body.frames() };
    let mut fields = FormPostFields::new();
    let result = store(&call, &mut reader, &mut fields).await?;
    Ok(respond(&result, fields.get("redirect").map(String::as_str)))
}

fn malformed(error: FormError) -> SwiftError {
    SwiftError::bad_request(format!("FormPost: {error}"))
}

fn denied(reason: &'static str) -> SwiftError {
    SwiftError::with_message(StatusCode::UNAUTHORIZED, reason)
}

/// Builds the response for the browser.
fn respond(result: &FormResult, redirect: Option<&str>) -> Response<Body> {
    let FormResult { status, message } = result;
    let reason = status.canonical_reason().unwrap_or("Unknown");
    let redirect = redirect.filter(|url| !url.is_empty());
    let location = redirect.map(|url| {
        let separator = if url.contains('?') { '&' } else { '?' };
        let message = message.to_lowercase();
        let message = utf8_percent_encode(&message, NON_ALPHANUMERIC);
        format!("{url}{separator}status={}&message={message}", status.as_u16())
    });
    let location = location.filter(|url| headers::value(url).is_some());
    let Some(location) = location else {
        let text = match *message {
            "" => format!("{} {reason}", status.as_u16()),
            message => format!("{} {reason}\r\nFormPost: {message}", status.as_u16()),
        };
        let mut response = Response::new(full_body(text));
        *response.status_mut() = *status;
        headers::set(response.headers_mut(), "content-type", "text/plain");
        return response;
    };
    let value = crate::swift::listing::escape_xml(&location);
    let page =
        format!("<html><body><p><a href=\"{value}\">Click to continue...</a></p></body></html>");
    let mut response = Response::new(full_body(page));
    *response.status_mut() = StatusCode::SEE_OTHER;
    headers::set(response.headers_mut(), "location", &location);
    headers::set(response.headers_mut(), "content-type", "text/html; charset=UTF-8");
    response
}

/// Stores a form's files, stopping at the first failure.
async fn store(
    call: &SwiftCall,
    reader: &mut FormPostReader,
    fields: &mut FormPostFields,
) -> Result<FormResult, SwiftError> {
    let path = call.decoded_path();
    let keys = match &call.target.container {
        Some(container) => keys(&call.gateway, &call.target.account, container).await?,
        None => Vec::new(),
    };
    let mut files = 0;
    let mut result = None;
    loop {
        let part_headers = match reader.next().await? {
            FormEvent::Part(part_headers) => part_headers,
            FormEvent::End => break,
            _ => continue,
        };
        let part_header =
            |name: &str| part_headers.iter().find(|(n, _)| n == name).map(|(_, v)| v.as_str());
        let (kind, disposition) =
            parameters(part_header("content-disposition").unwrap_or_default());
        let disposition =
            |name: &str| disposition.iter().find(|(n, _)| n == name).map(|(_, v)| v.as_str());
        let filename =
            disposition("filename").filter(|name| kind == "form-data" && !name.is_empty());
        let Some(filename) = filename else {
            let value = reader.read_field().await?;
            if let Some(name) = disposition("name").filter(|_| fields.len() < MAX_FIELDS) {
                fields.insert(name.to_ascii_lowercase(), value);
            }
            continue;
        };
        files += 1;
        if files > numeric_field(fields, "max_file_count", "max_file_count not an integer")? {
            let message = "Max File Count Exceeded";
            return Ok(FormResult { status: StatusCode::BAD_REQUEST, message });
        }
        let grant = verify_signature(call, fields, &path, &keys)?;
        let max = numeric_field(fields, "max_file_size", "max_file_size not an integer")?;
        let mut headers = HeaderMap::new();
        for name in ["content-type", "content-encoding"] {
            if let Some(text) = fields.get(name).map(String::as_str).or_else(|| part_header(name)) {
                headers::set(&mut headers, name, text);
            }
        }
        for (field, name) in [("x_delete_at", "x-delete-at"), ("x_delete_after", "x-delete-after")]
        {
            let Some(text) = fields.get(field) else { continue };
            if text.parse::<u64>().is_err() {
                return Err(SwiftError::bad_request(format!("FormPost: {field} not an integer")));
            }
            headers::set(&mut headers, name, text);
        }
        let status = store_file(call, reader, filename, grant, headers, max).await?;
        result = Some(FormResult { status, message: "" });
        if !status.is_success() {
            break;
        }
    }
    let message = "No Files To Process";
    Ok(result.unwrap_or(FormResult { status: StatusCode::BAD_REQUEST, message }))
}

fn numeric_field(
    fields: &FormPostFields,
    name: &str,
    message: &'static str,
) -> Result<u64, SwiftError> {
    match fields.get(name).map(String::as_str).filter(|text| !text.is_empty()) {
        None => Ok(0),
        Some(text) => {
            text.trim().parse().map_err(|_| SwiftError::bad_request(format!("FormPost: {message}")))
        }
    }
}

/// Verifies the form's expiry and signature.
fn verify_signature(
    call: &SwiftCall,
    fields: &FormPostFields,
    path: &str,
    keys: &[TempUrlKey],
) -> Result<SignatureGrant, SwiftError> {
    let invalid = || denied("FormPost: Invalid Signature");
    let container = call.target.container.clone().ok_or_else(invalid)?;
    if numeric_field(fields, "expires", "expired not an integer")? < call.now() {
        return Err(denied("FormPost: Form Expired"));
    }
    let message = string_to_sign(fields, path);
    let value = fields.get("signature").and_then(|text| HmacSignature::parse(text));
    let value = value.ok_or_else(invalid)?;
    let key = keys.iter().find(|key| value.verify(&key.key, message.as_bytes()));
    Ok(SignatureGrant {
        method: Method::PUT,
        account: call.target.account.clone(),
        container,
        is_account_key: key.ok_or_else(invalid)?.is_account_key,
    })
}

/// The string to sign.
fn string_to_sign(fields: &FormPostFields, path: &str) -> String {
    let field = |name: &str, default: &'static str| {
        let text = fields.get(name).map(String::as_str).filter(|text| !text.is_empty());
        text.unwrap_or(default).to_owned()
    };
    let (size, count) = (field("max_file_size", "0"), field("max_file_count", "0"));
    format!("{path}\n{}\n{size}\n{count}\n{}", field("redirect", ""), field("expires", "0"))
}

/// Streams one file to the cluster as a PUT subrequest.
async fn store_file(
    call: &SwiftCall,
    reader: &mut FormPostReader,
    filename: &str,
    grant: SignatureGrant,
    mut headers: HeaderMap,
    max: u64,
) -> Result<StatusCode, SwiftError> {
    let mut target = call.target.clone();
    let prefix = target.object.as_ref().map(|prefix| prefix.as_str()).unwrap_or_default();
    target.object = Some(object_name(&format!("{prefix}{filename}"))?);
    target.container = Some(container_name(grant.container.as_str())?);
    headers::set(&mut headers, "transfer-encoding", "chunked");
    for name in [header::ORIGIN, header::REFERER, header::USER_AGENT] {
        headers.extend(call.headers.get(&name).map(|value| (name, value.clone())));
    }
    let (sender, receiver) = mpsc::channel(QUEUED_BUFFERS);
    let frames = futures::stream::unfold(receiver, |mut receiver| async move {
        receiver.recv().await.map(|item| (item, receiver))
    });
    let put = SwiftCall {
        headers,
        body: RequestPayload::from_stream(Box::pin(frames)),
        caller: SwiftCaller::Signed(grant),
        ..call.subrequest(Method::PUT, target)
    };
    let feed = async move { reader.forward_file(sender, max).await };
    let (stored, feed_result) = tokio::join!(Box::pin(handle_call(put)), feed);
    if feed_result?.is_too_large {
        return Err(SwiftError::bad_request("FormPost: max_file_size exceeded"));
    }
    Ok(stored.map_or_else(|error| error.status, |response| response.status()))
}

/// The outcome of reading a file's bytes.
struct FeedResult {
    is_too_large: bool,
}

/// A streaming form reader.
struct FormPostReader {
    form: FormParser,
    frames: BodyFrames,
}

impl FormPostReader {
    /// The next event; never `FormEvent::NeedInput`.
    async fn next(&mut self) -> Result<FormEvent, SwiftError> {
        loop {
            match self.form.next_event().map_err(malformed)? {
                FormEvent::NeedInput => match self.frames.next().await {
                    Some(bytes) => self.form.push(&bytes?),
                    None => return Err(malformed(FormError::Malformed)),
                },
                event => return Ok(event),
            }
        }
    }

    /// Reads the rest of a non-file part.
    async fn read_field(&mut self) -> Result<String, SwiftError> {
        let mut value = Vec::new();
        while let FormEvent::Data(bytes) = self.next().await? {
            let remaining = MAX_FIELD_BYTES - value.len();
            value.extend_from_slice(&bytes[..bytes.len().min(remaining)]);
        }
        String::from_utf8(value).map_err(|_| malformed(FormError::Malformed))
    }

    /// Forwards a file's bytes. Errors are forwarded too, so that no incomplete file is stored.
    async fn forward_file(
        &mut self,
        sender: mpsc::Sender<Result<Bytes, BodyError>>,
        max: u64,
    ) -> Result<FeedResult, SwiftError> {
        let (mut size, mut is_receiving) = (0u64, true);
        loop {
            let event = self.next().await;
            match event {
                Ok(FormEvent::Data(bytes)) => {
                    size += bytes.len() as u64;
                    if size > max {
                        let _ = sender.send(Err(BodyError::TooLarge)).await;
                        return Ok(FeedResult { is_too_large: true });
                    }
                    // If the receiver is gone, the PUT reports its own error.
                    is_receiving = is_receiving && sender.send(Ok(bytes)).await.is_ok();
                    if !is_receiving {
                        return Ok(FeedResult { is_too_large: false });
                    }
                }
                Ok(_) => return Ok(FeedResult { is_too_large: false }),
                Err(error) => {
                    let _ = sender.send(Err(BodyError::Timeout)).await;
                    return Err(error);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn string_to_sign_has_the_form_fields() {
        let mut fields = FormPostFields::new();
        assert_eq!(string_to_sign(&fields, "/v1/a/c"), "/v1/a/c\n\n0\n0\n0");
        for (name, value) in
            [("redirect", "r"), ("max_file_size", "1"), ("max_file_count", "2"), ("expires", "3")]
        {
            fields.insert(name.to_owned(), value.to_owned());
        }
        assert_eq!(string_to_sign(&fields, "/v1/a/c/p"), "/v1/a/c/p\nr\n1\n2\n3");
        assert_eq!(numeric_field(&fields, "max_file_size", "x").unwrap(), 1);
        assert!(numeric_field(&fields, "redirect", "x").is_err());
    }

    #[test]
    fn browser_is_redirected_as_the_form_specifies() {
        let result = FormResult { status: StatusCode::BAD_REQUEST, message: "No Files" };
        let sent = respond(&result, Some("http://h/p?a=b"));
        assert_eq!(sent.status(), StatusCode::SEE_OTHER);
        assert_eq!(sent.headers()["location"], "http://h/p?a=b&status=400&message=no%20files");
        assert_eq!(respond(&result, Some("")).status(), StatusCode::BAD_REQUEST);
        assert_eq!(respond(&result, Some("http://h\r\nX: y")).status(), StatusCode::BAD_REQUEST);
    }

    #[test]
    fn form_is_detected_by_its_content_type() {
        let field = |method: Method, kind: &str| {
            let mut headers = HeaderMap::new();
            headers::set(&mut headers, "content-type", kind);
            boundary(&method, &headers)
        };
        let kind = "multipart/form-data; boundary=\"a b\"";
        assert_eq!(field(Method::POST, kind).as_deref(), Some("a b"));
        assert_eq!(field(Method::PUT, kind), None);
        assert_eq!(field(Method::POST, "multipart/form-data"), None);
        assert_eq!(field(Method::POST, "text/plain; boundary=x"), None);
    }
}
