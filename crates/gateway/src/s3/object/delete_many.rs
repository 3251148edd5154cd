//! DeleteObjects. Permissions, locks and conditions are checked per key.

use crate::{
    objects::{
        archive::VersionArchive,
        audit_trail::{event_on, removed_version},
        cluster_access::ClusterAccess,
        shared::reservation::deletion_bytes,
    },
    s3::{
        aliases::{Aliases, may_be_alias},
        bucket_lookup::S3Bucket,
        call::S3Call,
        error::{Result, S3Result},
        object::{delete, lock, write_context},
        rate_limit, response,
    },
};
use audit::{Event, Outcome};
use client::{Condition, ObjectName, Removal, Which};
use s3::{
    access::AccessRequest,
    object::deletion::{DeleteItem, DeleteObjectsBody},
    operation::Operation,
    xml::{XmlWriter, lossy},
};

const MIN_ITEM_BYTES: u64 = "<Object><Key>k</Key></Object>".len() as u64;

/// An object, version or delete marker that the caller may delete.
struct DeleteTarget {
    /// The index among the request's items.
    index: usize,
    key: ObjectName,
    which: Which,
    conditions: Vec<Condition>,
    bypasses_governance: bool,
}

/// Deletes up to a thousand objects or versions.
pub async fn delete_many(call: &mut S3Call, bucket: &S3Bucket) -> S3Result {
    let document =
        call.read_xml_for(&|length| deletion_bytes(length / MIN_ITEM_BYTES, length)).await?;
    let DeleteObjectsBody { quiet, items } = DeleteObjectsBody::from_xml(&document)?;
    if items.iter().any(|item| call.loses_slashes(item.key)) {
        call.check_slashes_are_unambiguous(bucket).await?;
    }
    let (mut access, mut targets) = (None, Vec::new());
    let mut outcomes = vec![Ok(Removal::default()); items.len()];
    let selected = select_aliases(call, bucket, &items).await?;
    for (index, item) in items.iter().enumerate() {
        match authorize_item(call, bucket, &mut access, index, item, selected[index]) {
            Ok(target) => targets.push(target),
            Err(error) => {
                call.gateway.audit_denial();
                outcomes[index] = Err(error);
            }
        }
        // Yield: a thousand evaluations of a long policy must not block other requests.
        tokio::task::coop::consume_budget().await;
    }
    if let Some(access) = access {
        rate_limit::throttle_in_bucket(call, bucket).await?;
        for DeleteTarget { key, which, conditions, .. } in &mut targets {
            delete::exclude_marker(&access, bucket, bucket.address(key, *which), conditions)
                .await?;
        }
        let (bypassing, others): (Vec<_>, _) =
            targets.into_iter().partition(|target| target.bypasses_governance);
        for batch in [bypassing, others] {
            for DeleteTarget { key, which, bypasses_governance, .. } in &batch {
                let action = Operation::DeleteObject.action(*which != Which::Current);
                let event =
                    event_on(action, Some(bucket.account()), Some(bucket.name()), Some(key));
                let target = bypasses_governance.then_some(s3::describe::BYPASS);
                call.gateway.open_audit(Event { target, ..event }, *which);
            }
            let removals = remove(call, &access, bucket, &batch).await?;
            for (target, removal) in batch.iter().zip(removals) {
                let (outcome, version, reason) = match &removal {
                    Ok(removal) => (Outcome::Ok, removed_version(removal), None),
                    Err(error) => (error.outcome(), None, Some(error.0.code.name())),
                };
                call.gateway.close_next_audit(outcome, version.as_deref(), reason);
                outcomes[target.index] = removal;
            }
        }
    }
    let mut xml = XmlWriter::new("DeleteResult");
    for (item, outcome) in
        items.iter().zip(outcomes).filter(|(_, outcome)| !quiet || outcome.is_err())
    {
        write_result(&mut xml, item, outcome);
    }
    Ok(response::xml(xml.finish()))
}

/// For each item whose version ID may be an alias, the version that it selects.
async fn select_aliases(
    call: &S3Call,
    bucket: &S3Bucket,
    items: &[DeleteItem<'_>],
) -> Result<Vec<Option<Which>>> {
    let mut selected = vec![None; items.len()];
    let Some(aliases) = Aliases::of(&call.gateway, bucket) else { return Ok(selected) };
    let (indexes, ids): (Vec<_>, Vec<_>) = (items.iter().enumerate())
        .filter_map(|(index, item)| {
            let id = item.version.filter(|id| may_be_alias(id))?;
            Some((index, (call.object_name(item.key).ok()?, id.to_owned())))
        })
        .unzip();
    let versions = aliases.select_all(&ids).await?;
    for (index, which) in indexes.into_iter().zip(versions) {
        selected[index] = Some(which);
    }
    Ok(selected)
}

/// Authorizes one item. Any permitted item supplies the `access` that the whole batch uses.
fn authorize_item(
    call: &S3Call,
    bucket: &S3Bucket,
    access: &mut Option<ClusterAccess>,
    index: usize,
    item: &DeleteItem<'_>,
    selected: Option<Which>,
) -> Result<DeleteTarget> {
    let key = call.object_name(item.key)?;
    let which = selected.map_or_else(|| s3::version::parse(item.version), Ok)?;
    let action = Operation::DeleteObject.action(which != Which::Current);
    let request = call.access_request(bucket, action, Some(&key), None);
    let request = AccessRequest { which, version_id: item.version, ..request };
    let conditional = AccessRequest { if_match: item.etag, ..request };
    *access = Some(call.authorize_delete(bucket, conditional, &item.conditions)?);
    let bypass = lock::bypasses_governance(call, bucket, request);
    Ok(DeleteTarget {
        index,
        key,
        which,
        conditions: item.conditions.clone(),
        bypasses_governance: bypass,
    })
}

/// Deletes targets of which all or none bypass governance retention. This is one call, unless the bucket has
/// a Swift version archive.
async fn remove(
    call: &S3Call,
    access: &ClusterAccess,
    bucket: &S3Bucket,
    batch: &[DeleteTarget],
) -> Result<Vec<Result<Removal>>> {
    if VersionArchive::of(&bucket.container).is_some() {
        let mut outcomes = Vec::with_capacity(batch.len());
        for DeleteTarget { key, which, conditions, bypasses_governance: bypass, .. } in batch {
            let address = bucket.address(key, *which);
            outcomes.push(
                delete::remove(call, access, bucket, address, conditions.clone(), *bypass).await,
            );
        }
        return Ok(outcomes);
    }
    let names: Vec<_> = batch.iter().map(|target| (target.key.clone(), target.which)).collect();
    let mut remove = access
        .client()
        .remove_objects(bucket.account(), bucket.name(), names)
        .conditions(batch.iter().map(|target| target.conditions.clone()).collect())
        .mark_missing();
    if batch.iter().all(|target| target.bypasses_governance) {
        remove = remove.bypass_governance();
    }
    if let Some(cause) = write_context::cause(call, bucket) {
        remove = remove.cause(cause);
    }
    Ok(remove.await?.into_iter().map(delete::ignore_missing).collect())
}

fn write_result(xml: &mut XmlWriter, item: &DeleteItem<'_>, outcome: Result<Removal>) {
    xml.element(if outcome.is_ok() { "Deleted" } else { "Error" }, |xml| {
        xml.text("Key", lossy(item.key)).optional("VersionId", item.version.map(lossy));
        match outcome.as_ref().map(delete::affected_marker) {
            Ok(None) => {}
            Ok(Some(marker)) => {
                xml.text("DeleteMarker", true);
                let requested = item.version.map(lossy);
                let id = marker.id.map(|id| requested.unwrap_or_else(|| s3::version::text(id)));
                xml.optional("DeleteMarkerVersionId", id);
            }
            Err(error) => {
                xml.text("Code", error.0.code.name()).text("Message", lossy(&error.0.message));
            }
        }
    });
}
