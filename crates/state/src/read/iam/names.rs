//! Pages of the names of identities, which cost the same however many an account has.

use super::find_identity;
use crate::{
    Failure,
    kv::{
        self,
        admin::{iam, user},
    },
    read::MAX_PAGE_ENTRIES,
};
use kvstore::Read;
use model::{IdentityKind, IdentityName};

/// Maximum number of records that a page reads to filter by path. The page may be short, or even empty.
const MAX_FILTERED: usize = 1000;

/// A page of names, and the first name of the next page.
pub type NamePage = (Vec<IdentityName>, Option<IdentityName>);

/// The identities with the account and the kind of `first` from that name on, sorted regardless of case, whose paths
/// begin with `path_prefix`.
pub fn identity_names(
    view: &dyn Read,
    first: &IdentityName,
    path_prefix: &str,
    limit: u32,
) -> Result<NamePage, Failure> {
    // A user need not have the record of an identity, so users have an index of their own.
    let is_user = first.kind == IdentityKind::User;
    let account = first.account.as_ref();
    let prefix = if is_user { user::index_prefix(account) } else { iam::same_kind(first) };
    let from = if is_user { user::index_key(account, &first.name) } else { iam::key(first) };
    let is_filtered = !path_prefix.is_empty() && path_prefix != "/";
    let mut names = Vec::new();
    for (examined, pair) in kv::between(view, &from, &prefix).enumerate() {
        let (key, _) = pair?;
        let name = first.sibling(first.kind, &iam::name_after(&prefix, &key)?);
        if is_filtered && examined == MAX_FILTERED {
            return Ok((names, Some(name)));
        }
        if is_filtered && !has_path_prefix(view, &name, path_prefix)? {
            continue;
        }
        if is_full(&names, limit) {
            return Ok((names, Some(name)));
        }
        names.push(name);
    }
    Ok((names, None))
}

fn has_path_prefix(view: &dyn Read, name: &IdentityName, prefix: &str) -> Result<bool, Failure> {
    let identity = find_identity(view, name)?;
    Ok(identity.is_some_and(|identity| identity.path.starts_with(prefix)))
}

/// The members of a group or the holders of a policy, by kind and name, from `first` on.
pub fn holder_names(
    view: &dyn Read,
    target: &IdentityName,
    first: &IdentityName,
    limit: u32,
) -> Result<NamePage, Failure> {
    let mut names = Vec::new();
    for pair in kv::between(view, &iam::link_key(target, first), &iam::links(target)) {
        let (key, value) = pair?;
        let holder = kv::decode(&key, &value)?;
        if is_full(&names, limit) {
            return Ok((names, Some(holder)));
        }
        names.push(holder);
    }
    Ok((names, None))
}

fn is_full(names: &[IdentityName], limit: u32) -> bool {
    names.len() >= limit.clamp(1, MAX_PAGE_ENTRIES) as usize
}
