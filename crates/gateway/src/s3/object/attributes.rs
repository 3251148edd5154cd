//! GetObjectAttributes.

use crate::{
    http::headers,
    objects::{
        authority::Authority,
        place::Names,
        reader::{Found, How},
    },
    s3::{
        buckets::Bucket,
        call::Call,
        object::{conditions, keys, shown},
        refusal::{Outcome, Refusal, Result},
        reply,
    },
};
use client::Which;
use http::{HeaderMap, StatusCode};
use s3::{
    Code, access::Facts, listing::MOST_ENTRIES, object::encryption, operation::Operation, time,
    xml::Writer,
};

const KNOWN: [&str; 5] = ["ETag", "Checksum", "ObjectParts", "StorageClass", "ObjectSize"];

/// Answers with the attributes that are asked for. As on AWS the entity tag has no quotes here, and a
/// composite checksum has no number of parts.
pub async fn attributes(call: &mut Call, bucket: &Bucket) -> Outcome {
    let (authority, found) = find(call, bucket).await?;
    let (asked, etag) = (asked(&call.headers)?, shown::etag(&found));
    match conditions::of_read(call, "", &etag, found.content.modified) {
        Some(status @ StatusCode::NOT_MODIFIED) => return Ok(reply::empty(status)),
        Some(_) => return Err(Refusal::precondition()),
        None => {}
    }
    let mut xml = Writer::new("GetObjectAttributesResponse");
    xml.optional("ETag", asked.contains(&"ETag").then_some(etag));
    if let Some(sum) = shown::checksum_of(&found).filter(|_| asked.contains(&"Checksum")) {
        xml.element("Checksum", |xml| {
            shown::write_checksum(xml, Some(sum), None);
            xml.text("ChecksumType", s3::checksum::kind(sum));
        });
    }
    if asked.contains(&"ObjectParts") {
        write_parts(&mut xml, call, &authority, &found).await?;
    }
    let map = call.gateway.map().await?;
    let class = reply::storage_class(&found.object.entry.policy, &bucket.container, &map);
    xml.optional("StorageClass", asked.contains(&"StorageClass").then_some(class));
    if asked.contains(&"ObjectSize") && !found.content.open_ended {
        xml.text("ObjectSize", found.content.size);
    }
    let mut response = reply::xml(xml.finish());
    let modified = time::http(time::seconds(found.content.modified)).to_string();
    headers::set(response.headers_mut(), "last-modified", &modified);
    shown::set_id(response.headers_mut(), shown::id(&found));
    Ok(response)
}

/// The caller must be able to read the object too.
async fn find(call: &Call, bucket: &Bucket) -> Result<(Authority, Found)> {
    let (key, which) = (call.key()?, call.which()?);
    let reading = Operation::GetObject.action(which != Which::Current);
    let how = How { body: false, ..How::default() };
    let (authority, found) = call.locate(bucket, reading, key, which, how).await?;
    call.allow(bucket, call.action(), Some(key), Some(Facts::from(&found.object)))?;
    keys::open(call, found.object.encryption.as_ref(), encryption::KEY).await?;
    Ok((authority, found))
}

fn asked(headers: &HeaderMap) -> Result<Vec<&str>> {
    let lists = headers.get_all("x-amz-object-attributes").iter();
    let names = lists.flat_map(|list| list.to_str().unwrap_or_default().split(','));
    let names: Vec<_> = names.map(str::trim).collect();
    if names.is_empty() || !names.iter().all(|name| KNOWN.contains(name)) {
        let text = format!("x-amz-object-attributes must list some of {}.", KNOWN.join(", "));
        return Err(Code::InvalidArgument.because(text).into());
    }
    Ok(names)
}

fn number(call: &Call, name: &str) -> Result<Option<u32>> {
    let wrong = |_| Code::InvalidArgument.because(format!("{name} must be a number from 0 on."));
    Ok(call.header(name)?.map(str::parse).transpose().map_err(wrong)?)
}

async fn write_parts(
    xml: &mut Writer,
    call: &Call,
    authority: &Authority,
    found: &Found,
) -> Result<()> {
    let after = number(call, "x-amz-part-number-marker")?.unwrap_or(0);
    let limit = number(call, "x-amz-max-parts")?.unwrap_or(MOST_ENTRIES).min(MOST_ENTRIES);
    let Some(assembly) = found.object.entry.parts else { return Ok(()) };
    let Names { account, container, object } = &found.names;
    let list =
        authority.client().list_parts(account, container, object, assembly.upload, after, limit);
    let page = match list.await {
        // The version was removed meanwhile.
        Err(client::Error::NoSuchUpload(_)) => return Err(Refusal::no_key()),
        page => page?,
    };
    xml.element("ObjectParts", |xml| {
        xml.text("PartsCount", assembly.count).text("PartNumberMarker", after);
        xml.text("NextPartNumberMarker", page.parts.last().map_or(after, |part| part.number));
        xml.text("MaxParts", limit).text("IsTruncated", page.truncated);
        for part in &page.parts {
            xml.element("Part", |xml| {
                xml.text("PartNumber", part.number).text("Size", part.size);
                shown::write_checksum(xml, part.checksum.as_ref(), None);
            });
        }
    });
    Ok(())
}
