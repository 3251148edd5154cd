//! The calls of replication jobs and of replicas' sessions.

use crate::cluster::{
    StoreFixture, account, container, manual_packer, object, stones, test_data, wait_for,
};
use bytes::Bytes;
use cairn_client::{
    Client, Error, ErrorKind, InContainer, KeyId, ReplicaSession, SyncData, SyncObject,
    WrappingKey,
    admin::{Role, Worker, WorkerChange},
};
use futures::TryStreamExt;
use model::{
    ChangesQuery, ComparedRange, ContentId, CurrentVersion, Description, DetailsQuery,
    FailureReason, Foreign, JobId, PauseReason, Peer, ReplicaRefusal, ReplicationFailure,
    ReplicationMode, ReplicationRule, ReplicationState, ReplicationStep, Version,
    VersionAttributes, VersionDetails, Versioning,
};
use operator::ClientExt;
use proto::v1::{self, replicas_client::ReplicasClient, small_response::Outcome};

const HOLDER: JobId = JobId([1; 16]);
const TAKE: ReplicationStep = ReplicationStep::Take { lease: 300_000_000 };

/// Too large to be stored inline.
const LARGE: usize = 140_000;

pub fn rule() -> ReplicationRule {
    ReplicationRule::new("b".into(), "copy".into(), "<Rule/>".into())
}

/// Opens a session at the replica `stones`.
pub async fn open(client: &Client) -> (JobId, ReplicaSession) {
    let replica = stones(client).replication();
    let (id, _) =
        replica.open(Peer::named(b"a"), false, Versioning::Unlimited, None).await.unwrap();
    (id, replica.session(id))
}

async fn accept_and_open(client: &Client) -> (JobId, ReplicaSession) {
    stones(client).create_container().await.unwrap();
    stones(client).replication().accept(&"acme:mirror".parse().unwrap(), false).await.unwrap();
    open(client).await
}

async fn create_source(client: &Client, name: &str) -> InContainer {
    let source = client.container(&account("acme"), &container(name));
    source.create_container().await.unwrap();
    assert_eq!(source.replication().start(rule()).await.unwrap().rule, rule());
    source
}

fn attributes(number: u64) -> VersionAttributes {
    VersionAttributes {
        version: Version(number),
        created: 100,
        modified: 200,
        description: Description { tags: [("k".into(), "v".into())].into(), ..Default::default() },
        foreign: Foreign { id: Some(format!("id-{number}")), etag: Some("tag".into()) },
        ..Default::default()
    }
}

fn bytes(size: usize) -> SyncData {
    SyncData::Source(test_data(size).into())
}

/// Writes a version of the object `o`.
fn write(session: &ReplicaSession, number: u64, data: SyncData) -> SyncObject {
    session.sync(&object("o"), Vec::new(), CurrentVersion::Newest).write(attributes(number), data)
}

async fn details(client: &Client) -> Vec<VersionDetails> {
    let query = DetailsQuery { data: true, ..Default::default() };
    stones(client).replication().details(&query).await.unwrap().versions
}

async fn stored(client: &Client, number: u64) -> Bytes {
    let get = stones(client).get_object(&object("o")).version(Version(number)).cipher_text();
    get.await.unwrap().bytes().await.unwrap()
}

#[tokio::test]
async fn a_session_writes_every_kind_of_version() {
    let cluster = StoreFixture::start_packing().await;
    let (client, o) = (&cluster.client, object("o"));
    let (session, replica) = (accept_and_open(client).await.1, stones(client).replication());
    for (number, size) in [(1, 0), (2, 9), (3, LARGE)] {
        let content = ContentId([number as u8; 16]);
        write(&session, number, bytes(size)).content(content).md5(true).await.unwrap();
        let newest = details(client).await.remove(0);
        assert_eq!((newest.attributes(), newest.entry.content), (attributes(number), content));
        assert_eq!((newest.data.is_some(), newest.entry.md5.is_some()), (size == 9, true));
        cluster.pack().await;
        assert_eq!(stored(client, number).await, test_data(size));
    }
    stones(client).locate_object(&o).version(Version(2)).await.unwrap();
    write(&session, 4, bytes(9)).without_hash().await.unwrap();
    write(&session, 5, SyncData::Drained { size: 7, hash: None, md5: None }).await.unwrap();
    write(&session, 6, SyncData::Marker).await.unwrap();
    let [marker, drained, unhashed, ..] = &details(client).await[..] else { panic!() };
    assert!(marker.entry.marker && drained.entry.drained && unhashed.entry.hash.is_none());

    // An upload outlasts its session.
    let id = session.create_upload(&o).await.unwrap();
    let page = client.list_parts(&account("acme"), &container("stones"), &o, id, 0, 0).await;
    let upload = page.unwrap().upload;
    let first = session.put_part(&upload, 3, "one, ").known_md5([3; 16]).await.unwrap();
    assert_eq!(first.md5, [3; 16]);
    let session = open(client).await.1;
    let second = session.put_part(&upload, 7, "two").await.unwrap();
    write(&session, 7, SyncData::Parts(id, vec![first, second])).await.unwrap();
    assert_eq!(stored(client, 7).await, "one, two");
    assert!(matches!(session.abort_upload(&o, id).await, Err(Error::NoSuchUpload(_))));
    session.abort_upload(&o, session.create_upload(&o).await.unwrap()).await.unwrap();

    let current = CurrentVersion::Version { version: Version(2), since: Some(300), until: None };
    let changed = VersionAttributes { modified: 400, ..attributes(2) };
    let sync = session.sync(&o, [1, 3, 4, 5, 6].map(Version).into(), current);
    sync.write(changed.clone(), SyncData::Unchanged).await.unwrap();
    let [_, older] = &details(client).await[..] else { panic!() };
    assert_eq!((older.attributes(), older.current()), (changed, Some(current)));

    let versions = Vec::from_iter((1..=1005).rev().map(|number| (o.clone(), Version(number))));
    assert_eq!(replica.aliases(&versions).await.unwrap()[1003..], [Some("id-2".into()), None]);
    let aliases = ["id-7", "id-1"].map(|alias| (o.clone(), alias.to_owned()));
    assert_eq!(replica.resolve_aliases(&aliases).await.unwrap(), [Some(Version(7)), None]);

    // The leader now declines inline data.
    let pause = WorkerChange { pause_seconds: Some(3600), ..Default::default() };
    client.cluster().set_worker(Worker::Packs, pause).await.unwrap();
    write(&session, 8, bytes(9)).md5(true).await.unwrap();
    let newest = details(client).await.remove(0);
    assert_eq!((newest.data, newest.entry.md5), (None, older.entry.md5));
    cluster.stop().await;
}

#[tokio::test]
async fn a_session_encrypts_or_stores_ciphertext_as_it_is() {
    let cluster = StoreFixture::start_packing().await;
    let (client, o) = (&cluster.client, object("o"));
    let (session, key) =
        (accept_and_open(client).await.1, WrappingKey::new(KeyId::Customer, [1; 32]));
    for size in [0, 9, LARGE] {
        write(&session, 1, bytes(size)).encrypt_with(key.clone()).await.unwrap();
        let protection = details(client).await.pop().unwrap().protection;
        let data_key = key.open(protection.encryption.as_ref().unwrap()).unwrap();
        let ciphertext = SyncData::Source(stored(client, 1).await.into());
        let sync = session.sync(&o, vec![Version(1)], CurrentVersion::Newest);
        sync.write(VersionAttributes { protection, ..attributes(2) }, ciphertext).await.unwrap();
        let opened = stones(client).get_object(&o).open().await.unwrap().with_key(data_key);
        let read = opened.read(Vec::<cairn_client::ByteRange>::new()).unwrap();
        assert_eq!(read.bytes().await.unwrap(), test_data(size));
    }
    cluster.stop().await;
}

#[tokio::test]
async fn rejected_writes_leave_a_replica_empty() {
    let cluster = StoreFixture::start_packing().await;
    let client = &cluster.client.traced("t".parse().unwrap()).within_quotas();
    let ended = accept_and_open(client).await.1;
    let (id, session) = open(client).await;
    for size in [9, LARGE] {
        let put = stones(client).put_object(&object("o"), test_data(size));
        assert!(put.await.unwrap_err().is_replica());
        let error = write(&ended, 1, bytes(size)).await.unwrap_err();
        assert_eq!(error.replica_refusal(), Some(ReplicaRefusal::SessionEnded));
        let wrong = |_: &_| Err(model::Error::invalid("wrong hash").into());
        assert!(matches!(
            write(&session, 1, bytes(size)).at_end(wrong).await,
            Err(Error::Invalid(_))
        ));
        assert!(matches!(write(&session, u64::MAX, bytes(size)).await, Err(Error::Invalid(_))));
    }
    client.update_account(&account("acme")).set("quota-bytes", "8").await.unwrap();
    assert_eq!(write(&session, 1, bytes(9)).await.unwrap_err().kind(), ErrorKind::Exhausted);

    let (account, container) = ("acme".into(), "stones".into());
    let late = v1::SyncObjectRequest {
        session: Some(v1::SessionRef { account, container, id: id.0.into() }),
        first_sent: 1,
        ..Default::default()
    };
    let response = ReplicasClient::new(cluster.channel.clone()).sync_object(late).await.unwrap();
    assert!(matches!(response.into_inner().outcome, Some(Outcome::Untimely(_))));
    assert_eq!(details(client).await, []);
    wait_for("the deletion of the chunks", || cluster.chunk_file_count() == 0).await;

    session.progress(Some(77), 78).await.unwrap();
    assert_eq!(stones(client).replication().promote().await.unwrap().complete_up_to, Some(77));
    let error = session.status().await.unwrap_err();
    assert_eq!(error.replica_refusal(), Some(ReplicaRefusal::NotReplica));
    stones(client).put_object(&object("o"), "mine").await.unwrap();
    cluster.stop().await;
}

#[tokio::test]
async fn jobs_are_listed_leased_and_settled() {
    let cluster = StoreFixture::start().await;
    let (client, names) = (&cluster.client, ["a", "b", "c", "d"]);
    accept_and_open(client).await;
    for name in names {
        create_source(client, name).await;
    }
    let reader = cluster.create_user("u", Role::Reader, "acme").await;
    for (client, account) in [(client, None), (&reader, Some(account("acme")))] {
        let listed = client.list_replications(account.as_ref()).await.unwrap();
        assert_eq!(Vec::from_iter(listed.sources.iter().map(|s| s.container.as_str())), names);
        assert_eq!(listed.replicas.len(), 1);
    }
    assert_eq!(client.jobs().page(None).await.unwrap(), []);

    let source = create_source(client, "a").await.replication();
    let record = async |step| source.record(HOLDER, step).await.unwrap();
    let number = record(TAKE).await.comparison.unwrap().number;
    assert!(matches!(source.record(JobId([2; 16]), TAKE).await, Err(Error::Conflict(_))));
    assert_eq!(client.jobs().due_replications().await.unwrap().len(), 3);
    record(ReplicationStep::Connected { mode: ReplicationMode::Copy, peer: Peer::named(b"b") })
        .await;
    // Removing this many names takes two commands.
    for page in 10..22 {
        let differing = (0..100).map(|n| object(&format!("{page}/{n}"))).collect();
        let range = ComparedRange { number, ended: page == 21, differing, ..Default::default() };
        record(ReplicationStep::Compared(range)).await;
    }
    let query = ChangesQuery { holder: Some(HOLDER), limit: 1, ..Default::default() };
    let first = source.changes(&query).await.unwrap().remove(0);
    let query = ChangesQuery { after: Some((first.since, first.name.clone())), ..query };
    let second = source.changes(&query).await.unwrap().remove(0);
    let full = Some(ReplicationFailure::new(FailureReason::Full, "no space"));
    let status =
        record(ReplicationStep::Settle(vec![first.outcome(None), second.outcome(full)])).await;
    assert_eq!((status.queued, status.failed, status.complete_up_to), (1198, 1, None));
    assert_eq!(
        (status.mode, status.compared.unwrap().differing),
        (Some(ReplicationMode::Copy), 1200)
    );
    assert_eq!(source.state_of(&first.name).await.unwrap(), Some(ReplicationState::Completed));
    assert_eq!(source.state_of(&second.name).await.unwrap(), Some(ReplicationState::Failed));

    let collected = operator::health::collect(client, operator::health::Census::Last).await;
    let report = operator::Report::new(&collected.unwrap().facts, "");
    assert!(report.warnings.iter().any(|warning| warning.name() == "replication_failed"));
    source.stop().await.unwrap();
    assert_eq!(source.status().await.unwrap(), None);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_pauses_sources_and_ends_sessions() {
    let cluster = StoreFixture::start_packing().await;
    let (id, session) = accept_and_open(&cluster.client).await;
    let identity = session.status().await.unwrap().identity;
    write(&session, 1, bytes(9)).await.unwrap();
    let source = create_source(&cluster.client, "a").await;
    source.put_object(&object("o"), "queued").await.unwrap();
    source.replication().record(HOLDER, TAKE).await.unwrap();
    let backup = cluster.node.backup().unwrap().try_collect::<Vec<_>>().await.unwrap().concat();

    let cluster = cluster.restore(&backup, manual_packer()).await;
    let client = &cluster.client;
    let source = create_source(client, "a").await.replication();
    let status = source.status().await.unwrap().unwrap();
    assert_eq!((status.paused, status.queued), (Some(PauseReason::SourceRestored), 1));
    assert_eq!(client.jobs().due_replications().await.unwrap(), []);
    let query = DetailsQuery { job: Some(HOLDER), ..Default::default() };
    assert!(matches!(source.details(&query).await, Err(Error::Conflict(_))));
    assert!(matches!(source.resume(false).await, Err(Error::Conflict(_))));
    assert!(source.resume(true).await.unwrap().discard);

    let ended = stones(client).replication().session(id);
    let error = write(&ended, 2, SyncData::Marker).await.unwrap_err();
    assert_eq!(error.replica_refusal(), Some(ReplicaRefusal::SessionEnded));
    assert_ne!(open(client).await.1.status().await.unwrap().identity, identity);
    assert_eq!(details(client).await[0].attributes(), attributes(1));
    cluster.stop().await;
}
