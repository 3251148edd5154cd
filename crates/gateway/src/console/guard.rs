//! The defences against other pages in the user's browser.

use http::{HeaderMap, HeaderValue, Method, header};

/// Pages load nothing but the console's own files, and have no inline scripts or styles.
const PAGE_POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; \
    media-src 'self'; connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'; \
    require-trusted-types-for 'script'";

/// Whether a request changes nothing, or comes from a page of the console at `base`.
///
/// A page at another port of the same host posts with the console's cookie, whatever its `SameSite`; stored
/// websites are such pages. Over plain HTTP to another machine, browsers send only `Origin`.
pub fn admits(method: &Method, headers: &HeaderMap, base: &str) -> bool {
    let text = |name: &str| headers.get(name).map(|value| value.to_str().unwrap_or_default());
    if matches!(*method, Method::GET | Method::HEAD) {
        return true;
    }
    if let Some(site) = text("sec-fetch-site") {
        return site == "same-origin";
    }
    let Some((scheme, host)) = text("origin").and_then(|origin| origin.split_once("://")) else {
        return false;
    };
    let (own_scheme, rest) = base.split_once("://").unwrap_or_default();
    let own_hosts = rest.split('/').take(1).chain(text("host"));
    scheme == own_scheme && own_hosts.into_iter().any(|own| own.eq_ignore_ascii_case(host))
}

/// Adds the headers of every answer, where it has none of its own.
pub fn protect(headers: &mut HeaderMap) {
    let all = [
        (header::CONTENT_SECURITY_POLICY, PAGE_POLICY),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        // `no-referrer` would turn `Origin` into `null`.
        (header::REFERRER_POLICY, "same-origin"),
        (header::CACHE_CONTROL, "no-store"),
        (header::HeaderName::from_static("cross-origin-resource-policy"), "same-origin"),
    ];
    for (name, value) in all {
        headers.entry(name).or_insert(HeaderValue::from_static(value));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::headers;

    #[test]
    fn only_pages_of_the_console_may_post() {
        let table: [(&[(&str, &str)], bool); 9] = [
            (&[("sec-fetch-site", "same-origin")], true),
            (&[("sec-fetch-site", "same-site"), ("origin", "http://h:9001")], false),
            (&[("sec-fetch-site", "none")], false),
            (&[("origin", "http://h:9001")], true),
            (&[("origin", "http://inner:1"), ("host", "inner:1")], true),
            (&[("origin", "http://h:9000"), ("host", "h:9001")], false),
            (&[("origin", "https://h:9001")], false),
            (&[("origin", "null")], false),
            (&[], false),
        ];
        for (sent, expected) in table {
            let sent = headers::of(sent);
            assert_eq!(admits(&Method::POST, &sent, "http://h:9001/below"), expected, "{sent:?}");
            assert!(admits(&Method::GET, &sent, "http://h:9001"));
        }
    }
}
