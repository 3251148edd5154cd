//! The commands of feature level 11.

use crate::{
    BeginRecovery, Command, SetMembers, SetWorker, read,
    tests::{level, recovery::adoptions_after_moves},
};
use model::{Hash, Node, NodeId, RecoveryPass, TokenKind, VolumeId, Worker, WorkerChange};

pub(super) fn commands() -> Vec<Command> {
    let partition = super::partition_at(level::MEMBERS);
    let expected = read::members(&partition.memory).unwrap();
    let mut members = expected.clone();
    members.join(NodeId(77), "new:1").unwrap();
    let token = |byte, kind| Command::PutToken { hash: Hash([byte; 32]), kind, seconds: 60 };
    let node = Node { id: NodeId(78), address: "restored:1".into() };
    let volumes = [VolumeId(1)].into();
    let change = WorkerChange { period_seconds: Some(Some(3)), ..Default::default() };
    vec![
        Command::SetMembers(Box::new(SetMembers { expected, members })),
        token(1, TokenKind::Machine),
        token(2, TokenKind::Console("a:u".parse().unwrap())),
        Command::UseToken { hash: Hash([2; 32]) },
        Command::SetWorker(SetWorker { worker: Worker::Backup, change }),
        Command::BeginRecovery(BeginRecovery { generation: 5, backup_time: 4, node }),
        Command::Adopt(adoptions_after_moves(&partition, &[(0, 90)])),
        Command::RecordRecovery(RecoveryPass {
            volumes,
            chunks: 1,
            missing: 2,
            unclaimed: 3,
            locked: 4,
            unread_packs: 5,
        }),
        Command::FinishRecovery,
        crate::tests::classes::register_volume("cold", true, 1),
        crate::tests::classes::set_policy_class("cold"),
    ]
}
