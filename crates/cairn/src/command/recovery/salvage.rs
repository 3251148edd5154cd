//! Copies the contents that a backup does not know into a container, by the names in their chunks.

use crate::{
    command::remains,
    output::{Output, printable, size},
};
use client::{Client, Error, Remains, Source};
use futures::{StreamExt, TryStreamExt, stream};
use model::{
    AccountName, BlobId, ClusterMap, ContainerName, Extent, Label, MAX_PARTS, ObjectName,
    Versioning,
};
use serde::Serialize;
use std::collections::BTreeMap;

/// Most bytes of an object's name.
const NAME_BYTES: usize = 1024;

#[derive(Default, Serialize)]
struct Claimed {
    objects: u64,
    bytes: u64,
    /// Contents of which too few chunks are left, such as uploads that were broken off.
    incomplete: u64,
    /// Contents that could not be copied.
    failed: u64,
}

struct Claim<'a> {
    client: &'a Client,
    account: &'a AccountName,
    container: &'a ContainerName,
    output: Output,
    claimed: Claimed,
}

pub async fn run(
    client: &Client,
    account: &AccountName,
    container: &ContainerName,
    output: Output,
) -> anyhow::Result<()> {
    let (cluster, map) = (client.cluster(), client.cluster().map().await?);
    let mut found = Vec::new();
    for partition in &map.partitions {
        let mut from = Some(BlobId::NONE);
        while let Some(blob) = from {
            let (page, next) = cluster.unclaimed(partition.id, blob).await?;
            found.extend(page);
            from = next;
        }
    }
    if !client.create_container(account, container).versioning(Versioning::Unlimited).await? {
        let why = format!("container {} exists: name a new one", printable(container.as_str()));
        return Err(model::Error::new(
            model::ErrorKind::AlreadyExists,
            model::Subject::Container,
            why,
        )
        .into());
    }
    let mut claim = Claim { client, account, container, output, claimed: Claimed::default() };
    let contents = contents(found);
    for (done, pieces) in contents.iter().enumerate() {
        if done % 1000 == 999 {
            output.note(&format!("{done} of {} contents are copied", contents.len()));
        }
        if let Err(error) = Box::pin(claim.content(&map, pieces)).await {
            claim.claimed.failed += 1;
            output.note(&format!("{}: {error}", printable(pieces[0].label.object.as_str())));
        }
    }
    output.show(&claim.claimed, |Claimed { objects, bytes, incomplete, .. }| {
        format!(
            "claimed {}, {}; {incomplete} were incomplete",
            size::count(*objects, "object"),
            size::human(*bytes)
        )
    })?;
    let failed = claim.claimed.failed;
    anyhow::ensure!(
        failed == 0,
        "{failed} contents were not copied: mend the cause, and claim into another container"
    );
    Ok(())
}

/// The number of a part. Its footers have the first 12 bytes of its upload, and then that.
fn part(label: &Label) -> Option<u32> {
    Some(u32::from_be_bytes(*label.content.0.last_chunk()?))
        .filter(|number| (1..=MAX_PARTS).contains(number))
}

/// The blobs of each content in their order, the oldest content first. Parts go by number, and the last upload
/// of one counts. The footers of an appended piece do not name the content, so it stands alone. Links have the same origin, and count once.
fn contents(mut found: Vec<Remains>) -> Vec<Vec<Remains>> {
    found.sort_by_key(|it| (it.label.origin, it.written().is_none(), it.written()));
    found.dedup_by_key(|it| it.label.origin);
    found.sort_by_key(Remains::written);
    let mut contents = BTreeMap::<_, BTreeMap<_, Remains>>::new();
    for blob in found {
        let Label { account, container, object, content, .. } = blob.label.clone();
        let (id, place) = match part(&blob.label) {
            Some(number) => (content.0[..12].to_vec(), number),
            None => (blob.extent.blob.0.to_vec(), 0),
        };
        contents.entry((account, container, object, id)).or_default().insert(place, blob);
    }
    let mut contents: Vec<Vec<_>> =
        contents.into_values().map(|pieces| pieces.into_values().collect()).collect();
    contents.sort_by_key(|pieces| pieces[0].written());
    contents
}

impl Claim<'_> {
    async fn content(&mut self, map: &ClusterMap, pieces: &[Remains]) -> Result<(), Error> {
        if pieces.iter().any(|it| it.written().is_none()) {
            self.claimed.incomplete += 1;
            return Ok(());
        }
        let client = self.client.clone();
        let addresses = map.volumes.iter().map(|it| (it.id, it.address.clone())).collect();
        let extents: Vec<Extent> = pieces.iter().map(|it| it.extent.clone()).collect();
        let length = extents.iter().map(Extent::length).sum();
        let bytes = stream::iter(extents)
            .flat_map(move |extent| remains::read(&client, &extent, &addresses));
        let Remains { label, extent } = &pieces[0];
        if extent.blob.is_pack() {
            return self.pack(bytes.try_collect::<Vec<_>>().await?.concat().into()).await;
        }
        self.store(
            name(&label.account, &label.container, &label.object)?,
            Source::stream(bytes).sized(length),
            None,
        )
        .await
    }

    /// A pack may also hold contents that the backup knows.
    async fn pack(&mut self, pack: bytes::Bytes) -> Result<(), Error> {
        for entry in packer::format::directory(&pack)? {
            let (account, container, object) = (&entry.account, &entry.container, &entry.object);
            match self.client.show_object(account, container, object).version(entry.version).await {
                Ok(_) => continue,
                Err(error) if error.kind() == model::ErrorKind::NotFound => {}
                Err(error) => return Err(error),
            }
            let bytes = pack.slice(entry.offset as usize..(entry.offset + entry.size) as usize);
            if blake3::hash(&bytes) != entry.hash.0 {
                self.claimed.failed += 1;
                self.output.note(&format!("{} is damaged", printable(object.as_str())));
                continue;
            }
            self.store(name(account, container, object)?, bytes.into(), Some(entry.media_type))
                .await?;
        }
        Ok(())
    }

    async fn store(
        &mut self,
        name: ObjectName,
        source: Source,
        media_type: Option<String>,
    ) -> Result<(), Error> {
        let put = self.client.put_object(self.account, self.container, &name, source);
        self.claimed.bytes +=
            media_type.into_iter().fold(put, |put, it| put.mime_type(it)).await?.size;
        self.claimed.objects += 1;
        Ok(())
    }
}

/// A name that is too long loses its end.
fn name(
    account: &AccountName,
    container: &ContainerName,
    object: &ObjectName,
) -> Result<ObjectName, model::Error> {
    let name = format!("{account}/{container}/{object}");
    name[..name.floor_char_boundary(NAME_BYTES)].parse()
}
