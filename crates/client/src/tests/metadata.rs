//! Metadata calls against scripted servers: leader changes, lost responses, and their effect on uploads.

mod caller;
mod small;

use crate::{Client, Error};
use futures::{FutureExt, future::BoxFuture};
use model::{ClusterMap, Condition, ErrorKind, Policy, Precondition, Subject};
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

/// The timestamp in cluster maps, in microseconds since 1970.
const MAP_TIME: u64 = 1_700_000_000_000_000;

/// A server's reaction to a call.
#[derive(Debug, Clone)]
enum ScriptedAction {
    Respond,
    Reject(ErrorKind, Subject),
    RedirectTo(&'static str),
    /// Simulates a broken connection: the outcome is unknown.
    Disconnect,
    /// Responds after a delay.
    Delay(Duration),
    /// Never responds.
    Hang,
}

/// The state that all servers of a test share: the script, and the calls received.
#[derive(Default)]
struct ServerScript {
    /// The reactions to the next calls of each method. Once they are used up, calls succeed.
    actions: Mutex<VecDeque<(&'static str, ScriptedAction)>>,
    /// The server, method and request ID of each call.
    calls: Mutex<Vec<(String, &'static str, Vec<u8>)>>,
    /// The next responses to inline writes. The cluster map allows inline data while this queue is not empty.
    inline_outcomes: Mutex<VecDeque<v1::small_response::Outcome>>,
    /// The `first_sent` value of each request that has the field.
    first_sent: Mutex<Vec<u64>>,
}

impl ServerScript {
    async fn react(&self, server: &str, method: &'static str, id: Vec<u8>) -> Result<(), Status> {
        self.calls.lock().push((server.to_owned(), method, id));
        match self.next(method) {
            ScriptedAction::Respond => Ok(()),
            ScriptedAction::Delay(time) => {
                tokio::time::sleep(time).await;
                Ok(())
            }
            ScriptedAction::Hang => std::future::pending().await,
            ScriptedAction::Reject(kind, subject) => {
                Err(proto::to_status(&model::Error::new(kind, subject, "as the script says")))
            }
            ScriptedAction::RedirectTo(leader) => {
                let mut status = proto::to_status(&model::Error::unavailable("not the leader"));
                status.metadata_mut().insert(proto::LEADER, leader.parse().unwrap());
                Err(status)
            }
            ScriptedAction::Disconnect => Err(Status::unavailable("connection reset")),
        }
    }

    fn next(&self, method: &str) -> ScriptedAction {
        let mut actions = self.actions.lock();
        let at = actions.iter().position(|(m, _)| *m == method);
        at.and_then(|at| actions.remove(at)).map_or(ScriptedAction::Respond, |(_, act)| act)
    }

    /// The servers that were called, in order.
    fn servers(&self) -> Vec<String> {
        self.calls.lock().iter().map(|(server, ..)| server.clone()).collect()
    }

    fn methods(&self) -> Vec<&'static str> {
        self.calls.lock().iter().map(|(_, method, _)| *method).collect()
    }
}

#[derive(Clone)]
struct ScriptedServer {
    name: &'static str,
    script: Arc<ServerScript>,
}

type ScriptedResult<T> = Result<Response<T>, Status>;

/// Stubs for the calls that the tests never make, expanded as `async_trait` would.
macro_rules! never {
    ($($method:ident: $request:ident => $response:ident;)*) => {
        $(fn $method<'a, 'b>(
            &'a self,
            _: Request<v1::$request>,
        ) -> BoxFuture<'b, ScriptedResult<v1::$response>>
        where
            'a: 'b,
            Self: 'b,
        {
            Box::pin(async { Err(Status::unimplemented("not in the script")) })
        })*
    };
}

// Declared after the macro, which it uses.
mod trust;

#[tonic::async_trait]
impl Metadata for ScriptedServer {
    async fn show_account(&self, _: Request<v1::AccountRequest>) -> ScriptedResult<v1::Account> {
        self.script.react(self.name, "show_account", Vec::new()).await?;
        Ok(Response::new(v1::Account { name: "acme".into(), ..Default::default() }))
    }

    async fn create_account(
        &self,
        request: Request<v1::CreateAccountRequest>,
    ) -> ScriptedResult<v1::CreatedResponse> {
        self.script.react(self.name, "create_account", request.into_inner().request_id).await?;
        Ok(Response::new(v1::CreatedResponse { created: true }))
    }

    async fn create_container(
        &self,
        request: Request<v1::CreateContainerRequest>,
    ) -> ScriptedResult<v1::CreatedResponse> {
        self.script.react(self.name, "create_container", request.into_inner().request_id).await?;
        Ok(Response::new(v1::CreatedResponse { created: true }))
    }

    async fn prepare(&self, _: Request<v1::PrepareRequest>) -> ScriptedResult<v1::PrepareResponse> {
        self.script.react(self.name, "prepare", Vec::new()).await?;
        Ok(Response::new(v1::PrepareResponse {
            blob: vec![3; 16],
            policy: Some(Policy::built_in()[0].clone().into()),
            ..Default::default()
        }))
    }

    async fn commit(
        &self,
        request: Request<v1::CommitRequest>,
    ) -> ScriptedResult<v1::CommitResponse> {
        assert!(request.metadata().contains_key(proto::LEVEL_HEADER));
        self.script.react(self.name, "commit", request.into_inner().request_id).await?;
        let content = vec![3; 16];
        Ok(Response::new(v1::CommitResponse { version: 70, content, ..Default::default() }))
    }

    async fn store_object(
        &self,
        request: Request<v1::StoreObjectRequest>,
    ) -> ScriptedResult<v1::CommitResponse> {
        self.script.first_sent.lock().push(request.get_ref().first_sent);
        self.script.react(self.name, "store_object", request.into_inner().request_id).await?;
        Ok(Response::new(v1::CommitResponse { content: vec![3; 16], ..Default::default() }))
    }

    async fn store_small(
        &self,
        request: Request<v1::StoreSmallRequest>,
    ) -> ScriptedResult<v1::SmallResponse> {
        let object = request.into_inner().object.unwrap();
        self.script.first_sent.lock().push(object.first_sent);
        self.script.react(self.name, "store_small", object.request_id).await?;
        let (outcome, log_time) = (self.script.inline_outcomes.lock().pop_front(), small::LOG_TIME);
        Ok(Response::new(v1::SmallResponse {
            outcome,
            log_time,
            small_bytes: 1,
            policy: "SINGLE".into(),
        }))
    }

    async fn abort(&self, request: Request<v1::AbortRequest>) -> ScriptedResult<v1::Empty> {
        self.script.react(self.name, "abort", request.into_inner().request_id).await?;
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
        find_commit: FindCommitRequest => FindCommitResponse;
        remove_object: RemoveObjectRequest => Removal;
        remove_objects: RemoveObjectsRequest => RemoveObjectsResponse;
        make_current: MakeCurrentRequest => CommitResponse;
        describe_object: DescribeObjectRequest => CommitResponse;
        lock_object: LockObjectRequest => CommitResponse;
        change_policies: ChangePoliciesRequest => ChangePoliciesResponse;
        show_policy_change: ShowPolicyChangeRequest => PolicyChange;
        keep_content: KeepContentRequest => KeepContentResponse;
        report_damage: ReportDamageRequest => Empty;
        check_chunks: CheckChunksRequest => CheckChunksResponse;
    }
}

#[tonic::async_trait]
impl Directory for ScriptedServer {
    async fn get_map(&self, _: Request<v1::GetMapRequest>) -> ScriptedResult<v1::ClusterMap> {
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
        let small_bytes = u32::from(!self.script.inline_outcomes.lock().is_empty());
        Ok(Response::new(v1::ClusterMap { time: MAP_TIME, small_bytes, ..map.into() }))
    }

    never! {
        get_status: GetStatusRequest => NodeStatus;
        register_volume: RegisterVolumeRequest => RegisterVolumeResponse;
        register_volume_kind: RegisterVolumeRequest => RegisterVolumeResponse;
        set_policy_class: SetPolicyClassRequest => Empty;
        heartbeat: HeartbeatRequest => HeartbeatResponse;
        release_chunk: ReleaseChunkRequest => Empty;
        set_volume: SetVolumeRequest => Empty;
        set_policy: SetPolicyRequest => Empty;
        list_lost_objects: ListLostObjectsRequest => ListLostObjectsResponse;
        raise_level: RaiseLevelRequest => Empty;
    }
}

/// A client of two scripted metadata nodes. Its first seed is unreachable.
fn client(
    actions: impl IntoIterator<Item = (&'static str, ScriptedAction)>,
) -> (Client, Arc<ServerScript>) {
    client_with_timeout(actions, Duration::from_secs(60))
}

/// Like `client`, for calls that are retried until their timeout.
fn impatient_client(
    actions: impl IntoIterator<Item = (&'static str, ScriptedAction)>,
) -> (Client, Arc<ServerScript>) {
    client_with_timeout(actions, Duration::from_millis(600))
}

/// Like `client`, with the given timeout.
fn client_with_timeout(
    actions: impl IntoIterator<Item = (&'static str, ScriptedAction)>,
    deadline: Duration,
) -> (Client, Arc<ServerScript>) {
    let script = Arc::new(ServerScript::default());
    script.actions.lock().extend(actions);
    let key = Secret::new([7; 32]).access_key();
    let connector = LocalConnector::new(Arc::new(TcpConnector));
    for name in ["one:1", "two:1"] {
        let server = ScriptedServer { name, script: script.clone() };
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

#[tokio::test(start_paused = true)]
async fn a_call_that_is_not_polled_while_it_logs_in_holds_up_no_other() {
    struct SilentNetwork;

    impl transport::Connect for SilentNetwork {
        fn connect(&self, _: &str) -> BoxFuture<'static, std::io::Result<transport::BoxIo>> {
            Box::pin(std::future::pending())
        }
    }

    let (account, deadline) = (account(), Duration::from_secs(5));
    let builder = Client::builder().seeds(["one:1"]).connector(Arc::new(SilentNetwork));
    let builder = builder.user("acme:alice".parse().unwrap(), "a key".parse().unwrap());
    let client = builder.deadline(deadline).build().unwrap();
    let mut paused = Box::pin(client.show_account(&account));
    assert!((&mut paused).now_or_never().is_none());
    let other = tokio::time::timeout(deadline * 2, client.show_account(&account)).await;
    assert!(matches!(other, Ok(Err(Error::Unavailable(_)))), "{other:?}");
}

/// A random source that yields distinct even numbers. The client's random choice between two nodes is then always the
/// first.
fn even_numbers() -> Arc<crate::FillRandom> {
    let count = AtomicU8::new(0);
    Arc::new(move |bytes| bytes.fill(count.fetch_add(2, Relaxed)))
}

fn account() -> model::AccountName {
    "acme".parse().unwrap()
}

#[tokio::test]
async fn leader_is_found_and_cached() {
    let (client, script) = client([("show_account", ScriptedAction::RedirectTo("two:1"))]);
    client.show_account(&account()).await.unwrap();
    client.show_account(&account()).await.unwrap();
    assert_eq!(script.servers(), ["one:1", "two:1", "two:1"]);
}

#[tokio::test]
async fn cluster_map_corrects_a_skewed_client_clock() {
    let (client, _) = client([]);
    let clock = MAP_TIME - 7_200_000_000;
    assert_eq!(client.metadata().time.correct(clock), clock, "no map was fetched yet");
    client.metadata().leader_map().await.unwrap();
    let later = client.traced("t".parse().unwrap()).metadata().time.correct(clock);
    assert!((MAP_TIME..MAP_TIME + 60_000_000).contains(&later), "{later}");
    assert_eq!(client.metadata().time.correct(MAP_TIME + 1), MAP_TIME + 1);
}

#[tokio::test]
async fn retried_mutation_keeps_its_request_id() {
    let actions = [
        ("create_account", ScriptedAction::Disconnect),
        ("create_account", ScriptedAction::Reject(ErrorKind::Unavailable, Subject::Request)),
        ("create_account", ScriptedAction::Reject(ErrorKind::Conflict, Subject::Partition)),
    ];
    let (client, script) = client(actions);
    assert!(client.create_account(&account()).await.unwrap());
    assert!(client.create_account(&account()).await.unwrap());
    let ids: Vec<_> = script.calls.lock().iter().map(|(_, _, id)| id.clone()).collect();
    assert_eq!(ids.len(), 5);
    assert!(ids[..4].iter().all(|id| *id == ids[0] && id.len() == 16), "{ids:?}");
    assert_ne!(ids[4], ids[0], "another mutation, another id");
}

#[tokio::test(start_paused = true)]
async fn only_possibly_applied_writes_are_indeterminate() {
    let disconnects = |method| std::iter::repeat_n((method, ScriptedAction::Disconnect), 1000);
    let (one, _) = ready_client(disconnects("create_account")).await;
    let error = one.create_account(&account()).await.unwrap_err();
    assert!(matches!(error, Error::Indeterminate(_)), "{error:?}");

    // A server that is full, or rejects the caller, does so without checking for an earlier attempt.
    for (kind, subject) in
        [(ErrorKind::Exhausted, Subject::Node), (ErrorKind::Unauthenticated, Subject::Request)]
    {
        let rejection = ("create_account", ScriptedAction::Reject(kind, subject));
        let (retrying_client, _) =
            ready_client([("create_account", ScriptedAction::Disconnect), rejection.clone()]).await;
        let error = retrying_client.create_account(&account()).await.unwrap_err();
        assert!(matches!(error, Error::Indeterminate(_)), "{error:?}");
        let (fresh_client, _) = ready_client([rejection]).await;
        assert_eq!(fresh_client.create_account(&account()).await.unwrap_err().kind(), kind);
    }
    // The partition's rejection is final, even after a lost response.
    let conflict =
        ("create_account", ScriptedAction::Reject(ErrorKind::Conflict, Subject::Account));
    let (decided, _) =
        ready_client([("create_account", ScriptedAction::Disconnect), conflict]).await;
    let error = decided.create_account(&account()).await.unwrap_err();
    assert!(matches!(error, Error::Conflict(_)), "{error:?}");

    let (two, _) = ready_client(disconnects("show_account")).await;
    let error = two.show_account(&account()).await.unwrap_err();
    assert!(matches!(error, Error::Unavailable(_)), "a read changes nothing: {error:?}");

    let rejected =
        ("create_account", ScriptedAction::Reject(ErrorKind::Unavailable, Subject::Request));
    let (three, _) = ready_client(std::iter::repeat_n(rejected, 1000)).await;
    let error = three.create_account(&account()).await.unwrap_err();
    assert!(matches!(error, Error::Unavailable(_)), "{error:?}");
}

#[tokio::test]
async fn unreachable_seed_is_unavailable() {
    let unreachable = Client::builder()
        .seed("127.0.0.1:1")
        .access_key(Secret::new([7; 32]).access_key())
        .deadline(Duration::from_millis(200));
    let error = unreachable.connect().await.map(drop).unwrap_err();
    assert!(matches!(error, Error::Unavailable(_)), "{error:?}");
}

/// A client that has the map, with a timeout of ten seconds.
async fn ready_client(
    actions: impl IntoIterator<Item = (&'static str, ScriptedAction)>,
) -> (Client, Arc<ServerScript>) {
    let (client, script) = client_with_timeout(actions, Duration::from_secs(10));
    client.metadata().map().await.unwrap();
    (client, script)
}

#[tokio::test(start_paused = true)]
async fn hung_server_delays_one_call_by_a_second() {
    let not_found = ScriptedAction::Reject(ErrorKind::NotFound, Subject::Account);
    let actions = [("show_account", ScriptedAction::Hang), ("show_account", not_found)];
    let (client, script) = ready_client(actions).await;
    let start = tokio::time::Instant::now();
    let error = client.show_account(&account()).await.unwrap_err();
    assert!(matches!(error, Error::NoSuchAccount(_)), "{error:?}");
    client.show_account(&account()).await.unwrap();
    assert!(start.elapsed() < Duration::from_secs(2), "{:?}", start.elapsed());
    assert_eq!(
        script.servers(),
        ["one:1", "two:1", "two:1"],
        "the second call starts at the other server"
    );
}

#[tokio::test(start_paused = true)]
async fn call_fails_over_from_a_hung_leader() {
    let redirect = ("create_account", ScriptedAction::RedirectTo("one:1"));
    let actions = [("create_account", ScriptedAction::Hang), redirect.clone(), redirect];
    let (client, script) = ready_client(actions).await;
    let start = tokio::time::Instant::now();
    assert!(client.create_account(&account()).await.unwrap());
    assert!(start.elapsed() < Duration::from_secs(4), "{:?}", start.elapsed());
    assert_eq!(script.servers(), ["one:1", "two:1", "two:1", "two:1"]);
    let calls = script.calls.lock().clone();
    assert!(calls.iter().all(|(_, _, id)| *id == calls[0].2), "one request id");
}

#[tokio::test(start_paused = true)]
async fn busy_leader_is_called_once_and_awaited() {
    let slow_response = ("create_account", ScriptedAction::Delay(Duration::from_secs(9)));
    // The other server rejects the call, because its disk is full.
    let full = ("create_account", ScriptedAction::Reject(ErrorKind::Exhausted, Subject::Node));
    let redirect =
        std::iter::repeat_n(("create_account", ScriptedAction::RedirectTo("one:1")), 100);
    let (client, script) = ready_client([slow_response, full].into_iter().chain(redirect)).await;
    assert!(client.create_account(&account()).await.unwrap());
    let called = script.servers();
    assert_eq!(called.iter().filter(|server| *server == "one:1").count(), 1, "{called:?}");
    assert!(called.len() < 20, "the other server is tried only occasionally: {called:?}");
}

#[tokio::test(start_paused = true)]
async fn write_without_response_is_indeterminate_unless_the_partition_decides() {
    let hang = ("create_account", ScriptedAction::Hang);
    let reject = |kind, subject| ("create_account", ScriptedAction::Reject(kind, subject));
    let cases = [
        (reject(ErrorKind::Conflict, Subject::Account), ErrorKind::Conflict),
        (reject(ErrorKind::Denied, Subject::Request), ErrorKind::Indeterminate),
        (reject(ErrorKind::Denied, Subject::Object), ErrorKind::Denied),
        (hang.clone(), ErrorKind::Indeterminate),
    ];
    for (second, kind) in cases {
        let (client, _) = ready_client([hang.clone(), second]).await;
        let error = client.create_account(&account()).await.unwrap_err();
        assert_eq!(error.kind(), kind, "{error:?}");
    }
    let (client, _) =
        ready_client(std::iter::repeat_n(("show_account", ScriptedAction::Hang), 2)).await;
    let error = client.show_account(&account()).await.unwrap_err();
    assert!(matches!(error, Error::Unavailable(_)), "a read changes nothing: {error:?}");
}

type ErrorCase = (ErrorKind, Subject, fn(&Error) -> bool);

#[tokio::test]
async fn server_errors_map_to_error_variants() {
    let cases: [ErrorCase; 5] = [
        (ErrorKind::NotFound, Subject::Account, |e| matches!(e, Error::NoSuchAccount(_))),
        (ErrorKind::NotFound, Subject::Container, |e| matches!(e, Error::NoSuchContainer(_))),
        (ErrorKind::Unauthenticated, Subject::Request, |e| matches!(e, Error::Denied(_))),
        (ErrorKind::Exhausted, Subject::Container, |e| matches!(e, Error::Exhausted(_))),
        (ErrorKind::Internal, Subject::Request, |e| matches!(e, Error::Internal(_))),
    ];
    for (kind, subject, is_right) in cases {
        let (client, script) = client([("show_account", ScriptedAction::Reject(kind, subject))]);
        let error = client.show_account(&account()).await.unwrap_err();
        assert!(is_right(&error), "{error:?}");
        assert_eq!(error.kind(), kind);
        assert_eq!(script.methods(), ["show_account"], "the call is not retried");
    }
}

async fn put(client: &Client, autocreate: bool) -> Result<crate::Stored, Error> {
    let (container, object) = ("stones".parse().unwrap(), "cairn".parse().unwrap());
    let put = client.put_object(&account(), &container, &object, "");
    put.condition(Condition::Latest(Precondition::Absent)).autocreate(autocreate).await
}

#[tokio::test]
async fn missing_container_is_created_only_with_autocreate() {
    let not_found = || ("prepare", ScriptedAction::Reject(ErrorKind::NotFound, Subject::Container));
    let (one, script) = client([not_found()]);
    assert_eq!(put(&one, true).await.unwrap().version.0, 70);
    assert_eq!(script.methods(), ["prepare", "create_container", "prepare", "commit"]);

    let (two, script) = client([not_found()]);
    let error = put(&two, false).await.unwrap_err();
    assert!(matches!(error, Error::NoSuchContainer(_)), "{error:?}");
    assert_eq!(script.methods(), ["prepare"]);
}

#[tokio::test]
async fn abort_determines_the_outcome_of_a_commit() {
    let rejected = ScriptedAction::Reject(ErrorKind::Precondition, Subject::Object);
    let conflict = ScriptedAction::Reject(ErrorKind::Conflict, Subject::Object);
    let lost_responses = |n| std::iter::repeat_n(("commit", ScriptedAction::Disconnect), n);

    let (client_1, script) = client([("commit", rejected.clone())]);
    let error = put(&client_1, true).await.unwrap_err();
    assert!(matches!(error, Error::Precondition(_)), "{error:?}");
    assert_eq!(script.methods(), ["prepare", "commit", "abort"]);

    // Every response is lost, and the abort succeeds: the write certainly had no effect.
    let (client_2, script) = impatient_client(lost_responses(1000));
    let error = put(&client_2, true).await.unwrap_err();
    assert!(matches!(error, Error::Unavailable(_)), "{error:?}");
    assert_eq!(script.methods().last(), Some(&"abort"));

    // The abort finds the write committed, and resending the request returns its response.
    let (client_3, script) = impatient_client([("abort", conflict)]);
    let script_3 = script.clone();
    script.actions.lock().extend(lost_responses(1000));
    let healing = tokio::spawn(async move {
        while !script_3.methods().contains(&"abort") {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        script_3.actions.lock().clear();
    });
    assert_eq!(put(&client_3, true).await.unwrap().version.0, 70);
    healing.await.unwrap();
    let calls = script.calls.lock().clone();
    let commits = calls.iter().filter(|(_, method, _)| *method == "commit");
    let ids: std::collections::BTreeSet<_> = commits.map(|(_, _, id)| id.clone()).collect();
    assert_eq!(ids.len(), 1, "one request id");

    // Neither the commit nor the abort gets a response: the outcome is unknown.
    let aborts = std::iter::repeat_n(("abort", ScriptedAction::Disconnect), 1000);
    let (client_4, _) = impatient_client(lost_responses(1000).chain(aborts));
    let error = put(&client_4, true).await.unwrap_err();
    assert!(matches!(error, Error::Indeterminate(_)), "{error:?}");

    // A rejection is final, even if the abort fails.
    let aborts = std::iter::repeat_n(("abort", ScriptedAction::Disconnect), 1000);
    let (client_5, _) = impatient_client([("commit", rejected)].into_iter().chain(aborts));
    let error = put(&client_5, true).await.unwrap_err();
    assert!(matches!(error, Error::Precondition(_)), "{error:?}");
}

#[test]
fn a_denial_by_the_previous_release_advises_an_upgrade() {
    use model::level::{FLOOR, HIGHEST};
    for (sender, kind) in [(FLOOR, ErrorKind::Unavailable), (HIGHEST, ErrorKind::Denied)] {
        let denial = model::Error::new(ErrorKind::Denied, Subject::Request, "no");
        let mut status = proto::to_status(&denial);
        status.metadata_mut().insert(proto::LEVEL_HEADER, sender.into());
        let explained = crate::rpc::metadata::explain_older_release(status, HIGHEST);
        assert_eq!(proto::from_status(&explained).kind, kind);
    }
}
