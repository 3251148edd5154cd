//! The repairs after the loss of a volume also find damage in the chunks that they do not read.

use super::*;

/// More than the repairs that run at once.
const OBJECTS: Range<u64> = 0..100;

/// Truncates one more chunk of some objects that have a chunk on the first volume, calls `prepare`, rebuilds that
/// volume, and waits until the truncated chunks are replaced. `index` selects among an object's five other chunks.
fn assert_damage_is_found(index: usize, prepare: impl FnOnce(&mut TestCluster)) {
    let scene = Scene::new();
    let mut cluster = start_cluster(&scene, "", 1, &[1; 7]);
    // These workers would find the damage too.
    run(&cluster.store, "worker set scrub --pause 1h").ok();
    run(&cluster.store, "worker set comparison --pause 1h").ok();
    put(&scene, &cluster.store, "EC42", OBJECTS);
    wait_for_verdict(&cluster.store, "whole");
    let (client, volumes) = (cluster.store.client(TIMEOUT), cluster.all_volumes());
    let files: Vec<_> = volumes[1..].iter().flat_map(|volume| chunk_files(volume)).collect();
    let mut damaged = Vec::new();
    for number in OBJECTS.step_by(5) {
        let (account, container, object) = names("c", &number.to_string());
        let chunks = scene.run(client.locate_object(&account, &container, &object)).unwrap().chunks;
        let names = chunks.iter().map(|chunk| chunk.name.to_string());
        let others: Vec<_> =
            names.filter_map(|name| files.iter().find(|file| file.ends_with(&name))).collect();
        if others.len() == 5 {
            std::fs::File::options()
                .write(true)
                .open(others[index])
                .unwrap()
                .set_len(5000)
                .unwrap();
            damaged.push(others[index]);
        }
    }
    assert!(!damaged.is_empty());

    prepare(&mut cluster);
    let lost = read_volume_id(&volumes[0]);
    run(&cluster.store, &format!("volume rebuild {lost} --force --no-wait")).ok();
    eventually("the truncated chunks are replaced", TIMEOUT, || {
        damaged.iter().all(|file| !file.exists()).then_some(())
    });
    run(&cluster.store, "worker set scrub --resume").ok();
    run(&cluster.store, "worker set comparison --resume").ok();
    wait_until_settled(&scene, &cluster.store, &volumes[1..]);
    check_objects(&scene, &cluster.store, OBJECTS);
}

#[test]
fn a_repair_that_decodes_checks_the_unread_parity() {
    assert_damage_is_found(4, |cluster| {
        cluster.kill(DaemonId::Chunk(0));
        cluster.wait_until_down(1);
    });
}

#[test]
fn a_repair_that_copies_checks_the_data_chunks_too() {
    assert_damage_is_found(0, |_| ());
}
