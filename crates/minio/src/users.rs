//! Collects MinIO's users, groups, policies and service accounts, in the form in which MinIO exports them.

use crate::{Drives, SYSTEM_BUCKET, invalid, settings::in_object};
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD, Engine};
use serde_json::{Map, Value, json};
use std::{collections::BTreeMap, io, sync::Arc};

const TOP: &str = "config/iam";

/// Each table of the export, with the directory of its objects and the end of their names.
const TABLES: [(&str, &str, &str); 6] = [
    ("users", "users", "/identity.json"),
    ("groups", "groups", "/members.json"),
    ("policies", "policies", "/policy.json"),
    ("svcaccts", "service-accounts", "/identity.json"),
    ("user_mappings", "policydb/users", ".json"),
    ("group_mappings", "policydb/groups", ".json"),
];

/// The policies that every MinIO has, and does not store, with their actions.
const BUILT_IN_POLICIES: [(&str, &[&str]); 5] = [
    ("readonly", &["s3:GetBucketLocation", "s3:GetObject"]),
    ("readwrite", &["s3:*"]),
    ("writeonly", &["s3:PutObject"]),
    ("consoleAdmin", &["s3:*"]),
    ("diagnostics", &["admin:ServerInfo"]),
];

/// The directories of all objects that decide rights, from the top of a drive.
pub(crate) fn directories() -> impl Iterator<Item = String> {
    TABLES.into_iter().map(|(_, directory, _)| format!("{SYSTEM_BUCKET}/{TOP}/{directory}"))
}

impl Drives {
    /// The files of an export, by their paths.
    ///
    /// # Errors
    /// One of the objects cannot be read. It might have restricted any key.
    pub fn export_users(self: &Arc<Self>) -> io::Result<BTreeMap<String, Vec<u8>>> {
        let mut files = BTreeMap::new();
        for ((table, directory, end), top) in TABLES.into_iter().zip(directories()) {
            let mut rows = if table == "policies" { built_in_policies() } else { Map::new() };
            for object in self.walk_below(SYSTEM_BUCKET, &top) {
                let key = &object.key;
                object.versions[0].content.as_ref().map_err(invalid).map_err(in_object(key))?;
                let name = key.strip_prefix(&format!("{TOP}/{directory}/"));
                if let Some(name) = name.and_then(|name| name.strip_suffix(end))
                    && let Some(stored) = self.read_json(key)?
                {
                    rows.insert(name.to_owned(), row(table, stored).map_err(in_object(key))?);
                }
            }
            files
                .insert(format!("iam-assets/{table}.json"), Value::Object(rows).to_string().into());
        }
        Ok(files)
    }
}

fn built_in_policies() -> Map<String, Value> {
    let policy = |actions| {
        let statement =
            json!({"Effect": "Allow", "Action": actions, "Resource": ["arn:aws:s3:::*"]});
        json!({"Version": "2012-10-17", "Statement": [statement]})
    };
    BUILT_IN_POLICIES
        .into_iter()
        .map(|(name, actions)| (name.to_owned(), policy(actions)))
        .collect()
}

fn row(table: &str, stored: Value) -> io::Result<Value> {
    let key = &stored["credentials"];
    Ok(match table {
        "users" => json!({"secretKey": key["secretKey"], "status": key["status"]}),
        "svcaccts" => json!({
            "parent": key["parentUser"],
            "secretKey": key["secretKey"],
            "status": key["status"],
            "expiration": key["expiration"],
            "sessionPolicy": key["sessionToken"].as_str().and_then(policy_in_token).ok_or_else(|| {
                invalid("its token does not tell the key's policy")
            })?,
        }),
        // Older releases stored the bare policy.
        "policies" if stored["Policy"].is_object() => stored["Policy"].clone(),
        _ => stored,
    })
}

/// The policy of a service account, which is only among the claims of its token. Null if it has its user's rights.
fn policy_in_token(token: &str) -> Option<Value> {
    let claims = BASE64_URL_SAFE_NO_PAD.decode(token.split('.').nth(1)?).ok()?;
    let claims: Value = serde_json::from_slice(&claims).ok()?;
    match (claims["sa-policy"].as_str()?, claims["sessionPolicy"].as_str()) {
        (_, Some(policy)) => {
            let policy: Map<_, _> =
                serde_json::from_slice(&BASE64_STANDARD.decode(policy).ok()?).ok()?;
            Some(policy.into())
        }
        ("inherited-policy", None) => Some(Value::Null),
        _ => None,
    }
}
