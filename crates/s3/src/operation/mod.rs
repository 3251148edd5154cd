//! The table of operations, with their rights and the bounds of their bodies.

mod setting;

pub use setting::Setting;

const KIB: u64 = 1 << 10;
const MIB: u64 = 1 << 20;
const GIB: u64 = 1 << 30;

macro_rules! operations {
    ($($operation:ident: $action:ident $(| $of_version:ident)?;)+) => {
        /// An operation of S3.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        #[allow(missing_docs, reason = "the names are those of AWS")]
        pub enum Operation {
            $($operation,)+
            GetSetting(Setting),
            PutSetting(Setting),
            DeleteSetting(Setting),
        }

        impl Operation {
            fn names(self, with_version: bool) -> setting::Names {
                match self {
                    $(
                        $(Self::$operation if with_version => {
                            (stringify!($operation), concat!("s3:", stringify!($of_version)))
                        })?
                        Self::$operation => {
                            (stringify!($operation), concat!("s3:", stringify!($action)))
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
    // A browser's OPTIONS. It needs no right, so its action is never asked for.
    Preflight: GetBucketCORS;
}

impl Operation {
    /// Its name at AWS, like `GetBucketCors`.
    pub fn name(self) -> &'static str {
        self.names(false).0
    }

    /// The action that it needs, like `s3:GetObject`. Some differ if a version is named.
    pub fn action(self, with_version: bool) -> &'static str {
        self.names(with_version).1
    }

    /// The longest body, in bytes after decoding.
    pub fn most_bytes(self) -> u64 {
        match self {
            Self::PutObject | Self::PostObject | Self::UploadPart => 5 * GIB,
            Self::CompleteMultipartUpload => 8 * MIB,
            Self::DeleteObjects | Self::PutSetting(Setting::Lifecycle) => 2 * MIB,
            Self::PutSetting(Setting::Policy) => 20 * KIB,
            Self::PutSetting(Setting::Cors) => 64 * KIB,
            _ => 256 * KIB,
        }
    }

    /// Whether the body must come with `Content-MD5` or another checksum.
    ///
    /// AWS's model has SDKs send one with most settings. Other clients leave it out for policies,
    /// access lists and websites, so it is demanded only where a damaged body can delete or lock.
    pub fn needs_checksum(self) -> bool {
        matches!(
            self,
            Self::DeleteObjects
                | Self::PutObjectRetention
                | Self::PutObjectLegalHold
                | Self::PutSetting(Setting::Lifecycle | Setting::ObjectLock)
        )
    }
}
