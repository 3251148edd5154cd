//! The parts of a share link's URL. They are signed, so each has the form in which browsers send it.

use crate::query::{escape, escape_path};
use http::Uri;
use model::{ContainerName, Error, ObjectName, iam::ShareLink};

/// These texts can name their charset themselves, and a header would overrule that.
const SELF_DESCRIBING: [&str; 3] = ["text/html", "text/xml", "text/css"];

/// The scheme, host and port of an S3 address.
///
/// # Errors
/// The text is not such an address.
pub fn origin(text: &str) -> Result<String, Error> {
    parse_origin(text).ok_or_else(|| {
        Error::invalid("the address must look like https://s3.example:9000, without a path")
    })
}

fn parse_origin(text: &str) -> Option<String> {
    let url: Uri = text.trim().to_ascii_lowercase().parse().ok()?;
    let scheme = url.scheme_str()?;
    let host = url.host().filter(|host| !host.is_empty())?;
    let default_port = match scheme {
        "http" => 80,
        "https" => 443,
        _ => return None,
    };
    let port = match url.authority()?.as_str().strip_prefix(host)? {
        "" => default_port,
        port => port.strip_prefix(':')?.parse::<u16>().ok().filter(|port| *port != 0)?,
    };
    if url.path() != "/" || url.query().is_some() {
        return None;
    }
    if port == default_port {
        return Some(format!("{scheme}://{host}"));
    }
    Some(format!("{scheme}://{host}:{port}"))
}

/// Rejects a lifetime that no presigned URL can have.
///
/// # Errors
/// The lifetime is 0, or too long.
pub fn check_lifetime(seconds: u64) -> Result<(), Error> {
    if !(1..=ShareLink::MAX_SECONDS).contains(&seconds) {
        return Err(Error::invalid("a link can be valid for at least a second and at most 7 days"));
    }
    Ok(())
}

/// Rejects a container whose name S3 does not allow.
///
/// # Errors
/// That name.
pub fn check_bucket_name(bucket: &ContainerName) -> Result<(), Error> {
    crate::route::check_bucket_name(bucket.as_str()).map_err(|rule| {
        let rule = rule.message;
        Error::invalid(format!("share links use S3, which cannot reach this bucket. {rule}"))
    })
}

/// The path of an object. Browsers resolve `.` and `..` segments unless the slashes around them are escaped.
///
/// # Errors
/// No URL leads to the object.
pub fn path(bucket: &ContainerName, object: &ObjectName) -> Result<String, Error> {
    check_bucket_name(bucket)?;
    let name = object.as_str();
    let is_dots = |segment: &str| [".", ".."].contains(&segment);
    if is_dots(name) {
        return Err(Error::invalid(
            "this object cannot be shared, because browsers would rewrite its name in a URL: \
             rename it first",
        ));
    }
    let key = if name.split('/').any(is_dots) { escape(name) } else { escape_path(name) };
    Ok(format!("/{bucket}/{key}"))
}

/// The query that makes a browser read a text as UTF-8; empty for other media types, and for a text with a charset.
pub fn utf8_query(media_type: &str) -> String {
    let lower = media_type.to_ascii_lowercase();
    let essence = lower.split(';').next().unwrap_or_default().trim();
    let lacks_charset = essence.starts_with("text/")
        && !SELF_DESCRIBING.contains(&essence)
        && !lower.contains("charset=");
    if !lacks_charset {
        return String::new();
    }
    format!("?response-content-type={}", escape(&format!("{essence}; charset=utf-8")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_are_signed_as_browsers_send_them() {
        assert_eq!(origin(" HTTPS://S3.example:443/").unwrap(), "https://s3.example");
        assert_eq!(origin("http://[::1]:9000").unwrap(), "http://[::1]:9000");
        for text in ["s3.example", "ftp://h", "http://h/below", "http://h:99999", "http://u@h", ""]
        {
            assert!(origin(text).is_err(), "{text}");
        }
        let path = |name: &str| path(&"films".parse().unwrap(), &name.parse().unwrap()).ok();
        assert_eq!(path("a/b c?").unwrap(), "/films/a/b%20c%3F");
        assert_eq!(path("a/../b").unwrap(), "/films/a%2F..%2Fb");
        assert_eq!(path(".."), None);
    }

    #[test]
    fn only_a_text_without_a_charset_gets_one() {
        assert_eq!(
            utf8_query("Text/CSV"),
            "?response-content-type=text%2Fcsv%3B%20charset%3Dutf-8"
        );
        for media_type in ["text/plain; Charset=latin1", "text/html", "image/png", ""] {
            assert_eq!(utf8_query(media_type), "", "{media_type}");
        }
    }
}
