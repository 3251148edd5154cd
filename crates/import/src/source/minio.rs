//! MinIO's admin API.

use super::bucket::Bucket;
use http::Method;
use provider::api::{ApiError, ApiRequest, ApiResult};
use serde_json::Value;

/// The usage report has 1 KiB for each bucket.
const MAX_BYTES: usize = 64 << 20;

/// What MinIO's scanner has found on the disks, which includes the objects that listings omit.
pub struct ScannedCounts {
    pub objects: u64,
    /// Versions and delete markers. Null versions count only while versioning is enabled.
    pub versions: u64,
    /// Whether the scanner has reported since the import began.
    pub is_fresh: bool,
}

impl Bucket {
    pub async fn scanned_counts(&self) -> ApiResult<ScannedCounts> {
        let usage = self.admin("datausageinfo").await?;
        let updated = usage["lastUpdate"].as_str().and_then(s3::time::parse_iso);
        let count =
            |field: &str| usage["bucketsUsageInfo"][&self.name][field].as_u64().unwrap_or(0);
        Ok(ScannedCounts {
            objects: count("objectsCount"),
            versions: count("versionsCount"),
            is_fresh: updated > Some(s3::time::seconds(self.store.connected)),
        })
    }

    /// The bucket's quota in bytes.
    pub async fn quota(&self) -> ApiResult<Option<u64>> {
        let quota = match self.admin("get-bucket-quota").await {
            Err(error) if error.is_not_found() => return Ok(None),
            other => other?,
        };
        Ok(["size", "quota"]
            .iter()
            .filter_map(|field| quota[field].as_u64())
            .find(|bytes| *bytes > 0))
    }

    async fn admin(&self, call: &str) -> ApiResult<Value> {
        let request = || {
            ApiRequest::new(Method::GET, &format!("/minio/admin/v3/{call}"))
                .query("bucket", &self.name)
        };
        serde_json::from_slice(&self.store.fetch(&request, MAX_BYTES).await?)
            .map_err(ApiError::malformed)
    }
}
