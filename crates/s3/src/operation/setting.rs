//! The table of bucket settings, with the query parameter, operations and policy actions of each.

use model::Action;

/// The name of an operation, and its policy action.
pub(super) type OperationNames = (&'static str, Action);

/// The operations on one setting.
pub(super) struct SettingRow {
    pub parameter: &'static str,
    pub get: OperationNames,
    pub put: OperationNames,
    pub delete: OperationNames,
}

macro_rules! settings {
    ($($setting:ident: $parameter:literal, $name:literal, $get:ident, $put:ident;)+) => {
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
                        get: (concat!("Get", $name), Action::$get),
                        put: (concat!("Put", $name), Action::$put),
                        delete: (concat!("Delete", $name), Action::$put),
                    },)+
                }
            }
        }
    };
}

// The policy status and the location cannot be set, so their second action is never used.
settings! {
    Acl: "acl", "BucketAcl", GetBucketAcl, PutBucketAcl;
    Policy: "policy", "BucketPolicy", GetBucketPolicy, PutBucketPolicy;
    PolicyStatus: "policyStatus", "BucketPolicyStatus", GetBucketPolicyStatus, PutBucketPolicy;
    PublicAccess: "publicAccessBlock", "PublicAccessBlock",
        GetBucketPublicAccessBlock, PutBucketPublicAccessBlock;
    Ownership: "ownershipControls", "BucketOwnershipControls",
        GetBucketOwnershipControls, PutBucketOwnershipControls;
    Cors: "cors", "BucketCors", GetBucketCORS, PutBucketCORS;
    Lifecycle: "lifecycle", "BucketLifecycleConfiguration",
        GetLifecycleConfiguration, PutLifecycleConfiguration;
    Website: "website", "BucketWebsite", GetBucketWebsite, PutBucketWebsite;
    Notifications: "notification", "BucketNotificationConfiguration",
        GetBucketNotification, PutBucketNotification;
    Encryption: "encryption", "BucketEncryption",
        GetEncryptionConfiguration, PutEncryptionConfiguration;
    Tags: "tagging", "BucketTagging", GetBucketTagging, PutBucketTagging;
    Versioning: "versioning", "BucketVersioning", GetBucketVersioning, PutBucketVersioning;
    ObjectLock: "object-lock", "ObjectLockConfiguration",
        GetBucketObjectLockConfiguration, PutBucketObjectLockConfiguration;
    Location: "location", "BucketLocation", GetBucketLocation, PutBucketPolicy;
    Replication: "replication", "BucketReplication",
        GetReplicationConfiguration, PutReplicationConfiguration;
    Accelerate: "accelerate", "BucketAccelerateConfiguration",
        GetAccelerateConfiguration, PutAccelerateConfiguration;
    Logging: "logging", "BucketLogging", GetBucketLogging, PutBucketLogging;
    RequestPayment: "requestPayment", "BucketRequestPayment",
        GetBucketRequestPayment, PutBucketRequestPayment;
    Analytics: "analytics", "BucketAnalyticsConfiguration",
        GetAnalyticsConfiguration, PutAnalyticsConfiguration;
    Inventory: "inventory", "BucketInventoryConfiguration",
        GetInventoryConfiguration, PutInventoryConfiguration;
    Metrics: "metrics", "BucketMetricsConfiguration",
        GetMetricsConfiguration, PutMetricsConfiguration;
    IntelligentTiering: "intelligent-tiering", "BucketIntelligentTieringConfiguration",
        GetIntelligentTieringConfiguration, PutIntelligentTieringConfiguration;
    Abac: "abac", "BucketAbac", GetBucketAbac, PutBucketAbac;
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
            Self::Policy => row.delete.1 = Action::DeleteBucketPolicy,
            Self::Website => row.delete.1 = Action::DeleteBucketWebsite,
            Self::Lifecycle => row.delete.0 = "DeleteBucketLifecycle",
            _ => {}
        }
        row
    }
}
