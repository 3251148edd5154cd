//! Answers that are not refusals: without a body, and to readers of a content.

use crate::{
    http::{
        condition,
        front::Front,
        headers,
        range::{self, Asked},
        time,
    },
    objects::{
        content::{Content, Flow, Origin, flowing},
        error::Error,
    },
    swift::{
        call::Call,
        refusal::{Outcome, Refusal, challenge},
    },
};
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt};
use http::{HeaderMap, HeaderName, HeaderValue, Method, Response, StatusCode, header};
use std::ops::Range;
use transport::{Body, full_body};

/// An answer without a body.
pub fn empty(status: StatusCode) -> Response<Body> {
    let mut response = Response::new(full_body(""));
    *response.status_mut() = status;
    let kind = HeaderValue::from_static("text/html; charset=UTF-8");
    response.headers_mut().insert(header::CONTENT_TYPE, kind);
    response
}

/// Adds the headers that every answer has.
pub fn finished(outcome: Outcome, front: &Front) -> Response<Body> {
    let mut response = outcome.unwrap_or_else(Refusal::into_response);
    let status = response.status();
    let headers = response.headers_mut();
    // HTTP wants one with every 401, and some clients fail without it.
    if status == StatusCode::UNAUTHORIZED && !headers.contains_key(header::WWW_AUTHENTICATE) {
        headers::set(headers, "www-authenticate", &challenge("unknown"));
    }
    if let Some(id) = headers::value(&front.transaction) {
        headers.insert(const { HeaderName::from_static("x-trans-id") }, id.clone());
        headers.insert(const { HeaderName::from_static("x-openstack-request-id") }, id);
    }
    response
}

/// Takes from an error how long caches may keep the content: they would keep the error as long.
pub fn without_lifetime(headers: &mut HeaderMap) {
    headers.remove(header::CACHE_CONTROL);
    headers.remove(header::EXPIRES);
}

/// Answers a GET or HEAD of a content, of which this is shown without its length.
pub async fn content(call: &Call, mut headers: HeaderMap, content: Content) -> Outcome {
    let Content { size, open_ended, etag, modified, in_parts, parts, origin } = content;
    let seconds = modified.div_ceil(1_000_000);
    headers::set(&mut headers, "last-modified", &time::http_seconds(seconds));
    headers.insert(header::ACCEPT_RANGES, HeaderValue::from_static("bytes"));
    let tag = etag.unwrap_or_default();
    if !tag.is_empty() && !headers.contains_key(header::ETAG) {
        headers::set(&mut headers, "etag", &tag);
    }
    if let Some(status) = condition::outcome(&call.headers, &tag, seconds, call.now()) {
        let mut response = match status {
            StatusCode::NOT_MODIFIED => Response::new(full_body("")),
            status => {
                without_lifetime(&mut headers);
                Refusal::new(status).into_response()
            }
        };
        *response.status_mut() = status;
        headers.remove(header::CONTENT_TYPE);
        for (name, value) in &headers {
            response.headers_mut().append(name, value.clone());
        }
        return Ok(response);
    }
    let asked = call.headers.get(header::RANGE).and_then(|value| value.to_str().ok());
    let asked = asked.filter(|_| condition::ranges_stand(&call.headers, &tag, seconds));
    let number = call.query.get("part-number").filter(|_| !parts.is_empty());
    let asked = match (number, &call.method) {
        (Some(number), _) => {
            headers::set(&mut headers, "x-parts-count", &parts.len().to_string());
            by_number(call, number, &parts)?
        }
        (None, &Method::HEAD) => Asked::All,
        (None, _) if open_ended => range::within(asked, size),
        (None, _) => range::asked(asked, size),
    };
    let asked = match asked {
        Asked::Parts(parts) if parts.len() > 1 && !in_parts => Asked::All,
        asked => asked,
    };
    let origin = origin.filter(|_| call.method != Method::HEAD);
    let (status, length, body) = match (origin, asked) {
        (Some(origin), Asked::All) if open_ended => {
            (StatusCode::OK, size, flowing(origin.read(0..u64::MAX)?).await?)
        }
        (_, Asked::Unsatisfiable) => {
            let mut response = Refusal::new(StatusCode::RANGE_NOT_SATISFIABLE).into_response();
            headers.remove(header::CONTENT_TYPE);
            without_lifetime(&mut headers);
            response.headers_mut().extend(headers);
            headers::set(response.headers_mut(), "content-range", &format!("bytes */{size}"));
            return Ok(response);
        }
        (Some(_), Asked::All) if size == 0 => (StatusCode::OK, 0, full_body("")),
        (Some(origin), Asked::All) => (StatusCode::OK, size, flowing(origin.read(0..size)?).await?),
        (origin, Asked::Parts(parts)) if parts.len() == 1 => {
            let part = parts[0].clone();
            let (first, last) = (part.start, part.end - 1);
            let of = if open_ended { "*".to_owned() } else { size.to_string() };
            headers::set(&mut headers, "content-range", &format!("bytes {first}-{last}/{of}"));
            let length = part.end - part.start;
            let body = match origin {
                Some(origin) => flowing(origin.read(part)?).await?,
                None => full_body(""),
            };
            (StatusCode::PARTIAL_CONTENT, length, body)
        }
        (None, _) => (StatusCode::OK, size, full_body("")),
        (Some(origin), Asked::Parts(parts)) => {
            let kind = headers.get(header::CONTENT_TYPE).cloned();
            let boundary = hex::encode(call.gateway.seams.bytes::<16>());
            let several = Several::new(boundary, parts, size, kind.as_ref());
            let value = format!("multipart/byteranges;boundary={}", several.boundary);
            headers::set(&mut headers, "content-type", &value);
            let length = several.length();
            (StatusCode::PARTIAL_CONTENT, length, flowing(several.flow(origin)).await?)
        }
    };
    if !open_ended || status == StatusCode::PARTIAL_CONTENT {
        headers.insert(header::CONTENT_LENGTH, HeaderValue::from(length));
    }
    // Said to who asks: a connection of HTTP/1.1 is kept anyway.
    if call.header("connection").is_some_and(|said| said.eq_ignore_ascii_case("keep-alive")) {
        headers.insert(header::CONNECTION, HeaderValue::from_static("keep-alive"));
    }
    let mut response = Response::new(body);
    *response.status_mut() = status;
    *response.headers_mut() = headers;
    Ok(response)
}

/// The part of a content that a request names by its number.
fn by_number(call: &Call, number: &str, parts: &[u64]) -> Result<Asked, Refusal> {
    if call.headers.contains_key(header::RANGE) {
        return Err(Refusal::bad("A request has a Range header or a part-number, not both"));
    }
    let count = parts.len();
    let wrong = || Refusal::bad(format!("part-number must be an integer from 1 to {count}"));
    range::part(number, parts).ok_or_else(wrong)
}

/// Several parts of a content in one body.
struct Several {
    parts: Vec<(Bytes, Range<u64>)>,
    end: Bytes,
    boundary: String,
}

impl Several {
    fn new(
        boundary: String,
        parts: Vec<Range<u64>>,
        size: u64,
        kind: Option<&HeaderValue>,
    ) -> Self {
        let kind = kind.map(HeaderValue::as_bytes).unwrap_or_default();
        let head = |part: &Range<u64>| {
            let mut head = format!("--{boundary}\r\nContent-Type: ").into_bytes();
            head.extend_from_slice(kind);
            let (first, last) = (part.start, part.end - 1);
            head.extend(format!("\r\nContent-Range: bytes {first}-{last}/{size}\r\n\r\n").bytes());
            Bytes::from(head)
        };
        let parts = parts.into_iter().map(|part| (head(&part), part)).collect();
        let end = Bytes::from(format!("--{boundary}--"));
        Self { parts, end, boundary }
    }

    fn length(&self) -> u64 {
        let part =
            |(head, part): &(Bytes, Range<u64>)| head.len() as u64 + part.end - part.start + 2;
        self.parts.iter().map(part).sum::<u64>() + self.end.len() as u64
    }

    /// One part is opened when the one before it has gone, and before its head goes: a part that
    /// cannot be read is refused while that is possible.
    fn flow(self, origin: Box<dyn Origin>) -> Flow {
        let once = |bytes: Bytes| futures::stream::once(async move { Ok(bytes) });
        let end = once(self.end);
        futures::stream::iter(self.parts)
            .flat_map(move |(head, part)| {
                let read = origin.read(part);
                let part = async move {
                    let mut read = read?;
                    let first = read.next().await.transpose()?;
                    let first = futures::stream::iter(first.map(Ok));
                    let end = Bytes::from_static(b"\r\n");
                    Ok::<_, Error>(once(head).chain(first).chain(read).chain(once(end)))
                };
                futures::stream::once(part).try_flatten()
            })
            .chain(end)
            .boxed()
    }
}
