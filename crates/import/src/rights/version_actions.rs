//! Keeps the meaning of MinIO's policies, in which an action on an object also covers its versions.

use super::bucket_arns::{statements, texts};
use model::wildcard::matches;
use serde_json::{Map, Value};

const DELETE_VERSION: &str = "s3:DeleteObjectVersion";
const LIST_VERSIONS: &str = "s3:ListBucketVersions";

/// Each action, and one that it implies in MinIO.
const IMPLIED: [(&str, &str); 9] = [
    ("s3:GetObject", "s3:GetObjectVersion"),
    ("s3:GetObjectVersion", "s3:GetObject"),
    ("s3:DeleteObject", DELETE_VERSION),
    ("s3:GetObjectTagging", "s3:GetObjectVersionTagging"),
    ("s3:PutObjectTagging", "s3:PutObjectVersionTagging"),
    ("s3:DeleteObjectTagging", "s3:DeleteObjectVersionTagging"),
    ("s3:ListBucket", LIST_VERSIONS),
    ("s3:PutBucketPolicy", "s3:PutBucketAcl"),
    ("s3:PutBucketPolicy", "s3:PutBucketPublicAccessBlock"),
];

/// Adds the actions that MinIO implies, and returns a note for each.
pub fn add_version_actions(policy: &mut Map<String, Value>) -> Vec<String> {
    let mut notes = Vec::new();
    for (number, statement) in (1..).zip(statements(policy)) {
        let (denies, is_inverted) = (statement["Effect"] == "Deny", statement["Action"].is_null());
        let element = if is_inverted { "NotAction" } else { "Action" };
        for (action, implied) in IMPLIED {
            // MinIO lists versions with either action, and deletes a version only if neither action is denied.
            let applies = match implied {
                // A Deny must also cover the action that an Allow gains.
                LIST_VERSIONS => denies || !is_inverted,
                // MinIO derives this one from no wildcard.
                "s3:GetObject" if denies == is_inverted => {
                    texts(&statement[element]).any(|it| it == action)
                }
                DELETE_VERSION => !(denies && is_inverted),
                // MinIO has no other way to publish a bucket.
                _ if action == "s3:PutBucketPolicy" => denies != is_inverted,
                _ => true,
            };
            let has = |action| texts(&statement[element]).any(|pattern| matches(pattern, action));
            if applies && has(action) && !has(implied) {
                statement[element] = texts(&statement[element]).chain([implied]).collect();
                notes.push(format!(
                    "added {implied} to statement {number}, because in MinIO {action} covers it"
                ));
            }
        }
    }
    notes
}
