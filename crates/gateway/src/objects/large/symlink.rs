//! Symbolic links: empty objects that refer to another object.

use crate::{
    http::path::unescape,
    objects::{address::FullObjectName, attributes::properties, error::Error},
};
use client::{AccountName, Properties};

/// The property with a symlink's target. It has the name of Swift's header.
pub const TARGET: &str = "x-symlink-target";
/// The account of the target.
pub const ACCOUNT: &str = "x-symlink-target-account";
/// The ETag of a static link's target.
pub const ETAG: &str = "x-symlink-target-etag";
/// The size of a static link's target.
pub const BYTES: &str = "x-symlink-target-bytes";
/// The ETag of a target that is a large object. No header exposes it.
pub const SLO_ETAG: &str = "symlink-slo-etag";

/// The maximum length of a symlink chain.
pub const MAX_DEPTH: u8 = 2;

/// A symlink's stored attributes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SwiftSymlink<'a> {
    /// `container/object`, escaped.
    pub target: &'a str,
    /// The target's account, as in Swift's URLs. Defaults to the link's account.
    pub account: Option<&'a str>,
    /// The ETag that the target must have, if the link is static.
    pub etag: Option<&'a str>,
    /// The size that a static link's target had.
    pub bytes: Option<u64>,
    /// The target's ETag, if it was a large object.
    pub slo_etag: Option<&'a str>,
}

impl<'a> SwiftSymlink<'a> {
    /// Reads a symlink from an object's properties, if it is one.
    pub fn of(stored: &'a Properties) -> Option<Self> {
        Some(Self {
            target: properties::internal(stored, TARGET)?,
            account: properties::internal(stored, ACCOUNT),
            etag: properties::internal(stored, ETAG),
            bytes: properties::internal(stored, BYTES).and_then(|bytes| bytes.parse().ok()),
            slo_etag: properties::internal(stored, SLO_ETAG),
        })
    }

    /// The target's full name.
    ///
    /// # Errors
    /// The stored target is invalid, because another program wrote the link.
    pub fn target_path(&self, link_account: &AccountName) -> Result<FullObjectName, Error> {
        self.parse_target(link_account)
            .ok_or(Error::Unreadable("The symbolic link has an invalid target"))
    }

    fn parse_target(&self, link_account: &AccountName) -> Option<FullObjectName> {
        let target = unescape(self.target).ok()?;
        let (container, object) = target.trim_start_matches('/').split_once('/')?;
        let account = match self.account {
            None => link_account.clone(),
            // Only service accounts keep their Swift prefix in Cairn's account name.
            Some(account) => match account.strip_prefix("AUTH_") {
                Some(name) => name.parse().ok()?,
                None if account.starts_with("SERVICE_") => account.parse().ok()?,
                None => return None,
            },
        };
        Some(FullObjectName {
            account,
            container: container.parse().ok()?,
            object: object.parse().ok()?,
        })
    }
}

/// Checks a target's MD5 against the ETags that static links expect.
///
/// # Errors
/// One of them differs.
pub fn check_target_md5(expected: &[String], md5: Option<[u8; 16]>) -> Result<(), Error> {
    let actual = md5.map(hex::encode).unwrap_or_default();
    match expected.iter().find(|expected| **expected != actual) {
        None => Ok(()),
        Some(expected) => Err(Error::TargetMismatch { expected: expected.clone(), found: actual }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn symlink_resolves_its_target() {
        let link_account: AccountName = "a".parse().unwrap();
        let target = |account: Option<&str>, target: &str| {
            let mut stored =
                Properties::from([(properties::internal_key(TARGET), target.to_owned())]);
            stored.extend(account.map(|name| (properties::internal_key(ACCOUNT), name.to_owned())));
            SwiftSymlink::of(&stored)
                .unwrap()
                .target_path(&link_account)
                .map(|full_name| full_name.to_string())
        };
        assert_eq!(target(None, "c%20d/o/%25").unwrap(), "c d/o/% of account a");
        assert_eq!(target(Some("AUTH_b"), "c/o").unwrap(), "c/o of account b");
        assert_eq!(target(Some("SERVICE_b"), "c/o").unwrap(), "c/o of account SERVICE_b");
        assert!(SwiftSymlink::of(&Properties::new()).is_none());
        for (account, broken) in [(None, "c"), (None, "/o"), (None, "c/"), (Some("b"), "c/o")] {
            assert!(matches!(target(account, broken), Err(Error::Unreadable(_))), "{broken}");
        }
    }

    #[test]
    fn static_links_check_the_target_etag() {
        let md5 = [0xab; 16];
        let matching = hex::encode(md5);
        assert!(
            check_target_md5(&[], None).is_ok()
                && check_target_md5(std::slice::from_ref(&matching), Some(md5)).is_ok()
        );
        let error = check_target_md5(&[matching, "x".into()], Some(md5)).unwrap_err();
        assert!(matches!(error, Error::TargetMismatch { expected, .. } if expected == "x"));
        assert!(check_target_md5(&["x".into()], None).is_err());
    }
}
