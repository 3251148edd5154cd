//! Remotes, account mirrors and their shared items.

use crate::{
    Failure, Fatal,
    kv::{
        self,
        admin::access_key::{self, DeletedKey},
        containers::container,
        replication::{replica, source},
        sites::{self as records, MarkRecord, MirrorRecord, RemoteRecord},
    },
    read::{find_identity, find_user, list_access_keys, list_identities, user_suspension},
    reason::Reason,
};
use kvstore::Read;
use model::{
    AccessKeyId, AccountName, AccountNumber, ContainerId, Error, ErrorKind, Hash, IdentityKind,
    IdentityName, Sealed, Subject,
    sites::{
        AccountMirror, BucketSite, MAX_SHARED, SharedItem, SharedKey, SharedName, SharedState,
        SiteList, account_remote, is_site_user,
    },
};
use std::collections::BTreeMap;

/// An identity or an access key, as this site has it.
#[derive(Debug, Clone)]
pub struct LocalItem {
    /// The item.
    pub item: SharedItem,
    /// The sealed secret of an access key.
    pub secret: Option<Sealed>,
    /// The hash of both.
    pub digest: Hash,
}

/// The remotes and mirrors of one account, or of all.
pub fn sites(view: &dyn Read, account: Option<AccountNumber>) -> Result<SiteList, Failure> {
    let mut list = SiteList::default();
    for pair in kv::scan(view, &records::remotes()) {
        let (key, value) = pair?;
        let RemoteRecord(remote, _) = kv::decode(&key, &value)?;
        let is_usable = |number| remote.accounts.iter().any(|it| AccountNumber::of(it) == number);
        if account.is_none_or(is_usable) {
            list.remotes.push(remote);
        }
    }
    for pair in kv::scan(view, &account.map_or_else(records::mirrors, records::mirror_key)) {
        let (key, value) = pair?;
        list.mirrors.push(kv::decode::<MirrorRecord>(&key, &value)?.0);
    }
    Ok(list)
}

/// An account's mirror, if it has one.
pub fn account_mirror(
    view: &dyn Read,
    account: &AccountName,
) -> Result<Option<AccountMirror>, Failure> {
    Ok(records::mirror(view, account)?)
}

/// What a container keeps about the other site.
pub fn bucket_site(view: &dyn Read, id: &ContainerId) -> Result<BucketSite, Failure> {
    Ok(records::bucket(view, id)?)
}

/// Rejects a write to a fenced container.
pub fn check_not_fenced(view: &dyn Read, id: &ContainerId) -> Result<(), Failure> {
    match container::read(view, id)? {
        Some(found) if found.role.fenced => {
            Err(Reason::ContainerFenced { container: found.name }.to_error().into())
        }
        _ => Ok(()),
    }
}

/// Whether an account mirror has given a container its rule, its role as a replica, or its fence.
pub fn is_in_account_mirror(view: &dyn Read, id: &ContainerId) -> Result<bool, Failure> {
    let is_fenced = container::read(view, id)?.is_some_and(|container| container.role.fenced);
    Ok(source::read(view, id)?.is_some_and(|rule| account_remote(&rule.remote).is_some())
        || replica::read(view, id)?.is_some_and(|replica| is_site_user(&replica.user))
        || (is_fenced && records::bucket(view, id)?.order > 0))
}

/// An identity or an access key of an account.
pub fn shared_item(
    view: &dyn Read,
    account: &AccountName,
    name: &SharedName,
) -> Result<Option<LocalItem>, Failure> {
    let found = match name {
        SharedName::Identity(kind, name) => {
            let name = IdentityName::new(Some(account.clone()), *kind, name);
            identity_item(view, &name)?.map(|item| (item, None))
        }
        SharedName::Key(id) => key_item(view, account, id)?,
    };
    let Some((item, secret)) = found else { return Ok(None) };
    let bytes = postcard::to_stdvec(&(&item, &secret))
        .map_err(|error| Fatal::Entry { reason: format!("{name} cannot be encoded: {error}") })?;
    Ok(Some(LocalItem { item, secret, digest: Hash(blake3::hash(&bytes).into()) }))
}

fn identity_item(view: &dyn Read, name: &IdentityName) -> Result<Option<SharedItem>, Failure> {
    let Some(identity) = find_identity(view, name)? else { return Ok(None) };
    let Some(name) = name.user_name() else { return Ok(Some(SharedItem::Identity(identity))) };
    let Some((user, password)) = find_user(view, &name)? else { return Ok(None) };
    let suspension = user_suspension(view, &name)?;
    Ok(Some(SharedItem::User { identity, role: user.role, password, suspension }))
}

fn key_item(
    view: &dyn Read,
    account: &AccountName,
    id: &AccessKeyId,
) -> Result<Option<(SharedItem, Option<Sealed>)>, Fatal> {
    let record = access_key::read(view, id)?.filter(|key| key.user.account() == Some(account));
    Ok(record.map(|record| {
        let key = SharedKey {
            user: record.user.user().to_owned(),
            enabled: record.enabled,
            is_disabled_by_user: record.by_user.disabled,
            policy: record.policy,
            is_policy_by_user: record.by_user.policy,
            expires: record.expiry.map(|expiry| expiry.at),
            is_expiry_by_user: record.expiry.is_some_and(|expiry| expiry.is_by_user),
        };
        (SharedItem::Key(key), Some(record.secret))
    }))
}

/// The source's item when it was last shared, if it ever was.
pub fn shared_source(
    view: &dyn Read,
    account: &AccountName,
    name: &SharedName,
) -> Result<Option<SharedItem>, Failure> {
    let record = kv::get::<MarkRecord>(view, records::mark_key(account, name).as_bytes())?;
    Ok(record.map(|record| record.source))
}

/// Whether the ID of an access key is in use outside an account, or was until the key was deleted.
pub fn is_foreign_key(
    view: &dyn Read,
    account: &AccountName,
    id: &AccessKeyId,
) -> Result<bool, Failure> {
    let deleted = kv::get::<DeletedKey>(view, access_key::deleted_key(id).as_bytes())?;
    let user = access_key::read(view, id)?.map(|key| key.user).or(deleted.map(|key| key.user));
    Ok(user.is_some_and(|user| user.account() != Some(account)))
}

/// All identities, access keys and marks of an account, by name.
pub fn shared_states(view: &dyn Read, account: &AccountName) -> Result<Vec<SharedState>, Failure> {
    let mut marks = BTreeMap::new();
    for kind in IdentityKind::ALL {
        let mut after = IdentityName::new(Some(account.clone()), kind, "");
        let mut has_more = true;
        while has_more {
            let page;
            (page, has_more) = list_identities(view, &after)?;
            for identity in page {
                after = identity.name;
                marks.insert(SharedName::Identity(kind, after.name.clone()), None);
                if let Some(user) = after.user_name() {
                    let (keys, _) = list_access_keys(view, Some(&user), None)?;
                    marks.extend(keys.into_iter().map(|it| (SharedName::Key(it.key.id), None)));
                }
            }
            if marks.len() > MAX_SHARED {
                let message = format!(
                    "a mirrored account can have {MAX_SHARED} identities and access keys: delete some"
                );
                return Err(Error::new(ErrorKind::Exhausted, Subject::Account, message).into());
            }
        }
    }
    for pair in kv::scan(view, &records::marks(account)) {
        let (key, value) = pair?;
        let MarkRecord { name, mark, .. } = kv::decode(&key, &value)?;
        marks.insert(name, Some(mark));
    }
    let with_digest = |(name, mark): (SharedName, _)| -> Result<_, Failure> {
        let digest = shared_item(view, account, &name)?.map(|found| found.digest);
        Ok(SharedState { name, digest, mark })
    };
    marks.into_iter().map(with_digest).collect()
}
