//! The `Sites` service, which manages the mirroring of whole accounts between two clusters (*sites*).
//!
//! This file handles the records: *remotes*, which say how to reach another site, each account's mirror, and each
//! bucket's part in a mirror. Records travel in postcard's encoding. `shared` transfers identities and access keys, and
//! `guards` has the checks that other services make for a mirror.
//!
//! A mirror's *order* numbers the operator's latest change of its role, so that a change which follows an earlier order
//! can be rejected. A bucket is *fenced* if it takes no writes because the other site does.

mod copy;
mod guards;
mod held;
mod shared;

use crate::{
    consensus::partition::RequestError,
    service::{Services, parse_container, unexpected_result},
};
use model::{
    AccountName, AccountNumber, ContainerId, Error, Frozen, ReplicationMode, SYSTEM_ACCOUNT,
    sites::{AccountMirror, BucketChange, MirrorRole, Remote, site_user},
};
use proto::v1;
use s3::settings::mirror;
use serde::{Serialize, de::DeserializeOwned};
use state::{Command, CommandResponse, SetBucketSite, SetSite, read};

/// Maximum size of a remote, most of which is its certificates.
const MAX_REMOTE_BYTES: usize = 32 * 1024;

pub(super) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, Error> {
    match postcard::take_from_bytes(bytes) {
        Ok((value, [])) => Ok(value),
        _ => Err(Error::invalid("the record is malformed, or from a later release")),
    }
}

fn respond(value: &impl Serialize) -> Result<v1::SiteRecord, RequestError> {
    let record = postcard::to_vec(value).map_err(|error| Error::internal(error.to_string()))?;
    Ok(v1::SiteRecord { record })
}

/// Describes a change of a remote for the audit log.
pub(super) fn describe_remote(request: &v1::SetRemoteRequest) -> String {
    match request.remote.as_deref().and_then(|bytes| decode::<Remote>(bytes).ok()) {
        Some(remote) => format!("remote {}: {}", request.name, remote.url),
        None => format!("remote {}: remove", request.name),
    }
}

/// Describes a change of an account's mirror for the audit log.
pub(super) fn describe_mirror(request: &v1::SetAccountMirrorRequest) -> String {
    let mirror = request.mirror.as_deref().and_then(|bytes| decode::<AccountMirror>(bytes).ok());
    let Some(AccountMirror { role, remote, discards, .. }) = mirror else {
        return format!("account {}: stop", request.name);
    };
    let discard = if discards { ", discard" } else { "" };
    format!("account {}: {}, remote {remote}{discard}", request.name, role.as_str())
}

impl Services {
    async fn set_site(
        &self,
        request_id: &[u8],
        change: SetSite,
    ) -> Result<CommandResponse, RequestError> {
        self.propose(self.node.directory(), request_id, Command::SetSite(Box::new(change))).await
    }

    pub(crate) async fn list_sites(
        &self,
        message: v1::ListSitesRequest,
        is_viewer: bool,
    ) -> Result<v1::SiteRecord, RequestError> {
        let invalid = || Error::invalid("the account's number is invalid");
        let number = match message.account_number {
            Some(number) => Some(AccountNumber::new(number).ok_or_else(invalid)?),
            None => None,
        };
        let view = self.node.directory().linearizable_view().await?;
        let mut sites = read::sites(&*view, number)?;
        if is_viewer {
            sites.remotes.iter_mut().for_each(|remote| remote.secret.0.clear());
        }
        respond(&sites)
    }

    pub(crate) async fn set_remote(
        &self,
        message: v1::SetRemoteRequest,
    ) -> Result<v1::Empty, RequestError> {
        let Some(bytes) = &message.remote else {
            self.set_site(&message.request_id, SetSite::DeleteRemote(message.name)).await?;
            return Ok(v1::Empty {});
        };
        if bytes.len() + message.secret.len() > MAX_REMOTE_BYTES {
            let text =
                format!("a remote can have {MAX_REMOTE_BYTES} bytes: use fewer certificates");
            return Err(Error::invalid(text).into());
        }
        let mut remote = Remote { name: message.name, ..decode(bytes)? };
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
        if !(1..=63).contains(&remote.name.len()) || !remote.name.bytes().all(is_allowed) {
            let text = "the name of a remote must have 1 to 63 letters, digits, - and _";
            return Err(Error::invalid(text).into());
        }
        let master = self.master_key().await?;
        let nonce = self.node.seams.random_bytes();
        remote.secret = master.seal(nonce, &remote.secret_context(), message.secret.as_bytes());
        self.set_site(&message.request_id, SetSite::PutRemote(remote)).await?;
        Ok(v1::Empty {})
    }

    pub(crate) async fn set_account_mirror(
        &self,
        message: v1::SetAccountMirrorRequest,
    ) -> Result<v1::SetAccountMirrorResponse, RequestError> {
        let account: AccountName = message.name.parse()?;
        let Some(bytes) = &message.mirror else {
            self.set_site(&message.request_id, SetSite::DeleteMirror(account)).await?;
            return Ok(v1::SetAccountMirrorResponse::default());
        };
        let mut mirror = AccountMirror { account, ..decode(bytes)? };
        self.check_mirror(&mirror).await?;
        mirror.problems = AccountMirror::bounded(mirror.problems);
        mirror.notes = AccountMirror::bounded(mirror.notes);
        mirror.refusal = AccountMirror::bounded(Vec::from_iter(mirror.refusal)).pop();
        match self.set_site(&message.request_id, SetSite::PutMirror(mirror)).await? {
            CommandResponse::Written { id, revision, .. } => {
                Ok(v1::SetAccountMirrorResponse { revision, order: id })
            }
            other => Err(unexpected_result(other)),
        }
    }

    /// The same as [`Self::set_account_mirror`]. It is a separate RPC so that reports of progress are not audited.
    pub(crate) async fn record_account_mirror(
        &self,
        message: v1::SetAccountMirrorRequest,
    ) -> Result<v1::SetAccountMirrorResponse, RequestError> {
        self.set_account_mirror(message).await
    }

    /// Rejects a mirror that names a remote which it cannot use, or that would give the account's users more access
    /// than intended.
    async fn check_mirror(&self, mirror: &AccountMirror) -> Result<(), RequestError> {
        let AccountMirror { account, remote, .. } = mirror;
        // The account's name must be usable in the name of the user that the other site acts as.
        site_user(account)?;
        if account.as_str() == SYSTEM_ACCOUNT {
            return Err(Error::invalid("the system account cannot be mirrored").into());
        }
        let view = self.node.directory().linearizable_view().await?;
        let sites = read::sites(&*view, Some(AccountNumber::of(account)))?;
        let is_new_mirror = sites.mirrors.is_empty();
        // Grants are suspended if an earlier account of this name was deleted. The other site would not know of that.
        if is_new_mirror
            && mirror.role == MirrorRole::Source
            && read::are_grants_suspended(&*view, account)?
        {
            let text = format!(
                "account {account} has the name of a deleted account: remove what other accounts \
                 have granted to that one, and run `cairn account set {account} --inherit-grants`"
            );
            return Err(Error::invalid(text).into());
        }
        let keeps_its_remote = sites.mirrors.iter().any(|stored| stored.remote == *remote);
        let is_usable = |it: &Remote| it.name == *remote && it.mode == ReplicationMode::Mirror;
        if keeps_its_remote || sites.remotes.iter().any(is_usable) {
            return Ok(());
        }
        let text = format!(
            "account {account} has no stored remote {remote} for a mirror: add it with \
             `cairn remote add {remote} URL --key-file FILE -a {account}`"
        );
        Err(Error::invalid(text).into())
    }

    /// Describes, in sentences, what this site has beyond its copy of the source: for one bucket, or else for the
    /// account.
    pub(crate) async fn list_local_changes(
        &self,
        message: v1::ListLocalChangesRequest,
    ) -> Result<v1::SiteRecord, RequestError> {
        let Some(bucket) = &message.bucket else {
            let view = self.node.directory().linearizable_view().await?;
            return respond(&read::local_changes(&*view, &message.owner.parse()?)?);
        };
        let (_, name, id) = parse_container(&message.owner, bucket)?;
        let view = self.node.partition_for_container(&id)?.linearizable_view().await?;
        let container = read::show_container(&*view, &id)?;
        let site = read::bucket_site(&*view, &id)?;
        let stored = guards::restricting_documents(&*view, &id)?;
        let settings = mirror::load(&stored).map_err(Error::invalid)?;
        let mut changes = Vec::new();
        for restriction in mirror::account::own(&container, &settings, &site) {
            changes.push(format!("bucket {name} {restriction}"));
        }
        if container.frozen == Frozen::Forever {
            changes.push(format!("bucket {name} is frozen"));
        }
        if !read::container_role(&*view, &id)?.fenced {
            for warning in &site.warnings {
                changes.push(format!("bucket {name} {warning}"));
            }
        }
        changes.dedup();
        respond(&changes)
    }

    pub(crate) async fn show_bucket_site(
        &self,
        message: v1::ShowBucketSiteRequest,
    ) -> Result<v1::SiteRecord, RequestError> {
        let (_, _, id) = parse_container(&message.account, &message.container)?;
        let view = self.node.partition_for_container(&id)?.linearizable_view().await?;
        respond(&read::bucket_site(&*view, &id)?)
    }

    pub(crate) async fn set_bucket_site(
        &self,
        message: v1::SetBucketSiteRequest,
    ) -> Result<v1::StepResponse, RequestError> {
        let (_, _, id) = parse_container(&message.account, &message.container)?;
        self.change_bucket_site(id, message.request_id, message.order, decode(&message.change)?)
            .await
    }

    pub(crate) async fn unfence(
        &self,
        message: v1::UnfenceRequest,
    ) -> Result<v1::Empty, RequestError> {
        let (_, _, id) = parse_container(&message.owner, &message.bucket)?;
        self.change_bucket_site(id, message.request_id, None, BucketChange::Unfence).await?;
        Ok(v1::Empty {})
    }

    pub(super) async fn change_bucket_site(
        &self,
        id: ContainerId,
        request_id: Vec<u8>,
        order: Option<u64>,
        change: BucketChange,
    ) -> Result<v1::StepResponse, RequestError> {
        let (partition, container) = self.existing_container(&id).await?;
        let incarnation = container.incarnation;
        let command = SetBucketSite { container: id, incarnation, order, change };
        self.propose_steps(partition, request_id, Command::SetBucketSite(Box::new(command)), None)
            .await
    }
}
