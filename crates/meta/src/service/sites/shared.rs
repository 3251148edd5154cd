//! Reads the identities and access keys of a mirrored account at its source, and writes them at its replica.
//!
//! An *item* is one identity or access key, and its *digest* is a hash of its records. A site *marks* each item that it
//! shares with the other site: the [`SharedMark`] has the digests at both sites. The source sends an item whose digests
//! no longer match its mark, so [`SharedMark::UNKNOWN`] in a mark has the item sent again. An item without a mark is
//! the site's own.
//!
//! A replica may add *restrictions* to its copy of an item, which outlast the source's changes. A change is *early* if
//! the replica still lacks earlier changes of objects. Its new rights are then *held* back, and only what it takes away
//! applies. A *fenced* site is a former source. A mirror's *order* numbers the latest change of its role, and a request
//! with another order is rejected.

use super::{
    copy::{ItemCopy, lock_out},
    decode, respond,
};
use crate::{
    consensus::partition::RequestError, node::key_checker::is_usual_hash, service::Services,
};
use model::{
    AccountName, Error, ErrorKind, IdentityKind, IdentityName, KeyHash, Role, Sealed, Suspension,
    UserName,
    sites::{
        AccountMirror, MirrorRole, SharedChange, SharedItem, SharedMark, SharedName, SharedOutcome,
        SharedState,
        restriction::{self, Restriction},
    },
};
use proto::v1;
use state::{
    Command, Failure, SetSite, Share,
    read::{self, LocalItem},
};

/// An item at the replica, before a change.
struct Import {
    mirror: AccountMirror,
    name: SharedName,
    local: Option<LocalItem>,
    /// The source's item when it was last shared.
    previous: Option<SharedItem>,
    /// The restrictions that this site has added to its copy.
    restrictions: Vec<Restriction>,
}

impl Import {
    /// The base of every command for this item. Without further fields, it only removes the mark.
    fn command(&self) -> Share {
        Share {
            account: self.mirror.account.clone(),
            order: self.mirror.order,
            name: self.name.clone(),
            expected: self.local.as_ref().map(|local| local.digest),
            commands: Vec::new(),
            source: None,
        }
    }

    fn with_restrictions(&self, share: Share) -> SetSite {
        if self.restrictions.is_empty() {
            SetSite::Share(Box::new(share))
        } else {
            SetSite::ShareRestricted(Box::new(share), self.restrictions.clone())
        }
    }

    /// A source of release 0.4 reports the suspension of an account only as a state of each user. This removes that
    /// state from `item`, and returns the command that suspends or resumes the whole account here.
    fn take_account_suspension(&self, item: &mut SharedItem) -> Option<Command> {
        let SharedItem::User { suspension, .. } = item else { return None };
        if *suspension == Some(Suspension::User) {
            return None;
        }
        let AccountMirror { account, order, .. } = self.mirror.clone();
        let is_suspended = suspension.take().is_some();
        let follow = SetSite::FollowSuspension { account, order, is_suspended };
        // Only a replica also lifts a suspension. A fenced site keeps its own.
        let follows_source = is_suspended || self.mirror.role == MirrorRole::Replica;
        follows_source.then(|| Command::SetSite(Box::new(follow)))
    }

    /// The outcome of a write that must not be applied, because this site has its own item of that name, or has deleted
    /// its copy. `None` if the write can proceed.
    fn local_conflict(&self) -> Option<SharedOutcome> {
        let name = &self.name;
        match (&self.local, &self.previous) {
            (Some(_), None) => Some(SharedOutcome::Failed(format!(
                "the replica's site has its own {name}: delete it at one of the sites"
            ))),
            // A deleted group or policy (an *attachment*) is copied again, because it admits nobody by itself. So is
            // every item if the operator has chosen to discard this site's changes.
            (None, Some(_)) if !name.is_attachment() && !self.mirror.discards => {
                Some(SharedOutcome::Kept(format!(
                    "{name} was deleted at the replica's site, and stays so: delete it at the source too"
                )))
            }
            _ => None,
        }
    }
}

impl Services {
    pub(crate) async fn list_shared(
        &self,
        message: v1::ListSharedRequest,
    ) -> Result<v1::SiteRecord, RequestError> {
        let account = message.account.parse()?;
        let view = self.node.directory().linearizable_view().await?;
        let mut states = read::shared_states(&*view, &account)?;
        let mirror = read::account_mirror(&*view, &account)?;
        drop(view);
        if mirror.is_some_and(|mirror| mirror.role == MirrorRole::Replica) {
            self.ask_for_lost_secrets(&account, &mut states).await?;
        }
        respond(&states)
    }

    /// Invalidates the mark of each access key in `states` whose secret this site cannot decrypt, for example after the
    /// loss of the master key. The source then sends those keys again.
    async fn ask_for_lost_secrets(
        &self,
        account: &AccountName,
        states: &mut [SharedState],
    ) -> Result<(), RequestError> {
        let is_key = |state: &SharedState| matches!(state.name, SharedName::Key(_));
        if !states.iter().any(is_key) {
            return Ok(());
        }
        let master = self.master_key().await?;
        let view = self.node.directory().local_view();
        for state in states.iter_mut().filter(|state| is_key(state)) {
            let local = read::shared_item(&*view, account, &state.name)?;
            if let Some((mark, local)) = state.mark.as_mut().zip(local)
                && open_secret(&master, account, &state.name, &local).is_none()
            {
                mark.local = SharedMark::UNKNOWN;
            }
        }
        Ok(())
    }

    pub(crate) async fn follow_suspension(
        &self,
        message: v1::SharedRequest,
    ) -> Result<v1::Empty, RequestError> {
        let follow = SetSite::FollowSuspension {
            account: message.account.parse()?,
            order: message.order,
            is_suspended: decode(&message.record)?,
        };
        self.set_site(&message.request_id, follow).await?;
        Ok(v1::Empty {})
    }

    async fn local_item(
        &self,
        account: &AccountName,
        name: &SharedName,
    ) -> Result<Option<LocalItem>, RequestError> {
        let view = self.node.directory().linearizable_view().await?;
        Ok(read::shared_item(&*view, account, name)?)
    }

    async fn secret_of(
        &self,
        account: &AccountName,
        name: &SharedName,
        local: &LocalItem,
    ) -> Result<Option<String>, RequestError> {
        if local.secret.is_none() {
            return Ok(None);
        }
        Ok(open_secret(&self.master_key().await?, account, name, local))
    }

    pub(crate) async fn export_shared(
        &self,
        message: v1::SharedRequest,
    ) -> Result<v1::SiteRecord, RequestError> {
        let account: AccountName = message.account.parse()?;
        let name: SharedName = decode(&message.record)?;
        let Some(local) = self.local_item(&account, &name).await? else {
            return respond(&SharedChange { name, item: None, secret: None, is_early: false });
        };
        let secret = self.secret_of(&account, &name, &local).await?;
        let item = Some((Box::new(local.item), local.digest));
        respond(&SharedChange { name, item, secret, is_early: false })
    }

    /// At the source: records the state of an item that the replica has received.
    pub(crate) async fn mark_shared(
        &self,
        message: v1::SharedRequest,
    ) -> Result<v1::Empty, RequestError> {
        let account: AccountName = message.account.parse()?;
        let SharedState { name, digest, mark } = decode(&message.record)?;
        // The request's mark is not stored, and only selects what to do. `UNKNOWN` as its `local` digest removes the
        // item's mark. `UNKNOWN` as its `source` digest marks the item as shared, but still to be sent.
        let removes_mark = mark.is_some_and(|mark| mark.local == SharedMark::UNKNOWN);
        let is_unsent = mark.is_some_and(|mark| mark.source == SharedMark::UNKNOWN);
        let mut source = None;
        if !removes_mark && let Some(local) = self.local_item(&account, &name).await? {
            let sent_digest = if is_unsent { SharedMark::UNKNOWN } else { local.digest };
            source = Some((local.item, sent_digest));
        }
        let share = Share {
            account,
            order: message.order,
            name,
            expected: digest,
            commands: Vec::new(),
            source,
        };
        self.set_site(&message.request_id, SetSite::Share(Box::new(share))).await?;
        Ok(v1::Empty {})
    }

    /// At the replica: applies the source's change of one item, and responds with a [`SharedOutcome`].
    pub(crate) async fn import_shared(
        &self,
        message: v1::SharedRequest,
    ) -> Result<v1::SiteRecord, RequestError> {
        let mut change: SharedChange = decode(&message.record)?;
        let mut import = self.read_import(&message, change.name.clone()).await?;
        if import.mirror.role == MirrorRole::Fenced {
            // A fenced site takes only restrictions: its objects are outdated, and it may become the source again.
            change.is_early = true;
            // There is no copy here that could be restricted.
            if import.previous.is_none() || import.local.is_none() {
                return respond(&SharedOutcome::Held);
            }
        } else if import.previous.is_none() && self.adopt(&import, &change).await? {
            import = self.read_import(&message, change.name.clone()).await?;
        }
        let is_deletion = change.item.is_none();
        if !is_deletion && let Some(outcome) = import.local_conflict() {
            return respond(&outcome);
        }
        self.keep_replaced_secret(&mut import, &mut change).await?;
        let error = match self.write_import(&message.request_id, &import, change).await {
            Ok(outcome) => return respond(&outcome),
            Err(RequestError::Failed(error)) if is_final(&error) => error,
            Err(error) => return Err(error),
        };
        // The change may have been a revocation, so the item must not keep its old rights.
        if let (Some(local), Some(previous)) = (&import.local, &import.previous)
            && let Some(share) = lock_out(import.command(), &local.item, previous, is_deletion)
        {
            self.set_site(&self.new_request_id(), import.with_restrictions(share)).await?;
        }
        respond(&SharedOutcome::Failed(format!("{}: {}", import.name, error.message)))
    }

    /// Keeps the secret that this site has given to an access key and has not sent, until the source sets another.
    async fn keep_replaced_secret(
        &self,
        import: &mut Import,
        change: &mut SharedChange,
    ) -> Result<(), RequestError> {
        let account = &import.mirror.account;
        let (Some(local), Some(theirs)) = (&import.local, &change.secret) else { return Ok(()) };
        let master = self.master_key().await?;
        let key = blake3::derive_key("cairn replaced secret v1", master.reveal());
        let hash = |secret: &str| {
            KeyHash::try_from(blake3::keyed_hash(&key, secret.as_bytes()).as_bytes().to_vec())
        };
        let replaced = hash(theirs)?;
        let is_secret = |it: &mut Restriction| matches!(it, Restriction::Password { .. });
        let recorded = import.restrictions.extract_if(.., is_secret).last();
        let is_replaced = match recorded {
            Some(Restriction::Password { replaced: known, .. }) => known == replaced,
            _ => read::has_unshared_secret(
                &*self.node.directory().local_view(),
                account,
                &import.name,
            )?,
        };
        let own = open_secret(&master, account, &import.name, local);
        if let Some(own) = own.filter(|own| is_replaced && own != theirs) {
            import.restrictions.push(Restriction::Password { replaced, hash: hash(&own)? });
            change.secret = Some(own);
        }
        Ok(())
    }

    /// Marks an access key of this site's own as a copy, if it has the ID, the user and the secret of the source's key.
    /// That happens when both sites declare the same key, for example in a server's environment variables. If the key's
    /// user is no copy yet, it is marked too, but only if this is its only key; otherwise nothing is marked. Returns
    /// whether the key was adopted.
    async fn adopt(&self, import: &Import, change: &SharedChange) -> Result<bool, RequestError> {
        let account = &import.mirror.account;
        let (Some(local), Some((item, _))) = (&import.local, &change.item) else {
            return Ok(false);
        };
        let (SharedItem::Key(key), Some(owner)) = (&local.item, item.user_of_key()) else {
            return Ok(false);
        };
        let is_same = local.item.user_of_key().as_ref() == Some(&owner)
            && change.secret.is_some()
            && self.secret_of(account, &import.name, local).await? == change.secret;
        if !is_same {
            return Ok(false);
        }
        let user = UserName::new(Some(account.clone()), &key.user)?;
        let mut adopted = vec![(import.name.clone(), Some(local.clone()))];
        {
            let view = self.node.directory().local_view();
            if read::shared_source(&*view, account, &owner)?.is_none() {
                let (keys, _) = read::list_access_keys(&*view, Some(&user), None)?;
                if keys.len() > 1 {
                    return Ok(false);
                }
                let item = read::shared_item(&*view, account, &owner)?;
                adopted.insert(0, (owner, item));
            }
        }
        for (name, local) in adopted {
            let share = Share {
                name,
                expected: local.as_ref().map(|local| local.digest),
                source: local.map(|local| (local.item, SharedMark::UNKNOWN)),
                ..import.command()
            };
            self.set_site(&self.new_request_id(), SetSite::Share(Box::new(share))).await?;
        }
        Ok(true)
    }

    async fn read_import(
        &self,
        message: &v1::SharedRequest,
        name: SharedName,
    ) -> Result<Import, RequestError> {
        let account = message.account.parse()?;
        let view = self.node.directory().linearizable_view().await?;
        let mirror = read::account_mirror(&*view, &account)?;
        let mirror = mirror.filter(|it| it.role.follows() && it.order == message.order);
        let ended = || Error::invalid(format!("account {account} is no longer a replica"));
        Ok(Import {
            mirror: mirror.ok_or_else(ended)?,
            local: read::shared_item(&*view, &account, &name)?,
            previous: read::shared_source(&*view, &account, &name)?,
            restrictions: read::restrictions(&*view, &account, &name)?,
            name,
        })
    }

    async fn write_import(
        &self,
        request_id: &[u8],
        import: &Import,
        change: SharedChange,
    ) -> Result<SharedOutcome, RequestError> {
        let mut secret = None;
        if let Some((item, _)) = &change.item {
            secret = self.check_item(import, item, change.secret.clone()).await?;
        }
        let planned = plan_import(&*self.node.directory().local_view(), import, change, secret);
        let (share, outcome) = planned?;
        if let Some(share) = share {
            self.set_site(request_id, import.with_restrictions(share)).await?;
        }
        Ok(outcome)
    }

    /// Makes the checks that the item would get from any other caller, and seals the secret of an access key.
    async fn check_item(
        &self,
        import: &Import,
        item: &SharedItem,
        secret: Option<String>,
    ) -> Result<Option<Sealed>, RequestError> {
        let account = Some(import.mirror.account.clone());
        let (identity, role) = match (&import.name, item) {
            (SharedName::Key(id), SharedItem::Key(key)) => {
                let lost =
                    || Error::invalid("the source cannot decrypt its secret: delete the key");
                let secret = secret.ok_or_else(lost)?.parse()?;
                let user = UserName::new(account, &key.user)?;
                let master = self.master_key().await?;
                let nonce = self.node.seams.random_bytes();
                return Ok(Some(master.seal_secret(nonce, id, &user, &secret)));
            }
            (_, SharedItem::User { identity, role, password, .. })
                if identity.name.kind == IdentityKind::User && is_usual_hash(password) =>
            {
                UserName::new(account.clone(), &identity.name.name)?.check_new()?;
                (identity, Some(*role))
            }
            (_, SharedItem::Identity(identity)) if identity.name.kind != IdentityKind::User => {
                (identity, identity.base_role)
            }
            _ => return Err(Error::invalid("the record is malformed").into()),
        };
        let IdentityName { kind, name, .. } = identity.name.clone();
        if identity.name.account != account || import.name != SharedName::Identity(kind, name) {
            return Err(Error::invalid("the record is of another name or account").into());
        }
        // The token of a service user opens service accounts to other accounts' users.
        if let Some(role) = role.filter(|role| !role.is_of_account() || *role == Role::Service) {
            let text = format!("the role {role} reaches beyond the account, and is not mirrored");
            return Err(Error::invalid(text).into());
        }
        identity.check()?;
        self.check_trust_policy(identity).await?;
        Ok(None)
    }
}

/// The command that replaces the copy of an item and applies this site's restrictions to it again, and the outcome to
/// report. There is no command if the whole change is held back.
fn plan_import(
    view: &dyn kvstore::Read,
    import: &Import,
    change: SharedChange,
    secret: Option<Sealed>,
) -> Result<(Option<Share>, SharedOutcome), Failure> {
    let account = &import.mirror.account;
    let target = ItemCopy {
        view,
        account,
        name: &import.name,
        local: import.local.as_ref().map(|local| &local.item),
        previous: import.previous.as_ref(),
    };
    let Some((sent_item, mut digest)) = change.item else {
        let share = Share { commands: Vec::from_iter(target.remove()?), ..import.command() };
        return Ok((Some(share), SharedOutcome::Applied));
    };
    let mut copy = *sent_item;
    let mut commands = Vec::from_iter(import.take_account_suspension(&mut copy));
    let mut outcome = SharedOutcome::Applied;
    if change.is_early {
        let Some(held) = target.without_grants(&copy)? else {
            return Ok((None, SharedOutcome::Held));
        };
        if held != copy || import.mirror.role == MirrorRole::Fenced {
            // With this digest, the source sends the item again.
            digest = SharedMark::UNKNOWN;
            copy = held;
            outcome = SharedOutcome::Held;
        }
    }
    let effects = |kind, name: &str| read::effects(view, account, kind, name);
    let mut item = restriction::restrict(copy.clone(), &import.restrictions, &effects)?;
    if let Some((previous, local)) = target.previous.zip(target.local) {
        let shared = restriction::restrict(previous.clone(), &import.restrictions, &effects)?;
        restriction::withhold_revoked(&mut item, &shared, local);
    }
    commands.extend(target.put(item, &copy, secret)?);
    Ok((Some(Share { commands, source: Some((copy, digest)), ..import.command() }), outcome))
}

/// The secret of an access key, unless its master key is lost.
fn open_secret(
    master: &transport::SealingKey,
    account: &AccountName,
    name: &SharedName,
    local: &LocalItem,
) -> Option<String> {
    let (SharedName::Key(id), SharedItem::Key(key)) = (name, &local.item) else { return None };
    let user = UserName::new(Some(account.clone()), &key.user).ok()?;
    Some(master.open_secret(id, &user, local.secret.as_ref()?)?.reveal().to_owned())
}

/// Whether a write had no effect, and a retry would fail again.
fn is_final(error: &Error) -> bool {
    use ErrorKind::*;
    matches!(error.kind, Invalid | Denied | NotFound | AlreadyExists | Conflict | Exhausted)
}
