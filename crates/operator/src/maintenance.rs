//! Control of background work: worker settings, volume drains and pauses, garbage collection.

use crate::{cluster::Cluster, survey::CENSUS_TIMEOUT};
use boxed::boxed;
use client::Error;
use diagnosis::{DrainPlan, Topic, advice, words};
use futures::{
    StreamExt, TryStreamExt,
    stream::{self, BoxStream},
};
use model::{
    Administrative, ErrorKind, Garbage, PartitionId, Subject, VolumeId, Worker, WorkerChange,
    WorkerSetting,
};
use proto::v1::{self, mark_volume_request::Mark, set_worker_request::Value};
use std::time::Duration;

impl Cluster {
    /// Pauses a worker, changes its rate or period, or starts a pass. A pass of [`Worker::Moves`] is a rebalance.
    /// Returns the worker's new settings.
    #[boxed]
    pub async fn set_worker(
        &self,
        worker: Worker,
        change: WorkerChange,
    ) -> Result<WorkerSetting, Error> {
        change.of_settings(worker).check(worker)?;
        let request = v1::SetWorkerRequest {
            request_id: self.metadata.request_id(),
            worker: worker.to_string(),
            pause_seconds: change.pause_seconds,
            rate: change.rate.map(|value| Value { value }),
            period_seconds: change.period_seconds.map(|value| Value { value }),
            run: change.run,
        };
        let response = self.metadata.set_worker(request).await?;
        Ok(response.setting.as_ref().map(proto::convert::setting_from).unwrap_or_default())
    }

    /// Runs a census (redundancy scan), and predicts the effect of draining these volumes. Changes nothing.
    #[boxed]
    pub async fn plan_drain(&self, volumes: &[VolumeId]) -> Result<DrainPlan, Error> {
        let survey = self.count(CENSUS_TIMEOUT).await?;
        if let Some(id) = volumes.iter().find(|id| survey.map.volume(**id).is_none()) {
            return Err(model::Error::not_found(
                Subject::Volume,
                format!("there is no volume {id}"),
            )
            .into());
        }
        Ok(survey.drain_plan(volumes))
    }

    /// Starts moving all chunks off these volumes. [`Self::unlock_volume`] cancels the drain.
    ///
    /// # Errors
    /// [`Error::Conflict`] if the plan has an obstacle, such as too few remaining volumes.
    #[boxed]
    pub async fn drain_volumes(&self, volumes: &[VolumeId]) -> Result<DrainPlan, Error> {
        let plan = self.plan_drain(volumes).await?;
        if plan.obstacle.is_some() {
            return Err(volume_conflict_error(format!(
                "cannot drain: {}",
                advice(Topic::Drain(&plan)).verdict
            )));
        }
        for volume in volumes {
            self.set_volume(*volume, Administrative::Draining).await?;
        }
        Ok(plan)
    }

    /// Marks out a volume that no chunk map references. The cluster forgets the volume once its disk is removed.
    ///
    /// # Errors
    /// [`Error::Conflict`] if the volume has chunks in use, if the policies need it, or while any object is unreadable.
    #[boxed]
    pub async fn remove_volume(&self, id: VolumeId) -> Result<(), Error> {
        let survey = self.count_to_the_end().await?;
        let plan = survey.drain_plan(&[id]);
        if plan.load.chunks > 0 {
            return Err(volume_conflict_error(format!(
                "volume {id} has {} in use: `cairn volume drain {id}` moves them away; if its disk is \
                 dead, `cairn volume rebuild {id}` rebuilds them",
                words::format_count(plan.load.chunks, "chunk")
            )));
        }
        if !survey.can_spare(id) {
            return Err(volume_conflict_error(format!(
                "cannot remove volume {id}: it may have the last copies of objects that \
                 cannot be read. `cairn cluster health --lost` lists them; bring their \
                 volumes back, or delete them"
            )));
        }
        match plan.obstacle {
            None | Some(diagnosis::Obstacle::Lost { .. }) => self.rebuild_volume(id, true).await,
            Some(_) => Err(volume_conflict_error(format!(
                "cannot remove volume {id}: {}",
                advice(Topic::Drain(&plan)).verdict
            ))),
        }
    }

    /// Lets a volume be offline for `time`, at most a day, without triggering repair. A zero duration cancels the
    /// pause.
    #[boxed]
    pub async fn pause_volume(&self, volume: VolumeId, time: Duration) -> Result<(), Error> {
        self.mark_volume(volume, Mark::PauseSeconds(time.as_secs())).await
    }

    /// Lets the next reconciliation pass collect a volume's orphan chunks, even if there are so many that the circuit
    /// breaker against mass deletion would stop the pass.
    #[boxed]
    pub async fn allow_garbage(&self, volume: VolumeId) -> Result<(), Error> {
        self.mark_volume(volume, Mark::AllowGarbage(v1::Empty {})).await
    }

    async fn mark_volume(&self, volume: VolumeId, mark: Mark) -> Result<(), Error> {
        let request_id = self.metadata.request_id();
        let request = v1::MarkVolumeRequest { request_id, volume: volume.0, mark: Some(mark) };
        self.metadata.mark_volume(request).await
    }

    /// Streams pages of a volume's orphan chunks, followed by the chunks in its trash.
    #[boxed]
    pub async fn garbage(
        &self,
        volume: VolumeId,
    ) -> Result<BoxStream<'_, Result<Vec<Garbage>, Error>>, Error> {
        let partitions: Vec<_> =
            self.map().await?.partitions.iter().map(|partition| partition.id).collect();
        let listings =
            [false, true].map(|trash| partitions.iter().map(move |id| (*id, trash))).into_iter();
        let pages = move |(partition, trash)| {
            stream::try_unfold(Some(Vec::new()), move |cursor| async move {
                let Some(cursor) = cursor else { return Ok(None) };
                self.garbage_page(partition, volume, trash, cursor).await.map(Some)
            })
        };
        let listings: Vec<_> = listings.flatten().collect();
        Ok(stream::iter(listings).flat_map(pages).into_stream().boxed())
    }

    /// Returns one page, and the cursor of the next.
    async fn garbage_page(
        &self,
        partition: PartitionId,
        volume: VolumeId,
        trash: bool,
        cursor: Vec<u8>,
    ) -> Result<(Vec<Garbage>, Option<Vec<u8>>), Error> {
        let request = v1::ListGarbageRequest {
            partition: partition.0,
            volume: volume.0,
            trash,
            from: cursor,
        };
        let page = self.metadata.list_garbage(request).await?;
        let mut chunks = Vec::new();
        for v1::list_garbage_response::Chunk { chunk, bytes, written_for } in page.chunks {
            chunks.push(Garbage { chunk: chunk.parse()?, in_trash: trash, bytes, written_for });
        }
        Ok((chunks, Some(page.next).filter(|next| !next.is_empty())))
    }
}

fn volume_conflict_error(message: String) -> Error {
    model::Error::new(ErrorKind::Conflict, Subject::Volume, message).into()
}
