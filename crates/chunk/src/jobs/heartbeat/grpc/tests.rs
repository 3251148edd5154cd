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
        Ok(Response::new(v1::HeartbeatResponse { epoch: 5, time: 7, ..Default::default() }))
    }

    never! {
        register_volume: RegisterVolumeRequest => RegisterVolumeResponse;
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

#[tokio::test(start_paused = true)]
async fn a_hung_metadata_node_does_not_delay_the_next_heartbeat() {
    let key = Secret::new([7; 32]).access_key();
    let connector = LocalConnector::new(Arc::new(TcpConnector));
    for name in NODES {
        let routes = tonic::service::Routes::new(DirectoryServer::new(FakeNode(name)));
        connector.add(name, App::new(key.clone(), routes, None, Arc::new(|| Ok(())), None));
    }
    let directory =
        DirectoryConnection::new(Arc::new(connector), key, NODES.map(str::to_owned).into());
    let report = VolumeReport {
        id: VolumeId(1),
        capacity: 10,
        free: 10,
        score: 100,
        failed: None,
        vitals: Default::default(),
    };
    let heartbeat = VolumeHeartbeat {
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
