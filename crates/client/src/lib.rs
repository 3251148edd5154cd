//! The client library of Cairn. It erasure-codes objects in your process, and talks straight to the servers that hold
//! the disks. It needs Unix and a tokio runtime.
//!
//! A [`Client`] needs the addresses of metadata nodes, and either an [S3 access key](guide#access-keys) or a user name
//! and that user's key. They come from variables, from the credentials file that `cairn server` and
//! `cairn user create --out` write ([`Client::from_env`], [`Client::from_credentials`]), or from [`Client::builder`].
//! Calls with options return a builder that you await. A *container* is what S3 calls a bucket, *properties* are user
//! metadata, and a *description* is all of an object's metadata.
//!
//! ```no_run
//! use cairn_client::{Client, Credentials, Error, Source};
//! use futures::TryStreamExt;
//!
//! # async fn example() -> Result<(), Error> {
//! let client = Client::builder().credentials(&Credentials::from_env()?).build()?;
//! let photos = client.container(&"acme".parse()?, &"photos".parse()?);
//!
//! let name = "2026/cat.jpg".parse()?;
//! let file = Source::file("pictures/cat.jpg").await?;
//! photos.put_object(&name, file).mime_type("image/jpeg").property("place", "Paris").await?;
//! photos.put_object(&"note".parse()?, "a heap of stones").await?;
//!
//! photos.get_object(&name).await?.to_file("copy.jpg").await?;
//! let range = photos.get_object(&"note".parse()?).range(2..6).await?;
//! assert_eq!(range.bytes().await?, "heap");
//!
//! let mut listed = photos.list_objects().prefix("2026/").entries();
//! while let Some(entry) = listed.try_next().await? {
//!     println!("{} has {} bytes", entry.name, entry.size);
//! }
//! # Ok(())
//! # }
//! ```
//!
//! An upload to a missing container fails with [`Error::NoSuchContainer`]. To create the container instead, add
//! [`autocreate(true)`](PutObject::autocreate) to the upload or to the [client's builder](ClientBuilder::autocreate).
//!
//! A download returns the exact bytes or an error. A failed upload leaves no object, except after
//! [`Error::Indeterminate`], when the caller must check. The variants of [`Error`] describe what a caller
//! can do; [`Error::kind`] returns the category, and `?` converts the error to an [`std::io::Error`].
//!
//! # Which call to use
//!
//! [`Client::container`] returns a handle that has these calls without their account and container arguments.
//!
//! | Job | Call | Instead of |
//! |---|---|---|
//! | Create a container | [`create_container`](Client::create_container) | |
//! | Store a buffer, a file or a stream | [`put_object`](Client::put_object) | |
//! | Store through `AsyncWrite` | [`write_object`](Client::write_object) | |
//! | Store parts from many tasks or processes | [`create_upload`](Client::create_upload); see the [guide](guide#multipart-uploads) | |
//! | Append | [`append_object`](Client::append_object) | |
//! | Read an object, or ranges | [`get_object`](Client::get_object), with [`range`](GetObject::range) | |
//! | Read through `AsyncRead` and `AsyncSeek` | `get_object`, then [`open`](GetObject::open) and [`reader`](OpenObject::reader) | |
//! | Read metadata | [`show_object`](Client::show_object) | `head_object`, which returns only whether the object exists |
//! | Change metadata | [`set_object_metadata`](Client::set_object_metadata) | `update_object`, which changes single properties |
//! | List | [`list_objects`](Client::list_objects) | |
//! | Copy | [`copy_object`](Client::copy_object) | `link_object`, which can also select a version and change metadata |
//! | Rename or move | [`rename_object`](Client::rename_object); for a folder, [`FolderTransfer`](requests::FolderTransfer) | |
//! | Delete | [`remove_object`](Client::remove_object), [`remove_objects`](Client::remove_objects) | `delete_object`, `delete_objects` |
//! | Change only if a condition holds | the option [`condition`](PutObject::condition), with a [`Condition`] | |
//!
//! The folder `examples` has three complete programs.
#![forbid(unsafe_code)]
#![warn(missing_docs)]

pub mod admin;
#[doc = include_str!("../GUIDE.md")]
pub mod guide {}
#[doc = include_str!("../OPENIO.md")]
pub mod openio {}
pub mod requests;
pub mod types;

// The guide lists the layers that these modules form.
mod api;
mod builder;
mod client;
mod counters;
mod credentials;
mod error;
mod in_container;
mod management;
mod memory;
#[doc(hidden)]
pub mod pack;
mod random;
mod range;
mod read;
#[doc(hidden)]
pub mod rpc;
mod timings;
mod write;

pub use api::{
    get::{GetObject, ObjectReader, OpenObject},
    list::ListObjects,
    put::{ObjectWriter, PutObject, Stored},
    transfer::Overwrite,
};
pub use cipher::{KeyId, WrappingKey};
pub use client::{Client, ClientBuilder};
pub use credentials::Credentials;
pub use error::Error;
pub use in_container::InContainer;
pub use model::{
    AccessKeyId, Account, AccountName, Checksum, ChecksumAlgorithm, Condition, Container,
    ContainerEntry, ContainerLock, ContainerName, DefaultRetention, Description,
    DescriptionChanges, ErrorKind, Header, Headers, ListedName, Listing, Lock, LockMode, Object,
    ObjectEntry, ObjectFilter, ObjectName, ObjectOrder, Part, Period, PolicyName, Properties,
    Removal, Retention, SecretKey, TagCondition, Tags, TraceId, Upload, UploadId, UploadsQuery,
    UserKey, UserName, Version, Versioning, Which,
};
pub use range::ByteRange;
pub use read::download::Download;
pub use write::{commit::Changed, source::Source};

// For the daemons and the command line.
#[doc(hidden)]
pub use api::replica::{ReplicaSession, SyncData, SyncObject};
#[doc(hidden)]
pub use management::sites::{
    decode as decode_site_record, encode as encode_site_record, list_sites,
};
#[doc(hidden)]
pub use model::{Cause, Event, EventId, EventKind, JobStep, Lookup, Via};
#[doc(hidden)]
pub use multimd5::Hashers;
#[doc(hidden)]
pub use random::FillRandom;
#[doc(hidden)]
pub use read::locate::{fetch_as_of, fetch_shown};
#[doc(hidden)]
pub use rpc::metadata::WaitingCaller;
#[doc(hidden)]
pub use transport::{AccessKey, LocalConnector};
#[doc(hidden)]
pub use write::source::Sha256Slot;

#[cfg(test)]
mod tests;
