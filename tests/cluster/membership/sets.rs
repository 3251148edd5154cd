//! A second replica set. `tests/faults/sets` has the larger clusters, the faults and the refusals.

use super::{TIMEOUT, start_cluster};
use crate::harness::{Scene, WriteLoad, eventually};
use model::SetId;
use operator::ClientExt;

#[test]
fn a_second_set_takes_a_partition_and_gives_it_back() {
    let scene = Scene::new();
    let (mut cluster, mut operator) = start_cluster(&scene, 3, &[2, 2]);
    let client = cluster.store.client(TIMEOUT);
    let wait_until_second_set_holds = |count: usize| {
        eventually(&format!("set 1 holds {count} partitions"), TIMEOUT, || {
            let report = scene.run(client.cluster().sets()).ok()?;
            let second = report.sets.iter().find(|row| row.set == SetId(1))?;
            (second.partitions.len() == count && report.moves.is_empty()).then_some(())
        });
    };

    let mut joined = Vec::new();
    // Three spellings of 127.0.0.1 pass for three hosts.
    for (address, host) in
        scene.free_addresses(3).into_iter().zip(["localhost", "127.1", "127.0.1"])
    {
        operator.new_machine("node4:7800", &address);
        operator.create_token("cairn token --role meta --set 1");
        let join = "cairn join TOKEN --data /var/lib/cairn --listen node4:7800";
        operator.run(&format!("{join} --advertise {}", address.replace("127.0.0.1", host))).ok();
        let arguments = operator.arguments("cairn meta --config /var/lib/cairn/cairn.toml");
        joined.push(cluster.add_meta(&address, arguments));
    }
    wait_until_second_set_holds(1);

    let writers = 4;
    let load = WriteLoad::start(&scene, &client, writers, "THREECOPIES", 0);
    load.wait_for_progress();
    let history = load.finish(&scene);
    let backup = operator.run("cairn backup /backups/cairn.backup --timeout 2m --json").json();
    assert!(backup["containers"].as_u64().unwrap() >= writers as u64, "{backup}");

    operator.run("cairn member drain --set 1 --timeout 2m").ok();
    wait_until_second_set_holds(0);
    operator.run("cairn member remove --set 1 --timeout 2m").ok();
    for node in joined {
        cluster.kill(node);
    }
    operator.run("cairn member list --voters 3 --wait 2m").ok();
    history.check(&scene, &client);
}
