//! Uploads made of parts, until they are completed or aborted.

use crate::cluster::{Cluster, account, container, content, object, read, stones, wait_for};
use bytes::Bytes;
use cairn_client::{
    AccountName, Checksum, ChecksumAlgorithm, Client, CompleteUpload, Condition, ContainerName,
    CreateUpload, Description, Ending, Error, ListedName, Part, PartsPage, PutPart, Source, Upload,
    UploadsQuery,
};
use futures::{StreamExt, TryStreamExt, stream};
use md5::{Digest, Md5};

/// An upload in the container `stones`.
pub struct Open {
    client: Client,
    pub account: AccountName,
    pub container: ContainerName,
    pub upload: Upload,
}

impl Open {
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
        let upload = client.list_parts(&account, &container, &name, id, 0, 0).await.unwrap().upload;
        Self { client: client.clone(), account, container, upload }
    }

    pub fn put(&self, number: u32, source: impl Into<Source>) -> PutPart {
        self.client.put_part(&self.account, &self.container, &self.upload, number, source)
    }

    pub fn complete(&self, parts: &[Part]) -> CompleteUpload {
        let Upload { object, id, .. } = &self.upload;
        self.client.complete_upload(&self.account, &self.container, object, *id, parts)
    }

    /// Completes it with parts of these sizes, numbered 2, 4, 6 and so on. Gives the content.
    pub async fn fill(&self, sizes: &[usize]) -> Bytes {
        let all = content(sizes.iter().sum());
        let mut rest = all.clone();
        let put = |(n, size): (u32, &usize)| {
            self.put(2 * n, rest.split_to(*size)).salt([n as u8; 12]).into_future()
        };
        let puts = stream::iter((1..).zip(sizes)).map(put).buffered(64);
        self.complete(&puts.try_collect::<Vec<_>>().await.unwrap()).await.unwrap();
        all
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
async fn a_completion_takes_the_listed_parts_as_they_were_seen() {
    let cluster = Cluster::start_forgetful().await;
    let sum = |value| Checksum { algorithm: ChecksumAlgorithm::Crc32, composite: false, value };
    let description = Description { checksum: Some(sum(Vec::new())), ..Description::default() };
    let open = Open::with(&cluster.client, "o", |it| it.description(description)).await;
    assert_eq!(open.upload.description.checksum, Some(sum(Vec::new())));
    let ending = Ending { checksum: Some(sum(vec![1; 4])), ..Ending::default() };
    let last = open.put(9, "stones").at_end(|_| Ok(ending)).await.unwrap();
    let replaced = open.put(1, "a pile of ").await.unwrap();
    let first = open.put(1, "a heap of ").await.unwrap();
    let spare = open.put(5, "left out").await.unwrap();
    let page = open.list(1, 1).await.unwrap();
    assert_eq!((page.parts, page.truncated, page.upload.bytes), (vec![spare], true, 24));

    let missing = Part { number: 2, ..first.clone() };
    for parts in [[replaced, last.clone()], [missing, last.clone()]] {
        assert!(matches!(open.complete(&parts).await, Err(Error::Conflict(_))));
    }
    for parts in [vec![], vec![last.clone(), first.clone()], vec![last.clone(); 2]] {
        assert!(matches!(open.complete(&parts).await, Err(Error::Invalid(_))));
    }
    let md5s = Md5::digest([Md5::digest("a heap of "), Md5::digest("stones")].concat());
    let parts = [first, last];
    assert!(open.complete(&parts).condition(Condition::Present).await.is_err());
    let complete = || open.complete(&parts).condition(Condition::Absent);
    let done = complete().await.unwrap();
    assert_eq!(done.etag, Some(format!("{}-2", hex::encode(md5s))));
    assert_eq!(complete().await.unwrap(), done);
    assert_eq!(open.list(0, 9).await.unwrap().parts, parts);
    assert!(matches!(open.put(1, "late").await, Err(Error::NoSuchUpload(_))));
    assert!(matches!(open.abort().await, Err(Error::NoSuchUpload(_))));
    wait_for("chunks of other parts", || cluster.files() == 2 * 6).await;
    let got = read(&cluster.client, &open.account, &open.container, &object("o")).await;
    assert_eq!(got.unwrap(), "a heap of stones");
    cluster.stop().await;
}

#[tokio::test]
async fn open_uploads_are_listed_and_counted_until_they_are_aborted() {
    let cluster = Cluster::start_forgetful().await;
    let client = &cluster.client;
    stones(client).create_container().quota(10).await.unwrap();
    let (open, second) =
        (Open::new(client, "o", "TINY").await, Open::new(client, "o", "TINY").await);
    Open::new(client, "d/x", "TINY").await;
    let query = UploadsQuery { delimiter: "/".into(), limit: 2, ..UploadsQuery::default() };
    let list = |query| client.list_uploads(&open.account, &open.container, query);
    let page = list(query.clone()).await.unwrap();
    assert_eq!(
        page.items,
        [ListedName::Prefix("d/".into()), ListedName::Entry(open.upload.clone())]
    );
    let (marker, marker_upload) = page.next.unwrap();
    let page = list(UploadsQuery { marker, marker_upload, ..query }).await.unwrap();
    assert_eq!(page.items, [ListedName::Entry(second.upload)]);

    for _ in 0..2 {
        open.put(1, content(8)).await.unwrap();
    }
    assert!(matches!(open.put(2, content(3)).await, Err(Error::Exhausted(_))));
    assert!(matches!(open.put(2, "x").expect_length(2).await, Err(Error::LengthMismatch { .. })));
    for number in [0, 10_001] {
        assert!(matches!(open.put(number, "x").await, Err(Error::Invalid(_))));
    }
    open.abort().await.unwrap();
    assert!(matches!(open.list(0, 1).await, Err(Error::NoSuchUpload(_))));
    assert!(matches!(open.put(1, "x").await, Err(Error::NoSuchUpload(_))));
    wait_for("chunks of the aborted upload", || cluster.files() == 0).await;
    cluster.stop().await;
}

#[tokio::test]
async fn a_flush_of_either_kind_aborts_open_uploads() {
    let cluster = Cluster::start_forgetful().await;
    for fast in [false, true] {
        let open = Open::new(&cluster.client, "o", "TINY").await;
        open.put(1, "stones").await.unwrap();
        cluster.client.flush_container(&open.account, &open.container).fast(fast).await.unwrap();
        assert!(matches!(open.list(0, 1).await, Err(Error::NoSuchUpload(_))));
    }
    cluster.stop().await;
}
