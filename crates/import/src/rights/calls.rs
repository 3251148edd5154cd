//! The calls that are compared, with the actions that each store checks.

use super::policy::NEW_ACTIONS;
use std::sync::LazyLock;

/// What a call is about.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    Account,
    Bucket,
    Object,
    Version,
}

/// Determines the condition keys that a call has values for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Plain,
    Creation,
    Listing,
    /// Both stores look up the object's tags.
    Read,
    /// Only Cairn does.
    Inspection,
    NewTags,
    NewRetention,
    NewHold,
    Upload,
    TaggedUpload,
    RetainedUpload,
    HeldUpload,
    Copy,
    BulkDeletion,
}

/// One check of MinIO.
#[derive(Clone, Copy)]
pub enum Need {
    Allowed(&'static str),
    Either(&'static str, &'static str),
    NotDenied(&'static str),
    OnBucket(&'static str),
    /// MinIO lacks the call.
    Impossible,
}

pub struct Call {
    /// The name in reports.
    pub name: String,
    pub scope: Scope,
    pub kind: Kind,
    pub at_minio: Vec<Need>,
    pub at_cairn: Vec<&'static str>,
}

const GET: &str = "s3:GetObject";
const PUT: &str = "s3:PutObject";
const GET_VERSION: &str = "s3:GetObjectVersion";
const DELETE_VERSION: &str = "s3:DeleteObjectVersion";
const GET_TAGS: &str = "s3:GetObjectTagging";
const PUT_TAGS: &str = "s3:PutObjectTagging";
const DELETE_TAGS: &str = "s3:DeleteObjectTagging";
const RETAIN: &str = "s3:PutObjectRetention";
const HOLD: &str = "s3:PutObjectLegalHold";
const BYPASS: &str = "s3:BypassGovernanceRetention";
const GET_POLICY: &str = "s3:GetBucketPolicy";
const PUT_POLICY: &str = "s3:PutBucketPolicy";

const BUCKET_ACTIONS: &str = "s3:DeleteBucket s3:GetBucketLocation s3:GetBucketPolicy s3:PutBucketPolicy \
    s3:DeleteBucketPolicy s3:GetBucketPolicyStatus s3:GetLifecycleConfiguration s3:PutLifecycleConfiguration \
    s3:GetBucketNotification s3:PutBucketNotification s3:GetBucketObjectLockConfiguration \
    s3:PutBucketObjectLockConfiguration s3:GetBucketTagging s3:PutBucketTagging \
    s3:GetEncryptionConfiguration s3:PutEncryptionConfiguration s3:GetBucketVersioning \
    s3:PutBucketVersioning s3:GetReplicationConfiguration s3:PutReplicationConfiguration";

/// The actions that both stores check for the call of that name.
const COMMON: [(Scope, Kind, &str); 11] = [
    (Scope::Account, Kind::Plain, "s3:ListAllMyBuckets"),
    (Scope::Bucket, Kind::Creation, "s3:CreateBucket"),
    (Scope::Bucket, Kind::Plain, BUCKET_ACTIONS),
    (Scope::Bucket, Kind::Listing, "s3:ListBucket s3:ListBucketMultipartUploads"),
    (Scope::Object, Kind::Read, "s3:GetObject s3:GetObjectTagging s3:DeleteObjectTagging"),
    (
        Scope::Object,
        Kind::Inspection,
        "s3:GetObjectRetention s3:GetObjectLegalHold s3:RestoreObject",
    ),
    (
        Scope::Object,
        Kind::Plain,
        "s3:DeleteObject s3:AbortMultipartUpload s3:ListMultipartUploadParts",
    ),
    (Scope::Object, Kind::Upload, PUT),
    (Scope::Object, Kind::NewTags, PUT_TAGS),
    (Scope::Object, Kind::NewRetention, RETAIN),
    (Scope::Object, Kind::NewHold, HOLD),
];

pub static CALLS: LazyLock<Vec<Call>> = LazyLock::new(|| {
    let mut calls = Vec::new();
    for (scope, kind, actions) in COMMON {
        for action in actions.split_whitespace() {
            calls.push(Call::new(scope, kind, action, &[Need::Allowed(action)]));
        }
    }
    for action in NEW_ACTIONS {
        calls.push(Call::new(Scope::Bucket, Kind::Plain, action, &[Need::Impossible]));
    }
    calls.extend(with_other_actions());
    calls.extend(with_several_actions());
    calls
});

const DELETES_VERSION: [Need; 2] =
    [Need::Allowed("s3:DeleteObject"), Need::NotDenied(DELETE_VERSION)];

fn with_other_actions() -> Vec<Call> {
    use {Kind::*, Need::*, Scope::*};
    let list_versions = "s3:ListBucketVersions";
    vec![
        Call::new(Bucket, Listing, list_versions, &[Either(list_versions, "s3:ListBucket")]),
        Call::new(Bucket, Plain, "s3:GetBucketWebsite", &[Allowed(GET_POLICY)]),
        Call::new(Bucket, Plain, "s3:GetBucketAcl", &[Allowed(GET_POLICY)]),
        Call::new(Bucket, Plain, "s3:PutBucketAcl", &[Allowed(PUT_POLICY)]),
        Call::new(Object, Inspection, "s3:GetObjectAcl", &[OnBucket(GET_POLICY)]),
        Call::new(Object, Inspection, "s3:PutObjectAcl", &[OnBucket(PUT_POLICY)]),
        Call::new(Version, Read, GET_VERSION, &[Allowed(GET)]),
        Call::new(Version, Read, "s3:GetObjectVersionTagging", &[Allowed(GET_TAGS)]),
        Call::new(Version, NewTags, "s3:PutObjectVersionTagging", &[Allowed(PUT_TAGS)]),
        Call::new(Version, Read, "s3:DeleteObjectVersionTagging", &[Allowed(DELETE_TAGS)]),
        Call::new(Version, Plain, DELETE_VERSION, &DELETES_VERSION),
        Call::new(Version, BulkDeletion, DELETE_VERSION, &DELETES_VERSION).named("in bulk"),
    ]
}

fn with_several_actions() -> Vec<Call> {
    use {Kind::*, Need::*, Scope::*};
    let upload = |kind, needs: &[Need]| Call::new(Object, kind, PUT, needs);
    let attributes = |scope, action, read| {
        Call::new(scope, Inspection, action, &[Allowed(action), Allowed(read)]).and(read)
    };
    let [delete, not_denied] = DELETES_VERSION;
    let copy = [Allowed(PUT), Allowed(GET)];
    vec![
        attributes(Object, "s3:GetObjectAttributes", GET),
        attributes(Version, "s3:GetObjectVersionAttributes", GET_VERSION),
        upload(TaggedUpload, &[Allowed(PUT)]).and(PUT_TAGS).named("with tags"),
        upload(Upload, &[Allowed(PUT)]).and(GET).named("with If-Match"),
        upload(RetainedUpload, &[Allowed(PUT), Allowed(RETAIN)])
            .and(RETAIN)
            .named("with retention"),
        upload(HeldUpload, &[Allowed(PUT), Allowed(HOLD)]).and(HOLD).named("with a legal hold"),
        upload(Kind::Copy, &copy).and(GET).named("by copying"),
        upload(Kind::Copy, &copy).and(GET).and(GET_TAGS).and(PUT_TAGS).named("by copying tags"),
        Call::new(Version, Plain, BYPASS, &[delete, not_denied, Allowed(BYPASS)])
            .and(DELETE_VERSION)
            .named("to delete"),
        Call::new(Object, NewRetention, BYPASS, &[Either(RETAIN, BYPASS)])
            .and(RETAIN)
            .named("to shorten"),
    ]
}

impl Call {
    fn new(scope: Scope, kind: Kind, action: &'static str, at_minio: &[Need]) -> Self {
        let name = action.to_owned();
        Self { name, scope, kind, at_minio: at_minio.to_vec(), at_cairn: vec![action] }
    }

    /// Adds an action that Cairn checks.
    fn and(mut self, action: &'static str) -> Self {
        self.at_cairn.push(action);
        self
    }

    fn named(self, variant: &str) -> Self {
        Self { name: format!("{} {variant}", self.name), ..self }
    }

    pub fn is_upload(&self) -> bool {
        self.at_cairn[0] == PUT
    }

    /// Whether the value of a condition key can describe this call.
    pub fn has_key(&self, key: &str) -> bool {
        use Kind::*;
        let kind = self.kind;
        match key.strip_prefix("s3:").and_then(|name| name.split('/').next()) {
            None | Some("authtype" | "x-amz-content-sha256") => true,
            Some("locationconstraint") => kind == Creation,
            Some("prefix" | "delimiter" | "max-keys") => kind == Listing,
            Some("versionid") => self.scope == Scope::Version,
            Some("existingobjecttag") => {
                matches!(kind, Read | Inspection | NewTags | NewRetention | NewHold | Kind::Copy)
            }
            Some("requestobjecttag") => matches!(kind, NewTags | TaggedUpload),
            Some("object-lock-legal-hold") => matches!(kind, NewHold | HeldUpload),
            Some("object-lock-mode" | "object-lock-retain-until-date") => {
                matches!(kind, NewRetention | RetainedUpload)
            }
            Some("x-amz-copy-source" | "x-amz-metadata-directive") => kind == Kind::Copy,
            Some(name) => name.starts_with("x-amz-") && self.is_upload(),
        }
    }
}
