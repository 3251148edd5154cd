//! The commands of feature level 12 for re-encoding.

use crate::{
    Command, ReplaceExtent, SetWorker, StorePack,
    tests::{
        level,
        reencoding::{finish, name, request},
    },
};
use model::{Worker, WorkerChange};

pub(super) fn commands() -> Vec<Command> {
    let partition = super::partition_at(level::REENCODING);
    let at = partition.current_key();
    let change = WorkerChange { rate: Some(Some(5_000_000)), ..WorkerChange::default() };
    vec![
        partition.build_goal("STANDARD", &["EC63"]).into(),
        request(&at, "COLD").into(),
        ReplaceExtent { request: Some(name("COLD")), ..partition.build_step(0, 0) }.into(),
        finish(&at, "COLD", &partition.current_blobs()).into(),
        StorePack { relabel: vec![name("EC22")], ..partition.build_pack(1) }.into(),
        Command::SetWorker(SetWorker { worker: Worker::Reencode, change }),
    ]
}
