//! Links: server-side copies of objects that share the source's data on disk.

mod multipart;
mod small;
mod source;

pub(crate) use source::LinkSource;

use crate::{
    Changed, Client, Error, OpenObject,
    builder::{awaitable, names_revision, of_a_request, takes_conditions},
    error::VolumeFailure,
    read::{
        locate::{LocateMode, LocatedRevision, locate_revision},
        parts::PartPager,
    },
    rpc::{container_handle::ContainerHandle, context::ClientContext},
    write::{
        chunk_copy::CopyTarget,
        commit::{CommitOptions, CommitOutcome, PendingCommit},
        orphans::OrphanGuard,
        prepare::prepare_copy,
    },
};
use model::{
    AccountName, ContainerName, ContentId, Description, ErrorKind, Lock, Notes, Object, ObjectName,
    Properties, Protection, Subject, Version, VersionId, Which,
};
use proto::v1::CommitMode;
use serde::Serialize;
use std::sync::Arc;
use tokio::time::Instant;

impl Client {
    /// Starts a link: an independent object with the same data, which uses no extra space. The data of a small
    /// object is copied. [`Link::to`] sets the destination.
    pub fn link_object(
        &self,
        account: &AccountName,
        container: &ContainerName,
        object: &ObjectName,
    ) -> Link {
        Link {
            client: self.clone(),
            handle: self.handle(account, container),
            object: object.clone(),
            which: Which::Current,
        }
    }
}

/// The source of a link.
#[must_use = "call `to` to set the destination, and await the result"]
pub struct Link {
    client: Client,
    handle: ContainerHandle,
    object: ObjectName,
    which: Which,
}

names_revision!(Link);

impl Link {
    /// Sets the destination, in any account and container. A link to the source's own name is an ordinary new version.
    pub fn to(
        self,
        account: &AccountName,
        container: &ContainerName,
        object: &ObjectName,
    ) -> LinkObject {
        LinkObject {
            client: self.client.inner.clone(),
            handle: self.client.handle(account, container),
            object: object.clone(),
            options: CommitOptions::default(),
            properties: None,
            autocreate: self.client.inner.defaults.autocreate,
            source: self.handle,
            source_object: self.object,
            source_which: self.which,
            may_lock_manifest: false,
            located: None,
            known_md5: None,
        }
    }
}

/// The result of a link.
#[derive(Debug, Clone, Serialize)]
#[non_exhaustive]
pub struct Linked {
    /// The content ID of the new object.
    pub content: ContentId,
    /// The number of the new version.
    pub version: Version,
    /// The version ID; see [`Changed::id`](crate::Changed::id). It may be absent if the call had no protocol rules,
    /// description, conditions or lock.
    #[serde(skip)]
    pub id: Option<VersionId>,
    /// The time of the commit in the metadata log, in microseconds since 1970. If the server does not report it, this
    /// is the version number, which is a timestamp too.
    #[serde(skip)]
    pub time: u64,
    /// The object's size in bytes.
    pub size: u64,
    /// The version of the source.
    pub source: Version,
    /// The number of chunk losses that the least redundant metachunk survives.
    pub tolerance: u32,
    /// The number of chunks that could not be copied, and were queued for repair.
    pub dropped: u32,
    /// Whether the link's data is inline in the metadata; see [`Stored::waiting`](crate::Stored::waiting).
    #[serde(skip)]
    pub waiting: bool,
    /// Volume failures that the link tolerated.
    pub failures: Vec<VolumeFailure>,
}

/// Links an object when awaited. Linking a multipart object uses a multipart upload, which is aborted if the future is
/// dropped.
#[must_use = "nothing happens until it is awaited"]
pub struct LinkObject {
    client: Arc<ClientContext>,
    handle: ContainerHandle,
    object: ObjectName,
    options: CommitOptions,
    /// If set, these replace the source's properties.
    properties: Option<Properties>,
    autocreate: bool,
    source: ContainerHandle,
    source_object: ObjectName,
    source_which: Which,
    may_lock_manifest: bool,
    /// The source, if the caller has opened it.
    located: Option<Arc<LocatedRevision>>,
    known_md5: Option<[u8; 16]>,
}

awaitable!(LinkObject => Linked);
takes_conditions!(LinkObject: options.conditions);
of_a_request!(LinkObject: options);

impl LinkObject {
    /// Sets the content ID of the new object, which must be unused in its container.
    pub fn content(mut self, content: ContentId) -> Self {
        self.options.content = Some(content);
        self
    }

    /// Sets all metadata, like [`PutObject::description`](crate::PutObject::description). By default the link inherits
    /// all of the source's metadata, including tags and checksum.
    pub fn description(mut self, description: Description) -> Self {
        self.options.description = Some(description);
        self
    }

    /// Sets retention and legal hold, like [`PutObject::lock`](crate::PutObject::lock). A link never inherits the lock
    /// of its source.
    pub fn lock(mut self, lock: Lock) -> Self {
        self.options.lock = lock;
        self
    }

    /// Sets owner, ACL and encryption, like [`PutObject::protection`](crate::PutObject::protection). `protection` must
    /// specify encryption if and only if the source is encrypted. By default a link inherits the source's encryption,
    /// but not its owner or ACL.
    pub fn protection(mut self, protection: Protection) -> Self {
        self.options.protection = Some(protection);
        self
    }

    /// Sets the properties. Defaults to the source's.
    pub fn replace_properties(mut self, properties: Properties) -> Self {
        self.properties = Some(properties);
        self
    }

    /// Sets the media type. Defaults to the source's.
    pub fn mime_type(mut self, mime_type: impl Into<String>) -> Self {
        self.options.mime_type = Some(mime_type.into());
        self
    }

    /// When the link expires, in seconds since 1970. The source's expiry is not inherited.
    pub fn delete_at(mut self, seconds: Option<u64>) -> Self {
        self.options.delete_at = seconds;
        self
    }

    /// Keeps the replaced version, like [`PutObject::keep_latest`](crate::PutObject::keep_latest).
    pub fn keep_latest(mut self) -> Self {
        self.options.mode = CommitMode::Keep;
        self
    }

    /// Fails the link unless the container keeps the replaced version.
    #[doc(hidden)]
    pub fn keep_versions(mut self) -> Self {
        self.options.mode = CommitMode::Version;
        self
    }

    /// Lets the link of a Swift large object or symlink be locked. For callers that save or restore a version.
    #[doc(hidden)]
    pub fn may_lock_manifest(mut self) -> Self {
        self.may_lock_manifest = true;
        self
    }

    /// For gateways: links the source as it was opened, without later appends, so that digests of the opened data hold
    /// for the link. `md5` is stored if the source has none, and is not multipart.
    #[doc(hidden)]
    pub fn opened_source(mut self, source: &OpenObject, md5: Option<[u8; 16]>) -> Self {
        self.located = Some(source.located());
        self.known_md5 = md5;
        self
    }

    /// Whether to create a missing container. Defaults to the client's setting.
    pub fn autocreate(mut self, autocreate: bool) -> Self {
        self.autocreate = autocreate;
        self
    }

    /// Fails the link if it is not committed by `deadline`, leaving no object.
    pub fn deadline(mut self, deadline: impl Into<Instant>) -> Self {
        self.handle.metadata = Arc::new(self.handle.metadata.until(deadline.into()));
        self
    }

    /// Replaces all options of the commit.
    pub(crate) fn commit_options(mut self, options: CommitOptions) -> Self {
        self.options = options;
        self
    }

    async fn run(self) -> Result<Linked, Error> {
        self.options.check()?;
        if let Some(properties) = &self.properties {
            model::check_properties(properties)?;
        }
        let located = match &self.located {
            Some(located) => located.clone(),
            None => Arc::new(self.locate_source(LocateMode::Data).await?),
        };
        self.link_located(&located).await
    }

    /// Links a source that was located with [`LocateMode::Data`].
    pub(crate) async fn link_located(mut self, located: &LocatedRevision) -> Result<Linked, Error> {
        let LocatedRevision { object, volumes, small, .. } = located;
        if object.entry.marker {
            return Err(delete_marker_error(object));
        }
        if located.hides_tags && self.options.description.is_none() {
            let message = format!(
                "the user may not do this: s3:GetObjectTagging: a copy keeps the tags of {}, so it \
                 needs the right to read them",
                self.source_object
            );
            return Err(
                model::Error::new(model::ErrorKind::Denied, Subject::Request, message).into()
            );
        }
        // The commit of a rename names its source.
        if self.options.moved_from.is_none() {
            self.handle.metadata = self.handle.metadata.copy_of(self.source_for_audit());
        }
        let description = self.build_description(&object.description);
        description.check()?;
        if !self.may_lock_manifest && !model::redirects_of(&description.properties).is_empty() {
            Box::pin(self.check_unlocked()).await?;
        }
        self.resolve_protection(object)?;
        let (committed, failures) = match PartPager::of(&self.source, &object.entry) {
            Some(parts) => Box::pin(self.link_parts(&parts, &object.entry, description)).await?,
            None if small.is_some() => Box::pin(self.copy_small(located, description)).await?,
            None => {
                let source = LinkSource { handle: &self.source, object, volumes };
                self.link_extents(source, description).await?
            }
        };
        let CommitOutcome { changed, content, tolerance, dropped, is_inline: waiting } = committed;
        let Changed { version, id, time, size, .. } = changed;
        let source = object.entry.version;
        Ok(Linked {
            content,
            version,
            id,
            time,
            size,
            source,
            tolerance,
            dropped,
            waiting,
            failures,
        })
    }

    fn source_for_audit(&self) -> String {
        let ContainerHandle { account, container, .. } = &self.source;
        let source = format!("{account}/{container}/{}", self.source_object);
        match self.source_which.number() {
            Some(version) => format!("{source}, version {version}"),
            None => source,
        }
    }

    /// Rejects the link of a manifest that would be locked, because the lock would not protect its segments.
    async fn check_unlocked(&self) -> Result<(), Error> {
        let default_retention = match self.handle.show().await {
            Ok(container) => container.lock.and_then(|lock| lock.default),
            Err(Error::NoSuchContainer(_)) => None,
            Err(error) => return Err(error),
        };
        if default_retention.is_none() && self.options.lock.is_empty() {
            return Ok(());
        }
        Err(Error::invalid(format!(
            "{} is a Swift large object or symlink, and the link's lock would not protect the objects that hold its \
             data: copy it through Swift or S3, which stores the data itself",
            self.source_object
        )))
    }

    /// Determines the link's owner, ACL and encryption. The link shares the source's bytes, so it is encrypted exactly
    /// if the source is.
    fn resolve_protection(&mut self, source: &Object) -> Result<(), Error> {
        let inherited =
            || Protection { encryption: source.encryption.clone(), ..Protection::default() };
        let protection = self.options.protection.get_or_insert_with(inherited);
        if protection.encryption.is_some() != source.encryption.is_some() {
            return Err(Error::invalid("a link cannot encrypt or decrypt: upload the data again"));
        }
        // The shared bytes begin with the source's sealed key, so its wrapping key would still open the link.
        let keys = [protection.encryption.as_ref(), source.encryption.as_ref()];
        if keys[0] != keys[1] && keys.into_iter().any(cipher::is_authenticated) {
            return Err(Error::invalid("a link cannot change the key: upload the data again"));
        }
        Ok(())
    }

    async fn locate_source(&self, mode: LocateMode) -> Result<LocatedRevision, Error> {
        locate_revision(&self.source, &self.source_object, self.source_which, mode).await
    }

    async fn link_extents(
        &self,
        source: LinkSource<'_>,
        description: Description,
    ) -> Result<(CommitOutcome, Vec<VolumeFailure>), Error> {
        let (count, size) = (source.object.extents().len().max(1), source.object.entry.size);
        // A rename may free as much as it adds, so only its commit checks the quotas.
        let size = self.options.moved_from.is_none().then_some(size);
        let prepare = || prepare_copy(&self.handle, count, size, Some(&self.object), None);
        let target = self.handle.with_autocreate(self.autocreate, prepare).await?;
        let orphans = OrphanGuard::new(self.client.chunk_servers.clone());
        let outcome = self.copy_and_commit(source, description, &target, &orphans).await;
        if outcome.is_err() {
            orphans.clean_up().await;
        }
        outcome
    }

    /// Awaits `copying`, the copy of the source's data, until the deadline.
    async fn await_copy<T>(
        &self,
        copying: impl Future<Output = Result<T, Error>>,
    ) -> Result<T, Error> {
        let copied = match self.handle.metadata.absolute_deadline() {
            None => copying.await,
            Some(end) => tokio::time::timeout_at(end, copying)
                .await
                .map_err(|_| Error::DeadlineReached { stage: "copying the chunks" })?,
        };
        match copied {
            // The version that was being copied has been deleted. If the name now has another version, report a
            // conflict, so that the caller retries.
            Err(Error::NoSuchObject(_)) if self.source_which.number().is_none() => {
                self.locate_source(LocateMode::LocationOnly).await?;
                Err(source_changed_error(&self.source_object))
            }
            outcome => outcome,
        }
    }

    async fn copy_and_commit(
        &self,
        source: LinkSource<'_>,
        description: Description,
        target: &CopyTarget,
        orphans: &OrphanGuard,
    ) -> Result<(CommitOutcome, Vec<VolumeFailure>), Error> {
        let (extents, failures) =
            self.await_copy(source.copy(&self.client, target, orphans)).await?;
        let commit = self.build_commit(source.object, description);
        let commit =
            PendingCommit { incarnation: target.incarnation, blobs: &target.blobs, ..commit };
        Ok((commit.run(extents, orphans).await?, failures))
    }

    /// Builds the commit. The caller fills in the container's incarnation and the blobs.
    fn build_commit<'a>(
        &'a self,
        source: &'a Object,
        description: Description,
    ) -> PendingCommit<'a> {
        PendingCommit {
            handle: &self.handle,
            incarnation: 0,
            object: &self.object,
            options: &self.options,
            description,
            blobs: &[],
            size: source.entry.size,
            hash: source.entry.hash,
            md5: source.entry.md5.or(self.known_md5),
            policy: Some(&source.entry.policy),
        }
    }

    /// Returns the link's metadata, given the source's.
    fn build_description(&self, source: &Description) -> Description {
        if self.options.description.is_some() {
            return self.options.build_description(self.properties.clone().unwrap_or_default());
        }
        let mut description = source.clone();
        if let Some((media_type, notes)) = self.options.mime_type.as_deref().map(Notes::split) {
            (description.media_type, description.notes) = (media_type.to_owned(), notes);
        }
        if let Some(properties) = &self.properties {
            description.set_flat_properties(properties.clone());
        }
        description
    }
}

fn delete_marker_error(object: &Object) -> Error {
    let (name, version) = (&object.entry.name, object.entry.version);
    let message = format!("version {version} of {name} is a delete marker");
    model::Error::not_found(Subject::Object, message).into()
}

fn source_changed_error(object: &ObjectName) -> Error {
    let message = format!("{object} was changed while it was linked: try again");
    Error::Conflict(model::Error::new(ErrorKind::Conflict, Subject::Object, message))
}
