//! The commands of level 10.

use crate::{
    AdvanceWorker, Command, Mark, SetWorker, UPKEEP_LEVEL,
    tests::{
        harness::Machine,
        standing::{down, open, volume},
        users,
    },
};
use model::{BlobId, PassCounts, Passes, Stage, VolumeId, Worker, WorkerChange, WorkerPass};

/// A directory with a volume that is down.
pub(super) fn prepare(machine: &mut Machine) {
    machine.ok(users::init_cluster());
    machine.ok(open(&[1]));
    machine.ok(down());
}

pub(super) fn commands() -> Vec<Command> {
    let down_since = volume(&super::partition_at(UPKEEP_LEVEL)).standing.down_since.unwrap();
    let (id, of_volume) = (VolumeId(1), |number| [(VolumeId(1), number)].into());
    let counts =
        PassCounts { chunks: 1, missing: 2, trashed: 3, purged: 4, kept: 5, moved: 6, stuck: 7 };
    let pass = |stage| WorkerPass {
        position: BlobId([8; 16]),
        counts,
        skipped: [id].into(),
        held: of_volume(9),
        ..WorkerPass::new(2, 3, stage)
    };
    let advance = |steps, stage| {
        let (current, last) = (Some(pass(stage)), Some(pass(Stage::Walk)));
        let passes = Passes {
            steps,
            current,
            last,
            trashed_at: 4,
            settled: of_volume(5),
            alarms: of_volume(6),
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
    let Command::OpenVolume(mut other) = open(&[2, 3]) else { unreachable!() };
    other.volume.identity = "other".into();
    vec![
        advance(0, Stage::Review),
        advance(1, Stage::Purge),
        Command::SetWorker(SetWorker { worker: Worker::Scrub, change }),
        Command::OpenVolume(other),
        mark(Mark::Pause(60)),
        mark(Mark::AllowGarbage),
        mark(Mark::Remove { down_since }),
    ]
}
