//! Static assets. Their URLs contain content hashes, so browsers can cache them permanently.

use http::{HeaderValue, Response, header};
use sha2::{Digest, Sha256};
use std::sync::LazyLock;
use transport::{Body, full_body};

/// A static file that is embedded in the binary.
pub struct Asset {
    /// Its relative URL.
    pub link: String,
    media_type: &'static str,
    text: &'static str,
}

/// The style sheet, the script and the icon.
pub static ASSETS: LazyLock<[Asset; 3]> = LazyLock::new(|| {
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

/// Serves an asset by name. A page of another release gets this release's file, which is then not cached.
pub fn find(name: &str) -> Option<Response<Body>> {
    let (_, extension) = name.strip_prefix("console-")?.rsplit_once('.')?;
    let asset = ASSETS.iter().find(|asset| asset.link.rsplit('.').next() == Some(extension))?;
    let mut response = Response::new(full_body(asset.text));
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(asset.media_type));
    if asset.link == name {
        headers
            .insert(header::CACHE_CONTROL, HeaderValue::from_static("max-age=31536000, immutable"));
    }
    Some(response)
}
