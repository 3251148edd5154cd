//! Swift's domain remapping: `container.AUTH-account.example.com/object`. No I/O.

use crate::{
    http::path::escape,
    swift::{error::SwiftError, path::AccountPrefix},
};

/// The equivalent `/v1` path, if the host is a subdomain of one of `domains` and includes an account. DNS names allow
/// fewer characters than Swift's names; the account's prefix may end in a hyphen or an underscore.
///
/// # Errors
/// 400 if the subdomain has more labels than a container and an account.
pub fn remap_path(
    domains: &[String],
    host: &str,
    path: &str,
) -> Result<Option<String>, SwiftError> {
    let host = match host.rsplit_once(':') {
        Some((host, port)) if port.bytes().all(|b| b.is_ascii_digit()) => host,
        _ => host,
    };
    let subdomain = |domain: &String| {
        let end = host.len().checked_sub(domain.len())?;
        let (start, suffix) = (host.get(..end)?, host.get(end..)?);
        suffix.eq_ignore_ascii_case(domain).then(|| start.strip_suffix('.'))?
    };
    let Some(start) = domains.iter().find_map(subdomain).filter(|start| !start.is_empty()) else {
        return Ok(None);
    };
    let (container, account) = match start.split('.').collect::<Vec<_>>().as_slice() {
        [account] => (None, *account),
        [container, account] => (Some(*container), *account),
        _ => return Err(SwiftError::bad_request("Bad domain in host header")),
    };
    let owner = |prefix: AccountPrefix| {
        let word = prefix.as_str().trim_end_matches('_');
        let (start, rest) = (account.get(..word.len())?, account.get(word.len()..)?);
        let rest = rest.strip_prefix(['-', '_']).filter(|_| start.eq_ignore_ascii_case(word))?;
        Some(format!("{}{rest}", prefix.as_str()))
    };
    let Some(account) = [AccountPrefix::Auth, AccountPrefix::Service].into_iter().find_map(owner)
    else {
        return Ok(None);
    };
    let rest = path.strip_prefix('/').unwrap_or(path);
    let mut remapped = format!("/v1/{}/", escape(&account));
    if let Some(container) = container {
        remapped.push_str(&escape(container));
        remapped.push('/');
    }
    remapped.push_str(rest);
    Ok(Some(remapped))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn hosts_map_to_accounts_and_containers() {
        let domains = ["example.net".to_owned(), "s.example.com".to_owned()];
        let path = |host, path| remap_path(&domains, host, path).map_err(|r| r.status.as_u16());
        let cases = [
            ("AUTH_a.example.net", "/", Some("/v1/AUTH_a/")),
            ("auth-a.Example.net:8080", "/c/o", Some("/v1/AUTH_a/c/o")),
            ("c.AUTH-a.example.net", "/", Some("/v1/AUTH_a/c/")),
            ("c.AUTH-a.example.net", "/o%20/x", Some("/v1/AUTH_a/c/o%20/x")),
            ("c.AUTH-a.example.net", "//v1", Some("/v1/AUTH_a/c//v1")),
            ("c.SERVICE-a.s.example.com", "/o", Some("/v1/SERVICE_a/c/o")),
            ("example.net", "/v1/AUTH_a", None),
            ("c.other.example.net", "/", None),
            ("AUTHa.example.net", "/", None),
            ("AUTH_a.example.org", "/", None),
            ("AUTH_a.xexample.net", "/", None),
            ("", "/", None),
            (".example.net", "/", None),
        ];
        for (host, requested, expected) in cases {
            assert_eq!(
                path(host, requested),
                Ok(expected.map(str::to_owned)),
                "{host} {requested}"
            );
        }
        assert_eq!(path("x.c.AUTH_a.example.net", "/"), Err(400));
    }

    proptest! {
        #[test]
        fn arbitrary_hosts_do_not_panic(host in "[a-zA-Z.:_-]{0,20}(example.net)?(:[0-9x]{0,5})?|\\PC{0,40}", path in "/?\\PC{0,20}") {
            if let Ok(Some(remapped)) = remap_path(&["example.net".to_owned()], &host, &path) {
                prop_assert!(remapped.starts_with("/v1/") && remapped.ends_with(path.trim_start_matches('/')));
            }
        }

        #[test]
        fn any_container_and_account_is_remapped(container in "[a-z0-9-]{1,12}", owner in "[a-z0-9-]{1,12}", object in "[a-z/]{0,9}") {
            let host = format!("{container}.AUTH-{owner}.example.net");
            let path = remap_path(&["example.net".to_owned()], &host, &format!("/{object}")).unwrap();
            prop_assert_eq!(path, Some(format!("/v1/AUTH_{owner}/{container}/{object}")));
        }
    }
}
