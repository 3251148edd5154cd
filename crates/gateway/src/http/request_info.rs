//! Protocol-independent information about a request.

use crate::env::GatewayEnv;
use http::{HeaderMap, header};
use model::iam::TlsVersion;
use std::{fmt::Write, net::IpAddr};

/// A request's ID, client address and base URL.
#[derive(Debug, Clone)]
pub struct RequestInfo {
    pub transaction_id: String,
    /// The client's address, behind any trusted proxies.
    pub remote: IpAddr,
    /// Whether `remote` is only a proxy, so that no right may depend on it.
    pub hides_remote: bool,
    /// Scheme and host under which the client reaches this gateway.
    pub base_url: String,
    /// Whether the client used TLS, to this gateway or to the proxy at the public URL.
    pub is_secure: bool,
    /// The version of TLS, if the client's own connection uses TLS and ends at this gateway.
    pub tls_version: Option<TlsVersion>,
}

/// The length of an ID without a suffix.
const ID_BYTES: usize = 34;

/// The maximum length of the suffix that a client can add to its transaction ID.
const MAX_SUFFIX_BYTES: usize = 32;

impl RequestInfo {
    /// Creates the information for a request. The base URL is `public_url` if set, and otherwise comes from the `Host`
    /// header.
    pub fn new(
        headers: &HeaderMap,
        remote: IpAddr,
        (public_url, uses_tls): (Option<&str>, bool),
        env: &GatewayEnv,
    ) -> Self {
        let text = |name: &str| headers.get(name).and_then(|value| value.to_str().ok());
        let scheme = if uses_tls { "https" } else { "http" };
        let base = match (public_url, text(header::HOST.as_str())) {
            (Some(url), _) => url.to_owned(),
            (None, Some(host)) => [scheme, "://", host].concat(),
            (None, None) => format!("{scheme}://localhost"),
        };
        Self {
            transaction_id: transaction_id(text("x-trans-id-extra"), env),
            remote,
            hides_remote: false,
            base_url: base,
            is_secure: false,
            tls_version: None,
        }
    }
}

/// Generates a transaction ID: random digits, then the current second, which helps to find it in logs.
fn transaction_id(suffix: Option<&str>, env: &GatewayEnv) -> String {
    let random =
        env.random_bytes::<11>().iter().fold(0, |value, byte| value << 8 | u128::from(*byte));
    let mut id = String::with_capacity(ID_BYTES);
    // Writing to a string cannot fail.
    let _ = write!(id, "tx{:021x}-{:010x}", random >> 4, env.now_seconds());
    if let Some(suffix) = suffix {
        let harmless = |c: &char| c.is_ascii_alphanumeric() || "-_.".contains(*c);
        id.push('-');
        id.extend(suffix.chars().filter(harmless).take(MAX_SUFFIX_BYTES));
    }
    id
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::headers;
    use std::sync::Arc;

    #[test]
    fn base_url_and_transaction_id_follow_the_request() {
        let env = GatewayEnv {
            clock: Arc::new(|| 0xabc_000_000),
            random: Arc::new(|bytes| bytes.fill(0x5a)),
        };
        let sent = headers::from_pairs(&[("host", "h:80"), ("x-trans-id-extra", "a b/c\"-1")]);
        let info = |public: Option<&str>, secured| {
            RequestInfo::new(&sent, [127, 0, 0, 1].into(), (public, secured), &env)
        };
        assert_eq!(info(None, false).base_url, "http://h:80");
        assert_eq!(info(None, true).base_url, "https://h:80");
        assert_eq!(info(Some("https://public"), false).base_url, "https://public");
        let second = format!("{:010x}", 0xabc_000_000_u64 / 1_000_000);
        let expected = format!("tx5a5a5a5a5a5a5a5a5a5a5-{second}-abc-1");
        assert_eq!(info(None, false).transaction_id, expected);
    }
}
