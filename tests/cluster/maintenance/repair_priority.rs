//! Repair begins with the metachunks that have the lowest tolerance.

use super::*;
use crate::harness::WriteLoad;

#[test]
fn metachunks_with_the_lowest_tolerance_are_repaired_first() {
    // Their chunks are repaired one at a time, which must fit the timeout on a busy machine.
    const OBJECTS: u64 = 72;
    let scene = Scene::new();
    let mut cluster =
        start_cluster(&scene, "volume_grace = \"1s\"\nrepairs_at_once = 1", 1, &[3, 3, 3, 3]);
    put(&scene, &cluster.store, "EC63", 0..OBJECTS);
    let client = cluster.store.client(TIMEOUT);
    run(&cluster.store, "worker set repair --pause 1h").ok();
    let volumes = cluster.all_volumes();
    cluster.kill(DaemonId::Chunk(0));
    cluster.wait_until_down(3);
    let weakest = wait_for_verdict(&cluster.store, "reduced")["policies"][0]["now"].clone();
    assert!(
        weakest["losses"] == 0 && weakest["metachunks"].as_u64() < Some(OBJECTS * 5 / 6),
        "{weakest}"
    );
    let load = WriteLoad::paced(&scene, &client, 1, "THREECOPIES", 0);

    // For each object, each chunk's write time and whether its volume is up. The write ID of a rebuilt chunk contains
    // the time at which its repair began.
    let chunks_by_object = || -> Vec<Vec<(u64, bool)>> {
        let chunks_of = |number: u64| {
            let (account, container, object) = names("c", &number.to_string());
            let chunks =
                scene.run(client.locate_object(&account, &container, &object)).unwrap().chunks;
            chunks
                .iter()
                .map(|chunk| {
                    (
                        chunk.name.write.millis(),
                        chunk.volume.as_ref().is_some_and(|volume| volume.up),
                    )
                })
                .collect()
        };
        (0..OBJECTS).map(chunks_of).collect()
    };
    let before = chunks_by_object();
    run(&cluster.store, "worker set repair --resume").ok();
    check_objects(&scene, &cluster.store, 0..OBJECTS);
    wait_for_verdict(&cluster.store, "whole");
    load.finish(&scene).check(&scene, &client);

    // The times of the repairs, grouped by the metachunk's tolerance just before each.
    let mut times = [const { Vec::new() }; 3];
    for (before, after) in before.iter().zip(chunks_by_object()) {
        let mut new: Vec<_> =
            before.iter().zip(after).filter(|(old, _)| !old.1).map(|(_, new)| new.0).collect();
        new.sort_unstable();
        let tolerance = 3 - new.len();
        new.into_iter()
            .enumerate()
            .for_each(|(rebuilt, time)| times[tolerance + rebuilt].push(time));
    }
    let medians = times.map(|mut times| {
        times.sort_unstable();
        times[times.len() / 2]
    });
    assert!(medians[0] < medians[1] && medians[1] < medians[2], "{medians:?}");
    wait_until_settled(&scene, &cluster.store, &volumes[3..]);
}

#[test]
fn rate_limit_does_not_delay_metachunks_with_zero_tolerance() {
    let scene = Scene::new();
    let mut cluster =
        start_cluster(&scene, "volume_grace = \"1s\"\nrepairs_at_once = 1", 1, &[1, 1, 4, 4, 2]);
    put(&scene, &cluster.store, "EC42", 0..60);
    run(&cluster.store, "worker set repair --rate 1").ok();
    cluster.kill(DaemonId::Chunk(0));
    eventually("repairs wait for their rate", TIMEOUT, || {
        (cluster.store.status()["repairs_queued"].as_u64() > Some(5)).then_some(())
    });
    cluster.kill(DaemonId::Chunk(1));
    cluster.wait_until_down(2);
    wait_for_health(&cluster.store, "the weakest are repaired", |health| {
        health["exact"] == true && health["verdict"]["survives"] == 1
    });
}
