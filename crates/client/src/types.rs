//! The data types and limits that appear in results, errors and less common options.

pub use crate::{
    counters::Counters,
    error::VolumeFailure,
    read::{
        damage::{Damage, DamageKind, Damages},
        file::{ParentDirectory, UnfinishedFile},
        sparse::SparseFile,
    },
    timings::{Stages, Timings},
};
pub use cipher::DataKey;
pub use model::{
    AccountUsage, Assembly, AuthoredEntry, Authorship, BlobId, Body, BucketUsage, ChunkName,
    ContainerId, ContentId, DocumentKind, Documents, Encryption, ErrorCause, Extent, Frozen, Grant,
    Grantee, Hash, KeyHolder, KmsKeyRef, MAX_CONDITIONS, MAX_DOCUMENT_BYTES, MAX_GRANTS, MAX_PARTS,
    Metachunk, Method, Notes, PartsPage, Permission, Precondition, Protection, QuotaExcess,
    QuotaScope, QuotaUnit, Revision, Rules, Sealed, Sizes, Subject, UploadsPage, VersionEdit,
    VersionId, WriteId, Writer, WriterKind,
};
pub use transport::{BoxIo, Connect, PublicKey, SecretError, TcpConnector};
