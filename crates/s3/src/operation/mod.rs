//! The table of operations, with their policy actions and body size limits.

mod setting;

pub use setting::BucketSetting;

use model::Action;

const KIB: u64 = 1 << 10;
const MIB: u64 = 1 << 20;
const GIB: u64 = 1 << 30;

macro_rules! operations {
    ($($operation:ident: $action:ident $(| $of_version:ident)?;)+) => {
        /// An operation of S3.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Operation {
            $($operation,)+
            GetSetting(BucketSetting),
            PutSetting(BucketSetting),
            DeleteSetting(BucketSetting),
        }

        impl Operation {
            fn names(self, with_version: bool) -> setting::OperationNames {
                match self {
                    $(
                        $(Self::$operation if with_version => {
                            (stringify!($operation), Action::$of_version)
                        })?
                        Self::$operation => {
                            (stringify!($operation), Action::$action)
                        }
                    )+
                    Self::GetSetting(setting) => setting.row().get,
                    Self::PutSetting(setting) => setting.row().put,
                    Self::DeleteSetting(setting) => setting.row().delete,
                }
            }
        }
    };
}

operations! {
    ListBuckets: ListAllMyBuckets;
    CreateBucket: CreateBucket;
    DeleteBucket: DeleteBucket;
    HeadBucket: ListBucket;
    ListObjects: ListBucket;
    ListObjectsV2: ListBucket;
    ListObjectVersions: ListBucketVersions;
    ListMultipartUploads: ListBucketMultipartUploads;
    GetObject: GetObject | GetObjectVersion;
    HeadObject: GetObject | GetObjectVersion;
    GetObjectAttributes: GetObjectAttributes | GetObjectVersionAttributes;
    PutObject: PutObject;
    PostObject: PutObject;
    CopyObject: PutObject;
    RenameObject: PutObject;
    DeleteObject: DeleteObject | DeleteObjectVersion;
    DeleteObjects: DeleteObject | DeleteObjectVersion;
    CreateMultipartUpload: PutObject;
    UploadPart: PutObject;
    UploadPartCopy: PutObject;
    CompleteMultipartUpload: PutObject;
    AbortMultipartUpload: AbortMultipartUpload;
    ListParts: ListMultipartUploadParts;
    GetObjectAcl: GetObjectAcl | GetObjectVersionAcl;
    PutObjectAcl: PutObjectAcl | PutObjectVersionAcl;
    GetObjectTagging: GetObjectTagging | GetObjectVersionTagging;
    PutObjectTagging: PutObjectTagging | PutObjectVersionTagging;
    DeleteObjectTagging: DeleteObjectTagging | DeleteObjectVersionTagging;
    GetObjectRetention: GetObjectRetention;
    PutObjectRetention: PutObjectRetention;
    GetObjectLegalHold: GetObjectLegalHold;
    PutObjectLegalHold: PutObjectLegalHold;
    RestoreObject: RestoreObject;
    // Cairn's API for mirrors and imports.
    Replica: ReplicateObject;
    // A browser's OPTIONS. It needs no permission, so its action is never checked.
    Preflight: GetBucketCORS;
}

impl Operation {
    /// The operation's name at AWS, like `GetBucketCors`.
    pub fn name(self) -> &'static str {
        self.names(false).0
    }

    /// The policy action that the operation needs, like `s3:GetObject`. Some operations need another action if a
    /// version is specified.
    pub fn action(self, with_version: bool) -> Action {
        self.names(with_version).1
    }

    /// The longest body, in bytes after decoding.
    pub fn max_body_bytes(self) -> u64 {
        match self {
            Self::PutObject | Self::PostObject | Self::UploadPart => 5 * GIB,
            // A mirror sends a version in one request, and native uploads have no size limit.
            Self::Replica => u64::MAX,
            // XML escapes can make each of a thousand keys six times as long.
            Self::CompleteMultipartUpload | Self::DeleteObjects => 8 * MIB,
            Self::PutSetting(BucketSetting::Lifecycle) => 2 * MIB,
            Self::PutSetting(BucketSetting::Policy) => 20 * KIB,
            Self::PutSetting(BucketSetting::Cors) => 64 * KIB,
            _ => 256 * KIB,
        }
    }

    /// The most XML elements in its body.
    pub fn max_body_elements(self) -> usize {
        match self {
            // Each of 10,000 parts has a number, an ETag and checksums.
            Self::CompleteMultipartUpload => 100_000,
            // Each of a thousand rules has a filter with tags, and transitions.
            Self::PutSetting(_) => 100_000,
            // Each of a thousand keys has a version and conditions.
            _ => 10_000,
        }
    }

    /// Whether the body must come with `Content-MD5` or another checksum.
    ///
    /// AWS's SDKs send one with most bucket settings, but other clients omit it for policies, ACLs and websites. So it
    /// is required only where a damaged body can delete or lock objects.
    pub fn needs_checksum(self) -> bool {
        matches!(
            self,
            Self::DeleteObjects
                | Self::PutObjectRetention
                | Self::PutObjectLegalHold
                | Self::PutSetting(BucketSetting::Lifecycle | BucketSetting::ObjectLock)
        )
    }
}
