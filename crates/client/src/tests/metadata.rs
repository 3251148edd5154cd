//! Metadata calls against servers that follow a script: leaders that change, answers that are lost,
//! and their effect on uploads.

mod small;

use crate::{Client, Condition, Error, Precondition, Versioning};
use model::{ClusterMap, ErrorKind, Policy, Subject};
use parking_lot::Mutex;
use proto::v1::{
    self,
    directory_server::{Directory, DirectoryServer},
    metadata_server::{Metadata, MetadataServer},
};
use std::{
    collections::VecDeque,
    sync::{
        Arc,
        atomic::{AtomicU8, Ordering::Relaxed},
    },
    time::Duration,
};
use tonic::{Request, Response, Status};
use transport::{App, LocalConnector, Secret, TcpConnector};

/// The time that maps tell, in microseconds since 1970.
const NOON: u64 = 1_700_000_000_000_000;

/// A server's reaction to a call.
#[derive(Debug, Clone)]
enum Act {
    Answer,
    Refuse(ErrorKind, Subject),
    /// Refuses as the first release does, without telling a level.
    RefuseAsOld(ErrorKind),
    PointTo(&'static str),
    /// As if the connection broke: nothing says what became of the call.
    BreakOff,
    /// Answers after a while.
    Work(Duration),
    /// Never answers.
    Hang,
}

/// The state that all servers of a test share: the script, and the calls that came.
#[derive(Default)]
struct Script {
    /// Acts for the next calls of a method; afterwards it answers.
    acts: Mutex<VecDeque<(&'static str, Act)>>,
    /// Server, method and request id of each call.
    calls: Mutex<Vec<(String, &'static str, Vec<u8>)>>,
    /// The next answers to small contents. The map offers to take them while there are some.
    outcomes: Mutex<VecDeque<v1::small_response::Outcome>>,
    /// Of each request that has the field.
    first_sent: Mutex<Vec<u64>>,
}

impl Script {
    async fn act(&self, server: &str, method: &'static str, id: Vec<u8>) -> Result<(), Status> {
        self.calls.lock().push((server.to_owned(), method, id));
        match self.next(method) {
            Act::Answer => Ok(()),
            Act::Work(time) => {
                tokio::time::sleep(time).await;
                Ok(())
            }
            Act::Hang => std::future::pending().await,
            Act::Refuse(kind, subject) => {
                Err(proto::to_status(&model::Error::new(kind, subject, "as the script says")))
            }
            Act::RefuseAsOld(kind) => {
                let mut status = proto::to_status(&model::Error::new(kind, Subject::Request, "no"));
                status.metadata_mut().remove(proto::LEVEL_HEADER);
                Err(status)
            }
            Act::PointTo(leader) => {
                let mut status = proto::to_status(&model::Error::unavailable("not the leader"));
                status.metadata_mut().insert(proto::LEADER, leader.parse().unwrap());
                Err(status)
            }
            Act::BreakOff => Err(Status::unavailable("connection reset")),
        }
    }

    fn next(&self, method: &str) -> Act {
        let mut acts = self.acts.lock();
        let at = acts.iter().position(|(m, _)| *m == method);
        at.and_then(|at| acts.remove(at)).map_or(Act::Answer, |(_, act)| act)
    }

    /// The servers that were asked, in order.
    fn servers(&self) -> Vec<String> {
        self.calls.lock().iter().map(|(server, ..)| server.clone()).collect()
    }

    fn methods(&self) -> Vec<&'static str> {
        self.calls.lock().iter().map(|(_, method, _)| *method).collect()
    }
}

#[derive(Clone)]
struct Server {
    name: &'static str,
    script: Arc<Script>,
}

type Answer<T> = Result<Response<T>, Status>;

/// Calls that the tests do not make, as `async_trait` would write them.
macro_rules! never {
    ($($method:ident: $request:ident => $response:ident;)*) => {
        $(fn $method<'a, 'b>(
            &'a self,
            _: Request<v1::$request>,
        ) -> futures::future::BoxFuture<'b, Answer<v1::$response>>
        where
            'a: 'b,
            Self: 'b,
        {
            Box::pin(async { Err(Status::unimplemented("not in the script")) })
        })*
    };
}

#[tonic::async_trait]
impl Metadata for Server {
    async fn show_account(&self, _: Request<v1::AccountRequest>) -> Answer<v1::Account> {
        self.script.act(self.name, "show_account", Vec::new()).await?;
        Ok(Response::new(v1::Account { name: "acme".into(), ..Default::default() }))
    }

    async fn create_account(
        &self,
        request: Request<v1::CreateAccountRequest>,
    ) -> Answer<v1::CreatedResponse> {
        self.script.act(self.name, "create_account", request.into_inner().request_id).await?;
        Ok(Response::new(v1::CreatedResponse { created: true }))
    }

    async fn create_container(
        &self,
        request: Request<v1::CreateContainerRequest>,
    ) -> Answer<v1::CreatedResponse> {
        self.script.act(self.name, "create_container", request.into_inner().request_id).await?;
        Ok(Response::new(v1::CreatedResponse { created: true }))
    }

    async fn prepare(&self, _: Request<v1::PrepareRequest>) -> Answer<v1::PrepareResponse> {
        self.script.act(self.name, "prepare", Vec::new()).await?;
        Ok(Response::new(v1::PrepareResponse {
            blob: vec![3; 16],
            policy: Some(Policy::built_in()[0].clone().into()),
            ..Default::default()
        }))
    }

    async fn commit(&self, request: Request<v1::CommitRequest>) -> Answer<v1::CommitResponse> {
        assert!(request.metadata().contains_key(proto::LEVEL_HEADER));
        self.script.act(self.name, "commit", request.into_inner().request_id).await?;
        let content = vec![3; 16];
        Ok(Response::new(v1::CommitResponse { version: 70, content, ..Default::default() }))
    }

    async fn store_object(
        &self,
        request: Request<v1::StoreObjectRequest>,
    ) -> Answer<v1::CommitResponse> {
        self.script.first_sent.lock().push(request.get_ref().first_sent);
        self.script.act(self.name, "store_object", request.into_inner().request_id).await?;
        Ok(Response::new(v1::CommitResponse { content: vec![3; 16], ..Default::default() }))
    }

    async fn store_small(
        &self,
        request: Request<v1::StoreSmallRequest>,
    ) -> Answer<v1::SmallResponse> {
        let object = request.into_inner().object.unwrap();
        self.script.first_sent.lock().push(object.first_sent);
        self.script.act(self.name, "store_small", object.request_id).await?;
        let (outcome, log_time) = (self.script.outcomes.lock().pop_front(), small::LOG_TIME);
        Ok(Response::new(v1::SmallResponse {
            outcome,
            log_time,
            small_bytes: 1,
            policy: "SINGLE".into(),
        }))
    }

    async fn abort(&self, request: Request<v1::AbortRequest>) -> Answer<v1::Empty> {
        self.script.act(self.name, "abort", request.into_inner().request_id).await?;
        Ok(Response::new(v1::Empty {}))
    }

    never! {
        update_account: UpdateAccountRequest => Empty;
        delete_account: DeleteAccountRequest => Empty;
        list_accounts: ListAccountsRequest => ListAccountsResponse;
        list_containers: ListContainersRequest => ListContainersResponse;
        find_containers: FindContainersRequest => FindContainersResponse;
        show_container: ContainerRequest => Container;
        update_container: UpdateContainerRequest => Empty;
        delete_container: DeleteContainerRequest => Empty;
        list_objects: ListObjectsRequest => ListObjectsResponse;
        refresh_account: AccountStepRequest => StepResponse;
        flush_account: AccountStepRequest => StepResponse;
        purge_container: PurgeContainerRequest => PurgeContainerResponse;
        flush_container: FlushContainerRequest => FlushResponse;
        refresh_container: RefreshContainerRequest => RefreshContainerResponse;
        set_frozen: SetFrozenRequest => Empty;
        stage_page: StagePageRequest => Empty;
        show_object: LocateRequest => Object;
        resolve_content: ResolveContentRequest => ResolveContentResponse;
        truncate_object: TruncateObjectRequest => CommitResponse;
        drain_object: DrainObjectRequest => Empty;
        create_snapshot: CreateSnapshotRequest => CreateSnapshotResponse;
        list_snapshot: ListSnapshotRequest => ListObjectsResponse;
        import_version: ImportVersionRequest => Empty;
        import_small: ImportSmallRequest => SmallResponse;
        drop_imported: DropImportedRequest => Empty;
        publish_snapshot: PublishSnapshotRequest => Empty;
        discard_snapshot: DiscardSnapshotRequest => FlushResponse;
        locate: LocateRequest => LocateResponse;
        delete_object: DeleteObjectRequest => DeleteObjectResponse;
        delete_objects: DeleteObjectsRequest => DeleteObjectsResponse;
        update_object: UpdateObjectRequest => Empty;
        delete_empty_container: DeleteEmptyContainerRequest => Empty;
        lock_container: LockContainerRequest => CreatedResponse;
        show_revision: LocateRequest => Object;
        locate_revision: LocateRequest => LocateResponse;
        remove_object: RemoveObjectRequest => Removal;
        remove_objects: RemoveObjectsRequest => RemoveObjectsResponse;
        make_current: MakeCurrentRequest => CommitResponse;
        describe_object: DescribeObjectRequest => CommitResponse;
        lock_object: LockObjectRequest => CommitResponse;
        report_damage: ReportDamageRequest => Empty;
        check_chunks: CheckChunksRequest => CheckChunksResponse;
    }
}

#[tonic::async_trait]
impl Directory for Server {
    async fn get_map(&self, _: Request<v1::GetMapRequest>) -> Answer<v1::ClusterMap> {
        let node = |(id, address): (u64, &str)| model::Node {
            id: model::NodeId(id),
            address: address.to_owned(),
        };
        let map = ClusterMap {
            classes: Default::default(),
            epoch: 1,
            cluster: model::ClusterId([1; 16]),
            nodes: [(1, "one:1"), (2, "two:1")].map(node).into(),
            volumes: Vec::new(),
            policies: Policy::built_in(),
            default_policy: "SINGLE".parse().unwrap(),
            partitions: vec![model::Partition {
                id: model::PartitionId(1),
                members: vec![model::NodeId(1), model::NodeId(2)],
            }],
            slots: model::PartitionTable::even(1),
        };
        let small_bytes = u32::from(!self.script.outcomes.lock().is_empty());
        Ok(Response::new(v1::ClusterMap { time: NOON, small_bytes, ..map.into() }))
    }

    /// The second node hangs.
    async fn get_status(&self, _: Request<v1::GetStatusRequest>) -> Answer<v1::NodeStatus> {
        if self.name == "two:1" {
            std::future::pending::<()>().await;
        }
        Ok(Response::new(v1::NodeStatus { id: 1, ..Default::default() }))
    }

    never! {
        register_volume: RegisterVolumeRequest => RegisterVolumeResponse;
        register_volume_kind: RegisterVolumeRequest => RegisterVolumeResponse;
        set_policy_class: SetPolicyClassRequest => Empty;
        heartbeat: HeartbeatRequest => HeartbeatResponse;
        set_volume: SetVolumeRequest => Empty;
        set_policy: SetPolicyRequest => Empty;
        list_lost_objects: ListLostObjectsRequest => ListLostObjectsResponse;
        raise_level: RaiseLevelRequest => Empty;
    }
}

/// A client of two metadata nodes that follow a script, and seeds of which the first is dead.
fn client(acts: impl IntoIterator<Item = (&'static str, Act)>) -> (Client, Arc<Script>) {
    patient_client(acts, Duration::from_millis(600))
}

/// The same, whose calls may take this long.
fn patient_client(
    acts: impl IntoIterator<Item = (&'static str, Act)>,
    deadline: Duration,
) -> (Client, Arc<Script>) {
    let script = Arc::new(Script::default());
    script.acts.lock().extend(acts);
    let key = Secret::new([7; 32]).access_key();
    let connector = LocalConnector::new(Arc::new(TcpConnector));
    for name in ["one:1", "two:1"] {
        let server = Server { name, script: script.clone() };
        let mut routes = tonic::service::Routes::new(MetadataServer::new(server.clone()));
        routes = routes.add_service(DirectoryServer::new(server));
        let app = App::new(key.clone(), routes, None, Arc::new(|| Ok(())), None);
        connector.add(name, app);
    }
    let client = Client::builder()
        .seeds(["127.0.0.1:1", "one:1"])
        .access_key(key)
        .connector(Arc::new(connector))
        .random(even_numbers())
        .deadline(deadline);
    (client.build().unwrap(), script)
}

/// Randomness that is always even, so that members are asked from the first one on, and never
/// the same.
fn even_numbers() -> Arc<crate::FillRandom> {
    let count = AtomicU8::new(0);
    Arc::new(move |bytes| bytes.fill(count.fetch_add(2, Relaxed)))
}

fn account() -> model::AccountName {
    "acme".parse().unwrap()
}

#[tokio::test]
async fn the_leader_is_found_and_remembered() {
    let (client, script) = client([("show_account", Act::PointTo("two:1"))]);
    client.show_account(&account()).await.unwrap();
    client.show_account(&account()).await.unwrap();
    assert_eq!(script.servers(), ["one:1", "two:1", "two:1"]);
}

#[tokio::test]
async fn maps_tell_the_time_to_clients_whose_clock_is_off() {
    let (client, _) = client([]);
    let clock = NOON - 7_200_000_000;
    assert_eq!(client.cluster().time(clock), clock, "nothing was asked yet");
    client.cluster().map().await.unwrap();
    let later = client.traced("t".parse().unwrap()).cluster().time(clock);
    assert!((NOON..NOON + 60_000_000).contains(&later), "{later}");
    assert_eq!(client.cluster().time(NOON + 1), NOON + 1);
}

#[tokio::test]
async fn a_repeated_mutation_has_the_same_request_id() {
    let acts = [
        ("create_account", Act::BreakOff),
        ("create_account", Act::Refuse(ErrorKind::Unavailable, Subject::Request)),
        ("create_account", Act::Refuse(ErrorKind::Conflict, Subject::Partition)),
    ];
    let (client, script) = client(acts);
    assert!(client.create_account(&account()).await.unwrap());
    assert!(client.create_account(&account()).await.unwrap());
    let ids: Vec<_> = script.calls.lock().iter().map(|(_, _, id)| id.clone()).collect();
    assert_eq!(ids.len(), 5);
    assert!(ids[..4].iter().all(|id| *id == ids[0] && id.len() == 16), "{ids:?}");
    assert_ne!(ids[4], ids[0], "another mutation, another id");
}

#[tokio::test]
async fn what_may_have_happened_is_indeterminate_and_nothing_else_is() {
    let broken = |method| std::iter::repeat_n((method, Act::BreakOff), 1000);
    let (one, _) = client(broken("create_account"));
    let error = one.create_account(&account()).await.unwrap_err();
    assert!(matches!(error, Error::Indeterminate(_)), "{error:?}");

    // A server without room, or one that does not let the caller in, refuses before it looks.
    for (kind, subject) in
        [(ErrorKind::Exhausted, Subject::Node), (ErrorKind::Unauthenticated, Subject::Request)]
    {
        let refusal = ("create_account", Act::Refuse(kind, subject));
        let (lost, _) = client([("create_account", Act::BreakOff), refusal.clone()]);
        let error = lost.create_account(&account()).await.unwrap_err();
        assert!(matches!(error, Error::Indeterminate(_)), "{error:?}");
        let (sure, _) = client([refusal]);
        assert_eq!(sure.create_account(&account()).await.unwrap_err().kind(), kind);
    }
    // The partition's verdict counts, even if it comes late.
    let conflict = ("create_account", Act::Refuse(ErrorKind::Conflict, Subject::Account));
    let (decided, _) = client([("create_account", Act::BreakOff), conflict]);
    let error = decided.create_account(&account()).await.unwrap_err();
    assert!(matches!(error, Error::Conflict(_)), "{error:?}");

    let (two, _) = client(broken("show_account"));
    let error = two.show_account(&account()).await.unwrap_err();
    assert!(matches!(error, Error::Unavailable(_)), "a read changes nothing: {error:?}");

    let refused = ("create_account", Act::Refuse(ErrorKind::Unavailable, Subject::Request));
    let (three, _) = client(std::iter::repeat_n(refused, 1000));
    let error = three.create_account(&account()).await.unwrap_err();
    assert!(matches!(error, Error::Unavailable(_)), "{error:?}");

    let nobody = Client::builder()
        .seed("127.0.0.1:1")
        .access_key(Secret::new([7; 32]).access_key())
        .deadline(Duration::from_millis(200));
    let error = nobody.connect().await.map(drop).unwrap_err();
    assert!(matches!(error, Error::Unavailable(_)), "{error:?}");
}

#[tokio::test(start_paused = true)]
async fn the_status_names_a_node_that_hangs_within_seconds() {
    let (client, _) = patient_client([], Duration::from_secs(60));
    client.cluster().cached_map().await.unwrap();
    let start = tokio::time::Instant::now();
    let reports = client.cluster().status().await.unwrap();
    assert!(start.elapsed() < Duration::from_secs(5), "{:?}", start.elapsed());
    assert!(reports[0].status.is_ok(), "{reports:?}");
    let error = reports[1].status.as_ref().unwrap_err().to_string();
    assert!(error.contains("metadata node 2") && error.contains("two:1"), "{error}");
    assert!(error.contains("restart it if it hangs"), "{error}");
}

/// A client that has the map, and may take ten seconds for a call.
async fn ready_client(
    acts: impl IntoIterator<Item = (&'static str, Act)>,
) -> (Client, Arc<Script>) {
    let (client, script) = patient_client(acts, Duration::from_secs(10));
    client.cluster().cached_map().await.unwrap();
    (client, script)
}

#[tokio::test(start_paused = true)]
async fn a_server_that_hangs_costs_one_call_a_second() {
    let missing = Act::Refuse(ErrorKind::NotFound, Subject::Account);
    let acts = [("show_account", Act::Hang), ("show_account", missing)];
    let (client, script) = ready_client(acts).await;
    let start = tokio::time::Instant::now();
    let error = client.show_account(&account()).await.unwrap_err();
    assert!(matches!(error, Error::NoSuchAccount(_)), "{error:?}");
    client.show_account(&account()).await.unwrap();
    assert!(start.elapsed() < Duration::from_secs(2), "{:?}", start.elapsed());
    assert_eq!(script.servers(), ["one:1", "two:1", "two:1"], "the second begins elsewhere");
}

#[tokio::test(start_paused = true)]
async fn the_successor_of_a_leader_that_hangs_is_found() {
    let follows = ("create_account", Act::PointTo("one:1"));
    let acts = [("create_account", Act::Hang), follows.clone(), follows];
    let (client, script) = ready_client(acts).await;
    let start = tokio::time::Instant::now();
    assert!(client.create_account(&account()).await.unwrap());
    assert!(start.elapsed() < Duration::from_secs(4), "{:?}", start.elapsed());
    assert_eq!(script.servers(), ["one:1", "two:1", "two:1", "two:1"]);
    let calls = script.calls.lock().clone();
    assert!(calls.iter().all(|(_, _, id)| *id == calls[0].2), "one request id");
}

#[tokio::test(start_paused = true)]
async fn a_leader_at_work_is_asked_once_and_waited_for() {
    let work = ("create_account", Act::Work(Duration::from_secs(9)));
    // The other cannot take it either, and says so.
    let full = ("create_account", Act::Refuse(ErrorKind::Exhausted, Subject::Node));
    let follows = std::iter::repeat_n(("create_account", Act::PointTo("one:1")), 100);
    let (client, script) = ready_client([work, full].into_iter().chain(follows)).await;
    assert!(client.create_account(&account()).await.unwrap());
    let asked = script.servers();
    assert_eq!(asked.iter().filter(|server| *server == "one:1").count(), 1, "{asked:?}");
    assert!(asked.len() < 20, "the other is asked now and then: {asked:?}");
}

#[tokio::test(start_paused = true)]
async fn silence_leaves_a_write_open_unless_the_partition_says_what_became_of_it() {
    let hang = ("create_account", Act::Hang);
    let refuse = |kind, subject| ("create_account", Act::Refuse(kind, subject));
    let table = [
        (refuse(ErrorKind::Conflict, Subject::Account), ErrorKind::Conflict),
        (refuse(ErrorKind::Denied, Subject::Request), ErrorKind::Indeterminate),
        (refuse(ErrorKind::Denied, Subject::Object), ErrorKind::Denied),
        (hang.clone(), ErrorKind::Indeterminate),
    ];
    for (second, kind) in table {
        let (client, _) = ready_client([hang.clone(), second]).await;
        let error = client.create_account(&account()).await.unwrap_err();
        assert_eq!(error.kind(), kind, "{error:?}");
    }
    let (client, _) = ready_client(std::iter::repeat_n(("show_account", Act::Hang), 2)).await;
    let error = client.show_account(&account()).await.unwrap_err();
    assert!(matches!(error, Error::Unavailable(_)), "a read changes nothing: {error:?}");
}

type Refusal = (ErrorKind, Subject, fn(&Error) -> bool);

#[tokio::test]
async fn refusals_are_typed() {
    let table: [Refusal; 5] = [
        (ErrorKind::NotFound, Subject::Account, |e| matches!(e, Error::NoSuchAccount(_))),
        (ErrorKind::NotFound, Subject::Container, |e| matches!(e, Error::NoSuchContainer(_))),
        (ErrorKind::Unauthenticated, Subject::Request, |e| matches!(e, Error::Denied(_))),
        (ErrorKind::Exhausted, Subject::Container, |e| matches!(e, Error::Exhausted(_))),
        (ErrorKind::Internal, Subject::Request, |e| matches!(e, Error::Internal(_))),
    ];
    for (kind, subject, is_right) in table {
        let (client, script) = client([("show_account", Act::Refuse(kind, subject))]);
        let error = client.show_account(&account()).await.unwrap_err();
        assert!(is_right(&error), "{error:?}");
        assert_eq!(error.kind(), kind);
        assert_eq!(script.methods(), ["show_account"], "it is not repeated");
    }
}

async fn put(client: &Client, autocreate: bool) -> Result<crate::Stored, Error> {
    let (container, object) = ("stones".parse().unwrap(), "cairn".parse().unwrap());
    let put = client.put_object(&account(), &container, &object, "");
    put.precondition(Precondition::Absent).autocreate(autocreate).await
}

#[tokio::test]
async fn a_container_is_created_if_it_may_be() {
    let missing = || ("prepare", Act::Refuse(ErrorKind::NotFound, Subject::Container));
    let (one, script) = client([missing()]);
    assert_eq!(put(&one, true).await.unwrap().version.0, 70);
    assert_eq!(script.methods(), ["prepare", "create_container", "prepare", "commit"]);

    let (two, script) = client([missing()]);
    let error = put(&two, false).await.unwrap_err();
    assert!(matches!(error, Error::NoSuchContainer(_)), "{error:?}");
    assert_eq!(script.methods(), ["prepare"]);
}

#[tokio::test]
async fn what_became_of_a_commit_is_found_out() {
    let refused = Act::Refuse(ErrorKind::Precondition, Subject::Object);
    let conflict = Act::Refuse(ErrorKind::Conflict, Subject::Object);
    let lost = |n| std::iter::repeat_n(("commit", Act::BreakOff), n);

    let (client_1, script) = client([("commit", refused.clone())]);
    let error = put(&client_1, true).await.unwrap_err();
    assert!(matches!(error, Error::Precondition(_)), "{error:?}");
    assert_eq!(script.methods(), ["prepare", "commit", "abort"]);

    // The answer is lost for good, and the abort wins: it certainly did not happen.
    let (client_2, script) = client(lost(1000));
    let error = put(&client_2, true).await.unwrap_err();
    assert!(matches!(error, Error::Unavailable(_)), "{error:?}");
    assert_eq!(script.methods().last(), Some(&"abort"));

    // The abort finds it committed, and the same request gets the answer after all.
    let (client_3, script) = client([("abort", conflict)]);
    let script_3 = script.clone();
    script.acts.lock().extend(lost(1000));
    let healing = tokio::spawn(async move {
        while !script_3.methods().contains(&"abort") {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        script_3.acts.lock().clear();
    });
    assert_eq!(put(&client_3, true).await.unwrap().version.0, 70);
    healing.await.unwrap();
    let calls = script.calls.lock().clone();
    let commits = calls.iter().filter(|(_, method, _)| *method == "commit");
    let ids: std::collections::BTreeSet<_> = commits.map(|(_, _, id)| id.clone()).collect();
    assert_eq!(ids.len(), 1, "one request id");

    // Neither answers: nobody knows.
    let aborts = std::iter::repeat_n(("abort", Act::BreakOff), 1000);
    let (client_4, _) = client(lost(1000).chain(aborts));
    let error = put(&client_4, true).await.unwrap_err();
    assert!(matches!(error, Error::Indeterminate(_)), "{error:?}");

    // A refusal stays a refusal, even if the abort fails.
    let aborts = std::iter::repeat_n(("abort", Act::BreakOff), 1000);
    let (client_5, _) = client([("commit", refused)].into_iter().chain(aborts));
    let error = put(&client_5, true).await.unwrap_err();
    assert!(matches!(error, Error::Precondition(_)), "{error:?}");
}

#[tokio::test]
async fn a_server_of_the_first_release_is_named_as_the_reason() {
    let (client, script) = ready_client([
        ("store_object", Act::RefuseAsOld(ErrorKind::Denied)),
        ("store_object", Act::Refuse(ErrorKind::Denied, Subject::Request)),
        ("create_container", Act::RefuseAsOld(ErrorKind::Invalid)),
        ("create_container", Act::RefuseAsOld(ErrorKind::Invalid)),
    ])
    .await;
    let stones = client.container(&account(), &"stones".parse().unwrap());
    let put = || stones.put_object(&"o".parse().unwrap(), "").condition(Condition::Absent);
    let error = put().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unavailable);
    assert!(error.to_string().contains("level 2, and a metadata node runs an older"), "{error}");
    assert_eq!(script.methods(), ["prepare", "store_object", "abort"]);
    assert_eq!(put().await.unwrap_err().kind(), ErrorKind::Denied, "a new server means it");

    let create = |versioning| stones.create_container().versioning(versioning);
    let error = create(Versioning::Newest(3)).await.unwrap_err();
    assert!(error.to_string().contains("level 3, and a metadata node runs an older"), "{error}");
    assert_eq!(create(Versioning::Keep(3)).await.unwrap_err().kind(), ErrorKind::Invalid);
}
