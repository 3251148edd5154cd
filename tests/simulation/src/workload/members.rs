//! The operator's work on metadata nodes: changes of members, a backup, and the end of a recovery.

use super::{
    Worker,
    operator::{PAUSE, insist},
};
use crate::{invariant::Invariant, machine::Site, network::address};
use client::{Error, MembersReport, VolumeId};
use futures::TryStreamExt;
use std::collections::BTreeSet;
use tokio::time::sleep;

impl Worker {
    async fn members(&self, site: &Site) -> MembersReport {
        sleep(PAUSE).await;
        let cluster = self.client.cluster();
        let report = insist(|| cluster.members()).await;
        if report.nodes.iter().filter(|it| it.votes).count().is_multiple_of(2) {
            site.observer
                .violated(Invariant::Converges, format!("an even number of voters: {report:?}"));
        }
        report
    }

    /// Waits until so many nodes have caught up, and so many of them vote in all groups.
    pub async fn await_members(
        &self,
        site: &Site,
        nodes: usize,
        voters: usize,
    ) -> Result<(), Error> {
        loop {
            let report = self.members(site).await;
            let voting = report.nodes.iter().filter(|it| it.votes).count();
            if (report.ready().len(), voting, report.changed) == (nodes, voters, report.groups) {
                return Ok(());
            }
        }
    }

    /// Replaces one node or removes two, and has them switched off as soon as the cluster allows it.
    pub async fn dismiss(&self, site: &Site, names: Vec<String>) -> Result<(), Error> {
        let (cluster, addresses) =
            (self.client.cluster(), Vec::from_iter(names.iter().map(|it| address(it))));
        loop {
            let mut there = self.members(site).await.nodes;
            there.retain(|it| addresses.contains(&it.member.address));
            if there.is_empty() {
                site.gone.lock().extend(names);
                return Ok(());
            }
            // A refusal lasts until the successor has joined, or the others answer.
            let _ = match &addresses[..] {
                _ if there.iter().all(|it| it.member.leaving) => continue,
                [one] => cluster.replace_member(one).await,
                two => cluster.remove_members(two).await,
            };
        }
    }

    /// The bytes of a backup.
    pub async fn back_up(&self) -> Vec<u8> {
        let cluster = self.client.cluster();
        insist(|| async { Ok(cluster.backup().await?.try_collect::<Vec<_>>().await?.concat()) })
            .await
    }

    /// Stores objects that no history knows, of all sizes. The small ones make old packs merge.
    pub async fn archive(&self, container: &str) -> Result<(), Error> {
        let (account, container) = ("archive".parse()?, container.parse()?);
        for number in 0..8 {
            let (name, bytes) = (number.to_string().parse()?, self.content());
            let policy: client::PolicyName = ["EC22", "COPIES3"][number % 2].parse()?;
            insist(|| {
                self.client
                    .put_object(&account, &container, &name, bytes.clone())
                    .policy(policy.clone())
            })
            .await;
        }
        Ok(())
    }

    /// Ends a recovery as soon as the cluster allows it, and answers the number of adopted chunks. Volumes that
    /// were `removed` since the backup are set out first: the recovery would wait for them for ever.
    pub async fn finish_recovery(&self, removed: &BTreeSet<VolumeId>) -> u64 {
        let cluster = self.client.cluster();
        for volume in removed {
            if insist(|| cluster.map()).await.volume(*volume).is_some_and(|it| it.exists()) {
                insist(|| cluster.rebuild_volume(*volume, true)).await;
            }
        }
        loop {
            let report = insist(|| cluster.recovery()).await.unwrap_or_default();
            // Leaders that died in the middle of a pack have left some of its chunks.
            if cluster.finish_recovery(report.unread_packs > 0 && report.missing == 0).await.is_ok()
            {
                return report.adopted;
            }
            sleep(PAUSE).await;
        }
    }
}
