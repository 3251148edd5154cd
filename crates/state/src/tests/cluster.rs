//! Commands of the directory: the cluster, its policies and its volumes.

use super::harness::TestPartition;
use crate::{Command, CommandResponse, InitCluster, RegisterVolume, read};
use model::{
    Administrative, ClusterId, ClusterMap, ErrorKind, Liveness, Method, Node, NodeId, PartitionId,
    Policy, PolicyName, SmallObjects, Subject, VolumeId,
};

fn init(nodes: u64) -> InitCluster {
    InitCluster {
        cluster: ClusterId([1; 16]),
        nodes: (1..=nodes).map(|n| Node { id: NodeId(n), address: format!("h{n}:1") }).collect(),
        partitions: 4,
        policies: Policy::built_in(),
        default_policy: "EC63".parse().unwrap(),
    }
}

fn register(identity: &str, address: &str) -> RegisterVolume {
    RegisterVolume {
        identity: identity.into(),
        address: address.into(),
        location: "r1.h1.d1".parse().unwrap(),
        capacity: 100,
        free: 90,
        take_over: false,
    }
}

fn new_partition() -> TestPartition {
    let mut partition = TestPartition::new();
    partition.apply_ok(Command::InitCluster(init(3)));
    partition
}

fn map(partition: &TestPartition) -> ClusterMap {
    read::cluster_map(&partition.memory).unwrap().unwrap()
}

#[test]
fn a_cluster_is_initialized_once() {
    let mut partition = TestPartition::new();
    assert_eq!(read::cluster_map(&partition.memory).unwrap(), None);
    let early = Command::RegisterVolume(register("i", "h:1"));
    assert_eq!(partition.expect_error_kind(early), ErrorKind::Unavailable);
    let create = Command::InitCluster(init(3));
    assert_eq!(partition.apply_ok(create.clone()), CommandResponse::Created { created: true });
    let initial_map = map(&partition);
    assert_eq!(partition.apply_ok(create), CommandResponse::Created { created: false });
    let other = InitCluster { cluster: ClusterId([2; 16]), ..init(3) };
    assert_eq!(partition.expect_error_kind(Command::InitCluster(other)), ErrorKind::Conflict);
    assert_eq!(map(&partition), initial_map);
    assert_eq!((initial_map.epoch, initial_map.cluster), (1, ClusterId([1; 16])));
    assert_eq!(initial_map.nodes, init(3).nodes);
    assert_eq!(initial_map.policies.len(), init(3).policies.len());
    assert!(initial_map.policies.windows(2).all(|w| w[0].name < w[1].name));
    assert_eq!(initial_map.slots, model::PartitionTable::even(4));
    let ids: Vec<_> = initial_map.partitions.iter().map(|p| p.id).collect();
    assert_eq!(ids, [1, 2, 3, 4].map(PartitionId));
    assert!(initial_map.partitions.iter().all(|p| p.members.len() == 3));
}

#[test]
fn invalid_clusters_are_rejected() {
    type Edit = fn(&mut InitCluster);
    let cases: &[(&str, Edit)] = &[
        ("no nodes", |c| c.nodes.clear()),
        ("a node twice", |c| c.nodes[0].id = NodeId(2)),
        ("no address", |c| c.nodes[0].address.clear()),
        ("no partitions", |c| c.partitions = 0),
        ("too many partitions", |c| c.partitions = 5000),
        ("an unknown default", |c| c.default_policy = "NONE".parse().unwrap()),
        ("a policy with oversized chunks", |c| c.policies[0].chunk_blocks = 5000),
        ("an unknown policy for small objects", |c| {
            let policy: PolicyName = "NONE".parse().unwrap();
            c.policies[0].small = Some(SmallObjects { bytes: 1, policy });
        }),
    ];
    for (case, edit) in cases {
        let mut command = init(3);
        edit(&mut command);
        let kind = TestPartition::new().expect_error_kind(Command::InitCluster(command));
        assert_eq!(kind, ErrorKind::Invalid, "{case}");
    }
}

#[test]
fn a_large_cluster_assigns_three_replicas_round_robin() {
    let mut partition = TestPartition::new();
    partition.apply_ok(Command::InitCluster(init(7)));
    let partitions = map(&partition).partitions;
    assert_eq!(partitions[0].members, [2, 3, 4].map(NodeId));
    assert_eq!(partitions[3].members, [5, 6, 7].map(NodeId));
}

#[test]
fn a_volume_keeps_its_number() {
    let mut partition = new_partition();
    let apply_registration = |partition: &mut TestPartition, command| match partition
        .apply_ok(Command::RegisterVolume(command))
    {
        CommandResponse::Volume { id } => id.0,
        other => panic!("{other:?}"),
    };
    assert_eq!(apply_registration(&mut partition, register("i1", "h1:1")), 1);
    assert_eq!(apply_registration(&mut partition, register("i2", "h2:1")), 2);
    let epoch = map(&partition).epoch;
    assert_eq!(epoch, 3);
    // Registering the volume again at the same address changes nothing.
    assert_eq!(apply_registration(&mut partition, register("i1", "h1:1")), 1);
    assert_eq!(map(&partition).epoch, epoch);
    // A registration from another address is rejected while the volume is up: it may come from a copy of the disk.
    let moved = register("i1", "h3:1");
    let error = partition.expect_error(Command::RegisterVolume(moved.clone()));
    assert_eq!((error.kind, error.subject), (ErrorKind::Conflict, Subject::Volume));
    assert_eq!(
        apply_registration(&mut partition, RegisterVolume { take_over: true, ..moved.clone() }),
        1
    );
    assert_eq!(map(&partition).volumes[0].address, "h3:1");
    let down = Command::SetLiveness { volume: VolumeId(2), liveness: Liveness::Down };
    partition.apply_ok(down.clone());
    partition.apply_ok(down);
    assert_eq!(map(&partition).epoch, epoch + 2);
    let moved = RegisterVolume {
        location: "r9.h9.d9".parse().unwrap(),
        capacity: 5,
        free: 4,
        ..register("i2", "h9:1")
    };
    assert_eq!(apply_registration(&mut partition, moved), 2);
    let map = map(&partition);
    let volume = &map.volumes[1];
    assert_eq!((volume.liveness, volume.address.as_str()), (Liveness::Up, "h9:1"));
    assert_eq!((volume.capacity, volume.free, volume.score), (5, 4, 100));
    assert_eq!(volume.location.as_str(), "r9.h9.d9");
    let key = crate::kv::admin::volume::identity_key("i2");
    let number: Option<crate::kv::admin::volume::VolumeNumber> =
        crate::kv::get(&partition.memory, key.as_bytes()).unwrap();
    assert_eq!(number.unwrap().0, VolumeId(2));
    for bad in [register("", "h:1"), register("i3", "")] {
        assert_eq!(partition.expect_error_kind(Command::RegisterVolume(bad)), ErrorKind::Invalid);
    }
    assert_eq!(apply_registration(&mut partition, register("i3", "h1:1")), 3);
}

#[test]
fn every_change_of_the_map_increments_the_epoch() {
    let mut partition = new_partition();
    partition.apply_ok(Command::RegisterVolume(register("i1", "h1:1")));
    let mut epoch = map(&partition).epoch;
    let wide = Policy::new("WIDE", Method::Erasure { data: 20, parity: 4 }).unwrap();
    let changes = [
        Command::SetAdministrative {
            volume: VolumeId(1),
            administrative: Administrative::Draining,
        },
        Command::SetPolicy { policy: wide.clone(), make_default: false },
        Command::SetPolicy { policy: wide.clone(), make_default: true },
        Command::UpdateNode { id: NodeId(2), address: "elsewhere:1".into() },
    ];
    for change in changes {
        partition.apply_ok(change.clone());
        epoch += 1;
        assert_eq!(map(&partition).epoch, epoch, "{change:?}");
        partition.apply_ok(change);
        assert_eq!(map(&partition).epoch, epoch);
    }
    let map = map(&partition);
    assert_eq!(map.volumes[0].administrative, Administrative::Draining);
    assert_eq!(map.default_policy, wide.name);
    assert_eq!(map.policy(&wide.name).unwrap(), &wide);
    assert_eq!(map.node(NodeId(2)).unwrap().address, "elsewhere:1");

    let small = |name: &str| SmallObjects { bytes: 9, policy: name.parse().unwrap() };
    let to_itself = Policy { small: Some(small("WIDE")), ..wide.clone() };
    let to_unknown = Policy { small: Some(small("NONE")), ..wide.clone() };
    let no_blocks = Policy { chunk_blocks: 0, ..wide.clone() };
    for policy in [to_itself, to_unknown, no_blocks] {
        let set = Command::SetPolicy { policy, make_default: false };
        assert_eq!(partition.expect_error_kind(set), ErrorKind::Invalid);
    }
    let set = Policy { small: Some(small("SINGLE")), ..wide };
    partition.apply_ok(Command::SetPolicy { policy: set, make_default: false });
    let down = Command::SetLiveness { volume: VolumeId(5), liveness: Liveness::Down };
    assert_eq!(partition.expect_error_kind(down), ErrorKind::NotFound);
    let node = Command::UpdateNode { id: NodeId(9), address: "h:1".into() };
    assert_eq!(partition.expect_error_kind(node), ErrorKind::NotFound);
}

#[test]
fn a_pass_of_reencode_is_rejected_like_in_the_previous_release_until_the_upgrade() {
    let change = model::WorkerChange { run: true, ..Default::default() };
    let run = Command::SetWorker(crate::SetWorker { worker: model::Worker::Reencode, change });
    let mut older = super::samples::partition_at(super::level::FLOOR);
    assert_eq!(older.expect_error_kind(run.clone()), model::ErrorKind::Invalid);
    super::samples::partition_at(super::level::COMPRESSION).apply_ok(run);
}
