//! The body of a file that is being read.

use crate::{Error, FailureKind, api::ApiResponse};
use bytes::Bytes;
use http::StatusCode;
use std::{ops::Range, time::Duration};
use tokio::time::timeout;

/// The timeout for the next bytes.
const STALL_TIMEOUT: Duration = Duration::from_secs(10);

/// Maximum size of a buffered response. A listing of a thousand files is smaller.
pub(crate) const MAX_BUFFERED_BYTES: usize = 8 << 20;

/// The streaming body of a file.
pub struct DownloadStream(ApiResponse);

impl DownloadStream {
    /// Wraps a GET response, which must honor the requested range.
    pub(crate) fn new(response: ApiResponse, range: Option<&Range<u64>>) -> Result<Self, Error> {
        let skips_bytes = range.is_some_and(|range| range.start > 0);
        if skips_bytes && response.status != StatusCode::PARTIAL_CONTENT {
            return Err(Error::new(FailureKind::Other, "the provider ignores ranges"));
        }
        Ok(Self(response))
    }

    /// The next bytes; `None` at the end.
    ///
    /// # Errors
    /// The connection broke or stalled.
    pub async fn next(&mut self) -> Result<Option<Bytes>, Error> {
        let next = timeout(STALL_TIMEOUT, self.0.next()).await;
        Ok(next.map_err(|_| Error::transient("the provider stopped sending"))??)
    }

    pub(crate) async fn read_to_end(self) -> Result<Bytes, Error> {
        Ok(self.0.collect(MAX_BUFFERED_BYTES).await?)
    }
}

pub(crate) fn range_header(range: &Range<u64>) -> String {
    format!("bytes={}-{}", range.start, range.end.saturating_sub(1))
}
