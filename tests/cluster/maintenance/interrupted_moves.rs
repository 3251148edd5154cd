//! A crash in the middle of a chunk's move.

use super::*;
use crate::harness::as_soon_as;

#[test]
fn all_daemons_crash_while_the_target_writes() {
    let scene = Scene::new();
    let config = "[metadata]\npartitions = 1\ndelete_grace = '1s'\ndefault_policy = 'SINGLE'";
    let mut cluster = TestCluster::start_in(&scene, &scene.path(""), config, 1, &[1, 1]);
    // The chunk is large enough for its move to be interrupted.
    let (bytes, volumes) = (seeded_bytes(1, 30 << 20), cluster.all_volumes());
    let (source, target) = (read_volume_id(&volumes[0]), read_volume_id(&volumes[1]));
    run(&cluster.store, &format!("volume lock {target}")).ok();
    run(
        &cluster.store,
        &format!("object put --create-bucket c o {}", scene.file("o", &bytes).display()),
    )
    .ok();
    assert_eq!(chunk_files(&volumes[0]).len(), 1);
    run(&cluster.store, &format!("volume unlock {target}")).ok();
    run(&cluster.store, "worker set deletions --pause 1h").ok();
    let drain = cluster.store.spawn(&["volume", "drain", &source.to_string()]);
    as_soon_as("the target writes", TIMEOUT, || {
        std::fs::read_dir(volumes[1].join("tmp")).unwrap().next()
    })
    .unwrap();
    cluster.daemon(DaemonId::Chunk(1)).freeze();
    CliOutput::finish(drain).ok();

    cluster.kill_all_after(|| ());
    cluster.restart(&cluster.daemon_ids());
    let store = &cluster.store;
    store.wait_until_healthy();
    run(store, "worker set deletions --resume").ok();
    run(store, &format!("volume drain {source} --wait 50s")).ok();
    wait_until_settled(&scene, store, &volumes);
    assert_eq!(chunk_files(&volumes[1]).len(), 1);
    assert!(run(store, "object get c o -").ok().stdout == bytes);
}
