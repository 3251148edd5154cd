//! Finds the accounts that earlier releases have deleted, for an upgrade or a restore.
//!
//! Releases 0.1 and 0.2 kept no trace of such an account, except for the grants to its name. So the scan reads all ACLs
//! and bucket policies, and each name in them that has no user and no IAM role counts as deleted.

use kvstore::Read;
use model::{AccountName, ContainerId, DocumentKind, Grantee};
use s3::{
    access::{
        Principal,
        swift::{
            ACCOUNT_ACL, READ_ACL, WRITE_ACL,
            acl::{AccountAcl, ContainerAcl},
        },
    },
    settings::BucketSettings,
};
use state::{Command, Failure, read};
use std::collections::BTreeSet;

/// The number of accounts in a page, and in a command.
const PAGE_ACCOUNTS: u32 = 1000;

/// The names that the scan has found.
pub(crate) type Accounts = BTreeSet<AccountName>;

/// Where the scan of a data partition continues.
pub(crate) enum GrantScan {
    Accounts(String),
    Containers(Option<ContainerId>),
    Objects(Vec<u8>),
}

impl GrantScan {
    pub(crate) const START: Self = Self::Accounts(String::new());

    /// Reads one page. Returns `None` at the end of the partition.
    pub(crate) fn step(
        self,
        view: &dyn Read,
        named: &mut Accounts,
    ) -> Result<Option<Self>, Failure> {
        Ok(match self {
            Self::Accounts(marker) => match collect_from_accounts(view, &marker, named)? {
                Some(next) => Some(Self::Accounts(next)),
                None => Some(Self::Containers(None)),
            },
            Self::Containers(after) => match collect_from_containers(view, after, named)? {
                Some(next) => Some(Self::Containers(Some(next))),
                None => Some(Self::Objects(Vec::new())),
            },
            Self::Objects(after) => {
                read::collect_object_grantees(view, &after, named)?.map(Self::Objects)
            }
        })
    }
}

/// The directory's commands that suspend the grants to those of the names that have no users and IAM roles.
pub(crate) fn suspensions(named: Accounts) -> Vec<Command> {
    let named = Vec::from_iter(named);
    let batches = named.chunks(PAGE_ACCOUNTS as usize);
    batches.map(|accounts| Command::SuspendUnusedGrants(accounts.to_vec())).collect()
}

/// Reads one page of accounts, and returns the marker of the next.
fn collect_from_accounts(
    view: &dyn Read,
    marker: &str,
    named: &mut Accounts,
) -> Result<Option<String>, Failure> {
    let (accounts, has_more) = read::list_accounts(view, marker, PAGE_ACCOUNTS)?;
    for account in &accounts {
        let properties = read::show_account(view, account)?.properties;
        if let Some(text) = properties.get(&format!("swift:{ACCOUNT_ACL}"))
            && let Ok(acl) = AccountAcl::parse(text)
        {
            named.extend(acl.accounts());
        }
    }
    Ok(if has_more { accounts.last().map(ToString::to_string) } else { None })
}

/// Reads one page of containers, and returns the cursor of the next.
fn collect_from_containers(
    view: &dyn Read,
    after: Option<ContainerId>,
    named: &mut Accounts,
) -> Result<Option<ContainerId>, Failure> {
    let (containers, next) = read::find_containers(view, None, after.as_ref())?;
    for (account, name) in containers {
        let id = ContainerId::of(&account, &name);
        let properties = read::show_container(view, &id)?.properties;
        for acl in [READ_ACL, WRITE_ACL] {
            if let Some(text) = properties.get(&format!("swift:{acl}")) {
                named.extend(ContainerAcl::parse(text).accounts());
            }
        }
        let mut settings = BucketSettings::default();
        for kind in [DocumentKind::Acl, DocumentKind::Policy] {
            if let Some((_, stored)) = read::bucket_configuration(view, &id, kind)? {
                settings.load(kind, Some(&stored));
            }
        }
        for grant in settings.acl.unwrap_or_default() {
            if let Grantee::Account(account) = grant.grantee {
                named.insert(account);
            }
        }
        for principal in settings.policy.iter().flat_map(|policy| policy.principals()) {
            named.extend(match principal {
                Principal::Account(account) => Some(account.clone()),
                Principal::User(user) => user.account().cloned(),
                Principal::Role { account, .. } => account.clone(),
                Principal::Everybody | Principal::Provider { .. } => None,
            });
        }
    }
    Ok(next)
}
