//! Compares current versions with the target's listing, by size and ETag.

use super::{
    bucket::{TargetBucket, before_dot_segment, is_ambiguous, is_invalid_name},
    head::TargetObject,
};
use crate::bucket::target::{PageResult, Source};
use futures::future::try_join_all;
use gateway::objects::attributes::s3_headers;
use model::{DetailsPage, ObjectName, VersionPosition};
use provider::api::{ApiError, ApiResult, ListEntry, ListQuery};
use s3::replication::ReplicationConfig;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of concurrent HEAD requests.
const MAX_HEADS: usize = 16;

/// Maximum number of consecutive pages of the target that end at no usable name.
const MAX_EMPTY_PAGES: usize = 1000;

/// Compares the source's page that follows the name `after`, as far as one page of the target reaches.
pub async fn compare(
    source: &Source,
    bucket: &TargetBucket,
    config: &ReplicationConfig,
    after: &str,
    page: &DetailsPage,
) -> ApiResult<PageResult> {
    let page_end = page.next.as_ref().map(|position| &position.name);
    let (listed, listing_end) =
        list(source, bucket, config.common_prefix(), after, page_end).await?;
    let stopped_at = listing_end.filter(|end| page_end.is_none_or(|page_end| end < page_end));
    let end = stopped_at.as_ref().or(page_end);
    let rule_for = |name: &str| {
        let is_queued = page.queued.binary_search_by(|queued| queued.as_str().cmp(name)).is_ok();
        config.rule_for(name).filter(|_| !is_queued && end.is_none_or(|end| name <= end.as_str()))
    };
    let mut theirs = BTreeMap::from_iter(listed.iter().map(|entry| (entry.key.as_str(), entry)));
    let (mut result, mut doubtful) = (PageResult::default(), Vec::new());
    let mut unlisted = BTreeSet::new();
    // An equal object from before the rule may belong to the copy of another bucket, which may delete it. The comparisons
    // of release 0.3 did not look for that, and left no data check.
    let was_compared = source.status.data_check.is_some_and(|check| check.source_losses);
    let is_first = source.status.complete_up_to.is_none() || !was_compared;
    for entry in page.versions.iter().map(|details| &details.entry) {
        let name = entry.name.as_str();
        if !rule_for(name).is_some_and(|rule| rule.deletes || !entry.marker) {
            continue;
        }
        result.versions += u64::from(!entry.marker);
        match theirs.remove(name) {
            Some(listed) if !entry.marker && listed.size == entry.size => {
                let needs_head = is_first || listed.etag != s3_headers::etag(entry);
                doubtful.extend(needs_head.then_some(entry));
            }
            Some(_) => doubtful.push(entry),
            // MinIO does not list `a/b` while `a` exists, and SeaweedFS lists `a.b` after `a/b`.
            None if !is_ambiguous(name) && (name.contains('/') || !entry.marker) => {
                unlisted.insert(name);
                doubtful.push(entry);
            }
            None if entry.marker => {}
            None => result.differing.push(entry.name.clone()),
        }
    }
    result.extra = theirs.keys().filter(|name| rule_for(name).is_some()).count() as u64;
    for entries in doubtful.chunks(MAX_HEADS) {
        let heads = Vec::from_iter(entries.iter().map(|entry| look_up(bucket, &entry.name)));
        let targets = try_join_all(heads).await?;
        for (entry, target) in entries.iter().zip(targets) {
            let copied = target.as_ref().and_then(|target| target.copied_from(source));
            match target {
                Some(target) if target.has_data_of(entry) && !target.has_other_source(source) => {
                    let is_unlisted = !entry.marker && unlisted.contains(entry.name.as_str());
                    if is_unlisted && bucket.hiding_object(&entry.name).await?.is_some() {
                        result.differing.push(entry.name.clone());
                    }
                }
                Some(TargetObject::Missing) if entry.marker => {}
                Some(_) if entry.marker && copied.is_none() => result.extra += 1,
                _ => {
                    // The source once had a newer version, and has not queued its removal.
                    if copied > entry.current_since.max(Some(entry.modified)) {
                        result.diverged = Some(entry.name.clone());
                    }
                    result.differing.push(entry.name.clone());
                }
            }
        }
    }
    result.differing.sort();
    Ok(PageResult { stopped_at: stopped_at.map(VersionPosition::end_of), ..result })
}

/// `None` if the target does not tell what it has.
async fn look_up(bucket: &TargetBucket, name: &ObjectName) -> ApiResult<Option<TargetObject>> {
    match bucket.head(name).await {
        Err(error) if is_invalid_name(&error) => Ok(Some(TargetObject::Missing)),
        Err(error) if error.is_transient() => Err(error),
        head => Ok(head.ok()),
    }
}

/// The target's next objects with `prefix`, and the last of their names if more follow.
async fn list(
    source: &Source,
    bucket: &TargetBucket,
    prefix: &str,
    after: &str,
    end: Option<&ObjectName>,
) -> ApiResult<(Vec<ListEntry>, Option<ObjectName>)> {
    let is_within = after.starts_with(prefix);
    if end.is_some_and(|end| end.as_str() < prefix) || after > prefix && !is_within {
        return Ok((Vec::new(), None));
    }
    let mut query = ListQuery {
        prefix: prefix.to_owned(),
        // MinIO rejects a start outside the prefix, or with a dot segment.
        start_after: if is_within { before_dot_segment(after).to_owned() } else { String::new() },
        limit: Some(source.gateway.config.s3.replication.page),
        ..ListQuery::default()
    };
    for _ in 0..MAX_EMPTY_PAGES {
        let mut page = bucket.list(&query).await?;
        page.entries.retain(|entry| entry.key.as_str() > after);
        let last = page.entries.iter().rev().find_map(|entry| entry.key.parse().ok());
        if last.is_some() || page.next.is_none() {
            return Ok((page.entries, last.filter(|_| page.next.is_some())));
        }
        query.marker = page.next;
    }
    Err(ApiError::malformed("the listing does not advance"))
}
