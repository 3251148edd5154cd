//! Which login a URL means. People give clients one of many URLs, and each client adds the path of
//! its own version: from `http://HOST/auth/v1.0` Libcloud makes `/auth/v1.0/v1.0`, and others make
//! `/v3/v3/auth/tokens` or `//v3/auth/tokens`. Words that only say how to log in may therefore
//! repeat, and the last version counts. No I/O.

use crate::swift::refusal::Refusal;

/// What a request to log in, or about logging in, is for.
#[derive(Debug, PartialEq, Eq)]
pub enum Login<'a> {
    /// A token for the user and the key in the headers; the account if the path names it.
    TempAuth(Option<&'a str>),
    /// The identity service of version 2.0, with the path below it.
    V2(&'a str),
    /// The identity service of version 3, with the path below it.
    V3(&'a str),
    /// The versions that the identity service has.
    Versions,
}

/// The login that a path means; none if it means storage or nothing. `has_user` is whether the
/// request has a user in its headers, as TempAuth wants it.
///
/// # Errors
/// 400 for other paths below `/auth`.
pub fn of(path: &str, has_user: bool) -> Result<Option<Login<'_>>, Refusal> {
    // CONNECT and OPTIONS may have none.
    if !path.starts_with('/') {
        return Ok(None);
    }
    let path = path.trim_matches('/');
    // The oldest form: an account may have any name.
    let account = path.strip_prefix("auth/v1/").and_then(|rest| rest.strip_suffix("/auth"));
    if let Some(account) = account.filter(|name| !name.is_empty() && !name.contains('/')) {
        return Ok(Some(Login::TempAuth(Some(account))));
    }
    let (mut rest, mut identity) = (path, None);
    loop {
        let (word, after) = rest.split_once('/').unwrap_or((rest, ""));
        let after = after.trim_start_matches('/');
        match word {
            "auth" | "v1" | "v1.0" => {}
            "v2.0" => identity = Some(Login::V2(after)),
            "v3" => identity = Some(Login::V3(after)),
            _ => break,
        }
        rest = after;
    }
    let below_auth = path.split('/').next() == Some("auth");
    match (identity, rest) {
        (Some(identity), _) => Ok(Some(identity)),
        (None, "") if has_user => Ok(Some(Login::TempAuth(None))),
        (None, "") if matches!(path, "" | "auth") => Ok(Some(Login::Versions)),
        (None, "") if below_auth => Ok(Some(Login::TempAuth(None))),
        _ if below_auth => Err(Refusal::bad("Invalid path")),
        _ => Ok(None),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn logins_are_found_however_their_url_was_put_together() {
        use Login::{TempAuth, V2, V3, Versions};
        let table = [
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
            // Storage, or nothing.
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
        for (path, expected) in table {
            assert_eq!(of(path, false).unwrap(), expected, "{path}");
        }
        // A user in the headers wants a token; without one these are the start of a discovery.
        for path in ["/", "/auth", "/auth/"] {
            assert_eq!(of(path, false).unwrap(), Some(Versions), "{path}");
            assert_eq!(of(path, true).unwrap(), Some(TempAuth(None)), "{path}");
        }
        for path in ["/v1", "/v1.0", "/v1.0/"] {
            assert_eq!(of(path, true).unwrap(), Some(TempAuth(None)), "{path}");
        }
        assert_eq!(of("/v1/AUTH_a", true).unwrap(), None);
        for path in ["/auth/v4", "/auth/v1/a/b/auth", "/auth/x"] {
            assert_eq!(of(path, true).unwrap_err().status.as_u16(), 400, "{path}");
        }
    }
}
