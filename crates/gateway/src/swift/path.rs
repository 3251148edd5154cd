//! The account, container or object that a request's path addresses.

use crate::{
    http::path::{escape, unescape},
    objects::address::FullObjectName,
    swift::{error::SwiftError, limits},
};
use client::{AccountName, ContainerName, ObjectName};
use http::StatusCode;
use std::fmt;

/// 412 for a name that is not valid UTF-8 or contains NUL.
pub fn invalid_utf8() -> SwiftError {
    SwiftError::with_message(StatusCode::PRECONDITION_FAILED, "Invalid UTF8 or contains NULL")
}

/// An account as it appears in URLs, with its prefix.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct SwiftAccount {
    /// `AUTH_` or `SERVICE_`.
    pub prefix: AccountPrefix,
    /// The name without the prefix, as in `account:user`.
    pub owner: String,
    /// Its name in Cairn.
    pub name: AccountName,
}

/// The account prefixes in URLs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum AccountPrefix {
    /// `AUTH_`: the account itself.
    Auth,
    /// `SERVICE_`: the data that a service stores for the account. Its name in Cairn keeps the prefix.
    Service,
}

impl AccountPrefix {
    /// The prefix as text.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Auth => "AUTH_",
            Self::Service => s3::access::swift::SERVICE_PREFIX,
        }
    }
}

impl SwiftAccount {
    /// Parses an account in a URL; `None` if its prefix is unknown.
    pub fn parse(text: &str) -> Option<Self> {
        for prefix in [AccountPrefix::Auth, AccountPrefix::Service] {
            if let Some(owner) = text.strip_prefix(prefix.as_str()) {
                // A service account has only one spelling.
                if owner.starts_with(AccountPrefix::Service.as_str()) {
                    return None;
                }
                let name = if prefix == AccountPrefix::Auth { owner } else { text };
                return Some(Self { prefix, owner: owner.to_owned(), name: name.parse().ok()? });
            }
        }
        None
    }

    /// The Swift account with this name in Cairn.
    pub fn from_stored_name(name: &AccountName) -> Self {
        let service_owner = name.as_str().strip_prefix(AccountPrefix::Service.as_str());
        let prefix =
            if service_owner.is_some() { AccountPrefix::Service } else { AccountPrefix::Auth };
        let owner = service_owner.unwrap_or(name.as_str()).to_owned();
        Self { prefix, owner, name: name.clone() }
    }

    /// The account that users of `name` own.
    pub fn of(name: &AccountName) -> Self {
        Self { prefix: AccountPrefix::Auth, owner: name.to_string(), name: name.clone() }
    }
}

impl fmt::Display for SwiftAccount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.prefix.as_str(), self.owner)
    }
}

/// The resource that a path below `/v1` addresses.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SwiftTarget {
    pub account: SwiftAccount,
    /// The container, if the path has one.
    pub container: Option<ContainerName>,
    /// The object, if the path has one.
    pub object: Option<ObjectName>,
}

impl SwiftTarget {
    /// The target for an object.
    pub fn of(full_name: &FullObjectName) -> Self {
        let FullObjectName { account, container, object } = full_name.clone();
        let account = SwiftAccount::from_stored_name(&account);
        Self { account, container: Some(container), object: Some(object) }
    }

    /// Parses the percent-encoded path after `/v1/`.
    ///
    /// # Errors
    /// 404 for an unknown path, 412 for names that are not valid UTF-8, 400 for names that are too long.
    pub fn parse(path: &str) -> Result<Self, SwiftError> {
        // An encoded slash is a separator too.
        let path = unescape(path)?;
        let mut parts = path.splitn(3, '/').map(|part| Some(part).filter(|part| !part.is_empty()));
        let mut part = || parts.next().flatten();
        let (account, container, object) = (part(), part(), part());
        let account = account.ok_or_else(SwiftError::not_found)?;
        if container.is_none() && object.is_some() {
            return Err(SwiftError::not_found());
        }
        let account = SwiftAccount::parse(account).ok_or_else(|| unknown_account(account))?;
        Ok(Self {
            account,
            container: container.map(container_name).transpose()?,
            object: object.map(object_name).transpose()?,
        })
    }

    /// The path in a URL, from `/v1` on.
    pub fn url_path(&self) -> String {
        let mut path = format!("/v1/{}", escape(&self.account.to_string()));
        for name in [
            self.container.as_ref().map(ContainerName::as_str),
            self.object.as_ref().map(ObjectName::as_str),
        ]
        .into_iter()
        .flatten()
        {
            path.push('/');
            path.push_str(&escape(name));
        }
        path
    }
}

fn unknown_account(name: &str) -> SwiftError {
    match name.len() > AccountName::MAX_BYTES {
        true => SwiftError::bad_request(format!(
            "Account name length of {} longer than {}",
            name.len(),
            AccountName::MAX_BYTES
        )),
        false => SwiftError::new(StatusCode::UNAUTHORIZED),
    }
}

/// Validates a container name from a client.
///
/// # Errors
/// 400 if it is too long or has a slash.
pub fn container_name(name: &str) -> Result<ContainerName, SwiftError> {
    if name.len() > limits::CONTAINER_NAME_BYTES {
        return Err(SwiftError::bad_request(format!(
            "Container name length of {} longer than {}",
            name.len(),
            limits::CONTAINER_NAME_BYTES
        )));
    }
    if name.contains('/') {
        return Err(SwiftError::bad_request("Container name cannot contain slashes"));
    }
    Ok(name.parse().map_err(client::Error::from)?)
}

/// Validates an object name from a client.
///
/// # Errors
/// 400 if it is too long.
pub fn object_name(name: &str) -> Result<ObjectName, SwiftError> {
    if name.len() > limits::OBJECT_NAME_BYTES {
        return Err(SwiftError::bad_request(format!(
            "Object name length of {} longer than {}",
            name.len(),
            limits::OBJECT_NAME_BYTES
        )));
    }
    Ok(name.parse().map_err(client::Error::from)?)
}

/// Parses `container/object` in a header such as `X-Copy-From`.
///
/// # Errors
/// 412 with Swift's `message` if the value has another form.
pub fn container_and_object(
    value: &str,
    message: &'static str,
) -> Result<(ContainerName, ObjectName), SwiftError> {
    let malformed = || SwiftError::with_message(StatusCode::PRECONDITION_FAILED, message);
    let name = unescape(value)?;
    let (container, object) = name.trim_start_matches('/').split_once('/').ok_or_else(malformed)?;
    if container.is_empty() || object.is_empty() {
        return Err(malformed());
    }
    Ok((container_name(container)?, object_name(object)?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn paths_are_parsed_as_in_swift() {
        let target = SwiftTarget::parse("AUTH_a/c%20d/x/y%2Fz?").unwrap();
        assert_eq!(target.account.name.as_str(), "a");
        assert_eq!(target.container.as_ref().unwrap().as_str(), "c d");
        assert_eq!(target.object.as_ref().unwrap().as_str(), "x/y/z?");
        assert_eq!(target.url_path(), "/v1/AUTH_a/c%20d/x/y/z%3F");
        let escaped = SwiftTarget::parse("AUTH_a%2Fc%2Fx%2Fy").unwrap();
        assert_eq!(escaped.container.as_ref().unwrap().as_str(), "c");
        assert_eq!(escaped.object.as_ref().unwrap().as_str(), "x/y");
        assert_eq!(SwiftTarget::parse("AUTH_a/").unwrap().container, None);
        assert_eq!(SwiftTarget::parse("AUTH_a/c/").unwrap().object, None);
        assert_eq!(SwiftTarget::parse("SERVICE_a").unwrap().account.name.as_str(), "SERVICE_a");
        for (path, status) in [
            ("", 404),
            ("AUTH_a//o", 404),
            ("other", 401),
            ("AUTH_", 401),
            ("AUTH_a/%ff", 412),
            ("AUTH_a/c/%00", 412),
            ("AUTH_SERVICE_a/c/o", 401),
            ("SERVICE_SERVICE_a", 401),
        ] {
            assert_eq!(SwiftTarget::parse(path).unwrap_err().status.as_u16(), status, "{path}");
        }
        let long = |n| format!("AUTH_a/c/{}", "x".repeat(n));
        assert!(SwiftTarget::parse(&long(1024)).is_ok());
        assert_eq!(SwiftTarget::parse(&long(1025)).unwrap_err().status, 400);
    }

    proptest! {
        #[test]
        fn targets_round_trip_through_urls(
            path in "(AUTH_|SERVICE_)?[a-c%0-9/]{0,12}|\\PC{0,40}|AUTH_a/\\PC{1,20}/\\PC{0,40}",
        ) {
            if let Ok(target) = SwiftTarget::parse(&path) {
                let url = target.url_path();
                prop_assert!(url.parse::<http::Uri>().is_ok(), "{url}");
                prop_assert_eq!(SwiftTarget::parse(&url["/v1/".len()..]).unwrap(), target);
            }
            let _ = container_and_object(&path, "");
        }

        #[test]
        fn each_account_has_one_spelling(
            names in prop::array::uniform2("(AUTH_|SERVICE_)(AUTH_|SERVICE_)?[ab]"),
        ) {
            let [one, other] = names.each_ref().map(|name| SwiftAccount::parse(name));
            if let (Some(one), Some(other)) = (one, other) {
                prop_assert_eq!(names[0] == names[1], one.name == other.name);
                prop_assert_eq!(&one.to_string(), &names[0]);
                prop_assert_eq!(SwiftAccount::from_stored_name(&one.name), one);
            }
        }
    }
}
