//! ListObjectVersions.

use crate::s3::{
    aliases::{self, Aliases},
    bucket_lookup::S3Bucket,
    call::S3Call,
    error::{Result, S3Result},
    listing::page::{PageRequest, S3ListPage},
    response,
};
use client::{ListedName, ObjectName, Version, Which, types::VersionId};
use s3::{Code, version};
use std::collections::BTreeMap;

/// ListObjectVersions.
pub async fn list(call: &mut S3Call, bucket: &S3Bucket) -> S3Result {
    let access = call.authorize(bucket, call.action(), None, None)?;
    let key = call.query.get("key-marker").unwrap_or_default();
    let id = call.query.get("version-id-marker").filter(|id| !id.is_empty());
    if id.is_some() && key.is_empty() {
        let text = "A version-id marker cannot be specified without a key marker.";
        return Err(Code::InvalidArgument.because(text).into());
    }
    let marker = match id {
        Some(id) => aliases::parse_marker(&call.gateway, bucket, key, id).await?,
        None => Which::Current,
    };
    let after = match marker {
        Which::Null => Some(access.resolve_null_marker(&bucket.container, key).await?),
        which => which.number(),
    };
    let request = PageRequest::Versions((key.to_owned(), after));
    let page = S3ListPage::read(call, &access, bucket, request).await?;
    let aliases = aliases_in(call, bucket, &page).await?;
    let params = page.params;
    let mut xml = page.begin("ListVersionsResult", &params.encode(params.prefix));
    xml.text("KeyMarker", params.encode(key)).text("VersionIdMarker", id.unwrap_or_default());
    if let Some((name, number)) = page.next_marker() {
        // The cached role may be older than the first alias.
        let has_aliases = bucket.role.aliases || aliases.values().any(|ids| !ids.is_empty());
        let id = number.map(|number| aliases::marker(number, has_aliases));
        xml.text("NextKeyMarker", params.encode(name)).optional("NextVersionIdMarker", id);
    }
    Ok(response::xml(page.finish(xml, |xml, entry| {
        xml.element(if entry.marker { "DeleteMarker" } else { "Version" }, |xml| {
            page.write_entry(xml, entry, true);
            match aliases.get(&entry.name).and_then(|of_name| of_name.get(&entry.version)) {
                Some(alias) => xml.text("VersionId", alias),
                None => xml.text("VersionId", version::text(entry.id.unwrap_or(VersionId::Null))),
            };
            xml.text("IsLatest", entry.latest);
        });
    })))
}

async fn aliases_in(
    call: &S3Call,
    bucket: &S3Bucket,
    page: &S3ListPage<'_>,
) -> Result<BTreeMap<ObjectName, BTreeMap<Version, String>>> {
    let mut found = BTreeMap::<_, BTreeMap<_, _>>::new();
    let Some(aliases) = Aliases::of(&call.gateway, bucket) else { return Ok(found) };
    let versions = Vec::from_iter(page.items.iter().filter_map(|item| match item {
        ListedName::Entry(entry) if matches!(entry.id, Some(VersionId::Number(_))) => {
            Some((entry.name.clone(), entry.version))
        }
        _ => None,
    }));
    let ids = aliases.of_versions(&versions).await?;
    for ((name, version), alias) in versions.into_iter().zip(ids) {
        found.entry(name).or_default().extend(alias.map(|alias| (version, alias)));
    }
    Ok(found)
}
