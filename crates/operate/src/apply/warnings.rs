//! Warnings about declared values that cannot work.

use super::{Declarations, DeclaredBucket, replication};
use client::Client;
use model::{Account, ClusterMap, Container, Goals, Properties, Quota, Usage, Versioning};
use s3::settings::BucketSettings;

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
            if let Some(warning) = full_account(&account) {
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
        let replicated = replication::selection(rule);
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
        warnings.extend(full_bucket(&container));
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

/// The warning for a bucket whose quota leaves no room.
pub fn full_bucket(container: &Container) -> Option<String> {
    let reached = diagnosis::reached_quota(container.usage(), container.limits()?)?;
    Some(format!("uploads will fail, because bucket {} {reached}", container.name))
}

/// The warning for an account whose quota leaves no room.
pub fn full_account(account: &Account) -> Option<String> {
    let used = Usage { bytes: account.bytes, objects: account.live_objects };
    let quota = Quota::of(&account.properties, Quota::ACCOUNT_PROPERTIES)?;
    let reached = diagnosis::reached_quota(used, quota)?;
    Some(format!("uploads will fail, because account {} {reached}", account.name))
}
