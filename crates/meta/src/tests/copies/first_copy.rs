//! What a server with one data disk acknowledges while that disk takes no copy.

use super::machine::{DataDisk, open_node, run_process};
use crate::{
    Node,
    copies::{CopySettings, Lag},
};
use disk::testing::{DiskDevice, Rng};
use model::{ErrorKind, Properties, RequestId};
use parking_lot::Mutex;
use state::Command;
use std::{sync::Arc, time::Duration};
use tokio::time::sleep;

/// Proposes a command about an account, as a client's request.
async fn change(node: &Node, name: &str, is_deletion: bool) -> Result<(), ErrorKind> {
    let account = name.parse().unwrap();
    let partition = node.partition_for_account(&account).unwrap();
    let command = if is_deletion {
        Command::DeleteAccount { account }
    } else {
        Command::CreateAccount { account, properties: Properties::default() }
    };
    let request = RequestId::try_from(&node.seams.random_bytes::<16>()[..]).unwrap();
    let reply = partition.propose(node.now(), Some(request), command).await;
    reply.map(drop).map_err(|error| model::Error::from(error).kind)
}

/// Returns the replies to a creation and a deletion while the disk has a fault.
async fn replies_with(fault: fn(&DiskDevice)) -> [Result<(), ErrorKind>; 2] {
    let mut rng = Rng(1);
    let system = DiskDevice::new(Rng(2));
    let (node, _fatal) = open_node(&system, 20_000, false, &mut rng).await.unwrap();
    let disk = Arc::new(Mutex::new(DataDisk::new(&mut rng)));
    fault(&disk.lock().device);
    let shared = disk.clone();
    let settings = CopySettings {
        lag: Lag::default(),
        targets: Arc::new(move || Vec::from_iter(shared.lock().target())),
        server_files: &[],
        is_on_data_disk: false,
    };
    let _copies = node.start_copies(settings).unwrap();
    node.bootstrap().await.unwrap();
    while !node.partitions.values().all(|partition| partition.is_leader()) {
        sleep(Duration::from_millis(10)).await;
    }
    let cluster = node.identity.lock().cluster;
    disk.lock().cluster = cluster;
    sleep(Duration::from_secs(10)).await;
    assert_eq!(change(&node, "declared", false).await, Ok(()));
    node.await_first_copies().await;

    let replies = [change(&node, "new", false).await, change(&node, "declared", true).await];
    assert!(node.copies.status().unwrap().trouble.is_some());
    disk.lock().device.set_faults(Default::default());
    sleep(Duration::from_secs(60)).await;
    assert_eq!(change(&node, "new", false).await, Ok(()));
    replies
}

#[test]
fn a_store_is_read_only_until_it_has_a_copy() {
    let replies = run_process(replies_with(|device| device.faults_mut().failing_writes = u32::MAX));
    assert_eq!(replies, [Err(ErrorKind::Unavailable); 2]);
}

#[test]
fn a_store_without_room_for_a_copy_takes_only_deletes() {
    let replies = run_process(replies_with(|device| device.faults_mut().full = true));
    assert_eq!(replies, [Err(ErrorKind::Exhausted), Ok(())]);
}
