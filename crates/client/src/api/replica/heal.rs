//! Finding and replacing the lost data of a container.

use crate::{
    Error, Source,
    management::replication::{Replication, replication_call},
    read::locate::fetch_shown,
    rpc::{container_handle::ContainerHandle, metadata::call},
    write::{
        blob::BlobWrite, chunk_map::stage_extents, commit_outcome::commit_or_abort,
        orphans::OrphanGuard, prepare::MetadataPlacer,
    },
};
use boxed::boxed;
use model::{
    BlobId, ContainerId, DataCheck, EncryptionMark, FooterMark, HEALING_SESSION, Hash, JobId,
    Label, LostCursor, Object, Version, VersionPosition, Which,
};
use proto::v1::{self, directory_client::DirectoryClient, replicas_client::ReplicasClient};
use std::{collections::BTreeSet, sync::Arc};

#[doc(hidden)]
impl Replication {
    /// Returns up to `limit` of the container's versions that repair or the census found unreadable, in order.
    #[boxed]
    pub async fn lost(&self, limit: usize) -> Result<Vec<VersionPosition>, Error> {
        let mut lost = BTreeSet::new();
        let mut next = Some(LostCursor::default());
        while let Some(cursor) = next
            && lost.len() < limit
        {
            let (page, after_page) = self.lost_page(cursor).await?;
            lost.extend(page);
            next = after_page;
        }
        Ok(lost.into_iter().take(limit).collect())
    }

    /// The unreadable versions that a metadata node confirms in about a second, and where the listing continues.
    #[boxed]
    pub async fn lost_page(
        &self,
        cursor: LostCursor,
    ) -> Result<(Vec<VersionPosition>, Option<LostCursor>), Error> {
        let LostCursor { counted, after } = cursor;
        let ContainerHandle { metadata, account, container, .. } = &self.handle;
        let id = ContainerId::of(account, container);
        let request = v1::ListLostObjectsRequest {
            partition: metadata.map().await?.slots.partition_of(id.slot()).0,
            after: after
                .map(|(blob, metachunk)| v1::LostMetachunk { blob: blob.0.to_vec(), metachunk }),
            counted,
            only_in: Some(id.0.to_vec()),
            lost_keys_from: None,
        };
        let route = self.handle.route();
        let page =
            call!(metadata, route, Read, DirectoryClient::list_lost_objects, request).await?;
        let mut lost = Vec::new();
        for object in page.objects {
            if object.account == account.as_str() && object.container == container.as_str() {
                let name = object.object.parse()?;
                lost.push(VersionPosition { name, version: Version(object.version) });
            }
        }
        let next = match page.next {
            Some(last) => {
                let after = Some((BlobId::try_from(&last.blob[..])?, last.metachunk));
                Some(LostCursor { counted, after })
            }
            None if counted => None,
            None => Some(LostCursor { counted: true, after: None }),
        };
        Ok((lost, next))
    }

    /// Replaces the stored bytes of a version, or of its part with this number. The metadata nodes reject bytes whose
    /// hash is not the recorded one. A version without any hash must not be locked, and `modified`, the time of the
    /// copy that `source` reads, must be one that the version has had with its present data.
    #[boxed]
    pub async fn heal(
        &self,
        object: &Object,
        part: Option<u32>,
        modified: u64,
        source: Source,
    ) -> Result<(), Error> {
        let orphans = Arc::new(OrphanGuard::new(self.client.chunk_servers.clone()));
        let outcome = Box::pin(self.write_healed(object, part, modified, source, &orphans)).await;
        if outcome.is_err() {
            orphans.clean_up().await;
        }
        outcome
    }

    async fn write_healed(
        &self,
        object: &Object,
        part: Option<u32>,
        modified: u64,
        source: Source,
        orphans: &Arc<OrphanGuard>,
    ) -> Result<(), Error> {
        let handle = &ContainerHandle { session: Some(HEALING_SESSION), ..self.handle.clone() };
        let name = &object.entry.name;
        let encrypted = object.encryption.is_some();
        let placer = MetadataPlacer {
            policy: Some(object.entry.policy.clone()),
            size: source.size,
            object: Some(name.clone()),
            shrinks: true,
            encrypted,
            ..MetadataPlacer::new(handle)
        };
        let prepared = &placer.begin(false).await?;
        // A salvage must not take these bytes for a new upload.
        let content = match object.entry.parts.zip(part) {
            Some((parts, number)) => {
                FooterMark::RewrittenPart.apply(Label::content_of_part(parts.upload, number))
            }
            None => Label::content_of_reencoded(prepared.blob.slot(), object.entry.version),
        };
        let content = EncryptionMark::new(encrypted).apply(content);
        let client = &self.client;
        let blob_write =
            BlobWrite { client, handle, object: name, prepared, content, orphans, shrinks: true };
        let written = blob_write.run(source, false).await?;
        let extents = vec![prepared.extent(written.metachunks)];
        let request = &v1::HealDataRequest {
            request_id: handle.metadata.request_id(),
            account: handle.account.to_string(),
            container: handle.container.to_string(),
            object: name.to_string(),
            version: object.entry.version.0,
            part,
            hash: written.hash.0.to_vec(),
            modified,
            extents: stage_extents(handle, prepared.incarnation, extents).await?,
        };
        let route = handle.route();
        let send = |metadata: Arc<crate::rpc::metadata::MetadataRpc>| async move {
            call!(metadata, route, Write, ReplicasClient::heal_data, request.clone()).await
        };
        commit_or_abort(handle, &[prepared.blob], orphans, send).await.map(drop)
    }

    /// Records the hash of the stored bytes that a version without a hash had at its time `modified`.
    #[boxed]
    pub async fn record_mirror_hash(
        &self,
        at: &VersionPosition,
        modified: u64,
        hash: Hash,
    ) -> Result<(), Error> {
        let ContainerHandle { metadata, account, container, .. } = &self.handle;
        let request = v1::RecordMirrorHashRequest {
            request_id: metadata.request_id(),
            account: account.to_string(),
            container: container.to_string(),
            object: at.name.to_string(),
            version: at.version.0,
            hash: hash.0.to_vec(),
            modified,
        };
        let route = self.handle.route();
        call!(metadata, route, Write, ReplicasClient::record_mirror_hash, request).await?;
        Ok(())
    }

    /// Whether such a hash is recorded for the version's present data.
    #[boxed]
    pub async fn has_mirror_hash(&self, at: &VersionPosition) -> Result<bool, Error> {
        let shown = fetch_shown(&self.handle, &at.name, Which::Number(at.version)).await?;
        Ok(shown.has_mirror_hash)
    }

    /// Adds to what the running comparison has checked.
    #[boxed]
    pub async fn record_data_check(&self, holder: JobId, check: DataCheck) -> Result<(), Error> {
        replication_call!(
            self.handle,
            record_data_check,
            RecordDataCheckRequest {
                request_id: self.handle.metadata.request_id(),
                holder: holder.0.to_vec(),
                check: Some(check.into()),
            }
        )?;
        Ok(())
    }
}
