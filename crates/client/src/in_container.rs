//! A handle that binds the client's calls to one container.

use crate::{
    ChangePolicy, Client, CreateContainer, DeleteObject, Deleted, DescribeObject, DrainObject,
    Error, GetObject, HeadObject, Link, ListObjects, LocateObject, LockObject, MakeCurrent,
    PlaceOfObject, PutObject, RemoveObject, RemoveObjects, RepairObject, Replication, ShowObject,
    Source, TouchObject, TruncateObject, UpdateContainer, UpdateObject,
};
use model::{
    AccountName, Container, ContainerLock, ContainerName, DescriptionChanges, ObjectName,
    PolicyName, Version, Which,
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
    ($($name:ident($($argument:ident: $type:ty),*) -> $output:ty;)*) => {
        impl InContainer {
            $(
                #[doc = concat!("[`Client::", stringify!($name), "`] for this container.")]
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
    append_object(object: &ObjectName, source: impl Into<Source>) -> PutObject;
    get_object(object: &ObjectName) -> GetObject;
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
    delete_object(object: &ObjectName) -> DeleteObject;
    remove_object(object: &ObjectName) -> RemoveObject;
    remove_objects(objects: impl IntoIterator<Item = (ObjectName, Which)>) -> RemoveObjects;
    make_current(object: &ObjectName, version: Version) -> MakeCurrent;
    set_object_metadata(object: &ObjectName, changes: DescriptionChanges) -> DescribeObject;
    describe_object(object: &ObjectName, changes: DescriptionChanges) -> DescribeObject;
    lock_object(object: &ObjectName) -> LockObject;
    change_policy(object: &ObjectName, policy: PolicyName) -> ChangePolicy;
}

impl InContainer {
    /// [`Client::delete_objects`] for this container.
    pub async fn delete_objects(
        &self,
        objects: impl IntoIterator<Item = ObjectName>,
    ) -> Result<Vec<(ObjectName, Result<Deleted, Error>)>, Error> {
        self.client.delete_objects(&self.account, &self.container, objects).await
    }
}
