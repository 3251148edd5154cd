//! Stores one file of a recursive upload, unless its object is up to date.

use super::{
    Tree, blocking,
    local_entry::{Content, LocalEntry},
    markers,
    mode::{self, FileMode},
    mtime::{self, Mtime},
    report::{FileOutcome, FileReport},
    stored_object::StoredObject,
};
use crate::{arguments::PutArgs, command::common::input, failure::usage, output::FileProgress};
use cipher::KeyId;
use client::{Error, PutObject, Source};
use gateway::media_type;
use model::{AccountNumber, KmsKeyRef, Object, ObjectEntry, ObjectName, PolicyName, Properties};
use s3::object::encryption::kms_key_name;
use std::{
    path::PathBuf,
    sync::{Arc, OnceLock},
};

/// The media type of an object that holds the target of a symbolic link.
const LINK_MIME_TYPE: &str = "inode/symlink";

/// The settings and state that all files of an upload share.
pub struct Uploader {
    pub tree: Arc<Tree>,
    policy: Option<PolicyName>,
    mime_type: Option<String>,
    properties: Properties,
    md5: bool,
    encrypt: bool,
    kms_key: Option<String>,
    /// The number by which objects name `kms_key`. Only operators can look it up; others learn it from an upload.
    kms_key_number: OnceLock<u32>,
    autocreate: bool,
    follow_links: bool,
}

impl Uploader {
    pub async fn new(tree: Arc<Tree>, args: &PutArgs) -> anyhow::Result<Self> {
        let properties = input::properties(&args.properties)?;
        if properties.contains_key(mtime::PROPERTY) {
            return Err(usage!(
                "with -r the property \"{}\" holds each file's time",
                mtime::PROPERTY
            ));
        }
        let policy = args.policy.as_ref().map(|policy| policy.parse()).transpose()?;
        let mime_type = args.mime_type.as_ref().map(|it| input::mime_type(it)).transpose()?;
        let kms_key_number = OnceLock::new();
        if let Some(id) = &args.kms_key
            && let Ok(name) = kms_key_name(id, &tree.account)
            && let Ok(Some(key)) =
                tree.client.iam().kms_key(&tree.account, &KmsKeyRef::Name(name.to_owned())).await
        {
            kms_key_number.get_or_init(|| key.number);
        }
        Ok(Self {
            tree,
            policy,
            mime_type,
            properties,
            md5: !args.no_md5,
            encrypt: args.encrypt,
            kms_key: args.kms_key.clone(),
            kms_key_number,
            autocreate: args.create_bucket,
            follow_links: args.follow_links,
        })
    }

    /// Stores the entry that the walk found with this path and mode.
    pub async fn store(
        self: Arc<Self>,
        object: ObjectName,
        (path, found): (PathBuf, FileMode),
        existing: Option<ObjectEntry>,
        progress: FileProgress,
    ) -> FileReport {
        let (opened_path, follow_links) = (path.clone(), self.follow_links);
        let outcome =
            match blocking(move || LocalEntry::open(&opened_path, found, follow_links)).await {
                Ok(local) => self.upload_if_changed(&object, local, existing, progress).await,
                Err(error) => Err(error),
            };
        let outcome = outcome.unwrap_or_else(FileOutcome::Failed);
        FileReport { object: Some(object.as_str().to_owned()), file: Some(path), outcome }
    }

    async fn upload_if_changed(
        &self,
        object: &ObjectName,
        local: LocalEntry,
        existing: Option<ObjectEntry>,
        mut progress: FileProgress,
    ) -> anyhow::Result<FileOutcome> {
        if let Some(existing) = existing
            && let Some(outcome) = self.reuse(&existing, &local).await?
        {
            return Ok(outcome);
        }
        if self.tree.dry_run {
            let size = if local.metadata.is_dir() { 0 } else { local.metadata.len() };
            return Ok(FileOutcome::Transferred(size));
        }
        let mut properties = self.properties.clone();
        properties.extend(self.attributes(&local));
        let (source, mime_type) = match local.content {
            Content::File(file) => {
                let guessed = || media_type::guess(object.as_str()).to_owned();
                let source = Source::opened(file.try_clone()?, local.metadata)?;
                let source = source.watched(move |bytes| progress.advance(bytes));
                (source, self.mime_type.clone().unwrap_or_else(guessed))
            }
            Content::Link(to) => (Source::from(to), LINK_MIME_TYPE.to_owned()),
            Content::Directory => (Source::from(""), markers::MIME_TYPE.to_owned()),
        };
        let stored = self.put(object, source).properties(properties).mime_type(mime_type).await?;
        if self.kms_key.is_some() && self.kms_key_number.get().is_none() {
            let Tree { client, account, container, .. } = &*self.tree;
            if let Ok(shown) =
                client.show_object(account, container, object).version(stored.version).await
                && let Some(number) = self.kms_key_number_of(&shown)
            {
                self.kms_key_number.get_or_init(|| number);
            }
        }
        Ok(FileOutcome::Transferred(stored.size))
    }

    /// The mode to record. `--property mode=…` takes its place, except for a link, which would become a file.
    fn mode_of(&self, local: &LocalEntry) -> Option<FileMode> {
        let is_given = self.properties.contains_key(mode::PROPERTY);
        Some(FileMode::of(&local.metadata)).filter(|mode| mode.is_link() || !is_given)
    }

    /// The properties that hold an entry's mode and time.
    fn attributes(&self, local: &LocalEntry) -> Properties {
        let mut properties = Properties::new();
        if let Some(file_mode) = self.mode_of(local) {
            properties.insert(mode::PROPERTY.to_owned(), file_mode.to_property());
        }
        if !local.metadata.is_dir() {
            properties.insert(mtime::PROPERTY.to_owned(), Mtime::of(&local.metadata).to_property());
        }
        properties
    }

    fn put(&self, object: &ObjectName, source: Source) -> PutObject {
        let Tree { client, account, container, .. } = &*self.tree;
        let put = client.put_object(account, container, object, source);
        let mut put = put.autocreate(self.autocreate).md5(self.md5);
        if self.encrypt {
            put = put.encrypt();
        }
        if let Some(name) = &self.kms_key {
            put = put.kms_key(name);
        }
        match &self.policy {
            Some(policy) => put.policy(policy.clone()),
            None => put,
        }
    }

    /// The number of an object's KMS key, if that key belongs to the account.
    fn kms_key_number_of(&self, object: &Object) -> Option<u32> {
        let KeyId::Kms { account, number, .. } = KeyId::of(object.encryption.as_ref()?) else {
            return None;
        };
        (account == AccountNumber::of(&self.tree.account).get()).then_some(number)
    }

    async fn is_encrypted_as_requested(&self, object: &ObjectName) -> bool {
        if !self.encrypt && self.kms_key.is_none() {
            return true;
        }
        let Tree { client, account, container, .. } = &*self.tree;
        let Ok(shown) = client.show_object(account, container, object).await else { return false };
        match self.kms_key_number.get() {
            Some(&number) => self.kms_key_number_of(&shown) == Some(number),
            None => self.kms_key.is_none() && shown.encryption.is_some(),
        }
    }

    /// Keeps an object that has the entry's data: by size and mtime, else by size and hash. Returns `None` if the
    /// entry must be uploaded.
    async fn reuse(
        &self,
        existing: &ObjectEntry,
        local: &LocalEntry,
    ) -> anyhow::Result<Option<FileOutcome>> {
        // An unreadable object is uploaded again.
        let Ok(stored) = StoredObject::find(&self.tree, existing, false).await else {
            return Ok(None);
        };
        let is_marker = markers::is_directory(existing);
        if local.metadata.is_dir() {
            // An object with data is not replaced by a marker.
            let is_current = !is_marker || self.has_mode(&stored, local);
            return Ok(is_current.then_some(FileOutcome::Unchanged(0)));
        }
        let is_other_kind =
            is_marker || (stored.has_properties && stored.is_link() != local.metadata.is_symlink());
        if existing.drained || is_other_kind || stored.size != Some(local.metadata.len()) {
            return Ok(None);
        }
        if !self.is_encrypted_as_requested(&existing.name).await {
            return Ok(None);
        }
        let has_same_time = stored.changed.at == Mtime::of(&local.metadata);
        let is_trusted = has_same_time && stored.changed.is_reliable && !self.tree.checksum;
        if !is_trusted && !local.has_hash(stored.hash).await? {
            return Ok(None);
        }
        Ok(self.update_attributes(&existing.name, &stored, local).await)
    }

    /// Whether a download of the object would give the entry's mode.
    fn has_mode(&self, stored: &StoredObject, local: &LocalEntry) -> bool {
        if !stored.has_properties {
            // The mode is hidden, but changing it would have changed the entry's ctime.
            return Mtime::of_status_change(&local.metadata) <= stored.changed.at;
        }
        let Some(mode) = self.mode_of(local) else { return true };
        stored.mode.map_or(mode.is_usual(), |recorded| recorded == mode)
    }

    /// Records the mode and the time in an object that has the right data. That changes a version, which a lock or a
    /// key's policy may forbid. Only a new mode is then worth an upload, for which `None` is returned.
    async fn update_attributes(
        &self,
        object: &ObjectName,
        stored: &StoredObject,
        local: &LocalEntry,
    ) -> Option<FileOutcome> {
        let unchanged = FileOutcome::Unchanged(local.metadata.len());
        let mtime = Mtime::of(&local.metadata);
        let has_mode = self.has_mode(stored, local);
        let has_time = !stored.has_properties || stored.changed.at == mtime;
        // The update also renews the object's own time, so that the next run need not hash the file.
        let would_spare_hash = !stored.changed.is_reliable && mtime.is_settled(Mtime::now());
        if stored.referenced.is_some() || (has_mode && has_time && !would_spare_hash) {
            return Some(unchanged);
        }
        let updated = if has_mode { unchanged } else { FileOutcome::Transferred(0) };
        if self.tree.dry_run {
            return Some(updated);
        }
        let Tree { client, account, container, .. } = &*self.tree;
        let update = client.update_object(account, container, object).version(stored.version);
        match update.set_all(self.attributes(local)).await {
            Ok(()) => {}
            // The object was replaced concurrently.
            Err(Error::NoSuchObject(_)) => return None,
            Err(_) if !has_mode => return None,
            Err(_) if !has_time => {
                let caveat = "the data is stored already, but its new time could not be recorded";
                self.tree.caveats.add(caveat, object.as_str());
            }
            Err(_) => {}
        }
        Some(updated)
    }
}
