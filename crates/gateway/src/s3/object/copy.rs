//! CopyObject: a link, which moves no bytes, where the copy can have the stored bytes of its source.

use crate::{
    objects::{
        authority::Authority,
        kept,
        reader::Found,
        write::{self, Draft},
    },
    s3::{
        buckets::Bucket,
        call::Call,
        object::{
            conditions, draft,
            intake::Intake,
            keys, patient,
            shown::{self, Current},
            source::CopySource,
        },
        refusal::{Outcome, Result},
        reply,
    },
};
use client::{Checksum, ChecksumAlgorithm, Description, Header, ObjectName, VersionId, Which};
use http::HeaderMap;
use s3::{
    Code, access::Facts, checksum, object::copy::replaces, operation::Operation, time, xml::Writer,
};

const METADATA: &str = "x-amz-metadata-directive";
const TAGGING: &str = "x-amz-tagging-directive";

/// Copies an object.
pub async fn copy(call: &mut Call, bucket: &Bucket) -> Outcome {
    if !replaces(&call.headers, TAGGING)? {
        // These tags are not stored, so they must not satisfy a policy either.
        call.headers.remove("x-amz-tagging");
    }
    let key = call.key()?.clone();
    let authority = call.permit_put(bucket, &key)?;
    let mut draft = draft::of(call, bucket).await?;
    let source = Box::pin(CopySource::find(call)).await?;
    source.check_size(source.found.content.size)?;
    inherit(call, bucket, &source, &mut draft.description)?;
    let place = bucket.place(&key, Which::Current);
    if source.found.names == place.names() && !changes_anything(call, &source, &draft)? {
        let text = "A copy onto itself must change the object's metadata, tags, storage class, \
                    website redirect location, checksum or encryption.";
        return Err(Code::InvalidRequest.because(text).into());
    }
    conditions::check_early(&authority, place, &draft.request).await?;

    let mut told = keys::shown(call, draft.protection.encryption.as_ref());
    source.set_version(&mut told);
    let of_source = shown::checksum_of(&source.found).map(|sum| sum.algorithm);
    let algorithm = draft::checksum_algorithm(call)?.or(of_source);
    let link = match algorithm == of_source {
        true => as_link(call, bucket, &source, &draft).await?,
        false => None,
    };
    let (bucket, found) = (bucket.clone(), source.found);
    let copying = Copying { authority, bucket, key, found, draft, link, algorithm };
    patient::answer(&call.front.transaction, told, Box::pin(copying.run())).await
}

/// Gives the copy the metadata and the tags of its source, unless the request replaces them.
fn inherit(
    call: &Call,
    bucket: &Bucket,
    source: &CopySource,
    copy: &mut Description,
) -> Result<()> {
    let object = &source.found.object;
    let from = &object.description;
    if !replaces(&call.headers, METADATA)? {
        copy.media_type.clone_from(&from.media_type);
        copy.properties.clone_from(&from.properties);
        copy.properties.retain(|key, _| !kept::is_own(key));
        // A redirect belongs to one key, and is never copied.
        copy.headers.retain(|header, _| *header == Header::Redirect);
        copy.headers.extend(from.headers.clone().into_iter().filter(|it| it.0 != Header::Redirect));
    }
    if !replaces(&call.headers, TAGGING)? && !from.tags.is_empty() && !source.found.linked {
        let action = Operation::GetObjectTagging.action(source.by_version);
        call.allow(&source.bucket, action, Some(&object.entry.name), Some(Facts::from(object)))?;
        call.allow_copied_tags(bucket, &from.tags)?;
        copy.tags.clone_from(&from.tags);
    }
    Ok(())
}

fn changes_anything(call: &Call, source: &CopySource, draft: &Draft) -> Result<bool> {
    let changing = ["x-amz-storage-class", "x-amz-checksum-algorithm", Header::Redirect.name()];
    Ok(source.by_version
        || source.key.is_some()
        || draft.key.is_some()
        || replaces(&call.headers, METADATA)?
        || replaces(&call.headers, TAGGING)?
        || changing.into_iter().any(|name| call.headers.contains_key(name)))
}

/// The copy as a link, if it can be one. The entity tag of a copy is one MD5, so its source must have
/// one. An encrypted link has the data key of its source, under its own seal.
async fn as_link(
    call: &Call,
    bucket: &Bucket,
    source: &CopySource,
    draft: &Draft,
) -> Result<Option<Draft>> {
    let (entry, map) = (&source.found.object.entry, call.gateway.map().await?);
    let policy = map.choose_policy(
        draft.policy.as_ref(),
        bucket.container.policy.as_ref(),
        Some(entry.size),
    );
    let same_bytes = source.found.is_plain()
        && entry.md5.is_some()
        && policy.is_ok_and(|policy| policy.name == entry.policy)
        && source.key.is_some() == draft.key.is_some();
    let mut link = same_bytes.then(|| draft.clone());
    if let (Some(link), Some(key)) = (&mut link, &source.key) {
        link.protection.encryption = keys::seal(call, bucket, key).await?;
    }
    Ok(link)
}

/// A copy that has passed all checks.
struct Copying {
    authority: Authority,
    bucket: Bucket,
    key: ObjectName,
    found: Found,
    /// The copy if its bytes are written.
    draft: Draft,
    /// The copy if it is a link.
    link: Option<Draft>,
    algorithm: Option<ChecksumAlgorithm>,
}

/// A copy that is stored.
struct Copied {
    id: Option<VersionId>,
    modified: u64,
    etag: String,
    sum: Option<Checksum>,
}

impl Copying {
    async fn run(mut self) -> Result<(HeaderMap, String)> {
        let Copied { id, modified, etag, sum } = match self.link().await? {
            Some(linked) => linked,
            None => self.write().await?,
        };
        let mut told = HeaderMap::new();
        reply::set_version(&mut told, shown::VERSION, id);
        let (size, tags) = (self.found.content.size, &self.draft.description.tags);
        Current { key: &self.key, size, tags, modified }.set_expiration(&mut told, &self.bucket);
        let mut xml = Writer::new("CopyObjectResult");
        xml.text("LastModified", time::iso(time::seconds(modified)));
        xml.text("ETag", shown::quoted(&etag));
        shown::write_checksum(&mut xml, sum.as_ref(), None);
        xml.optional("ChecksumType", sum.as_ref().map(checksum::kind));
        Ok((told, xml.finish()))
    }

    async fn link(&mut self) -> Result<Option<Copied>> {
        let Some(draft) = self.link.take() else { return Ok(None) };
        let Self { authority, bucket, key, found, .. } = self;
        let (place, entry) = (bucket.place(key, Which::Current), &found.object.entry);
        let linked =
            write::link(authority, &bucket.container, place, (&found.names, entry), draft).await?;
        let (etag, sum) = (reply::etag(entry), entry.checksum.clone());
        Ok(linked.map(|linked| Copied { id: linked.id, modified: linked.time, etag, sum }))
    }

    async fn write(&self) -> Result<Copied> {
        let Self { authority, bucket, key, found: Found { content, .. }, .. } = self;
        let algorithm = self.algorithm.unwrap_or(checksum::DEFAULT);
        let Intake { source, length, verify, sums } =
            Intake::of_content(content, 0..content.size, algorithm)?;
        let (place, draft) = (bucket.place(key, Which::Current), self.draft.clone());
        let bytes = (source, length);
        let stored =
            write::write(authority, &bucket.container, place, draft, bytes, verify).await?;
        let sum = sums.get().map(|sums| sums.kept.clone());
        Ok(Copied { id: stored.id, modified: stored.time, etag: stored.etag(), sum })
    }
}
