//! ListBuckets.

use crate::{
    objects::{cluster_access::ClusterAccess, shared::reservation::PAGE_ENTRIES},
    s3::{
        call::S3Call,
        error::{Result, S3Result},
        health, response,
    },
};
use client::{AccountName, ContainerEntry, ListedName};
use model::cost;
use s3::{
    Code,
    access::{AccessRequest, decide, shows_bucket},
    listing,
    query::Query,
    route::{HealthProbe, check_bucket_name},
    settings::BucketSettings,
    time,
    xml::XmlWriter,
};

/// Maximum number of buckets per page.
const MAX_PAGE_SIZE: usize = 10_000;

/// Maximum number of buckets for a client that does not paginate. It would mistake a page for the full list.
const MAX_UNPAGED: usize = 100_000;

/// The length of the first page, which reserves no memory, like a small download. Health checks list buckets.
const UNRESERVED_BUCKETS: u32 = 100;

/// The memory of a bucket in the list and in the response.
const BUCKET_BYTES: u64 = 512;

/// ListBuckets.
pub async fn list(call: &mut S3Call) -> S3Result {
    let (page, region) = (page_size(&call.query)?, &call.gateway.config.s3.region);
    let limit = page.unwrap_or(MAX_UNPAGED);
    let Some(account) = call.caller.account() else {
        // Scripts for MinIO take the denial for a sign that the server is ready.
        health::check(&call.gateway, HealthProbe::Ready).await?;
        let reason =
            "listing the buckets requires a signed request. Health checks can use /health/ready.";
        return Err(s3::Error::denied(reason).into());
    };
    let mut xml = XmlWriter::new("ListAllMyBucketsResult");
    xml.account("Owner", account);
    let mut buckets = entries(call, account, limit + 1).await?;
    if call.query.get("bucket-region").is_some_and(|requested| requested != region) {
        buckets.clear();
    }
    if page.is_none() && buckets.len() > limit {
        let message = format!("The account has over {limit} buckets. List them with max-buckets.");
        return Err(Code::InvalidRequest.because(message).into());
    }
    xml.element("Buckets", |xml| {
        for entry in buckets.iter().take(limit) {
            let created = time::iso(time::seconds(entry.created.unwrap_or(entry.modified)));
            xml.element("Bucket", |xml| {
                xml.text("Name", &entry.name)
                    .text("CreationDate", created)
                    .text("BucketRegion", region);
            });
        }
    });
    let next = (buckets.len() > limit).then(|| listing::token(buckets[limit - 1].name.as_str()));
    xml.optional("ContinuationToken", next).optional("Prefix", call.query.get("prefix"));
    Ok(response::xml(xml.finish()))
}

/// The page size, if the client paginates.
fn page_size(query: &Query) -> Result<Option<usize>> {
    let Some(text) = query.get("max-buckets") else {
        return Ok(query.has("continuation-token").then_some(MAX_PAGE_SIZE));
    };
    let invalid =
        || Code::InvalidArgument.because(format!("max-buckets must be from 1 to {MAX_PAGE_SIZE}."));
    Ok(Some(
        text.parse().ok().filter(|size| (1..=MAX_PAGE_SIZE).contains(size)).ok_or_else(invalid)?,
    ))
}

/// The account's containers that have valid bucket names. With `filter_bucket_list`, or if imported from MinIO, a user
/// who may not list them all sees those that it may list or locate, and is denied if there are none.
async fn entries(call: &S3Call, account: &AccountName, max: usize) -> Result<Vec<ContainerEntry>> {
    let request = AccessRequest::new(call.context(), call.action(), account, None);
    let no_settings = BucketSettings::default();
    let authorize = || ClusterAccess::authorize_s3(&call.gateway, &request, &no_settings);
    let may_filter = call.gateway.config.s3.filter_bucket_list || call.caller.follows_minio();
    let is_filtered = may_filter && decide(&request, &no_settings).is_err();
    let access = if is_filtered { ClusterAccess::of_gateway(&call.gateway) } else { authorize()? };
    let is_shown = |entry: &ContainerEntry| {
        check_bucket_name(entry.name.as_str()).is_ok()
            && (!is_filtered || shows_bucket(request.context, account, &entry.name))
    };
    let marker = call.query.get("continuation-token").map(listing::parse_token).transpose()?;
    let start = (marker.unwrap_or_default(), None);
    let mut next = Some(start.clone());
    let mut limit = UNRESERVED_BUCKETS;
    let mut buckets = Vec::new();
    while let Some(mut marker) = next.take_if(|_| buckets.len() < max) {
        if limit > UNRESERVED_BUCKETS {
            let bytes = buckets.len() as u64 * BUCKET_BYTES;
            if !call
                .gateway
                .keep_list(account, &mut buckets, bytes, cost::page_bytes(limit))
                .await?
            {
                marker = start.clone();
            }
        }
        let list = access.client().list_containers(account).resume(marker).limit(limit);
        let page = match list.prefix(call.query.get("prefix").unwrap_or_default()).await {
            Err(client::Error::NoSuchAccount(_)) => break,
            page => page?,
        };
        buckets.extend(page.items.into_iter().filter_map(ListedName::entry).filter(is_shown));
        next = page.next;
        limit = PAGE_ENTRIES;
    }
    buckets.truncate(max);
    let is_whole_list = !call.query.has("prefix") && !call.query.has("continuation-token");
    if is_filtered && is_whole_list && buckets.is_empty() {
        authorize()?;
    }
    Ok(buckets)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pagination_is_opt_in() {
        let size = |query| page_size(&Query::parse(query).unwrap()).ok();
        assert_eq!(size("prefix=a"), Some(None));
        assert_eq!(size("max-buckets=7"), Some(Some(7)));
        assert_eq!(size("continuation-token=YQ"), Some(Some(MAX_PAGE_SIZE)));
        assert_eq!(size("max-buckets=10001"), None);
    }
}
