//! Building responses: empty ones, and those with object data.

use crate::{
    http::{
        condition, headers,
        range::{self, ResolvedRanges},
        request_info::RequestInfo,
        time,
    },
    objects::{
        error::Error,
        readable_data::{DataSource, DataStream, ReadableData, streaming_body},
    },
    swift::{
        call::SwiftCall,
        error::{SwiftError, SwiftResult, challenge},
    },
};
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt};
use http::{HeaderMap, HeaderName, HeaderValue, Method, Response, StatusCode, header};
use std::ops::Range;
use transport::{Body, full_body};

/// A response without a body.
pub fn empty(status: StatusCode) -> Response<Body> {
    let mut response = Response::new(full_body(""));
    *response.status_mut() = status;
    let content_type = HeaderValue::from_static("text/html; charset=UTF-8");
    response.headers_mut().insert(header::CONTENT_TYPE, content_type);
    response
}

/// Adds the headers common to all responses.
pub fn finalize(outcome: SwiftResult, info: &RequestInfo) -> Response<Body> {
    let mut response = outcome.unwrap_or_else(SwiftError::into_response);
    let status = response.status();
    let headers = response.headers_mut();
    // HTTP requires `WWW-Authenticate` with every 401, and some clients fail without it.
    if status == StatusCode::UNAUTHORIZED && !headers.contains_key(header::WWW_AUTHENTICATE) {
        headers::set(headers, "www-authenticate", &challenge("unknown"));
    }
    if let Some(id) = headers::value(&info.transaction_id) {
        headers.insert(const { HeaderName::from_static("x-trans-id") }, id.clone());
        headers.insert(const { HeaderName::from_static("x-openstack-request-id") }, id);
    }
    response
}

/// Removes the object's cache lifetime from an error response, so that caches do not keep the error.
pub fn remove_cache_headers(headers: &mut HeaderMap) {
    headers.remove(header::CACHE_CONTROL);
    headers.remove(header::EXPIRES);
}

/// Responds to a GET or HEAD. `headers` are the object's headers, without its length.
pub async fn with_data(
    call: &SwiftCall,
    mut headers: HeaderMap,
    data: ReadableData,
) -> SwiftResult {
    let ReadableData {
        size,
        is_open_ended,
        etag,
        modified,
        supports_multi_range: allows_multi_range,
        part_ends: parts,
        source,
    } = data;
    let seconds = modified.div_ceil(1_000_000);
    headers::set(&mut headers, "last-modified", &time::format_http_seconds(seconds));
    headers.insert(header::ACCEPT_RANGES, HeaderValue::from_static("bytes"));
    let etag_text = etag.unwrap_or_default();
    if !etag_text.is_empty() && !headers.contains_key(header::ETAG) {
        headers::set(&mut headers, "etag", &etag_text);
    }
    if let Some(status) =
        condition::failed_precondition(&call.headers, &etag_text, seconds, call.now())
    {
        let mut response = match status {
            StatusCode::NOT_MODIFIED => Response::new(full_body("")),
            status => {
                remove_cache_headers(&mut headers);
                SwiftError::new(status).into_response()
            }
        };
        *response.status_mut() = status;
        headers.remove(header::CONTENT_TYPE);
        for (name, value) in &headers {
            response.headers_mut().append(name, value.clone());
        }
        return Ok(response);
    }
    let ranges = call.headers.get(header::RANGE).and_then(|value| value.to_str().ok());
    let ranges = ranges.filter(|_| condition::range_applies(&call.headers, &etag_text, seconds));
    let number = call.query.get("part-number").filter(|_| !parts.is_empty());
    let ranges = match (number, &call.method) {
        (Some(number), _) => {
            headers::set(&mut headers, "x-parts-count", &parts.len().to_string());
            range_of_part(call, number, &parts)?
        }
        (None, &Method::HEAD) => ResolvedRanges::All,
        (None, _) if is_open_ended => range::resolve_within(ranges, size),
        (None, _) => range::resolve(ranges, size),
    };
    let ranges = match ranges {
        ResolvedRanges::Ranges(parts) if parts.len() > 1 && !allows_multi_range => {
            ResolvedRanges::All
        }
        ranges => ranges,
    };
    let source = source.filter(|_| call.method != Method::HEAD);
    let (status, length, body) = match (source, ranges) {
        (Some(source), ResolvedRanges::All) if is_open_ended => {
            (StatusCode::OK, size, streaming_body(source.read(0..u64::MAX)?).await?)
        }
        (_, ResolvedRanges::Unsatisfiable) => {
            let mut response = SwiftError::new(StatusCode::RANGE_NOT_SATISFIABLE).into_response();
            headers.remove(header::CONTENT_TYPE);
            remove_cache_headers(&mut headers);
            response.headers_mut().extend(headers);
            headers::set(response.headers_mut(), "content-range", &format!("bytes */{size}"));
            return Ok(response);
        }
        (Some(_), ResolvedRanges::All) if size == 0 => (StatusCode::OK, 0, full_body("")),
        (Some(source), ResolvedRanges::All) => {
            (StatusCode::OK, size, streaming_body(source.read(0..size)?).await?)
        }
        (source, ResolvedRanges::Ranges(parts)) if parts.len() == 1 => {
            let part = parts[0].clone();
            let (first, last) = (part.start, part.end - 1);
            let total = if is_open_ended { "*".to_owned() } else { size.to_string() };
            headers::set(&mut headers, "content-range", &format!("bytes {first}-{last}/{total}"));
            let length = part.end - part.start;
            let body = match source {
                Some(source) => streaming_body(source.read(part)?).await?,
                None => full_body(""),
            };
            (StatusCode::PARTIAL_CONTENT, length, body)
        }
        (None, _) => (StatusCode::OK, size, full_body("")),
        (Some(source), ResolvedRanges::Ranges(parts)) => {
            let content_type = headers.get(header::CONTENT_TYPE).cloned();
            let boundary = hex::encode(call.gateway.env.random_bytes::<16>());
            let multi_range = MultiRangeBody::new(boundary, parts, size, content_type.as_ref());
            let value = format!("multipart/byteranges;boundary={}", multi_range.boundary);
            headers::set(&mut headers, "content-type", &value);
            let length = multi_range.length();
            (
                StatusCode::PARTIAL_CONTENT,
                length,
                streaming_body(multi_range.into_stream(source)).await?,
            )
        }
    };
    if !is_open_ended || status == StatusCode::PARTIAL_CONTENT {
        headers.insert(header::CONTENT_LENGTH, HeaderValue::from(length));
    }
    // Echoed only on request: HTTP/1.1 connections are persistent anyway.
    if call.header("connection").is_some_and(|text| text.eq_ignore_ascii_case("keep-alive")) {
        headers.insert(header::CONNECTION, HeaderValue::from_static("keep-alive"));
    }
    let mut response = Response::new(body);
    *response.status_mut() = status;
    *response.headers_mut() = headers;
    Ok(response)
}

/// The range of the part that `?part-number` selects.
fn range_of_part(
    call: &SwiftCall,
    number: &str,
    parts: &[u64],
) -> Result<ResolvedRanges, SwiftError> {
    if call.headers.contains_key(header::RANGE) {
        return Err(SwiftError::bad_request(
            "A request cannot have both a Range header and a part-number",
        ));
    }
    let count = parts.len();
    let invalid =
        || SwiftError::bad_request(format!("part-number must be an integer from 1 to {count}"));
    range::resolve_part(number, parts).ok_or_else(invalid)
}

/// A `multipart/byteranges` body.
struct MultiRangeBody {
    parts: Vec<(Bytes, Range<u64>)>,
    end: Bytes,
    boundary: String,
}

impl MultiRangeBody {
    fn new(
        boundary: String,
        parts: Vec<Range<u64>>,
        size: u64,
        content_type: Option<&HeaderValue>,
    ) -> Self {
        let content_type = content_type.map(HeaderValue::as_bytes).unwrap_or_default();
        let head = |part: &Range<u64>| {
            let mut head = format!("--{boundary}\r\nContent-Type: ").into_bytes();
            head.extend_from_slice(content_type);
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

    /// Streams the ranges in order. The first bytes of a range are read before its part header is sent, so that an
    /// unreadable first range can still produce an error response.
    fn into_stream(self, source: Box<dyn DataSource>) -> DataStream {
        let once = |bytes: Bytes| futures::stream::once(async move { Ok(bytes) });
        let end = once(self.end);
        futures::stream::iter(self.parts)
            .flat_map(move |(head, part)| {
                let read = source.read(part);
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
