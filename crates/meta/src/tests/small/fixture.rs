//! Nodes that take small contents, with volumes that exist in the map only.

use crate::{
    Services,
    packs::{Attachment, Door, Packing, SmallContent},
    partition::Refusal,
    tests::harness::{Cluster, PATIENCE, Served, close_all, data, wait_for},
};
use bytes::Bytes;
use futures::future::BoxFuture;
use model::{AccountName, ContainerName, Error, ErrorKind, Subject, VolumeId, VolumeReport};
use proto::v1::{self, directory_server::Directory, small_response::Outcome};
use state::Command;
use std::{sync::Arc, time::Duration};

pub(super) const QUOTA: usize = 100_000;

/// A packer whose volumes are full.
struct Stuck;

pub(super) fn full<T>() -> BoxFuture<'static, Result<T, Error>> {
    Box::pin(async { Err(Error::new(ErrorKind::Exhausted, Subject::Volume, "volumes are full")) })
}

impl Packing for Stuck {
    fn recover(
        &self,
        _: Door,
        _: model::Extent,
        _: Option<SmallContent>,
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
        full()
    }

    fn unpack(&self, _: Door, _: SmallContent) -> BoxFuture<'_, Result<(), Error>> {
        full()
    }
}

/// One node with six volumes and the container `a/c`.
pub(super) struct Taker {
    pub(super) cluster: Cluster,
    pub(super) services: Services,
    pub(super) packer: Option<Attachment>,
    nodes: Vec<Served>,
}

pub(super) fn request_id() -> Vec<u8> {
    rand::random::<[u8; 16]>().to_vec()
}

impl Taker {
    pub(super) async fn start() -> Self {
        let taker = Self::start_at(state::SMALL_LEVEL).await;
        assert_eq!(taker.announced().await, 16 << 10);
        taker
    }

    pub(super) async fn start_at(level: u32) -> Self {
        let cluster = Cluster::new(1);
        cluster.free.set(1 << 40);
        let nodes = cluster.start().await;
        let services = Services(nodes[0].node.clone());
        wait_for("leaders", || services.0.ready().is_ok()).await;
        for number in 1..=6 {
            let volume = v1::RegisterVolumeRequest {
                identity: number.to_string().repeat(32),
                address: cluster.addresses[0].clone(),
                location: format!("host{number}.disk"),
                request_id: request_id(),
                ..Default::default()
            };
            services.register_volume(tonic::Request::new(volume)).await.unwrap();
        }
        let raise = Command::RaiseFeatureLevel { level };
        data(&services.0).propose(services.0.now(), None, raise).await.unwrap();
        let container = v1::CreateContainerRequest {
            account: "a".into(),
            container: "c".into(),
            quota: Some(QUOTA as u64),
            request_id: request_id(),
            ..Default::default()
        };
        services.create_container(container).await.unwrap();
        let packer = Some(services.0.attach(Arc::new(Stuck)));
        Self { cluster, services, packer, nodes }
    }

    pub(super) async fn announced(&self) -> u32 {
        let map = self.services.get_map(tonic::Request::new(Default::default())).await;
        map.unwrap().into_inner().small_bytes
    }

    /// A request for the object `o`, whose content is zeros.
    pub(super) fn request(&self, size: usize) -> v1::StoreObjectRequest {
        v1::StoreObjectRequest {
            request_id: request_id(),
            account: "a".into(),
            container: "c".into(),
            object: "o".into(),
            size: size as u64,
            hash: Some(blake3::hash(&vec![0; size]).as_bytes().to_vec()),
            description: Some(v1::Description { media_type: "a/b".into(), ..Default::default() }),
            first_sent: data(&self.services.0).time(self.services.0.now()),
            ..Default::default()
        }
    }

    pub(super) async fn send(
        &self,
        object: v1::StoreObjectRequest,
        size: usize,
    ) -> Result<v1::SmallResponse, Refusal> {
        let content = Some(Bytes::from(vec![0; size]).into());
        self.services
            .store_small(v1::StoreSmallRequest { object: Some(object), content }, false)
            .await
    }

    pub(super) async fn outcome(&self, object: &v1::StoreObjectRequest) -> Outcome {
        self.send(object.clone(), object.size as usize).await.unwrap().outcome.unwrap()
    }

    /// The reason for chunks, or `stored`; and the limit that is told.
    pub(super) async fn offer(&self, size: usize) -> (String, u32) {
        let answer = self.send(self.request(size), size).await.unwrap();
        match answer.outcome.unwrap() {
            Outcome::Stored(_) => ("stored".into(), answer.small_bytes),
            Outcome::AsChunks(reason) => (reason, answer.small_bytes),
            other => panic!("{other:?}"),
        }
    }

    /// Repeats `change` and an offer until the node has noticed: it keeps figures for a moment.
    pub(super) async fn until(&self, reason: &str, limit: u32, change: impl Fn()) {
        let noticed = async {
            change();
            while self.offer(1).await != (reason.into(), limit) {
                tokio::time::sleep(Duration::from_millis(20)).await;
                change();
            }
        };
        tokio::time::timeout(PATIENCE, noticed).await.expect(reason);
    }

    /// Reports the score of a volume; 0 if it is full.
    pub(super) fn score(&self, volume: u32, score: u8) {
        let report = VolumeReport {
            id: VolumeId(volume),
            capacity: 1,
            free: 1,
            score,
            failed: None,
            vitals: Default::default(),
        };
        self.services.0.0.registry.hear(report);
    }

    pub(super) async fn stop(self) {
        drop((self.packer, self.services));
        close_all(self.nodes).await;
    }
}
