//! The entry points for writing and reading objects, and `show_object`.

use crate::{
    ByteRange, Client, Error, Source,
    api::{
        get::GetObject,
        put::{PutObject, WriteObject},
    },
    builder::{awaitable, names_revision},
    read::locate::fetch_metadata,
    rpc::container_handle::ContainerHandle,
};
use model::{AccountName, ContainerName, Object, ObjectName, Which};

impl Client {
    /// Stores an object atomically.
    ///
    /// The source is a buffer or a string, a [`Source::file`], a [`Source::reader`] or a [`Source::stream`].
    pub fn put_object(
        &self,
        account: &AccountName,
        container: &ContainerName,
        object: &ObjectName,
        source: impl Into<Source>,
    ) -> PutObject {
        PutObject::new(self.inner.clone(), self.handle(account, container), object, source.into())
    }

    /// Stores an object atomically, with data that the caller writes to an [`ObjectWriter`](crate::ObjectWriter). For
    /// data that already is in a buffer, a file or a stream, use [`Client::put_object`].
    pub fn write_object(
        &self,
        account: &AccountName,
        container: &ContainerName,
        object: &ObjectName,
    ) -> WriteObject {
        WriteObject::new(|source| self.put_object(account, container, object, source))
    }

    /// Appends to an object, or creates it. The version and content ID stay the same, and properties are merged. The
    /// object's hash is unknown afterwards, unless the object was empty. An existing object keeps its policy, whatever
    /// is requested. The append is atomic.
    ///
    /// An append supports one [`Condition::Latest`](crate::Condition::Latest). Other conditions, and the options
    /// `description`, `lock` and `at_end`, are rejected with [`Error::Invalid`].
    pub fn append_object(
        &self,
        account: &AccountName,
        container: &ContainerName,
        object: &ObjectName,
        source: impl Into<Source>,
    ) -> PutObject {
        self.put_object(account, container, object, source).append()
    }

    /// Reads an object, or byte ranges of it.
    pub fn get_object(
        &self,
        account: &AccountName,
        container: &ContainerName,
        object: &ObjectName,
    ) -> GetObject {
        let handle = self.handle(account, container);
        GetObject {
            client: self.inner.clone(),
            handle,
            object: object.clone(),
            which: Which::Current,
            ranges: Vec::<ByteRange>::new(),
            timings: None,
            cipher_text: false,
        }
    }

    /// Returns an object's metadata, without its data or chunk maps. Also works for an object whose data was discarded,
    /// and for a delete marker that is selected by version.
    pub fn show_object(
        &self,
        account: &AccountName,
        container: &ContainerName,
        object: &ObjectName,
    ) -> ShowObject {
        ShowObject {
            handle: self.handle(account, container),
            object: object.clone(),
            which: Which::Current,
            markers: false,
        }
    }
}

/// Returns an object's metadata when awaited.
#[must_use = "nothing happens until it is awaited"]
pub struct ShowObject {
    handle: ContainerHandle,
    object: ObjectName,
    which: Which,
    markers: bool,
}

awaitable!(ShowObject => Object);
names_revision!(ShowObject);

impl ShowObject {
    /// Whether to return the delete marker of a deleted object. By default, a deleted object fails with
    /// [`Error::NoSuchObject`].
    pub fn markers(mut self, markers: bool) -> Self {
        self.markers = markers;
        self
    }

    async fn run(self) -> Result<Object, Error> {
        fetch_metadata(&self.handle, &self.object, self.which, self.markers).await
    }
}
