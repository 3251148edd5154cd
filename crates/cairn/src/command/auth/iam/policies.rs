//! `cairn iam policy put` and `import`.

use super::view;
use crate::{
    arguments::IdentityArg, command::auth::key::read_policy_file, failure::usage,
    identity::now_micros, output::Output,
};
use anyhow::Result;
use client::Client;
use import::users::{RULES, is_built_in, minio_rules, translate_policy};
use model::{AccountName, Identity, IdentityKind, IdentityName, iam::built_in_policy};
use s3::access::Policy;
use std::{collections::BTreeMap, path::PathBuf};

pub async fn put(
    client: &Client,
    policy: IdentityArg,
    file: PathBuf,
    output: Output,
) -> Result<()> {
    let name = IdentityName::parse(IdentityKind::Policy, &policy.name)?;
    let document = read_policy_file(file).await?;
    Policy::check_identity(&document).map_err(|error| usage!("{}", error.message))?;
    let (stored, is_new) = store(client, name, &document).await?;
    view::written(&stored, is_new, output)
}

pub async fn import(
    client: &Client,
    account: AccountName,
    file: PathBuf,
    output: Output,
) -> Result<()> {
    const EXPECTED: &str = "expected iam-assets/policies.json from MinIO's ZIP archive";
    let text = read_policy_file(file).await.map_err(|error| usage!("{error}; {EXPECTED}"))?;
    let export: BTreeMap<String, serde_json::Map<_, _>> = serde_json::from_str(&text)
        .map_err(|error| usage!("{EXPECTED}; the file differs in line {}", error.line()))?;
    let mut policies = Vec::new();
    let mut skipped = Vec::new();
    let mut problems = Vec::new();
    let mut notes = Vec::new();
    for (name, json) in &export {
        let translated = translate_policy(json);
        if built_in_policy(name).is_some() {
            if !translated.is_ok_and(|policy| is_built_in(name, &policy)) {
                notes.push(format!(
                    "{name} differs from the built-in policy, which may allow more: rename it in the file"
                ));
            }
            skipped.push(name);
            continue;
        }
        let name = IdentityName::new(Some(account.clone()), IdentityKind::Policy, name);
        problems.extend(name.check().err().map(|error| format!("{name}: {error}")));
        match translated {
            Ok(policy) => {
                notes.extend(policy.notes.iter().map(|note| format!("{name}: {note}")));
                policies.push((name, policy.document));
            }
            Err(cause) => problems.push(format!("{name}: {cause}")),
        }
    }
    if !problems.is_empty() {
        return Err(usage!("{}", problems.join("\n")));
    }
    let mut imported = Vec::new();
    for (name, document) in policies {
        imported.push(store(client, name, &document).await?.0.name.name);
    }
    let rules = store_rules(client, &account).await?;
    notes.push(format!(
        "attach {rules} to every user who gets these policies; without it, `s3:*` and `s3:Put*` also allow \
         public ACLs, websites and CORS: cairn iam user set {account}:USER --attach {rules}"
    ));
    let json = serde_json::json!({"imported": imported, "skipped": skipped, "notes": notes});
    Ok(output.show(&json, |_| {
        let imported = imported.iter().map(|name| format!("imported policy {account}:{name}\n"));
        let skipped = skipped.iter().map(|name| format!("skipped {name}, which is built in\n"));
        imported.chain(skipped).chain(notes.iter().map(|note| format!("{note}\n"))).collect()
    })?)
}

/// Stores the policy with MinIO's rules, and returns its name. It replaces no other policy.
async fn store_rules(client: &Client, account: &AccountName) -> Result<String> {
    let document = minio_rules();
    let mut name = IdentityName::new(Some(account.clone()), IdentityKind::Policy, RULES);
    while let Some(stored) = client.iam().get(&name).await? {
        if stored.document() == Some(document.as_str()) {
            return Ok(name.name);
        }
        name.name.insert_str(0, "minio-");
    }
    Ok(store(client, name, &document).await?.0.name.name)
}

/// Returns the stored policy, and whether it is new.
async fn store(client: &Client, name: IdentityName, document: &str) -> Result<(Identity, bool)> {
    let stored = client.iam().get(&name).await?;
    let is_new = stored.is_none();
    let mut policy = stored.unwrap_or_else(|| Identity::new(name));
    policy.set_document(document, now_micros(client));
    Ok((client.iam().put(&policy).await?, is_new))
}
