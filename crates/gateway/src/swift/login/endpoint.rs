//! Maps a URL to a login method. Users configure many different URLs, and each client appends its own version
//! path: Libcloud turns `http://HOST/auth/v1.0` into `/auth/v1.0/v1.0`, and others send `/v3/v3/auth/tokens` or
//! `//v3/auth/tokens`. So these path segments may repeat, and the last version wins. No I/O.

use crate::swift::error::SwiftError;

/// The login endpoint that a request addresses.
#[derive(Debug, PartialEq, Eq)]
pub enum LoginEndpoint<'a> {
    /// TempAuth, with the account if the path has one. The user and the key are in the headers.
    TempAuth(Option<&'a str>),
    /// The identity service of version 2.0, with the path below it.
    V2(&'a str),
    /// The identity service of version 3, with the path below it.
    V3(&'a str),
    /// Keystone's version discovery.
    Versions,
}

/// The login endpoint of a path; `None` for storage and unknown paths. `has_user` is whether the request has a TempAuth
/// user header.
///
/// # Errors
/// 400 for other paths below `/auth`.
pub fn parse(path: &str, has_user: bool) -> Result<Option<LoginEndpoint<'_>>, SwiftError> {
    // CONNECT and OPTIONS may have no path.
    if !path.starts_with('/') {
        return Ok(None);
    }
    let path = path.trim_matches('/');
    // The oldest form: an account may have any name.
    let account = path.strip_prefix("auth/v1/").and_then(|rest| rest.strip_suffix("/auth"));
    if let Some(account) = account.filter(|name| !name.is_empty() && !name.contains('/')) {
        return Ok(Some(LoginEndpoint::TempAuth(Some(account))));
    }
    let (mut rest, mut identity) = (path, None);
    loop {
        let (word, after) = rest.split_once('/').unwrap_or((rest, ""));
        let after = after.trim_start_matches('/');
        match word {
            "auth" | "v1" | "v1.0" => {}
            "v2.0" => identity = Some(LoginEndpoint::V2(after)),
            "v3" => identity = Some(LoginEndpoint::V3(after)),
            _ => break,
        }
        rest = after;
    }
    let below_auth = path.split('/').next() == Some("auth");
    match (identity, rest) {
        (Some(identity), _) => Ok(Some(identity)),
        (None, "") if has_user => Ok(Some(LoginEndpoint::TempAuth(None))),
        (None, "") if matches!(path, "" | "auth") => Ok(Some(LoginEndpoint::Versions)),
        (None, "") if below_auth => Ok(Some(LoginEndpoint::TempAuth(None))),
        _ if below_auth => Err(SwiftError::bad_request("Invalid path")),
        _ => Ok(None),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn login_endpoints_are_found_in_all_url_variants() {
        use LoginEndpoint::{TempAuth, V2, V3, Versions};
        let cases = [
            // As documented.
            ("/auth/v1.0", Some(TempAuth(None))),
            ("/auth/v1/acme/auth", Some(TempAuth(Some("acme")))),
            ("/auth/v1/v3/auth", Some(TempAuth(Some("v3")))),
            ("/v2.0/tokens", Some(V2("tokens"))),
            ("/v3/auth/tokens", Some(V3("auth/tokens"))),
            ("/v3", Some(V3(""))),
            ("/v2.0/", Some(V2(""))),
            // As people and clients write them.
            ("/auth/v1.0/", Some(TempAuth(None))),
            ("/auth/v1", Some(TempAuth(None))),
            ("/auth/v1.0/v1.0", Some(TempAuth(None))),
            ("/auth/v1.0/auth/v1.0", Some(TempAuth(None))),
            ("//auth/v1.0", Some(TempAuth(None))),
            ("//v3/auth/tokens", Some(V3("auth/tokens"))),
            ("/v3//auth/tokens", Some(V3("auth/tokens"))),
            ("/v3/v3/auth/tokens", Some(V3("auth/tokens"))),
            ("/v2.0/v2.0/tokens", Some(V2("tokens"))),
            ("/v2.0/v3/auth/tokens", Some(V3("auth/tokens"))),
            ("/auth/v3/auth/tokens", Some(V3("auth/tokens"))),
            ("/auth/v2.0/tokens", Some(V2("tokens"))),
            ("/auth/v1.0/v3/auth/tokens", Some(V3("auth/tokens"))),
            // Storage or unknown paths.
            ("/v1/AUTH_a", None),
            ("/v1/AUTH_a/v3/auth", None),
            ("/v1.0/AUTH_a/c/o", None),
            ("/v1", None),
            ("/v30", None),
            ("/v3x/auth", None),
            ("/v2", None),
            ("/authors", None),
            ("", None),
            ("*", None),
        ];
        for (path, expected) in cases {
            assert_eq!(parse(path, false).unwrap(), expected, "{path}");
        }
        // With a user header, these request a token; without one, they start version discovery.
        for path in ["/", "/auth", "/auth/"] {
            assert_eq!(parse(path, false).unwrap(), Some(Versions), "{path}");
            assert_eq!(parse(path, true).unwrap(), Some(TempAuth(None)), "{path}");
        }
        for path in ["/v1", "/v1.0", "/v1.0/"] {
            assert_eq!(parse(path, true).unwrap(), Some(TempAuth(None)), "{path}");
        }
        assert_eq!(parse("/v1/AUTH_a", true).unwrap(), None);
        for path in ["/auth/v4", "/auth/v1/a/b/auth", "/auth/x"] {
            assert_eq!(parse(path, true).unwrap_err().status.as_u16(), 400, "{path}");
        }
    }
}
