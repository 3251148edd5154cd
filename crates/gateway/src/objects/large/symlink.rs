//! Symbolic links: objects without content that stand for another.

use crate::{
    http::path::unescape,
    objects::{error::Error, place::Names, properties},
};
use client::{AccountName, Properties};

/// The property that names the target of a link, which is also the header that Swift has for it.
pub const TARGET: &str = "x-symlink-target";
/// The account of the target.
pub const ACCOUNT: &str = "x-symlink-target-account";
/// The entity tag of the target of a static link.
pub const ETAG: &str = "x-symlink-target-etag";
/// Its bytes.
pub const BYTES: &str = "x-symlink-target-bytes";
/// The entity tag of a large object that is linked to. No header shows it.
pub const SLO_ETAG: &str = "symlink-slo-etag";

/// Links that are followed, one after the other.
pub const MOST: u8 = 2;

/// Where a link leads.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Link<'a> {
    /// `container/object`, escaped.
    pub target: &'a str,
    /// The account as URLs of Swift show it; the link's own otherwise.
    pub account: Option<&'a str>,
    /// The entity tag that the target must have: the link is static.
    pub etag: Option<&'a str>,
    /// Bytes that the target of a static link had.
    pub bytes: Option<u64>,
    /// The entity tag that the target had, if it was a large object.
    pub slo_etag: Option<&'a str>,
}

impl<'a> Link<'a> {
    /// Of an object, if it is a link.
    pub fn of(kept: &'a Properties) -> Option<Self> {
        Some(Self {
            target: properties::own(kept, TARGET)?,
            account: properties::own(kept, ACCOUNT),
            etag: properties::own(kept, ETAG),
            bytes: properties::own(kept, BYTES).and_then(|bytes| bytes.parse().ok()),
            slo_etag: properties::own(kept, SLO_ETAG),
        })
    }

    /// The target; `own` is the link's account.
    ///
    /// # Errors
    /// It can be no object: somebody else wrote the link.
    pub fn names(&self, own: &AccountName) -> Result<Names, Error> {
        self.read(own).ok_or(Error::Unreadable("The symbolic link cannot be read"))
    }

    fn read(&self, own: &AccountName) -> Option<Names> {
        let target = unescape(self.target).ok()?;
        let (container, object) = target.trim_start_matches('/').split_once('/')?;
        let account = match self.account {
            None => own.clone(),
            // Only accounts of services have the prefix in the store.
            Some(account) => match account.strip_prefix("AUTH_") {
                Some(name) => name.parse().ok()?,
                None if account.starts_with("SERVICE_") => account.parse().ok()?,
                None => return None,
            },
        };
        Some(Names { account, container: container.parse().ok()?, object: object.parse().ok()? })
    }
}

/// Whether a target is the one that static links were made for.
///
/// # Errors
/// It is not.
pub fn check(expected: &[String], md5: Option<[u8; 16]>) -> Result<(), Error> {
    let found = md5.map(hex::encode).unwrap_or_default();
    match expected.iter().find(|expected| **expected != found) {
        None => Ok(()),
        Some(expected) => Err(Error::OtherTarget { expected: expected.clone(), found }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_says_where_it_leads() {
        let own: AccountName = "a".parse().unwrap();
        let target = |account: Option<&str>, target: &str| {
            let mut kept = Properties::from([(properties::own_key(TARGET), target.to_owned())]);
            kept.extend(account.map(|name| (properties::own_key(ACCOUNT), name.to_owned())));
            Link::of(&kept).unwrap().names(&own).map(|names| names.to_string())
        };
        assert_eq!(target(None, "c%20d/o/%25").unwrap(), "c d/o/% of account a");
        assert_eq!(target(Some("AUTH_b"), "c/o").unwrap(), "c/o of account b");
        assert_eq!(target(Some("SERVICE_b"), "c/o").unwrap(), "c/o of account SERVICE_b");
        assert!(Link::of(&Properties::new()).is_none());
        for (account, broken) in [(None, "c"), (None, "/o"), (None, "c/"), (Some("b"), "c/o")] {
            assert!(matches!(target(account, broken), Err(Error::Unreadable(_))), "{broken}");
        }
    }

    #[test]
    fn static_links_insist_on_their_target() {
        let md5 = [0xab; 16];
        let good = hex::encode(md5);
        assert!(check(&[], None).is_ok() && check(std::slice::from_ref(&good), Some(md5)).is_ok());
        let error = check(&[good, "x".into()], Some(md5)).unwrap_err();
        assert!(matches!(error, Error::OtherTarget { expected, .. } if expected == "x"));
        assert!(check(&["x".into()], None).is_err());
    }
}
