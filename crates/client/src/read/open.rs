//! Starts the download of a located version that has chunks of its own.

use crate::{
    Download, Error,
    read::{
        damage::Damages,
        multipart::MultipartRead,
        parts::PartPager,
        reader::{self, ChunkLocations, ReadContext, ReadSection},
        version::VersionMetadata,
    },
    rpc::{chunk_servers::VolumeRef, container_handle::ContainerHandle, context::ClientContext},
};
use model::{Object, Which};
use std::{ops::Range, sync::Arc};

/// Starts reading ranges of a located version. With `checks_hash`, a whole object is verified against its hash.
pub(crate) fn start_download(
    client: &Arc<ClientContext>,
    handle: ContainerHandle,
    requested: Which,
    (object, volumes): (Object, Vec<VolumeRef>),
    ranges: Vec<Range<u64>>,
    checks_hash: bool,
    damages: Damages,
) -> Result<Download, Error> {
    let (name, size) = (&object.entry.name, object.entry.size);
    let mapped_bytes: u64 = object.extents().iter().map(model::Extent::length).sum();
    let parts = PartPager::of(&handle, &object.entry);
    if parts.is_none() && mapped_bytes != size {
        return Err(Error::corrupt(format!(
            "{name} has {size} bytes, but its chunk maps cover {mapped_bytes}"
        )));
    }
    let servers = client.chunk_servers.for_account(&handle.account);
    let version = Arc::new(VersionMetadata::new(handle, &object).requested_as(requested));
    let context = ReadContext {
        servers,
        memory: client.memory.clone(),
        counters: client.counters.clone(),
        metadata: version.clone(),
        damages: damages.clone(),
    };
    let checks_hash = checks_hash && matches!(ranges.as_slice(), [one] if *one == (0..size));
    let sections = match parts {
        Some(parts) => MultipartRead { version, object: object.clone(), parts, checks_hash }
            .sections(ranges.clone()),
        None => ReadSection::single(
            version,
            ChunkLocations::new(object.clone(), volumes),
            &ranges,
            checks_hash,
        ),
    };
    let (parts, task) = reader::start(context, sections);
    Ok(Download::new(object, ranges, damages, parts, task))
}
