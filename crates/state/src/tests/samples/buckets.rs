//! The commands for access keys, bucket names, bucket configurations, events and jobs.

use super::partition_at;
use crate::{
    Command, ContainerCounters, ContainerState, DatedState, PutAccessKey, PutMasterKey,
    RemoveObject, read,
    tests::{
        access_keys::{key_ref, new_key},
        buckets::{claim, put_configuration, release},
        harness::{START, TestPartition},
        jobs::{end_pass, hold_lease, record_step},
        level,
        objects::*,
    },
};
use model::{Cause, Claim, DocumentKind, JobKind, PartitionId, Rules, Sealed, Via, Which};

pub(super) fn access_key_commands() -> Vec<Command> {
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
        Command::PutAccessKey(PutAccessKey::Existing {
            key: key_ref("KEY", None),
            enabled,
            policy,
        }),
        Command::DeleteAccessKey(key_ref("KEY", Some("a:u"))),
        claim("a", Some(&other)),
        release(&other),
        Command::TakeOverContainers { source: PartitionId(2), states },
    ]
}

pub(super) fn configuration_commands() -> Vec<Command> {
    let kinds = DocumentKind::ALL.into_iter().filter(|kind| kind.job().is_none());
    let commands = kinds.map(|kind| put_configuration(kind, Some(format!("{kind:?}").as_bytes())));
    commands.chain([put_configuration(DocumentKind::Acl, None)]).collect()
}

fn cause(via: Via) -> Option<Cause> {
    Some(Cause { user: "a:u".parse().ok(), address: "192.0.2.1".parse().ok(), via })
}

fn store(partition: &TestPartition, via: Via) -> Command {
    let mut command = partition.build_store(Rules::S3, 5);
    command.extras.cause = cause(via);
    command.into()
}

/// Each command is built for the state that the previous ones leave.
pub(super) fn job_commands() -> Vec<Command> {
    let steps: [fn(&TestPartition) -> Command; 9] = [
        |_| put_configuration(DocumentKind::Lifecycle, Some(b"l")),
        |_| put_configuration(DocumentKind::Notifications, Some(b"n")),
        |partition| store(partition, Via::Form),
        |partition| store(partition, Via::Copy),
        |partition| {
            let newest = Which::Number(partition.head_object(Which::Current).entry.version);
            RemoveObject { cause: cause(Via::Request), ..remove(Rules::S3, newest) }.into()
        },
        |_| {
            RemoveObject { cause: cause(Via::Lifecycle), ..remove(Rules::S3, Which::Current) }
                .into()
        },
        |partition| record_step(&partition.job(JobKind::Notifications), 1, hold_lease(SECOND)),
        |partition| record_step(&partition.job(JobKind::Lifecycle), 1, end_pass(SECOND)),
        |partition| {
            let through = read::events(&partition.memory, &container(), 1).unwrap()[0].id;
            Command::EventsDone { container: container(), through }
        },
    ];
    let mut partition = partition_at(level::EVENTS);
    let commands = steps.into_iter().map(|build| {
        let command = build(&partition);
        partition.run(command.clone()).unwrap();
        command
    });
    commands.collect()
}
