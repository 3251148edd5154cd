//! A handle that binds the client's calls to one container.

mod clashes;
mod cursor;
mod folder;
mod references;

pub use clashes::FileOrFolder;
pub use cursor::ObjectCursor;
pub use folder::FolderTransfer;
pub use references::References;

use crate::{
    Client, Error, GetObject, ListObjects, PutObject, Source,
    api::{
        container::{CreateContainer, UpdateContainer},
        delete::{DeleteObject, Deleted},
        drain::DrainObject,
        head::HeadObject,
        link::Link,
        locate::{LocateObject, PlaceOfObject},
        lock::LockObject,
        multipart::{CompleteUpload, CreateUpload, PutPart},
        object::ShowObject,
        policy::ChangePolicy,
        put::WriteObject,
        remove::{RemoveObject, RemoveObjects},
        repair::RepairObject,
        revision::{DescribeObject, MakeCurrent},
        transfer::{CopyObject, RenameObject},
        truncate::TruncateObject,
        update::{TouchObject, UpdateObject},
    },
    management::replication::Replication,
};
use model::{
    AccountName, Container, ContainerLock, ContainerName, DescriptionChanges, ObjectName, Part,
    PartsPage, PolicyName, Upload, UploadId, UploadsPage, UploadsQuery, Version, Which,
};

/// A handle for one container, from [`Client::container`]. It offers the calls of [`Client`] without their account and
/// container arguments. The container need not exist.
#[derive(Clone)]
pub struct InContainer {
    client: Client,
    account: AccountName,
    container: ContainerName,
}

impl Client {
    /// Returns a handle for calls on one container. Sends no request.
    pub fn container(&self, account: &AccountName, container: &ContainerName) -> InContainer {
        let (account, container) = (account.clone(), container.clone());
        InContainer { client: self.clone(), account, container }
    }
}

macro_rules! calls {
    ($($(#[$note:meta])* $name:ident($($argument:ident: $type:ty),*) -> $output:ty;)*) => {
        impl InContainer {
            $(
                #[doc = concat!("[`Client::", stringify!($name), "`] for this container.")]
                $(#[$note])*
                pub fn $name(&self, $($argument: $type),*) -> $output {
                    self.client.$name(&self.account, &self.container, $($argument),*)
                }
            )*
        }
    };
}

calls! {
    create_container() -> CreateContainer;
    show_container() -> impl Future<Output = Result<Container, Error>> + Send;
    update_container() -> UpdateContainer;
    delete_container() -> impl Future<Output = Result<(), Error>> + Send;
    lock_container(lock: ContainerLock) -> impl Future<Output = Result<(), Error>> + Send;
    replication() -> Replication;
    list_objects() -> ListObjects;
    put_object(object: &ObjectName, source: impl Into<Source>) -> PutObject;
    write_object(object: &ObjectName) -> WriteObject;
    append_object(object: &ObjectName, source: impl Into<Source>) -> PutObject;
    get_object(object: &ObjectName) -> GetObject;
    /// Returns only whether the object exists; [`Self::show_object`] returns its metadata.
    head_object(object: &ObjectName) -> HeadObject;
    show_object(object: &ObjectName) -> ShowObject;
    update_object(object: &ObjectName) -> UpdateObject;
    touch_object(object: &ObjectName) -> TouchObject;
    truncate_object(object: &ObjectName, bytes: u64) -> TruncateObject;
    drain_object(object: &ObjectName) -> DrainObject;
    locate_object(object: &ObjectName) -> LocateObject;
    place_of_object(object: &ObjectName) -> PlaceOfObject;
    repair_object(object: &ObjectName) -> RepairObject;
    link_object(object: &ObjectName) -> Link;
    copy_object(from: &ObjectName, to: &ObjectName) -> CopyObject;
    rename_object(from: &ObjectName, to: &ObjectName) -> RenameObject;
    /// Prefer [`Self::remove_object`].
    delete_object(object: &ObjectName) -> DeleteObject;
    remove_object(object: &ObjectName) -> RemoveObject;
    remove_objects(objects: impl IntoIterator<Item = (ObjectName, Which)>) -> RemoveObjects;
    make_current(object: &ObjectName, version: Version) -> MakeCurrent;
    set_object_metadata(object: &ObjectName, changes: DescriptionChanges) -> DescribeObject;
    lock_object(object: &ObjectName) -> LockObject;
    change_policy(object: &ObjectName, policy: PolicyName) -> ChangePolicy;
    create_upload(object: &ObjectName) -> CreateUpload;
    show_upload(object: &ObjectName, upload: UploadId) -> impl Future<Output = Result<Upload, Error>> + Send;
    put_part(upload: &Upload, number: u32, source: impl Into<Source>) -> PutPart;
    complete_upload(object: &ObjectName, upload: UploadId, parts: &[Part]) -> CompleteUpload;
    abort_upload(object: &ObjectName, upload: UploadId) -> impl Future<Output = Result<(), Error>> + Send;
    list_parts(object: &ObjectName, upload: UploadId, after: u32, limit: u32)
        -> impl Future<Output = Result<PartsPage, Error>> + Send;
    list_uploads(query: UploadsQuery) -> impl Future<Output = Result<UploadsPage, Error>> + Send;
}

impl InContainer {
    /// [`Client::delete_objects`] for this container. Prefer [`Self::remove_objects`].
    pub async fn delete_objects(
        &self,
        objects: impl IntoIterator<Item = ObjectName>,
    ) -> Result<Vec<(ObjectName, Result<Deleted, Error>)>, Error> {
        self.client.delete_objects(&self.account, &self.container, objects).await
    }
}
