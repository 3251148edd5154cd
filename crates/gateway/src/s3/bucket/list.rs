//! ListBuckets.

use crate::{
    objects::authority::Authority,
    s3::{
        call::Call,
        refusal::{Outcome, Result},
        reply,
    },
};
use client::{AccountName, ContainerEntry};
use futures::TryStreamExt;
use s3::{
    Code, access::Request, listing, route::check_bucket_name, settings::Settings, time, xml::Writer,
};

/// Most buckets of one answer.
const MOST: usize = 10_000;

/// ListBuckets. Anonymous callers have none.
pub async fn list(call: &mut Call) -> Outcome {
    let (limit, region) = (limit(call)?, &call.gateway.config.s3.region);
    let mut xml = Writer::new("ListAllMyBucketsResult");
    let mut found = Vec::new();
    if let Some(account) = call.caller.account() {
        xml.account("Owner", account);
        found = entries(call, account, limit + 1).await?;
    }
    if call.query.get("bucket-region").is_some_and(|wanted| wanted != region) {
        found.clear();
    }
    xml.element("Buckets", |xml| {
        for entry in found.iter().take(limit) {
            let created = time::iso(time::seconds(entry.created.unwrap_or(entry.modified)));
            xml.element("Bucket", |xml| {
                xml.text("Name", &entry.name)
                    .text("CreationDate", created)
                    .text("BucketRegion", region);
            });
        }
    });
    let next = (found.len() > limit).then(|| listing::token(found[limit - 1].name.as_str()));
    xml.optional("ContinuationToken", next).optional("Prefix", call.query.get("prefix"));
    Ok(reply::xml(xml.finish()))
}

fn limit(call: &Call) -> Result<usize> {
    let limit = call.query.get("max-buckets").map_or(Some(MOST), |text| text.parse().ok());
    let odd = || Code::InvalidArgument.because(format!("max-buckets must be from 1 to {MOST}."));
    Ok(limit.filter(|limit| (1..=MOST).contains(limit)).ok_or_else(odd)?)
}

/// The containers whose names S3 allows.
async fn entries(call: &Call, account: &AccountName, most: usize) -> Result<Vec<ContainerEntry>> {
    let request = Request::new(call.context(), call.action(), account, None);
    let authority = Authority::decide(&call.gateway, &request, &Settings::default())?;
    let marker = call.query.get("continuation-token").map(listing::name_in).transpose()?;
    let list = authority.client().list_containers(account).marker(marker.unwrap_or_default());
    let mut all = list.prefix(call.query.get("prefix").unwrap_or_default()).entries();
    let mut found = Vec::new();
    while found.len() < most {
        match all.try_next().await {
            Ok(Some(entry)) if check_bucket_name(entry.name.as_str()).is_ok() => found.push(entry),
            Ok(Some(_)) => {}
            Ok(None) | Err(client::Error::NoSuchAccount(_)) => break,
            Err(error) => return Err(error.into()),
        }
    }
    Ok(found)
}
