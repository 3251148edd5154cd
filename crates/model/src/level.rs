//! The feature level that each feature needs. A partition uses a format only once an operator has upgraded it to that
//! feature level, so older releases can read everything until then.
//!
//! Release 0.1 has feature level 1, 0.2 has 11, 0.3 has 12, 0.4 has 13 and 0.5 has 14. Each release adds at most one.
//! The levels 2 to 10 remain because an operator can upgrade to any of them, with `Cluster::raise`.

/// The highest feature level that this build knows.
pub const HIGHEST: u32 = 15;

/// The lowest feature level at which a partition serves: that of the previous release. An older store is converted first.
pub const FLOOR: u32 = 14;

/// The feature level from which the metadata nodes apply the versioning rules, and write records of format 2.
pub const VERSIONS: u32 = 2;

/// The feature level from which containers can keep only their newest versions.
pub const KEEP_NEWEST: u32 = 3;

/// The feature level of object lock.
pub const LOCKS: u32 = 4;

/// The feature level of access keys, bucket name reservations, and creation times in container listings.
pub const ACCESS_KEYS: u32 = 5;

/// The feature level of multipart uploads, and of owners, grants and encryption.
pub const UPLOADS: u32 = 6;

/// The feature level of bucket configurations.
pub const BUCKET_CONFIGS: u32 = 7;

/// The feature level of events and jobs.
pub const EVENTS: u32 = 8;

/// The feature level of inline data and packs.
pub const SMALL_OBJECTS: u32 = 9;

/// The feature level of workers' progress and settings, and of volume status.
pub const MAINTENANCE: u32 = 10;

/// The feature level of membership changes, single-use tokens and restores.
pub const MEMBERS: u32 = 11;

/// The feature level from which the metadata nodes enforce the quotas in properties, and record who restricted an
/// access key.
pub const QUOTAS: u32 = 12;

/// The feature level from which `touch_object` and `touch_container` queue events.
pub const TOUCHES: u32 = 12;

/// The feature level from which a rejected request is recorded as a reason code, without its message.
pub const REASON_CODES: u32 = 12;

/// The feature level from which the secret of an access key can be replaced.
pub const KEY_ROTATION: u32 = 12;

/// The feature level from which large partitions take and send incremental snapshots.
pub const INCREMENTAL_SNAPSHOTS: u32 = 12;

/// The feature level of re-encoding, redundancy goals and lifecycle transitions.
pub const REENCODING: u32 = 12;

/// The feature level of identities and sessions, and of bucket policies that bind every API.
pub const IAM: u32 = 12;

/// The feature level of authenticated encryption and KMS keys.
pub const AUTHENTICATED_ENCRYPTION: u32 = 12;

/// The feature level of replication, replicas and the aliases of imported versions.
pub const REPLICATION: u32 = 12;

/// The feature level from which no conversion lowers the redundancy of a locked version, and of the minimum parity.
pub const KEPT_REDUNDANCY: u32 = 13;

/// The feature level from which a version records when its data was last changed.
pub const DATA_TIMES: u32 = 13;

/// The feature level of the condition keys that release 0.3 cannot parse, and of tokens that carry a TLS version.
pub const CONDITION_KEYS: u32 = 13;

/// The feature level of the first release whose metadata nodes log `cairn recovery claim`. They do so at any level.
pub const RECOVERY_CLAIMS: u32 = 13;

/// The feature level from which a KMS key that Vault has never filled can be deleted.
pub const UNUSED_KMS_KEYS: u32 = 13;

/// The feature level from which users are indexed regardless of case, and names of identities are listed by page.
pub const USER_INDEX: u32 = 13;

/// The feature level from which an account's identities and access keys have a limit in bytes.
pub const IAM_STORAGE_LIMIT: u32 = 13;

/// The feature level from which dates follow the leader's clock while log time is ahead of it.
pub const DATES: u32 = 13;

/// The feature level from which a log entry can have a log time after which its command is rejected.
pub const EXPIRING_ENTRIES: u32 = 13;

/// The feature level of the first release whose metadata nodes know pre-votes, and take over leadership on request.
pub const HANDOVERS: u32 = 13;

/// Proofs wake sleeping disks.
pub const DISK_SLEEP: u32 = 13;

/// The feature level from which a condition also matches the ETag that S3 shows for a version without an MD5.
pub const SUBSTITUTE_ETAGS: u32 = 13;

/// The feature level from which users and accounts can be suspended.
pub const SUSPENSIONS: u32 = 13;

/// The feature level from which access keys can expire, and the IDs of deleted keys stay reserved.
pub const KEY_EXPIRY: u32 = 13;

/// The feature level from which the last use of an access key is recorded.
pub const KEY_USE: u32 = 13;

/// The feature level from which a container that any API creates holds its S3 bucket name.
pub const BUCKET_NAMES: u32 = 13;

/// The feature level of the first release whose metadata nodes answer `cairn iam check`. They do so at any level.
pub const ACCESS_CHECKS: u32 = 13;

/// The feature level of the first release whose metadata nodes answer `cairn usage`. They do so at any level.
pub const USAGE: u32 = 13;

/// The feature level of the first release whose gateways mark their calls, so that they differ from an application's.
pub const MARKED_GATEWAYS: u32 = 13;

/// The feature level of the first release whose metadata nodes count and trace requests. They do so at any level.
pub const ACTIVITY: u32 = 13;

/// The feature level from which lost data comes back from another site, and comparisons can read data.
pub const HEALING: u32 = 13;

/// The feature level of settings for the workers that run in gateways: lifecycle, notifications and replication.
pub const GATEWAY_WORKERS: u32 = 13;

/// The feature level from which a container records the times for which permanent deletions have removed its history.
pub const LOST_HISTORY: u32 = 13;

/// The feature level from which versions and delete markers record their writer.
pub const WRITERS: u32 = 13;

/// The feature level of stored remotes, account mirrors and fences, and from which a replica follows its source's settings.
pub const SITES: u32 = 13;

/// The feature level from which a cluster can have several replica sets, and move partitions between them.
pub const SETS: u32 = 13;

/// The feature level from which the directory records the volumes that know of starts which it has forgotten.
pub const NEWER_VOLUMES: u32 = 14;

/// The feature level from which a volume takes the place that a restore has kept for its number.
pub const PLACEHOLDERS: u32 = 14;

/// The feature level from which a partition records what clients delete during a recovery.
pub const RECOVERY_DELETIONS: u32 = 14;

/// The feature level of the first release whose gateways continue an S3 listing within a folder of deleted names.
pub const SHORT_PAGES: u32 = 14;

/// The feature level from which a gateway tells the metadata nodes that a proxy hides its client's address.
pub const HIDDEN_ADDRESSES: u32 = 14;

/// The feature level from which a downtime before a version was created never delays its retention or its expiry.
pub const SEPARATE_DOWNTIMES: u32 = 14;

/// The feature level from which a recovery records which of its steps remain, and drops lost versions.
pub const RECOVERY_STEPS: u32 = 14;

/// The feature level from which the directory knows which accounts have a quota, if there are several replica sets.
pub const QUOTA_MARKS: u32 = 14;

/// The feature level from which only the source changes a mirrored account, and the other site keeps its restrictions
/// apart.
pub const ONE_WRITER: u32 = 14;

/// The feature level from which the queue of a replication records the lowest changed version of each name.
pub const CHANGED_VERSIONS: u32 = 14;

/// The feature level from which an access key logs in to the native API.
pub const KEY_LOGINS: u32 = 14;

/// The feature level from which daemons refuse callers without TLS, and the key that older daemons sent in plaintext.
pub const TLS_ONLY: u32 = 15;

/// The feature level of the first release whose metadata nodes prove their public key to the holder of an access key.
pub const KEY_PROOFS: u32 = 15;

/// The feature level from which credentials files have fields in place of comments.
pub const CREDENTIAL_FIELDS: u32 = 15;

/// The feature level from which a revision records when it was current, and a version its earlier tags, ACL and metadata.
pub const TIMELINES: u32 = 15;

/// The feature level from which the directory records whether an operator has chosen the default policy.
pub const CHOSEN_DEFAULT: u32 = 15;

/// The feature level from which no store has the setting by which bucket policies bound S3 alone.
pub const BOUND_POLICIES: u32 = 15;

/// The feature level from which a bucket keeps its events until its webhook accepts them, or is dead.
pub const EVENT_BACKLOG: u32 = 15;

/// The feature level from which a version at a mirror's source shows that its ACL has lost a grant.
pub const REVOKED_GRANTS: u32 = 15;

/// The feature level from which a new container blocks public ACLs.
pub const DEFAULT_BLOCKS: u32 = 15;

/// The feature level from which a console login and a share link can be ended singly, a revocation of sessions ends a
/// user's logins, and single-use tokens end with an operator's credentials.
pub const ENDED_LOGINS: u32 = 15;
