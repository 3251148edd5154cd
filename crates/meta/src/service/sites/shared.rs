//! Reads the identities and access keys of a mirrored account at its source, and writes them at its replica.

use super::{
    decode,
    merge::{Merge, lock_out},
    own, respond,
};
use crate::{
    consensus::partition::RequestError,
    node::key_checker::is_usual_hash,
    service::{Services, read_failed},
};
use model::{
    AccountName, Error, ErrorKind, Hash, IdentityKind, IdentityName, Role, Sealed, UserName,
    sites::{
        AccountMirror, MirrorRole, SharedChange, SharedItem, SharedName, SharedOutcome, SharedState,
    },
};
use proto::v1;
use state::{
    SetSite, Share,
    read::{self, LocalItem},
};

/// An item at the replica, before a change.
struct Import {
    mirror: AccountMirror,
    name: SharedName,
    local: Option<LocalItem>,
    /// The source's item when it was last shared.
    previous: Option<SharedItem>,
}

impl Import {
    /// A command that changes nothing but removes the mark.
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

    /// The outcome for an item that this site has taken away, or has of its own.
    fn own_outcome(&self) -> Option<SharedOutcome> {
        let name = &self.name;
        let is_only_referenced =
            matches!(name, SharedName::Identity(IdentityKind::Group | IdentityKind::Policy, _));
        match (&self.local, &self.previous) {
            (Some(_), None) => Some(SharedOutcome::Failed(format!(
                "the replica's site has its own {name}: delete it at one of the sites"
            ))),
            (None, Some(_)) if !is_only_referenced && !self.mirror.discards => {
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
        respond(&read::shared_states(&*view, &account).map_err(read_failed)?)
    }

    async fn local_item(
        &self,
        account: &AccountName,
        name: &SharedName,
    ) -> Result<Option<LocalItem>, RequestError> {
        let view = self.node.directory().linearizable_view().await?;
        read::shared_item(&*view, account, name).map_err(read_failed)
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
        let mut secret = None;
        if let (SharedName::Key(id), SharedItem::Key(key), Some(sealed)) =
            (&name, &local.item, &local.secret)
        {
            let user = UserName::new(Some(account), &key.user)?;
            let opened = self.master_key().await?.open_secret(id, &user, sealed);
            secret = opened.map(|secret| secret.reveal().to_owned());
        }
        let item = Some((Box::new(local.item), local.digest));
        respond(&SharedChange { name, item, secret, is_early: false })
    }

    pub(crate) async fn mark_shared(
        &self,
        message: v1::SharedRequest,
    ) -> Result<v1::Empty, RequestError> {
        let account: AccountName = message.account.parse()?;
        let SharedState { name, digest, mark } = decode(&message.record)?;
        // No item has the digest zero, so it asks for the removal of the mark.
        let is_removal = mark.is_some_and(|mark| mark.local == Hash([0; Hash::LEN]));
        let local = if is_removal { None } else { self.local_item(&account, &name).await? };
        let share = Share {
            account,
            order: message.order,
            name,
            expected: digest,
            commands: Vec::new(),
            source: local.map(|local| (local.item, local.digest)),
        };
        self.set_site(&message.request_id, SetSite::Share(Box::new(share))).await?;
        Ok(v1::Empty {})
    }

    pub(crate) async fn import_shared(
        &self,
        message: v1::SharedRequest,
    ) -> Result<v1::SiteRecord, RequestError> {
        let change: SharedChange = decode(&message.record)?;
        let import = self.read_import(&message, change.name.clone()).await?;
        if let Some(outcome) = change.item.as_ref().and_then(|_| import.own_outcome()) {
            return respond(&outcome);
        }
        let is_deletion = change.item.is_none();
        let error = match self.write_import(&message.request_id, &import, change).await {
            Ok(outcome) => return respond(&outcome),
            Err(RequestError::Failed(error)) if is_final(&error) => error,
            Err(error) => return Err(error),
        };
        // The change may have been a revocation, so the item must not keep its old rights.
        if let (Some(local), Some(previous)) = (&import.local, &import.previous)
            && let Some(share) = lock_out(import.command(), &local.item, previous, is_deletion)
        {
            self.set_site(&self.new_request_id(), SetSite::Share(Box::new(share))).await?;
        }
        respond(&SharedOutcome::Failed(format!("{}: {}", import.name, error.message)))
    }

    async fn read_import(
        &self,
        message: &v1::SharedRequest,
        name: SharedName,
    ) -> Result<Import, RequestError> {
        let account = message.account.parse()?;
        let view = self.node.directory().linearizable_view().await?;
        let mirror = read::account_mirror(&*view, &account).map_err(read_failed)?;
        let mirror =
            mirror.filter(|it| it.role == MirrorRole::Replica && it.order == message.order);
        let ended = || Error::invalid(format!("account {account} is no longer a replica"));
        Ok(Import {
            mirror: mirror.ok_or_else(ended)?,
            local: read::shared_item(&*view, &account, &name).map_err(read_failed)?,
            previous: read::shared_source(&*view, &account, &name).map_err(read_failed)?,
            name,
        })
    }

    async fn write_import(
        &self,
        request_id: &[u8],
        import: &Import,
        change: SharedChange,
    ) -> Result<SharedOutcome, RequestError> {
        let account = &import.mirror.account;
        let mut outcome = SharedOutcome::Applied;
        let mut source: Option<(SharedItem, Hash)> =
            change.item.map(|(item, digest)| (*item, digest));
        let mut secret = None;
        if let Some((item, _)) = &source {
            secret = self.check_item(import, item, change.secret).await?;
        }
        let commands = {
            let view = self.node.directory().local_view();
            let merge = Merge {
                view: &*view,
                account,
                name: &import.name,
                local: import.local.as_ref().map(|local| &local.item),
                previous: import.previous.as_ref(),
            };
            if let Some((item, _)) = &source
                && change.is_early
            {
                let Some(held) = merge.without_grants(item).map_err(read_failed)? else {
                    return Ok(SharedOutcome::Held);
                };
                if held != *item {
                    // No item has the digest zero, so the source sends this one again.
                    source = Some((held, Hash([0; Hash::LEN])));
                    outcome = SharedOutcome::Held;
                }
            }
            match &source {
                Some((item, _)) => merge.put(item.clone(), secret),
                None => Ok(Vec::from_iter(merge.delete())),
            }
        };
        let source = source.map(|(item, digest)| match (&import.local, &import.previous) {
            (Some(local), Some(previous)) => (own::for_mark(item, &local.item, previous), digest),
            _ => (item, digest),
        });
        let share = Share { commands: commands.map_err(read_failed)?, source, ..import.command() };
        self.set_site(request_id, SetSite::Share(Box::new(share))).await?;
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

/// Whether a write had no effect, and a retry would fail again.
fn is_final(error: &Error) -> bool {
    use ErrorKind::*;
    matches!(error.kind, Invalid | Denied | NotFound | AlreadyExists | Conflict | Exhausted)
}
