//! Translates a policy of MinIO that is imported without its users.

use super::{comparison::at_cairn, translation::RULES};
use crate::rights::{
    bucket_arns::add_bucket_arns,
    compare::{Changes, Comparison},
    minio,
    names::BucketNames,
    pattern::Renames,
    policy::{self, Members},
    version_actions::add_version_actions,
};
use model::{AccessKeyId, EffectivePolicy, Identity, IdentityKind, IdentityName, Role};
use serde_json::Value;

/// The user, and the id of its key, that stands for the holders of a policy.
const HOLDER: &str = "holder";

/// One of MinIO's policies in Cairn's terms.
pub struct TranslatedPolicy {
    /// The text to store.
    pub document: String,
    /// What was changed, and what a holder gains even under [MinIO's rules](super::minio_rules).
    pub notes: Vec<String>,
}

/// Translates a policy as an import of users does, or says why Cairn cannot enforce it.
pub fn translate_policy(original: &Members) -> Result<TranslatedPolicy, String> {
    if !original.contains_key("Statement") {
        return Err("it has no Statement".into());
    }
    // These notes count the statements as the file does.
    let mut widened = original.clone();
    let mut notes = add_version_actions(&mut widened);
    notes.extend(add_bucket_arns(&mut widened));
    let original = Value::Object(original.clone());
    let document = policy::translate(&original, &Renames::new(), &mut notes)?;
    match compare(&original, &document) {
        Ok(changes) if changes.gains.is_empty() => {}
        Ok(changes) => {
            let calls = Vec::from_iter(changes.gains.into_keys()).join(", ");
            notes.push(format!(
                "allows more than at MinIO, so check it before you attach it: {calls}"
            ));
        }
        Err(cause) => notes.push(format!("may allow more than at MinIO, because {cause}")),
    }
    Ok(TranslatedPolicy { document, notes })
}

/// Whether a translated policy is the built-in one of this name.
pub fn is_built_in(name: &str, policy: &TranslatedPolicy) -> bool {
    policy::is_built_in(name, &policy.document)
}

/// What changes for a user who has this policy and MinIO's rules, and is in each group that the policy names.
fn compare(original: &Value, document: &str) -> Result<Changes, String> {
    let statements = minio::parse(original);
    let mut user = Identity::new(IdentityName::new(None, IdentityKind::User, HOLDER));
    for condition in statements.iter().flat_map(|statement| &statement.conditions) {
        if condition.key == "aws:groups" {
            user.groups.extend(condition.values.iter().cloned());
        }
    }
    let effective =
        |name: &str, document| EffectivePolicy { name: name.to_owned(), group: None, document };
    let policies =
        vec![effective(HOLDER, document.to_owned()), effective(RULES, policy::minio_rules())];
    let id: AccessKeyId = HOLDER.parse().map_err(|error: model::Error| error.message)?;
    let cairn = at_cairn(&id, &user, Role::Member, policies, None).map_err(|it| it.message)?;
    let minio =
        minio::Caller { user: HOLDER.into(), principal_type: "User", policies: vec![statements] };
    let translated = minio::parse(&serde_json::from_str(document).unwrap_or_default());
    let names = BucketNames::default();
    Comparison { minio: &minio, cairn: &cairn, translated: &translated, names: &names }.run(None)
}
