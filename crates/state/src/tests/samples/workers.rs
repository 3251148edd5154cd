//! The commands of feature level 10.

use crate::{
    AdvanceWorker, Command, SetWorker, VolumeMark,
    tests::{
        harness::TestPartition,
        level, users,
        volume_status::{mark_down, register_with_starts, volume},
    },
};
use model::{BlobId, PassCounts, Passes, Stage, VolumeId, Worker, WorkerChange, WorkerPass};

/// A directory with a volume that is down.
pub(super) fn prepare(partition: &mut TestPartition) {
    partition.apply_ok(users::init_cluster());
    partition.apply_ok(register_with_starts(&[1]));
    partition.apply_ok(mark_down());
}

pub(super) fn commands() -> Vec<Command> {
    let down_since = volume(&super::partition_at(level::MAINTENANCE)).standing.down_since.unwrap();
    let (id, per_volume) = (VolumeId(1), |number| [(VolumeId(1), number)].into());
    let counts =
        PassCounts { chunks: 1, missing: 2, trashed: 3, purged: 4, kept: 5, moved: 6, stuck: 7 };
    let pass = |stage| WorkerPass {
        position: BlobId([8; 16]),
        counts,
        skipped: [id].into(),
        held: per_volume(9),
        ..WorkerPass::new(2, 3, stage)
    };
    let advance = |steps, stage| {
        let (current, last) = (Some(pass(stage)), Some(pass(Stage::Walk)));
        let passes = Passes {
            steps,
            current,
            last,
            trashed_at: 4,
            settled: per_volume(5),
            alarms: per_volume(6),
        };
        Command::AdvanceWorker(Box::new(AdvanceWorker { worker: Worker::Comparison, passes }))
    };
    let change = WorkerChange {
        pause_seconds: Some(1),
        rate: Some(Some(2)),
        period_seconds: Some(Some(3)),
        run: true,
    };
    let mark = |mark| Command::MarkVolume { volume: id, mark };
    let Command::OpenVolume(mut other) = register_with_starts(&[2, 3]) else { unreachable!() };
    other.volume.identity = "other".into();
    vec![
        advance(0, Stage::Review),
        advance(1, Stage::Purge),
        Command::SetWorker(SetWorker { worker: Worker::Scrub, change }),
        Command::OpenVolume(other),
        mark(VolumeMark::Pause(60)),
        mark(VolumeMark::AllowGarbage),
        mark(VolumeMark::Remove { down_since }),
    ]
}
