//! The feature levels of this release and the previous one. A partition uses a format only once an operator has upgraded
//! it to that feature level, so the previous release can read everything until then.
//!
//! Each release adds at most one level. The rules of lower levels are in `state`, which replays old log entries.

/// The highest feature level that this build knows.
pub const HIGHEST: u32 = 15;

/// The lowest feature level at which a partition serves: that of the previous release. An older store is converted first.
pub const FLOOR: u32 = 14;

/// The feature level from which daemons refuse callers without TLS, and the key that older daemons sent in plaintext.
pub const TLS_ONLY: u32 = 15;

/// The feature level of the first release whose metadata nodes prove their public key to the holder of an access key.
pub const KEY_PROOFS: u32 = 15;

/// The feature level from which a volume on a hard disk has a journal, which the previous release would not replay.
pub const CHUNK_JOURNAL: u32 = 15;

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

/// The feature level from which the commit of a version can delete another object, which makes a rename atomic.
pub const RENAMES: u32 = 15;

/// The feature level from which a user or an IAM role can be a viewer.
pub const VIEWERS: u32 = 15;

/// The feature level from which an access key can be made for the admin API.
pub const ADMIN_KEYS: u32 = 15;

/// The feature level from which data is compressed.
pub const COMPRESSION: u32 = 15;
