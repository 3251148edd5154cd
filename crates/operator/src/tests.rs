//! The status of a cluster in which a metadata node hangs.

use crate::ClientExt;
use client::Client;
use futures::future::BoxFuture;
use model::{ClusterId, ClusterMap, Node, NodeId, Partition, PartitionId, PartitionTable, Policy};
use proto::v1::{
    self,
    directory_server::{Directory, DirectoryServer},
};
use std::{sync::Arc, time::Duration};
use tonic::{Request, Response, Status};
use transport::{App, LocalConnector, Secret, TcpConnector};

const NODES: [(u64, &str); 2] = [(1, "one:1"), (2, "two:1")];

/// Stubs for the calls that the test never makes, expanded as `async_trait` would.
macro_rules! never {
    ($($method:ident: $request:ident => $response:ident;)*) => {
        $(fn $method<'a, 'b>(
            &'a self,
            _: Request<v1::$request>,
        ) -> BoxFuture<'b, Result<Response<v1::$response>, Status>>
        where
            'a: 'b,
            Self: 'b,
        {
            Box::pin(async { Err(Status::unimplemented("not in the test")) })
        })*
    };
}

#[derive(Clone)]
struct Server {
    hangs: bool,
}

#[tonic::async_trait]
impl Directory for Server {
    async fn get_map(
        &self,
        _: Request<v1::GetMapRequest>,
    ) -> Result<Response<v1::ClusterMap>, Status> {
        let node =
            |(id, address): (u64, &str)| Node { id: NodeId(id), address: address.to_owned() };
        let map = ClusterMap {
            classes: Default::default(),
            epoch: 1,
            cluster: ClusterId([1; 16]),
            nodes: NODES.map(node).into(),
            volumes: Vec::new(),
            policies: Policy::built_in(),
            default_policy: "SINGLE".parse().unwrap(),
            partitions: vec![Partition { id: PartitionId(1), members: vec![NodeId(1), NodeId(2)] }],
            slots: PartitionTable::even(1),
        };
        Ok(Response::new(map.into()))
    }

    async fn get_status(
        &self,
        _: Request<v1::GetStatusRequest>,
    ) -> Result<Response<v1::NodeStatus>, Status> {
        if self.hangs {
            std::future::pending::<()>().await;
        }
        Ok(Response::new(v1::NodeStatus { id: 1, ..Default::default() }))
    }

    never! {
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

/// A client of two metadata nodes, of which the second hangs.
fn client_of_nodes() -> Client {
    let key = Secret::new([7; 32]).access_key();
    let connector = LocalConnector::new(Arc::new(TcpConnector));
    for (id, address) in NODES {
        let routes = tonic::service::Routes::new(DirectoryServer::new(Server { hangs: id == 2 }));
        connector.add(address, App::new(key.clone(), routes, None, Arc::new(|| Ok(())), None));
    }
    let builder = Client::builder().seeds(["one:1"]).access_key(key).connector(Arc::new(connector));
    builder.deadline(Duration::from_secs(60)).build().unwrap()
}

#[tokio::test(start_paused = true)]
async fn status_reports_a_hung_node_within_seconds() {
    let client = client_of_nodes();
    client.cluster().cached_map().await.unwrap();
    let start = tokio::time::Instant::now();
    let reports = client.cluster().status().await.unwrap();
    assert!(start.elapsed() < Duration::from_secs(5), "{:?}", start.elapsed());
    assert!(reports[0].status.is_ok(), "{reports:?}");
    let error = reports[1].status.as_ref().unwrap_err().to_string();
    assert!(error.contains("metadata node two:1") && error.contains("ID 2"), "{error}");
    assert!(error.contains("restart it if it hangs"), "{error}");
}
