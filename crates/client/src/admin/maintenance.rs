//! An operator's orders to the background work: workers, drains, pauses, garbage.

use crate::{
    Cluster, Error,
    cluster::DIRECTORY,
    level::UPKEEP,
    metadata::{Route, ask},
    survey::COUNT_PATIENCE,
};
use boxed::boxed;
use diagnosis::{DrainPlan, Topic, advice, words};
use futures::{
    StreamExt, TryStreamExt,
    stream::{self, BoxStream},
};
use model::{
    Administrative, ErrorKind, Garbage, PartitionId, Subject, VolumeId, Worker, WorkerChange,
    WorkerSetting,
};
use proto::v1::{
    self, mark_volume_request::Mark, set_worker_request::Value, upkeep_client::UpkeepClient,
};
use std::time::Duration;

impl Cluster {
    /// Pauses or paces a worker, or asks it for a pass; a pass of [`Worker::Moves`] is a rebalance.
    /// Answers its settings.
    #[boxed]
    pub async fn set_worker(
        &self,
        worker: Worker,
        change: WorkerChange,
    ) -> Result<WorkerSetting, Error> {
        change.check(worker)?;
        let request = v1::SetWorkerRequest {
            request_id: self.metadata.request_id(),
            worker: worker.to_string(),
            pause_seconds: change.pause_seconds,
            rate: change.rate.map(|value| Value { value }),
            period_seconds: change.period_seconds.map(|value| Value { value }),
            run: change.run,
        };
        let answer =
            ask!(self.metadata, DIRECTORY, Write, UpkeepClient::set_worker, request, UPKEEP)
                .await?;
        Ok(answer.setting.as_ref().map(proto::convert::setting_from).unwrap_or_default())
    }

    /// The effect of draining volumes, by a new count. Changes nothing.
    #[boxed]
    pub async fn plan_drain(&self, volumes: &[VolumeId]) -> Result<DrainPlan, Error> {
        let survey = self.count(COUNT_PATIENCE).await?;
        if let Some(id) = volumes.iter().find(|id| survey.map.volume(**id).is_none()) {
            return Err(model::Error::not_found(
                Subject::Volume,
                format!("there is no volume {id}"),
            )
            .into());
        }
        Ok(survey.drain_plan(volumes))
    }

    /// Has all chunks of some volumes moved to others. [`Self::unlock_volume`] ends that.
    ///
    /// # Errors
    /// A conflict if the plan has an obstacle, such as too few other volumes.
    #[boxed]
    pub async fn drain_volumes(&self, volumes: &[VolumeId]) -> Result<DrainPlan, Error> {
        let plan = self.plan_drain(volumes).await?;
        if plan.obstacle.is_some() {
            return Err(conflict(format!(
                "nothing is drained: {}",
                advice(Topic::Drain(&plan)).verdict
            )));
        }
        for volume in volumes {
            self.set_volume(*volume, Administrative::Draining).await?;
        }
        Ok(plan)
    }

    /// Sets out a volume that no chunk table names. Once it is pulled, the cluster removes it.
    ///
    /// # Errors
    /// A conflict if it has chunks in use, if the policies need it, or while objects are lost.
    #[boxed]
    pub async fn remove_volume(&self, id: VolumeId) -> Result<(), Error> {
        let survey = self.count_to_the_end().await?;
        let plan = survey.drain_plan(&[id]);
        if plan.load.chunks > 0 {
            return Err(conflict(format!(
                "volume {id} has {} in use: `cairn volume drain {id}` moves them away; if its disk is \
                 dead, `cairn volume rebuild {id}` rebuilds them",
                words::count(plan.load.chunks, "chunk")
            )));
        }
        if !survey.can_spare(id) {
            return Err(conflict(format!(
                "volume {id} stays: it may have the last copies of objects that cannot be read. \
                 `cairn cluster health --lost` lists them; bring their volumes back, or delete them"
            )));
        }
        match plan.obstacle {
            None | Some(diagnosis::Obstacle::Lost { .. }) => self.rebuild_volume(id, true).await,
            Some(_) => {
                Err(conflict(format!("volume {id} stays: {}", advice(Topic::Drain(&plan)).verdict)))
            }
        }
    }

    /// Lets a volume be off without repair for a day at most. No time at all ends the pause.
    #[boxed]
    pub async fn pause_volume(&self, volume: VolumeId, time: Duration) -> Result<(), Error> {
        self.mark(volume, Mark::PauseSeconds(time.as_secs())).await
    }

    /// Releases the brake on a volume's chunks without an owner, for one pass of the comparison.
    #[boxed]
    pub async fn allow_garbage(&self, volume: VolumeId) -> Result<(), Error> {
        self.mark(volume, Mark::AllowGarbage(v1::Empty {})).await
    }

    async fn mark(&self, volume: VolumeId, mark: Mark) -> Result<(), Error> {
        let request_id = self.metadata.request_id();
        let request = v1::MarkVolumeRequest { request_id, volume: volume.0, mark: Some(mark) };
        ask!(self.metadata, DIRECTORY, Write, UpkeepClient::mark_volume, request, UPKEEP).await?;
        Ok(())
    }

    /// The chunks without an owner on a volume, page by page; then those in its trash.
    #[boxed]
    pub async fn garbage(
        &self,
        volume: VolumeId,
    ) -> Result<BoxStream<'_, Result<Vec<Garbage>, Error>>, Error> {
        let partitions: Vec<_> = self.map().await?.partitions.iter().map(|it| it.id).collect();
        let shelves =
            [false, true].map(|trash| partitions.iter().map(move |id| (*id, trash))).into_iter();
        let pages = move |(partition, trash)| {
            stream::try_unfold(Some(Vec::new()), move |from| async move {
                let Some(from) = from else { return Ok(None) };
                self.garbage_page(partition, volume, trash, from).await.map(Some)
            })
        };
        let shelves: Vec<_> = shelves.flatten().collect();
        Ok(stream::iter(shelves).flat_map(pages).into_stream().boxed())
    }

    /// A page, and the start of the next.
    async fn garbage_page(
        &self,
        partition: PartitionId,
        volume: VolumeId,
        trash: bool,
        from: Vec<u8>,
    ) -> Result<(Vec<Garbage>, Option<Vec<u8>>), Error> {
        let request =
            v1::ListGarbageRequest { partition: partition.0, volume: volume.0, trash, from };
        let route = Route::Partition(partition);
        let page =
            ask!(self.metadata, route, Read, UpkeepClient::list_garbage, request, UPKEEP).await?;
        let mut chunks = Vec::new();
        for v1::list_garbage_response::Chunk { chunk, bytes, written_for } in page.chunks {
            chunks.push(Garbage { chunk: chunk.parse()?, in_trash: trash, bytes, written_for });
        }
        Ok((chunks, Some(page.next).filter(|next| !next.is_empty())))
    }
}

fn conflict(why: String) -> Error {
    model::Error::new(ErrorKind::Conflict, Subject::Volume, why).into()
}
