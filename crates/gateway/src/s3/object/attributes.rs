//! GetObjectAttributes.

use crate::{
    http::headers,
    objects::{
        address::FullObjectName,
        cluster_access::ClusterAccess,
        reader::{ResolveOptions, ResolvedObject},
    },
    s3::{
        bucket_lookup::S3Bucket,
        call::S3Call,
        error::{Result, S3Error, S3Result},
        object::{class, conditions, data_keys, fields},
        response,
    },
};
use client::Which;
use http::{HeaderMap, StatusCode};
use s3::{
    Code, access::ObjectFacts, listing::MAX_ENTRIES, object::encryption, operation::Operation,
    time, xml::XmlWriter,
};

const ATTRIBUTES: [&str; 5] = ["ETag", "Checksum", "ObjectParts", "StorageClass", "ObjectSize"];

/// Returns the requested attributes. As on AWS, the ETag has no quotes here, and a composite checksum has no
/// part count.
pub async fn attributes(call: &mut S3Call, bucket: &S3Bucket) -> S3Result {
    let (access, resolved) = find(call, bucket).await?;
    let (requested, etag) = (requested_attributes(&call.headers)?, fields::etag(&resolved));
    match conditions::failed_read_condition(call, "", &etag, resolved.data.modified) {
        Some((status @ StatusCode::NOT_MODIFIED, _)) => return Ok(response::empty(status)),
        Some((_, header)) => return Err(S3Error::precondition_of(&header)),
        None => {}
    }
    let mut xml = XmlWriter::new("GetObjectAttributesResponse");
    xml.optional("ETag", requested.contains(&"ETag").then_some(etag));
    if let Some(sum) = fields::checksum_of(&resolved).filter(|_| requested.contains(&"Checksum")) {
        xml.element("Checksum", |xml| {
            fields::write_checksum(xml, Some(sum), None);
            xml.text("ChecksumType", s3::checksum::kind(sum));
        });
    }
    if requested.contains(&"ObjectParts") {
        write_parts(&mut xml, call, &access, &resolved).await?;
    }
    let classes = call.gateway.storage_classes().await?;
    let class = class::of(&resolved.object, &classes, bucket);
    xml.optional("StorageClass", requested.contains(&"StorageClass").then_some(class));
    if requested.contains(&"ObjectSize") && !resolved.data.is_open_ended {
        xml.text("ObjectSize", resolved.data.size);
    }
    let mut response = response::xml(xml.finish());
    let modified = time::http(time::seconds(resolved.data.modified)).to_string();
    headers::set(response.headers_mut(), "last-modified", &modified);
    fields::set_version_id(response.headers_mut(), fields::version_id(&resolved));
    Ok(response)
}

/// Looks up the object. The caller must also be allowed to read it.
async fn find(call: &S3Call, bucket: &S3Bucket) -> Result<(ClusterAccess, ResolvedObject)> {
    let (key, which) = (call.key()?, call.which()?);
    let read_action = Operation::GetObject.action(which != Which::Current);
    let options = ResolveOptions { read_data: false, ..ResolveOptions::default() };
    let (access, resolved) = call.resolve_object(bucket, read_action, key, which, options).await?;
    call.require(bucket, call.action(), Some(key), Some(ObjectFacts::from(&resolved.object)))?;
    let sealed = resolved.object.encryption.as_ref();
    data_keys::open_sse_c(call, sealed, encryption::CUSTOMER_KEY_HEADERS)?;
    Ok((access, resolved))
}

fn requested_attributes(headers: &HeaderMap) -> Result<Vec<&str>> {
    let lists = headers.get_all("x-amz-object-attributes").iter();
    let names = lists.flat_map(|list| list.to_str().unwrap_or_default().split(','));
    let names: Vec<_> = names.map(str::trim).collect();
    if names.is_empty() || !names.iter().all(|name| ATTRIBUTES.contains(name)) {
        let text =
            format!("x-amz-object-attributes must list one or more of {}.", ATTRIBUTES.join(", "));
        return Err(Code::InvalidArgument.because(text).into());
    }
    Ok(names)
}

fn numeric_header(call: &S3Call, name: &str) -> Result<Option<u32>> {
    let invalid =
        |_| Code::InvalidArgument.because(format!("{name} must be a non-negative integer."));
    Ok(call.header(name)?.map(str::parse).transpose().map_err(invalid)?)
}

async fn write_parts(
    xml: &mut XmlWriter,
    call: &S3Call,
    access: &ClusterAccess,
    resolved: &ResolvedObject,
) -> Result<()> {
    let after = numeric_header(call, "x-amz-part-number-marker")?.unwrap_or(0);
    let limit = numeric_header(call, "x-amz-max-parts")?.unwrap_or(MAX_ENTRIES).min(MAX_ENTRIES);
    let Some(assembly) = resolved.object.entry.parts else { return Ok(()) };
    let FullObjectName { account, container, object } = &resolved.full_name;
    let list =
        access.client().list_parts(account, container, object, assembly.upload, after, limit);
    let page = match list.await {
        // The version was removed concurrently.
        Err(client::Error::NoSuchUpload(_)) => return Err(S3Error::no_key()),
        page => page?,
    };
    xml.element("ObjectParts", |xml| {
        xml.text("PartsCount", assembly.count).text("PartNumberMarker", after);
        xml.text("NextPartNumberMarker", page.parts.last().map_or(after, |part| part.number));
        xml.text("MaxParts", limit).text("IsTruncated", page.truncated);
        for part in &page.parts {
            xml.element("Part", |xml| {
                xml.text("PartNumber", part.number).text("Size", part.size);
                fields::write_checksum(xml, fields::checksum_of_part(resolved, part), None);
            });
        }
    });
    Ok(())
}
