//! The usage of accounts, and the quotas in properties.

use super::{
    harness::{TestPartition, container_id, create_container, delete, properties},
    level,
    objects::{container, make_current, set_versioning},
    uploads,
};
use crate::{Command, MarkQuotas, UpdateContainer, WithinQuota, read};
use model::{ErrorKind, PartitionId, Quota, Subject, Usage, Versioning};

impl TestPartition {
    fn usage(&self) -> (u64, u64) {
        let usage = read::account_usage(&self.memory, &"a".parse().unwrap()).unwrap();
        (usage.bytes, usage.objects)
    }

    fn set_quotas(&mut self, versioning: Versioning, quotas: &[(&str, &str)]) {
        let mut update: UpdateContainer = set_versioning(versioning);
        update.properties.set = properties(quotas);
        self.apply_ok(update);
    }

    fn build_write(&self, object: &str, size: u64) -> Command {
        Command::Commit(Box::new(self.build_commit(&container(), object, size)))
    }

    #[track_caller]
    fn assert_exceeds_quota(&mut self, command: impl Into<Command>, subject: Subject) {
        let error = self.expect_error(command);
        let has_figures = matches!(error.cause, Some(model::ErrorCause::QuotaExceeded(Some(_))));
        assert!(has_figures && error.subject == subject, "{error:?}");
    }
}

#[test]
fn a_byte_quota_applies_from_level_12_and_lets_a_container_shrink() {
    let (mut partition, c) = TestPartition::with_container_at(level::FIRST, Versioning::Suspended);
    partition.apply_ok(Command::RaiseFeatureLevel { level: level::MEMBERS });
    partition.set_quotas(Versioning::Suspended, &[("quota-bytes", "10")]);
    partition.put(&c, "large", 30);
    assert_eq!(partition.usage(), (0, 0));
    partition.upgrade();
    partition.upgrade();
    assert_eq!(partition.usage(), (30, 1));

    partition.assert_exceeds_quota(partition.build_write("other", 1), Subject::Container);
    partition.put(&c, "large", 20);
    partition.put(&c, "large", 8);
    partition.put(&c, "large", 8);
    let upload = partition.begin_upload(uploads::create());
    partition.assert_exceeds_quota(
        partition.build_part_for(uploads::create(), upload, 1, 3),
        Subject::Container,
    );
    partition.apply_ok(partition.build_part_for(uploads::create(), upload, 1, 2));
    partition.assert_exceeds_quota(partition.build_write("other", 1), Subject::Container);
    assert_eq!(partition.usage(), (10, 1));
    partition.apply_ok(delete(&c, "large", None));
    partition.apply_ok(Command::DeleteContainer { container: c });
    assert_eq!(partition.usage(), (0, 0));
}

#[test]
fn an_object_quota_rejects_new_names_but_no_deletion() {
    let (mut partition, c) = (TestPartition::at_highest_level(Versioning::Unlimited), container());
    partition.set_quotas(Versioning::Unlimited, &[("quota-count", "1")]);
    partition.put(&c, "o", 1);
    let version = partition.put(&c, "o", 1);
    partition.assert_exceeds_quota(partition.build_write("other", 0), Subject::Container);
    partition.apply_ok(delete(&c, "o", None));
    partition.put(&c, "other", 1);
    partition.assert_exceeds_quota(make_current(version, None), Subject::Container);
    let upload = partition.begin_upload(uploads::create());
    let part = partition.build_part_for(uploads::create(), upload, 1, 2);
    partition.apply_ok(part.clone());
    partition
        .assert_exceeds_quota(uploads::complete(upload, &[(1, part.blob)]), Subject::Container);
    let (marker, _) = partition.versions(&c, "o")[0];
    partition.apply_ok(delete(&c, "o", Some(marker)));
    assert_eq!(partition.usage(), (5, 2));
}

#[test]
fn the_quota_of_an_account_counts_its_containers_snapshots_and_other_partitions() {
    let with_account_quota = |command| {
        let (quota, elsewhere) =
            (Quota(Usage { bytes: 100, objects: 3 }), Usage { bytes: 60, objects: 1 });
        Command::WithinQuota(Box::new(WithinQuota { quota, elsewhere, command }))
    };
    let mut partition = TestPartition::at_highest_level(Versioning::Suspended);
    for (account, size) in [("a", 20), ("b", 500)] {
        partition.apply_ok(create_container(account, "d", Versioning::Suspended));
        partition.put(&container_id(account, "d"), "o", size);
    }
    partition.apply_ok(uploads::create_snapshot());
    let upload = partition.begin_upload(uploads::create_in_snapshot());
    let part = |partition: &TestPartition, size| {
        with_account_quota(
            partition.build_part_for(uploads::create_in_snapshot(), upload, 1, size).into(),
        )
    };
    partition.assert_exceeds_quota(part(&partition, 21), Subject::Account);
    partition.apply_ok(part(&partition, 10));
    partition
        .assert_exceeds_quota(with_account_quota(partition.build_write("o", 11)), Subject::Account);
    partition.apply_ok(with_account_quota(partition.build_write("o", 10)));
    partition.apply_ok(with_account_quota(partition.build_write("o", 10)));
    assert_eq!(
        partition.expect_error_kind(with_account_quota(partition.build_write("new", 0))),
        ErrorKind::Exhausted
    );
    assert_eq!(partition.usage(), (40, 2));
}

/// Marks the account `a` of partition 2.
pub(super) fn mark(index: u64, has_quota: bool, completes: bool) -> Command {
    let accounts = [("a".parse().unwrap(), has_quota)].into();
    Command::MarkQuotas(MarkQuotas { partition: PartitionId(2), index, accounts, completes })
}

#[test]
fn a_late_mark_does_not_hide_a_quota() {
    let mut directory = TestPartition::at_highest_level(Versioning::Suspended);
    let account = "a".parse().unwrap();
    for (index, has_quota, expected) in [
        (5, true, true),
        (4, false, true),
        (5, false, true),
        (6, false, false),
        (5, true, false),
        (6, true, true),
    ] {
        directory.apply_ok(mark(index, has_quota, false));
        assert_eq!(read::has_quota_mark(&directory.memory, &account).unwrap(), expected, "{index}");
    }
}

#[test]
fn the_marks_of_a_partition_are_complete_until_a_restore() {
    let mut directory = TestPartition::at_highest_level(Versioning::Suspended);
    let are_marked = |directory: &TestPartition, partition| {
        read::are_quotas_marked(&directory.memory, PartitionId(partition)).unwrap()
    };
    directory.apply_ok(mark(5, true, false));
    assert!(!are_marked(&directory, 2));
    directory.apply_ok(mark(5, true, true));
    assert!(are_marked(&directory, 2) && !are_marked(&directory, 1));
    directory.apply_ok(super::users::init_cluster());
    let node = model::Node { id: model::NodeId(9), address: "restored:1".into() };
    let restore = crate::BeginRecovery { generation: 5, backup_time: 4, node };
    directory.apply_ok(Command::BeginRecovery(restore));
    assert!(!are_marked(&directory, 2));
    directory.apply_ok(mark(6, true, true));
    assert!(are_marked(&directory, 2));
}
