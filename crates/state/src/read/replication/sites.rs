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
    read::{
        cursor::all_records, find_identity, find_user, list_access_keys, list_identities,
        user_suspension,
    },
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
use std::collections::{BTreeMap, BTreeSet};

/// An identity or an access key, as this site has it.
#[derive(Debug, Clone)]
pub struct LocalItem {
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
        let is_usable = match account {
            Some(number) => remote.accounts.iter().any(|name| AccountNumber::of(name) == number),
            None => true,
        };
        if is_usable {
            list.remotes.push(remote);
        }
    }
    let mirrors = match account {
        Some(number) => records::mirror_key(number),
        None => records::mirrors(),
    };
    for MirrorRecord(mirror, _) in all_records(view, &mirrors)? {
        list.mirrors.push(mirror);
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
    if let Some(rule) = source::read(view, id)?
        && account_remote(&rule.remote).is_some()
    {
        return Ok(true);
    }
    if let Some(replica) = replica::read(view, id)?
        && is_site_user(&replica.user)
    {
        return Ok(true);
    }
    // `order` stays 0 until an account mirror changes the bucket.
    Ok(is_fenced && records::bucket(view, id)?.order > 0)
}

/// An identity or an access key of an account.
pub fn shared_item(
    view: &dyn Read,
    account: &AccountName,
    name: &SharedName,
) -> Result<Option<LocalItem>, Failure> {
    match name {
        SharedName::Identity(kind, identity) => {
            let identity = IdentityName::new(Some(account.clone()), *kind, identity);
            let Some(item) = identity_item(view, &identity)? else { return Ok(None) };
            Ok(Some(with_digest(name, item, None)?))
        }
        SharedName::Key(id) => {
            let Some((item, secret)) = key_item(view, account, id)? else { return Ok(None) };
            Ok(Some(with_digest(name, item, Some(secret))?))
        }
    }
}

fn with_digest(
    name: &SharedName,
    item: SharedItem,
    secret: Option<Sealed>,
) -> Result<LocalItem, Fatal> {
    let bytes = postcard::to_stdvec(&(&item, &secret))
        .map_err(|error| Fatal::Entry { reason: format!("{name} cannot be encoded: {error}") })?;
    Ok(LocalItem { item, secret, digest: Hash(blake3::hash(&bytes).into()) })
}

fn identity_item(view: &dyn Read, name: &IdentityName) -> Result<Option<SharedItem>, Failure> {
    let Some(identity) = find_identity(view, name)? else { return Ok(None) };
    let Some(name) = name.user_name() else { return Ok(Some(SharedItem::Identity(identity))) };
    let Some((user, password)) = find_user(view, &name)? else { return Ok(None) };
    let suspension = user_suspension(view, &name)?;
    Ok(Some(SharedItem::User { identity, role: user.role, password, suspension }))
}

/// An access key with its sealed secret, unless the key belongs to another account.
fn key_item(
    view: &dyn Read,
    account: &AccountName,
    id: &AccessKeyId,
) -> Result<Option<(SharedItem, Sealed)>, Fatal> {
    let Some(record) = access_key::read(view, id)? else { return Ok(None) };
    if record.user.account() != Some(account) {
        return Ok(None);
    }
    let key = SharedKey {
        user: record.user.user().to_owned(),
        enabled: record.enabled,
        is_disabled_by_user: record.by_user.disabled,
        policy: record.policy,
        is_policy_by_user: record.by_user.policy,
        expires: record.expiry.map(|expiry| expiry.at),
        is_expiry_by_user: record.expiry.is_some_and(|expiry| expiry.is_by_user),
    };
    Ok(Some((SharedItem::Key(key), record.secret)))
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
    if let Some(key) = access_key::read(view, id)? {
        return Ok(key.user.account() != Some(account));
    }
    Ok(deleted.is_some_and(|key| key.user.account() != Some(account)))
}

/// All identities, access keys and marks of an account, by name.
pub fn shared_states(view: &dyn Read, account: &AccountName) -> Result<Vec<SharedState>, Failure> {
    let mut names = BTreeSet::new();
    for kind in IdentityKind::ALL {
        add_shared_names(view, account, kind, &mut names)?;
    }
    let mut marks = BTreeMap::new();
    for pair in kv::scan(view, &records::marks(account)) {
        let (key, value) = pair?;
        let MarkRecord { name, mark, .. } = kv::decode(&key, &value)?;
        // A name may have a mark although its item is gone.
        names.insert(name.clone());
        marks.insert(name, mark);
    }
    let mut states = Vec::new();
    for name in names {
        let digest = shared_item(view, account, &name)?.map(|item| item.digest);
        let mark = marks.remove(&name);
        states.push(SharedState { name, digest, mark });
    }
    Ok(states)
}

/// Adds the names of an account's identities of one kind, and for users also those of their access keys.
fn add_shared_names(
    view: &dyn Read,
    account: &AccountName,
    kind: IdentityKind,
    names: &mut BTreeSet<SharedName>,
) -> Result<(), Failure> {
    let mut after = IdentityName::new(Some(account.clone()), kind, "");
    loop {
        let (page, has_more) = list_identities(view, &after)?;
        for identity in page {
            names.insert(SharedName::Identity(kind, identity.name.name.clone()));
            if let Some(user) = identity.name.user_name() {
                let (keys, _) = list_access_keys(view, Some(&user), None)?;
                names.extend(keys.into_iter().map(|details| SharedName::Key(details.key.id)));
            }
            after = identity.name;
        }
        if names.len() > MAX_SHARED {
            let message = format!(
                "a mirrored account can have {MAX_SHARED} identities and access keys: delete some"
            );
            return Err(Error::new(ErrorKind::Exhausted, Subject::Account, message).into());
        }
        if !has_more {
            return Ok(());
        }
    }
}
