//! Downloads. Stored bytes never run as a part of the console.

use crate::{
    console::{call::Call, reply::Outcome},
    http::{
        condition, headers, media_type,
        range::{self, Asked},
        time,
    },
    objects::{
        content::{Flow, flowing},
        place::Place,
        reader::{Found, How},
    },
};
use client::{Version, Which};
use http::{Response, StatusCode, header};
use s3::query::escape;
use transport::{Body, full_body};

/// The element that shows a media type in a page. SVG is left out: it can have scripts.
pub fn element(media_type: &str) -> Option<&'static str> {
    match media_type.split_once('/')? {
        ("image", "png" | "jpeg" | "gif" | "webp" | "avif" | "bmp") => Some("img"),
        ("video", "mp4" | "webm" | "ogg") => Some("video"),
        ("audio", "mpeg" | "mp4" | "ogg" | "flac" | "wav" | "x-wav" | "webm") => Some("audio"),
        _ => None,
    }
}

/// An answer that browsers save as a file.
pub fn attachment(body: Body, file: &str, media_type: &str) -> Response<Body> {
    let mut response = Response::new(body);
    let disposition = format!("attachment; filename*=UTF-8''{}", escape(file));
    let all = [
        ("content-type", media_type),
        ("content-disposition", &disposition),
        ("content-security-policy", "sandbox; default-src 'none'"),
    ];
    all.into_iter().for_each(|(name, text)| headers::set(response.headers_mut(), name, text));
    response
}

/// An object or one range of it, so that browsers can resume and seek.
pub async fn download(call: &Call) -> Outcome {
    let (folder, object) = (call.folder()?, call.parsed("name")?);
    let which = Which::from(call.optional("version")?.map(Version));
    let place =
        Place { account: &folder.account, container: &folder.container, object: &object, which };
    let Found { object: found, content, .. } =
        Box::pin(call.authority.reader.find(place, How::default())).await?;
    let etag = format!(
        "{}-{}-{}",
        found.entry.version,
        content.modified,
        content.etag.unwrap_or_default()
    );
    let size = (!content.open_ended).then_some(content.size);

    let wanted = call.headers.get(header::RANGE).and_then(|value| value.to_str().ok());
    let stands =
        condition::ranges_stand(&call.headers, &etag, content.modified.div_ceil(1_000_000));
    let all = 0..size.unwrap_or(u64::MAX);
    let (status, part, told) =
        match range::asked(wanted.filter(|_| stands && size.is_some()), content.size) {
            Asked::Parts(parts) if parts.len() == 1 => {
                let told = format!("{}-{}", parts[0].start, parts[0].end - 1);
                (StatusCode::PARTIAL_CONTENT, parts[0].clone(), Some(told))
            }
            Asked::Unsatisfiable => (StatusCode::RANGE_NOT_SATISFIABLE, 0..0, Some("*".to_owned())),
            _ => (StatusCode::OK, all, None),
        };
    let flow: Option<Flow> =
        content.origin.filter(|_| !part.is_empty()).map(|it| it.read(part.clone())).transpose()?;
    let body = match flow {
        Some(flow) => flowing(flow).await?,
        None => full_body(""),
    };

    let stored_type = Some(found.entry.media_type()).filter(|it| element(it).is_some());
    let file = object.as_str().rsplit('/').find(|it| !it.is_empty()).unwrap_or("download");
    let mut response = attachment(body, file, stored_type.unwrap_or(media_type::UNKNOWN));
    *response.status_mut() = status;
    let mut set = |name: &str, text: &str| headers::set(response.headers_mut(), name, text);
    set("etag", &format!("\"{etag}\""));
    set("last-modified", &time::http(content.modified));
    if let Some(size) = size {
        set("accept-ranges", "bytes");
        set("content-length", &(part.end - part.start).to_string());
        told.into_iter().for_each(|told| set("content-range", &format!("bytes {told}/{size}")));
    }
    Ok(response.into())
}
