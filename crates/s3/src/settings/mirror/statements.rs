//! The statements of a bucket policy.

pub use model::sites::statements::{grants, is_deny, join, narrower, parse, without_revoked};

use crate::access::Policy;
use model::sites::StatementId;
use serde_json::Value;
use sha2::{Digest, Sha256};

const BUCKET_ARN: &str = "arn:aws:s3:::";

/// Identifies a statement.
pub fn id(statement: &Value) -> StatementId {
    Sha256::digest(statement.to_string()).into()
}

/// Whether a statement admits strangers.
pub fn is_public(statement: &Value) -> bool {
    let alone = join(std::slice::from_ref(statement)).unwrap_or_default();
    Policy::parse_for_bucket(&alone).is_ok_and(|policy| policy.is_public())
}

/// Makes a statement of a bucket policy apply to another bucket.
pub fn rename(statement: &mut Value, bucket: &str) {
    for element in ["Resource", "NotResource"] {
        let Some(value) = statement.get_mut(element) else { continue };
        let resources = match value.take() {
            Value::Array(resources) => resources,
            one => vec![one],
        };
        let mut renamed = Vec::new();
        for resource in resources.iter().filter_map(Value::as_str) {
            let Some(path) = resource.strip_prefix(BUCKET_ARN) else {
                renamed.push(resource.to_owned());
                continue;
            };
            if let Some((_, key)) = path.split_once('/') {
                renamed.push(format!("{BUCKET_ARN}{bucket}/{key}"));
                continue;
            }
            renamed.push(format!("{BUCKET_ARN}{bucket}"));
            // A star also matches the slash.
            renamed.extend(path.contains('*').then(|| format!("{BUCKET_ARN}{bucket}/*")));
        }
        *value = renamed.into();
    }
}
