//! Repair begins with the metachunks that survive the least.

use super::*;
use crate::harness::Load;

#[test]
fn after_three_of_twelve_volumes_the_weakest_are_repaired_first() {
    let scene = Scene::new();
    let mut cluster =
        cluster(&scene, "volume_grace = \"1s\"\nrepairs_at_once = 1", 1, &[3, 3, 3, 3]);
    put(&scene, &cluster.store, "EC63", 0..120);
    let client = cluster.store.client(PATIENCE);
    run(&cluster.store, "worker set repair --pause 1h").ok();
    let volumes = cluster.all_volumes();
    cluster.kill(Role::Chunk(0));
    cluster.wait_until_down(3);
    let weakest = verdict(&cluster.store, "reduced")["policies"][0]["now"].clone();
    assert!(weakest["losses"] == 0 && weakest["metachunks"].as_u64() < Some(100), "{weakest}");
    let load = Load::start(&scene, &client, 1, "THREECOPIES", 0);

    // For each object, the write ids of its new chunks tell when their repairs began.
    let rows = || -> Vec<Vec<(u64, bool)>> {
        let row = |number: u64| {
            let (account, container, object) = names("c", &number.to_string());
            let chunks =
                scene.run(client.locate_object(&account, &container, &object)).unwrap().chunks;
            chunks
                .iter()
                .map(|it| (it.name.write.millis(), it.volume.as_ref().is_some_and(|it| it.up)))
                .collect()
        };
        (0..120).map(row).collect()
    };
    let before = rows();
    run(&cluster.store, "worker set repair --resume").ok();
    check(&scene, &cluster.store, 0..120);
    verdict(&cluster.store, "whole");
    load.finish(&scene).check(&scene, &client);

    // The times of the repairs, by the losses that the metachunk survived just before.
    let mut times = [const { Vec::new() }; 3];
    for (before, after) in before.iter().zip(rows()) {
        let mut new: Vec<_> =
            before.iter().zip(after).filter(|(old, _)| !old.1).map(|(_, new)| new.0).collect();
        new.sort_unstable();
        let survived = 3 - new.len();
        new.into_iter().enumerate().for_each(|(made, time)| times[survived + made].push(time));
    }
    let medians = times.map(|mut times| {
        times.sort_unstable();
        times[times.len() / 2]
    });
    assert!(medians[0] < medians[1] && medians[1] < medians[2], "{medians:?}");
    settle(&scene, &cluster.store, &volumes[3..]);
}

#[test]
fn a_low_rate_does_not_hold_up_metachunks_that_survive_nothing() {
    let scene = Scene::new();
    let mut cluster =
        cluster(&scene, "volume_grace = \"1s\"\nrepairs_at_once = 1", 1, &[1, 1, 4, 4, 2]);
    put(&scene, &cluster.store, "EC42", 0..60);
    run(&cluster.store, "worker set repair --rate 1").ok();
    cluster.kill(Role::Chunk(0));
    eventually("repairs wait for their rate", PATIENCE, || {
        (cluster.store.status()["repairs_queued"].as_u64() > Some(5)).then_some(())
    });
    cluster.kill(Role::Chunk(1));
    cluster.wait_until_down(2);
    health_when(&cluster.store, "the weakest are repaired", |health| {
        health["exact"] == true && health["verdict"]["survives"] == 1
    });
}
