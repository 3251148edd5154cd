//! Whether a client has sent its request over TLS.

use http::{HeaderMap, Uri, header, uri::Authority};
use s3::access::CidrRange;
use std::net::IpAddr;

/// What a listener knows about the way from its clients.
pub struct ClientRoute<'a> {
    pub uses_tls: bool,
    /// The URL at which a proxy serves the listener.
    pub public_url: Option<&'a str>,
    /// Whether a bucket's name may precede the host of that URL.
    pub has_bucket_hosts: bool,
    pub trusted_proxies: &'a [CidrRange],
}

impl ClientRoute<'_> {
    /// A plain request counts as secure only if it has come through the proxy at an https URL. A trusted proxy
    /// passes on the host of that URL, or reports https. Another proxy must do both, unless it is on this machine.
    pub fn is_secure(&self, peer: IpAddr, headers: &HeaderMap) -> bool {
        let schemes = forwarded_schemes(headers);
        if schemes.iter().any(|scheme| scheme != "https") {
            return false;
        }
        let Some(url) = self.public_url.and_then(|url| url.parse::<Uri>().ok()) else {
            return self.uses_tls;
        };
        let names_url = self.names_host_of(&url, headers);
        if url.scheme_str() != Some("https") {
            return self.uses_tls && !names_url;
        }
        if self.uses_tls {
            return true;
        }
        if self.trusted_proxies.is_empty() {
            return names_url && (!schemes.is_empty() || peer.to_canonical().is_loopback());
        }
        let is_proxy = self.trusted_proxies.iter().any(|range| range.contains(peer.to_canonical()));
        is_proxy && (names_url || !schemes.is_empty())
    }

    fn names_host_of(&self, url: &Uri, headers: &HeaderMap) -> bool {
        let sent =
            headers.get(header::HOST).and_then(|host| Authority::try_from(host.as_bytes()).ok());
        let Some((sent, own)) = sent.zip(url.host()) else { return false };
        let usual_port = if url.scheme_str() == Some("https") { 443 } else { 80 };
        if sent.port_u16().unwrap_or(usual_port) != url.port_u16().unwrap_or(usual_port) {
            return false;
        }
        match sent.host().to_ascii_lowercase().strip_suffix(&own.to_ascii_lowercase()) {
            Some("") => true,
            Some(bucket) => self.has_bucket_hosts && bucket.ends_with('.'),
            None => false,
        }
    }
}

/// The schemes that proxies report in `X-Forwarded-Proto` and `Forwarded`, in lowercase.
fn forwarded_schemes(headers: &HeaderMap) -> Vec<String> {
    let mut schemes = Vec::new();
    for (name, prefix) in [("x-forwarded-proto", ""), ("forwarded", "proto=")] {
        for line in headers.get_all(name) {
            let line = String::from_utf8_lossy(line.as_bytes()).to_ascii_lowercase();
            let values = line.split([',', ';']).filter_map(|item| item.trim().strip_prefix(prefix));
            schemes.extend(values.map(|value| value.trim_matches('"').to_owned()));
        }
    }
    schemes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::headers::from_pairs;

    const BEHIND_PROXY: ClientRoute<'static> = ClientRoute {
        uses_tls: false,
        public_url: Some("https://s3.example"),
        has_bucket_hosts: true,
        trusted_proxies: &[],
    };

    fn is_secure(route: &ClientRoute<'_>, headers: &[(&'static str, &'static str)]) -> bool {
        route.is_secure([10, 0, 0, 1].into(), &from_pairs(headers))
    }

    #[test]
    fn without_trusted_proxies_a_plain_request_must_name_the_public_host_and_https() {
        for host in ["s3.example", "S3.Example:443", "films.s3.example"] {
            let proxied = [("host", host), ("x-forwarded-proto", "https")];
            assert!(is_secure(&BEHIND_PROXY, &proxied), "{host}");
            assert!(!is_secure(&BEHIND_PROXY, &[("host", host)]), "{host}");
            let direct = from_pairs(&[("host", host)]);
            assert!(BEHIND_PROXY.is_secure([127, 0, 0, 1].into(), &direct), "{host}");
        }
        for host in
            ["cairn:9000", "s3.example:9000", "s3.example:80", "xs3.example", "s3.example.net", ""]
        {
            assert!(
                !is_secure(&BEHIND_PROXY, &[("host", host), ("x-forwarded-proto", "https")]),
                "{host}"
            );
        }
        assert!(!is_secure(&BEHIND_PROXY, &[]));
        assert!(!is_secure(
            &ClientRoute { public_url: None, ..BEHIND_PROXY },
            &[("host", "s3.example")]
        ));
    }

    #[test]
    fn a_plain_hop_before_the_proxy_is_never_secure() {
        for uses_tls in [false, true] {
            let route = ClientRoute { uses_tls, ..BEHIND_PROXY };
            for said in
                [("x-forwarded-proto", "https, HTTP"), ("forwarded", "for=a;proto=\"http\"")]
            {
                assert!(!is_secure(&route, &[("host", "s3.example"), said]), "{said:?}");
            }
        }
        let route =
            ClientRoute { uses_tls: true, public_url: Some("http://s3.example"), ..BEHIND_PROXY };
        assert!(!is_secure(&route, &[("host", "s3.example")]));
        assert!(is_secure(&route, &[("host", "cairn:9000")]));
    }

    #[test]
    fn with_trusted_proxies_only_those_count() {
        let secure_by = |range: &str, headers: &[(&'static str, &'static str)]| {
            let trusted = [CidrRange::parse(range).unwrap()];
            is_secure(&ClientRoute { trusted_proxies: &trusted, ..BEHIND_PROXY }, headers)
        };
        assert!(secure_by("10.0.0.0/8", &[("host", "s3.example")]));
        assert!(secure_by(
            "10.0.0.0/8",
            &[("host", "other.example"), ("x-forwarded-proto", "https")]
        ));
        assert!(!secure_by("10.0.0.0/8", &[("host", "cairn:9000")]));
        assert!(!secure_by("192.0.2.0/24", &[("host", "s3.example")]));
    }
}
