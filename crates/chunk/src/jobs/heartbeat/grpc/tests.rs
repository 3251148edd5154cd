use super::*;
use futures::future::BoxFuture;
use model::{Node, NodeId, VolumeReport};
use proto::v1::directory_server::{Directory as Service, DirectoryServer};
use tonic::{Request, Response, Status};
use transport::{App, LocalConnector, Secret, TcpConnector};

/// A metadata node; the first hangs.
struct Server(&'static str);

type Answer<T> = Result<Response<T>, Status>;

const NODES: [&str; 2] = ["hangs:1", "works:1"];

impl Server {
    async fn work(&self) {
        if self.0 == NODES[0] {
            std::future::pending::<()>().await;
        }
    }
}

/// Calls that the tests do not make, as `async_trait` would write them.
macro_rules! never {
    ($($method:ident: $request:ident => $response:ident;)*) => {
        $(fn $method<'a, 'b>(&'a self, _: Request<v1::$request>) -> BoxFuture<'b, Answer<v1::$response>>
        where
            'a: 'b,
            Self: 'b,
        {
            Box::pin(async { Err(Status::unimplemented("not in the test")) })
        })*
    };
}

#[async_trait]
impl Service for Server {
    async fn get_map(&self, _: Request<v1::GetMapRequest>) -> Answer<v1::ClusterMap> {
        self.work().await;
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

    async fn heartbeat(&self, _: Request<v1::HeartbeatRequest>) -> Answer<v1::HeartbeatResponse> {
        self.work().await;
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
    }
}

#[tokio::test(start_paused = true)]
async fn a_metadata_node_that_hangs_does_not_hold_up_the_next_heartbeat() {
    let key = Secret::new([7; 32]).access_key();
    let connector = LocalConnector::new(Arc::new(TcpConnector));
    for name in NODES {
        let routes = tonic::service::Routes::new(DirectoryServer::new(Server(name)));
        connector.add(name, App::new(key.clone(), routes, None, Arc::new(|| Ok(())), None));
    }
    let directory = Directory::new(Arc::new(connector), key, NODES.map(str::to_owned).into());
    let report = VolumeReport {
        id: VolumeId(1),
        capacity: 10,
        free: 10,
        score: 100,
        failed: None,
        vitals: Default::default(),
    };
    let beat = Beat { identity: "one".into(), report, clock: 0, damaged: Vec::new() };
    let start = Instant::now();
    let heard = directory.heartbeat("127.0.0.1:7000", vec![beat]).await;
    assert_eq!(heard, Ok(Heard { time: 7, ..Heard::default() }));
    assert!(start.elapsed() < Duration::from_secs(1), "{:?}", start.elapsed());
    assert_eq!(directory.state.lock().epoch, 5, "it has learned the nodes of the new map");
}
