use super::*;
use model::{
    ClusterId, Node, NodeId, PartitionTable,
    report::{DiskStatus, LinkStatus, ProbeFault, ReplicaStatus},
};

/// Nodes 1 to 3 hold the directory and partition 1, and nodes 4 to 6 hold partition 2.
fn two_sets() -> ClusterMap {
    let partition =
        |id, nodes: [u64; 3]| Partition { id: PartitionId(id), members: nodes.map(NodeId).into() };
    ClusterMap {
        classes: Default::default(),
        epoch: 1,
        cluster: ClusterId([1; 16]),
        nodes: (1..=6).map(|id| Node { id: NodeId(id), address: format!("node{id}") }).collect(),
        volumes: Vec::new(),
        policies: Vec::new(),
        default_policy: "EC42".parse().unwrap(),
        partitions: vec![partition(1, [1, 2, 3]), partition(2, [4, 5, 6])],
        slots: PartitionTable::even(2),
    }
}

/// The statuses of the first nodes. Nodes 1 and 4 lead.
fn statuses(count: u64) -> Vec<NodeStatus> {
    let leader = |partition| ReplicaStatus {
        partition: PartitionId(partition),
        state: "leader".to_owned(),
        ..Default::default()
    };
    let status = |id| {
        let replicas = match id {
            1 => vec![leader(0), leader(1)],
            4 => vec![leader(2)],
            _ => Vec::new(),
        };
        NodeStatus { id: NodeId(id), replicas, ..Default::default() }
    };
    (1..=count).map(status).collect()
}

#[test]
fn each_partition_needs_a_working_leader_and_a_majority() {
    let map = two_sets();
    assert_eq!(availability(&map, &statuses(3)), Availability::Down, "a set is off");
    assert_eq!(availability(&map, &statuses(4)), Availability::Down, "its leader is alone");
    let mut nodes = statuses(5);
    assert_eq!(availability(&map, &nodes), Availability::Full);
    nodes[4].disk = Some(DiskStatus { hangs: true, ..Default::default() });
    assert_eq!(availability(&map, &nodes), Availability::ReadOnly);
    nodes[4].disk = None;
    nodes[3].disk = Some(DiskStatus { low: true, ..Default::default() });
    assert_eq!(availability(&map, &nodes), Availability::ReadOnly);
    nodes[3].replicas[0].stalled = true;
    assert_eq!(availability(&map, &nodes), Availability::Down);
}

#[test]
fn a_shared_fault_is_no_gateways_own() {
    for (fault, responding) in [(GatewayFault::Stalled, 6), (GatewayFault::CutOff, 3)] {
        let is_own = |nodes: &[NodeStatus]| is_own_fault(&two_sets(), nodes, "a", fault);
        let gateway = |name: &str| GatewayStatus { gateway: name.to_owned(), ..Default::default() };
        let mut nodes = statuses(responding);
        nodes[0].probed_links = Some(Default::default());
        nodes[0].gateways.push(gateway("a"));
        assert!(!is_own(&nodes), "the only gateway stays");
        nodes[0].gateways.push(gateway("b"));
        assert_eq!(is_own(&nodes), fault == GatewayFault::CutOff, "the other gateway is idle");
        nodes[0].gateways[1].serving = true;
        assert!(is_own(&nodes));
        nodes[1].gateways.push(GatewayStatus { cut_off: true, ..gateway("b") });
        assert!(!is_own(&nodes), "the other gateway has a fault too");

        nodes.truncate(1);
        let link = |address: &str| LinkStatus {
            address: address.to_owned(),
            fault: ProbeFault::Silent,
            millis: 0,
        };
        nodes[0].probed_links.as_mut().unwrap().links = vec![link("node4"), link("node5")];
        assert!(!is_own(&nodes), "the set is off");
    }
}
