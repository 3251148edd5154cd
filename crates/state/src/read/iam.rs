//! Identities, account numbers and KMS keys.

mod console;
mod grantees;
mod names;

pub use console::{is_logged_out, share_links};
pub use grantees::collect_object_grantees;
pub use names::{holder_names, identity_names};

use super::{are_grants_suspended, cursor::all_records, find_user, list_users, recovery};
use crate::{
    Failure, Fatal,
    kv::{
        self, Record,
        admin::iam::{self, IdentityRecord, KmsKeyNumber, KmsKeyRecord, NumberedAccount},
        admin::suspension,
        key::RecordKey,
    },
};
use kvstore::Read;
use model::{
    AccountName, AccountNumber, EffectivePolicy, Identity, IdentityKind, IdentityName, KmsKey,
    KmsKeyRef, PoliciesBind, Principal, Role, User, iam::built_in_policy,
};
use std::ops::Bound;

/// Maximum number of identities or KMS keys in a page. Each fits into a log entry, so the page stays within its bytes.
const PAGE_RECORDS: usize = super::MAX_PAGE_BYTES / crate::MAX_ENTRY_BYTES;

/// An identity. A user without a record has an empty one, with revision 0.
pub fn find_identity(view: &dyn Read, name: &IdentityName) -> Result<Option<Identity>, Failure> {
    let Some(user) = name.user_name() else { return Ok(iam::read(view, name)?) };
    let Some((user, _)) = find_user(view, &user)? else { return Ok(None) };
    Ok(Some(identity_of(view, &user)?))
}

fn identity_of(view: &dyn Read, user: &User) -> Result<Identity, Fatal> {
    let record = iam::read(view, &IdentityName::of_user(&user.name))?;
    Ok(record.unwrap_or_else(|| Principal::of_user(user).identity))
}

/// A page of the identities with the account and the kind of `after`, whose name is empty for the first page, and
/// whether there are more.
pub fn list_identities(
    view: &dyn Read,
    after: &IdentityName,
) -> Result<(Vec<Identity>, bool), Failure> {
    if after.kind == IdentityKind::User {
        return list_user_identities(view, after);
    }
    let prefix = iam::same_kind(after);
    let from = iam::key(after).successor();
    page(view, prefix, from, PAGE_RECORDS, |IdentityRecord(identity, _)| identity)
}

/// Goes through the records of users, because a user need not have the record of an identity.
fn list_user_identities(
    view: &dyn Read,
    after: &IdentityName,
) -> Result<(Vec<Identity>, bool), Failure> {
    let account = after.account.as_ref();
    let (users, more) = list_users(view, account, after.user_name().as_ref(), PAGE_RECORDS as u32)?;
    let mut identities = Vec::new();
    for user in &users {
        // Without an account, the listing of users continues into the accounts.
        if user.name.account() != account {
            return Ok((identities, false));
        }
        identities.push(identity_of(view, user)?);
    }
    Ok((identities, more))
}

/// The members of a group, or the identities that a policy is attached to.
pub fn holders(view: &dyn Read, target: &IdentityName) -> Result<Vec<IdentityName>, Failure> {
    Ok(all_records(view, &iam::links(target))?)
}

/// A user or IAM role with all policies that apply to it.
pub fn resolve_principal(
    view: &dyn Read,
    name: &IdentityName,
) -> Result<Option<Principal>, Failure> {
    let Some(StoredPrincipal { mut identity, base_role, credential_generation }) =
        find_principal(view, name)?
    else {
        return Ok(None);
    };
    let effect = suspension::effect(view, name.account.as_ref(), name.user_name().as_ref())?;
    identity.suspension = effect.suspension;
    // A suspension ends the sessions, as a revocation does.
    identity.session_generation =
        identity.session_generation.wrapping_add(effect.session_generations);
    let policies = effective_policies(view, name, &identity)?;
    let cluster_generation = recovery(view)?.map_or(0, |recovery| recovery.era);
    Ok(Some(Principal { identity, base_role, credential_generation, cluster_generation, policies }))
}

/// The fields of a [`Principal`] that users and IAM roles store in different ways.
struct StoredPrincipal {
    identity: Identity,
    base_role: Role,
    credential_generation: u64,
}

fn find_principal(
    view: &dyn Read,
    name: &IdentityName,
) -> Result<Option<StoredPrincipal>, Failure> {
    if let Some(user_name) = name.user_name() {
        let Some((user, _)) = find_user(view, &user_name)? else { return Ok(None) };
        return Ok(Some(StoredPrincipal {
            identity: identity_of(view, &user)?,
            base_role: user.role,
            credential_generation: user.revision,
        }));
    }
    if name.kind != IdentityKind::Role {
        return Ok(None);
    }
    let Some(identity) = iam::read(view, name)? else { return Ok(None) };
    let base_role = identity.base_role.unwrap_or(Role::Member);
    Ok(Some(StoredPrincipal { identity, base_role, credential_generation: 0 }))
}

/// The policies of an identity and of its groups, and a denial while its account's grants are suspended.
fn effective_policies(
    view: &dyn Read,
    name: &IdentityName,
    identity: &Identity,
) -> Result<Vec<EffectivePolicy>, Failure> {
    let mut policies = Vec::new();
    add_policies(view, identity, &mut policies)?;
    for group in &identity.groups {
        let group = referenced(view, &name.sibling(IdentityKind::Group, group))?;
        add_policies(view, &group, &mut policies)?;
    }
    if let Some(account) = &name.account
        && are_grants_suspended(view, account)?
    {
        policies.push(deny_other_accounts(account));
    }
    Ok(policies)
}

/// Keeps an account from the buckets and IAM roles of all others, and from the remotes and webhooks that its name may
/// use. As a policy, it binds every API, also at the gateways of the previous release.
fn deny_other_accounts(own: &AccountName) -> EffectivePolicy {
    let number = AccountNumber::of(own);
    let deny = |actions: &str, operator: &str| {
        format!(
            r#"{{"Effect": "Deny", "Action": [{actions}], "Resource": "*",
            "Condition": {{"{operator}": {{"aws:ResourceAccount": "{number}"}}}}}}"#
        )
    };
    // `ForAnyValue` does not match a call that is about no account, so calls such as a login stay allowed.
    let data = deny(r#""s3:*", "cairn:*""#, "ForAnyValue:StringNotEquals");
    // The plain operator does match then, so a role without an account is denied too.
    let roles = deny(r#""sts:AssumeRole""#, "StringNotEquals");
    let targets = r#"{"Effect": "Deny", "Resource": "*",
        "Action": ["s3:PutReplicationConfiguration", "s3:PutBucketNotification"]}"#;
    let document =
        format!(r#"{{"Version": "2012-10-17", "Statement": [{data}, {roles}, {targets}]}}"#);
    EffectivePolicy { name: "NameOfDeletedAccount".to_owned(), group: None, document }
}

/// Adds the inline policies of an identity, and then the attached ones.
fn add_policies(
    view: &dyn Read,
    holder: &Identity,
    policies: &mut Vec<EffectivePolicy>,
) -> Result<(), Fatal> {
    let group =
        if holder.name.kind == IdentityKind::Group { Some(&holder.name.name) } else { None };
    let mut add = |name: &str, document: &str| {
        policies.push(EffectivePolicy {
            name: name.to_owned(),
            group: group.cloned(),
            document: document.to_owned(),
        });
    };
    for (name, document) in &holder.inline_policies {
        add(name, document);
    }
    for name in &holder.policies {
        if let Some(document) = built_in_policy(name) {
            add(name, document);
        } else {
            let policy = referenced(view, &holder.name.sibling(IdentityKind::Policy, name))?;
            add(name, policy.document().unwrap_or_default());
        }
    }
    Ok(())
}

/// A group or policy that has a holder. A missing one is an error, because skipping it could drop a Deny.
fn referenced(view: &dyn Read, name: &IdentityName) -> Result<Identity, Fatal> {
    Ok(kv::required::<IdentityRecord>(view, &iam::key(name))?.0)
}

/// The APIs that bucket policies bind in releases up to 0.5.
pub fn policies_bind(view: &dyn Read) -> Result<PoliciesBind, Failure> {
    Ok(kv::get(view, iam::policies_bind_key().as_bytes())?.unwrap_or_default())
}

/// The account with a number, if it ever had a user, an identity or a KMS key.
pub fn account_of(view: &dyn Read, number: AccountNumber) -> Result<Option<AccountName>, Failure> {
    let key = iam::numbers().u64(number.get());
    Ok(kv::get::<NumberedAccount>(view, key.as_bytes())?.map(|account| account.name))
}

/// Up to `limit` (and at most 10,000) accounts that have a number, from `first` on, and whether there are more.
pub fn numbered_accounts(
    view: &dyn Read,
    first: u64,
    limit: u32,
) -> Result<(Vec<AccountName>, bool), Failure> {
    let from = iam::numbers().u64(first);
    let limit = limit.min(super::MAX_PAGE_ENTRIES) as usize;
    page(view, iam::numbers(), from.into_bytes(), limit, |account: NumberedAccount| account.name)
}

/// A KMS key of an account.
pub fn find_kms_key(
    view: &dyn Read,
    account: &AccountName,
    which: &KmsKeyRef,
) -> Result<Option<KmsKey>, Failure> {
    let number = match which {
        KmsKeyRef::Number(number) => Some(KmsKeyNumber(*number)),
        KmsKeyRef::Name(name) => kv::get(view, iam::kms_name_key(account, name).as_bytes())?,
    };
    let Some(KmsKeyNumber(number)) = number else { return Ok(None) };
    let record: Option<KmsKeyRecord> = kv::get(view, iam::kms_key(account, number).as_bytes())?;
    Ok(record.map(|record| record.0))
}

/// A page of the KMS keys of one account or of all, by account and number, and whether there are more.
pub fn list_kms_keys(
    view: &dyn Read,
    account: Option<&AccountName>,
    after: Option<&KmsKey>,
) -> Result<(Vec<KmsKey>, bool), Failure> {
    let from = after.map_or(Vec::new(), |key| iam::kms_key(&key.account, key.number).successor());
    page(view, iam::kms_keys(account), from, PAGE_RECORDS, |KmsKeyRecord(key, _)| key)
}

/// Up to `limit` records under `prefix` from the key `from` on, and whether there are more.
fn page<R: Record, T>(
    view: &dyn Read,
    prefix: RecordKey,
    from: Vec<u8>,
    limit: usize,
    convert: fn(R) -> T,
) -> Result<(Vec<T>, bool), Failure> {
    let end = prefix.clone().successor();
    // A cursor outside the prefix must not lead to other records.
    let from = from.clamp(prefix.into_bytes(), end.clone());
    let mut items = Vec::new();
    for pair in view.range(Bound::Included(&from), Bound::Excluded(&end), false) {
        let (key, value) = pair?;
        if items.len() >= limit {
            return Ok((items, true));
        }
        items.push(convert(kv::decode(&key, &value)?));
    }
    Ok((items, false))
}
