//! Verification of a whole chunk from disk.

use crate::{
    VolumeError,
    engine::{ChunkReader, READ_BYTES},
    error::VerifyFailure,
    volume::Volume,
};
use model::{BlobId, ChunkName};
use stripe::{ChunkVerifier, MAX_FOOTER_BYTES, StoredFooter};

/// Reads a chunk, verifies every block and the footer, and returns the footer. Without `origin`, an intact
/// chunk of another blob passes too.
pub(crate) async fn verify(
    volume: &Volume,
    name: &ChunkName,
    origin: Option<BlobId>,
) -> Result<StoredFooter, VerifyFailure> {
    let damaged = |error: &dyn std::fmt::Display| VerifyFailure::Damaged(error.to_string());
    let engine = volume.engine()?;
    let reader = engine.get(name).await?;
    reader.uncache().await;
    let footer = read_footer(&*reader).await?;
    let (footer, _) = StoredFooter::parse(&footer).map_err(|e| damaged(&e))?;
    if origin.is_some_and(|origin| origin != footer.origin) {
        return Err(damaged(&format!("the file holds a chunk of another blob, {}", footer.origin)));
    }
    let mut verifier = ChunkVerifier::new(name, footer.origin);
    let mut at = 0;
    while at < reader.bytes() {
        let bytes = (reader.bytes() - at).min(READ_BYTES as u64) as usize;
        let piece = reader.read(at, bytes).await?;
        at += piece.len() as u64;
        verifier.push(piece).map_err(|e| damaged(&e))?;
    }
    verifier.finish().map_err(|e| damaged(&e))?;

    metrics::counter!("cairn_chunk_verifications_total").increment(1);
    Ok(footer)
}

/// Reads the last bytes of a chunk, which include its footer.
pub(crate) async fn read_footer(reader: &dyn ChunkReader) -> Result<bytes::Bytes, VolumeError> {
    let bytes = reader.bytes().min(MAX_FOOTER_BYTES as u64);
    reader.read(reader.bytes() - bytes, bytes as usize).await
}
