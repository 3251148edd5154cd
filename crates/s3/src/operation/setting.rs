//! The table of the settings of a bucket.

/// The name of an operation, and the action that policies know it by.
pub(super) type Names = (&'static str, &'static str);

/// The operations on one setting.
pub(super) struct Row {
    pub parameter: &'static str,
    pub get: Names,
    pub put: Names,
    pub delete: Names,
}

macro_rules! settings {
    ($($setting:ident: $parameter:literal, $name:literal, $action:literal;)+) => {
        /// A setting of a bucket. Those from `Accelerate` on always have AWS's default.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        #[allow(missing_docs, reason = "the names are those of S3's settings")]
        pub enum Setting { $($setting,)+ }

        impl Setting {
            /// Every setting.
            pub const ALL: &[Self] = &[$(Self::$setting,)+];

            fn regular_row(self) -> Row {
                match self {
                    $(Self::$setting => Row {
                        parameter: $parameter,
                        get: (concat!("Get", $name), concat!("s3:Get", $action)),
                        put: (concat!("Put", $name), concat!("s3:Put", $action)),
                        delete: (concat!("Delete", $name), concat!("s3:Put", $action)),
                    },)+
                }
            }
        }
    };
}

settings! {
    Acl: "acl", "BucketAcl", "BucketAcl";
    Policy: "policy", "BucketPolicy", "BucketPolicy";
    PolicyStatus: "policyStatus", "BucketPolicyStatus", "BucketPolicyStatus";
    PublicAccess: "publicAccessBlock", "PublicAccessBlock", "BucketPublicAccessBlock";
    Ownership: "ownershipControls", "BucketOwnershipControls", "BucketOwnershipControls";
    Cors: "cors", "BucketCors", "BucketCORS";
    Lifecycle: "lifecycle", "BucketLifecycleConfiguration", "LifecycleConfiguration";
    Website: "website", "BucketWebsite", "BucketWebsite";
    Notifications: "notification", "BucketNotificationConfiguration", "BucketNotification";
    Encryption: "encryption", "BucketEncryption", "EncryptionConfiguration";
    Tags: "tagging", "BucketTagging", "BucketTagging";
    Versioning: "versioning", "BucketVersioning", "BucketVersioning";
    ObjectLock: "object-lock", "ObjectLockConfiguration", "BucketObjectLockConfiguration";
    Location: "location", "BucketLocation", "BucketLocation";
    Accelerate: "accelerate", "BucketAccelerateConfiguration", "AccelerateConfiguration";
    Logging: "logging", "BucketLogging", "BucketLogging";
    RequestPayment: "requestPayment", "BucketRequestPayment", "BucketRequestPayment";
    Replication: "replication", "BucketReplication", "ReplicationConfiguration";
    Analytics: "analytics", "BucketAnalyticsConfiguration", "AnalyticsConfiguration";
    Inventory: "inventory", "BucketInventoryConfiguration", "InventoryConfiguration";
    Metrics: "metrics", "BucketMetricsConfiguration", "MetricsConfiguration";
    IntelligentTiering: "intelligent-tiering", "BucketIntelligentTieringConfiguration",
        "IntelligentTieringConfiguration";
    Abac: "abac", "BucketAbac", "BucketAbac";
}

impl Setting {
    /// The parameter that names it in a URL.
    pub fn parameter(self) -> &'static str {
        self.regular_row().parameter
    }

    /// Whether S3 has a PUT for it.
    pub fn has_put(self) -> bool {
        !matches!(self, Self::PolicyStatus | Self::Location)
    }

    /// Whether S3 has a DELETE for it.
    pub fn has_delete(self) -> bool {
        use Setting::*;
        self.has_put()
            && !matches!(self, Acl | Notifications | Versioning | ObjectLock)
            && !matches!(self, Accelerate | Logging | RequestPayment | Abac)
    }

    pub(super) fn row(self) -> Row {
        let mut row = self.regular_row();
        match self {
            Self::Policy => row.delete.1 = "s3:DeleteBucketPolicy",
            Self::Website => row.delete.1 = "s3:DeleteBucketWebsite",
            Self::Lifecycle => row.delete.0 = "DeleteBucketLifecycle",
            _ => {}
        }
        row
    }
}
