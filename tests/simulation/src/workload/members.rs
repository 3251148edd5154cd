//! Operator tasks for metadata nodes: membership changes, backup, and finishing a recovery.

use super::{
    WorkloadClient,
    operator::{PAUSE, retry_until_ok},
};
use crate::{invariant::Invariant, machine::ClusterContext, network::address};
use client::{
    Error,
    admin::{MembersReport, VolumeId},
};
use futures::TryStreamExt;
use operator::ClientExt;
use std::{collections::BTreeSet, time::Duration};
use tokio::time::{Instant, sleep};

impl WorkloadClient {
    async fn members(&self, context: &ClusterContext) -> MembersReport {
        sleep(PAUSE).await;
        let cluster = self.client.cluster();
        let report = retry_until_ok(|| cluster.members()).await;
        let voters = report.nodes.iter().filter(|node| node.votes).count();
        if voters.is_multiple_of(2) && context.sets.is_none() {
            context.observer.report_violation(
                Invariant::Convergence,
                format!("an even number of voters: {report:?}"),
            );
        }
        report
    }

    /// Waits until `nodes` nodes have caught up, and `voters` of them vote in all groups.
    pub async fn await_members(
        &self,
        context: &ClusterContext,
        nodes: usize,
        voters: usize,
    ) -> Result<(), Error> {
        loop {
            let report = self.members(context).await;
            let voting = report.nodes.iter().filter(|node| node.votes).count();
            if (report.ready().len(), voting, report.changed) == (nodes, voters, report.groups) {
                return Ok(());
            }
        }
    }

    /// Replaces one node or removes two, and has them switched off as soon as the cluster allows it.
    pub async fn remove_nodes(
        &self,
        context: &ClusterContext,
        names: Vec<String>,
    ) -> Result<(), Error> {
        let (cluster, addresses) =
            (self.client.cluster(), Vec::from_iter(names.iter().map(|name| address(name))));
        loop {
            let mut remaining = self.members(context).await.nodes;
            remaining.retain(|node| addresses.contains(&node.address));
            if remaining.is_empty() {
                context.departed_nodes.lock().extend(names);
                return Ok(());
            }
            // The request is rejected until the successor has joined, or the other nodes respond.
            let _ = match &addresses[..] {
                _ if remaining.iter().all(|node| node.leaving) => continue,
                [one] => cluster.replace_member(one).await,
                two => cluster.remove_members(two).await,
            };
        }
    }

    /// Takes a backup, and returns its bytes.
    pub async fn back_up(&self) -> Vec<u8> {
        let cluster = self.client.cluster();
        retry_until_ok(|| async {
            Ok(cluster.backup().await?.try_collect::<Vec<_>>().await?.concat())
        })
        .await
    }

    /// Stores objects of all sizes outside the history. The small ones cause old packs to be merged.
    pub async fn archive(&self, container: &str) -> Result<(), Error> {
        let (account, container) = ("archive".parse()?, container.parse()?);
        for number in 0..8 {
            let (name, bytes) = (number.to_string().parse()?, self.random_data());
            let policy: client::PolicyName = ["EC22", "COPIES3"][number % 2].parse()?;
            retry_until_ok(|| {
                self.client
                    .put_object(&account, &container, &name, bytes.clone())
                    .policy(policy.clone())
            })
            .await;
        }
        Ok(())
    }

    /// Finishes a recovery as soon as the cluster allows it, and returns the number of adopted chunks. Volumes that
    /// were `removed` since the backup are marked out first, or the recovery would wait for them forever.
    pub async fn finish_recovery(&self, removed: &BTreeSet<VolumeId>) -> u64 {
        let cluster = self.client.cluster();
        for volume in removed {
            if retry_until_ok(|| cluster.map())
                .await
                .volume(*volume)
                .is_some_and(|volume| volume.exists())
            {
                retry_until_ok(|| cluster.rebuild_volume(*volume, true)).await;
            }
        }
        let began = Instant::now();
        loop {
            let report = retry_until_ok(|| cluster.recovery()).await.unwrap_or_default();
            // Leaders that crashed while writing a pack may have left some of its chunks.
            // Chunks that several searches miss are those of versions that expired after the backup; the final reads
            // check that.
            let is_final = report.missing == 0 || began.elapsed() > Duration::from_secs(200);
            if cluster.finish_recovery(report.unread_packs > 0 && is_final).await.is_ok() {
                return report.adopted;
            }
            sleep(PAUSE).await;
        }
    }
}
