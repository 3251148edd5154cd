//! Linking: an object whose chunks are copies, made where they are, of another's.

mod parts;
mod small;
mod source;

pub(crate) use source::Source;

use crate::{
    Changed, Client, Error, VolumeFailure,
    changes::{awaitable, names_revision, of_a_request, takes_conditions},
    client::Inner,
    commit::{Commit, Committed, Options},
    container::Place,
    copy::NewNames,
    leftovers::Leftovers,
    locate::{Found, Want, find},
    parts::Parts,
    prepare::prepare_names,
};
use model::{
    AccountName, ContainerName, ContentId, Description, ErrorKind, Lock, Notes, Object, ObjectName,
    Precondition, Properties, Protection, Subject, Version, VersionId, Which,
};
use proto::v1::CommitMode;
use serde::Serialize;
use std::sync::Arc;
use tokio::time::Instant;

impl Client {
    /// Begins a link of an object: an object of its own, with the same bytes, that takes no
    /// space for them, unless they are a small content: that is copied. [`Link::to`] says where.
    pub fn link_object(
        &self,
        account: &AccountName,
        container: &ContainerName,
        object: &ObjectName,
    ) -> Link {
        Link {
            client: self.clone(),
            place: self.place(account, container),
            object: object.clone(),
            which: Which::Current,
        }
    }
}

/// The source of a link.
#[must_use = "it links nothing before it is said where"]
pub struct Link {
    client: Client,
    place: Place,
    object: ObjectName,
    which: Which,
}

names_revision!(Link);

impl Link {
    /// Where the link is to be: in any account and container, also under the source's own name,
    /// where it is a version like any other.
    pub fn to(
        self,
        account: &AccountName,
        container: &ContainerName,
        object: &ObjectName,
    ) -> LinkObject {
        LinkObject {
            client: self.client.inner.clone(),
            place: self.client.place(account, container),
            object: object.clone(),
            options: Options::default(),
            properties: None,
            autocreate: self.client.inner.defaults.autocreate,
            source: self.place,
            source_object: self.object,
            source_which: self.which,
        }
    }
}

/// What a link became.
#[derive(Debug, Clone, Serialize)]
pub struct Linked {
    /// The id of the content.
    pub content: ContentId,
    /// The version it became.
    pub version: Version,
    /// Its id, as [`Changed::id`](crate::Changed::id). A call without rules, description,
    /// conditions and lock may not be told one.
    #[serde(skip)]
    pub id: Option<VersionId>,
    /// Log time of the commit, in microseconds since 1970. If the server does not tell it, the time
    /// that the version's number stands for.
    #[serde(skip)]
    pub time: u64,
    /// Bytes of content.
    pub size: u64,
    /// The version that was linked.
    pub source: Version,
    /// Losses that the metachunk with the fewest durable chunks survives.
    pub tolerance: u32,
    /// Chunks that are not durable and were queued for repair.
    pub dropped: u32,
    /// As [`Stored::waiting`](crate::Stored::waiting).
    #[serde(skip)]
    pub waiting: bool,
    /// Volumes that failed on the way.
    pub failures: Vec<VolumeFailure>,
}

/// Links an object when awaited. The link of an object made of parts is an open upload meanwhile, which
/// stays if the call is dropped.
#[must_use = "nothing happens until it is awaited"]
pub struct LinkObject {
    client: Arc<Inner>,
    place: Place,
    object: ObjectName,
    options: Options,
    /// In place of the source's.
    properties: Option<Properties>,
    autocreate: bool,
    source: Place,
    source_object: ObjectName,
    source_which: Which,
}

awaitable!(LinkObject => Linked);
takes_conditions!(LinkObject: options.conditions);
of_a_request!(LinkObject: options);

impl LinkObject {
    /// The id of the new content, which must be new in its container.
    pub fn content(mut self, content: ContentId) -> Self {
        self.options.content = Some(content);
        self
    }

    /// Gives the link this description, as [`PutObject::description`](crate::PutObject::description).
    /// It has the whole description of its source otherwise, with tags and checksum.
    pub fn description(mut self, description: Description) -> Self {
        self.options.description = Some(description);
        self
    }

    /// As [`PutObject::lock`](crate::PutObject::lock). A link never has the lock of its source.
    pub fn lock(mut self, lock: Lock) -> Self {
        self.options.lock = lock;
        self
    }

    /// As [`PutObject::protection`](crate::PutObject::protection). It must have an encryption just if the
    /// source has one. By default a link has the source's encryption, but neither its owner nor its grants.
    pub fn protection(mut self, protection: Protection) -> Self {
        self.options.protection = Some(protection);
        self
    }

    /// Gives the link these properties; it has those of its source otherwise.
    pub fn replace_properties(mut self, properties: Properties) -> Self {
        self.properties = Some(properties);
        self
    }

    /// Gives the link this media type; it has that of its source otherwise.
    pub fn mime_type(mut self, mime_type: impl Into<String>) -> Self {
        self.options.mime_type = Some(mime_type.into());
        self
    }

    /// When the link goes by itself, in seconds since 1970. It does not unless this says so,
    /// whatever its source does.
    pub fn delete_at(mut self, seconds: Option<u64>) -> Self {
        self.options.delete_at = seconds;
        self
    }

    /// What must hold of the object that the link becomes.
    pub fn precondition(mut self, precondition: Precondition) -> Self {
        self.options.precondition = precondition;
        self
    }

    /// As [`PutObject::keep_latest`](crate::PutObject::keep_latest).
    pub fn keep_latest(mut self) -> Self {
        self.options.mode = CommitMode::Keep;
        self
    }

    /// Whether a container that does not exist is created; it is unless this says otherwise.
    pub fn autocreate(mut self, autocreate: bool) -> Self {
        self.autocreate = autocreate;
        self
    }

    /// When the link is given up, if it is not committed by then: no object is left.
    pub fn deadline(mut self, deadline: impl Into<Instant>) -> Self {
        self.place.metadata = Arc::new(self.place.metadata.until(deadline.into()));
        self
    }

    async fn run(mut self) -> Result<Linked, Error> {
        self.options.check()?;
        if let Some(properties) = &self.properties {
            model::check_properties(properties)?;
        }
        let found = self.find_source(Want::Bytes).await?;
        let Found { object, volumes, small } = &found;
        if object.entry.marker {
            return Err(no_content(object));
        }
        let description = self.describe(&object.description);
        description.check()?;
        self.protect(object)?;
        let (committed, failures) = match Parts::of(&self.source, &object.entry) {
            Some(parts) => Box::pin(self.link_parts(&parts, &object.entry, description)).await?,
            None if small.is_some() => Box::pin(self.copy_small(&found, description)).await?,
            None => {
                let source = Source { place: &self.source, object, volumes };
                self.link_extents(source, description).await?
            }
        };
        let Committed { changed, content, tolerance, dropped, waiting } = committed;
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

    /// Settles the protection of the link. Its bytes are those of the source, encrypted or not.
    fn protect(&mut self, source: &Object) -> Result<(), Error> {
        let kept = || Protection { encryption: source.encryption.clone(), ..Protection::default() };
        let protection = self.options.protection.get_or_insert_with(kept);
        if protection.encryption.is_some() != source.encryption.is_some() {
            return Err(Error::invalid(
                "a link neither encrypts nor decrypts: store the bytes anew",
            ));
        }
        Ok(())
    }

    async fn find_source(&self, want: Want) -> Result<Found, Error> {
        find(&self.source, &self.source_object, self.source_which, want).await
    }

    async fn link_extents(
        &self,
        source: Source<'_>,
        description: Description,
    ) -> Result<(Committed, Vec<VolumeFailure>), Error> {
        let (count, size) = (source.object.extents().len().max(1), source.object.entry.size);
        let prepare = || prepare_names(&self.place, count, size, Some(&self.object), None);
        let names = self.place.with_container(self.autocreate, prepare).await?;
        let leftovers = Leftovers::new(self.client.servers.clone());
        let outcome = self.link(source, description, &names, &leftovers).await;
        if outcome.is_err() {
            leftovers.tidy().await;
        }
        outcome
    }

    /// Waits for the copy of the source's chunks, until the deadline.
    async fn copy<T>(&self, copying: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
        let copied = match self.place.metadata.end() {
            None => copying.await,
            Some(end) => tokio::time::timeout_at(end, copying)
                .await
                .map_err(|_| Error::DeadlineReached { stage: "copying the chunks" })?,
        };
        match copied {
            // The source is gone, and another version may have taken its place.
            Err(Error::NoSuchObject(_)) if self.source_which.number().is_none() => {
                self.find_source(Want::Place).await?;
                Err(changed(&self.source_object))
            }
            outcome => outcome,
        }
    }

    async fn link(
        &self,
        source: Source<'_>,
        description: Description,
        names: &NewNames,
        leftovers: &Leftovers,
    ) -> Result<(Committed, Vec<VolumeFailure>), Error> {
        let (extents, failures) = self.copy(source.copy(&self.client, names, leftovers)).await?;
        let commit = self.commit(source.object, description);
        let commit = Commit { incarnation: names.incarnation, blobs: &names.blobs, ..commit };
        Ok((commit.run(extents, leftovers).await?, failures))
    }

    /// The commit, without incarnation and blobs.
    fn commit<'a>(&'a self, source: &'a Object, description: Description) -> Commit<'a> {
        Commit {
            place: &self.place,
            incarnation: 0,
            object: &self.object,
            options: &self.options,
            description,
            blobs: &[],
            size: source.entry.size,
            hash: source.entry.hash,
            md5: source.entry.md5,
            policy: Some(&source.entry.policy),
        }
    }

    /// The description of the link, given that of its source.
    fn describe(&self, source: &Description) -> Description {
        if self.options.description.is_some() {
            return self.options.describe(self.properties.clone().unwrap_or_default());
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

fn no_content(object: &Object) -> Error {
    let (name, version) = (&object.entry.name, object.entry.version);
    let message = format!("version {version} of {name} is a delete marker");
    model::Error::not_found(Subject::Object, message).into()
}

fn changed(object: &ObjectName) -> Error {
    let message = format!("{object} was changed while it was linked: try again");
    Error::Conflict(model::Error::new(ErrorKind::Conflict, Subject::Object, message))
}
