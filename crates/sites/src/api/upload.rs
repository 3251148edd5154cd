//! Transfers of multipart versions. Their parts outlast the session, so that another can continue.

use super::{
    body::BodyReader,
    error::{ReplicaError, Result},
    session::SessionCall,
};
use client::requests::Ending;
use gateway::objects::{
    kms::KeyUse, shared::reservation::LISTING_BYTES, write::multipart::list_all_parts,
};
use model::{
    Description, ListedName, ObjectName, PartsPage, Protection, Upload, UploadId, UploadsQuery,
};
use replication::{
    Cipher, Encoding, Entry, EntryKind, OpenUpload, PartInfo,
    wire::{self, Reply},
};

/// The property of an upload that identifies its data. The version gets its metadata from the change, not from here.
const TAG_PROPERTY: &str = "replica-upload";

/// The uploads that are read to find those of one name, which normally has one at most.
const UPLOADS_OF_NAME: u32 = 16;

/// Maximum number of uploads that one request aborts.
const MAX_ABORTS: u32 = 1000;

impl SessionCall<'_> {
    /// Finds or creates the upload of an entry, and aborts the other uploads of its name.
    pub async fn upload(
        &self,
        entry: Box<Entry>,
        encoding: Encoding,
        restart: bool,
    ) -> Result<Reply> {
        self.authorize(&entry.name)?;
        encoding.check(&entry)?;
        entry.description.check()?;
        let (session, tag) = (self.replica.session(self.id), wire::upload_tag(&entry, &encoding));
        let is_import = encoding == Encoding::Import;
        if !is_import {
            self.check_encrypted(&entry).await?;
        }
        let mut uploads = self.uploads(entry.name.as_str(), UPLOADS_OF_NAME).await?;
        uploads.retain(|upload| upload.object == entry.name);
        let mut found = None;
        for upload in uploads {
            let page = self.parts(&upload).await?;
            if !restart
                && found.is_none()
                && page.upload.description.properties.get(TAG_PROPERTY) == Some(&tag)
            {
                found = Some(OpenUpload {
                    id: upload.id,
                    is_import,
                    parts: page.parts.iter().map(PartInfo::from).collect(),
                });
            } else {
                session.abort_upload(&upload.object, upload.id).await?;
            }
        }
        if let Some(upload) = found {
            return Ok(Reply::Upload(upload));
        }
        let (gateway, container) = (&self.call.gateway, &self.bucket.container);
        let encryption = match &encoding {
            Encoding::Import if entry.cipher.is_some() => {
                let key = gateway.replica_key(container, &entry.name, true).await?;
                Some(key.generate(gateway.env.random_bytes()).sealed().clone())
            }
            Encoding::Stored(Some(key)) => {
                Some(gateway.seal_transfer_key(container, &entry, key).await?)
            }
            _ => None,
        };
        let id = session
            .create_upload(&entry.name)
            .description(Description {
                properties: [(TAG_PROPERTY.to_owned(), tag)].into(),
                ..Description::default()
            })
            .protection(Protection { encryption, ..Protection::default() })
            .await?;
        Ok(Reply::Upload(OpenUpload { id, is_import, parts: Vec::new() }))
    }

    /// Stores a part whose data follows in the body.
    pub async fn put_part(
        &self,
        name: ObjectName,
        upload: UploadId,
        is_import: bool,
        part: PartInfo,
        body: BodyReader,
    ) -> Result<Reply> {
        self.authorize(&name)?;
        let (gateway, account) = (&self.call.gateway, self.bucket.account());
        let upload = self.find_upload(&name, upload).await?;
        let sealed = upload.protection.encryption.as_ref();
        let length = Cipher::stored_size(sealed.filter(|_| !is_import).map(Cipher::of), part.size);
        gateway.reserve_transfer(account, Some(&upload.policy), Some(length)).await?;
        let (source, check) = match is_import {
            true => body.data(length).imported(part.md5, sealed.is_some()),
            false => body.data(length).stored(part.hash, sealed),
        };
        let ending = Ending { checksum: part.checksum, ..Ending::default() };
        let mut put = self
            .replica
            .session(self.id)
            .put_part(&upload, part.number, source)
            .at_end(move |uploaded| check.verify(uploaded).map(|()| ending));
        if !is_import {
            put = put.known_md5(
                part.md5.ok_or_else(|| ReplicaError::rejected("the part lacks its MD5"))?,
            );
            if let Some(salt) = part.salt {
                put = put.salt(salt);
            }
        } else if let Some(sealed) = sealed {
            let key_use = KeyUse::encrypt(account, self.bucket.name(), Some(&name));
            put = put.encrypt_with(gateway.open_data_key(sealed, key_use).await?.data);
        }
        Ok(Reply::Part { md5: put.await?.md5 })
    }

    /// Returns an upload with its parts, if they add up to the entry.
    pub async fn finished_upload(&self, entry: &Entry, id: UploadId) -> Result<PartsPage> {
        let page = self.parts(&self.find_upload(&entry.name, id).await?).await?;
        let (count, size) =
            (page.parts.len() as u32, page.parts.iter().map(|part| part.size).sum::<u64>());
        let cipher = page.upload.protection.encryption.as_ref().map(Cipher::of);
        if (EntryKind::Parts(count), size, cipher) != (entry.kind, entry.size, entry.cipher) {
            return Err(ReplicaError::rejected(format!(
                "the upload, with {count} parts and {size} bytes, differs from the version in parts, size or encryption"
            )));
        }
        Ok(page)
    }

    /// Aborts the open uploads.
    pub async fn abort_uploads(&self) -> Result<Reply> {
        for upload in self.uploads("", MAX_ABORTS).await? {
            self.replica.session(self.id).abort_upload(&upload.object, upload.id).await?;
        }
        Ok(Reply::Done)
    }

    async fn uploads(&self, prefix: &str, limit: u32) -> Result<Vec<Upload>> {
        self.call.gateway.reserve(Some(self.bucket.account()), LISTING_BYTES).await?;
        let query = UploadsQuery { prefix: prefix.to_owned(), limit, ..UploadsQuery::default() };
        let page = self
            .access
            .client()
            .list_uploads(self.bucket.account(), self.bucket.name(), query)
            .await?;
        Ok(page.items.into_iter().filter_map(ListedName::entry).collect())
    }

    async fn find_upload(&self, name: &ObjectName, id: UploadId) -> Result<Upload> {
        let (account, bucket) = (self.bucket.account(), self.bucket.name());
        Ok(self.access.client().list_parts(account, bucket, name, id, 0, 0).await?.upload)
    }

    async fn parts(&self, upload: &Upload) -> Result<PartsPage> {
        Ok(list_all_parts(&self.access, &self.bucket.container, upload).await?)
    }
}
