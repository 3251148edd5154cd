//! The client library: accounts, containers and objects over erasure-coded chunks.
//!
//! A [`Client`] knows the addresses of metadata nodes, a user and its key: from the file that
//! `cairn server` and `cairn user create --out` write ([`Client::from_env`],
//! [`Client::from_credentials`]), or from [`Client::builder`]. Calls with options return a
//! builder that is awaited; contents come in as a [`Source`] and go out as a [`Download`], which is
//! a stream of bytes. Applications need only this crate: the types of the store are re-exported, and
//! no protocol type is in the interface.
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
//! let part = photos.get_object(&"note".parse()?).range((2, 5)).await?;
//! assert_eq!(part.bytes().await?, "heap");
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
//! A *revision* is a version or a delete marker. Reads that name none get the *current* version:
//! usually the newest, but an older one can be current, or none ([`ObjectEntry::latest`]). Each change
//! is one command, and its [`Condition`]s hold when it is applied.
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
//! Some calls need a feature level ([`Cluster::levels`]). Below it they fail at once with
//! [`Error::Unavailable`] and change nothing. All others work with servers of the first release too.
//!
//! | Level | Calls and options |
//! |---|---|
//! | 2 | conditions, descriptions, checksums, [`Versioning::Paused`], `remove_object`, `remove_objects`, `make_current`, `describe_object`, changes by [`Client::with_rules`] |
//! | 3 | [`Versioning::Newest`] |
//! | 4 | locks, `bypass_governance` |
//! | 6 | uploads made of parts, [`Protection`], `grants` |
//! | 8 | [`Cause`] |
//! | 10 | [`Cluster::set_worker`], `drain_volumes`, `pause_volume`, `allow_garbage` |
//!
//! Reads of [`Which::Null`] and with [`ShowObject::markers`] need only servers that know level 2.
//!
//! # Uploads made of parts
//!
//! Up to 10,000 parts are stored in any order, by any number of processes, and become one version. It
//! is read, linked and repaired like any other, but neither appended to nor truncated. Its entity tag
//! is in [`ObjectEntry::notes`].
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
//! # Small contents
//!
//! From feature level 9 on, a content up to the servers' `small_bytes` is stored with one call. It waits
//! in the metadata ([`Stored::waiting`]) until the servers move it into a pack, and
//! [`Client::place_of_object`] tells where it is. Every read verifies its whole hash, also for a range.
//! Links and snapshots copy its bytes. An append, a truncation and [`Client::locate_object`] give it
//! chunks of its own. While servers decline bytes, the library writes chunks.
//!
//! # Programs without async
//!
//! There is no second, blocking interface. A program keeps a runtime of tokio beside the client and
//! has it wait for a call:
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
//! # What can be relied on
//!
//! A download gives the exact bytes or an error. A failed upload left no object, except for
//! [`Error::Indeterminate`], after which the caller has to look. [`Error`] says what a caller
//! can do; [`Error::kind`] says it in a word.
//!
//! # What it does not do
//!
//! It keeps no state between operations but connections, the cluster map and what it has seen
//! of latencies. It decides nothing about placement, versions or repair: the servers do.
//!
//! # Modules
//!
//! - `client`, `credentials`, `within`, `account`, `container`, `list`, `object`, `put`, `get`,
//!   `file`, `head`, `locate`, `delete`, `remove`, `revision`, `lock`, `link`, `truncate`, `drain`,
//!   `sweep`, `refresh`, `snapshot`, `resolve`, `timings`, `explain`, `cluster`, `survey`, `upkeep`,
//!   `level`, `user`: the interface.
//! - `metadata`: which server to ask, and again until the deadline; `session`: as whom.
//! - `plan`: writing and reading a metachunk as pure state machines.
//! - `prepare`, `writing`, `writer`, `metachunk_writer`, `lane`, `stripe`, `memory`, `source`,
//!   `steady`, `ending`, `table`, `commit`, `commit_outcome`, `leftovers`: how a content is written.
//! - `reader`, `metachunk`, `blocks`, `decode`, `download`, `damage`, `health`: how it is read.
//! - `upload`: uploads made of parts; `parts`: the chunk tables of their versions, by pages.
//! - `small`: contents that travel in their command and are read from packs.
//! - `repeat`: the request ids of changes that their caller repeats.
//! - `copy`: the chunks of a link, copied where they are.
//! - `servers`: one chunk, one request; `capabilities`: the proofs that it may be sent.
//!
//! Users of OpenIO find every operation of its API, and the differences, in [`openio`].
#![forbid(unsafe_code)]

#[doc = include_str!("../OPENIO.md")]
pub mod openio {}

mod access_key;
mod account;
mod blocks;
mod bucket;
mod capabilities;
mod changes;
mod client;
mod cluster;
mod commit;
mod commit_outcome;
mod container;
mod copy;
mod counters;
mod credentials;
mod damage;
mod delete;
mod download;
mod drain;
mod ending;
mod error;
mod explain;
mod file;
mod get;
mod head;
mod health;
mod job;
mod lane;
mod leftovers;
mod level;
mod link;
mod list;
mod locate;
mod lock;
mod members;
mod memory;
mod metachunk;
mod metachunk_writer;
mod metadata;
mod object;
#[doc(hidden)]
pub mod pack;
mod parts;
mod plan;
mod prepare;
mod put;
mod random;
mod range;
mod reader;
mod recovery;
mod refresh;
mod remove;
mod repair;
mod repeat;
mod resolve;
mod revision;
mod servers;
mod session;
mod small;
mod snapshot;
mod source;
mod sparse;
mod steady;
mod stripe;
mod survey;
mod sweep;
mod table;
mod timings;
mod truncate;
mod upkeep;
mod upload;
mod user;
mod within;
mod writer;
mod writing;

pub use access_key::AccessKeys;
pub use account::{CreateAccount, ListContainers, UpdateAccount};
pub use bucket::Buckets;
pub use client::{Client, ClientBuilder};
pub use cluster::{Cluster, LostObject, NodeReport, problems};
pub use container::{CreateContainer, CreateContainers, UpdateContainer};
pub use counters::Counters;
pub use credentials::Credentials;
pub use damage::{Damage, DamageKind, Damages};
pub use delete::{DeleteObject, Deleted};
pub use diagnosis::{
    Advice, DiskStatus, DrainPlan, Explanation, Finding, Health, Kind as ProblemKind, NodeStatus,
    Note, Problem, RebalancePlan, RepairStatus, ReplicaStatus, SearchStatus, StopVerdict, Survey,
    Topic, Verdict, WaitingStatus, WorkerHealth, advice,
};
pub use download::Download;
pub use drain::DrainObject;
pub use ending::{Ending, Uploaded};
pub use error::{Error, VolumeFailure};
pub use explain::{Explained, Fitness};
pub use file::UnfinishedFile;
pub use get::{GetObject, OpenObject};
pub use head::{HeadObject, TrustLevel};
pub use job::Jobs;
pub use level::Levels;
pub use link::{Link, LinkObject, Linked};
pub use list::ListObjects;
pub use locate::{LocateObject, Located, LocatedChunk, PlaceOfObject, Placed};
pub use lock::LockObject;
pub use members::{OneTimeToken, Welcome};
pub use object::{ShowObject, UpdateObject};
pub use put::{PutObject, Stored};
pub use random::FillRandom;
pub use range::ByteRange;
pub use recovery::RecoveryReport;
pub use refresh::TouchObject;
pub use remove::{RemoveObject, RemoveObjects};
pub use repair::{ChunkCheck, RepairObject, Repaired};
pub use revision::{Changed, DescribeObject, MakeCurrent};
pub use servers::{ChunkFooter, ChunkState, VolumeRef};
pub use snapshot::{Snapshot, SnapshotContainer};
pub use source::Source;
pub use sparse::SparseFile;
pub use sweep::{FlushContainer, PurgeContainer, Removed};
pub use timings::{Stages, Timings};
pub use truncate::{TruncateObject, Truncated};
pub use upload::{CompleteUpload, CreateUpload, PutPart};
pub use user::Users;
pub use within::InContainer;

pub use checksum::Hashers;
pub use model::{
    AccessKey as AccessKeyInfo, AccessKeyId, Account, AccountName, Administrative, Assembly,
    BlobId, Body, Cause, Checksum, ChecksumAlgorithm, ChunkName, Claim, Class, ClusterId,
    ClusterMap, Condition, Container, ContainerEntry, ContainerId, ContainerLock, ContainerName,
    ContentId, DefaultRetention, Description, DescriptionChanges, DocumentKind, Documents,
    Encryption, ErrorKind, Event, EventId, EventKind, Extent, Frozen, Garbage, Grant, Grantee,
    Hash, Header, Headers, Job, JobCounts, JobId, JobKind, JobStep, KeyHolder, ListedName, Listing,
    Liveness, Location, Lock, LockMode, Lookup, MAX_ACCESS_KEYS, MAX_CONDITIONS,
    MAX_DOCUMENT_BYTES, MAX_GRANTS, MAX_PARTS, Member, MemberReport, MembersReport, Metachunk,
    Method, Node, NodeId, Notes, Object, ObjectEntry, ObjectName, Part, Partition, PartitionId,
    PartitionTable, PartsPage, Pass, Period, Permission, Policy, PolicyName, Precondition,
    Properties, Protection, Remains, Removal, Retention, Revision, Role, Rules, SYSTEM_ACCOUNT,
    Sealed, SecretKey, Slot, SmallObjects, SmallPlace, Subject, Tags, TokenKind, TraceId, Upload,
    UploadId, UploadsPage, UploadsQuery, User, UserKey, UserName, Version, VersionId, Versioning,
    Via, Volume, VolumeId, Which, Worker, WorkerChange, WorkerSetting, WriteId,
};
pub use transport::{
    AccessKey, BoxIo, Connect, LocalConnector, PublicKey, SealingKey, SecretError, TcpConnector,
};

#[cfg(test)]
mod tests;
