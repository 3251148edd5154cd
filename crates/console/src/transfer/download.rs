//! Downloads. Stored data is never executed in the console's origin.

use crate::{reply::HandlerResult, request::UserRequest};
use client::{Version, Which};
use gateway::{
    http::{
        condition, headers,
        range::{self, ResolvedRanges},
        time,
    },
    media_type,
    objects::{
        address::VersionAddress,
        readable_data::{DataStream, streaming_body},
        reader::{ResolveOptions, ResolvedObject},
    },
};
use http::{Response, StatusCode, header};
use s3::query::escape;
use transport::{Body, full_body};

/// The HTML element that previews a media type. SVG is excluded because it can contain scripts.
pub fn preview_element(media_type: &str) -> Option<&'static str> {
    match media_type.split_once('/')? {
        ("image", "png" | "jpeg" | "gif" | "webp" | "avif" | "bmp") => Some("img"),
        ("video", "mp4" | "webm" | "ogg") => Some("video"),
        ("audio", "mpeg" | "mp4" | "ogg" | "flac" | "wav" | "x-wav" | "webm") => Some("audio"),
        _ => None,
    }
}

/// A response that browsers save as a file.
pub fn attachment(body: Body, file: &str, media_type: &str) -> Response<Body> {
    let mut response = Response::new(body);
    let disposition = format!("attachment; filename*=UTF-8''{}", escape(file));
    let fields = [
        ("content-type", media_type),
        ("content-disposition", &disposition),
        ("content-security-policy", "sandbox; default-src 'none'"),
    ];
    fields.into_iter().for_each(|(name, text)| headers::set(response.headers_mut(), name, text));
    response
}

/// Sends an object or one range of it, so that browsers can resume and seek.
pub async fn download(request: &UserRequest) -> HandlerResult {
    let (folder, object) = (request.folder()?, request.required("name")?);
    let which = Which::from(request.optional("version")?.map(Version));
    let address = VersionAddress {
        account: &folder.account,
        container: &folder.container,
        object: &object,
        which,
    };
    let ResolvedObject { object: metadata, data, .. } =
        Box::pin(request.access.reader.resolve(address, ResolveOptions::default())).await?;
    request.count_transfer(&folder.account, &folder.container, Some(&object));
    let etag =
        format!("{}-{}-{}", metadata.entry.version, data.modified, data.etag.unwrap_or_default());
    let size = (!data.is_open_ended).then_some(data.size);

    let range_header = request.headers.get(header::RANGE).and_then(|value| value.to_str().ok());
    let is_unchanged =
        condition::range_applies(&request.headers, &etag, data.modified.div_ceil(1_000_000));
    let full_range = 0..size.unwrap_or(u64::MAX);
    let (status, byte_range, content_range) =
        match range::resolve(range_header.filter(|_| is_unchanged && size.is_some()), data.size) {
            ResolvedRanges::Ranges(parts) if parts.len() == 1 => {
                let content_range = format!("{}-{}", parts[0].start, parts[0].end - 1);
                (StatusCode::PARTIAL_CONTENT, parts[0].clone(), Some(content_range))
            }
            ResolvedRanges::Unsatisfiable => {
                (StatusCode::RANGE_NOT_SATISFIABLE, 0..0, Some("*".to_owned()))
            }
            _ => (StatusCode::OK, full_range, None),
        };
    let stream: Option<DataStream> = data
        .source
        .filter(|_| !byte_range.is_empty())
        .map(|source| source.read(byte_range.clone()))
        .transpose()?;
    let body = match stream {
        Some(stream) => streaming_body(stream).await?,
        None => full_body(""),
    };

    let stored_type =
        Some(metadata.entry.media_type()).filter(|stored| preview_element(stored).is_some());
    let file =
        object.as_str().rsplit('/').find(|segment| !segment.is_empty()).unwrap_or("download");
    let mut response = attachment(body, file, stored_type.unwrap_or(media_type::UNKNOWN));
    *response.status_mut() = status;
    let mut set = |name: &str, text: &str| headers::set(response.headers_mut(), name, text);
    set("etag", &format!("\"{etag}\""));
    set("last-modified", &time::format_http(data.modified));
    if let Some(size) = size {
        set("accept-ranges", "bytes");
        set("content-length", &(byte_range.end - byte_range.start).to_string());
        content_range.into_iter().for_each(|content_range| {
            set("content-range", &format!("bytes {content_range}/{size}"))
        });
    }
    Ok(response.into())
}
