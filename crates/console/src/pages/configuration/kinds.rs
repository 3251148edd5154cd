//! The configurations that the console edits, and their forms.

use super::{
    form::{Field, Input, RuleForm},
    tree,
};
use crate::{
    bucket::{Scope, UserBucket},
    failure::{ConsoleError, Result},
};
use model::Action;
use s3::{
    notification::ARN,
    operation::{BucketSetting, Operation},
    xml::XmlElement,
};

/// One kind of bucket configuration.
pub struct ConfigKind {
    /// The name in URLs and forms.
    pub name: &'static str,
    pub heading: &'static str,
    pub setting: BucketSetting,
    pub introduction: &'static str,
    /// The placeholder of an empty document.
    pub example: &'static str,
    pub form: Option<&'static RuleForm>,
}

/// In the order of the settings page.
pub static ALL: [&ConfigKind; 6] = [&LIFECYCLE, &CORS, &NOTIFICATIONS, &ENCRYPTION, &LOCK, &POLICY];

impl ConfigKind {
    /// Finds a kind by its name in a request.
    pub fn named(name: &str) -> Result<&'static Self> {
        let found = ALL.into_iter().find(|kind| kind.name == name);
        found.ok_or_else(|| ConsoleError::invalid("the request names no valid setting"))
    }

    pub fn get_action(&self) -> Action {
        Operation::GetSetting(self.setting).action(false)
    }

    pub fn put_action(&self) -> Action {
        Operation::PutSetting(self.setting).action(false)
    }

    pub fn delete_action(&self) -> Action {
        Operation::DeleteSetting(self.setting).action(false)
    }

    /// Whether the user may both read and set the configuration.
    pub fn is_editable(&self, bucket: &UserBucket<'_>) -> bool {
        bucket.may(self.get_action(), Scope::Bucket) && bucket.may(self.put_action(), Scope::Bucket)
    }
}

pub static POLICY: ConfigKind = ConfigKind {
    name: "policy",
    heading: "Bucket policy",
    setting: BucketSetting::Policy,
    introduction: "The policy allows or denies requests to this bucket.",
    example: r#"{"Version": "2012-10-17", "Statement": […]}"#,
    form: None,
};

/// Only a button of the settings page changes it.
pub static PUBLIC_ACCESS: ConfigKind = ConfigKind {
    name: "public-acls",
    heading: "Public ACLs",
    setting: BucketSetting::PublicAccess,
    introduction: "",
    example: "",
    form: None,
};

pub static LIFECYCLE: ConfigKind = ConfigKind {
    name: "lifecycle",
    heading: "Lifecycle rules",
    setting: BucketSetting::Lifecycle,
    introduction: "Rules delete objects by age, including existing ones. You see what they would \
        delete before they are saved.",
    example: r#"{"Rules": [{"Status": "Enabled", "Filter": {"Prefix": "logs/"}, "Expiration": {"Days": 30}}]}"#,
    form: Some(&LIFECYCLE_FORM),
};

static LIFECYCLE_FORM: RuleForm = RuleForm {
    root: "LifecycleConfiguration",
    rule: "Rule",
    is_list: true,
    fields: &[
        Field { path: "ID", label: "Rule name", placeholder: "optional", input: Input::Text },
        Field {
            path: "Filter/Prefix",
            label: "Prefix",
            placeholder: "all objects",
            input: Input::Text,
        },
        Field {
            path: "Expiration/Days",
            label: "Days until an object is deleted",
            placeholder: "never",
            input: Input::Number,
        },
        Field {
            path: "NoncurrentVersionExpiration/NoncurrentDays",
            label: "Days until an old version is deleted",
            placeholder: "",
            input: Input::Number,
        },
        Field {
            path: "NoncurrentVersionExpiration/NewerNoncurrentVersions",
            label: "Old versions to keep of each object",
            placeholder: "",
            input: Input::Number,
        },
        Field {
            path: "AbortIncompleteMultipartUpload/DaysAfterInitiation",
            label: "Days until an incomplete upload is deleted",
            placeholder: "never",
            input: Input::Number,
        },
        Field {
            path: "Expiration/ExpiredObjectDeleteMarker",
            label: "Delete markers",
            placeholder: "",
            input: Input::Checkboxes(&[("true", "remove those that hide no version")]),
        },
        Field {
            path: "Status",
            label: "Status",
            placeholder: "",
            input: Input::Select(&[("Enabled", "enabled"), ("Disabled", "disabled")]),
        },
    ],
    to_fields: lifecycle_fields,
    to_rule: lifecycle_rule,
};

fn lifecycle_fields(rule: &mut XmlElement) {
    rule.children.retain(|child| child.name != "Filter" || !child.children.is_empty());
    if let Some(prefix) = tree::take(rule, "Prefix") {
        tree::insert(rule, "Filter/Prefix", &prefix.text);
    }
}

fn lifecycle_rule(values: &mut XmlElement) {
    tree::child_or_new(values, "Filter");
}

static CORS: ConfigKind = ConfigKind {
    name: "cors",
    heading: "CORS rules",
    setting: BucketSetting::Cors,
    introduction: "Rules let web pages of other sites send requests to this bucket. They grant no \
        rights. The first rule that matches is used.",
    example: r#"{"CORSRules": [{"AllowedOrigins": ["https://app.example"], "AllowedMethods": ["GET"]}]}"#,
    form: Some(&CORS_FORM),
};

static CORS_FORM: RuleForm = RuleForm {
    root: "CORSConfiguration",
    rule: "CORSRule",
    is_list: true,
    fields: &[
        Field { path: "ID", label: "Rule name", placeholder: "optional", input: Input::Text },
        Field {
            path: "AllowedOrigin",
            label: "Origins",
            placeholder: "https://a.example, https://b.example",
            input: Input::Words,
        },
        Field {
            path: "AllowedMethod",
            label: "Methods",
            placeholder: "",
            input: Input::Checkboxes(&[
                ("GET", "GET"),
                ("HEAD", "HEAD"),
                ("PUT", "PUT"),
                ("POST", "POST"),
                ("DELETE", "DELETE"),
            ]),
        },
        Field {
            path: "AllowedHeader",
            label: "Request headers to allow",
            placeholder: "none; * allows all",
            input: Input::Words,
        },
        Field {
            path: "ExposeHeader",
            label: "Response headers to expose",
            placeholder: "such as ETag",
            input: Input::Words,
        },
        Field {
            path: "MaxAgeSeconds",
            label: "Seconds to cache a preflight",
            placeholder: "",
            input: Input::Number,
        },
    ],
    to_fields: |_| {},
    to_rule: |_| {},
};

static NOTIFICATIONS: ConfigKind = ConfigKind {
    name: "notifications",
    heading: "Notifications",
    setting: BucketSetting::Notifications,
    introduction: "Rules send this bucket's changes to webhooks. Each webhook must accept a test \
        event when you save.",
    example: r#"{"QueueConfigurations": [{"QueueArn": "arn:cairn:sqs:::NAME", "Events": ["s3:ObjectCreated:*"]}]}"#,
    form: Some(&NOTIFICATIONS_FORM),
};

static NOTIFICATIONS_FORM: RuleForm = RuleForm {
    root: "NotificationConfiguration",
    rule: "QueueConfiguration",
    is_list: true,
    fields: &[
        Field { path: "Id", label: "Rule name", placeholder: "optional", input: Input::Text },
        Field { path: "Webhook", label: "Webhook", placeholder: "", input: Input::Webhook },
        Field {
            path: "Event",
            label: "Events",
            placeholder: "",
            input: Input::Checkboxes(&[
                ("s3:ObjectCreated:*", "created"),
                ("s3:ObjectRemoved:*", "deleted"),
                ("s3:LifecycleExpiration:*", "expired"),
            ]),
        },
        Field {
            path: "Key/prefix",
            label: "Prefix, URL-encoded",
            placeholder: "all objects",
            input: Input::Text,
        },
        Field {
            path: "Key/suffix",
            label: "Suffix, URL-encoded",
            placeholder: "such as .jpg",
            input: Input::Text,
        },
    ],
    to_fields: notification_fields,
    to_rule: notification_rule,
};

fn notification_fields(rule: &mut XmlElement) {
    if let Some(queue) = tree::take(rule, "Queue") {
        tree::insert(rule, "Webhook", queue.text.strip_prefix(ARN).unwrap_or_default());
    }
    let filter = tree::take(rule, "Filter").unwrap_or_default();
    let names = tree::texts(&filter, "S3Key/FilterRule/Name");
    let values = tree::texts(&filter, "S3Key/FilterRule/Value");
    for (name, value) in names.into_iter().zip(values) {
        tree::insert(rule, &format!("Key/{name}"), value);
    }
}

fn notification_rule(values: &mut XmlElement) {
    if let Some(webhook) = tree::take(values, "Webhook") {
        tree::insert(values, "Queue", &format!("{ARN}{}", webhook.text));
    }
    for affix in tree::take(values, "Key").unwrap_or_default().children {
        let mut condition = tree::element("FilterRule");
        tree::insert(&mut condition, "Name", &affix.name);
        tree::insert(&mut condition, "Value", &affix.text);
        let filter = tree::child_or_new(values, "Filter");
        tree::child_or_new(filter, "S3Key").children.push(condition);
    }
}

static ENCRYPTION: ConfigKind = ConfigKind {
    name: "encryption",
    heading: "Encryption",
    setting: BucketSetting::Encryption,
    introduction: "The setting applies to new objects. Existing objects stay as they are.",
    example: r#"{"Rules": [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}]}"#,
    form: Some(&ENCRYPTION_FORM),
};

static ENCRYPTION_FORM: RuleForm = RuleForm {
    root: "ServerSideEncryptionConfiguration",
    rule: "Rule",
    is_list: false,
    fields: &[
        Field {
            path: "ApplyServerSideEncryptionByDefault/SSEAlgorithm",
            label: "Encrypt new objects",
            placeholder: "",
            input: Input::Select(&[
                ("", "only if the client asks"),
                ("AES256", "with the cluster's key (SSE-S3)"),
                ("aws:kms", "with a KMS key (SSE-KMS)"),
            ]),
        },
        Field {
            path: "ApplyServerSideEncryptionByDefault/KMSMasterKeyID",
            label: "Name of the KMS key",
            placeholder: "only for SSE-KMS",
            input: Input::Text,
        },
        Field {
            path: "BucketKeyEnabled",
            label: "S3 Bucket Key",
            placeholder: "",
            input: Input::Select(&[("", "not set"), ("true", "on"), ("false", "off")]),
        },
        Field {
            path: "BlockedEncryptionTypes/EncryptionType",
            label: "Keys that clients supply (SSE-C)",
            placeholder: "",
            input: Input::Select(&[
                ("", "allowed by default"),
                ("NONE", "allowed"),
                ("SSE-C", "rejected"),
            ]),
        },
    ],
    to_fields: |_| {},
    to_rule: |_| {},
};

static LOCK: ConfigKind = ConfigKind {
    name: "lock",
    heading: "Object lock",
    setting: BucketSetting::ObjectLock,
    introduction: "A locked version cannot be deleted. Saving turns object lock on for good. The \
        bucket must keep versions.",
    example: r#"{"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 30}}}"#,
    form: Some(&LOCK_FORM),
};

static LOCK_FORM: RuleForm = RuleForm {
    root: "ObjectLockConfiguration",
    rule: "Rule",
    is_list: false,
    fields: &[
        Field {
            path: "DefaultRetention/Mode",
            label: "Lock new versions",
            placeholder: "",
            input: Input::Select(&[
                ("", "only if the client asks"),
                ("GOVERNANCE", "governance: an admin can unlock"),
                ("COMPLIANCE", "compliance: nobody can unlock"),
            ]),
        },
        Field {
            path: "DefaultRetention/Days",
            label: "Retention in days",
            placeholder: "",
            input: Input::Number,
        },
        Field {
            path: "DefaultRetention/Years",
            label: "Or in years",
            placeholder: "",
            input: Input::Number,
        },
    ],
    to_fields: |_| {},
    to_rule: |_| {},
};
