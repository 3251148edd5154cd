//! The media type that the name of an object tells.

use std::path::Path;

/// The type of objects whose names tell nothing.
pub const UNKNOWN: &str = "application/octet-stream";

/// The media type of an object of which nobody says it. It depends on nothing but the name, so that
/// all gateways agree.
///
/// `mime_guess` knows most endings. Some mean something else to most people, or have a registered
/// type by now, and Python's types of sources and sounds are what clients of Swift expect.
pub fn guess(name: &str) -> &'static str {
    let ending = Path::new(name).extension().and_then(|ending| ending.to_str());
    match ending.unwrap_or_default().to_ascii_lowercase().as_str() {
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
    fn names_tell_what_people_expect() {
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
