//! Orders that would take bytes or redundancy from a locked version.

use super::{
    WorkloadClient,
    operator::retry_until_ok,
    parse,
    samples::{Sample, Shape},
    with_timeout,
    writes::METACHUNK,
};
use crate::{machine::ClusterContext, versions::LOCKED};
use bytes::Bytes;
use client::{ContainerLock, Error};
use model::{Extent, Method, Policy};
use operator::ClientExt;
use std::time::Duration;
use tokio::time::timeout;
use transport::{Bearer, CAPABILITY, HttpPool, Verbs};

/// A policy with less parity than the samples have.
const THIN: &str = "EC31";

const DELETE_TIMEOUT: Duration = Duration::from_secs(5);

impl WorkloadClient {
    /// Stores an unlocked sample in the container with object lock. No faults may be active.
    pub async fn store_lockable(&self) -> Result<Sample, Error> {
        let policy = Policy::new(THIN, Method::Erasure { data: 3, parity: 1 })?;
        let policy = Policy { chunk_blocks: 1, ..policy };
        let cluster = self.client.cluster();
        retry_until_ok(|| cluster.set_policy(policy.clone(), false)).await;
        let object = format!("{LOCKED}/contested");
        let (container, name) = parse(&object);
        let lock = ContainerLock { default: None };
        self.client.lock_container(&self.account, &container, lock).await?;
        let bytes = self.data_of_size(match self.below(4) {
            0 | 1 => 50 + self.below(900),
            2 => 3000 + self.below(6000),
            _ => METACHUNK + 1 + self.below(9000),
        });
        let put = self.client.put_object(&self.account, &container, &name, bytes.clone());
        let version = put.await?.version;
        Ok(Sample { shape: Shape::Locked, object, version, policy: None, bytes })
    }

    /// Requests a weaker policy, and locks the sample at about the time of the conversion. Then tries to weaken it, to
    /// append to it, and to delete one of its chunks.
    pub async fn contest_lock(
        &self,
        sample: &Sample,
        context: &ClusterContext,
    ) -> Result<(), Error> {
        let observer = self.history.observer();
        let (container, name) = parse(&sample.object);
        let thin: model::PolicyName = THIN.parse()?;
        let weaken = || {
            let change = self.client.change_policy(&self.account, &container, &name, thin.clone());
            with_timeout(change.into_future())
        };
        let lock = async {
            let longest = [1, 30, 300][self.below(3) as usize];
            self.pause_up_to(longest).await;
            let lock = self.client.lock_object(&self.account, &container, &name).hold(true);
            with_timeout(lock.into_future()).await
        };
        self.pause_up_to(1000).await;
        let (weakened, locked) = futures::future::join(weaken(), lock).await;
        if locked.is_err() {
            return Ok(());
        }
        if weakened.is_ok() {
            observer.count("locks after a weaker request");
        }
        weaken().await.ok();
        let append =
            self.client.append_object(&self.account, &container, &name, Bytes::from_static(b"x"));
        with_timeout(append.into_future()).await.ok();
        self.delete_chunk(sample, context).await;
        Ok(())
    }

    /// Asks a chunk server to delete a chunk of a sample, with the capability that its writer has.
    async fn delete_chunk(&self, sample: &Sample, context: &ClusterContext) -> Option<()> {
        let observer = self.history.observer();
        let (map, _) = with_timeout(self.client.map_and_goals()).await.ok()?;
        let layout =
            observer.layouts().versions.get(&(sample.object.clone(), sample.version))?.clone();
        let (volume, chunk) = layout.object.extents().iter().flat_map(Extent::chunks).next()?;
        let verbs = Verbs::PUT.and(Verbs::DELETE);
        let capability = context.keys().capabilities.mint(&chunk.blob, volume, verbs, u64::MAX);
        let request = http::Request::delete(format!("/v1/volumes/{volume}/chunks/{chunk}"))
            .header(CAPABILITY, capability.to_text())
            .body(transport::full_body(Bytes::new()));
        let pool = HttpPool::new(context.connector.clone(), Bearer::default());
        let response = pool.send(&map.volume(volume)?.address, request.ok()?);
        if timeout(DELETE_TIMEOUT, response).await.ok()?.ok()?.status()
            == http::StatusCode::FORBIDDEN
        {
            observer.count("rejected deletions of locked chunks");
        }
        Some(())
    }
}
