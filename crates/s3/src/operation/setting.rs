//! The table of bucket settings, with the query parameter, operations and policy actions of each.

/// The name of an operation, and its policy action.
pub(super) type OperationNames = (&'static str, &'static str);

/// The operations on one setting.
pub(super) struct SettingRow {
    pub parameter: &'static str,
    pub get: OperationNames,
    pub put: OperationNames,
    pub delete: OperationNames,
}

macro_rules! settings {
    ($($setting:ident: $parameter:literal, $name:literal, $action:literal;)+) => {
        /// A setting of a bucket. Cairn does not implement `Accelerate` and the later variants, so they always have
        /// AWS's default.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum BucketSetting { $($setting,)+ }

        impl BucketSetting {
            /// Every setting.
            pub const ALL: &[Self] = &[$(Self::$setting,)+];

            fn regular_row(self) -> SettingRow {
                match self {
                    $(Self::$setting => SettingRow {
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
    Replication: "replication", "BucketReplication", "ReplicationConfiguration";
    Accelerate: "accelerate", "BucketAccelerateConfiguration", "AccelerateConfiguration";
    Logging: "logging", "BucketLogging", "BucketLogging";
    RequestPayment: "requestPayment", "BucketRequestPayment", "BucketRequestPayment";
    Analytics: "analytics", "BucketAnalyticsConfiguration", "AnalyticsConfiguration";
    Inventory: "inventory", "BucketInventoryConfiguration", "InventoryConfiguration";
    Metrics: "metrics", "BucketMetricsConfiguration", "MetricsConfiguration";
    IntelligentTiering: "intelligent-tiering", "BucketIntelligentTieringConfiguration",
        "IntelligentTieringConfiguration";
    Abac: "abac", "BucketAbac", "BucketAbac";
}

impl BucketSetting {
    /// The setting's query parameter.
    pub fn parameter(self) -> &'static str {
        self.regular_row().parameter
    }

    /// Whether S3 has a PUT for the setting.
    pub fn has_put(self) -> bool {
        !matches!(self, Self::PolicyStatus | Self::Location)
    }

    /// Whether S3 has a DELETE for the setting.
    pub fn has_delete(self) -> bool {
        use BucketSetting::*;
        self.has_put()
            && !matches!(self, Acl | Notifications | Versioning | ObjectLock)
            && !matches!(self, Accelerate | Logging | RequestPayment | Abac)
    }

    pub(super) fn row(self) -> SettingRow {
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
