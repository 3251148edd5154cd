//! The facts about a request that are known before it is parsed further.

use crate::seams::Seams;
use http::{HeaderMap, header};
use std::{fmt::Write, net::IpAddr};

/// The facts about a request that are known before it is parsed further.
#[derive(Debug, Clone)]
pub struct Front {
    /// The id of the transaction.
    pub transaction: String,
    /// Where the request comes from.
    pub remote: IpAddr,
    /// Scheme and host under which the client reaches this gateway.
    pub base: String,
}

/// The bytes of an id without a suffix.
const ID_BYTES: usize = 34;

/// The most bytes of a suffix that a client adds to the id of its transaction.
const SUFFIX_BYTES: usize = 32;

impl Front {
    /// Of a request with these headers. Clients are told to use `public_url`, if there is one, and
    /// otherwise the host that they came to.
    pub fn of(
        headers: &HeaderMap,
        remote: IpAddr,
        (public_url, is_secured): (Option<&str>, bool),
        seams: &Seams,
    ) -> Self {
        let text = |name: &str| headers.get(name).and_then(|value| value.to_str().ok());
        let scheme = if is_secured { "https" } else { "http" };
        let base = match (public_url, text(header::HOST.as_str())) {
            (Some(url), _) => url.to_owned(),
            (None, Some(host)) => [scheme, "://", host].concat(),
            (None, None) => format!("{scheme}://localhost"),
        };
        Self { transaction: transaction(text("x-trans-id-extra"), seams), remote, base }
    }
}

/// A new id: random, then the second in which it was made, so that logs are found by it.
fn transaction(suffix: Option<&str>, seams: &Seams) -> String {
    let random = seams.bytes::<11>().iter().fold(0, |all, byte| all << 8 | u128::from(*byte));
    let mut id = String::with_capacity(ID_BYTES);
    // Writing to a string cannot fail.
    let _ = write!(id, "tx{:021x}-{:010x}", random >> 4, seams.now_seconds());
    if let Some(suffix) = suffix {
        let harmless = |c: &char| c.is_ascii_alphanumeric() || "-_.".contains(*c);
        id.push('-');
        id.extend(suffix.chars().filter(harmless).take(SUFFIX_BYTES));
    }
    id
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::headers;
    use std::sync::Arc;

    #[test]
    fn a_client_is_told_how_it_came() {
        let seams =
            Seams { clock: Arc::new(|| 0xabc_000_000), random: Arc::new(|bytes| bytes.fill(0x5a)) };
        let sent = headers::of(&[("host", "h:80"), ("x-trans-id-extra", "a b/c\"-1")]);
        let front = |public: Option<&str>, secured| {
            Front::of(&sent, [127, 0, 0, 1].into(), (public, secured), &seams)
        };
        assert_eq!(front(None, false).base, "http://h:80");
        assert_eq!(front(None, true).base, "https://h:80");
        assert_eq!(front(Some("https://public"), false).base, "https://public");
        let second = format!("{:010x}", 0xabc_000_000_u64 / 1_000_000);
        let expected = format!("tx5a5a5a5a5a5a5a5a5a5a5-{second}-abc-1");
        assert_eq!(front(None, false).transaction, expected);
    }
}
