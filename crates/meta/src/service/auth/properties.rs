//! The settings and properties of accounts and containers that need more than the right to write: Swift's access
//! grants, and quotas. Gateways apply the same rules to their callers.

use model::{
    Error, ErrorKind, Properties, Quota, Right, Subject, TEMP_URL_KEYS, sites::SHARED_GRANTS,
};
use proto::v1;
use state::PropertyChanges;

/// Key prefixes of Swift's ACLs and public container settings.
const GRANT_PREFIXES: [&str; 4] = [
    "swift:x-container-read",
    "swift:x-container-write",
    "swift:x-account-access-control",
    "swift:cdn-",
];

/// Whether only admins may see and change a property. Case is ignored, as in HTTP headers.
pub(super) fn is_private(key: &str) -> bool {
    let key = key.to_ascii_lowercase();
    TEMP_URL_KEYS.contains(&key.as_str())
        || GRANT_PREFIXES.iter().any(|prefix| key.starts_with(prefix))
}

/// The resource whose properties a request changes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum PropertyOwner {
    Account,
    Container,
    /// The creator of a container may give it a quota.
    NewContainer,
}

impl PropertyOwner {
    fn quota_keys(self) -> [&'static str; 2] {
        if self == Self::Account { Quota::ACCOUNT_PROPERTIES } else { Quota::CONTAINER_PROPERTIES }
    }

    pub(super) fn right_to_set_quota(self) -> Right {
        // Both quotas need the same right.
        self.required_right(self.quota_keys()[0])
    }

    pub(super) fn is_quota(self, key: &str) -> bool {
        self.quota_keys().iter().any(|quota| quota.eq_ignore_ascii_case(key))
    }

    /// The right that setting or removing a property needs, besides the right to make the call.
    pub(super) fn required_right(self, key: &str) -> Right {
        let is_quota = self.is_quota(key);
        match self {
            Self::Account if is_quota => Right::Accounts,
            Self::Account if key == SHARED_GRANTS => Right::Daemon,
            Self::Container if is_quota => Right::Manage,
            _ if is_private(key) => Right::Manage,
            _ => Right::Known,
        }
    }

    fn check_key(self, key: &str, highest_right: Right) -> Result<(), Error> {
        require(
            self.required_right(key),
            highest_right,
            format_args!("changing the property {key:?}"),
        )
    }

    /// Rejects properties that the caller may not set, and quotas that would be ignored.
    fn check_set(self, set: &[v1::Property], highest_right: Right) -> Result<(), Error> {
        for v1::Property { key, value } in set {
            self.check_key(key, highest_right)?;
            if self.quota_keys().contains(&key.as_str()) && value.parse::<u64>().is_err() {
                let message =
                    format!("the property {key} is a quota: use a whole number, without a unit");
                return Err(Error::invalid(message));
            }
        }
        Ok(())
    }

    fn check_changes(
        self,
        changes: Option<&v1::PropertyChanges>,
        highest_right: Right,
    ) -> Result<(), Error> {
        let Some(changes) = changes else { return Ok(()) };
        changes.remove.iter().try_for_each(|key| self.check_key(key, highest_right))?;
        self.check_set(&changes.set, highest_right)
    }

    /// Whether a request to clear all properties could remove one that the caller may not change. No property of a
    /// container needs a higher right than its quota.
    pub(crate) fn needs_narrowing(self, changes: &PropertyChanges, highest_right: Right) -> bool {
        let needed = self.right_to_set_quota().max(self.required_right(SHARED_GRANTS));
        changes.clear && highest_right < needed
    }

    /// Turns a request to clear all properties into the removal of those `present` properties that the caller may
    /// change.
    pub(crate) fn narrow(
        self,
        changes: &mut PropertyChanges,
        present: Properties,
        highest_right: Right,
    ) {
        changes.clear = false;
        changes
            .remove
            .extend(present.into_keys().filter(|key| self.required_right(key) <= highest_right));
    }
}

/// Rejects an `action` that needs a higher right than the caller's, and names the roles that have it.
pub(crate) fn require(
    needed: Right,
    highest_right: Right,
    action: impl std::fmt::Display,
) -> Result<(), Error> {
    if needed <= highest_right {
        return Ok(());
    }
    let roles = match needed {
        Right::Anyone | Right::Known | Right::Read | Right::Write => "the role writer or higher",
        Right::Manage => "the role admin, reseller or operator",
        Right::Accounts => "the role reseller or operator",
        Right::Cluster => "the role operator",
        Right::Daemon => "the cluster secret",
    };
    let message = format!("the user may not do this: {action} requires {roles}");
    Err(Error::new(ErrorKind::Denied, Subject::Request, message))
}

/// Removes the properties that a caller may not see.
pub(crate) fn hide_private(properties: &mut Properties, highest_right: Right) {
    if highest_right < Right::Daemon {
        properties.remove(SHARED_GRANTS);
    }
    if highest_right < Right::Manage {
        properties.retain(|key, _| !is_private(key));
    }
}

// The checks of single requests, which `extra_checks!` in `rights.rs` calls.

pub(crate) fn create_account(
    message: &v1::CreateAccountRequest,
    highest_right: Right,
) -> Result<(), Error> {
    PropertyOwner::Account.check_set(&message.properties, highest_right)
}

pub(crate) fn update_account(
    message: &v1::UpdateAccountRequest,
    highest_right: Right,
) -> Result<(), Error> {
    PropertyOwner::Account.check_changes(message.properties.as_ref(), highest_right)
}

pub(crate) fn create_container(
    message: &v1::CreateContainerRequest,
    highest_right: Right,
) -> Result<(), Error> {
    if message.without_private_defaults {
        require(Right::Cluster, highest_right, "creating a bucket without the private defaults")?;
    }
    PropertyOwner::NewContainer.check_set(&message.properties, highest_right)
}

pub(crate) fn lock_container(
    message: &v1::LockContainerRequest,
    highest_right: Right,
) -> Result<(), Error> {
    match &message.create {
        Some(new) => PropertyOwner::NewContainer.check_set(&new.properties, highest_right),
        None => Ok(()),
    }
}

pub(crate) fn update_container(
    message: &v1::UpdateContainerRequest,
    highest_right: Right,
) -> Result<(), Error> {
    if message.quota.is_some() {
        require(Right::Manage, highest_right, "changing the quota of a bucket")?;
    }
    PropertyOwner::Container.check_changes(message.properties.as_ref(), highest_right)
}

/// The caller supplies the properties of the snapshot's source, and could add others to them.
pub(crate) fn create_snapshot(
    message: &v1::CreateSnapshotRequest,
    highest_right: Right,
) -> Result<(), Error> {
    let Some(source) = &message.source else { return Ok(()) };
    for property in &source.properties {
        PropertyOwner::NewContainer.check_key(&property.key, highest_right)?;
    }
    Ok(())
}
