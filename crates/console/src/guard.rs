//! CSRF protection and security headers.

use http::{HeaderMap, HeaderValue, Method, header};

/// Pages load nothing but the console's own files, and have no inline scripts or styles.
const PAGE_POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; \
    media-src 'self'; connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'; \
    require-trusted-types-for 'script'";

/// Whether a request is read-only, or comes from a page of the console at `base`.
///
/// A page on another port of the same host, such as a bucket's website, sends the console's cookie regardless
/// of `SameSite`. Over plain HTTP to a remote host, browsers send `Origin` but not `Sec-Fetch-Site`.
pub fn is_allowed(method: &Method, headers: &HeaderMap, base: &str) -> bool {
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

/// Adds the default security headers that a response does not set itself.
pub fn add_security_headers(headers: &mut HeaderMap) {
    let defaults = [
        (header::CONTENT_SECURITY_POLICY, PAGE_POLICY),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        // `no-referrer` would turn `Origin` into `null`.
        (header::REFERRER_POLICY, "same-origin"),
        (header::CACHE_CONTROL, "no-store"),
        (header::HeaderName::from_static("cross-origin-resource-policy"), "same-origin"),
    ];
    for (name, value) in defaults {
        headers.entry(name).or_insert(HeaderValue::from_static(value));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use gateway::http::headers;

    #[test]
    fn cross_origin_posts_are_rejected() {
        let cases: [(&[(&str, &str)], bool); 9] = [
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
        for (pairs, expected) in cases {
            let mut sent = HeaderMap::new();
            for (name, text) in pairs {
                headers::set(&mut sent, name, text);
            }
            assert_eq!(
                is_allowed(&Method::POST, &sent, "http://h:9001/below"),
                expected,
                "{sent:?}"
            );
            assert!(is_allowed(&Method::GET, &sent, "http://h:9001"));
        }
    }
}
