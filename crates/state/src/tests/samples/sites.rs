//! The commands of feature levels 13 and 14 for a second site.

use crate::{
    Command, SetBucketSite, SetSite, Share, read,
    tests::{
        harness::{TestPartition, container_id, create_container},
        level,
        objects::container,
        users,
    },
};
use model::{
    AccountName, ContainerId, DocumentKind, IdentityKind, ReplicationMode, Sealed, Versioning,
    sites::{
        AccountMirror, BucketChange, MirrorRole, Remote, Revocation, SharedName,
        restriction::Restriction,
    },
};

/// They must come before the other samples change the user `a:t`.
pub(super) fn commands() -> Vec<Command> {
    let partition = super::partition_at(level::SITES);
    let account: AccountName = "a".parse().unwrap();
    let remote = Remote {
        name: "b".into(),
        url: "https://b".into(),
        region: "r".into(),
        mode: ReplicationMode::Mirror,
        accounts: vec![account.clone()],
        certificates: Some("pem".into()),
        tags: true,
        encrypt: true,
        key_id: "id".into(),
        secret: Sealed(vec![1, 2]),
    };
    let mut mirror = AccountMirror::new(account.clone(), "b".into(), MirrorRole::Source);
    mirror.order = 7;
    let name = SharedName::Identity(IdentityKind::User, "t".into());
    let user = read::shared_item(&partition.memory, &account, &name).unwrap().unwrap();
    let share = Share {
        account: account.clone(),
        order: mirror.order,
        name,
        expected: Some(user.digest),
        commands: Vec::new(),
        source: Some((user.item, user.digest)),
    };
    let site = |change| Command::SetSite(Box::new(change));
    let bucket = |change| {
        let container = container();
        let incarnation = partition.incarnation(&container);
        let command = SetBucketSite { container, incarnation, order: Some(7), change };
        Command::SetBucketSite(Box::new(command))
    };
    vec![
        site(SetSite::PutRemote(remote)),
        site(SetSite::PutMirror(mirror)),
        site(SetSite::Share(Box::new(share))),
        bucket(BucketChange::Fence { rule: None }),
        bucket(BucketChange::Unfence),
        site(SetSite::DeleteMirror(account)),
        site(SetSite::DeleteRemote("b".into())),
    ]
}

pub(super) fn prepare_one_writer(partition: &mut TestPartition) {
    partition.apply_ok(users::create("a:t", model::Role::Writer));
    let mut mirror = AccountMirror::new("a".parse().unwrap(), "b".into(), MirrorRole::Replica);
    mirror.order = 7;
    partition.apply_ok(Command::SetSite(Box::new(SetSite::PutMirror(mirror))));
    partition.apply_ok(create_container("a", "fenced", Versioning::OFF));
    let fence = BucketChange::Fence { rule: None };
    partition.apply_ok(change_bucket(partition, container_id("a", "fenced"), fence));
}

fn change_bucket(
    partition: &TestPartition,
    container: ContainerId,
    change: BucketChange,
) -> Command {
    let incarnation = partition.incarnation(&container);
    Command::SetBucketSite(Box::new(SetBucketSite { container, incarnation, order: None, change }))
}

pub(super) fn commands_of_one_writer() -> Vec<Command> {
    let partition = super::partition_at(level::ONE_WRITER);
    let account: AccountName = "a".parse().unwrap();
    let name = SharedName::Identity(IdentityKind::User, "t".into());
    let user = read::shared_item(&partition.memory, &account, &name).unwrap().unwrap();
    let share = Share {
        account: account.clone(),
        order: 7,
        name,
        expected: Some(user.digest),
        commands: Vec::new(),
        source: Some((user.item, user.digest)),
    };
    let site = |change| Command::SetSite(Box::new(change));
    let revocation = Revocation {
        expected: Default::default(),
        documents: vec![(DocumentKind::Policy, Some(b"policy".to_vec()))],
        properties: vec!["temp-url-key".into()],
        shared: [[1; 32]].into(),
    };
    vec![
        site(SetSite::ShareRestricted(Box::new(share), vec![Restriction::Suspended])),
        site(SetSite::FollowSuspension { account, order: 7, is_suspended: true }),
        change_bucket(&partition, container(), BucketChange::AddLostHistory(vec![1..2, 5..9])),
        change_bucket(
            &partition,
            container_id("a", "fenced"),
            BucketChange::Revoke(Box::new(revocation)),
        ),
    ]
}
