//! Disks of metadata nodes with little free space.

use super::{
    disk::{FreeSpaceControl, NodeDisk, WriteGate},
    harness::{
        NodeCluster, RunningNode, account_count, allow_elections, close_all, create_accounts,
        data_partition, leader, pinned_leader, read_view, take_snapshot, wait_for, within,
    },
};
use crate::{
    Config, Node, Services,
    consensus::partition::RequestError,
    storage::free_space::{Ballast, SpaceMonitor},
    worker::maintenance::snapshot_and_purge,
};
use model::{ErrorKind, VolumeId};
use proto::v1;
use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

const MIB: u64 = 1 << 20;

/// Sets the disk's free bytes, and runs space checks until the node has noticed. No maintenance worker runs in these
/// tests, so only commands trigger a measurement.
async fn set_free(cluster: &NodeCluster, node: &Node, bytes: u64) {
    cluster.free.set(bytes);
    let noticed = async {
        while node.space.last_measurement().is_none_or(|space| space.free != bytes) {
            let _ = node.space.check().await;
            tokio::task::yield_now().await;
        }
    };
    within("the node measures the free space", noticed).await;
}

fn exhausted_message<T: std::fmt::Debug>(reply: Result<T, RequestError>) -> String {
    match reply {
        Err(RequestError::Failed(error)) if error.kind == ErrorKind::Exhausted => error.message,
        other => panic!("expected a rejection for lack of space: {other:?}"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_nearly_full_disk_accepts_only_deletes_and_a_full_one_nothing() {
    let cluster = NodeCluster::new(1);
    let nodes = cluster.start().await;
    let node = leader(&nodes).await;
    let services = Services::new(node.clone());
    let create = |container: &str| {
        services.create_container(
            v1::CreateContainerRequest {
                account: "a".into(),
                container: container.into(),
                request_id: rand::random::<[u8; 16]>().to_vec(),
                ..Default::default()
            },
            None,
        )
    };
    let delete = |container: &str| {
        services.delete_container(v1::DeleteContainerRequest {
            account: "a".into(),
            container: container.into(),
            request_id: rand::random::<[u8; 16]>().to_vec(),
        })
    };
    let prepare = || {
        services.prepare(
            v1::PrepareRequest {
                account: "a".into(),
                container: "second".into(),
                blobs: 1,
                ..Default::default()
            },
            None,
        )
    };
    for container in ["first", "second"] {
        create(container).await.unwrap();
    }
    prepare().await.unwrap();
    assert!(!node.is_full());

    set_free(&cluster, &node, 255 * MIB).await;
    assert!(exhausted_message(create("third").await).contains("accepts only deletes"));
    assert!(exhausted_message(prepare().await).contains("accepts only deletes"));
    delete("first").await.unwrap();

    set_free(&cluster, &node, 31 * MIB).await;
    assert!(exhausted_message(delete("second").await).contains("not even deletes"));
    drop(read_view(&node).await);

    // The shortage persists just above the reserve, because a rejected upload frees its own space.
    set_free(&cluster, &node, 300 * MIB).await;
    assert!(exhausted_message(prepare().await).contains("accepts only deletes"));

    set_free(&cluster, &node, 321 * MIB).await;
    assert!(node.is_full(), "chunks are deleted early for a while after a rejection");
    prepare().await.unwrap();
    create("third").await.unwrap();
    delete("second").await.unwrap();
    drop((services, node));
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn volumes_register_while_the_disk_is_nearly_full() {
    let cluster = NodeCluster::new(1);
    let nodes = cluster.start().await;
    let services = Services::new(leader(&nodes).await);
    set_free(&cluster, &services.node, 255 * MIB).await;
    for (number, address) in [(1, "first:1"), (2, "second:1")] {
        let volume = v1::RegisterVolumeRequest {
            identity: number.to_string().repeat(32),
            address: address.into(),
            location: "host.disk".into(),
            request_id: rand::random::<[u8; 16]>().to_vec(),
            ..Default::default()
        };
        services.register_volume(volume).await.unwrap();
        let map = services.node.registry.logged_map().unwrap();
        assert_eq!(map.volume(VolumeId(number)).unwrap().address, address);
    }
    drop(services);
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn snapshots_continue_while_only_deletes_are_accepted() {
    let cluster = NodeCluster::new(1);
    let nodes = cluster.start().await;
    let node = leader(&nodes).await;
    let partition = data_partition(&node);
    create_accounts(&node, 0..100).await;
    take_snapshot(&node).await;
    create_accounts(&node, 100..200).await;
    cluster.free.set(255 * MIB);
    let upto = partition.metrics().last_applied;
    snapshot_and_purge(&node, &partition).await;
    wait_for("a snapshot", || partition.metrics().snapshot >= upto).await;
    drop((partition, node));
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_with_a_full_disk_yields_once() {
    let cluster = NodeCluster::new(3);
    let nodes = cluster.start().await;
    let full_node = pinned_leader(&nodes).await;
    let admission = &full_node.admission;
    set_free(&cluster, &full_node, 31 * MIB).await;
    full_node.check_log_disk();
    assert!(admission.is_yielding());
    allow_elections(&nodes);
    wait_for("another node leads", || {
        let leads =
            |node: &RunningNode| node.id() != full_node.id() && data_partition(node).is_leader();
        nodes.iter().any(leads)
    })
    .await;
    set_free(&cluster, &full_node, 257 * MIB).await;
    full_node.check_log_disk();
    assert!(!admission.is_yielding(), "the node has free space again");
    drop(full_node);
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_quota_that_is_used_up_frees_the_ballast_for_deletes() {
    let cluster = NodeCluster::new(1);
    let nodes = cluster.start().await;
    let node = leader(&nodes).await;
    let config = Config { keeps_ballast: true, ..node.config.clone() };
    let free = FreeSpaceControl::default();
    free.set(1 << 40);
    cluster.free.set(1 << 40);
    let disk = Arc::new(NodeDisk { free: free.clone(), gate: WriteGate::default() });
    let space =
        SpaceMonitor::new(node.id(), &config, node.wal.clone(), Ballast::open(&config, disk).await);
    let files = || std::fs::read_dir(config.data_dir.join(Ballast::DIR)).map_or(0, Iterator::count);
    let maintain_until = async |is_busy, expected| {
        let maintaining = async {
            space.maintain_ballast(is_busy).await;
            while files() != expected {
                space.maintain_ballast(is_busy).await;
            }
        };
        within("the ballast reaches the expected number of files", maintaining).await;
        space.measure().await.unwrap();
    };
    maintain_until(false, 256).await;
    space.check_growth().await.unwrap();

    free.set_over_quota(true);
    maintain_until(false, 256).await;
    for _ in 0..2 {
        maintain_until(true, 0).await;
        let error = space.check_growth().await.unwrap_err();
        assert!(error.message.contains("quota"), "{error}");
        space.check().await.unwrap();
    }

    free.set_over_quota(false);
    maintain_until(false, 256).await;
    space.check_growth().await.unwrap();
    drop((space, node));
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sparse_ballast_is_replaced_by_bytes_that_cannot_be_compressed() {
    let cluster = NodeCluster::new(1);
    let nodes = cluster.start().await;
    let node = leader(&nodes).await;
    let config = Config { keeps_ballast: true, reserve_bytes: 12 * MIB, ..node.config.clone() };
    let dir = config.data_dir.join(Ballast::DIR);
    std::fs::create_dir(&dir).unwrap();
    std::fs::File::create(dir.join("0")).unwrap().set_len(2 * MIB).unwrap();
    std::fs::File::create(dir.join("255")).unwrap();

    let free = FreeSpaceControl::default();
    free.set(1 << 40);
    let disk = Arc::new(NodeDisk { free, gate: WriteGate::default() });
    let ballast = Ballast::open(&config, disk).await;
    let space = SpaceMonitor::new(node.id(), &config, node.wal.clone(), ballast);
    let maintaining = async {
        while !dir.join("255").exists() {
            space.maintain_ballast(false).await;
        }
    };
    within("the ballast is created again", maintaining).await;
    let bytes = std::fs::read(dir.join("0")).unwrap();
    assert_eq!(bytes.len() as u64, 9 * MIB / 4);
    let blocks = std::collections::BTreeSet::from_iter(bytes.chunks(512));
    assert_eq!(blocks.len(), bytes.len() / 512, "some blocks are equal");
    drop((space, node));
    close_all(nodes).await;
}

/// Lets a node's log wait for space, as it does on a btrfs whose ballast is used up.
async fn let_log_wait_for_space(node: &Node) {
    let config = Config { keeps_ballast: true, ..node.config.clone() };
    let free = FreeSpaceControl::default();
    free.set_fails_writes(true);
    let disk = Arc::new(NodeDisk { free, gate: WriteGate::default() });
    let ballast = Ballast::open(&config, disk).await;
    drop(SpaceMonitor::new(node.id(), &config, node.wal.clone(), ballast));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_that_finds_the_disk_full_is_dropped_and_taken_later() {
    for is_incremental in [false, true] {
        let cluster = NodeCluster { is_incremental, ..NodeCluster::new(1) };
        let nodes = cluster.start().await;
        let node = leader(&nodes).await;
        let_log_wait_for_space(&node).await;
        let partition = data_partition(&node);
        create_accounts(&node, 0..20).await;

        cluster.free.set_fails_writes(true);
        let mut dropped = partition.snapshots().watch_dropped();
        partition.raft().trigger().snapshot().await.unwrap();
        within("the snapshot is dropped", dropped.changed()).await.unwrap();
        let files = std::fs::read_dir(cluster.path(0).join("snapshots/p1")).unwrap().count();
        cluster.free.set_fails_writes(false);
        assert_eq!(files, 0);

        wait_for("the log is written", || !node.wal.waits_for_space()).await;
        node.space.measure().await.unwrap();
        create_accounts(&node, 20..30).await;
        assert_eq!(partition.metrics().snapshot, None);
        take_snapshot(&node).await;
        drop((partition, node));
        close_all(nodes).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_log_that_waits_for_space_refuses_changes_and_recovers() {
    let cluster = NodeCluster::new(1);
    let nodes = cluster.start().await;
    let node = leader(&nodes).await;
    let_log_wait_for_space(&node).await;
    create_accounts(&node, 0..1).await;

    cluster.free.set_fails_writes(true);
    let observe = async {
        wait_for("the log waits", || node.wal.waits_for_space()).await;
        node.space.measure().await.unwrap();
        for _ in 0..40 {
            node.check_log_disk();
        }
        let refusals = [node.space.check().await, node.space.check_growth().await];
        let observed = (refusals, node.status().unwrap(), node.ready());
        drop(read_view(&node).await);
        cluster.free.set_fails_writes(false);
        observed
    };
    let ((), (refusals, status, ready)) = tokio::join!(create_accounts(&node, 1..2), observe);
    for refusal in refusals {
        let error = refusal.unwrap_err();
        assert_eq!(error.kind, ErrorKind::Exhausted);
        assert!(error.message.contains("until other files are removed"), "{error}");
    }
    assert!(status.trouble.unwrap().contains("waits for space"));
    assert!(status.disk.is_some_and(|disk| disk.low && !disk.hangs));
    assert_eq!(ready, Ok(()));

    node.space.measure().await.unwrap();
    create_accounts(&node, 2..3).await;
    assert_eq!((account_count(&node), node.status().unwrap().trouble), (3, None));
    drop(node);
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sync_gets_the_space_of_the_ballast_or_is_put_off() {
    let cluster = NodeCluster::new(1);
    let nodes = cluster.start().await;
    let node = leader(&nodes).await;
    let config = Config { keeps_ballast: true, ..node.config.clone() };
    let first_file = config.data_dir.join(Ballast::DIR).join("0");
    std::fs::create_dir(config.data_dir.join(Ballast::DIR)).unwrap();
    let free = FreeSpaceControl::default();
    free.set(1 << 40);
    let disk = Arc::new(NodeDisk { free: free.clone(), gate: WriteGate::default() });
    let ballast = Ballast::open(&config, disk).await.unwrap();
    for (free_bytes, is_over_quota, fits) in
        [(1 << 40, false, true), (2 * MIB, false, false), (1 << 40, true, false)]
    {
        std::fs::write(&first_file, "ballast").unwrap();
        free.set(free_bytes);
        free.set_over_quota(is_over_quota);
        assert_eq!((ballast.make_space_for_sync(MIB), first_file.exists()), (fits, fits));
    }
    drop(node);
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_buffer_that_cannot_be_synced_refuses_changes_until_there_is_space() {
    let cluster = NodeCluster::new(1);
    let nodes = cluster.start().await;
    let node = leader(&nodes).await;
    let has_space = Arc::new(AtomicBool::new(false));
    let flag = has_space.clone();
    node.stores.set_space_check(Box::new(move |_| flag.load(Ordering::SeqCst)));
    // Just over the buffer's share, under a key that the state machine ignores.
    let filler = (vec![0, 200], Some(vec![0; 9 << 20]));
    data_partition(&node).store().write(vec![filler]).unwrap();
    create_accounts(&node, 0..1).await;
    wait_for("the sync waits", || node.space.waiting_write().is_some()).await;
    node.space.measure().await.unwrap();
    assert_eq!(node.space.check().await.unwrap_err().kind, ErrorKind::Exhausted);
    drop(read_view(&node).await);
    assert!(node.space.measure().await.unwrap().usable > 0, "snapshots may free the log");

    has_space.store(true, Ordering::SeqCst);
    wait_for("the sync ends", || node.space.waiting_write().is_none()).await;
    node.space.measure().await.unwrap();
    create_accounts(&node, 1..2).await;
    drop(node);
    close_all(nodes).await;
}
