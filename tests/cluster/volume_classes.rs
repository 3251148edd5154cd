//! Classes of disks.

use crate::harness::{Scene, Shell, chunk_files, content, eventually, numbered};
use std::{path::PathBuf, time::Duration};

#[test]
fn writes_packs_repairs_and_moves_stay_in_their_class() {
    let scene = Scene::new();
    let paths =
        |class: &str| (0..4).map(|n| scene.path(format!("{class}{n}"))).collect::<Vec<PathBuf>>();
    let (plain, fast) = (paths("plain"), paths("fast"));
    let named = plain
        .iter()
        .map(|it| format!("{it:?}"))
        .chain(fast.iter().map(|it| format!("{{ path = {it:?}, class = 'fast' }}")));
    let config = format!(
        "[server]\nvolumes = [{}]\n[metadata]\npartitions = 1\ndelete_grace = '1s'\npack_after = '100ms'",
        Vec::from_iter(named).join(",")
    );
    let (_server, shell) = Shell::start_by(&scene, "store", &config);
    let count = |volumes: &[PathBuf]| volumes.iter().map(|it| chunk_files(it).len()).sum::<usize>();

    shell
        .run("policy set FAST plain/nb_copy=2 --class slow")
        .refused(2, &["no volume has the class slow"]);
    shell.says("policy set FAST plain/nb_copy=2 --class fast", "on volumes of class fast");
    shell.says("policy set FAST plain/nb_copy=2", "on volumes of class fast");
    shell.says("policy set WIDE ec/algo=rs_vand,k=4,m=2 --class fast", "class fast");
    let file = scene.file("file", &content(1, 100_000)).display().to_string();
    shell
        .run(&format!("object put c wide {file} --policy WIDE"))
        .refused(2, &["class fast", "4 exist"]);
    for number in 0..10 {
        shell.run(&format!("object put c fast{number} {file} --policy FAST")).ok();
    }
    shell.put("c small --policy FAST", "small");
    shell.store.wait_until_packed();
    assert_eq!((count(&plain), count(&fast)), (0, 22));
    shell.run(&format!("object put c plain {file}")).ok();
    assert_eq!((count(&plain), count(&fast)), (3, 22));

    // Stored objects stay in their class when their policy leaves it.
    shell.run("rebalance --wait 50s").ok();
    shell.run(&format!("volume drain {} --wait 50s", numbered(&fast[0]))).ok();
    shell.run("policy set FAST plain/nb_copy=2 --class none").ok();
    shell.run(&format!("volume rebuild {} --force", numbered(&fast[1]))).ok();
    eventually("two disks have the whole class", Duration::from_secs(60), || {
        (count(&fast[2..]) == 22).then_some(())
    });
    assert_eq!(count(&plain), 3);
    assert!(shell.run("object get c fast9 -").ok().out == content(1, 100_000));
}
