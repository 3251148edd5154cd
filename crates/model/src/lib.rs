//! The words of Cairn as types: identifiers, names, policies, the cluster map, and what the
//! services say about accounts, containers, objects and chunks.
//!
//! The crate is pure: it does no I/O, asks no clock and draws no random numbers. Everything
//! that comes from outside becomes one of these types first, and a value of such a type is
//! already within its bounds.
#![forbid(unsafe_code)]

mod access_key;
mod bucket;
mod census;
mod chunk;
mod class;
mod description;
mod error;
mod event;
mod id;
mod job;
mod location;
mod lock;
mod map;
mod members;
mod name;
mod object;
mod passes;
mod policy;
mod protection;
mod recovery;
mod revision;
mod small;
mod standing;
mod token;
mod trace;
mod upload;
mod user;
mod worker;

pub use access_key::{AccessKey, AccessKeyId, MAX_ACCESS_KEYS, Sealed, SecretKey};
pub use bucket::{Claim, DocumentKind, Documents, MAX_DOCUMENT_BYTES};
pub use census::{
    Census, Garbage, Load, Margin, PartitionReport, PolicyCount, Upkeep, WorkerReport,
};
pub use chunk::{ChunkName, Extent, Metachunk};
pub use class::{Class, VolumeKind, most_common};
pub use description::{
    Checksum, ChecksumAlgorithm, Description, DescriptionChanges, Header, Headers, Notes, Tags,
};
pub use error::{Error, ErrorKind, Subject};
pub use event::{Cause, Event, EventId, EventKind, Via};
pub use id::{
    BlobId, ClusterId, ContainerId, ContentId, Hash, JobId, NodeId, PartitionId, RequestId, Slot,
    UploadId, Version, VolumeId, WriteId,
};
pub use job::{Job, JobCounts, JobKind, JobStep, Pass};
pub use location::Location;
pub use lock::{ContainerLock, DefaultRetention, Lock, LockMode, Period, Retention};
pub use map::{
    Administrative, ClusterMap, Liveness, Node, Partition, PartitionTable, Volume, VolumeReport,
};
pub use members::{MAX_VOTERS, Member, MemberReport, Members, MembersReport};
pub use name::{AccountName, ContainerName, ObjectName, check_properties};
pub use object::{
    Account, Body, Container, ContainerEntry, Frozen, ListQuery, ListedName, Listing, Object,
    ObjectEntry, Precondition, Properties, Versioning,
};
pub use passes::{PassCounts, Passes, Stage, WorkerPass};
pub use policy::{
    BLOCK_BYTES, MAX_CHUNK_BLOCKS, MAX_WIDTH, Method, Policy, PolicyName, SmallObjects,
};
pub use protection::{Encryption, Grant, Grantee, KeyHolder, MAX_GRANTS, Permission, Protection};
pub use recovery::{BACKUPS_CONTAINER, Label, Recovery, RecoveryPass, Remains, SYSTEM_ACCOUNT};
pub use revision::{Condition, Lookup, MAX_CONDITIONS, Removal, Revision, Rules, VersionId, Which};
pub use small::{MAX_SMALL_BYTES, PACKS_ACCOUNT, PACKS_CONTAINER, SmallBytes, SmallPlace};
pub use standing::{Drive, ScrubStatus, Standing, Vitals};
pub use token::TokenKind;
pub use trace::TraceId;
pub use upload::{Assembly, MAX_PARTS, Part, PartsPage, Upload, UploadsPage, UploadsQuery};
pub use user::{KeyHash, Right, Role, User, UserKey, UserName};
pub use worker::{Unit, Worker, WorkerChange, WorkerSetting, WorkerSettings};
