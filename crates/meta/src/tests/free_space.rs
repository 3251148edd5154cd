//! Disks of metadata nodes with little free space.

use super::harness::{
    Cluster, PATIENCE, Served, close_all, create, data, leader, snapshot, wait_for,
};
use crate::{Node, Services, partition::Refusal, worker::keeper::keep_log_short};
use model::{ErrorKind, VolumeId};
use proto::v1::{self, directory_server::Directory};
use tokio::time::timeout;

const MIB: u64 = 1 << 20;

/// Sets what is free on the disk, and lets the node judge commands until it has noticed. No keeper
/// runs in these tests: commands alone make it look.
async fn leave_free(cluster: &Cluster, node: &Node, bytes: u64) {
    cluster.free.set(bytes);
    let noticed = async {
        while node.0.room.seen().is_none_or(|room| room.free != bytes) {
            let _ = node.0.room.check().await;
            tokio::task::yield_now().await;
        }
    };
    timeout(PATIENCE, noticed).await.expect("it looks");
}

fn exhausted<T: std::fmt::Debug>(answer: Result<T, Refusal>) -> String {
    match answer {
        Err(Refusal::Failed(error)) if error.kind == ErrorKind::Exhausted => error.message,
        other => panic!("it is not refused for want of room: {other:?}"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_disk_below_the_reserve_takes_only_deletes_and_in_the_last_of_it_nothing() {
    let cluster = Cluster::new(1);
    let nodes = cluster.start().await;
    let node = leader(&nodes).await;
    let services = Services(node.clone());
    let create = |container: &str| {
        services.create_container(v1::CreateContainerRequest {
            account: "a".into(),
            container: container.into(),
            request_id: rand::random::<[u8; 16]>().to_vec(),
            ..Default::default()
        })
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
            false,
        )
    };
    for container in ["first", "second"] {
        create(container).await.unwrap();
    }
    prepare().await.unwrap();

    leave_free(&cluster, &node, 255 * MIB).await;
    assert!(exhausted(create("third").await).contains("takes only deletes"));
    assert!(exhausted(prepare().await).contains("takes only deletes"));
    delete("first").await.unwrap();

    leave_free(&cluster, &node, 31 * MIB).await;
    assert!(exhausted(delete("second").await).contains("not even deletes"));
    drop(data(&node).read().await.map_err(|e| format!("{e:?}")).expect("reads go on"));

    leave_free(&cluster, &node, 257 * MIB).await;
    prepare().await.unwrap();
    create("third").await.unwrap();
    delete("second").await.unwrap();
    drop((services, node));
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn volumes_register_while_the_disk_is_nearly_full() {
    let cluster = Cluster::new(1);
    let nodes = cluster.start().await;
    let services = Services(leader(&nodes).await);
    leave_free(&cluster, &services.0, 255 * MIB).await;
    for (number, address) in [(1, "first:1"), (2, "second:1")] {
        let volume = v1::RegisterVolumeRequest {
            identity: number.to_string().repeat(32),
            address: address.into(),
            location: "host.disk".into(),
            request_id: rand::random::<[u8; 16]>().to_vec(),
            ..Default::default()
        };
        services.register_volume(tonic::Request::new(volume)).await.unwrap();
        let map = services.0.0.registry.logged().unwrap();
        assert_eq!(map.volume(VolumeId(number)).unwrap().address, address);
    }
    drop(services);
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_log_is_cut_while_only_deletes_are_taken() {
    let cluster = Cluster::new(1);
    let nodes = cluster.start().await;
    let node = leader(&nodes).await;
    let partition = data(&node);
    create(&node, 0..100).await;
    snapshot(&node).await;
    create(&node, 100..200).await;
    cluster.free.set(255 * MIB);
    let upto = partition.metrics().last_applied;
    keep_log_short(&node, &partition).await;
    wait_for("a snapshot", || partition.metrics().snapshot >= upto).await;
    drop((partition, node));
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_without_room_leaves_its_lead_to_others_once() {
    let cluster = Cluster::new(3);
    let nodes = cluster.start().await;
    let full = leader(&nodes).await;
    let standing = &full.0.standing;
    leave_free(&cluster, &full, 31 * MIB).await;
    full.look_at_log();
    assert!(standing.stands_aside());
    wait_for("another leads", || {
        let leads = |node: &Served| node.id() != full.id() && data(node).leads();
        nodes.iter().any(leads)
    })
    .await;
    leave_free(&cluster, &full, 257 * MIB).await;
    full.look_at_log();
    assert!(!standing.stands_aside(), "it has room again");
    drop(full);
    close_all(nodes).await;
}
