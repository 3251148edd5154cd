//! For operators: the cluster, its health and its background work; users and keys; replication, repair and rewinding.
//!
//! **This module is not promised:** any release may change it. Scripts should use the command line's `--json`.
//!
//! | Job | Start with |
//! |---|---|
//! | Volumes, policies, health, workers, members, backups | [`Cluster`] |
//! | Users, access keys, rights | [`Users`], [`AccessKeys`], [`Iam`] |
//! | Replicate a container | [`Replication`] |
//! | Undo a container's changes since a time | [`RewindContainer`] |
//! | Find, check and repair an object's chunks | [`PlaceOfObject`], [`Explained`], [`RepairObject`] |
//! | Bucket names; lifecycle and event jobs | [`Buckets`], [`Jobs`] |

pub use crate::{
    api::{
        bucket::Buckets,
        explain::{Explained, Fitness},
        locate::{LocateObject, Located, LocatedChunk, PlaceOfObject, Placed},
        repair::{ChunkCheck, RepairObject, Repaired},
        rewind::{
            EditedObject, IrreversibleChange, KeptObject, RewindContainer, RewindFailure,
            RewindReport,
        },
    },
    operator::{
        access_check::{AccessAnswer, AccessQuestion},
        access_key::AccessKeys,
        cluster::{Cluster, LostObject, NodeReport, problems},
        iam::{Iam, NamePage},
        job::Jobs,
        level::Levels,
        members::OneTimeToken,
        replication::{Replication, Replications},
        sets::SetOrder,
        user::Users,
    },
    rpc::chunk_servers::{ChunkFooter, ChunkState, VolumeRef},
};
pub use diagnosis::{
    Advice, DiskStatus, DrainPlan, Explanation, Finding, GoalPlan, GoalRequest, GoalStatus, Health,
    Kind as ProblemKind, NodeStatus, Note, Problem, RebalancePlan, RecoveryReport, RepairStatus,
    ReplicaStatus, SearchStatus, StopVerdict, Survey, Topic, Verdict, WaitingStatus, Warning,
    WorkerHealth, advice,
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
    WorkerSetting, iam,
};
pub use transport::SealingKey;
