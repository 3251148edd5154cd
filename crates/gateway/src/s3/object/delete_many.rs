//! DeleteObjects. Rights, locks and conditions concern each key by itself.

use crate::{
    objects::{archive::Archive, authority::Authority},
    s3::{
        buckets::Bucket,
        call::Call,
        object::{delete, lock, request},
        rate_limit,
        refusal::{Outcome, Result},
        reply,
    },
};
use client::{Condition, ObjectName, Removal, Which};
use s3::{
    access::Request,
    object::deletion::{Deletion, Item},
    operation::Operation,
    xml::Writer,
};

/// A revision that the caller may remove.
struct Target {
    /// Its place among the items of the request.
    index: usize,
    key: ObjectName,
    which: Which,
    conditions: Vec<Condition>,
    bypass: bool,
}

/// Deletes up to a thousand objects or revisions.
pub async fn delete_many(call: &mut Call, bucket: &Bucket) -> Outcome {
    let document = call.xml().await?;
    let Deletion { quiet, items } = Deletion::from_xml(&document)?;
    let (mut authority, mut targets) = (None, Vec::new());
    let mut outcomes = vec![Ok(Removal::default()); items.len()];
    for (index, item) in items.iter().enumerate() {
        match permitted(call, bucket, &mut authority, index, item) {
            Ok(target) => targets.push(target),
            Err(refusal) => outcomes[index] = Err(refusal),
        }
        // A thousand decisions under a long policy must not hold up other requests.
        tokio::task::coop::consume_budget().await;
    }
    if let Some(authority) = authority {
        rate_limit::wait_in_bucket(call, bucket).await?;
        let (bypassing, others): (Vec<_>, _) = targets.into_iter().partition(|it| it.bypass);
        for batch in [bypassing, others] {
            let removals = remove(call, &authority, bucket, &batch).await?;
            for (target, removal) in batch.iter().zip(removals) {
                outcomes[target.index] = removal;
            }
        }
    }
    let mut xml = Writer::new("DeleteResult");
    for (item, outcome) in items.iter().zip(outcomes).filter(|(_, it)| !quiet || it.is_err()) {
        write(&mut xml, item, outcome);
    }
    Ok(reply::xml(xml.finish()))
}

/// Checks the right to an item. Any that is permitted brings the authority for all of them.
fn permitted(
    call: &Call,
    bucket: &Bucket,
    authority: &mut Option<Authority>,
    index: usize,
    item: &Item<'_>,
) -> Result<Target> {
    let (key, which) = item.revision()?;
    let action = Operation::DeleteObject.action(which != Which::Current);
    let asking = Request { which, ..call.asking(bucket, action, Some(&key), None) };
    *authority = Some(call.permit_request(bucket, &asking)?);
    let bypass = lock::bypasses(call, bucket, &key);
    Ok(Target { index, key, which, conditions: item.conditions.clone(), bypass })
}

/// Removes revisions of which all or none bypass retentions: in one call, unless there is an archive.
async fn remove(
    call: &Call,
    authority: &Authority,
    bucket: &Bucket,
    batch: &[Target],
) -> Result<Vec<Result<Removal>>> {
    if Archive::of(&bucket.container).is_some() {
        let mut outcomes = Vec::with_capacity(batch.len());
        for Target { key, which, conditions, .. } in batch {
            let place = bucket.place(key, *which);
            outcomes.push(delete::remove(call, authority, bucket, place, conditions.clone()).await);
        }
        return Ok(outcomes);
    }
    let names: Vec<_> = batch.iter().map(|it| (it.key.clone(), it.which)).collect();
    let mut remove = authority
        .client()
        .remove_objects(bucket.account(), bucket.name(), names)
        .conditions(batch.iter().map(|it| it.conditions.clone()).collect())
        .mark_missing();
    if batch.iter().all(|it| it.bypass) {
        remove = remove.bypass_governance();
    }
    if let Some(cause) = request::cause(call, bucket) {
        remove = remove.cause(cause);
    }
    Ok(remove.await?.into_iter().map(delete::missing_is_deleted).collect())
}

fn write(xml: &mut Writer, item: &Item<'_>, outcome: Result<Removal>) {
    xml.element(if outcome.is_ok() { "Deleted" } else { "Error" }, |xml| {
        xml.text("Key", item.key).optional("VersionId", item.version);
        match outcome.as_ref().map(delete::marker) {
            Ok(None) => {}
            Ok(Some(marker)) => {
                xml.text("DeleteMarker", true);
                xml.optional("DeleteMarkerVersionId", marker.id.map(s3::version::text));
            }
            Err(refusal) => {
                xml.text("Code", refusal.0.code.name()).text("Message", &refusal.0.message);
            }
        }
    });
}
