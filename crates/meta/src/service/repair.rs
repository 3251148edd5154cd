//! Objects whose chunks are looked at on their disks.

use super::{Services, container_of, read_failed};
use crate::{partition::Refusal, volumes::Found};
use model::{BlobId, ChunkName, ContainerId, Error, Metachunk, ObjectName, Version};
use proto::v1;
use state::{Command, Damage, read::Outline};
use tokio::task::JoinSet;

/// Bytes of chunks verified in one call, or one metachunk's: its answer must come in time.
const MAX_BYTES: u64 = 64 << 20;

/// Metachunks looked at in one call.
const MAX_METACHUNKS: usize = 64;

/// A row of a chunk table, with the blob of its extent and its number there.
type Row = (BlobId, u32, Metachunk);

impl Services {
    pub(super) async fn check_chunks(
        &self,
        message: v1::CheckChunksRequest,
    ) -> Result<v1::CheckChunksResponse, Refusal> {
        let (_, _, container) = container_of(&message.account, &message.container)?;
        let name: ObjectName = message.object.parse()?;
        let partition = self.0.of_container(&container)?;
        let view = partition.read().await?;
        let version = message.version.map(Version);
        let object =
            state::read::outline(&*view, &container, &name, version).map_err(read_failed)?;
        let progress = self.0.0.repairs.progress(partition.id());
        let (mut waiting, mut stuck) = (0, 0);
        for extent in &object.extents {
            stuck += progress.stuck_of(&extent.blob);
            waiting += state::read::queued_repairs(&*view, &extent.blob).map_err(read_failed)?;
        }
        let rows = message.from.map(|from| rows(&*view, &container, &object, from));
        let rows = rows.transpose().map_err(read_failed)?.unwrap_or_default();
        drop(view);
        let mut answer = v1::CheckChunksResponse {
            version: object.entry.version.0,
            waiting,
            stuck,
            ..v1::CheckChunksResponse::default()
        };
        let Some(from) = message.from else { return Ok(answer) };
        let end = from + rows.len() as u64;
        let all: u64 = object.extents.iter().map(|extent| u64::from(extent.rows)).sum();
        answer.next = (end < all).then_some(end);
        let damages = self.verify_rows(&object, container, &rows, &mut answer).await?;
        if !damages.is_empty() {
            metrics::counter!("cairn_damaged_chunks_total").increment(damages.len() as u64);
            for damages in damages.chunks(super::objects::COMMAND_DAMAGES) {
                let command = Command::QueueRepair { damages: damages.to_vec() };
                partition.propose(self.0.now(), None, command).await?;
            }
        }
        Ok(answer)
    }

    /// Has every chunk of some rows verified, all at once; the damages, and the counts.
    async fn verify_rows(
        &self,
        object: &Outline,
        container: ContainerId,
        rows: &[Row],
        answer: &mut v1::CheckChunksResponse,
    ) -> Result<Vec<Damage>, Error> {
        let map = self.0.0.registry.logged()?;
        let mut checks = JoinSet::new();
        for &(blob, metachunk, ref row) in rows {
            for (position, volume) in (0u8..).zip(&row.volumes) {
                let Some(id) = *volume else {
                    answer.lost += 1;
                    continue;
                };
                let name = ChunkName { blob, metachunk, position, write: row.write_of(position) };
                let (node, volume) = (self.0.clone(), map.volume(id).cloned());
                let damage = Damage {
                    container,
                    object: object.entry.name.clone(),
                    version: object.entry.version,
                    blob,
                    metachunk,
                    position,
                    volume: id,
                    write: name.write,
                };
                checks.spawn(async move {
                    let found = match volume {
                        Some(volume) => node.verify_chunk(&volume, name).await,
                        None => Found::Unknown("the volume is not known".to_owned()),
                    };
                    (damage, found)
                });
            }
        }
        let mut damages = Vec::new();
        while let Some(checked) = checks.join_next().await {
            match checked.map_err(|e| Error::internal(e.to_string()))? {
                (_, Found::Whole) => answer.whole += 1,
                (_, Found::Unknown(_)) => answer.unknown += 1,
                (damage, Found::Lost(_)) => {
                    answer.lost += 1;
                    damages.push(damage);
                }
            }
        }
        Ok(damages)
    }
}

/// Rows from a number on, counted over all extents, as many as one call looks at.
fn rows(
    view: &dyn store::Read,
    container: &ContainerId,
    object: &Outline,
    mut from: u64,
) -> Result<Vec<Row>, state::Failure> {
    let (name, version) = (&object.entry.name, object.entry.version);
    let (mut rows, mut bytes) = (Vec::new(), 0);
    for extent in &object.extents {
        if let Some(behind) = from.checked_sub(extent.rows.into()) {
            from = behind;
            continue;
        }
        let (first, limit) = (std::mem::take(&mut from) as u32, MAX_METACHUNKS as u32);
        let found = state::read::rows(view, container, name, version, &extent.blob, first, limit)?;
        for (number, row) in (first..).zip(found) {
            let width = extent.method.width() as u64;
            bytes += row.length.div_ceil(extent.method.data() as u64).saturating_mul(width);
            if rows.len() == MAX_METACHUNKS || !rows.is_empty() && bytes > MAX_BYTES {
                return Ok(rows);
            }
            rows.push((extent.blob, number, row));
        }
    }
    Ok(rows)
}
