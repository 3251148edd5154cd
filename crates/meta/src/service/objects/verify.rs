//! Objects whose chunks are looked at on their disks.

use super::{Services, container_of, read_failed};
use crate::{
    partition::Refusal,
    volumes::{Found, MISSING, known},
};
use futures::future::join_all;
use model::{BlobId, ChunkName, ContainerId, Error, Extent, Metachunk, ObjectName, Version};
use proto::v1::{self, check_chunks_response::Queued, pack_chunk::State};
use state::{
    Command, Damage,
    read::{self, Outline, SmallSource},
};
use std::time::Duration;
use tokio::{task::JoinSet, time::timeout};

/// Bytes of chunks verified in one call, or one metachunk's: its answer must come in time.
const MAX_BYTES: u64 = 64 << 20;

/// Metachunks looked at in one call.
const MAX_METACHUNKS: usize = 64;

/// How long a locate waits for the verification of a pack's chunk.
const PATIENCE: Duration = Duration::from_secs(8);

/// A row of a chunk table, with the blob of its extent and its number there.
type Row = (BlobId, u32, Metachunk);

/// The chunks of a version, and those of them that one call looks at.
struct Examined {
    version: Version,
    blobs: Vec<BlobId>,
    all_rows: u64,
    rows: Vec<Row>,
}

impl Examined {
    /// A packed content has the rows of its pack that hold it. A waiting one has none.
    fn of(
        view: &dyn store::Read,
        container: &ContainerId,
        name: &ObjectName,
        version: Option<Version>,
        from: Option<u64>,
    ) -> Result<Self, state::Failure> {
        let Some(small) = read::small_content(view, container, name, version)? else {
            let object = read::outline(view, container, name, version)?;
            let rows = from.map(|from| rows(view, container, &object, from)).transpose()?;
            return Ok(Self {
                version: object.entry.version,
                blobs: object.extents.iter().map(|extent| extent.blob).collect(),
                all_rows: object.extents.iter().map(|extent| u64::from(extent.rows)).sum(),
                rows: rows.unwrap_or_default(),
            });
        };
        let mut examined =
            Self { version: small.at.version, blobs: Vec::new(), all_rows: 0, rows: Vec::new() };
        if let Some(SmallSource::Packed { extent, offset }) =
            read::small_source(view, small.at.place)?
        {
            examined.blobs.push(extent.blob);
            for (number, row) in rows_holding(&extent, offset, small.size) {
                if from.is_some_and(|from| from <= examined.all_rows) {
                    examined.rows.push((extent.blob, number, row.clone()));
                }
                examined.all_rows += 1;
            }
        }
        Ok(examined)
    }
}

/// The rows of a pack, with their numbers, that hold any of `size` bytes from `offset` on.
pub(super) fn rows_holding(
    pack: &Extent,
    offset: u64,
    size: u64,
) -> impl Iterator<Item = (u32, &Metachunk)> {
    let mut end = 0;
    (0..).zip(&pack.metachunks).filter(move |(_, row)| {
        let start = end;
        end += row.length;
        start < offset + size && offset < end
    })
}

impl Services {
    pub(super) async fn check_chunks(
        &self,
        message: v1::CheckChunksRequest,
    ) -> Result<v1::CheckChunksResponse, Refusal> {
        let (_, _, container) = container_of(&message.account, &message.container)?;
        let name: ObjectName = message.object.parse()?;
        let partition = self.0.of_container(&container)?;
        let view = partition.read().await?;
        let (version, from) = (message.version.map(Version), message.from);
        let object = Examined::of(&*view, &container, &name, version, from).map_err(read_failed)?;
        let progress = self.0.0.repairs.progress(partition.id());
        let mut answer =
            v1::CheckChunksResponse { version: object.version.0, ..Default::default() };
        for blob in &object.blobs {
            answer.stuck += progress.stuck_of(blob);
            let queued = read::queued_positions(&*view, blob).map_err(read_failed)?;
            answer.waiting += queued.len() as u64;
            let told =
                |(metachunk, positions)| Queued { blob: blob.0.to_vec(), metachunk, positions };
            answer.queued.extend(queued.into_iter().filter(|_| from.is_none()).map(told));
        }
        drop(view);
        let Some(from) = from else { return Ok(answer) };
        let end = from + object.rows.len() as u64;
        answer.next = (end < object.all_rows).then_some(end);
        let damages = self.verify_rows(container, &name, &object, &mut answer).await?;
        if !damages.is_empty() {
            metrics::counter!("cairn_damaged_chunks_total").increment(damages.len() as u64);
            for damages in damages.chunks(super::objects::COMMAND_DAMAGES) {
                let command = Command::QueueRepair { damages: damages.to_vec() };
                partition.propose(self.0.now(), None, command).await?;
            }
        }
        Ok(answer)
    }

    /// Has the chunks verified that hold `size` bytes of a pack from `offset` on. Queues no repair.
    pub(super) async fn verify_packed(
        &self,
        pack: &Extent,
        offset: u64,
        size: u64,
    ) -> Result<Vec<v1::PackChunk>, Error> {
        let map = self.0.0.registry.logged()?;
        let numbers: Vec<_> = rows_holding(pack, offset, size).map(|(number, _)| number).collect();
        let mut checks = Vec::new();
        for (volume, name) in pack.chunks().filter(|(_, name)| numbers.contains(&name.metachunk)) {
            let verifying = timeout(PATIENCE, self.0.verify_chunk(known(&map, volume)?, name));
            checks.push(async move {
                let state = match verifying.await {
                    Ok(Found::Whole) => State::Whole(v1::Empty {}),
                    Ok(Found::Lost(reason)) if reason == MISSING => State::Missing(v1::Empty {}),
                    Ok(Found::Lost(reason)) => State::Damaged(reason),
                    Ok(Found::Unknown(reason)) => State::Unknown(reason),
                    Err(_) => State::Unknown(format!("no answer within {PATIENCE:?}")),
                };
                let (metachunk, position) = (name.metachunk, name.position.into());
                v1::PackChunk { metachunk, position, state: Some(state) }
            });
        }
        Ok(join_all(checks).await)
    }

    /// Has every chunk of some rows verified, all at once; the damages, and the counts.
    async fn verify_rows(
        &self,
        container: ContainerId,
        object: &ObjectName,
        examined: &Examined,
        answer: &mut v1::CheckChunksResponse,
    ) -> Result<Vec<Damage>, Error> {
        let map = self.0.0.registry.logged()?;
        let mut checks = JoinSet::new();
        for &(blob, metachunk, ref row) in &examined.rows {
            for (position, volume) in (0u8..).zip(&row.volumes) {
                let Some(id) = *volume else {
                    answer.lost += 1;
                    continue;
                };
                let name = ChunkName { blob, metachunk, position, write: row.write_of(position) };
                let (node, volume) = (self.0.clone(), map.volume(id).cloned());
                let damage = Damage {
                    container,
                    object: object.clone(),
                    version: examined.version,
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
        let found = read::rows(view, container, name, version, &extent.blob, first, limit)?;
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
