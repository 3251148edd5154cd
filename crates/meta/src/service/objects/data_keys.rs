//! The `DataKeys` service: the keys with which native clients encrypt and decrypt.
//!
//! Each encrypted object stores its data key *sealed*: encrypted under a KMS key or its account's key. A call opens
//! only a sealed key from the store, never one from the request, so a reader gets only the keys of objects that it may
//! read. A user who may also write can get around this, by storing another object's sealed key with an object that it
//! may read. Such a write accepts any key of the user's account, and any legacy key.
//!
//! A *stream key* is derived from the data key, and encrypts one object or one part. The *legacy* format is the
//! encryption of earlier releases, which is not authenticated.

use crate::{
    consensus::partition::RequestError,
    node::foreign::{PartitionRead, PartitionView},
    service::{Services, auth::caller::check_kms, parse_container},
};
use cipher::{DataKey, KeyId, StreamId, StreamKey, WrappingKey};
use model::{
    AccountName, Action, ContainerId, DocumentKind, Encryption, Error, ErrorKind, KeyHolder,
    KmsKey, KmsKeyRef, ObjectName, Subject, UploadId, iam::AccountNumber,
};
use proto::{
    convert::{lookup_from, part_number},
    v1,
};
use s3::{object::encryption::kms_key_name, settings::BucketSettings};
use state::read;
use tonic::Extensions;

impl Services {
    pub(crate) async fn generate_data_key(
        &self,
        message: v1::GenerateDataKeyRequest,
        caller: Extensions,
    ) -> Result<v1::StreamKey, RequestError> {
        let StreamKey { sealed, salt, key } = self.new_stream_key(&caller, message).await?;
        Ok(v1::StreamKey { sealed: Some(sealed.into()), salt: salt.into(), key: key.into() })
    }

    /// Reads a container's partition without a redirect. Clients send these calls to the directory's leader, and would
    /// mistake a redirect to the container's leader for a new leader of the directory.
    async fn read_for_key(
        &self,
        container: &ContainerId,
        wanted: PartitionRead,
    ) -> Result<PartitionView, RequestError> {
        self.node.directory().check_is_leader()?;
        self.read_slot(container.slot(), &[wanted]).await
    }

    pub(crate) async fn get_data_key(
        &self,
        message: v1::LocateRequest,
        caller: Extensions,
    ) -> Result<v1::DataKey, RequestError> {
        let (_, _, container) = parse_container(&message.account, &message.container)?;
        let name: ObjectName = message.object.parse()?;
        let lookup = lookup_from(&message)?;
        let wanted = PartitionRead::Object(container, name.clone(), lookup);
        let partition = self.read_for_key(&container, wanted).await?;
        let object = read::show_object(&*partition.view, &container, &name, lookup);
        let Some(sealed) = object?.encryption else {
            return Ok(v1::DataKey::default());
        };
        let key = self.open_data_key(&caller, Action::KmsDecrypt, &sealed).await?;
        Ok(v1::DataKey { key: key.reveal().to_vec(), sealed: Some(sealed.into()) })
    }

    /// The key that encrypts a new object, or one part of a multipart upload. A part's key is derived from the upload's
    /// data key. An object gets a new data key.
    async fn new_stream_key(
        &self,
        caller: &Extensions,
        message: v1::GenerateDataKeyRequest,
    ) -> Result<StreamKey, RequestError> {
        let (account, _, container) = parse_container(&message.account, &message.container)?;
        let name: ObjectName = message.object.parse()?;
        let upload = message.upload.as_ref().map(|id| UploadId::try_from(&id[..])).transpose()?;
        let wanted = match upload {
            Some(upload) => PartitionRead::Upload(container, name.clone(), upload),
            None => PartitionRead::Bucket(container),
        };
        let partition = self.read_for_key(&container, wanted).await?;
        if let Some(upload) = upload {
            let part = part_number(message.part_number)?;
            let page = read::list_parts(&*partition.view, &container, &name, &upload, 0, 0);
            let encryption = page?.upload.protection.encryption;
            // In the legacy format a part's key is the data key itself, and would open the other parts.
            let Some(sealed) = encryption.filter(|sealed| cipher::is_authenticated(Some(sealed)))
            else {
                let why = format!("upload {upload} does not use authenticated encryption");
                return Err(Error::invalid(why).into());
            };
            let key = self.open_data_key(caller, Action::KmsGenerateDataKey, &sealed).await?;
            return Ok(StreamKey::derive(
                &key,
                StreamId { part, salt: self.node.seams.random_bytes() },
            ));
        }
        let kms_key = match &message.kms_key {
            Some(id) => Some(
                kms_key_name(id, &account)
                    .map_err(|error| Error::invalid(error.message))?
                    .to_owned(),
            ),
            None => default_kms_key(&*partition.view, &container)?,
        };
        let account_number = AccountNumber::of(&account).get();
        let id = match kms_key {
            Some(name) => {
                let key = self
                    .usable_kms_key(
                        caller,
                        Action::KmsGenerateDataKey,
                        &account,
                        KmsKeyRef::Name(name),
                    )
                    .await?;
                KeyId::Kms {
                    account: account_number,
                    number: key.number,
                    version: key.versions.len() as u32,
                }
            }
            None => KeyId::Account(account_number),
        };
        let wrapping_key = WrappingKey::new(id, *self.master_key().await?.reveal());
        let data_key = wrapping_key.generate(self.node.seams.random_bytes());
        Ok(StreamKey::derive(&data_key, StreamId::default()))
    }

    async fn open_data_key(
        &self,
        caller: &Extensions,
        action: Action,
        sealed: &Encryption,
    ) -> Result<DataKey, RequestError> {
        if sealed.by == KeyHolder::Customer {
            return Err(Error::invalid(
                "the object is encrypted with a customer's key (SSE-C): use S3, with that key",
            )
            .into());
        }
        let lost = || {
            let message = "the cluster cannot open the object's key: its master key or KMS key was lost in a reset or a restore";
            Error::new(ErrorKind::Conflict, Subject::Request, message)
        };
        let id = KeyId::of(sealed);
        if let KeyId::Kms { account, number, .. } = id {
            let account = AccountNumber::new(account).ok_or_else(lost)?;
            let account =
                read::account_of(&*self.node.directory().linearizable_view().await?, account);
            let account = account?.ok_or_else(lost)?;
            self.usable_kms_key(caller, action, &account, KmsKeyRef::Number(number)).await?;
        }
        Ok(WrappingKey::new(id, *self.master_key().await?.reveal())
            .open(sealed)
            .ok_or_else(lost)?)
    }

    /// Returns a KMS key if it is built in and enabled, and the caller may use it.
    async fn usable_kms_key(
        &self,
        caller: &Extensions,
        action: Action,
        account: &AccountName,
        wanted: KmsKeyRef,
    ) -> Result<KmsKey, RequestError> {
        let key = read::find_kms_key(
            &*self.node.directory().linearizable_view().await?,
            account,
            &wanted,
        );
        let key = key?.ok_or_else(|| {
            Error::invalid(format!("account {account} has no such KMS key: see `cairn kms list`"))
        })?;
        check_kms(caller, action, account, &key.name)?;
        let (kind, problem) = if !key.enabled {
            (ErrorKind::Denied, "is disabled")
        } else if key.vault.is_some() {
            (ErrorKind::Invalid, "is in Vault, which only gateways reach: use S3 or Swift")
        } else {
            return Ok(key);
        };
        Err(Error::new(kind, Subject::Request, format!("KMS key {account}:{} {problem}", key.name))
            .into())
    }
}

fn default_kms_key(
    view: &dyn kvstore::Read,
    container: &ContainerId,
) -> Result<Option<String>, RequestError> {
    let kind = DocumentKind::Encryption;
    let mut settings = BucketSettings::default();
    let stored = read::bucket_configuration(view, container, kind)?;
    settings.load(kind, stored.as_ref().map(|(_, document)| &document[..]));
    Ok(settings.default_kms_key().map(str::to_owned))
}
