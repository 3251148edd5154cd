//! The builders that the calls of [`Client`](crate::Client) return, and their results.
//!
//! A builder's methods are the call's options, and awaiting the builder runs the call. Programs rarely name these types.

pub use crate::{
    api::{
        account::{CreateAccount, ListContainers, UpdateAccount},
        container::{CreateContainer, CreateContainers, UpdateContainer},
        delete::{DeleteObject, Deleted},
        drain::DrainObject,
        head::{HeadObject, TrustLevel},
        link::{Link, LinkObject, Linked},
        lock::LockObject,
        multipart::{CompleteUpload, CreateUpload, LinkablePart, PutPart},
        object::ShowObject,
        policy::{ChangePolicy, PolicyChange},
        purge::{FlushContainer, Flushed, PurgeContainer, Removed},
        put::WriteObject,
        remove::{RemoveObject, RemoveObjects},
        revision::{DescribeObject, MakeCurrent},
        snapshot::{Snapshot, SnapshotContainer},
        transfer::{Copied, CopyObject, EarlierRename, RenameObject},
        truncate::{TruncateObject, Truncated},
        update::{TouchObject, UpdateObject},
        usage::{FolderSize, FolderSizes},
    },
    in_container::{FileOrFolder, FolderTransfer, ObjectCursor, References},
    write::finalize::{Ending, Uploaded},
};
