//! Temporary URLs: each allows one method on one object, or on all objects with a prefix, until it expires.

use crate::{
    http::{headers, query::Query, time},
    objects::gateway::Gateway,
    swift::{
        access::{
            grant::SignatureGrant,
            signature::{HmacSignature, keys},
        },
        error::SwiftError,
        path::SwiftTarget,
    },
};
use http::{HeaderMap, Method, StatusCode};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use std::net::IpAddr;

/// The methods that can be signed.
pub const METHODS: [&str; 5] = ["GET", "HEAD", "PUT", "POST", "DELETE"];
/// Request headers that are ignored.
pub const INCOMING_REMOVED: [&str; 1] = ["x-timestamp"];
/// The prefix of response headers that are removed, except for [`OUTGOING_ALLOWED`].
pub const OUTGOING_REMOVED: &str = "x-object-meta-";
/// The prefix of the metadata headers that are kept.
pub const OUTGOING_ALLOWED: &str = "x-object-meta-public-";

/// Headers that make an object refer to other objects' data. They are forbidden, because the holder may write
/// one object but need not have access to others.
const FORBIDDEN_HEADERS: [&str; 2] = ["x-object-manifest", "x-symlink-target"];

/// The characters that are escaped in a file name: those of Python's `quote`, and the slash.
const NAME_ESCAPES: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'_').remove(b'.').remove(b'-').remove(b'~');
/// Like `NAME_ESCAPES`, but slashes are kept.
const PATH_ESCAPES: &AsciiSet = &NAME_ESCAPES.remove(b'/');
/// Like `PATH_ESCAPES`, but spaces are kept, for use between quotation marks.
const QUOTED_ESCAPES: &AsciiSet = &PATH_ESCAPES.remove(b' ');

/// A validated temporary URL.
#[derive(Debug, Clone)]
pub struct TempUrl {
    /// The rights that the URL gives.
    pub grant: SignatureGrant,
    expires: u64,
    filename: Option<String>,
    inline: bool,
    /// The scope of a prefix-based URL for reading.
    pub prefix_scope: Option<PrefixScope>,
}

/// The objects that the holder of a temporary URL for a prefix may read.
#[derive(Debug, Clone, Default)]
pub struct PrefixScope {
    /// The prefix of their names.
    pub prefix: String,
    /// The query string that authorizes reading them.
    pub query: String,
}

impl PrefixScope {
    fn of(prefix: &str, query: &Query) -> Self {
        let signed = ["temp_url_sig", "temp_url_expires", "temp_url_prefix", "temp_url_ip_range"];
        let pairs = signed.into_iter().chain(["inline"]).filter_map(|name| {
            Some(format!("{name}={}", utf8_percent_encode(query.get(name)?, NAME_ESCAPES)))
        });
        let query = format!("?{}", pairs.collect::<Vec<_>>().join("&"));
        Self { prefix: prefix.to_owned(), query }
    }
}

/// The `temp_url_*` parameters.
#[derive(Debug, PartialEq, Eq)]
struct TempUrlParams<'a> {
    signature: HmacSignature,
    expires: u64,
    prefix: Option<&'a str>,
    ip_range: Option<&'a str>,
}

impl<'a> TempUrlParams<'a> {
    /// Parses the parameters; `None` if they are missing, invalid or expired.
    fn of(query: &'a Query, now: u64) -> Option<Self> {
        let expires = query.get("temp_url_expires")?;
        let expires = expires.parse().ok().or_else(|| expiry(expires))?;
        if expires < now {
            return None;
        }
        Some(Self {
            signature: HmacSignature::parse(query.get("temp_url_sig")?)?,
            expires,
            prefix: query.get("temp_url_prefix"),
            ip_range: query.non_empty("temp_url_ip_range"),
        })
    }

    /// The string to sign for a method.
    fn string_to_sign(&self, method: &str, path: &str) -> Vec<u8> {
        let range = self.ip_range.map(|range| format!("ip={range}\n")).unwrap_or_default();
        format!("{range}{method}\n{}\n{path}", self.expires).into_bytes()
    }
}

/// Parses an expiry in the form of a UTC date.
fn expiry(text: &str) -> Option<u64> {
    text.ends_with('Z').then(|| time::parse_expiry(text)).flatten()
}

/// Whether an address is in a range such as `10.1.0.0/16`, or equals a single address.
fn is_in_range(address: IpAddr, range: &str) -> bool {
    let (network, bits) = match range.split_once('/') {
        Some((network, bits)) => (network, Some(bits)),
        None => (range, None),
    };
    let Ok(network) = network.parse::<IpAddr>() else { return false };
    let number = |address: IpAddr| match address {
        IpAddr::V4(v4) => (u128::from(u32::from(v4)), 32),
        IpAddr::V6(v6) => (u128::from(v6), 128),
    };
    let ((address, width), (network, network_width)) =
        (number(address.to_canonical()), number(network));
    let bits = match bits.map(str::parse::<u32>) {
        None => width,
        Some(Ok(bits)) if bits <= width => bits,
        Some(_) => return false,
    };
    if width != network_width {
        return false;
    }
    let host_bits =
        |number: u128| number & u128::MAX.checked_shr(128 - (width - bits)).unwrap_or(0);
    // A network address has no host bits set.
    host_bits(network) == 0 && address - host_bits(address) == network
}

/// 401 for an invalid temporary URL.
fn invalid() -> SwiftError {
    SwiftError::with_message(StatusCode::UNAUTHORIZED, "401 Unauthorized: Temp URL invalid")
}

/// Validates a request's temporary URL, if it has one.
///
/// # Errors
/// 401 if it is invalid, 400 for a header that temporary URLs do not allow.
pub async fn check(
    gateway: &Gateway,
    method: &Method,
    headers: &HeaderMap,
    target: &SwiftTarget,
    query: &Query,
    remote: Option<IpAddr>,
) -> Result<Option<TempUrl>, SwiftError> {
    if !query.has("temp_url_sig") && !query.has("temp_url_expires") {
        return Ok(None);
    }
    let params = TempUrlParams::of(query, gateway.env.now_seconds()).ok_or_else(invalid)?;
    let reads = matches!(*method, Method::GET | Method::HEAD);
    let Some(container) = &target.container else { return Err(invalid()) };
    let object = match (&target.object, params.prefix) {
        (Some(object), _) => object.as_str(),
        // The empty prefix covers the whole container.
        (None, Some("")) if reads => "",
        (None, _) => return Err(invalid()),
    };
    let has_client = |range: &str| remote.is_some_and(|address| is_in_range(address, range));
    if !METHODS.contains(&method.as_str()) || !params.ip_range.is_none_or(has_client) {
        return Err(invalid());
    }
    let path = match params.prefix {
        None => format!("/v1/{}/{container}/{object}", target.account),
        Some(prefix) if object.starts_with(prefix) => {
            format!("prefix:/v1/{}/{container}/{prefix}", target.account)
        }
        Some(_) => return Err(invalid()),
    };
    // A signature for reading or writing an object also allows HEAD.
    let signed: &[&str] = match *method {
        Method::HEAD => &["HEAD", "GET", "POST", "PUT"],
        _ => &[method.as_str()],
    };
    let messages: Vec<_> =
        signed.iter().map(|method| params.string_to_sign(method, &path)).collect();
    let keys = keys(gateway, &target.account, container).await?;
    let verifies = |key: &str| messages.iter().any(|message| params.signature.verify(key, message));
    let key = keys.into_iter().find(|key| verifies(&key.key)).ok_or_else(invalid)?;
    if !reads
        && let Some(name) = FORBIDDEN_HEADERS.into_iter().find(|name| headers.contains_key(*name))
    {
        return Err(SwiftError::bad_request(format!(
            "The header '{name}' is not allowed in this tempurl"
        )));
    }
    Ok(Some(TempUrl {
        grant: SignatureGrant {
            method: method.clone(),
            account: target.account.clone(),
            container: container.clone(),
            is_account_key: key.is_account_key,
        },
        expires: params.expires,
        filename: query.non_empty("filename").map(str::to_owned),
        inline: query.has("inline"),
        prefix_scope: params.prefix.filter(|_| reads).map(|prefix| PrefixScope::of(prefix, query)),
    }))
}

impl TempUrl {
    /// Adapts a response to a temporary URL: removes private metadata, and sets the download's file name.
    pub fn adapt_response(&self, status: StatusCode, headers: &mut HeaderMap, path: &str) {
        let private_headers: Vec<_> = headers
            .keys()
            .filter(|name| {
                name.as_str().starts_with(OUTGOING_REMOVED)
                    && !name.as_str().starts_with(OUTGOING_ALLOWED)
            })
            .cloned()
            .collect();
        for name in private_headers {
            headers.remove(name);
        }
        let reads = matches!(self.grant.method, Method::GET | Method::HEAD);
        if !reads || !status.is_success() {
            return;
        }
        let disposition = match (&self.filename, self.inline) {
            (Some(name), true) => Some(disposition("inline", name)),
            (None, true) => Some("inline".to_owned()),
            (Some(name), false) => Some(disposition("attachment", name)),
            (None, false) if headers.contains_key("content-disposition") => None,
            (None, false) => {
                let name = path.trim_end_matches('/').rsplit('/').next().unwrap_or_default();
                Some(disposition("attachment", name))
            }
        };
        if let Some(disposition) = disposition {
            headers::set(headers, "content-disposition", &disposition);
        }
        headers::set(headers, "expires", &time::format_http_seconds(self.expires));
    }
}

/// A `Content-Disposition` with a file name, as in RFC 6266 and RFC 5987.
fn disposition(kind: &str, filename: &str) -> String {
    let quoted = utf8_percent_encode(filename, QUOTED_ESCAPES);
    format!(
        "{kind}; filename=\"{quoted}\"; filename*=UTF-8''{}",
        utf8_percent_encode(filename, PATH_ESCAPES)
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::net::Ipv4Addr;

    #[test]
    fn addresses_are_in_their_ranges() {
        let cases = [
            ("127.0.0.1", "127.0.0.0/8", true),
            ("127.0.0.1", "127.0.0.1", true),
            ("127.0.0.1", "127.0.0.1/32", true),
            ("127.0.0.1", "10.1.1.1", false),
            ("127.0.0.1", "0.0.0.0/0", true),
            ("10.1.2.3", "10.1.0.0/16", true),
            ("10.2.2.3", "10.1.0.0/16", false),
            ("10.1.2.3", "10.1.2.0/16", false),
            ("10.1.2.3", "10.1.0.0/33", false),
            ("10.1.2.3", "10.1.0.0/x", false),
            ("10.1.2.3", "::/0", false),
            ("10.1.2.3", "nonsense", false),
            ("::ffff:10.1.2.3", "10.1.0.0/16", true),
            ("2001:db8::1", "2001:db8::/32", true),
            ("2001:db9::1", "2001:db8::/32", false),
            ("2001:db8::1", "::/0", true),
        ];
        for (address, range, expected) in cases {
            assert_eq!(is_in_range(address.parse().unwrap(), range), expected, "{address} {range}");
        }
    }

    #[test]
    fn parameters_are_parsed_and_expired_urls_rejected() {
        let sig = "a".repeat(40);
        let params = |text: &str| {
            let query = Query::parse(&text.replace("SIG", &sig)).unwrap();
            TempUrlParams::of(&query, 1000).map(|params| params.string_to_sign("GET", "/p"))
        };
        let message = |text: &str| Some(text.as_bytes().to_vec());
        assert_eq!(params("temp_url_sig=SIG&temp_url_expires=1000"), message("GET\n1000\n/p"));
        assert_eq!(
            params("temp_url_sig=SIG&temp_url_expires=1970-01-01T00:16:41Z"),
            message("GET\n1001\n/p")
        );
        assert_eq!(
            params("temp_url_sig=SIG&temp_url_expires=1000&temp_url_ip_range=::1"),
            message("ip=::1\nGET\n1000\n/p")
        );
        for text in [
            "temp_url_sig=SIG&temp_url_expires=999",
            "temp_url_sig=SIG&temp_url_expires=x",
            "temp_url_sig=SIG&temp_url_expires=-1",
            "temp_url_sig=SIG",
            "temp_url_sig=&temp_url_expires=1000",
            "temp_url_expires=1000",
        ] {
            assert_eq!(params(text), None, "{text}");
        }
    }

    #[test]
    fn responses_get_a_download_file_name() {
        let adapted = |filename: Option<&str>, inline, stored: Option<&str>| {
            let url = TempUrl {
                grant: SignatureGrant {
                    method: Method::GET,
                    account: crate::swift::path::SwiftAccount::parse("AUTH_a").unwrap(),
                    container: "c".parse().unwrap(),
                    is_account_key: true,
                },
                expires: 0,
                filename: filename.map(str::to_owned),
                inline,
                prefix_scope: None,
            };
            let mut headers = HeaderMap::new();
            headers::set(&mut headers, "x-object-meta-secret", "x");
            headers::set(&mut headers, "x-object-meta-public-x", "x");
            if let Some(stored) = stored {
                headers::set(&mut headers, "content-disposition", stored);
            }
            url.adapt_response(StatusCode::OK, &mut headers, "/v1/AUTH_a/c/d/a b\"\u{e9}/");
            assert!(!headers.contains_key("x-object-meta-secret"));
            assert!(headers.contains_key("x-object-meta-public-x"));
            assert_eq!(headers["expires"], "Thu, 01 Jan 1970 00:00:00 GMT");
            headers["content-disposition"].to_str().unwrap().to_owned()
        };
        assert_eq!(
            adapted(None, false, None),
            "attachment; filename=\"a b%22%C3%A9\"; filename*=UTF-8''a%20b%22%C3%A9"
        );
        assert_eq!(adapted(None, false, Some("inline; x")), "inline; x");
        assert_eq!(adapted(None, true, Some("attachment")), "inline");
        assert_eq!(
            adapted(Some("x/y"), true, None),
            "inline; filename=\"x/y\"; filename*=UTF-8''x/y"
        );
        assert_eq!(
            adapted(Some("x"), false, Some("inline")),
            "attachment; filename=\"x\"; filename*=UTF-8''x"
        );
    }

    proptest! {
        #[test]
        fn arbitrary_urls_do_not_panic(
            text in "\\PC{0,40}",
            expires in "[0-9TZ:+-]{0,25}",
            range in "[0-9a-f:.]{0,20}(/[0-9]{0,4})?",
            address in any::<u128>(),
        ) {
            let query = format!("temp_url_sig={text}&temp_url_expires={expires}&temp_url_ip_range={range}");
            if let Ok(query) = Query::parse(&query) {
                let _ = TempUrlParams::of(&query, 0);
            }
            let _ = is_in_range(IpAddr::V6(address.into()), &range);
            let _ = is_in_range(IpAddr::V4((address as u32).into()), &range);
        }

        #[test]
        fn an_address_is_in_its_own_networks(address in any::<u32>(), bits in 0_u32..=32) {
            let network = address & u32::MAX.checked_shl(32 - bits).unwrap_or(0);
            let (address, network): (Ipv4Addr, Ipv4Addr) = (address.into(), network.into());
            let network = format!("{network}/{bits}");
            prop_assert!(is_in_range(address.into(), &network));
        }

        #[test]
        fn any_name_yields_a_valid_disposition(name in any::<String>()) {
            let disposition = disposition("attachment", &name);
            prop_assert!(headers::value(&disposition).is_some());
            prop_assert_eq!(disposition.matches('"').count(), 2);
            let (_, encoded) = disposition.rsplit_once("''").unwrap();
            prop_assert_eq!(percent_encoding::percent_decode_str(encoded).decode_utf8().unwrap(), name);
        }
    }
}
