//! An HTTP proxy's credentials, and tunnels through it. No error quotes the proxy's URL.

use super::error::{ApiError, ApiErrorKind, ApiResult};
use base64::prelude::{BASE64_STANDARD, Engine};
use http::{HeaderValue, Uri};
use percent_encoding::percent_decode_str;
use std::io;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use transport::BoxIo;

const MAX_HEAD_BYTES: usize = 16 * 1024;

/// Splits `[SCHEME://][USER[:PASSWORD]@]HOST[:PORT]` into the proxy's address and its `Proxy-Authorization`.
pub(super) fn parse_url(text: &str) -> ApiResult<(Uri, Option<HeaderValue>)> {
    let invalid = || {
        ApiError::invalid(
            "HTTPS_PROXY and HTTP_PROXY must be like http://HOST:PORT or https://USER:PASSWORD@HOST:PORT",
        )
    };
    let text = text.trim();
    let (scheme, rest) = text.split_once("://").unwrap_or(("http", text));
    let (credentials, server) = rest.rsplit_once('@').unwrap_or(("", rest));
    let url: Uri = format!("{scheme}://{server}").parse().map_err(|_| invalid())?;
    let host = url.host().unwrap_or_default();
    let authority = url.port().map_or(host.to_owned(), |port| format!("{host}:{port}"));
    let is_http = matches!(url.scheme_str(), Some("http" | "https"));
    if !is_http || host.is_empty() || server.trim_end_matches('/') != authority {
        return Err(invalid());
    }
    if credentials.is_empty() {
        return Ok((url, None));
    }
    Ok((url, Some(basic_authorization(credentials).ok_or_else(invalid)?)))
}

/// The header value for a URL's `USER[:PASSWORD]`, which is percent-encoded.
pub fn basic_authorization(credentials: &str) -> Option<HeaderValue> {
    let (user, password) = credentials.split_once(':').unwrap_or((credentials, ""));
    let decoded = Vec::from_iter(percent_decode_str(&format!("{user}:{password}")));
    let basic = format!("Basic {}", BASE64_STANDARD.encode(decoded));
    let mut authorization = HeaderValue::try_from(basic).ok()?;
    authorization.set_sensitive(true);
    Some(authorization)
}

/// Asks the proxy at the other end of `io` for a tunnel to `address`. Returns the status of its response.
pub(super) async fn request_tunnel(
    io: &mut BoxIo,
    address: &str,
    authorization: Option<&HeaderValue>,
) -> io::Result<u16> {
    let mut request =
        format!("CONNECT {address} HTTP/1.1\r\nHost: {address}\r\nUser-Agent: cairn\r\n");
    if let Some(value) = authorization.and_then(|value| value.to_str().ok()) {
        request += &format!("Proxy-Authorization: {value}\r\n");
    }
    request += "\r\n";
    io.write_all(request.as_bytes()).await?;
    io.flush().await?;
    // Bytes after the head belong to the tunnel, so none may be read ahead.
    let mut head = Vec::new();
    while !head.ends_with(b"\n\r\n") && !head.ends_with(b"\n\n") {
        if head.len() == MAX_HEAD_BYTES {
            return Err(io::Error::other("the response to CONNECT is too long"));
        }
        head.push(io.read_u8().await?);
    }
    let head = String::from_utf8_lossy(&head);
    let status = head.strip_prefix("HTTP/").and_then(|rest| rest.split_whitespace().nth(1));
    let status = status.and_then(|status| status.parse().ok());
    status.ok_or_else(|| io::Error::other("the response to CONNECT is not HTTP"))
}

/// The error for a proxy's status other than success.
pub(super) fn refusal(proxy: &str, address: &str, status: u16) -> ApiError {
    let (kind, advice) = match status {
        407 => {
            (ApiErrorKind::Invalid, "check the user and the password in HTTPS_PROXY or HTTP_PROXY")
        }
        403 | 405 => (ApiErrorKind::Invalid, "allow it at the proxy, or add the host to NO_PROXY"),
        _ => (ApiErrorKind::Unreachable, "check the URL, or add the host to NO_PROXY"),
    };
    ApiError::new(kind, format!("the proxy {proxy} returned {status} for {address}: {advice}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_are_decoded_and_never_quoted() {
        let (url, authorization) = parse_url("ann:a%40b@c@proxy.test:3128/").unwrap();
        assert_eq!(url, "http://proxy.test:3128/");
        assert_eq!(
            authorization.unwrap(),
            format!("Basic {}", BASE64_STANDARD.encode("ann:a@b@c"))
        );
        assert_eq!(parse_url("https://[::1]").unwrap().1, None);
        for text in ["socks5://ann:secret@proxy.test", "http://ann:secret", "http://ann:secret@"] {
            assert!(!parse_url(text).unwrap_err().message.contains("secret"), "{text}");
        }
    }
}
