//! `cairn iam policy put` and `import`.

use super::view;
use crate::{
    arguments::IdentityArg,
    command::{auth::key::read_policy_file, common::unused_account},
    failure::usage,
    identity::now_micros,
    output::Output,
};
use anyhow::Result;
use client::Client;
use import::users::{add_bucket_arns, add_version_actions};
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
    unused_account::warn(client, stored.name.account.as_ref(), output).await;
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
    let (mut policies, mut skipped, mut problems) = (Vec::new(), Vec::new(), Vec::new());
    let mut notes = Vec::new();
    for (name, mut json) in export {
        if built_in_policy(&name).is_some() {
            skipped.push(name);
            continue;
        }
        let name = IdentityName::new(Some(account.clone()), IdentityKind::Policy, &name);
        let added = [add_version_actions(&mut json), add_bucket_arns(&mut json)];
        notes.extend(added.iter().flatten().map(|note| format!("{name}: {note}")));
        let document = serde_json::to_string(&json)?;
        // MinIO accepts repeated Sids and Allows without effect, so only the Denies are checked.
        let checked =
            Policy::parse_for_identity(&document).and_then(|policy| policy.check_for_key());
        problems.extend(checked.err().map(|error| format!("{name}: {}", error.message)));
        problems.extend(name.check().err().map(|error| format!("{name}: {error}")));
        policies.push((name, document));
    }
    if !problems.is_empty() {
        return Err(usage!("{}", problems.join("\n")));
    }
    let mut imported = Vec::new();
    for (name, document) in policies {
        imported.push(store(client, name, &document).await?.0.name.name);
    }
    unused_account::warn(client, Some(&account), output).await;
    let json = serde_json::json!({"imported": imported, "skipped": skipped, "notes": notes});
    Ok(output.show(&json, |_| {
        let imported = imported.iter().map(|name| format!("imported policy {account}:{name}\n"));
        let skipped = skipped.iter().map(|name| {
            format!("skipped {name}, which is built in; if you changed it in MinIO, rename it\n")
        });
        imported.chain(skipped).chain(notes.iter().map(|note| format!("{note}\n"))).collect()
    })?)
}

/// Returns the stored policy, and whether it is new.
async fn store(client: &Client, name: IdentityName, document: &str) -> Result<(Identity, bool)> {
    let stored = client.iam().get(&name).await?;
    let is_new = stored.is_none();
    let mut policy = stored.unwrap_or_else(|| Identity::new(name));
    policy.set_document(document, now_micros(client));
    Ok((client.iam().put(&policy).await?, is_new))
}
