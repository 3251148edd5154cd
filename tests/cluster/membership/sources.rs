//! A restore chooses among backups and the directories of survivors.

use super::*;
use crate::harness::{caught_up, copy};

#[test]
fn survivors_win_over_a_backup_and_a_lone_one_needs_an_order() {
    let scene = Scene::new();
    let (mut cluster, mut operator) = start_cluster(&scene, 3, &[3]);
    let client = cluster.store.client(TIMEOUT);
    let nodes = [0, 1, 2].map(DaemonId::Meta);
    let addresses = nodes.map(|node| cluster.address(node).to_owned());
    let mut objects = NumberedObject::store(&scene, &client, 0..4);
    operator.run("cairn backup /backups/cairn.backup").ok();
    cluster.kill(nodes[2]);
    let old_copy = scene.path("old-copy");
    copy(&cluster.data(nodes[2]), &old_copy);
    cluster.restart(&[nodes[2]]);
    objects.extend(NumberedObject::store(&scene, &client, 4..8));
    for address in &addresses {
        eventually("the node has caught up", TIMEOUT, || caught_up(&scene, &client, address));
    }
    nodes.into_iter().for_each(|node| cluster.kill(node));
    operator.new_machine("node1:7800", &addresses[0]);
    operator.substitute("FIRST", cluster.data(nodes[0]).display());
    operator.substitute("SECOND", cluster.data(nodes[1]).display());
    operator.substitute("OLD", old_copy.display());
    let restore = |sources: &str| {
        operator
            .run(&format!("cairn restore {sources} --data /var/lib/cairn/new --address node1:7800"))
    };
    let are_current = |plan: &Value| {
        let partitions = plan["partitions"].as_array().unwrap().iter();
        Vec::from_iter(partitions.map(|partition| partition["is_current"] == true))
    };

    let plan = restore("/backups/cairn.backup FIRST SECOND --plan --json").json();
    assert_eq!(are_current(&plan), [true; 3], "{plan}");
    let text = String::from_utf8(restore("SECOND FIRST --plan").ok().stdout).unwrap();
    assert!(text.contains("Users and keys do not go back"), "{text}");
    assert!(text.contains(&format!("default/{}", objects[0].container())), "{text}");

    // An older copy does not make a majority.
    let refused = restore("FIRST OLD /backups/cairn.backup");
    refused.assert_error(1, &[&addresses[1], "old-copy is an older copy", "--accept-loss`"]);
    scene.file("damaged", b"CAIRNBK1");
    restore("FIRST SECOND /backups/damaged").assert_error(1, &["damaged", "--accept-loss`"]);

    let restored = restore("/backups/cairn.backup OLD FIRST --accept-loss --json").json();
    assert_eq!(are_current(&restored["plan"]), [false; 3], "{restored}");
    assert_eq!(restored["backup"]["versions"], 8, "{restored}");
    operator.start_restored(&mut cluster);
    operator.wait_for_search();
    NumberedObject::check(&scene, &cluster.store.client(TIMEOUT), &objects);
}
