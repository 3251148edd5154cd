//! Finds the parts of a multipart version, on which its ETag depends.

use super::bucket::Bucket;
use futures::{StreamExt, TryStreamExt, stream};
use http::Method;
use md5::{Digest, Md5};
use model::MAX_PARTS;
use provider::api::{ApiResult, ListEntry};

/// The size of the parts in which a version is copied if its own are unknown.
const DEFAULT_BYTES: u64 = 64 << 20;

/// S3's limit for a part, or for a version without parts. MinIO allows more.
pub const MAX_BYTES: u64 = 5 << 30;

/// The number of parts that an ETag such as `…-3` states.
pub fn count(etag: &str) -> Option<u32> {
    let (md5, count) = etag.split_once('-')?;
    count.parse().ok().filter(|count| md5.len() == 32 && (1..=MAX_PARTS).contains(count))
}

/// The ETag of parts with these MD5s.
pub fn etag(md5s: &[[u8; 16]]) -> String {
    format!("{}-{}", hex::encode(Md5::digest(md5s.as_flattened())), md5s.len())
}

/// Cuts a version into parts of equal size, except for the last.
pub fn uniform(bucket: &Bucket, size: u64) -> Vec<u64> {
    // On MinIO's drives, each range of compressed data is read from the start.
    cut(size, if bucket.store.drives.is_some() { MAX_BYTES } else { DEFAULT_BYTES })
}

fn cut(size: u64, least: u64) -> Vec<u64> {
    let each = size.div_ceil(MAX_PARTS.into()).max(least);
    (0..size.div_ceil(each).max(1)).map(|index| each.min(size - index * each)).collect()
}

/// The sizes of a version's parts, if the source tells them.
///
/// MinIO's GetObjectAttributes returns encrypted sizes, and its HEAD is wrong if the part numbers have gaps. AWS's
/// GetObjectAttributes lists only parts with checksums. So the answer that adds up is taken.
pub async fn sizes(bucket: &Bucket, version: &ListEntry) -> ApiResult<Option<Vec<u64>>> {
    let Some(count) = count(&version.etag) else { return Ok(None) };
    let adds_up = |sizes: &Vec<u64>| {
        sizes.len() == count as usize
            && sizes.iter().all(|size| *size <= MAX_BYTES)
            && sizes.iter().sum::<u64>() == version.size
    };
    let usable = |answer: ApiResult<Vec<u64>>| match answer {
        Err(error) if error.is_transient() => Err(error),
        answer => Ok(answer.ok().filter(adds_up)),
    };
    if count == 1 {
        return usable(Ok(vec![version.size]));
    }
    if let Some(sizes) = usable(from_attributes(bucket, version).await)? {
        return Ok(Some(sizes));
    }
    let head = async |number: u32| {
        let request =
            || bucket.request(Method::HEAD, version).query("partNumber", &number.to_string());
        bucket.store.send(&request).await.map(|response| response.length().unwrap_or(0))
    };
    usable(stream::iter(1..=count).map(head).buffered(4).try_collect().await)
}

async fn from_attributes(bucket: &Bucket, version: &ListEntry) -> ApiResult<Vec<u64>> {
    let request = || {
        bucket
            .request(Method::GET, version)
            .query("attributes", "")
            .header("x-amz-object-attributes", "ObjectParts")
    };
    let root = bucket.store.send(&request).await?.xml().await?;
    root.required("ObjectParts")?
        .all("Part")
        .map(|part| Ok(part.value_of("Size")?.unwrap_or(0)))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn uniform_parts_cover_any_size() {
        for size in [0, 1, DEFAULT_BYTES, DEFAULT_BYTES + 1, 5 << 40, u64::MAX] {
            let sizes = cut(size, DEFAULT_BYTES);
            assert!((1..=MAX_PARTS as usize).contains(&sizes.len()));
            assert_eq!(sizes.iter().sum::<u64>(), size);
        }
    }
}
