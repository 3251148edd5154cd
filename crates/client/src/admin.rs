//! For operators: users and keys, replication and repair. The crate `cairn-operator` has the cluster, its health and its
//! background work, and rewinding.
//!
//! **This module is not promised:** any release may change it. Scripts should use the command line's `--json`.
//!
//! | Job | Start with |
//! |---|---|
//! | Users, access keys, rights | [`Users`], [`AccessKeys`], [`Iam`] |
//! | Share an object by a URL | [`ShareLinks`] |
//! | Replicate a container | [`Replication`] |
//! | Find, check and repair an object's chunks | [`PlaceOfObject`], [`RepairObject`] |
//! | Bucket names; lifecycle and event jobs | [`Buckets`], [`Jobs`] |

pub use crate::{
    api::{
        bucket::Buckets,
        locate::{LocateObject, Located, LocatedChunk, PlaceOfObject, Placed},
        repair::{ChunkCheck, RepairObject, Repaired},
        share::{NewShareLink, ShareLinks},
    },
    management::{
        access_check::AccessQuestion,
        access_key::AccessKeys,
        iam::{Iam, NamePage},
        job::Jobs,
        replication::{Replication, Replications},
        user::Users,
    },
    rpc::chunk_servers::{ChunkFooter, ChunkState, VolumeRef},
};
pub use model::{
    AccessKey, Administrative, Change, ChangesQuery, Claim, Class, ClusterId, ClusterMap,
    Comparison, FailureReason, Failures, Garbage, Job, JobCounts, JobId, JobKind, KmsKey, Liveness,
    Location, MAX_ACCESS_KEYS, MAX_USAGE_ROWS, Member, MemberReport, MembersReport, MoveReport,
    MoveSettings, MoveStage, Node, NodeId, Partition, PartitionId, PartitionTable, Pass,
    PauseReason, Peer, Policy, Remains, ReplicaStatus as ReplicaInfo, ReplicationFailure,
    ReplicationMode, ReplicationRule, ReplicationStatus, Role, SYSTEM_ACCOUNT, SetId, SetReport,
    SetsReport, Slot, SmallObjects, SmallPlace, SpaceForecast, SpaceMeasurement, SpaceReport,
    SpaceTerm, Suspension, TokenKind, UsageReport, User, Volume, VolumeId, Worker, WorkerChange,
    WorkerSetting, iam, report::AccessAnswer,
};
pub use transport::SealingKey;
