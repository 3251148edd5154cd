//! The commands of access keys, bucket names, documents, events and jobs.

use super::partition_at;
use crate::{
    Command, ContainerCounters, ContainerState, DatedState, EVENTS_LEVEL, PutAccessKey,
    PutMasterKey, RemoveObject, read,
    tests::{
        access_keys::{named, new_key},
        buckets::{claim, put_document, release},
        harness::{Machine, START},
        jobs::{end, hold, step},
        objects::*,
    },
};
use model::{Cause, Claim, DocumentKind, JobKind, PartitionId, Rules, Sealed, Via, Which};

pub(super) fn keys() -> Vec<Command> {
    let counters =
        ContainerCounters { objects: 1, bytes: 2, live_objects: 3, live_bytes: 4, modified: 5 };
    let (account, container) = ("a".parse().unwrap(), "c".parse().unwrap());
    let state = ContainerState { index: 9, account, container, counters: Some(counters) };
    let states = vec![DatedState { state, created: Some(6) }];
    let other = Claim { account: "b".parse().unwrap(), time: START };
    let (enabled, policy) = (Some(false), Some(Some("{}".into())));
    vec![
        Command::PutMasterKey(PutMasterKey { expected: vec![], seals: vec![Sealed(vec![7; 60])] }),
        new_key("KEY", "a:u"),
        Command::PutAccessKey(PutAccessKey::Existing { key: named("KEY", None), enabled, policy }),
        Command::DeleteAccessKey(named("KEY", Some("a:u"))),
        claim("a", Some(&other)),
        release(&other),
        Command::TakeOverContainers { source: PartitionId(2), states },
    ]
}

pub(super) fn documents() -> Vec<Command> {
    let kinds = DocumentKind::ALL.into_iter().filter(|kind| kind.job().is_none());
    let all = kinds.map(|kind| put_document(kind, Some(format!("{kind:?}").as_bytes())));
    all.chain([put_document(DocumentKind::Acl, None)]).collect()
}

fn cause(via: Via) -> Option<Cause> {
    Some(Cause { user: "a:u".parse().ok(), address: "192.0.2.1".parse().ok(), via })
}

fn store(machine: &Machine, via: Via) -> Command {
    let mut command = machine.upload(Rules::S3, 5);
    command.extras.cause = cause(via);
    command.into()
}

/// Each command is made for the state that those before it leave.
pub(super) fn jobs() -> Vec<Command> {
    let steps: [fn(&Machine) -> Command; 9] = [
        |_| put_document(DocumentKind::Lifecycle, Some(b"l")),
        |_| put_document(DocumentKind::Notifications, Some(b"n")),
        |machine| store(machine, Via::Form),
        |machine| store(machine, Via::Copy),
        |machine| {
            let newest = Which::Number(machine.show(Which::Current).entry.version);
            RemoveObject { cause: cause(Via::Request), ..remove(Rules::S3, newest) }.into()
        },
        |_| {
            RemoveObject { cause: cause(Via::Lifecycle), ..remove(Rules::S3, Which::Current) }
                .into()
        },
        |machine| step(&machine.job(JobKind::Notifications), 1, hold(SECOND)),
        |machine| step(&machine.job(JobKind::Lifecycle), 1, end(SECOND)),
        |machine| {
            let through = read::events(&machine.memory, &container(), 1).unwrap()[0].id;
            Command::EventsDone { container: container(), through }
        },
    ];
    let mut machine = partition_at(EVENTS_LEVEL);
    let commands = steps.into_iter().map(|make| {
        let command = make(&machine);
        machine.run(command.clone()).unwrap();
        command
    });
    commands.collect()
}
