//! CopyObject. Where possible the copy is a hard link: it shares the source's stored data, and no bytes move.

use crate::{
    objects::{
        cluster_access::ClusterAccess,
        internal_metadata,
        reader::ResolvedObject,
        write::{self, VersionDraft, link},
    },
    s3::{
        bucket_lookup::S3Bucket,
        call::S3Call,
        error::{Result, S3Result},
        object::{
            conditions,
            copy_source::CopySource,
            data_keys, draft,
            fields::{self, LifecycleSubject},
            input::UploadInput,
            keep_alive,
        },
        response,
    },
};
use client::{
    Checksum, ChecksumAlgorithm, Description, Header, ObjectEntry, ObjectName, Which,
    types::VersionId,
};
use http::HeaderMap;
use s3::{
    Code, access::ObjectFacts, checksum, object::copy::replaces, operation::Operation, time,
    xml::XmlWriter,
};

const METADATA_DIRECTIVE: &str = "x-amz-metadata-directive";
const TAGGING_DIRECTIVE: &str = "x-amz-tagging-directive";

/// Copies an object.
pub async fn copy(call: &mut S3Call, bucket: &S3Bucket) -> S3Result {
    if !replaces(&call.headers, TAGGING_DIRECTIVE)? {
        // These tags are not stored, so they must not satisfy a policy either.
        call.headers.remove("x-amz-tagging");
    }
    let key = call.key()?.clone();
    let access = call.authorize_put(bucket, &key)?;
    let mut draft = draft::from_request(call, bucket).await?;
    let source = Box::pin(CopySource::find(call)).await?;
    source.check_size(source.resolved.data.size)?;
    inherit(call, bucket, &source, &mut draft.description)?;
    let address = bucket.address(&key, Which::Current);
    if source.resolved.full_name == address.full_name() && !changes_anything(call, &source, &draft)?
    {
        let text = "A copy onto itself must change the object's metadata, tags, storage class, \
                    website redirect location, checksum or encryption.";
        return Err(Code::InvalidRequest.because(text).into());
    }
    conditions::check_early(&access, address, &draft.context).await?;

    let mut headers = data_keys::draft_headers(call, &draft).await?;
    source.set_version(&mut headers);
    let algorithm = draft::checksum_algorithm(call)?;
    let source = source.resolved;
    let keeps_policy = keeps_policy(call, bucket, &source.object.entry, &draft).await?;
    let task =
        CopyTask { access, bucket: bucket.clone(), key, source, draft, keeps_policy, algorithm };
    keep_alive::respond(call, bucket, headers, Box::pin(task.run())).await
}

/// Gives the copy the metadata and the tags of its source, unless the request replaces them.
fn inherit(
    call: &S3Call,
    bucket: &S3Bucket,
    source: &CopySource,
    copy: &mut Description,
) -> Result<()> {
    let object = &source.resolved.object;
    let source_metadata = &object.description;
    if !replaces(&call.headers, METADATA_DIRECTIVE)? {
        copy.media_type.clone_from(&source_metadata.media_type);
        // The storage class is an internal property, and comes from the request.
        copy.properties.retain(|key, _| internal_metadata::is_internal(key));
        let inherited = source_metadata.properties.clone().into_iter();
        copy.properties.extend(inherited.filter(|(key, _)| !internal_metadata::is_internal(key)));
        // A redirect belongs to one key, and is never copied.
        copy.headers.retain(|header, _| *header == Header::Redirect);
        copy.headers.extend(
            source_metadata.headers.clone().into_iter().filter(|pair| pair.0 != Header::Redirect),
        );
    }
    if !replaces(&call.headers, TAGGING_DIRECTIVE)?
        && !source_metadata.tags.is_empty()
        && !source.resolved.via_symlink
    {
        let action = Operation::GetObjectTagging.action(source.by_version);
        call.require(
            &source.bucket,
            action,
            Some(&object.entry.name),
            Some(ObjectFacts::from(object)),
        )?;
        call.authorize_copied_tags(bucket, &source_metadata.tags)?;
        copy.tags.clone_from(&source_metadata.tags);
    }
    Ok(())
}

fn changes_anything(call: &S3Call, source: &CopySource, draft: &VersionDraft) -> Result<bool> {
    let changing = ["x-amz-storage-class", "x-amz-checksum-algorithm", Header::Redirect.name()];
    Ok(source.by_version
        || source.resolved.object.encryption.is_some()
        || draft.key.is_some()
        || replaces(&call.headers, METADATA_DIRECTIVE)?
        || replaces(&call.headers, TAGGING_DIRECTIVE)?
        || changing.into_iter().any(|name| call.headers.contains_key(name)))
}

/// Whether the copy gets the storage policy of its source, as a link must.
async fn keeps_policy(
    call: &S3Call,
    bucket: &S3Bucket,
    source: &ObjectEntry,
    draft: &VersionDraft,
) -> Result<bool> {
    let classes = call.gateway.storage_classes().await?;
    // The policy of a multipart object does not depend on its size.
    let size = source.parts.is_none().then_some(source.size);
    let policy = classes.choose(draft.policy.as_ref().or(bucket.storage_policy()), size);
    Ok(policy.is_some_and(|policy| policy.name == *classes.goals.resolve(&source.policy)))
}

/// A copy that has passed all checks.
struct CopyTask {
    access: ClusterAccess,
    bucket: S3Bucket,
    key: ObjectName,
    source: ResolvedObject,
    draft: VersionDraft,
    keeps_policy: bool,
    /// The checksum algorithm that the request names.
    algorithm: Option<ChecksumAlgorithm>,
}

/// The result of a copy.
struct CopyResult {
    id: Option<VersionId>,
    modified: u64,
    etag: String,
    checksum: Option<Checksum>,
}

impl CopyTask {
    async fn run(self) -> Result<(HeaderMap, String)> {
        let CopyResult { id, modified, etag, checksum: sum } = match self.link().await? {
            Some(linked) => linked,
            None => self.write().await?,
        };
        let mut headers = HeaderMap::new();
        response::set_version(&mut headers, fields::VERSION, id);
        let (size, tags) = (self.source.data.size, &self.draft.description.tags);
        LifecycleSubject { key: &self.key, size, tags, modified }
            .set_expiration(&mut headers, &self.bucket);
        let mut xml = XmlWriter::new("CopyObjectResult");
        xml.text("LastModified", time::iso(time::seconds(modified)));
        xml.text("ETag", fields::quoted(&etag));
        let parts = self.source.object.entry.parts.map(|parts| parts.count);
        fields::write_checksum(&mut xml, sum.as_ref(), parts);
        xml.optional("ChecksumType", sum.as_ref().map(checksum::kind));
        Ok((headers, xml.finish()))
    }

    async fn link(&self) -> Result<Option<CopyResult>> {
        if !self.keeps_policy {
            return Ok(None);
        }
        let Self { access, bucket, key, source, algorithm, .. } = self;
        let (address, draft) = (bucket.address(key, Which::Current), self.draft.clone());
        let linked = link::object(access, &bucket.container, address, source, draft, *algorithm);
        Ok(linked.await?.map(|linked| CopyResult {
            id: linked.id,
            modified: linked.time,
            etag: linked.md5.map_or_else(|| response::etag(&source.object.entry), hex::encode),
            checksum: linked.checksum,
        }))
    }

    async fn write(&self) -> Result<CopyResult> {
        let Self { access, bucket, key, source: ResolvedObject { data, .. }, .. } = self;
        let source_algorithm = fields::checksum_of(&self.source).map(|sum| sum.algorithm);
        let algorithm = self.algorithm.or(source_algorithm).unwrap_or(checksum::DEFAULT);
        let UploadInput { source, length, verify, checksums: sums } =
            UploadInput::of_range(data, 0..data.size, algorithm)?;
        let (address, draft) = (bucket.address(key, Which::Current), self.draft.clone());
        let bytes = (source, length);
        let stored = write::write(access, &bucket.container, address, draft, bytes, verify).await?;
        let sum = sums.get().map(|sums| sums.stored.clone());
        Ok(CopyResult { id: stored.id, modified: stored.time, etag: stored.etag(), checksum: sum })
    }
}
