//! Multipart uploads, until they are completed or aborted.

use crate::cluster::{StoreFixture, account, container, object, read, stones, test_data, wait_for};
use bytes::Bytes;
use cairn_client::{
    AccountName, Checksum, ChecksumAlgorithm, Client, Condition, ContainerName, Description, Error,
    ListedName, Part, Source, Upload, UploadsQuery,
    requests::{CompleteUpload, CreateUpload, Ending, PutPart},
    types::PartsPage,
};
use futures::{StreamExt, TryStreamExt, stream};
use md5::{Digest, Md5};

/// An open multipart upload in the container `stones`.
pub struct UploadFixture {
    client: Client,
    pub account: AccountName,
    pub container: ContainerName,
    pub upload: Upload,
}

impl UploadFixture {
    pub async fn new(client: &Client, name: &str, policy: &str) -> Self {
        Self::with(client, name, |create| create.policy(policy.parse().unwrap())).await
    }

    pub async fn with(
        client: &Client,
        name: &str,
        options: impl FnOnce(CreateUpload) -> CreateUpload,
    ) -> Self {
        let (account, container, name) = (account("acme"), container("stones"), object(name));
        stones(client).create_container().await.unwrap();
        let id = options(client.create_upload(&account, &container, &name)).await.unwrap();
        let upload = client.show_upload(&account, &container, &name, id).await.unwrap();
        Self { client: client.clone(), account, container, upload }
    }

    pub fn put(&self, number: u32, source: impl Into<Source>) -> PutPart {
        self.client.put_part(&self.account, &self.container, &self.upload, number, source)
    }

    pub fn complete(&self, parts: &[Part]) -> CompleteUpload {
        let Upload { object, id, .. } = &self.upload;
        self.client.complete_upload(&self.account, &self.container, object, *id, parts)
    }

    /// Completes the upload with parts of these sizes, numbered 2, 4, 6 and so on. Returns the object's data.
    pub async fn complete_with_sizes(&self, sizes: &[usize]) -> Bytes {
        let data = test_data(sizes.iter().sum());
        let mut rest = data.clone();
        let put = |(n, size): (u32, &usize)| {
            self.put(2 * n, rest.split_to(*size)).salt([n as u8; 12]).into_future()
        };
        let puts = stream::iter((1..).zip(sizes)).map(put).buffered(64);
        self.complete(&puts.try_collect::<Vec<_>>().await.unwrap()).await.unwrap();
        data
    }

    async fn list(&self, after: u32, limit: u32) -> Result<PartsPage, Error> {
        let Upload { object, id, .. } = &self.upload;
        self.client.list_parts(&self.account, &self.container, object, *id, after, limit).await
    }

    async fn abort(&self) -> Result<(), Error> {
        let Upload { object, id, .. } = &self.upload;
        self.client.abort_upload(&self.account, &self.container, object, *id).await
    }
}

#[tokio::test]
async fn completion_uses_exactly_the_listed_parts() {
    let cluster = StoreFixture::start_without_grace().await;
    let sum = |value| Checksum { algorithm: ChecksumAlgorithm::Crc32, composite: false, value };
    let description = Description { checksum: Some(sum(Vec::new())), ..Description::default() };
    let fixture =
        UploadFixture::with(&cluster.client, "o", |create| create.description(description)).await;
    assert_eq!(fixture.upload.description.checksum, Some(sum(Vec::new())));
    let ending = Ending { checksum: Some(sum(vec![1; 4])), ..Ending::default() };
    let last = fixture.put(9, "stones").at_end(|_| Ok(ending)).await.unwrap();
    let replaced = fixture.put(1, "a pile of ").await.unwrap();
    let first = fixture.put(1, "a heap of ").await.unwrap();
    let spare = fixture.put(5, "left out").await.unwrap();
    let page = fixture.list(1, 1).await.unwrap();
    assert_eq!((page.parts, page.truncated, page.upload.bytes), (vec![spare], true, 24));

    let missing = Part { number: 2, ..first.clone() };
    for parts in [[replaced, last.clone()], [missing, last.clone()]] {
        assert!(matches!(fixture.complete(&parts).await, Err(Error::Conflict(_))));
    }
    for parts in [vec![], vec![last.clone(), first.clone()], vec![last.clone(); 2]] {
        assert!(matches!(fixture.complete(&parts).await, Err(Error::Invalid(_))));
    }
    let md5s = Md5::digest([Md5::digest("a heap of "), Md5::digest("stones")].concat());
    let parts = [first, last];
    assert!(fixture.complete(&parts).condition(Condition::Present).await.is_err());
    let complete = || fixture.complete(&parts).condition(Condition::Absent);
    let completed = complete().await.unwrap();
    assert_eq!(completed.etag, Some(format!("{}-2", hex::encode(md5s))));
    assert_eq!(complete().await.unwrap(), completed);
    assert_eq!(fixture.list(0, 9).await.unwrap().parts, parts);
    assert!(matches!(fixture.put(1, "late").await, Err(Error::NoSuchUpload(_))));
    assert!(matches!(fixture.abort().await, Err(Error::NoSuchUpload(_))));
    wait_for("deletion of the other parts' chunks", || cluster.chunk_file_count() == 2 * 6).await;
    let data = read(&cluster.client, &fixture.account, &fixture.container, &object("o")).await;
    assert_eq!(data.unwrap(), "a heap of stones");
    cluster.stop().await;
}

#[tokio::test]
async fn open_uploads_are_listed_and_counted_until_they_are_aborted() {
    let cluster = StoreFixture::start_without_grace().await;
    let client = &cluster.client;
    stones(client).create_container().quota(10).await.unwrap();
    let (fixture, second) = (
        UploadFixture::new(client, "o", "TINY").await,
        UploadFixture::new(client, "o", "TINY").await,
    );
    UploadFixture::new(client, "d/x", "TINY").await;
    let query = UploadsQuery { delimiter: "/".into(), limit: 2, ..UploadsQuery::default() };
    let list = |query| client.list_uploads(&fixture.account, &fixture.container, query);
    let page = list(query.clone()).await.unwrap();
    assert_eq!(
        page.items,
        [ListedName::Prefix("d/".into()), ListedName::Entry(fixture.upload.clone())]
    );
    let (marker, marker_upload) = page.next.unwrap();
    let page = list(UploadsQuery { marker, marker_upload, ..query }).await.unwrap();
    assert_eq!(page.items, [ListedName::Entry(second.upload)]);

    for _ in 0..2 {
        fixture.put(1, test_data(8)).await.unwrap();
    }
    assert!(matches!(fixture.put(2, test_data(3)).await, Err(Error::Exhausted(_))));
    assert!(matches!(
        fixture.put(2, "x").expect_length(2).await,
        Err(Error::LengthMismatch { .. })
    ));
    for number in [0, 10_001] {
        assert!(matches!(fixture.put(number, "x").await, Err(Error::Invalid(_))));
    }
    fixture.abort().await.unwrap();
    assert!(matches!(fixture.list(0, 1).await, Err(Error::NoSuchUpload(_))));
    assert!(matches!(fixture.put(1, "x").await, Err(Error::NoSuchUpload(_))));
    wait_for("deletion of the aborted upload's chunks", || cluster.chunk_file_count() == 0).await;
    cluster.stop().await;
}

#[tokio::test]
async fn a_flush_of_either_kind_aborts_open_uploads() {
    let cluster = StoreFixture::start_without_grace().await;
    for fast in [false, true] {
        let fixture = UploadFixture::new(&cluster.client, "o", "TINY").await;
        fixture.put(1, "stones").await.unwrap();
        cluster
            .client
            .flush_container(&fixture.account, &fixture.container)
            .fast(fast)
            .await
            .unwrap();
        assert!(matches!(fixture.list(0, 1).await, Err(Error::NoSuchUpload(_))));
    }
    cluster.stop().await;
}

#[tokio::test]
async fn a_container_handle_has_the_calls_of_an_upload() {
    let cluster = StoreFixture::start().await;
    let (stones, o) = (stones(&cluster.client), object("o"));
    stones.create_container().await.unwrap();
    let (id, aborted) = (stones.create_upload(&o).await.unwrap(), stones.create_upload(&o).await);
    let aborted = aborted.unwrap();
    stones.abort_upload(&o, aborted).await.unwrap();
    assert!(matches!(stones.show_upload(&o, aborted).await, Err(Error::NoSuchUpload(_))));

    let upload = stones.show_upload(&o, id).await.unwrap();
    let parts = [stones.put_part(&upload, 1, "stones").await.unwrap()];
    assert_eq!(stones.list_parts(&o, id, 0, 9).await.unwrap().parts, parts);
    stones.complete_upload(&o, id, &parts).await.unwrap();
    let completed = stones.show_upload(&o, id).await.unwrap();
    assert_eq!((completed.completed, completed.bytes), (true, 6));
    cluster.stop().await;
}
