//! Guessing a media type from an object's name.

use std::path::Path;

/// The fallback media type.
pub const UNKNOWN: &str = "application/octet-stream";

/// The media type of an object uploaded without one. It depends only on the name, so all gateways agree.
///
/// `mime_guess` knows most extensions. The overrides are for extensions with a more common meaning or a newer
/// registered type, and for source and audio files, where Swift clients expect Python's types.
pub fn guess(name: &str) -> &'static str {
    let extension = Path::new(name).extension().and_then(|extension| extension.to_str());
    match extension.unwrap_or_default().to_ascii_lowercase().as_str() {
        "deb" => "application/vnd.debian.binary-package",
        "java" => "text/x-java",
        "m3u8" => "application/vnd.apple.mpegurl",
        "m4a" => "audio/mp4",
        "obj" => "model/obj",
        "otf" => "font/otf",
        "py" => "text/x-python",
        "rpm" => "application/x-redhat-package-manager",
        "stl" => "model/stl",
        "tgz" => "application/gzip",
        "wav" => "audio/x-wav",
        _ => match mime_guess::from_path(name).first_raw() {
            Some("application/font-woff") => "font/woff",
            Some("application/javascript") => "text/javascript",
            Some("text/xml") => "application/xml",
            Some("video/vnd.dlna.mpeg-tts") => "video/mp2t",
            known => known.unwrap_or(UNKNOWN),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn media_type_is_guessed_from_the_extension() {
        for (name, expected) in [
            ("a.rpm", "application/x-redhat-package-manager"),
            ("a.xml", "application/xml"),
            ("d.d/a.py", "text/x-python"),
            ("A.JAVA", "text/x-java"),
            ("a.tgz", "application/gzip"),
            ("a.tar.gz", "application/gzip"),
            ("a.tar", "application/x-tar"),
            ("a.wav", "audio/x-wav"),
            ("live/1.ts", "video/mp2t"),
            ("a.woff", "font/woff"),
            ("a.mjs", "text/javascript"),
            ("a.html", "text/html"),
            ("a.txt", "text/plain"),
            ("a.jpg", "image/jpeg"),
            ("a", UNKNOWN),
            ("py", UNKNOWN),
            ("a.rpm/b", UNKNOWN),
            ("a.unheard-of", UNKNOWN),
            ("", UNKNOWN),
        ] {
            assert_eq!(guess(name), expected, "{name}");
        }
    }
}
