//! Decides the keys of the data that a call stores or locates.
//!
//! A new name for SSE-KMS data needs what S3's CopyObject needs, although a link uses no key: replication decrypts all
//! that its bucket holds. A link is a read and a write. So only a user with `kms:Decrypt` gets the ciphertext, and only
//! one with `kms:GenerateDataKey` commits it.

use super::{CallResource, Replica, UserCall};
use crate::{
    consensus::partition::RequestError,
    service::auth::{caller::AuthorizedUser, encryption, rights_cache::MAX_AGE},
};
use cipher::KeyId;
use model::{
    AccountName, Action, Encryption, Error, ErrorKind, KmsKey, ObjectName, Protocol, Subject,
    UploadId,
};
use proto::v1;
use state::{Failure, read};
use std::{any::Any, time::Duration};

/// What a response with the location of a version must give its caller.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Wanted {
    Location,
    /// Access to the ciphertext.
    Data,
    /// Access for a download or a check of chunks in the console. Capabilities never leave its gateway, which decides
    /// on the key before it decrypts.
    ConsoleRead,
}

impl UserCall<'_> {
    /// Checks the key of the data that the call stores, and the keys with which the call has gateways decrypt.
    pub(super) async fn check_encryption_keys(
        &self,
        user: &AuthorizedUser,
        account: &AccountName,
    ) -> Result<(), RequestError> {
        if let Some(sealed) = &self.needs.data.encryption {
            if let Some(own_account) = self.claims.user.account() {
                encryption::check_owner(sealed, own_account)?;
            }
            encryption::check_readable(sealed, account)?;
            if let Some(key) = self.kms_key_of(sealed).await? {
                check_key(user, Action::KmsGenerateDataKey, &key)?;
                // A snapshot also saves the objects of a disabled key.
                if self.needs.stores_data && !key.enabled {
                    let message = format!("KMS key {}:{} is disabled", key.account, key.name);
                    return Err(Error::new(ErrorKind::Denied, Subject::Request, message).into());
                }
            }
        }
        if self.needs.decrypts {
            for key in self.kms_keys_of(account)? {
                check_key(user, Action::KmsDecrypt, &key)?;
            }
            // This name stands for the keys that are created later.
            user.check_not_denied(Action::KmsDecrypt, Some(account), "key/*")?;
        }
        Ok(())
    }

    /// Rejects a user who asks for a version's ciphertext and may not decrypt it. Such a user still learns the location.
    pub(super) async fn withhold_ciphertext(
        &self,
        user: &AuthorizedUser,
        located: &mut v1::LocateResponse,
    ) -> Result<(), RequestError> {
        let sealed = located.object.as_ref().and_then(|object| object.encryption.clone());
        let Some(sealed) = sealed.map(Encryption::from) else { return Ok(()) };
        let Some(key) = self.kms_key_of(&sealed).await? else { return Ok(()) };
        let Err(denial) = check_key(user, Action::KmsDecrypt, &key) else { return Ok(()) };
        match self.wanted() {
            Wanted::Location => located.capabilities.clear(),
            Wanted::Data => return Err(denial.into()),
            Wanted::ConsoleRead => {}
        }
        Ok(())
    }

    /// Leaves only the locations in a page of parts that the user may not decrypt.
    pub(super) async fn withhold_ciphertext_of_parts(
        &self,
        user: &AuthorizedUser,
        resource: &CallResource,
        located: &mut v1::LocatePartsResponse,
    ) -> Result<(), RequestError> {
        let is_encrypted =
            located.parts.iter().flat_map(|located| &located.part).any(|part| part.salt.is_some());
        // The console locates a version before its parts, so a link has been decided already.
        if !is_encrypted || self.is_from_console() {
            return Ok(());
        }
        let keys = match self.encryption_of_parts(resource).await? {
            Some(sealed) => Vec::from_iter(self.kms_key_of(&sealed).await?),
            // The parts of a removed version are still readable, but its key is unknown.
            None => self.kms_keys_of(&resource.account)?,
        };
        if keys.iter().any(|key| check_key(user, Action::KmsDecrypt, key).is_err()) {
            located.capabilities.clear();
        }
        Ok(())
    }

    fn is_from_console(&self) -> bool {
        self.call.origin.protocol == Protocol::Console
    }

    fn wanted(&self) -> Wanted {
        let message: &dyn Any = self.request;
        let Some(request) = message.downcast_ref::<v1::LocateRequest>() else {
            return Wanted::Data;
        };
        let is_download = request.read_hint.as_ref().is_none_or(|hint| hint.max > 0);
        if self.is_from_console() && (is_download || request.place_only) {
            Wanted::ConsoleRead
        } else if request.place_only && !request.verify {
            Wanted::Location
        } else {
            Wanted::Data
        }
    }

    /// The encryption of the version whose parts the call reads; `None` if the version is gone.
    async fn encryption_of_parts(
        &self,
        CallResource { account, bucket }: &CallResource,
    ) -> Result<Option<Encryption>, RequestError> {
        let bucket = self.local_bucket(account, bucket.clone(), Replica::Any, MAX_AGE).await?;
        let (Some(upload), Some((container, _))) = (self.needs.read_upload, &bucket.name) else {
            return Ok(None);
        };
        let name: ObjectName = upload.object.parse()?;
        let id = UploadId::try_from(&upload.id[..])?;
        match read::list_parts(&*bucket.view, container, &name, &id, 0, 0) {
            Ok(page) => Ok(page.upload.protection.encryption),
            Err(Failure::Rejected(_)) => Ok(None),
            Err(fatal) => Err(fatal.into()),
        }
    }

    /// The KMS key that seals some data. `None` if another kind of key does, or if the key is lost.
    async fn kms_key_of(&self, sealed: &Encryption) -> Result<Option<KmsKey>, RequestError> {
        let KeyId::Kms { account, number, .. } = KeyId::of(sealed) else { return Ok(None) };
        let directory = self.node.directory();
        let find = || encryption::numbered_key(&*directory.local_view(), account, number);
        if let Some(key) = find()? {
            return Ok(Some(key));
        }
        // The key may be newer than this replica.
        self.cache.confirm(self.node, directory, Duration::ZERO).await?;
        Ok(find()?)
    }

    fn kms_keys_of(&self, account: &AccountName) -> Result<Vec<KmsKey>, Failure> {
        let view = self.node.directory().local_view();
        let mut keys = Vec::new();
        loop {
            let (page, has_more) = read::list_kms_keys(&*view, Some(account), keys.last())?;
            keys.extend(page);
            if !has_more {
                return Ok(keys);
            }
        }
    }
}

fn check_key(user: &AuthorizedUser, action: Action, key: &KmsKey) -> Result<(), Error> {
    user.check_not_denied(action, Some(&key.account), &format!("key/{}", key.name))
}
