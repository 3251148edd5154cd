//! The steps of re-encoding. Each reads its data's current state, so a job for data that has changed does no harm.

use super::{
    limits::{NodeLimits, Owner, PACE_BYTES},
    locks,
    segment::Segment,
};
use crate::{
    Config,
    blobs::{BlobAccess, check_hash},
    draft::PackDraft,
    job,
};
use client::{
    Download, Source,
    pack::{StreamedBlob, WrittenBlob},
};
use futures::{TryStreamExt, stream};
use meta::packs::{
    BlobPurpose, ExtentSource, PartitionHandle, ReencodeData, ReencodeItem, ReencodeTarget,
    SmallObjectInfo, SmallSource, VersionContent, VersionKey,
};
use model::{
    BlobId, EncryptionMark, Error, ErrorKind, Extent, FooterMark, Label, Policy, PolicyName,
    Subject,
};
use std::{
    collections::BTreeSet,
    mem::take,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};
use work::WorkMeter;

/// What all jobs of a partition share.
pub(crate) struct Converter {
    pub(crate) blobs: BlobAccess,
    pub(crate) config: Config,
    pub(crate) limits: Arc<NodeLimits>,
}

/// One job: a version, an extent, or packs with the same target and request.
#[derive(Clone)]
pub(super) struct Conversion {
    pub(super) converter: Arc<Converter>,
    pub(super) owner: Owner,
    pub(super) meter: WorkMeter,
    /// Set when the job commits a blob for a goal.
    pub(super) goal_progressed: Arc<AtomicBool>,
}

/// A new pack, and the packs that its objects come from.
#[derive(Default)]
struct Repack {
    draft: PackDraft,
    /// The sources' indexes in the job.
    sources: Vec<usize>,
    /// The policy names that lead to the new pack's.
    relabel: BTreeSet<PolicyName>,
}

/// A queued request, and the policy that the version gets for it.
#[derive(Clone, Copy)]
struct Transition<'a> {
    request: &'a PolicyName,
    policy: &'a PolicyName,
}

impl Conversion {
    /// Returns the outcome of each item.
    pub(super) async fn run(&self, items: &[ReencodeItem]) -> Vec<Result<(), Error>> {
        match items {
            [ReencodeItem { data: ReencodeData::Version(at), request: Some(request) }] => {
                vec![Box::pin(self.version(at, request)).await]
            }
            [ReencodeItem { data: ReencodeData::Extent(blob), .. }] => {
                vec![Box::pin(self.extent(blob)).await]
            }
            packs => Box::pin(self.packs(packs)).await,
        }
    }

    pub(super) fn partition(&self) -> &PartitionHandle {
        &self.converter.blobs.partition
    }

    /// Works on a transition. A large version yields to other requests after a segment's worth of data, and a later
    /// job continues it.
    async fn version(&self, at: &VersionKey, request: &PolicyName) -> Result<(), Error> {
        let partition = self.partition();
        if partition.request(at)?.as_ref() != Some(request) {
            return Ok(());
        }
        let mut target = partition.target(request)?;
        let blobs = match partition.version_content(at)? {
            VersionContent::Blobs(blobs) => blobs,
            VersionContent::Small(object) => {
                if locks::keeps_small(partition, &object, &target)? {
                    return partition
                        .finish_transition(at, request, &object.policy, Vec::new())
                        .await;
                }
                if target.is_remote() {
                    Box::pin(self.unpack(*object, &target)).await?;
                }
                Vec::new()
            }
        };
        let own_policy = locks::fallback(partition, at, &blobs, &target).await?;
        if let Some(own_policy) = &own_policy {
            target = partition.target(own_policy)?;
        }
        let name = &target.policy.name;
        let transition = Some(Transition { request, policy: name });
        let mut rename = Vec::new();
        let mut bytes = 0;
        for blob in blobs {
            while let Some(source) = partition.extent_source(&blob)? {
                let is_kept =
                    own_policy.is_some() && locks::keeps_extent(partition, &source, &target)?;
                if is_kept || target.is_met_by(&source.extent) {
                    rename.extend((source.extent.policy != *name).then_some(blob));
                    break;
                }
                if bytes >= self.converter.config.segment_bytes {
                    return Ok(());
                }
                let Some(written) = self.step(&blob, transition).await? else { return Ok(()) };
                bytes += written;
            }
            tokio::task::yield_now().await;
        }
        partition.finish_transition(at, request, name, rename).await
    }

    /// Brings an extent to the code of its goal.
    async fn extent(&self, blob: &BlobId) -> Result<(), Error> {
        while self.step(blob, None).await?.is_some() {}
        Ok(())
    }

    /// An extent and its target, unless nothing is to be done for this request or goal.
    fn outdated(
        &self,
        blob: &BlobId,
        transition: Option<Transition<'_>>,
    ) -> Result<Option<(ExtentSource, ReencodeTarget)>, Error> {
        let Some(source) = self.partition().extent_source(blob)? else { return Ok(None) };
        let policy = transition.map_or(&source.extent.policy, |transition| transition.policy);
        let target = self.partition().target(policy)?;
        let is_wanted = source.request.as_ref() == transition.map(|transition| transition.request)
            && !locks::keeps_extent(self.partition(), &source, &target)?;
        Ok((is_wanted && !target.is_met_by(&source.extent)).then_some((source, target)))
    }

    /// Rewrites the last segment of an extent if it is outdated, and returns the segment's length.
    async fn step(
        &self,
        blob: &BlobId,
        transition: Option<Transition<'_>>,
    ) -> Result<Option<u64>, Error> {
        if self.outdated(blob, transition)?.is_none() {
            return Ok(None);
        }
        let _permits = self.converter.limits.admit(self.partition(), &self.owner).await;
        let Some((source, target)) = self.outdated(blob, transition)? else { return Ok(None) };
        target.check_space(&source.extent)?;
        self.replace_last_segment(source, target.policy).await.map(Some)
    }

    /// Returns the segment's length.
    pub(super) async fn replace_last_segment(
        &self,
        source: ExtentSource,
        policy: Policy,
    ) -> Result<u64, Error> {
        let lengths =
            Vec::from_iter(source.extent.metachunks.iter().map(|metachunk| metachunk.length));
        let max_bytes =
            if source.part.is_some() { u64::MAX } else { self.converter.config.segment_bytes };
        let others = (
            source.version_extents as u64 - 1,
            u64::from(source.version_metachunks) - lengths.len() as u64,
        );
        let segment = Segment::last(&lengths, max_bytes, others, &policy)?;
        let written = Box::pin(self.copy(&source, &segment, policy)).await?;
        let (partition, new) = (self.partition().clone(), written.extent().clone());
        let bytes = new.length();
        let replace = async move {
            partition.replace_extent(&source, segment.keep, new).await.map(|()| true)
        };
        self.commit(written, bytes, replace).await.map(|()| bytes)
    }

    /// Streams a segment into a new blob. Encrypted bytes need no key.
    async fn copy(
        &self,
        source: &ExtentSource,
        segment: &Segment,
        policy: Policy,
    ) -> Result<WrittenBlob, Error> {
        let (blobs, old, range) = (&self.converter.blobs, &source.extent, segment.range.clone());
        let policy = Policy { chunk_blocks: segment.chunk_blocks, ..policy };
        let purpose = BlobPurpose::Segment { of: old.blob, offset: range.start };
        let (placer, slot) =
            (blobs.partition.begin_full_blob(policy, purpose).await?, old.blob.slot());
        let of_version = Label::content_of_reencoded(slot, source.at.version);
        let is_whole_version = segment.keep == 0 && source.version_extents == 1;
        let content = match source.part {
            Some(part) => {
                FooterMark::RewrittenPart.apply(Label::content_of_part(part.upload, part.number))
            }
            None if is_whole_version => of_version,
            None => FooterMark::Piece.apply(of_version),
        };
        tracing::debug!(partition = %blobs.partition.id(), blob = %old.blob, start = range.start, end = range.end, "re-encoding a segment");
        let download = blobs.open(old, range.clone())?.into_download();
        let damages = download.damages();
        let blob = StreamedBlob {
            account: source.account.clone(),
            container: source.container.clone(),
            object: Some(source.at.object.clone()),
            content: Some(EncryptionMark::new(source.encrypted).apply(content)),
            source: self.paced(download, range.end - range.start),
            hash: source.hash.filter(|_| segment.keep == 0),
            needs_all_chunks: true,
            place: Box::new(move |count, avoid| placer.place(slot, count, avoid)),
        };
        let written = blob.write(&blobs.client).await;
        blobs.report_damage(damages.list()).await;
        written
    }

    fn paced(&self, download: Download, length: u64) -> Source {
        let pieces = stream::try_unfold(
            (self.clone(), download, 0, 0),
            move |(job, mut download, read, mut paid)| async move {
                let Some(piece) = download.try_next().await? else { return Ok(None) };
                let read = read + piece.len() as u64;
                if read > paid {
                    let bytes = length.min(read + PACE_BYTES) - paid;
                    job.pace(bytes).await;
                    paid += bytes;
                }
                Ok::<_, client::Error>(Some((piece, (job, download, read, paid))))
            },
        );
        Source::stream(pieces).sized(length)
    }

    pub(super) async fn pace(&self, bytes: u64) {
        self.converter.limits.pace(self.partition(), bytes).await;
        self.meter.count(bytes);
    }

    /// Commits a blob that holds `bytes` of objects. The task outlives a cancelled job, to delete rejected chunks.
    async fn commit(
        &self,
        written: WrittenBlob,
        bytes: u64,
        store: impl Future<Output = Result<bool, Error>> + Send + 'static,
    ) -> Result<(), Error> {
        self.partition().check_placement(written.extent())?;
        let stored = tokio::spawn(Box::pin(written.commit_or_abort(Box::pin(store)))).await;
        if !stored.map_err(|error| Error::internal(error.to_string()))?? {
            return Err(Error::unavailable("the data has changed while it was re-encoded"));
        }
        metrics::counter!("cairn_reencoded_bytes_total").increment(bytes);
        self.goal_progressed.fetch_or(self.owner.is_none(), Ordering::Relaxed);
        Ok(())
    }

    /// Gives a small object chunks of its own, as an upload to a provider does.
    async fn unpack(&self, object: SmallObjectInfo, target: &ReencodeTarget) -> Result<(), Error> {
        let (blobs, partition) = (&self.converter.blobs, self.partition().clone());
        let _permits = self.converter.limits.admit(&blobs.partition, &self.owner).await;
        let placer = partition.begin_full_blob(target.policy.clone(), BlobPurpose::Unpack).await?;
        let data = match partition.source(object.at.location)? {
            Some(SmallSource::Waiting { bytes, .. }) => bytes.0,
            Some(SmallSource::Packed { extent, .. }) => {
                blobs.read(&extent, std::slice::from_ref(&object)).await?.pop().unwrap_or_default()
            }
            None => return Err(Error::unavailable("the object has moved to another pack")),
        };
        check_hash(&object, &data)?;
        let (slot, size) = (object.at.container.slot(), object.size);
        self.pace(size).await;
        let content = Label::content_of_reencoded(slot, object.at.version);
        let blob = StreamedBlob {
            account: object.account.clone(),
            container: object.container.clone(),
            object: Some(object.at.object.clone()),
            content: Some(EncryptionMark::new(object.encrypted).apply(content)),
            source: data.into(),
            hash: None,
            needs_all_chunks: true,
            place: Box::new(move |count, avoid| placer.place(slot, count, avoid)),
        };
        let written = blob.write(&blobs.client).await?;
        let extent = written.extent().clone();
        self.commit(written, size, async move { partition.store_unpacked(&object, extent).await })
            .await
    }

    /// Moves the objects of some packs into as few new packs as possible. An unreadable pack fails alone.
    async fn packs(&self, items: &[ReencodeItem]) -> Vec<Result<(), Error>> {
        let Converter { limits, config, .. } = &*self.converter;
        let _permits =
            (limits.admit(self.partition(), &self.owner).await, limits.packs.acquire().await);
        let (mut outcomes, mut repack) = (vec![Ok(()); items.len()], Repack::default());
        for (index, item) in items.iter().enumerate() {
            let add = async {
                let Some((pack, objects)) = self.objects_to_move(item).await? else {
                    return Ok(());
                };
                if !repack.draft.fits(&objects, config.pack_bytes) {
                    self.flush(take(&mut repack), &mut outcomes).await;
                }
                repack.sources.push(index);
                repack.relabel.insert(item.request.as_ref().unwrap_or(&pack.policy).clone());
                self.gather(&mut repack.draft, &pack, objects).await
            };
            let outcome = Box::pin(add).await;
            outcomes[index] = outcome;
        }
        self.flush(repack, &mut outcomes).await;
        outcomes
    }

    /// A pack and its objects that have the item's request, or all its objects for a goal. Objects that must keep
    /// their redundancy stay, and lose their request.
    async fn objects_to_move(
        &self,
        item: &ReencodeItem,
    ) -> Result<Option<(Extent, Vec<SmallObjectInfo>)>, Error> {
        let (partition, ReencodeData::Pack(id)) = (self.partition(), &item.data) else {
            return Ok(None);
        };
        let Some(pack) = partition.pack(id)?.map(|pack| pack.extent) else { return Ok(None) };
        let target = partition.target(item.request.as_ref().unwrap_or(&pack.policy))?;
        if target.is_remote() || (item.request.is_none() && target.is_met_by(&pack)) {
            return Ok(None);
        }
        let weakens = target.weakens(&pack);
        let mut objects = Vec::new();
        for object in partition.pack_objects(id)? {
            let at = object.at.key();
            match &item.request {
                None if weakens && partition.is_locked(&at)? => {}
                Some(_) if partition.request(&at)? != item.request => {}
                Some(request)
                    if weakens && partition.restricts_transition(&at, &target.policy)? =>
                {
                    partition.finish_transition(&at, request, &object.policy, Vec::new()).await?;
                }
                _ => objects.push(object),
            }
        }
        if objects.is_empty() {
            return Ok(None);
        }
        // Read no data that cannot be written.
        target.check_space(&pack)?;
        partition.begin_full_blob(target.policy, BlobPurpose::Pack).await?;
        Ok(Some((pack, objects)))
    }

    /// Adds the intact objects to a draft, and fails if there are others.
    pub(super) async fn gather(
        &self,
        draft: &mut PackDraft,
        pack: &Extent,
        objects: Vec<SmallObjectInfo>,
    ) -> Result<(), Error> {
        self.pace(objects.iter().map(|object| object.size).sum()).await;
        let data = self.converter.blobs.read(pack, &objects).await?;
        let expected = draft.objects().len() + objects.len();
        for (object, bytes) in objects.into_iter().zip(data) {
            draft.add(object, bytes);
        }
        if draft.objects().len() < expected {
            // Users of other accounts may see this message.
            let why = "a packed object does not match its hash: delete the version that the node's log names";
            return Err(Error::new(ErrorKind::Corrupt, Subject::Object, why));
        }
        Ok(())
    }

    async fn flush(&self, repack: Repack, outcomes: &mut [Result<(), Error>]) {
        let Repack { draft, sources, relabel } = repack;
        let write = async {
            let Some(name) = relabel.first() else { return Ok(()) };
            let policy = self.partition().target(name)?.policy;
            self.write_pack(draft, policy, Vec::from_iter(relabel)).await
        };
        if let Err(error) = Box::pin(write).await {
            sources.into_iter().for_each(|index| outcomes[index] = Err(error.clone()));
        }
    }

    pub(super) async fn write_pack(
        &self,
        mut draft: PackDraft,
        policy: Policy,
        relabel: Vec<PolicyName>,
    ) -> Result<(), Error> {
        let (converter, partition, parts) =
            (self.converter.clone(), self.partition(), draft.take_parts()?);
        let Some((_, first)) = draft.objects().first() else {
            return Ok(());
        };
        let placer = partition.begin_full_blob(policy, BlobPurpose::Pack).await?;
        let written = converter.blobs.write(placer, first, None, parts).await?;
        let (extent, bytes) =
            (written.extent().clone(), draft.objects().iter().map(|(_, object)| object.size).sum());
        let store = async move {
            job::store(
                &converter.blobs.partition,
                &converter.config,
                &extent,
                draft.objects(),
                &relabel,
            )
            .await
        };
        self.commit(written, bytes, store).await
    }
}
