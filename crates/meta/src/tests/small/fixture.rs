//! A node that accepts inline data, with volumes that exist only in the map.

use crate::service::objects::archive::Writer;
use crate::{
    Services,
    consensus::partition::RequestError,
    packs::{PackerAttachment, PackerBackend, PartitionHandle, SmallObjectInfo},
    tests::harness::{NodeCluster, RunningNode, close_all, data_partition, wait_for, within},
};
use bytes::Bytes;
use futures::future::BoxFuture;
use model::{AccountName, ContainerName, Error, ErrorKind, Subject, VolumeId, VolumeReport};
use proto::v1::{self, small_response::Outcome};
use std::{sync::Arc, time::Duration};

pub(super) const QUOTA: usize = 100_000;

/// A packer whose volumes are full.
struct FullPacker;

pub(super) fn volumes_full_error<T>() -> BoxFuture<'static, Result<T, Error>> {
    Box::pin(async { Err(Error::new(ErrorKind::Exhausted, Subject::Volume, "volumes are full")) })
}

impl PackerBackend for FullPacker {
    fn recover(
        &self,
        _: PartitionHandle,
        _: model::Extent,
        _: Option<SmallObjectInfo>,
        _: u64,
    ) -> BoxFuture<'_, Result<std::collections::BTreeSet<model::ContainerId>, Error>> {
        unreachable!("nothing is restored")
    }

    fn read(
        &self,
        _: AccountName,
        _: ContainerName,
        _: v1::LocateResponse,
    ) -> BoxFuture<'_, Result<Bytes, Error>> {
        volumes_full_error()
    }

    fn unpack(&self, _: PartitionHandle, _: SmallObjectInfo) -> BoxFuture<'_, Result<(), Error>> {
        volumes_full_error()
    }
}

/// One node with six volumes and the container `a/c`.
pub(crate) struct InlineFixture {
    pub(super) cluster: NodeCluster,
    pub(crate) services: Services,
    pub(super) packer: Option<PackerAttachment>,
    nodes: Vec<RunningNode>,
}

pub(crate) fn request_id() -> Vec<u8> {
    rand::random::<[u8; 16]>().to_vec()
}

impl InlineFixture {
    pub(crate) async fn start() -> Self {
        let cluster = NodeCluster::new(1);
        cluster.free.set(1 << 40);
        let nodes = cluster.start().await;
        let services = Services::new(nodes[0].node.clone());
        wait_for("leaders", || services.node.ready().is_ok()).await;
        for number in 1..=6 {
            let volume = v1::RegisterVolumeRequest {
                identity: number.to_string().repeat(32),
                address: cluster.addresses[0].clone(),
                location: format!("host{number}.disk"),
                request_id: request_id(),
                ..Default::default()
            };
            services.register_volume(volume).await.unwrap();
        }
        let container = v1::CreateContainerRequest {
            account: "a".into(),
            container: "c".into(),
            quota: Some(QUOTA as u64),
            request_id: request_id(),
            ..Default::default()
        };
        services.create_container(container, None).await.unwrap();
        let packer = Some(services.node.attach(Arc::new(FullPacker)));
        let fixture = Self { cluster, services, packer, nodes };
        assert_eq!(fixture.announced_limit().await, 16 << 10);
        fixture
    }

    pub(super) async fn announced_limit(&self) -> u32 {
        self.services.get_map(Default::default()).await.unwrap().small_bytes
    }

    /// A request for the object `o`, whose data is all zeros.
    pub(crate) fn request(&self, size: usize) -> v1::StoreObjectRequest {
        v1::StoreObjectRequest {
            request_id: request_id(),
            account: "a".into(),
            container: "c".into(),
            object: "o".into(),
            size: size as u64,
            hash: Some(blake3::hash(&vec![0; size]).as_bytes().to_vec()),
            description: Some(v1::Description { media_type: "a/b".into(), ..Default::default() }),
            first_sent: data_partition(&self.services.node)
                .time(self.services.node.now())
                .as_micros(),
            ..Default::default()
        }
    }

    pub(super) async fn send(
        &self,
        object: v1::StoreObjectRequest,
        size: usize,
    ) -> Result<v1::SmallResponse, RequestError> {
        let content = Some(Bytes::from(vec![0; size]).into());
        self.services
            .store_small(
                v1::StoreSmallRequest { object: Some(object), content },
                None,
                Writer::Native,
            )
            .await
    }

    pub(super) async fn outcome(&self, object: &v1::StoreObjectRequest) -> Outcome {
        self.send(object.clone(), object.size as usize).await.unwrap().outcome.unwrap()
    }

    /// Offers an object inline. Returns `stored` or the reason for chunks, and the announced size limit.
    pub(crate) async fn offer(&self, size: usize) -> (String, u32) {
        let response = self.send(self.request(size), size).await.unwrap();
        match response.outcome.unwrap() {
            Outcome::Stored(_) => ("stored".into(), response.small_bytes),
            Outcome::AsChunks(reason) => (reason, response.small_bytes),
            other => panic!("{other:?}"),
        }
    }

    /// Repeats `change` and a one-byte offer until the offer returns `reason` and `limit`. The node caches its figures
    /// briefly, so it does not notice a change immediately.
    pub(super) async fn repeat_until(&self, reason: &str, limit: u32, change: impl Fn()) {
        let noticed = async {
            change();
            while self.offer(1).await != (reason.into(), limit) {
                tokio::time::sleep(Duration::from_millis(20)).await;
                change();
            }
        };
        within(reason, noticed).await;
    }

    /// Reports the score of a volume; 0 if it is full.
    pub(super) fn report_score(&self, volume: u32, score: u8) {
        let report = VolumeReport {
            id: VolumeId(volume),
            capacity: 1,
            free: 1,
            score,
            failed: None,
            vitals: Default::default(),
        };
        self.services.node.registry.record_heartbeat(report, std::time::Duration::ZERO);
    }

    pub(crate) async fn stop(self) {
        drop((self.packer, self.services));
        close_all(self.nodes).await;
    }
}
