//! The files that pages load. Their addresses have their hashes, so browsers keep them for good.

use http::{HeaderValue, Response, header};
use sha2::{Digest, Sha256};
use std::sync::LazyLock;
use transport::{Body, full_body};

/// A file in the binary.
pub struct Asset {
    /// Its address.
    pub link: String,
    media_type: &'static str,
    text: &'static str,
}

/// The style sheet, the script and the icon.
pub static ALL: LazyLock<[Asset; 3]> = LazyLock::new(|| {
    let files = [
        ("css", "text/css; charset=utf-8", include_str!("static/console.css")),
        ("js", "text/javascript; charset=utf-8", include_str!("static/console.js")),
        ("svg", "image/svg+xml", include_str!("static/console.svg")),
    ];
    files.map(|(ending, media_type, text)| {
        let link = format!("console-{}.{ending}", hex::encode(&Sha256::digest(text)[..6]));
        Asset { link, media_type, text }
    })
});

/// The file of a name. A page of another release gets this one's, and does not keep it.
pub fn find(name: &str) -> Option<Response<Body>> {
    let (_, ending) = name.strip_prefix("console-")?.rsplit_once('.')?;
    let asset = ALL.iter().find(|asset| asset.link.rsplit('.').next() == Some(ending))?;
    let mut response = Response::new(full_body(asset.text));
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(asset.media_type));
    if asset.link == name {
        headers
            .insert(header::CACHE_CONTROL, HeaderValue::from_static("max-age=31536000, immutable"));
    }
    Some(response)
}
