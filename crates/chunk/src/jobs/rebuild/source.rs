//! Reading one source over HTTP.

use super::{RebuildSource, RebuildSpec};
use bytes::Bytes;
use http::{Method, Request, StatusCode, header};
use http_body_util::{BodyExt, Limited};
use model::ErrorKind;
use std::time::Duration;
use stripe::read::{BlockBuffer, ChunkLoss, ChunkStream, Fragment};
use stripe::{BlockSeed, MAX_FOOTER_BYTES, StoredFooter, Stripe, StripeGeometry};
use tokio::time::timeout;
use transport::{Body, ERROR_KIND, HttpPool, full_body};

/// The timeout for a source that sends nothing.
const STALL_TIMEOUT: Duration = Duration::from_secs(5);

/// One GET of a source's blocks, from some stripe on.
pub(super) struct SourceStream {
    pool: HttpPool,
    source: RebuildSource,
    blocks: BlockBuffer,
    body: Option<Body>,
    next_stripe: u32,
    /// The end of the chunk's last block.
    end: u64,
}

impl SourceStream {
    /// Creates a stream that starts at stripe `first`. The first read sends the request, unless the blocks are
    /// `prefetched`.
    pub(super) fn new(
        pool: &HttpPool,
        source: RebuildSource,
        spec: &RebuildSpec,
        first: u32,
        prefetched: Option<Bytes>,
    ) -> Self {
        let blocks = BlockBuffer::new(BlockSeed::of(&source.name, spec.origin));
        let end = StripeGeometry::new(spec.method).body_bytes(spec.length);
        let body = prefetched.map(full_body);
        Self { pool: pool.clone(), source, blocks, body, next_stripe: first, end }
    }
}

impl ChunkStream for SourceStream {
    fn is_at(&self, stripe: u32) -> bool {
        self.next_stripe == stripe
    }

    async fn read(&mut self, stripe: &Stripe) -> Result<Fragment, ChunkLoss> {
        if self.body.is_none() {
            let range = format!("bytes={}-{}", stripe.block().start, self.end - 1);
            let get = get(&self.pool, &self.source, range);
            self.body = Some(timeout(STALL_TIMEOUT, get).await.map_err(|_| ChunkLoss::Slow)??);
        }
        while !self.blocks.has_block(stripe) {
            let Some(body) = &mut self.body else { return Err(ChunkLoss::Slow) };
            match timeout(STALL_TIMEOUT, body.frame()).await.map_err(|_| ChunkLoss::Slow)? {
                // Trailers are ignored.
                Some(Ok(frame)) => frame.into_data().into_iter().for_each(|d| self.blocks.push(d)),
                Some(Err(error)) => return Err(ChunkLoss::Interrupted(error.to_string())),
                None => return Err(ChunkLoss::Corrupt("the chunk is truncated".to_owned())),
            }
        }
        self.next_stripe += 1;
        self.blocks.take(stripe)
    }
}

/// Reads a source's footer, and checks that it belongs to the metachunk. Also returns the bytes before the footer,
/// unverified: at least `body_bytes` of them, if the chunk is that long.
pub(super) async fn footer(
    pool: &HttpPool,
    source: &RebuildSource,
    spec: &RebuildSpec,
    body_bytes: usize,
) -> Result<(StoredFooter, Bytes), ChunkLoss> {
    let bytes = body_bytes + MAX_FOOTER_BYTES;
    let corrupt = |why: &dyn std::fmt::Display| ChunkLoss::Corrupt(why.to_string());
    let read = async {
        let body = get(pool, source, format!("bytes=-{bytes}")).await?;
        let body = limited(body, bytes).collect().await;
        Ok(body.map_err(|error| ChunkLoss::Unreachable(error.to_string()))?.to_bytes())
    };
    let end = timeout(STALL_TIMEOUT, read).await.map_err(|_| ChunkLoss::Slow)??;
    let (footer, footer_bytes) = StoredFooter::parse(&end).map_err(|e| corrupt(&e))?;
    footer.check_name(&source.name, spec.origin).map_err(|e| corrupt(&e))?;
    if !spec.matches_metachunk(&footer) {
        return Err(corrupt(&"its footer belongs to another metachunk"));
    }
    Ok((footer, end.slice(..end.len() - footer_bytes)))
}

/// Boxed, because the compiler cannot prove that a future that holds a `Limited<Body>` is `Send`.
fn limited(body: Body, bytes: usize) -> Body {
    Limited::new(body, bytes).boxed_unsync()
}

/// Requests a range of a source.
async fn get(pool: &HttpPool, source: &RebuildSource, range: String) -> Result<Body, ChunkLoss> {
    let unreachable = |error: &dyn std::fmt::Display| ChunkLoss::Unreachable(error.to_string());
    let request = Request::builder()
        .method(Method::GET)
        .uri(format!("/v1/volumes/{}/chunks/{}", source.volume, source.name))
        .header(header::RANGE, range)
        .body(())
        .map_err(|e| unreachable(&e))?;
    let response = pool.fetch(&source.address, request).await.map_err(|e| unreachable(&e))?;
    let kind = response.headers().get(ERROR_KIND);
    if kind.is_some_and(|kind| kind == ErrorKind::Corrupt.as_str()) {
        return Err(ChunkLoss::Corrupt("its disk cannot read it".to_owned()));
    }
    match response.status() {
        StatusCode::PARTIAL_CONTENT => Ok(response.into_body()),
        StatusCode::NOT_FOUND => Err(ChunkLoss::Missing),
        StatusCode::RANGE_NOT_SATISFIABLE => {
            Err(ChunkLoss::Corrupt("the chunk is truncated".to_owned()))
        }
        status => Err(unreachable(&format!("{} returned {status}", source.address))),
    }
}
