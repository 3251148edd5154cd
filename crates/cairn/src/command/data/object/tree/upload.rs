//! `cairn object put -r`: a directory's files become objects.

use super::{
    DEFAULT_JOBS, FileOutcome, FileReport, PlannedFile, TransferDirection, TreeTransfer, hash,
    markers,
    mtime::{self, Mtime},
    object_list::ObjectCursor,
    run_tree,
    stored_object::StoredObject,
    target::PARTIAL_DIR,
    walk::{DirectoryWalk, WalkEntry},
};
use crate::{
    arguments::PutArgs,
    command::{
        common::{input, locks},
        data::object::ObjectContext,
    },
    failure::usage,
    output::{BatchProgress, FileProgress},
};
use anyhow::Context;
use cipher::KeyId;
use client::{Client, Error, PutObject, Source};
use gateway::media_type;
use model::{
    AccountName, AccountNumber, ContainerName, KmsKeyRef, Object, ObjectEntry, ObjectName,
    PolicyName, Properties,
};
use s3::object::encryption::kms_key_name;
use std::{
    fs::{File, Metadata},
    os::unix::fs::{MetadataExt, OpenOptionsExt},
    path::{Path, PathBuf},
    sync::{Arc, OnceLock},
};
use tokio::sync::mpsc;

/// How many files the directory walk may find ahead of the comparison.
const WALK_QUEUE_LEN: usize = 1000;

/// The settings and state that all files of an upload share.
struct TreeUpload {
    client: Client,
    account: AccountName,
    container: ContainerName,
    policy: Option<PolicyName>,
    mime_type: Option<String>,
    properties: Properties,
    md5: bool,
    encrypt: bool,
    kms_key: Option<String>,
    /// The number by which objects name `kms_key`. Only operators can look it up; others learn it from an upload.
    kms_key_number: OnceLock<u32>,
    autocreate: bool,
    checksum: bool,
    follow_links: bool,
}

pub async fn run(context: &ObjectContext, args: PutArgs) -> anyhow::Result<()> {
    let directory = PathBuf::from(&args.object);
    if directory.is_file() {
        return Err(usage!("{} is a file; leave out -r", directory.display()));
    }
    if locks::requested_version_lock(&args.lock, &context.client, context.output).await?.is_some() {
        return Err(usage!(
            "-r skips unchanged files and would leave them unlocked: give the bucket a \
             default retention with `cairn bucket set BUCKET --lock`"
        ));
    }
    let properties = input::properties(&args.properties)?;
    if properties.contains_key(mtime::PROPERTY) {
        return Err(usage!("with -r the property {:?} holds each file's time", mtime::PROPERTY));
    }
    let prefix = super::prefix(args.tree.prefix.as_deref())?;
    let transfers = BatchProgress::new(context.output);
    let upload = Arc::new(TreeUpload {
        client: context.client.clone(),
        account: context.account.clone(),
        container: input::container(&args.container)?,
        policy: args.policy.map(|p| p.parse()).transpose()?,
        mime_type: args.mime_type.map(|m| input::mime_type(&m)).transpose()?,
        properties,
        md5: !args.no_md5,
        encrypt: args.encrypt,
        kms_key: args.kms_key,
        kms_key_number: OnceLock::new(),
        autocreate: args.create_bucket,
        checksum: args.tree.checksum,
        follow_links: args.follow_links,
    });
    // A directory without files makes no other request.
    if !upload.autocreate
        && let Err(error @ Error::NoSuchContainer(_)) =
            upload.client.show_container(&upload.account, &upload.container).await
    {
        return Err(error.into());
    }
    if let Some(id) = &upload.kms_key
        && let Ok(name) = kms_key_name(id, &upload.account)
        && let Ok(Some(key)) =
            upload.client.iam().kms_key(&upload.account, &KmsKeyRef::Name(name.to_owned())).await
    {
        upload.kms_key_number.get_or_init(|| key.number);
    }
    let tree = TreeTransfer {
        direction: TransferDirection::Upload,
        account: &context.account,
        container: &upload.container,
        directory: &directory,
        jobs: args.tree.jobs.unwrap_or(DEFAULT_JOBS),
        output: context.output,
        transfers: transfers.clone(),
    };
    let walk = DirectoryWalk::new(&directory, args.follow_links, PARTIAL_DIR)?;
    let upload = upload.clone();
    run_tree(&tree, |planned| plan(upload, walk, prefix, transfers, planned)).await
}

/// Compares the directory with the container.
async fn plan(
    upload: Arc<TreeUpload>,
    walk: DirectoryWalk,
    prefix: String,
    transfers: BatchProgress,
    planned: mpsc::Sender<PlannedFile>,
) -> anyhow::Result<()> {
    let (sender, mut entries) = mpsc::channel(WALK_QUEUE_LEN);
    let walk_task = tokio::task::spawn_blocking(move || {
        for entry in walk {
            // The receiver is gone: the command is exiting.
            if sender.blocking_send(entry).is_err() {
                return;
            }
        }
    });
    // Becomes `None` if the container is missing; the first upload then creates it.
    let mut listing =
        Some(ObjectCursor::new(&upload.client, &upload.account, &upload.container, &prefix));
    while let Some(entry) = entries.recv().await {
        let report = |path, outcome| {
            PlannedFile::Decided(FileReport { object: None, file: Some(path), outcome })
        };
        let object_name = |name: String| format!("{prefix}{name}").parse::<ObjectName>();
        let next = match entry {
            WalkEntry::Other(path, reason) => report(path, FileOutcome::Skipped(reason)),
            WalkEntry::Failed(path, reason) => report(path, FileOutcome::Failed(reason)),
            WalkEntry::Empty { name, path } => match object_name(name) {
                Err(error) => report(path, FileOutcome::Failed(error.into())),
                Ok(object) => match find_existing(&upload, &mut listing, &object).await? {
                    Some(_) => report(path, FileOutcome::Unchanged(0)),
                    None => {
                        PlannedFile::Transfer(Box::pin(upload.clone().store_marker(object, path)))
                    }
                },
            },
            WalkEntry::File { name, path, size } => match object_name(name) {
                Err(error) => report(path, FileOutcome::Failed(error.into())),
                Ok(object) => {
                    let existing = find_existing(&upload, &mut listing, &object).await?;
                    let transfer = transfers.begin(size);
                    PlannedFile::Transfer(Box::pin(
                        upload.clone().store(object, path, existing, transfer),
                    ))
                }
            },
        };
        if planned.send(next).await.is_err() {
            break;
        }
    }
    // Dropping the receiver stops the walk.
    drop(entries);
    walk_task.await.context("the directory walk failed")
}

async fn find_existing(
    upload: &TreeUpload,
    listing: &mut Option<ObjectCursor>,
    object: &ObjectName,
) -> anyhow::Result<Option<ObjectEntry>> {
    let Some(cursor) = listing else { return Ok(None) };
    match cursor.find(object.as_str()).await {
        Err(Error::NoSuchContainer(_) | Error::NoSuchAccount(_)) if upload.autocreate => {
            *listing = None;
            Ok(None)
        }
        result => Ok(result?),
    }
}

impl TreeUpload {
    async fn store(
        self: Arc<Self>,
        object: ObjectName,
        path: PathBuf,
        existing: Option<ObjectEntry>,
        transfer: FileProgress,
    ) -> FileReport {
        let outcome = self.upload_if_changed(&object, &path, existing, transfer).await;
        let outcome = outcome.unwrap_or_else(FileOutcome::Failed);
        FileReport { object: Some(object.as_str().to_owned()), file: Some(path), outcome }
    }

    async fn upload_if_changed(
        &self,
        object: &ObjectName,
        path: &Path,
        existing: Option<ObjectEntry>,
        mut transfer: FileProgress,
    ) -> anyhow::Result<FileOutcome> {
        let (file, metadata) = self.open(path).await?;
        if let Some(existing) = existing
            && !existing.drained
            && self.is_same(object, &existing, &file, &metadata).await?
        {
            return Ok(FileOutcome::Unchanged(metadata.len()));
        }
        let mut properties = self.properties.clone();
        properties.insert(mtime::PROPERTY.to_owned(), Mtime::of(&metadata).to_property());
        let source = Source::opened(file.try_clone()?, metadata)?;
        let source = source.watched(move |bytes| transfer.advance(bytes));
        let guessed = || media_type::guess(object.as_str()).to_owned();
        let put = self.put(object, source).properties(properties);
        let put = put.mime_type(self.mime_type.clone().unwrap_or_else(guessed));
        let stored = put.await?;
        if self.kms_key.is_some() && self.kms_key_number.get().is_none() {
            let show = self.client.show_object(&self.account, &self.container, object);
            if let Ok(shown) = show.version(stored.version).await
                && let Some(number) = self.kms_key_number_of(&shown)
            {
                self.kms_key_number.get_or_init(|| number);
            }
        }
        Ok(FileOutcome::Transferred(stored.size))
    }

    /// The number of an object's KMS key, if that key belongs to the account.
    fn kms_key_number_of(&self, object: &Object) -> Option<u32> {
        let KeyId::Kms { account, number, .. } = KeyId::of(object.encryption.as_ref()?) else {
            return None;
        };
        (account == AccountNumber::of(&self.account).get()).then_some(number)
    }

    fn is_encrypted_as_requested(&self, object: &Object) -> bool {
        match self.kms_key_number.get() {
            Some(&number) => self.kms_key_number_of(object) == Some(number),
            None => self.kms_key.is_none() && object.encryption.is_some(),
        }
    }

    /// Stores a directory marker for an empty directory.
    async fn store_marker(self: Arc<Self>, object: ObjectName, path: PathBuf) -> FileReport {
        let put = self.put(&object, "".into()).properties(self.properties.clone());
        let outcome = match put.mime_type(markers::MIME_TYPE).await {
            Ok(_) => FileOutcome::Transferred(0),
            Err(error) => FileOutcome::Failed(error.into()),
        };
        FileReport { object: Some(object.as_str().to_owned()), file: Some(path), outcome }
    }

    fn put(&self, object: &ObjectName, source: Source) -> PutObject {
        let put = self.client.put_object(&self.account, &self.container, object, source);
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

    async fn open(&self, path: &Path) -> anyhow::Result<(Arc<File>, Metadata)> {
        use rustix::fs::OFlags;
        // The file may have been replaced by a pipe or a link since it was found.
        let mut flags = OFlags::NONBLOCK;
        if !self.follow_links {
            flags |= OFlags::NOFOLLOW;
        }
        let (path, flags) = (path.to_path_buf(), flags.bits() as i32);
        let opened = super::blocking(move || {
            let file = File::options().read(true).custom_flags(flags).open(path)?;
            let metadata = file.metadata()?;
            Ok((Arc::new(file), metadata))
        });
        let (file, metadata) = opened.await?;
        anyhow::ensure!(metadata.is_file(), "it is no longer a regular file");
        Ok((file, metadata))
    }

    /// Whether an object has a file's data: by size and mtime, else by size and hash. An object without the
    /// requested encryption does not count.
    async fn is_same(
        &self,
        object: &ObjectName,
        existing: &ObjectEntry,
        file: &Arc<File>,
        metadata: &Metadata,
    ) -> anyhow::Result<bool> {
        if self.encrypt || self.kms_key.is_some() {
            let shown = self.client.show_object(&self.account, &self.container, object).await;
            if !shown.is_ok_and(|shown| self.is_encrypted_as_requested(&shown)) {
                return Ok(false);
            }
        }
        let mtime = Mtime::of(metadata);
        let names = (&self.account, &self.container);
        // An unreadable object is uploaded again.
        let Ok(stored) = StoredObject::find(&self.client, names, existing, false).await else {
            return Ok(false);
        };
        if stored.size != Some(metadata.len()) {
            return Ok(false);
        }
        let change_time = stored.changed;
        if !self.checksum && change_time.at == mtime && change_time.is_reliable {
            return Ok(true);
        }
        let Some(hash) = stored.hash else { return Ok(false) };
        let file = file.clone();
        let hashing = super::blocking(move || Ok((hash::hash_file(&file)?, file.metadata()?)));
        let (hashed, after) = hashing.await?;
        if hashed.as_bytes() != &hash.0 || was_modified(metadata, &after) {
            return Ok(false);
        }
        let should_record =
            change_time.at != mtime || (!change_time.is_reliable && mtime.is_settled(Mtime::now()));
        if should_record && stored.referenced.is_none() {
            // Record the mtime, which also updates the object's time, so that the next run need not hash the file.
            let update = self.client.update_object(&self.account, &self.container, object);
            let update = update.version(existing.version);
            match update.set(mtime::PROPERTY, mtime.to_property()).await {
                // The object was replaced concurrently.
                Err(Error::NoSuchObject(_)) => return Ok(false),
                // The version is locked: the next run compares the hashes again.
                Err(error) if error.is_locked() => {}
                result => result?,
            }
        }
        Ok(true)
    }
}

/// Whether a file was modified between two `stat` calls.
fn was_modified(before: &Metadata, after: &Metadata) -> bool {
    let fingerprint =
        |m: &Metadata| (m.len(), m.mtime(), m.mtime_nsec(), m.ctime(), m.ctime_nsec());
    fingerprint(before) != fingerprint(after)
}
