//! Tests of the problem rules, on synthetic cluster maps and reports.

mod disks;
mod early;
mod goals;
mod health;
mod hosts;
mod links;
mod outage;
mod report;
mod sets;
mod space;
mod speed;
mod working_nodes;

use super::*;
use Kind::*;
use model::{
    Administrative, ClusterId, ClusterMap, Liveness, Method, Node, NodeId, Partition, PartitionId,
    PartitionTable, Policy, SmallObjects, Volume, VolumeId,
};

const NODES: u64 = 3;
const PARTITIONS: u32 = 2;

fn volume(id: u32) -> Volume {
    Volume {
        id: VolumeId(id),
        identity: format!("{id:032x}"),
        address: format!("10.0.0.{id}:7000"),
        location: format!("host{id}.a").parse().unwrap(),
        capacity: 1 << 40,
        free: 1 << 39,
        score: 50,
        liveness: Liveness::Up,
        administrative: Administrative::In,
        trouble: None,
        standing: Default::default(),
        vitals: Default::default(),
    }
}

/// A cluster of six volumes, with EC42 as its default policy.
fn map() -> ClusterMap {
    let nodes = (1..=NODES).map(|id| Node { id: NodeId(id), address: format!("10.0.1.{id}:6000") });
    let members: Vec<_> = (1..=NODES).map(NodeId).collect();
    let partition = |id| Partition { id: PartitionId(id), members: members.clone() };
    ClusterMap {
        classes: Default::default(),
        epoch: 9,
        cluster: ClusterId([1; 16]),
        nodes: nodes.collect(),
        volumes: (1..=6).map(volume).collect(),
        policies: vec![
            Policy::new("EC42", Method::Erasure { data: 4, parity: 2 }).unwrap(),
            Policy::new("WIDE", Method::Erasure { data: 5, parity: 2 }).unwrap(),
        ],
        default_policy: "EC42".parse().unwrap(),
        partitions: (1..=PARTITIONS).map(partition).collect(),
        slots: PartitionTable::even(PARTITIONS),
    }
}

/// Three nodes, of which the first leads every partition.
fn nodes() -> Vec<NodeStatus> {
    let replica = |node, partition| ReplicaStatus {
        partition: PartitionId(partition),
        state: if node == 1 { "leader" } else { "follower" }.to_owned(),
        leader: Some(NodeId(1)),
        term: 4,
        last_log: 100,
        applied: 100,
        snapshot: 0,
        deletions_queued: 0,
        repairs_queued: 0,
        repairs: (node == 1).then(RepairStatus::default),
        searches: Vec::new(),
        level: 1,
        policies: Vec::new(),
        waiting: None,
        stalled: false,
    };
    let node = |node| NodeStatus {
        recovering: false,
        id: NodeId(node),
        version: "1".to_owned(),
        replicas: (0..=PARTITIONS).map(|partition| replica(node, partition)).collect(),
        unheard: Vec::new(),
        disk: Some(DiskStatus {
            free: 1 << 34,
            reserve: 1 << 30,
            low: false,
            hangs: false,
            frees_space: false,
        }),
        left_out: Vec::new(),
        highest_level: 1,
        trouble: None,
        ..Default::default()
    };
    (1..=NODES).map(node).collect()
}

fn search(volume: u32, done: bool, left: u64) -> SearchStatus {
    let permille = if done { 1000 } else { 300 };
    let volume = VolumeId(volume);
    SearchStatus { volume, done, permille, versions: 10, chunks: 8, left, more: false }
}

fn reports(nodes: &[NodeStatus]) -> Vec<StatusResponse<'_>> {
    nodes.iter().map(|status| StatusResponse { node: status.id, status: Ok(status) }).collect()
}

fn report_of(survey: &Survey) -> Report {
    Report::with_findings(survey, Vec::new())
}

fn kinds(map: &ClusterMap, nodes: &[NodeStatus]) -> Vec<Kind> {
    problems(map, &reports(nodes)).into_iter().map(|problem| problem.kind()).collect()
}

#[test]
fn healthy_cluster_has_no_problems_from_any_node() {
    assert_eq!(kinds(&map(), &nodes()), []);
    for node in nodes() {
        assert_eq!(
            kinds(&map(), &[node]),
            [],
            "a single node's report shows that other nodes lead"
        );
    }
}

#[test]
fn packing_is_stalled_after_ten_minutes() {
    let mut nodes = nodes();
    let waiting = |oldest_seconds, trouble: Option<&str>| {
        let trouble = trouble.map(str::to_owned);
        Some(WaitingStatus { contents: 2, bytes: 100, oldest_seconds, trouble })
    };
    nodes[0].replicas[1].waiting = waiting(599, None);
    nodes[1].replicas[1].waiting = waiting(900, None);
    assert_eq!(kinds(&map(), &nodes), [], "a follower may lag");
    nodes[0].replicas[2].waiting = waiting(600, Some("volume 3 is full"));
    let reported = problems(&map(), &reports(&nodes));
    assert_eq!((reported.len(), reported[0].kind()), (1, PackingStalled));
    for part in ["4 small objects", "10 minutes", "volume 3 is full"] {
        assert!(reported[0].text().contains(part), "{reported:?}");
    }
}

#[test]
fn a_volume_that_is_out_is_a_problem_until_every_partition_has_rebuilt_its_chunks() {
    let (mut map, mut nodes) = (map(), nodes());
    map.volumes.push(volume(7));
    map.volumes[1].administrative = Administrative::Out;
    let mut check = |first: Option<SearchStatus>, second: Option<SearchStatus>, text: &str| {
        nodes[0].replicas[1].searches = first.into_iter().collect();
        nodes[0].replicas[2].searches = second.into_iter().collect();
        let reported = problems(&map, &reports(&nodes));
        if text.is_empty() {
            assert_eq!(reported, []);
        } else {
            assert_eq!((reported.len(), reported[0].kind()), (1, VolumeNotEmpty), "{reported:?}");
            assert!(reported[0].text().contains(text), "{reported:?}");
            assert!(reported[0].text().contains("volume 2 (host2.a)"), "{reported:?}");
        }
    };
    check(None, None, "2 of 2 partitions are searching");
    check(Some(search(2, true, 0)), None, "1 of 2 partitions are searching");
    check(Some(search(2, true, 0)), Some(search(2, false, 0)), "1 of 2 partitions are searching");
    check(Some(search(2, true, 3)), Some(search(2, true, 4)), "7 chunks");
    let long_queue = SearchStatus { more: true, ..search(2, true, 0) };
    check(Some(search(2, true, 0)), Some(long_queue), "more than 0 chunks");
    // A search for another volume does not count.
    check(Some(search(3, true, 0)), Some(search(2, true, 0)), "1 of 2");
    check(Some(search(2, true, 0)), Some(search(2, true, 0)), "");
}

#[test]
fn every_node_needs_a_heartbeat_from_each_volume() {
    let (mut map, mut nodes) = (map(), nodes());
    nodes[2].unheard = vec![VolumeId(4)];
    assert_eq!(kinds(&map, &nodes), [VolumeUnheard]);
    map.volumes[3].liveness = Liveness::Down;
    assert_eq!(kinds(&map, &nodes), [VolumeDown], "a volume that is down is reported only once");
}

#[test]
fn a_default_policy_that_cannot_be_written_is_a_problem() {
    let mut map = map();
    map.volumes[0].liveness = Liveness::Down;
    assert_eq!(kinds(&map, &nodes()), [VolumeDown], "five volumes are a quorum");
    map.volumes[1].score = 0;
    assert_eq!(kinds(&map, &nodes()), [VolumeDown, VolumeFull, StoreFull]);
    map.volumes[1].liveness = Liveness::Down;
    assert_eq!(kinds(&map, &nodes()), [VolumeDown, VolumeDown, PolicyUnwritable]);
    map.volumes.truncate(1);
    map.volumes[0].liveness = Liveness::Up;
    let reported = problems(&map, &reports(&nodes()));
    assert_eq!(reported.len(), 1, "{reported:?}");
    assert!(reported[0].text().contains("needs 6 volumes, and has 1"), "{reported:?}");
    map.volumes.clear();
    assert_eq!(kinds(&map, &nodes()), [NoVolumes]);
}

#[test]
fn down_and_unserved_volumes_are_reported_with_the_reason() {
    let (mut map, mut nodes) = (map(), nodes());
    map.volumes[2].liveness = Liveness::Down;
    map.volumes[2].trouble = Some("its disk hangs".to_owned());
    // Every node reports the same unserved volume.
    nodes.iter_mut().for_each(|node| node.left_out = vec!["another cluster's".to_owned()]);
    let reported = problems(&map, &reports(&nodes));
    let reported: Vec<_> = reported.iter().map(|p| (p.kind(), p.text())).collect();
    let down = "volume 3 (host3.a) is down: its disk hangs";
    assert_eq!(reported, [(VolumeDown, down.into()), (VolumeLeftOut, "another cluster's".into())]);
}

#[test]
fn small_objects_may_have_another_policy_that_cannot_be_written() {
    let mut map = map();
    let policy = map.policies[1].name.clone();
    map.policies[0].small = Some(SmallObjects { bytes: 1000, policy });
    assert_eq!(kinds(&map, &nodes()), [PolicyUnwritable]);
}

#[test]
fn unwritable_policy_is_a_problem_once_a_container_uses_it() {
    let (mut map, mut nodes) = (map(), nodes());
    map.policies.push(Policy::new("WIDER", Method::Erasure { data: 8, parity: 4 }).unwrap());
    assert_eq!(kinds(&map, &nodes), [], "unused policies are ignored");
    let name = |name: &str| vec![name.parse().unwrap()];
    // Two partitions report the same policy, which is one problem. A follower's report is ignored.
    nodes[0].replicas[1].policies = name("WIDE");
    nodes[0].replicas[2].policies = name("WIDE");
    nodes[1].replicas[2].policies = name("WIDER");
    let reported = problems(&map, &reports(&nodes));
    assert_eq!((reported.len(), reported[0].kind()), (1, PolicyUnwritable), "{reported:?}");
    assert!(
        reported[0].text().contains("WIDE cannot be written: it needs 7 volumes"),
        "{reported:?}"
    );
    assert!(reported[0].text().contains("--policy POLICY`"), "{reported:?}");

    let bucket = |policy: &str, bucket: &str| crate::PolicyUse {
        policy: policy.parse().unwrap(),
        account: "acme".parse().unwrap(),
        bucket: bucket.parse().unwrap(),
    };
    let uses = [bucket("WIDE", "my films"), bucket("WIDE", "scans"), bucket("EC42", "fine")];
    nodes[0].policy_uses = uses.into();
    let named = problems(&map, &reports(&nodes))[0].text();
    assert!(named.starts_with("uploads to buckets acme/my films, acme/scans fail"), "{named}");
    assert!(named.ends_with("bucket set 'my films' -a acme --policy POLICY`"), "{named}");
    nodes[0].replicas[2].policies = name("EC42");
    nodes[0].replicas[1].policies = name("GONE");
    assert_eq!(kinds(&map, &nodes), []);
}

#[test]
fn a_full_store_gets_no_advice_while_it_frees_space() {
    let (mut map, mut nodes) = (map(), nodes());
    map.volumes.iter_mut().for_each(|volume| volume.score = 0);
    let advises = |nodes: &[NodeStatus]| {
        problems(&map, &reports(nodes))
            .iter()
            .any(|problem| problem.text().contains("delete objects"))
    };
    assert!(advises(&nodes));
    nodes[1].disk.as_mut().unwrap().frees_space = true;
    assert!(!advises(&nodes));
    assert!(kinds(&map, &nodes).ends_with(&[StoreFull, FreeingSpace]));
}

#[test]
fn write_problems_need_only_the_map() {
    let mut map = map();
    let kinds = |map: &ClusterMap| -> Vec<Kind> {
        write_problems(map).into_iter().map(|problem| problem.kind()).collect()
    };
    assert_eq!(kinds(&map), []);
    map.volumes.iter_mut().for_each(|volume| volume.score = 0);
    assert_eq!(kinds(&map), [StoreFull]);
    map.volumes.iter_mut().for_each(|volume| volume.liveness = Liveness::Down);
    assert_eq!(kinds(&map), [PolicyUnwritable]);
}

#[test]
fn metadata_nodes_that_are_silent_not_ready_or_have_a_bad_disk_are_problems() {
    let mut nodes = nodes();
    nodes[2].trouble = Some("its clock is off".to_owned());
    let reported = problems(&map(), &reports(&nodes));
    assert_eq!((reported.len(), reported[0].kind()), (1, NodeNotReady), "{reported:?}");
    assert_eq!(
        reported[0].text(),
        "metadata node 3 (10.0.1.3:6000) is not ready: its clock is off"
    );
    nodes[2].trouble = None;

    nodes[1].disk = Some(DiskStatus {
        free: 1 << 20,
        reserve: 1 << 30,
        low: true,
        hangs: false,
        frees_space: false,
    });
    assert_eq!(kinds(&map(), &nodes), [NodeDiskLow]);
    let all_low: Vec<_> =
        nodes.iter().map(|node| NodeStatus { disk: nodes[1].disk, ..node.clone() }).collect();
    assert_eq!(kinds(&map(), &all_low), [NodeDiskLow, NodeDiskLow, NodeDiskLow, StoreFull]);
    nodes[1].disk = Some(DiskStatus {
        free: 1 << 34,
        reserve: 1 << 30,
        low: false,
        hangs: true,
        frees_space: false,
    });
    let reported = problems(&map(), &reports(&nodes));
    assert_eq!((reported.len(), reported[0].kind()), (1, NodeDiskHangs), "{reported:?}");
    assert!(reported[0].text().contains("node 2 (10.0.1.2:6000) hangs"), "{reported:?}");

    nodes[1].disk = None;
    let mut reports = reports(&nodes);
    reports[0].status = Err("metadata node 1 hangs".to_owned());
    let reported: Vec<_> = problems(&map(), &reports).into_iter().map(|p| p.kind()).collect();
    assert_eq!(reported, [NodeSilent, NoLeader, NoLeader, NoLeader], "node 1 led all partitions");
}

#[test]
fn metachunks_that_lack_chunks_are_problems() {
    let mut nodes = nodes();
    nodes[0].replicas[1].repairs_queued = 5;
    let repairs = RepairStatus { without_target: 1, unreadable: 2, ..Default::default() };
    nodes[0].replicas[1].repairs = Some(repairs);
    // A deposed leader with an earlier term is ignored.
    nodes[1].replicas[1].state = "leader".to_owned();
    nodes[1].replicas[1].term = 3;
    nodes[1].replicas[1].repairs_queued = 70;
    let reported = problems(&map(), &reports(&nodes));
    let kinds: Vec<_> = reported.iter().map(|p| p.kind()).collect();
    assert_eq!(kinds, [RepairsWaiting, RepairsWithoutVolume, ObjectsLost]);
    assert!(reported[0].text().contains("of 5 metachunks"), "{reported:?}");
    assert!(reported[2].text().contains("`cairn cluster lost`"), "{reported:?}");
}
