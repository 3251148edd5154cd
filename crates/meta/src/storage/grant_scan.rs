//! Finds the accounts that ACLs and bucket policies name.
//!
//! A restore and the conversion of an older store need them: the directory may have no record that such an account was
//! deleted, and the next owner of its name must not inherit the grants.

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
use serde_json::Value;
use state::{Failure, read};
use std::collections::BTreeSet;

/// The number of accounts in a page.
const PAGE_ACCOUNTS: u32 = 1000;

/// The names that the scan has found.
pub type Accounts = BTreeSet<AccountName>;

/// Where the scan of a data partition continues. It reads the accounts, then the containers, then the objects.
pub enum GrantScan {
    Accounts(String),
    Containers(Option<ContainerId>),
    Objects(Vec<u8>),
}

impl GrantScan {
    pub const START: Self = Self::Accounts(String::new());

    /// Reads one page, and adds the accounts that its grants name to `named`. Returns `None` at the end of the
    /// partition.
    pub fn step(self, view: &dyn Read, named: &mut Accounts) -> Result<Option<Self>, Failure> {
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
        let Some(policy) = &settings.policy else { continue };
        let json = serde_json::from_str(policy.text()).unwrap_or_default();
        collect_from_conditions(&json, named);
        for principal in policy.principals() {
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

/// Searches a policy's JSON, at any depth, for the condition keys that can name an account.
fn collect_from_conditions(json: &Value, named: &mut Accounts) {
    match json {
        Value::Array(items) => {
            for item in items {
                collect_from_conditions(item, named);
            }
        }
        Value::Object(fields) => {
            for (key, value) in fields {
                match account_position(key) {
                    Some(position) => collect_from_values(value, position, named),
                    None => collect_from_conditions(value, named),
                }
            }
        }
        _ => {}
    }
}

/// Which of the colon-separated parts of a condition key's values is an account. `None` for any other key.
fn account_position(key: &str) -> Option<usize> {
    match key.to_ascii_lowercase().as_str() {
        "aws:principalaccount" | "aws:userid" => Some(0),
        "aws:principalarn" => Some(4),
        _ => None,
    }
}

/// Collects the account at `position` of a condition's value, or of each of its values.
fn collect_from_values(json: &Value, position: usize, named: &mut Accounts) {
    let values = match json {
        Value::Array(values) => values.as_slice(),
        value => std::slice::from_ref(value),
    };
    for value in values {
        let text = match value {
            Value::String(text) => text.clone(),
            other => other.to_string(),
        };
        if let Some(name) = text.split(':').nth(position)
            && let Ok(account) = name.parse()
        {
            named.insert(account);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_condition_key_for_a_caller_names_an_account() {
        let policy = serde_json::json!({"Statement": [{"Condition": {
            "StringEquals": {"AWS:PrincipalAccount": ["a", 7], "aws:username": "no"},
            "StringLike": {"aws:userid": "b:*"},
            "ArnLike": {"aws:PrincipalArn": "arn:aws:iam::c:user/*"},
        }}]});
        let mut named = Accounts::new();
        collect_from_conditions(&policy, &mut named);
        assert_eq!(Vec::from_iter(named.iter().map(AccountName::as_str)), ["7", "a", "b", "c"]);
    }
}
