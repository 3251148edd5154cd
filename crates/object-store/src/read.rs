//! Reading an object's metadata and data. Conditions, size and data all refer to one version.

use crate::{
    attributes::attributes_of,
    bucket::CairnStore,
    error::invalid,
    identifiers::{object_meta, object_name, parse_version, quoted, unquoted},
};
use bytes::Bytes;
use cairn_client::{ByteRange, Object, OpenObject};
use futures::{StreamExt, TryStreamExt, stream};
use object_store::{
    Error, GetOptions, GetRange, GetResult, GetResultPayload, OBJECT_STORE_COALESCE_DEFAULT,
    Result, coalesce_ranges, path::Path,
};
use std::ops::Range;

/// The properties that mark an object whose data is in other objects.
const INDIRECTIONS: [&str; 3] = ["swift:slo", "swift:x-object-manifest", "swift:x-symlink-target"];

impl CairnStore {
    pub(crate) async fn read(&self, path: &Path, options: GetOptions) -> Result<GetResult> {
        let name = object_name(path)?;
        let which = parse_version(options.version.as_deref())?;
        if options.head {
            let show = self.client.show_object(&self.account, &self.bucket, &name).which(which);
            let object = show.await.map_err(|error| self.error(error, path))?;
            return result_without_data(path, &object, options);
        }

        let get = self.client.get_object(&self.account, &self.bucket, &name).which(which);
        let get = get.ranges(options.range.as_ref().map(requested_range));
        let opened = get.open().await.map_err(|error| self.error(error, path))?;
        let mut result = result_without_data(path, opened.object(), options)?;
        if !result.range.is_empty() {
            let download = opened.read([span(&result.range)]);
            let download = download.map_err(|error| self.error(error, path))?;
            let (store, path) = (self.clone(), path.clone());
            let data = download.map_err(move |error| store.error(error, &path));
            result.payload = GetResultPayload::Stream(data.boxed());
        }
        Ok(result)
    }

    /// Locates the object once, so that an overwrite cannot mix two versions.
    pub(crate) async fn read_ranges(
        &self,
        path: &Path,
        ranges: &[Range<u64>],
    ) -> Result<Vec<Bytes>> {
        let spans: Vec<_> = ranges.iter().filter(|range| !range.is_empty()).map(span).collect();
        let get = self.client.get_object(&self.account, &self.bucket, &object_name(path)?);
        let opened = get.ranges(spans).open().await.map_err(|error| self.error(error, path))?;
        check_has_own_data(path, opened.object())?;

        let size = opened.object().entry.size;
        let ranges: Vec<_> = ranges.iter().map(|range| clip(range, size)).collect::<Result<_>>()?;
        let fetch = |range| self.fetch_range(&opened, path, range);
        coalesce_ranges(&ranges, fetch, OBJECT_STORE_COALESCE_DEFAULT).await
    }

    async fn fetch_range(
        &self,
        opened: &OpenObject,
        path: &Path,
        range: Range<u64>,
    ) -> Result<Bytes> {
        if range.is_empty() {
            return Ok(Bytes::new());
        }
        let download = opened.read([span(&range)]).map_err(|error| self.error(error, path))?;
        download.bytes().await.map_err(|error| self.error(error, path))
    }
}

/// Checks the options' conditions and range against the object.
fn result_without_data(path: &Path, object: &Object, mut options: GetOptions) -> Result<GetResult> {
    check_has_own_data(path, object)?;
    let meta = object_meta(path.clone(), &object.entry);
    options.if_match = options.if_match.as_deref().map(quote_each);
    options.if_none_match = options.if_none_match.as_deref().map(quote_each);
    options.check_preconditions(&meta)?;
    let range = match &options.range {
        Some(range) => range.as_range(meta.size).map_err(invalid)?,
        None => 0..meta.size,
    };
    Ok(GetResult {
        payload: GetResultPayload::Stream(stream::empty().boxed()),
        meta,
        range,
        attributes: attributes_of(&object.description),
        extensions: Default::default(),
    })
}

/// The stored bytes of a manifest or a symlink are not those that S3 clients read.
fn check_has_own_data(path: &Path, object: &Object) -> Result<()> {
    if INDIRECTIONS.iter().any(|key| object.properties.contains_key(*key)) {
        let message = format!("{path} is a large object or a symlink of Swift: read it through S3");
        return Err(Error::NotSupported { source: message.into() });
    }
    Ok(())
}

/// S3 also accepts ETags without quotes, but `check_preconditions` compares them literally.
fn quote_each(list: &str) -> String {
    if list.trim() == "*" {
        return "*".to_owned();
    }
    let etags: Vec<_> = list.split(',').map(|etag| quoted(unquoted(etag))).collect();
    etags.join(",")
}

/// An empty range within the object is allowed: a reader of a file format may compute one.
fn clip(range: &Range<u64>, size: u64) -> Result<Range<u64>> {
    if range.start == range.end && range.end <= size {
        return Ok(range.clone());
    }
    GetRange::Bounded(range.clone()).as_range(size).map_err(invalid)
}

/// The range that `cairn top` counts as the download.
fn requested_range(range: &GetRange) -> ByteRange {
    match range {
        GetRange::Bounded(range) => span(range),
        GetRange::Offset(first) => ByteRange::From(*first),
        GetRange::Suffix(count) => ByteRange::Last(*count),
    }
}

fn span(range: &Range<u64>) -> ByteRange {
    ByteRange::Span { first: range.start, last: range.end.saturating_sub(1) }
}
