//! `cairn apply`.

use super::common::{session, unworkable};
use crate::{
    apply::{self, Declarations, DeclaredBucket, PlanOptions, Step},
    arguments::ApplyCommand,
    failure::usage,
    output::{Output, words},
};
use client::Client;
use model::{ClusterMap, ContainerName, Goals, Properties, Quota, Versioning};
use s3::settings::BucketSettings;

pub async fn run(command: ApplyCommand, output: Output) -> anyhow::Result<()> {
    let declarations = apply::read_file(&command.file, &|name| std::env::var_os(name))?;
    if declarations.is_empty() {
        output.note(&format!("note: {} declares nothing", command.file.display()));
    }
    let confirmed = command.confirm.iter().map(|name| declared_bucket(&declarations, name));
    let options =
        PlanOptions { confirmed: confirmed.collect::<Result<_, _>>()?, ..PlanOptions::default() };
    if command.connection.secret_file.is_none() {
        session::wait_for_credentials(&command.connection.access).await;
    }
    let client = session::open_for_users(&command.connection)?.client;
    let steps = apply::plan(&client, &declarations, &options).await?;
    for warning in unworkable_values(&client, &declarations).await? {
        output.warning(&warning);
    }
    for ignored in &declarations.ignored_passwords {
        output.warning(&ignored.warning);
    }
    let mut count = 0;
    let mut print = |step: &Step| {
        count += 1;
        output.show(step, ToString::to_string)
    };
    if command.plan {
        steps.iter().try_for_each(&mut print)?;
    } else {
        check_confirmed(&steps)?;
        remove_shared_passwords(&client, &declarations, output).await?;
        check_confirmed(
            &apply::converge(&client, &declarations, &options, steps, &mut print).await?,
        )?;
    }
    if !output.json {
        output.show(&(), |()| match (count, command.plan) {
            (0, _) => "no changes".to_owned(),
            (_, true) => format!("{} planned", words::format_count(count, "change")),
            (_, false) => format!("{} made", words::format_count(count, "change")),
        })?;
    }
    Ok(())
}

async fn remove_shared_passwords(
    client: &Client,
    declarations: &Declarations,
    output: Output,
) -> anyhow::Result<()> {
    for user in apply::shared_passwords::suspects(declarations) {
        match apply::shared_passwords::remove(client, declarations, &user).await {
            Ok(true) => output.warning(&apply::shared_passwords::notice(&user)),
            Ok(false) => {}
            Err(error) if error.is(model::ErrorCause::NeedsLevel) => break,
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}

/// A warning for each declared value that cannot work. Such a value is no error, because disks may be added or objects
/// deleted later.
pub async fn unworkable_values(
    client: &Client,
    declarations: &Declarations,
) -> anyhow::Result<Vec<String>> {
    let mut warnings = Vec::new();
    let (map, goals) = client.map_and_goals().await?;
    for declared in &declarations.accounts {
        let limits = [declared.quota, declared.max_objects];
        if limits.iter().any(|limit| limit.flatten().is_some())
            && let Ok(mut account) = client.show_account(&declared.name).await
        {
            for (key, limit) in Quota::ACCOUNT_PROPERTIES.into_iter().zip(limits) {
                set_limit(&mut account.properties, key, limit);
            }
            if let Some(warning) = unworkable::full_account(&account) {
                warnings.push(format!("{}: {warning}", declared.origin));
            }
        }
    }
    for bucket in &declarations.buckets {
        for warning in bucket_warnings(client, bucket, &map, &goals).await {
            warnings.push(format!("{}: {warning}", bucket.origin));
        }
    }
    Ok(warnings)
}

async fn bucket_warnings(
    client: &Client,
    bucket: &DeclaredBucket,
    map: &ClusterMap,
    goals: &Goals,
) -> Vec<String> {
    let mut settings = BucketSettings::default();
    for (kind, config) in &bucket.configs {
        settings.load(*kind, config.as_ref().and_then(|config| config.stored.as_deref()));
    }
    let mut warnings = gateway::unworkable_rules(&settings, map, goals);
    let mut prefixes = gateway::rule_prefixes(&settings);
    if let Some(Some(rule)) = &bucket.replication {
        let replicated = apply::replication::selection(rule);
        prefixes.extend(replicated.into_iter().map(|(prefix, _deletes)| prefix));
    }
    warnings.extend(prefixes.iter().filter_map(|prefix| gateway::mistyped_prefix(prefix)));
    if let Some(policy) = &bucket.storage_policy
        && let policy = policy.as_ref().unwrap_or(&map.default_policy)
        && let Some(why) = diagnosis::unwritable_policy(map, goals, policy)
    {
        warnings
            .push(format!("uploads to bucket {} will fail, because policy {why}", bucket.path()));
    }

    let has_quota = bucket.quota.flatten().is_some() || bucket.max_objects.flatten().is_some();
    if !has_quota && settings.lifecycle.is_none() {
        return warnings;
    }
    let existing = client.show_container(&bucket.account, &bucket.name).await.ok();
    let gets_versions = bucket.versioning == Some(true)
        || bucket.lock.flatten().is_some()
        || bucket.replica.is_some();
    if let Some(rules) = settings.lifecycle.as_ref().filter(|_| !gets_versions) {
        let versioning = existing.as_ref().map_or(Versioning::OFF, |it| it.versioning);
        warnings.extend(rules.lacks_versions(versioning).map(str::to_owned));
    }
    if let Some(mut container) = existing.filter(|_| has_quota) {
        let [bytes_key, count_key] = Quota::CONTAINER_PROPERTIES;
        container.quota = bucket.quota.unwrap_or(container.quota);
        set_limit(&mut container.properties, bytes_key, bucket.quota);
        set_limit(&mut container.properties, count_key, bucket.max_objects);
        warnings.extend(unworkable::full_bucket(&container));
    }
    warnings
}

/// Changes the properties as a declared limit will.
fn set_limit(properties: &mut Properties, key: &str, declared: Option<Option<u64>>) {
    match declared {
        Some(Some(limit)) => drop(properties.insert(key.to_owned(), limit.to_string())),
        Some(None) => drop(properties.remove(key)),
        None => {}
    }
}

/// The declared bucket that `BUCKET` or `ACCOUNT/BUCKET` refers to.
fn declared_bucket(declarations: &Declarations, name: &str) -> anyhow::Result<ContainerName> {
    let mut buckets = declarations.buckets.iter();
    let bucket = buckets.find(|bucket| bucket.name.as_str() == name || bucket.path() == name);
    let unknown = || usage!("--confirm {name}: the file declares no such bucket");
    Ok(bucket.ok_or_else(unknown)?.name.clone())
}

fn check_confirmed(steps: &[Step]) -> anyhow::Result<()> {
    let unconfirmed = steps.iter().filter(|step| step.needs_confirmation);
    let lines: Vec<_> = unconfirmed.map(|step| format!("{}: {step}", step.origin)).collect();
    if lines.is_empty() { Ok(()) } else { Err(usage!("{}", lines.join("\n"))) }
}
