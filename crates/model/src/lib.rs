//! Cairn's domain types: identifiers, names, policies, the cluster map, and the records that services exchange about
//! accounts, containers, objects and chunks.
//!
//! The crate is pure: it does no I/O, reads no clock and draws no random numbers. All external input is first converted
//! to one of these types, whose values are already validated.
//!
//! *Raft log time* is the time that a partition's leader records in a Raft log entry, so it is the same on all
//! replicas. It never goes back. The *date* of an entry is the same, unless log time is [ahead of the clock](clock).
#![forbid(unsafe_code)]
#![warn(missing_docs)]

// This crate is portable, but every crate that is not depends on it. So a build fails once, and early.
#[cfg(not(unix))]
compile_error!("Cairn and its client library run only on Unix; on this target, use an S3 client");

pub mod action;
pub mod activity;
mod auth;
mod backoff;
pub mod clock;
mod clock_and_random;
mod cluster;
pub mod cost;
mod data;
mod error;
pub mod iam;
mod id;
pub mod level;
mod maintenance;
mod name;
mod policy;
pub mod report;
#[cfg(feature = "schema")]
mod schema;
pub mod sites;
pub mod text;
mod trace;
pub mod units;
pub mod wildcard;

pub use action::Action;
pub use auth::access_key::{
    AccessKey, AccessKeyId, MAX_ACCESS_KEYS, MAX_REPORTED_KEYS, Sealed, SecretKey,
};
pub use auth::kms_key::{KmsKey, KmsKeyRef};
pub use auth::suspension::Suspension;
pub use auth::token::TokenKind;
pub use auth::user::{KeyHash, Right, Role, User, UserKey, UserName};
pub use backoff::Backoff;
pub use clock_and_random::{Clock, Random};
pub use cluster::absence::{self};
pub use cluster::capacity::Capacity;
pub use cluster::class::{Class, VolumeKind, most_common};
pub use cluster::disks::{disk_losses, fitting_policy, volumes_by_disk};
pub use cluster::goal::{Failures, Goal, Goals, Spread};
pub use cluster::location::Location;
pub use cluster::map::{
    Administrative, ClusterMap, Liveness, Node, Partition, PartitionTable, SERVER_STOPPED, Volume,
    VolumeReport,
};
pub use cluster::members::{MAX_VOTERS, Member, Members};
pub use cluster::redundancy::Encoding;
pub use cluster::sets::{
    Assignment, Holder, MAX_SETS, MoveSettings, MoveStage, PartitionMove, ReplicaSet, SetChange,
    SetLayout, SetsReport,
};
pub use cluster::volume_status::{Drive, SPIN_UP_TIME, ScrubStatus, Standing, Vitals};
pub use cluster::{trial, volume_start};
pub use data::bucket::{Claim, DEFAULT_BLOCK, DocumentKind, Documents, MAX_DOCUMENT_BYTES};
pub use data::chunk::{ChunkName, Compression, Extent, Metachunk};
pub use data::description::{
    Checksum, ChecksumAlgorithm, Description, DescriptionChanges, Header, Headers, Notes, Tags,
    redirects_of,
};
pub use data::details::{DetailsPage, DetailsQuery, MAX_DETAILS, VersionDetails, VersionPosition};
pub use data::event::{Cause, Event, EventId, EventKind, EventPage, Via};
pub use data::filter::{ObjectFilter, ObjectMatcher, ObjectOrder, Ranking, TagCondition};
pub use data::job::{Job, JobCounts, JobKind, JobStep, Pass};
pub use data::lock::{ContainerLock, DefaultRetention, Lock, LockMode, Period, Retention};
pub use data::object::{
    Account, Body, Container, ContainerEntry, Frozen, ListQuery, ListedName, Listing, Object,
    ObjectEntry, Versioning,
};
pub use data::protection::{
    Encryption, Grant, Grantee, KeyHolder, MAX_GRANTS, Permission, Protection,
};
pub use data::quota::{Quota, Usage};
pub use data::replica::{
    Checkpoints, CurrentVersion, Foreign, HEALING_SESSION, Peer, ReplicaAction, ReplicaStatus,
    VersionAttributes,
};
pub use data::replication::{
    Change, ChangeOutcome, ChangesQuery, ComparedRange, Comparison, ContainerRole, DataCheck,
    FailureReason, LostCursor, MAX_STEP_NAMES, PauseReason, ReplicationAction, ReplicationFailure,
    ReplicationMode, ReplicationRule, ReplicationState, ReplicationStep,
};
pub use data::revision::{
    Condition, Lookup, MAX_CONDITIONS, MovedFrom, Precondition, Removal, Revision, Rules,
    VersionId, Which,
};
pub use data::small::{MAX_SMALL_BYTES, PACKS_ACCOUNT, PACKS_CONTAINER, SmallBytes, SmallPlace};
pub use data::superseded::{Fingerprint, Superseded};
pub use data::timeline::{MAX_TURNS, Recency, Timeline, Turn, TurnKind};
pub use data::upload::{Assembly, MAX_PARTS, Part, PartsPage, Upload, UploadsPage, UploadsQuery};
pub use data::writer::{AuthoredEntry, Authorship, VersionEdit, Writer, WriterKind};
pub use error::{
    Error, ErrorCause, ErrorKind, QuotaExcess, QuotaScope, QuotaUnit, ReplicaRefusal, Subject,
    rejection,
};
pub use iam::{
    AccountNumber, ClusterFeatures, EffectivePolicy, Identity, IdentityKind, IdentityName, Limits,
    PoliciesBind, PolicyVersion, Principal, Protocol, Session,
};
pub use id::{
    BlobId, ClusterId, ContainerId, ContentId, Hash, JobId, NodeId, PartitionId, RequestId, SetId,
    Slot, UploadId, Version, VolumeId, WriteId,
};
pub use maintenance::census::{Garbage, Load};
pub use maintenance::passes::{PassCounts, Passes, Stage, WorkerPass};
pub use maintenance::recovery::{
    BACKUPS_CONTAINER, EncryptionMark, FooterMark, Label, Losses, Recovery, RecoveryNote,
    RecoveryPass, Remains, SYSTEM_ACCOUNT,
};
pub use maintenance::space::{MAX_USAGE_ROWS, SpaceTerm};
pub use maintenance::stored::{DataKind, ExtentUse, GoalCount, HostMargins, LockedData};
pub use maintenance::worker::{Unit, Worker, WorkerChange, WorkerSetting, WorkerSettings};
pub use name::{
    AccountName, ContainerName, ObjectName, Properties, TEMP_URL_KEYS, check_properties,
};
pub use policy::{
    BLOCK_BYTES, MAX_CHUNK_BLOCKS, MAX_WIDTH, Method, Policy, PolicyName, SmallObjects,
};
pub use report::{
    Absence, AccountUsage, BucketUsage, Census, CertificateDates, EmptyPath, GatewayChecks, Margin,
    MemberReport, MembersReport, MoveReport, PartitionReport, PolicyCount, ReencodeStatus,
    ReplicationStatus, SetReport, Sizes, SpaceForecast, SpaceMeasurement, SpaceReport, StoredData,
    Upkeep, UsageReport, WorkerReport,
};
pub use trace::TraceId;

/// The account of the buckets of operators and resellers, and of commands that name none. It always exists.
pub const DEFAULT_ACCOUNT: &str = "default";
