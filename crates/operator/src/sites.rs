//! Remotes and account mirrors, for gateways and the command line.

use boxed::boxed;
use client::{
    Client, Error, decode_site_record as decode, encode_site_record as encode, list_sites,
    rpc::metadata::DIRECTORY,
};
use model::{
    AccountName, AccountNumber, ContainerName, ErrorKind, Subject,
    sites::{
        AccountMirror, Remote, SharedChange, SharedName, SharedOutcome, SharedState, SiteList,
    },
};
use proto::v1;

/// Maximum attempts of an update that loses against concurrent ones.
const MAX_ATTEMPTS: usize = 64;

/// Changes a mirror. It may run several times.
pub type MirrorChange<'a> = &'a (dyn Fn(&mut AccountMirror) -> Result<(), Error> + Sync);

/// The same, if it cannot fail.
pub type OrderedChange<'a> = &'a (dyn Fn(&mut AccountMirror) + Sync);

/// The API for remotes and account mirrors. It needs the role `operator`.
#[doc(hidden)]
#[derive(Clone)]
pub struct Sites {
    client: Client,
}

impl Sites {
    pub(crate) fn of(client: &Client) -> Self {
        Self { client: client.clone() }
    }

    /// Lists the remotes and the mirror of one account, or all.
    #[boxed]
    pub async fn list(&self, account: Option<AccountNumber>) -> Result<SiteList, Error> {
        list_sites(self.client.metadata(), account).await
    }

    /// Creates or replaces a remote.
    #[boxed]
    pub async fn put_remote(&self, remote: &Remote, secret: &str) -> Result<(), Error> {
        let request = v1::SetRemoteRequest {
            request_id: self.request_id(),
            name: remote.name.clone(),
            remote: Some(encode(remote)?),
            secret: secret.to_owned(),
        };
        self.client.metadata().set_remote(request).await
    }

    /// Removes a remote, unless an account mirror uses it.
    #[boxed]
    pub async fn delete_remote(&self, name: &str) -> Result<(), Error> {
        let request = v1::SetRemoteRequest {
            request_id: self.request_id(),
            name: name.to_owned(),
            ..Default::default()
        };
        self.client.metadata().set_remote(request).await
    }

    /// Returns an account's mirror, if it has one.
    #[boxed]
    pub async fn mirror(&self, account: &AccountName) -> Result<Option<AccountMirror>, Error> {
        let mirrors = self.list(Some(AccountNumber::of(account))).await?.mirrors;
        Ok(mirrors.into_iter().find(|mirror| mirror.account == *account))
    }

    /// Stores a new mirror, or one that was read and then changed, and returns it as stored.
    ///
    /// # Errors
    /// [`Error::Precondition`] if the mirror has changed since it was read.
    #[boxed]
    pub async fn put_mirror(&self, mirror: AccountMirror) -> Result<AccountMirror, Error> {
        let request = v1::SetAccountMirrorRequest {
            request_id: self.request_id(),
            name: mirror.account.to_string(),
            mirror: Some(encode(&mirror)?),
        };
        let is_progress_of_daemon = mirror.order > 0 && self.client.logged_in_user().is_none();
        let response = match is_progress_of_daemon {
            true => self.client.metadata().record_account_mirror(request).await?,
            false => self.client.metadata().set_account_mirror(request).await?,
        };
        Ok(AccountMirror { revision: response.revision, order: response.order, ..mirror })
    }

    /// Reads, changes and stores a mirror, and starts over after a concurrent change. Writes nothing if `change` has no
    /// effect.
    #[boxed]
    pub async fn update_mirror(
        &self,
        account: &AccountName,
        change: MirrorChange<'_>,
    ) -> Result<AccountMirror, Error> {
        for _ in 0..MAX_ATTEMPTS {
            let Some(before) = self.mirror(account).await? else {
                let message = format!("account {account} is not mirrored as a whole");
                return Err(
                    model::Error::new(ErrorKind::NotFound, Subject::Request, message).into()
                );
            };
            let mut mirror = before.clone();
            change(&mut mirror)?;
            if mirror == before {
                return Ok(before);
            }
            match self.put_mirror(mirror).await {
                Err(Error::Precondition(_)) => {}
                outcome => return outcome,
            }
        }
        Err(Error::unavailable(format!(
            "the mirror of account {account} keeps changing: try again"
        )))
    }

    /// Like [`Self::update_mirror`], but fails if the mirror no longer has the order of `known`.
    #[boxed]
    pub async fn update_ordered(
        &self,
        known: &AccountMirror,
        change: OrderedChange<'_>,
    ) -> Result<AccountMirror, Error> {
        let ordered = |mirror: &mut AccountMirror| {
            if mirror.order != known.order {
                return Err(Error::unavailable(
                    "the account's mirror has got another role: try again",
                ));
            }
            change(mirror);
            Ok(())
        };
        self.update_mirror(&known.account, &ordered).await
    }

    /// Removes an account's mirror. Its buckets keep their roles.
    #[boxed]
    pub async fn delete_mirror(&self, account: &AccountName) -> Result<(), Error> {
        let request = v1::SetAccountMirrorRequest {
            request_id: self.request_id(),
            name: account.to_string(),
            mirror: None,
        };
        self.client.metadata().set_account_mirror(request).await.map(drop)
    }

    /// For gateways: lists an account's identities, access keys and marks, by name.
    #[boxed]
    pub async fn shared(&self, account: &AccountName) -> Result<Vec<SharedState>, Error> {
        let request = v1::ListSharedRequest { account: account.to_string() };
        decode(self.client.metadata().list_shared(request).await?)
    }

    /// For gateways: reads an item, with its secret.
    #[boxed]
    pub async fn export(
        &self,
        mirror: &AccountMirror,
        name: &SharedName,
    ) -> Result<SharedChange, Error> {
        let request = self.shared_request(mirror, encode(name)?);
        decode(self.client.metadata().export_shared(request).await?)
    }

    /// For gateways: writes an item of the source at the replica's site.
    #[boxed]
    pub async fn import(
        &self,
        mirror: &AccountMirror,
        change: &SharedChange,
    ) -> Result<SharedOutcome, Error> {
        let request = self.shared_request(mirror, encode(change)?);
        decode(self.client.metadata().import_shared(request).await?)
    }

    /// For gateways: records at the source that the replica has an item in this state.
    #[boxed]
    pub async fn mark(&self, mirror: &AccountMirror, state: &SharedState) -> Result<(), Error> {
        let request = self.shared_request(mirror, encode(state)?);
        self.client.metadata().mark_shared(request).await
    }

    /// For gateways: records whether the source has suspended the account.
    #[boxed]
    pub async fn follow_suspension(
        &self,
        mirror: &AccountMirror,
        is_suspended: bool,
    ) -> Result<(), Error> {
        let request = self.shared_request(mirror, encode(&is_suspended)?);
        let metadata = self.client.metadata();
        metadata.follow_suspension(request).await
    }

    /// A sentence on each thing that this site has beyond its copy of an account's identities, or of a `bucket`'s
    /// settings.
    #[boxed]
    pub async fn local_changes(
        &self,
        account: &AccountName,
        bucket: Option<&ContainerName>,
    ) -> Result<Vec<String>, Error> {
        let request = v1::ListLocalChangesRequest {
            owner: account.to_string(),
            bucket: bucket.map(ToString::to_string),
        };
        let metadata = self.client.metadata();
        let handle = bucket.map(|bucket| self.client.handle(account, bucket));
        let route = handle.as_ref().map_or(DIRECTORY, |handle| handle.route());
        decode(metadata.list_local_changes(route, request).await?)
    }

    fn shared_request(&self, mirror: &AccountMirror, record: Vec<u8>) -> v1::SharedRequest {
        let account = mirror.account.to_string();
        v1::SharedRequest { request_id: self.request_id(), account, order: mirror.order, record }
    }

    fn request_id(&self) -> Vec<u8> {
        self.client.metadata().request_id()
    }
}
