//! Remote volumes, at providers that are full, reject deletions, or have unusual listings.

mod provider;

use crate::support::{self, CLUSTER, name};
use ::provider::{ProviderBucket, ProviderKey, ProviderSettings};
use chunk::{ChunkServer, RemoteConfig, VolumeError, engine::StorageEngine};
use futures::FutureExt;
use model::{ChunkName, VolumeId};
use parking_lot::Mutex;
use provider::{FakeProvider, VersionListing};
use serde_json::{Value, json};
use std::{sync::Arc, time::Duration};
use tokio::time::{sleep, timeout};

const RENEWAL_INTERVAL: Duration = Duration::from_millis(100);

struct RemoteFixture {
    dir: tempfile::TempDir,
    provider: Arc<Mutex<FakeProvider>>,
    endpoint: String,
}

struct RemoteServer(ChunkServer);

/// Retries until `condition` holds. The tests retry changes too, because on a busy machine the lease may expire at any
/// time.
async fn eventually(event: &str, condition: impl AsyncFn() -> bool) {
    let wait = async {
        while !condition().await {
            sleep(RENEWAL_INTERVAL / 5).await;
        }
    };
    assert!(timeout(Duration::from_secs(60), wait).await.is_ok(), "not within 60 s: {event}");
}

impl RemoteFixture {
    async fn new() -> Self {
        let (provider, endpoint) = provider::start().await;
        Self { dir: tempfile::tempdir().unwrap(), provider, endpoint }
    }

    fn bucket(&self, url: &str) -> ProviderBucket {
        let settings = ProviderSettings::new(url, Some(&self.endpoint), None).unwrap();
        let key = || Ok(ProviderKey { key_id: "id".into(), key: "key".into(), token: None });
        ProviderBucket::new(settings, Arc::new(key), Arc::new(transport::TcpConnector))
    }

    /// Starts a server with one remote volume, and its directories under `machine`.
    async fn start(&self, machine: &str) -> RemoteServer {
        let bucket = Arc::new(self.bucket("s3://cloud"));
        let mut config = support::config(&self.dir.path().join(machine), &["bucket"]);
        config.volumes[0].remote = Some(RemoteConfig {
            bucket,
            key_file: "key".into(),
            capacity: 1000,
            renewal_interval: RENEWAL_INTERVAL,
        });
        let server = ChunkServer::open(config, Arc::new(disk::OsDisk)).await.unwrap();
        server.volumes().all()[0].assign_id(VolumeId(1), CLUSTER).await.unwrap();
        RemoteServer(server)
    }
}

impl RemoteServer {
    fn engine(&self) -> Arc<dyn StorageEngine> {
        self.0.volumes().all()[0].engine().unwrap().clone()
    }

    /// Stores chunks of five bytes.
    async fn put(&self, numbers: impl IntoIterator<Item = u32>) {
        for name in numbers.into_iter().map(name) {
            let put = async || -> Result<(), VolumeError> {
                let mut writer = self.engine().put(&name, Some(5)).await?;
                writer.write(vec!["chunk".into()]).await?;
                writer.commit().await
            };
            eventually("a chunk is stored", async || put().await.is_ok()).await;
        }
    }

    async fn try_delete(&self, number: u32) -> bool {
        matches!(self.engine().delete(vec![name(number)]).await[..], [Ok(true)])
    }

    async fn delete(&self, number: u32) {
        eventually("a chunk is deleted", async || self.try_delete(number).await).await;
    }

    async fn used(&self) -> u64 {
        1000 - self.engine().space().await.unwrap().free
    }

    fn has_warning(&self, text: &str) -> bool {
        self.0.warnings().concat().contains(text)
    }

    async fn wait_for_warning(&self, text: &str) {
        eventually(text, async || self.has_warning(text)).await;
    }

    async fn wait_until_healthy(&self) {
        eventually("no warning remains", async || self.0.warnings().is_empty()).await;
    }

    async fn stop(self) {
        self.0.close().await;
    }
}

#[tokio::test]
async fn a_read_goes_on_while_its_download_is_paused() {
    let fixture = RemoteFixture::new().await;
    let server = fixture.start("a").await;
    server.put([1]).await;
    let reader = server.engine().get(&name(1)).await.unwrap();
    // A short response makes the read take a second step.
    let key = fixture.provider.lock().chunks().remove(0);
    fixture.provider.lock().put(&key, "ch");
    let mut paused = reader.read(0, 5);
    assert!((&mut paused).now_or_never().is_none());
    eventually("the read is retried", async || fixture.provider.lock().chunk_reads >= 2).await;
    assert!(paused.await.is_err());
}

#[tokio::test]
async fn old_versions_are_deleted_only_by_their_ids() {
    for (versions, versions_left) in [(VersionListing::IdsOnRequest, 1), (VersionListing::NoIds, 2)]
    {
        let fixture = RemoteFixture::new().await;
        fixture.provider.lock().versions = versions;
        fixture.start("a").await.put([1]).await;
        assert_eq!(fixture.provider.lock().files["volume.json"].len(), versions_left);
    }
}

#[tokio::test]
async fn a_provider_without_versions_stores_lists_and_deletes_chunks() {
    for versions in [VersionListing::Ignored, VersionListing::Unsupported] {
        let fixture = RemoteFixture::new().await;
        fixture.provider.lock().versions = versions;
        let server = fixture.start("a").await;
        server.put([1, 2]).await;
        server.delete(1).await;
        assert_eq!(server.engine().list("", 100).await.unwrap(), [name(2)]);
        server.wait_until_healthy().await;
    }
}

#[tokio::test]
async fn the_files_to_delete_are_found_below_a_prefix_at_a_provider_without_versions() {
    let fixture = RemoteFixture::new().await;
    fixture.provider.lock().versions = VersionListing::Unsupported;
    fixture.provider.lock().put("cairn/chunks/a", "chunk");
    let (files, _) = fixture.bucket("s3://cloud/cairn").versions("chunks/a").await.unwrap();
    assert_eq!(Vec::from_iter(files.iter().map(|file| &*file.name)), ["chunks/a"]);
}

#[tokio::test]
async fn an_unreadable_listing_of_versions_is_reported_and_does_not_block_uploads() {
    let fixture = RemoteFixture::new().await;
    fixture.provider.lock().versions = VersionListing::Unreadable;
    let server = fixture.start("a").await;
    server.put([1]).await;
    server.wait_for_warning("the listing lacks a valid <IsTruncated>").await;
}

#[tokio::test]
async fn new_buckets_have_folders_and_listings_continue_after_empty_pages() {
    let fixture = RemoteFixture::new().await;
    fixture.provider.lock().has_empty_pages = true;
    let server = fixture.start("a").await;
    server.put(0..6).await;
    server.delete(5).await;
    server.stop().await;

    let mut names: Vec<ChunkName> = (0..5).map(name).collect();
    names.sort();
    let key = |name: String| format!("chunks/{}/{}/{name}", &name[..4], &name[4..6]);
    assert_eq!(
        fixture.provider.lock().chunks(),
        Vec::from_iter(names.iter().map(|name| key(name.to_string())))
    );
    let server = fixture.start("b").await;
    eventually("the chunks are counted", async || server.used().await == 25).await;
    assert_eq!(server.engine().list("", 100).await.unwrap(), names);
    assert_eq!(server.engine().list(&names[2].blob.to_string(), 100).await.unwrap(), names[2..]);
    assert_eq!(server.engine().list(&names[2].to_string(), 1).await.unwrap(), names[3..4]);
}

#[tokio::test]
async fn a_bucket_of_format_2_keeps_its_flat_layout() {
    let fixture = RemoteFixture::new().await;
    let identity = json!({ "format": 2, "identity": "7".repeat(32), "fan_out_digits": 2, "cluster": CLUSTER, "id": 1 });
    fixture.provider.lock().put("volume.json", identity.to_string());
    fixture.provider.lock().put("standing.json", r#"{"holder":null,"beat":0,"millis":0,"era":0}"#);
    fixture.provider.lock().put(&format!("chunks/{}", name(1)), "older");
    let server = fixture.start("a").await;
    assert_eq!(server.engine().read_short(&name(1), 0, 5).await.unwrap().0, "older");
    assert_eq!(server.engine().list("", 100).await.unwrap(), [name(1)]);
    server.put([2]).await;
    server.delete(1).await;
    assert_eq!(fixture.provider.lock().chunks(), [format!("chunks/{}", name(2))]);
    assert_eq!(fixture.provider.lock().get("volume.json").unwrap(), identity.to_string());
}

#[tokio::test]
async fn only_the_last_lease_holder_deletes_from_a_full_bucket() {
    let fixture = RemoteFixture::new().await;
    let server = fixture.start("a").await;
    server.put(0..3).await;
    fixture.provider.lock().is_full = true;
    server.wait_for_warning("QuotaExceeded: the bucket is full").await;

    let other = fixture.start("b").await;
    other.wait_for_warning("deletes nothing until it has written standing.json").await;
    assert!(!other.try_delete(0).await);
    other.stop().await;
    server.delete(0).await;
    server.stop().await;

    let server = fixture.start("a").await;
    server.delete(1).await;
    fixture.provider.lock().is_full = false;
    server.put([3]).await;
    assert_eq!(fixture.provider.lock().chunks().len(), 2);
}

#[tokio::test]
async fn rejected_deletions_are_reported_and_do_not_block_uploads() {
    for versions in [VersionListing::Off, VersionListing::IdsOnRequest] {
        let fixture = RemoteFixture::new().await;
        fixture.provider.lock().versions = versions;
        fixture.provider.lock().undeletable_prefix = Some("");
        let server = fixture.start("a").await;
        server.wait_for_warning("deletions fail").await;
        server.put([1]).await;

        fixture.provider.lock().undeletable_prefix = Some("chunks/");
        server.wait_until_healthy().await;
        eventually("a rejected deletion is reported", async || {
            !server.try_delete(1).await && server.has_warning("403 AccessDenied")
        })
        .await;
        fixture.provider.lock().undeletable_prefix = None;
        server.delete(1).await;
        server.wait_until_healthy().await;
    }
}

#[tokio::test]
async fn a_remote_volume_accepts_chunks_before_its_usage_scan_finishes() {
    let fixture = RemoteFixture::new().await;
    let server = fixture.start("a").await;
    server.put(0..3).await;
    server.stop().await;
    fixture.provider.lock().rejects_listings = true;
    let server = fixture.start("a").await;
    server.put([3]).await;
    server.wait_for_warning("its chunks cannot be listed").await;
    assert_eq!(server.used().await, 20);

    fixture.provider.lock().files.pop_first();
    fixture.provider.lock().rejects_listings = false;
    eventually("the chunks are counted", async || server.used().await == 15).await;
    server.wait_until_healthy().await;
}

#[tokio::test]
async fn a_clone_of_the_lease_holder_is_detected() {
    let fixture = RemoteFixture::new().await;
    let server = fixture.start("a").await;
    server.wait_until_healthy().await;
    eventually("the holder yields to its clone", async || {
        let mut provider = fixture.provider.lock();
        let mut record: Value =
            serde_json::from_slice(&provider.get("standing.json").unwrap()).unwrap();
        record["beat"] = record["beat"].as_u64().unwrap().wrapping_add(1).into();
        provider.put("standing.json", record.to_string());
        server.has_warning("another server or an earlier start holds its lease")
    })
    .await;
}
