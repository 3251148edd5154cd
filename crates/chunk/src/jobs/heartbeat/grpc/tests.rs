use super::*;
use futures::future::BoxFuture;
use model::{Node, NodeId, VolumeReport};
use proto::v1::directory_server::{Directory as Service, DirectoryServer};
use tonic::{Request, Response, Status};
use transport::{App, LocalConnector, Secret, TcpConnector};

/// A metadata node, by its address. The first of [`NODES`] never responds.
struct FakeNode(&'static str);

type RpcResult<T> = Result<Response<T>, Status>;

const NODES: [&str; 2] = ["hangs:1", "works:1"];

impl FakeNode {
    async fn hang_if_first(&self) {
        if self.0 == NODES[0] {
            std::future::pending::<()>().await;
        }
    }
}

/// Implements the methods that the tests do not call, as `async_trait` would expand them.
macro_rules! never {
    ($($method:ident: $request:ident => $response:ident;)*) => {
        $(fn $method<'a, 'b>(&'a self, _: Request<v1::$request>) -> BoxFuture<'b, RpcResult<v1::$response>>
        where
            'a: 'b,
            Self: 'b,
        {
            Box::pin(async { Err(Status::unimplemented("not in the test")) })
        })*
    };
}

#[async_trait]
impl Service for FakeNode {
    async fn get_map(&self, _: Request<v1::GetMapRequest>) -> RpcResult<v1::ClusterMap> {
        self.hang_if_first().await;
        let node = |(id, address): (u64, &str)| Node { id: NodeId(id), address: address.into() };
        let map = ClusterMap {
            classes: Default::default(),
            epoch: 5,
            cluster: ClusterId([1; 16]),
            nodes: [(1, NODES[0]), (2, NODES[1])].map(node).into(),
            volumes: Vec::new(),
            policies: model::Policy::built_in(),
            default_policy: "SINGLE".parse().unwrap(),
            partitions: Vec::new(),
            slots: model::PartitionTable::even(1),
        };
        Ok(Response::new(map.into()))
    }

    async fn heartbeat(
        &self,
        _: Request<v1::HeartbeatRequest>,
    ) -> RpcResult<v1::HeartbeatResponse> {
        self.hang_if_first().await;
        let restored = v1::Era { number: 9, patience_millis: 600_000, ..Default::default() };
        let era = self.0.starts_with("restored").then_some(restored);
        Ok(Response::new(v1::HeartbeatResponse { epoch: 5, time: 7, era, ..Default::default() }))
    }

    async fn register_volume(
        &self,
        _: Request<v1::RegisterVolumeRequest>,
    ) -> RpcResult<v1::RegisterVolumeResponse> {
        self.hang_if_first().await;
        Err(proto::to_status(&Error::unavailable("the volume belongs to another generation")))
    }

    never! {
        register_volume_kind: RegisterVolumeRequest => RegisterVolumeResponse;
        set_policy_class: SetPolicyClassRequest => Empty;
        set_volume: SetVolumeRequest => Empty;
        set_policy: SetPolicyRequest => Empty;
        get_status: GetStatusRequest => NodeStatus;
        list_lost_objects: ListLostObjectsRequest => ListLostObjectsResponse;
        raise_level: RaiseLevelRequest => Empty;
        release_chunk: ReleaseChunkRequest => Empty;
    }
}

fn connect(nodes: &[&'static str]) -> DirectoryConnection {
    let key = Secret::new([7; 32]).access_key();
    let connector = LocalConnector::new(Arc::new(TcpConnector));
    for &name in nodes {
        let routes = tonic::service::Routes::new(DirectoryServer::new(FakeNode(name)));
        connector.add(name, App::new(key.clone(), routes, None, Arc::new(|| Ok(())), None));
    }
    let addresses = nodes.iter().map(ToString::to_string).collect();
    DirectoryConnection::new(Arc::new(connector), key, addresses)
}

/// The silence that a server requires of these old nodes, after one attempt to register.
async fn required_silence(nodes: &[&'static str]) -> Option<u64> {
    let directory = connect(nodes);
    let registration = VolumeRegistration {
        request: model::RequestId([1; 16]),
        cluster: None,
        identity: "one".into(),
        former_id: None,
        address: "127.0.0.1:7000".into(),
        location: "host.a".parse().unwrap(),
        capacity: 10,
        free: 10,
        starts: Vec::new(),
        drive: Default::default(),
        kind: model::VolumeKind { class: None, remote: false },
    };
    crate::jobs::heartbeat::with_timeout(directory.register(registration)).await.unwrap_err();
    directory.generation.offered_silence_millis()
}

#[tokio::test(start_paused = true)]
async fn one_dead_address_of_three_does_not_delay_the_switch() {
    assert_eq!(required_silence(&[NODES[0], "restored:1", "restored:2"]).await, Some(0));
    assert_eq!(required_silence(&[NODES[0], "restored:1"]).await, Some(600_000));
}

#[tokio::test(start_paused = true)]
async fn a_hung_metadata_node_does_not_delay_the_next_heartbeat() {
    let directory = connect(&NODES);
    let report = VolumeReport {
        id: VolumeId(1),
        capacity: 10,
        free: 10,
        score: 100,
        failed: None,
        vitals: Default::default(),
    };
    let heartbeat = VolumeHeartbeat {
        remembered: Vec::new(),
        identity: "one".into(),
        report,
        clock: 0,
        may_sleep: false,
        asleep: false,
        unresponsive: false,
        damaged: Vec::new(),
    };
    let start = Instant::now();
    let reply = directory.heartbeat("127.0.0.1:7000", vec![heartbeat]).await;
    assert_eq!(reply, Ok(HeartbeatReply { time: 7, ..HeartbeatReply::default() }));
    assert!(start.elapsed() < Duration::from_secs(1), "{:?}", start.elapsed());
    assert_eq!(directory.state.lock().epoch, 5, "the client has learned the nodes of the new map");
}
