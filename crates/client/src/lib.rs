//! The client library: accounts, containers and objects over erasure-coded chunks.
//!
//! A [`Client`] needs the addresses of metadata nodes, a user name and that user's key. They come from the
//! credentials file that `cairn server` and `cairn user create --out` write ([`Client::from_env`],
//! [`Client::from_credentials`]), or from [`Client::builder`]. Calls with options return a builder that you
//! await. Uploads read from a [`Source`]; reads return a [`Download`], which is a stream of bytes. A *container* is
//! what S3 calls a bucket, *properties* are user metadata, and a *description* is all of an object's metadata.
//! Applications need only this crate: it re-exports Cairn's data types and exposes no protocol types.
//!
//! ```no_run
//! use cairn_client::{Client, Error, Source};
//! use futures::TryStreamExt;
//!
//! # async fn example() -> Result<(), Error> {
//! let client = Client::from_env()?;
//! let photos = client.container(&"acme".parse()?, &"photos".parse()?);
//!
//! let name = "2026/cat.jpg".parse()?;
//! let file = Source::file("pictures/cat.jpg").await?;
//! photos.put_object(&name, file).mime_type("image/jpeg").property("place", "Paris").await?;
//! photos.put_object(&"note".parse()?, "a heap of stones").await?;
//!
//! photos.get_object(&name).await?.to_file("copy.jpg").await?;
//! let range = photos.get_object(&"note".parse()?).range((2, 5)).await?;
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
//! # Versions and locks
//!
//! A *revision* is a version or a delete marker. By default a read returns the *current* version. That is
//! usually the newest, but an older version can be current, or none ([`ObjectEntry::latest`]). Each change
//! is atomic, together with the check of its [`Condition`]s.
//!
//! ```no_run
//! use cairn_client::{Condition, ContainerLock};
//!
//! # async fn example(deeds: cairn_client::InContainer) -> Result<(), cairn_client::Error> {
//! deeds.create_container().lock(ContainerLock::default()).await?;
//! let name = "lease".parse()?;
//! let first = deeds.put_object(&name, "signed").condition(Condition::Absent).await?.version;
//! deeds.put_object(&name, "a draft").await?;
//!
//! deeds.make_current(&name, first).await?;
//! deeds.lock_object(&name).hold(true).await?;
//! assert!(deeds.remove_object(&name).version(first).await.is_err_and(|e| e.is_locked()));
//! # Ok(())
//! # }
//! ```
//!
//! # Feature levels
//!
//! Some calls need a feature level ([`Cluster::levels`]). Below that level they fail immediately with
//! [`Error::Unavailable`] and change nothing. All other calls also work with servers of release 0.1, which is
//! level 1. Release 0.2 has the levels up to 11, and release 0.3 has level 12.
//!
//! | Level | Calls and options |
//! |---|---|
//! | 2 | conditions, descriptions, checksums, [`Versioning::Paused`], `remove_object`, `remove_objects`, `make_current`, `describe_object`, changes by [`Client::with_rules`] |
//! | 3 | [`Versioning::Newest`] |
//! | 4 | object lock, `bypass_governance` |
//! | 5 | [`AccessKeys`], bucket name reservations ([`Buckets`]) |
//! | 6 | multipart uploads, [`Protection`], `grants` |
//! | 7 | bucket configurations ([`Client::put_document`]) |
//! | 8 | [`Jobs`], [`Cause`] |
//! | 9 | inline storage of small objects; below this level they are written as chunks |
//! | 10 | [`Cluster::set_worker`], `drain_volumes`, `pause_volume`, `allow_garbage` |
//! | 11 | membership changes, single-use tokens, backups, volume classes |
//! | 12 | [`Iam`], changes by [`Replication`], [`PutObject::encrypt`], [`Cluster::set_goal`], [`Client::change_policy`], [`AccessKeys::set_secret_key`]; events for `touch_object` and `touch_container`, which send none below this level |
//! | 13 | [`Cluster::set_min_parity`], [`Cluster::confirm_clock`] |
//!
//! Reads of [`Which::Null`] and with [`ShowObject::markers`] need only servers that support feature level 2.
//!
//! # Multipart uploads
//!
//! Any number of processes can upload up to 10,000 parts in any order. The parts become one version, which
//! is read, linked and repaired like any other, but cannot be appended to or truncated. Its ETag is in
//! [`ObjectEntry::notes`].
//!
//! ```no_run
//! # async fn example(client: cairn_client::Client) -> Result<(), cairn_client::Error> {
//! let (acme, films, name) = ("acme".parse()?, "films".parse()?, "long".parse()?);
//! let id = client.create_upload(&acme, &films, &name).await?;
//! let upload = client.list_parts(&acme, &films, &name, id, 0, 0).await?.upload;
//! let second = client.put_part(&acme, &films, &upload, 2, "the end").await?;
//! let first = client.put_part(&acme, &films, &upload, 1, "the beginning and ").await?;
//! client.complete_upload(&acme, &films, &name, id, &[first, second]).await?;
//! # Ok(())
//! # }
//! ```
//!
//! # Encryption
//!
//! The library decrypts the objects that it reads, and encrypts with [`PutObject::encrypt`], [`PutObject::kms_key`] or
//! a container's default encryption. The metadata nodes supply the keys, except those of customers (SSE-C) and of
//! Vault. Sizes, ranges and MD5s refer to the plaintext; BLAKE3 hashes and chunk maps to the stored bytes. An encrypted
//! object cannot be appended to or truncated.
//!
//! # Small objects
//!
//! From feature level 9 on, an object up to the servers' `small_bytes` is stored with one call. Its data stays
//! inline in the metadata ([`Stored::waiting`]) until the servers move it into a pack;
//! [`Client::place_of_object`] returns its location. Every read verifies the whole object's hash, even a range
//! read. Links and snapshots copy the data. An append, a truncation or [`Client::locate_object`] moves it into
//! chunks of its own. While the servers decline inline data, the library writes chunks.
//!
//! # Programs without async
//!
//! There is no blocking API. Keep a tokio runtime next to the client and block on each call:
//!
//! ```no_run
//! # fn example() -> Result<(), Box<dyn std::error::Error>> {
//! # use cairn_client::Client;
//! # let (account, container, object) = ("acme".parse()?, "photos".parse()?, "note".parse()?);
//! let runtime = tokio::runtime::Runtime::new()?;
//! let client = Client::from_env()?;
//! let call = client.show_object(&account, &container, &object);
//! println!("{} bytes", runtime.block_on(call.into_future())?.entry.size);
//! # Ok(())
//! # }
//! ```
//!
//! # Guarantees
//!
//! A download returns the exact bytes or an error. A failed upload leaves no object, except after
//! [`Error::Indeterminate`], when the caller must check. The variants of [`Error`] describe what a caller
//! can do; [`Error::kind`] returns the category.
//!
//! # Scope
//!
//! Between operations the client keeps only connections, the cluster map and observed latencies. The servers
//! make all decisions about placement, versions and repair.
//!
//! # Modules
//!
//! The modules are private. They form layers, and each imports only those listed before it:
//!
//! | Modules | Contents |
//! |---|---|
//! | `error`, `range`, `counters`, `memory`, `random`, `timings` | basic types |
//! | `rpc` | requests to metadata nodes and chunk servers: authentication, routing, retries |
//! | `read` | the read path; its state machine and decoder are in the `stripe` crate |
//! | `write` | the write path: prepare, encode, write, commit |
//! | `client`, `credentials` | [`Client`] and its configuration |
//! | `builder` | macros and types that the request builders share |
//! | `compat` | public calls that use the requests of release 0.1, and have successors |
//! | `admin` | public calls for operators and gateways |
//! | `api` | public calls on accounts, containers and objects |
//! | `in_container`, `pack` | [`InContainer`]; reads and writes of blobs, for the packer |
//!
//! [`openio`] maps each operation of OpenIO's API to this library and lists the differences.
#![forbid(unsafe_code)]
#![warn(missing_docs)]

#[doc = include_str!("../OPENIO.md")]
pub mod openio {}

mod admin;
mod api;
mod builder;
mod client;
mod compat;
mod counters;
mod credentials;
mod error;
mod in_container;
mod memory;
#[doc(hidden)]
pub mod pack;
mod random;
mod range;
mod read;
mod rpc;
mod timings;
mod write;

#[doc(hidden)]
pub use admin::availability::{Availability, GatewayFault};
#[doc(hidden)]
pub use admin::recovery::{KeepReason, LostEntry, LostPage};
pub use admin::{
    access_check::{AccessAnswer, AccessQuestion},
    access_key::AccessKeys,
    activity::RequestTrace,
    activity_reporter::ActivityReporter,
    cluster::{Cluster, LostObject, NodeReport, problems},
    gateway_workers::WorkerLimits,
    iam::{Iam, NamePage},
    job::Jobs,
    level::Levels,
    members::{OneTimeToken, Welcome},
    replication::{Replication, Replications},
    sets::SetOrder,
    sites::Sites,
    user::Users,
};
pub use api::{
    account::{CreateAccount, ListContainers, UpdateAccount},
    bucket::Buckets,
    container::{CreateContainer, CreateContainers, UpdateContainer},
    drain::DrainObject,
    explain::{Explained, Fitness},
    get::{GetObject, OpenObject},
    head::{HeadObject, TrustLevel},
    link::{Link, LinkObject, Linked},
    list::ListObjects,
    locate::{LocateObject, Located, LocatedChunk, PlaceOfObject, Placed},
    lock::LockObject,
    multipart::{CompleteUpload, CreateUpload, PutPart},
    object::ShowObject,
    policy::{ChangePolicy, PolicyChange},
    purge::{FlushContainer, Flushed, PurgeContainer, Removed},
    put::{PutObject, Stored},
    remove::{RemoveObject, RemoveObjects},
    repair::{ChunkCheck, RepairObject, Repaired},
    replica::{ReplicaSession, SyncData, SyncObject},
    revision::{DescribeObject, MakeCurrent},
    rewind::{
        EditedObject, IrreversibleChange, KeptObject, RewindContainer, RewindFailure, RewindReport,
    },
    snapshot::{Snapshot, SnapshotContainer},
    truncate::{TruncateObject, Truncated},
    usage::{FolderSize, FolderSizes},
};
pub use cipher::{DataKey, KeyId, WrappingKey};
pub use client::{Client, ClientBuilder};
pub use compat::{
    delete::{DeleteObject, Deleted},
    update::{TouchObject, UpdateObject},
};
pub use counters::Counters;
pub use credentials::Credentials;
pub use diagnosis::{
    Advice, DiskStatus, DrainPlan, Explanation, Finding, GoalPlan, GoalRequest, GoalStatus, Health,
    Kind as ProblemKind, NodeStatus, Note, Problem, RebalancePlan, RecoveryReport, RepairStatus,
    ReplicaStatus, SearchStatus, StopVerdict, Survey, Topic, Verdict, WaitingStatus, Warning,
    WorkerHealth, advice,
};
pub use error::{Error, VolumeFailure};
pub use in_container::InContainer;
pub use random::FillRandom;
pub use range::ByteRange;
pub use read::{
    damage::{Damage, DamageKind, Damages},
    download::Download,
    file::UnfinishedFile,
    sparse::SparseFile,
};
pub use rpc::chunk_servers::{ChunkFooter, ChunkState, VolumeRef};
#[doc(hidden)]
pub use rpc::metadata::WaitingCaller;
pub use timings::{Stages, Timings};
pub use write::{
    commit::Changed,
    finalize::{Ending, Uploaded},
    source::Source,
};

pub use model::{
    AccessKey as AccessKeyInfo, AccessKeyDetails, AccessKeyId, Account, AccountDetails,
    AccountName, Administrative, Assembly, BlobId, Body, Cause, Change, ChangesQuery, Checksum,
    ChecksumAlgorithm, ChunkName, Claim, Class, ClusterId, ClusterMap, Comparison, Condition,
    Container, ContainerEntry, ContainerId, ContainerLock, ContainerName, ContentId,
    DefaultRetention, Description, DescriptionChanges, DocumentKind, Documents, Encryption,
    ErrorKind, Event, EventId, EventKind, Extent, FailureReason, Failures, Frozen, Garbage, Grant,
    Grantee, Hash, Header, Headers, Job, JobCounts, JobId, JobKind, JobStep, KeyHolder, KmsKey,
    KmsKeyRef, ListedName, Listing, Liveness, Location, Lock, LockMode, Lookup, MAX_ACCESS_KEYS,
    MAX_CONDITIONS, MAX_DOCUMENT_BYTES, MAX_GRANTS, MAX_PARTS, Member, MemberReport, MembersReport,
    Metachunk, Method, Node, NodeId, Notes, Object, ObjectEntry, ObjectName, Part, Partition,
    PartitionId, PartitionTable, PartsPage, Pass, PauseReason, Peer, Period, Permission, Policy,
    PolicyName, Precondition, Properties, Protection, Remains, Removal,
    ReplicaStatus as ReplicaInfo, ReplicationFailure, ReplicationMode, ReplicationRule,
    ReplicationStatus, Retention, Revision, Role, Rules, SYSTEM_ACCOUNT, Sealed, SecretKey, Slot,
    SmallObjects, SmallPlace, Subject, Suspension, Tags, TokenKind, TraceId, Upload, UploadId,
    UploadsPage, UploadsQuery, User, UserDetails, UserKey, UserName, Version, VersionId,
    Versioning, Via, Volume, VolumeId, Which, Worker, WorkerChange, WorkerId, WorkerSetting,
    WriteId, iam,
};
pub use model::{
    AccountUsage, BucketUsage, MAX_USAGE_ROWS, Sizes, SpaceForecast, SpaceMeasurement, SpaceReport,
    SpaceTerm, UsageReport,
};
pub use model::{AuthoredEntry, Authorship, VersionEdit, Writer, WriterKind};
pub use model::{MoveReport, MoveSettings, MoveStage, SetId, SetReport, SetsReport};
pub use multimd5::Hashers;
pub use transport::{
    AccessKey, BoxIo, Connect, LocalConnector, PublicKey, SealingKey, SecretError, TcpConnector,
};

#[cfg(test)]
mod tests;
