//! Prepares chunk maps for a commit. Short maps travel in the commit; longer ones are staged in pages before it.

use crate::{
    Error,
    rpc::{container_handle::ContainerHandle, metadata::call},
};
use futures::{StreamExt, TryStreamExt, stream};
use model::Extent;
use proto::v1::{self, metadata_client::MetadataClient};

/// Maximum number of metachunks, over all extents, that a commit carries itself.
const MAX_UNSTAGED_METACHUNKS: usize = 32;

/// The number of metachunks in a staged page.
const METACHUNKS_PER_PAGE: usize = 256;

/// Maximum number of extents that are staged concurrently. The pages of one extent are sent in order.
const MAX_CONCURRENT_STAGING: usize = 4;

/// Stages long chunk maps, and returns the extents for the commit. Staged pages that are never committed expire, or are
/// removed by the abort of their blob.
pub(crate) async fn stage_extents(
    handle: &ContainerHandle,
    incarnation: u64,
    extents: Vec<Extent>,
) -> Result<Vec<v1::NewExtent>, Error> {
    let mut remaining = MAX_UNSTAGED_METACHUNKS;
    let mut staging = Vec::new();
    for mut extent in extents {
        let metachunks = extent.metachunks.len();
        let staged = if metachunks <= remaining {
            remaining -= metachunks;
            None
        } else {
            Some(std::mem::take(&mut extent.metachunks))
        };
        staging.push(stage(handle, incarnation, extent, staged));
    }
    stream::iter(staging).buffered(MAX_CONCURRENT_STAGING).try_collect().await
}

async fn stage(
    handle: &ContainerHandle,
    incarnation: u64,
    extent: Extent,
    staged: Option<Vec<model::Metachunk>>,
) -> Result<v1::NewExtent, Error> {
    let Some(metachunks) = staged else {
        return Ok(v1::NewExtent { extent: Some(extent.into()), staged_rows: None });
    };
    let metadata = &handle.metadata;
    for (page, metachunks) in (0..).zip(metachunks.chunks(METACHUNKS_PER_PAGE)) {
        let request = v1::StagePageRequest {
            request_id: metadata.request_id(),
            account: handle.account.to_string(),
            container: handle.container.to_string(),
            incarnation,
            blob: extent.blob.0.to_vec(),
            chunk_method: extent.method.to_string(),
            chunk_blocks: extent.chunk_blocks,
            page,
            rows: metachunks.iter().cloned().map(Into::into).collect(),
        };
        call!(metadata, handle.route(), Write, MetadataClient::stage_page, request).await?;
    }
    let staged_rows = Some(metachunks.len() as u32);
    Ok(v1::NewExtent { extent: Some(extent.into()), staged_rows })
}
