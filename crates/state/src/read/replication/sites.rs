//! Remotes, account mirrors and their shared items.

use crate::{
    Date, Failure, Fatal,
    kv::{
        self,
        admin::access_key::{self, DeletedKey},
        containers::container,
        replication::{replica, source},
        sites::{self as records, MarkRecord, MirrorRecord, RemoteRecord},
    },
    read::{
        cursor::all_records, find_identity, find_user, is_account_suspended, list_access_keys,
        list_identities,
    },
    reason::Reason,
};
use kvstore::Read;
use model::{
    AccessKeyId, AccountName, AccountNumber, ContainerId, Error, ErrorKind, Hash, IdentityKind,
    IdentityName, Sealed, Subject,
    iam::built_in_policy,
    sites::{
        AccountMirror, BucketSite, MAX_SHARED, MirrorRole, SharedItem, SharedKey, SharedMark,
        SharedName, SharedState, SiteList, account_remote, is_site_user,
        restriction::{self, Effects, Restriction},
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

/// The names of a container, if it is fenced and no replica.
pub fn fenced_source(
    view: &dyn Read,
    id: &ContainerId,
) -> Result<Option<(AccountName, model::ContainerName)>, Failure> {
    let fenced = container::read(view, id)?.filter(|it| it.role.fenced && !it.role.replica);
    Ok(fenced.map(|container| (container.account, container.name)))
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
    let bytes = postcard::to_vec(&(&item, &secret))
        .map_err(|error| Fatal::Entry { reason: format!("{name} cannot be encoded: {error}") })?;
    Ok(LocalItem { item, secret, digest: Hash(blake3::hash(&bytes).into()) })
}

fn identity_item(view: &dyn Read, name: &IdentityName) -> Result<Option<SharedItem>, Failure> {
    let Some(identity) = find_identity(view, name)? else { return Ok(None) };
    let Some(name) = name.user_name() else { return Ok(Some(SharedItem::Identity(identity))) };
    let Some((user, password)) = find_user(view, &name)? else { return Ok(None) };
    let suspension = user.suspension;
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
    Ok(records::mark(view, account, name)?.map(|record| record.source))
}

/// Whether an access key has got another secret since it was last shared.
pub fn has_unshared_secret(
    view: &dyn Read,
    account: &AccountName,
    name: &SharedName,
) -> Result<bool, Failure> {
    let Some((record, local)) =
        records::mark(view, account, name)?.zip(shared_item(view, account, name)?)
    else {
        return Ok(false);
    };
    if local.secret.is_none() || local.digest == record.mark.local {
        return Ok(false);
    }
    // Only the digest in the mark covers the secret of that time.
    let effects = |kind, name: &str| effects(view, account, kind, name);
    let marked = restriction::restrict(record.source, &record.restrictions, &effects)?;
    Ok(with_digest(name, marked, local.secret)?.digest != record.mark.local)
}

/// What a group or a named policy of an account does. One that is missing does nothing.
pub fn effects(
    view: &dyn Read,
    account: &AccountName,
    kind: IdentityKind,
    name: &str,
) -> Result<Effects, Failure> {
    let mut effects = Effects::default();
    let mut names = vec![IdentityName::new(Some(account.clone()), kind, name)];
    while let Some(name) = names.pop() {
        if let (IdentityKind::Policy, Some(text)) = (name.kind, built_in_policy(&name.name)) {
            effects.add(text);
        } else if let Some(identity) = find_identity(view, &name)? {
            identity.inline_policies.values().for_each(|text| effects.add(text));
            identity.document().into_iter().for_each(|text| effects.add(text));
            names.extend(identity.policies.iter().map(|it| name.sibling(IdentityKind::Policy, it)));
        }
    }
    Ok(effects)
}

/// The restrictions that this site has added to its copy of an item.
pub fn restrictions(
    view: &dyn Read,
    account: &AccountName,
    name: &SharedName,
) -> Result<Vec<Restriction>, Failure> {
    let Some((mark, local)) =
        records::mark(view, account, name)?.zip(shared_item(view, account, name)?)
    else {
        return Ok(Vec::new());
    };
    let effects = |kind, name: &str| effects(view, account, kind, name);
    restriction::between(&mark.source, &local.item, &mark.restrictions, &effects)
}

/// A sentence on each thing that a site has beyond its copy of an account: restrictions first, then its own logins.
pub fn local_changes(view: &dyn Read, account: &AccountName) -> Result<Vec<String>, Failure> {
    let mut restricted = Vec::new();
    let mut own = Vec::new();
    let Some(MirrorRecord(_, suspension)) = records::mirror_record(view, account)? else {
        return Ok(Vec::new());
    };
    if suspension.is_local(is_account_suspended(view, account)?) {
        restricted.push(model::sites::SUSPENDED_HERE.to_owned());
    }
    for SharedState { name, .. } in shared_states(view, account)? {
        let is_marked = records::mark(view, account, &name)?.is_some();
        match shared_item(view, account, &name)? {
            None => restricted.push(format!("{name} is deleted")),
            Some(local) if is_marked => {
                let all = restrictions(view, account, &name)?;
                if let Some(copy) = shared_source(view, account, &name)? {
                    let effects = |kind, name: &str| effects(view, account, kind, name);
                    let shared = restriction::restrict(copy, &all, &effects)?;
                    let mut withheld = shared.clone();
                    restriction::withhold_revoked(&mut withheld, &shared, &local.item);
                    if withheld != shared {
                        restricted.push(format!("{name} lacks rights that this site has revoked"));
                    }
                }
                restricted.extend(all.iter().map(|restriction| format!("{name} {restriction}")));
            }
            Some(local) if is_key_of_mirrored_user(view, account, &local.item)? => {
                restricted
                    .push(format!("{name} of a mirrored user exists, which the mirror disables"));
            }
            Some(_) if name.is_attachment() || matches!(name, SharedName::Key(_)) => {}
            Some(_) => own.push(format!("{name} exists")),
        }
    }
    restricted.dedup();
    Ok([restricted, own].concat())
}

fn is_key_of_mirrored_user(
    view: &dyn Read,
    account: &AccountName,
    item: &SharedItem,
) -> Result<bool, Fatal> {
    let Some(user) = item.user_of_key() else { return Ok(false) };
    Ok(records::mark(view, account, &user)?.is_some())
}

/// The mirrors whose site was just replaced, so that their buckets may still lack the fence.
pub fn unsettled_fences(view: &dyn Read) -> Result<Vec<AccountMirror>, Failure> {
    let records: Vec<MirrorRecord> = all_records(view, &records::mirrors())?;
    let mirrors = records.into_iter().map(|record| record.0);
    Ok(mirrors.filter(|mirror| mirror.role == MirrorRole::Fenced && !mirror.is_settled).collect())
}

/// Rejects a write to a container that the order of its account's `mirror` is about to fence.
pub fn check_not_being_fenced(
    view: &dyn Read,
    id: &ContainerId,
    mirrors: &[AccountMirror],
) -> Result<(), Failure> {
    let Some(container) = container::read(view, id)? else { return Ok(()) };
    let Some(mirror) = mirrors.iter().find(|mirror| mirror.account == container.account) else {
        return Ok(());
    };
    let is_mirrored = match source::read(view, id)? {
        Some(rule) => account_remote(&rule.remote).is_some(),
        None => {
            container.created >= Date::from_micros(mirror.term)
                || records::bucket(view, id)?.order > 0
        }
    };
    if is_mirrored && !container.role.replica {
        return Err(Reason::ContainerFenced { container: container.name }.to_error().into());
    }
    Ok(())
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
        let record: MarkRecord = kv::decode(&key, &value)?;
        // A name may have a mark although its item is gone.
        names.insert(record.name.clone());
        marks.insert(record.name.clone(), record);
    }
    let is_replica =
        records::mirror(view, account)?.is_some_and(|it| it.role == MirrorRole::Replica);
    let mut states = Vec::new();
    for name in names {
        let local = shared_item(view, account, &name)?;
        let record = marks.remove(&name);
        let mut mark = record.as_ref().map(|record| record.mark);
        if is_replica
            && let Some(local) = &local
            && needs_source(view, account, &local.item, record)?
        {
            let source = mark.map_or(SharedMark::UNKNOWN, |mark| mark.source);
            mark = Some(SharedMark { source, local: SharedMark::UNKNOWN });
        }
        states.push(SharedState { name, digest: local.map(|local| local.digest), mark });
    }
    Ok(states)
}

/// Whether a replica's item must be written again although it has not changed. Either it is an enabled key that the source
/// has never given to its user, or its restrictions name a group or a policy that has changed.
fn needs_source(
    view: &dyn Read,
    account: &AccountName,
    local: &SharedItem,
    mark: Option<MarkRecord>,
) -> Result<bool, Failure> {
    let Some(MarkRecord { source, restrictions, .. }) = mark else {
        let is_enabled = matches!(local, SharedItem::Key(key) if key.enabled);
        return Ok(is_enabled && is_key_of_mirrored_user(view, account, local)?);
    };
    let names_other =
        |it: &Restriction| matches!(it, Restriction::Attached(..) | Restriction::Detached(..));
    if !restrictions.iter().any(names_other) {
        return Ok(false);
    }
    let effects = |kind, name: &str| effects(view, account, kind, name);
    let shared = restriction::restrict(source, &restrictions, &effects)?;
    let mut wanted = shared.clone();
    restriction::withhold_revoked(&mut wanted, &shared, local);
    Ok(!restriction::have_same_rights(&wanted, local))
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
                names.extend(keys.into_iter().map(|details| SharedName::Key(details.id)));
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
