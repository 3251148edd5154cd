//! The calls that are compared, with the actions that each store checks.

use super::policy::NEW_ACTIONS;
use model::Action;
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
    Allowed(Action),
    Either(Action, Action),
    NotDenied(Action),
    OnBucket(Action),
    /// MinIO lacks the call.
    Impossible,
}

pub struct Call {
    /// The name in reports.
    pub name: String,
    pub scope: Scope,
    pub kind: Kind,
    pub at_minio: Vec<Need>,
    pub at_cairn: Vec<Action>,
}

const BUCKET_ACTIONS: &[Action] = &[
    Action::DeleteBucket,
    Action::GetBucketLocation,
    Action::GetBucketPolicy,
    Action::PutBucketPolicy,
    Action::DeleteBucketPolicy,
    Action::GetBucketPolicyStatus,
    Action::GetLifecycleConfiguration,
    Action::PutLifecycleConfiguration,
    Action::GetBucketNotification,
    Action::PutBucketNotification,
    Action::GetBucketObjectLockConfiguration,
    Action::PutBucketObjectLockConfiguration,
    Action::GetBucketTagging,
    Action::PutBucketTagging,
    Action::GetEncryptionConfiguration,
    Action::PutEncryptionConfiguration,
    Action::GetBucketVersioning,
    Action::PutBucketVersioning,
    Action::GetReplicationConfiguration,
    Action::PutReplicationConfiguration,
];

/// The actions that both stores check for the call of that name.
const COMMON: [(Scope, Kind, &[Action]); 11] = [
    (Scope::Account, Kind::Plain, &[Action::ListAllMyBuckets]),
    (Scope::Bucket, Kind::Creation, &[Action::CreateBucket]),
    (Scope::Bucket, Kind::Plain, BUCKET_ACTIONS),
    (Scope::Bucket, Kind::Listing, &[Action::ListBucket, Action::ListBucketMultipartUploads]),
    (
        Scope::Object,
        Kind::Read,
        &[Action::GetObject, Action::GetObjectTagging, Action::DeleteObjectTagging],
    ),
    (
        Scope::Object,
        Kind::Inspection,
        &[Action::GetObjectRetention, Action::GetObjectLegalHold, Action::RestoreObject],
    ),
    (
        Scope::Object,
        Kind::Plain,
        &[Action::DeleteObject, Action::AbortMultipartUpload, Action::ListMultipartUploadParts],
    ),
    (Scope::Object, Kind::Upload, &[Action::PutObject]),
    (Scope::Object, Kind::NewTags, &[Action::PutObjectTagging]),
    (Scope::Object, Kind::NewRetention, &[Action::PutObjectRetention]),
    (Scope::Object, Kind::NewHold, &[Action::PutObjectLegalHold]),
];

pub static CALLS: LazyLock<Vec<Call>> = LazyLock::new(|| {
    let mut calls = Vec::new();
    for (scope, kind, actions) in COMMON {
        for &action in actions {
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
    [Need::Allowed(Action::DeleteObject), Need::NotDenied(Action::DeleteObjectVersion)];

fn with_other_actions() -> Vec<Call> {
    use {Kind::*, Need::*, Scope::*};
    let list_versions = Action::ListBucketVersions;
    vec![
        Call::new(Bucket, Listing, list_versions, &[Either(list_versions, Action::ListBucket)]),
        Call::new(Bucket, Plain, Action::GetBucketWebsite, &[Allowed(Action::GetBucketPolicy)]),
        Call::new(Bucket, Plain, Action::GetBucketAcl, &[Allowed(Action::GetBucketPolicy)]),
        Call::new(Bucket, Plain, Action::PutBucketAcl, &[Allowed(Action::PutBucketPolicy)]),
        Call::new(Object, Inspection, Action::GetObjectAcl, &[OnBucket(Action::GetBucketPolicy)]),
        Call::new(Object, Inspection, Action::PutObjectAcl, &[OnBucket(Action::PutBucketPolicy)]),
        Call::new(Version, Read, Action::GetObjectVersion, &[Allowed(Action::GetObject)]),
        Call::new(
            Version,
            Read,
            Action::GetObjectVersionTagging,
            &[Allowed(Action::GetObjectTagging)],
        ),
        Call::new(
            Version,
            NewTags,
            Action::PutObjectVersionTagging,
            &[Allowed(Action::PutObjectTagging)],
        ),
        Call::new(
            Version,
            Read,
            Action::DeleteObjectVersionTagging,
            &[Allowed(Action::DeleteObjectTagging)],
        ),
        Call::new(Version, Plain, Action::DeleteObjectVersion, &DELETES_VERSION),
        Call::new(Version, BulkDeletion, Action::DeleteObjectVersion, &DELETES_VERSION)
            .named("in bulk"),
    ]
}

fn with_several_actions() -> Vec<Call> {
    use {Kind::*, Need::*, Scope::*};
    let upload = |kind, needs: &[Need]| Call::new(Object, kind, Action::PutObject, needs);
    let attributes = |scope, action, read| {
        Call::new(scope, Inspection, action, &[Allowed(action), Allowed(read)]).and(read)
    };
    let [delete, not_denied] = DELETES_VERSION;
    let copy = [Allowed(Action::PutObject), Allowed(Action::GetObject)];
    vec![
        attributes(Object, Action::GetObjectAttributes, Action::GetObject),
        attributes(Version, Action::GetObjectVersionAttributes, Action::GetObjectVersion),
        upload(TaggedUpload, &[Allowed(Action::PutObject)])
            .and(Action::PutObjectTagging)
            .named("with tags"),
        upload(Upload, &[Allowed(Action::PutObject)]).and(Action::GetObject).named("with If-Match"),
        upload(RetainedUpload, &[Allowed(Action::PutObject), Allowed(Action::PutObjectRetention)])
            .and(Action::PutObjectRetention)
            .named("with retention"),
        upload(HeldUpload, &[Allowed(Action::PutObject), Allowed(Action::PutObjectLegalHold)])
            .and(Action::PutObjectLegalHold)
            .named("with a legal hold"),
        upload(Kind::Copy, &copy).and(Action::GetObject).named("by copying"),
        upload(Kind::Copy, &copy)
            .and(Action::GetObject)
            .and(Action::GetObjectTagging)
            .and(Action::PutObjectTagging)
            .named("by copying tags"),
        Call::new(
            Version,
            Plain,
            Action::BypassGovernanceRetention,
            &[delete, not_denied, Allowed(Action::BypassGovernanceRetention)],
        )
        .and(Action::DeleteObjectVersion)
        .named("to delete"),
        Call::new(
            Object,
            NewRetention,
            Action::BypassGovernanceRetention,
            &[Either(Action::PutObjectRetention, Action::BypassGovernanceRetention)],
        )
        .and(Action::PutObjectRetention)
        .named("to shorten"),
    ]
}

impl Call {
    fn new(scope: Scope, kind: Kind, action: Action, at_minio: &[Need]) -> Self {
        let name = action.to_string();
        Self { name, scope, kind, at_minio: at_minio.to_vec(), at_cairn: vec![action] }
    }

    /// Adds an action that Cairn checks.
    fn and(mut self, action: Action) -> Self {
        self.at_cairn.push(action);
        self
    }

    fn named(self, variant: &str) -> Self {
        Self { name: format!("{} {variant}", self.name), ..self }
    }

    pub fn is_upload(&self) -> bool {
        self.at_cairn[0] == Action::PutObject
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
