//! Disks are added, swapped, lost, reattached and replaced while their server runs.

use super::*;
use crate::harness::{Daemon, TestMount, copy, needs, replace};
use rustix::process::Signal;

/// A server whose volumes are listed in its configuration file.
struct ReloadableServer<'a> {
    scene: &'a Scene,
    daemon: Daemon,
    store: Store,
}

impl<'a> ReloadableServer<'a> {
    fn write_settings(scene: &Scene, volumes: &[PathBuf]) -> PathBuf {
        let specs = volumes
            .iter()
            .map(|path| format!("{}=host.{}", path.display(), path.file_name().unwrap().display()));
        let more = "volume_grace = \"1s\"\nupload_limit = \"5s\"\ndefault_policy = \"THREECOPIES\"";
        let settings =
            format!("{CONFIG}{more}\n[server]\nvolumes = {:?}\n", specs.collect::<Vec<_>>());
        scene.file("cairn.toml", settings.as_bytes())
    }

    fn start(scene: &'a Scene, name: &str, volumes: &[PathBuf]) -> Self {
        let (settings, data) = (Self::write_settings(scene, volumes), scene.path(name));
        let line = format!(
            "server --config {} --data {} --listen 127.0.0.1:0 --swift-listen none",
            settings.display(),
            data.display()
        );
        let mut daemon = scene.daemon(name, &line.split(' ').map(Into::into).collect::<Vec<_>>());
        daemon.ready();
        Self { scene, daemon, store: Store { credentials: data.join("credentials.toml") } }
    }

    fn reload(&self, volumes: &[PathBuf]) {
        let reloads = || self.daemon.log().matches("reloaded the volumes").count();
        let before = reloads();
        Self::write_settings(self.scene, volumes);
        self.daemon.signal(Signal::USR1);
        eventually("the reload finishes", TIMEOUT, || (reloads() > before).then_some(()));
    }

    #[track_caller]
    fn wait_until_up(&self, volumes: usize) {
        eventually("the volumes are up", TIMEOUT, || {
            (self.store.status()["volumes"]["up"] == volumes).then_some(())
        });
    }

    #[track_caller]
    fn wait_for_problem(&self, words: &str) {
        eventually(words, TIMEOUT, || {
            stdout_of(&self.store, "cluster status").contains(words).then_some(())
        });
    }
}

fn paths(scene: &Scene, names: &str) -> Vec<PathBuf> {
    names.split(' ').map(|name| scene.path(name)).collect()
}

#[test]
fn reload_accepts_new_and_swapped_disks_and_rejects_foreign_ones() {
    let scene = Scene::new();
    drop(ReloadableServer::start(&scene, "stranger", &paths(&scene, "foreign")));
    let mut server = ReloadableServer::start(&scene, "server", &paths(&scene, "a b c"));
    put(&scene, &server.store, "THREECOPIES", 0..10);
    let volumes = paths(&scene, "a b c d");
    server.reload(&paths(&scene, "a b c d foreign"));
    server.wait_until_up(4);
    server.wait_for_problem("cluster");
    assert!(stdout_of(&server.store, "cluster status").contains("foreign"));
    let wipe = |name| run(&server.store, &format!("volume wipe {}", scene.path(name).display()));
    wipe("foreign").assert_error(6, &["not a volume of this cluster"]);
    wipe("a").assert_error(6, &["has it open"]);

    for (from, to) in [("a", "x"), ("b", "a"), ("x", "b")] {
        std::fs::rename(scene.path(from), scene.path(to)).unwrap();
    }
    server.reload(&volumes);
    server.wait_until_up(4);
    put(&scene, &server.store, "THREECOPIES", 10..30);
    assert!(!chunk_files(&volumes[3]).is_empty());

    scene.file("cairn.toml", b"[server\n");
    server.daemon.signal(Signal::USR1);
    eventually("the reload fails", TIMEOUT, || {
        server.daemon.log().contains("cannot reload the volumes").then_some(())
    });
    assert!(server.daemon.is_running());
    wait_until_settled(&scene, &server.store, &volumes);
    check_objects(&scene, &server.store, 0..30);
}

#[test]
fn a_drained_volume_is_removed_and_a_lost_one_replaced_as_advised() {
    let scene = Scene::new();
    let volumes = paths(&scene, "a b c d");
    let server = ReloadableServer::start(&scene, "server", &volumes);
    let store = &server.store;
    let [lost, drained] = [2, 3].map(|index| read_volume_id(&volumes[index]));
    put(&scene, store, "THREECOPIES", 0..3);
    run(store, &format!("volume drain {drained} --wait 60s")).ok();
    let unlist = || server.reload(&volumes[..3]);
    let step = store.follow("volume_empty").run("volume remove");
    step.by_hand("delete its path from `volumes` and reload", unlist).until_healthy();

    std::fs::remove_dir_all(&volumes[2]).unwrap();
    wait_for_state(store, lost, "down, in");
    run(store, &format!("volume rebuild {lost} --no-wait")).ok();
    let marker = volumes[2].join("wiped");
    let replace = || {
        std::fs::create_dir_all(&volumes[2]).unwrap();
        std::fs::write(&marker, "").unwrap();
        server.reload(&volumes[..3]);
    };
    let touch = format!("touch {}", marker.display());
    store.follow("disk_needed").by_hand(&touch, replace).until_healthy();
    check_objects(&scene, store, 0..3);
}

#[test]
fn only_a_mounted_disk_replaces_a_volume_that_is_marked_out() {
    needs!("mounts");
    let scene = Scene::new();
    let volumes = paths(&scene, "a b c");
    let server = ReloadableServer::start(&scene, "server", &volumes);
    let (store, id) = (&server.store, read_volume_id(&volumes[2]));
    put(&scene, store, "THREECOPIES", 0..10);
    let show_output = || stdout_of(store, &format!("volume show {id}"));
    eventually("the cluster has recorded the disk", TIMEOUT, || {
        show_output().contains("\ndisk ").then_some(())
    });
    std::fs::remove_dir_all(&volumes[2]).unwrap();
    std::fs::create_dir(&volumes[2]).unwrap();
    server.reload(&volumes);
    server.wait_for_problem("mount");
    wait_for_state(store, id, "down, in");
    let notes = run(store, &format!("volume rebuild {id} --no-wait")).ok().stderr;
    let directory_step = format!("touch {}/wiped", volumes[2].display());
    assert!(notes.contains(&directory_step), "{notes}");
    eventually("the unused path is logged", TIMEOUT, || {
        server.daemon.log().contains("stays unused").then_some(())
    });
    // The cluster has no spare volume for its policy, but writes continue.
    put(&scene, store, "THREECOPIES", 10..20);
    let health = wait_for_verdict(store, "reduced");
    assert!(has_finding(&health, "disk_needed"), "{health}");
    assert!(health["advice"].to_string().contains(&directory_step), "{health}");
    server.reload(&volumes);
    assert_eq!(
        std::fs::read_dir(&volumes[2]).unwrap().count(),
        0,
        "the empty mount point became a volume"
    );

    std::fs::remove_dir(&volumes[2]).unwrap();
    let disk = TestMount::new(&scene, "c", 256);
    assert_eq!(disk.path(), volumes[2]);
    server.reload(&volumes);
    server.wait_until_up(3);
    wait_until_settled(&scene, store, &volumes);
    check_objects(&scene, store, 0..20);
    drop(server);
}

#[test]
fn server_survives_dead_disks_and_one_command_replaces_them() {
    needs!("mounts");
    let scene = Scene::new();
    let [first, second] = ["c", "d"].map(|name| TestMount::new(&scene, name, 128));
    let volumes = paths(&scene, "a b c d");
    let mut server = ReloadableServer::start(&scene, "server", &volumes);
    let store = &server.store;
    let [alive, c, d] = [0, 2, 3].map(|n| read_volume_id(&volumes[n]));
    put(&scene, store, "THREECOPIES", 0..10);

    // The first dead disk is noticed by a reload, while its volume is open. The second is noticed only by the periodic
    // probe.
    first.kill();
    server.reload(&volumes);
    second.kill();
    wait_for_state(store, c, "down, in");
    wait_for_state(store, d, "down, in");
    first.unmount();
    second.unmount();
    check_objects(&scene, store, 0..10);

    // The new disk may be mounted before or after the command.
    let _early = TestMount::new(&scene, "c", 128);
    run(store, &format!("volume rebuild {c} {d} {alive} --no-wait")).assert_error(6, &["is up"]);
    wait_for_state(store, c, "down, in");
    assert!(!volumes[2].join("volume.json").exists(), "the old volume is not marked out yet");
    assert_eq!(run(store, &format!("volume rebuild {c} {d} --no-wait --json")).lines().len(), 2);
    server.wait_until_up(3);
    assert_eq!(volumes[3].read_dir().unwrap().count(), 0, "the empty mount point became a volume");
    let _late = TestMount::new(&scene, "d", 128);
    server.wait_until_up(4);
    wait_until_settled(&scene, store, &volumes);
    check_objects(&scene, store, 0..10);
    assert_eq!(run(store, &format!("volume remove {c} {d} --json")).lines().len(), 2);
    assert_eq!(server.daemon.stop().code(), Some(0));
}

#[test]
fn server_starts_after_its_only_disk_was_replaced() {
    needs!("mounts");
    let scene = Scene::new();
    let old = TestMount::new(&scene, "a", 128);
    let volumes = paths(&scene, "a");
    // After a kill, the cluster map lists the volume as up at an address that the next start does not have.
    ReloadableServer::start(&scene, "server", &volumes).daemon.kill();
    let id = read_volume_id(&volumes[0]);
    old.unmount();
    let _new = TestMount::new(&scene, "a", 128);
    let server = ReloadableServer::start(&scene, "server", &volumes);
    server.wait_for_problem("cairn volume rebuild");
    wait_for_state(&server.store, id, "down, in");
    run(&server.store, &format!("volume rebuild {id} --no-wait")).ok();
    server.wait_until_up(1);
    assert_ne!(read_volume_id(&volumes[0]), id);
}

#[test]
fn a_lost_host_is_rebuilt_and_removed_by_its_name() {
    let scene = Scene::new();
    let mut cluster = start_cluster(&scene, "default_policy = \"TWOCOPIES\"", 1, &[2, 2]);
    put(&scene, &cluster.store, "TWOCOPIES", 0..5);
    let id = read_volume_id(&cluster.volumes(1)[0]);
    let show_output = run(&cluster.store, &format!("volume show {id} --json")).json();
    let (host, _) = show_output["location"].as_str().unwrap().rsplit_once('.').unwrap();
    let rejected = run(&cluster.store, &format!("host remove {host}"));
    assert!(rejected.code == Some(6) && rejected.stderr.contains("in use"), "{rejected:?}");
    cluster.stop(DaemonId::Chunk(1));
    let rebuilt = run(&cluster.store, &format!("host rebuild {host} --json")).lines();
    assert!(
        rebuilt.len() == 2 && rebuilt.iter().all(|report| report["done"] == true),
        "{rebuilt:?}"
    );
    assert_eq!(run(&cluster.store, &format!("host remove {host} --json")).lines().len(), 2);
    check_objects(&scene, &cluster.store, 0..5);
}

#[test]
fn disk_can_return_after_repair_mark_out_or_removal() {
    let scene = Scene::new();
    let volumes = paths(&scene, "a b c d");
    let server = ReloadableServer::start(&scene, "server", &volumes);
    let (store, id) = (&server.store, read_volume_id(&volumes[3]));
    let unplug = |state: &str| {
        server.reload(&volumes[..3]);
        wait_for_state(store, id, state);
        reconcile_until_settled(&scene, store, &volumes[..3]);
    };
    put(&scene, store, "THREECOPIES", 0..20);

    unplug("down, in");
    let wipe = format!("volume wipe {}", volumes[3].display());
    run(store, &wipe).assert_error(6, &["still needs"]);
    server.reload(&volumes);
    wait_for_state(store, id, "up, in");
    reconcile_until_settled(&scene, store, &volumes);

    put(&scene, store, "THREECOPIES", 20..40);
    unplug("down, in");
    run(store, &format!("volume remove {id}")).ok();
    server.reload(&volumes);
    wait_for_state(store, id, "up, out");
    reconcile_until_settled(&scene, store, &volumes);

    run(store, "worker set removal --period 1s").ok();
    unplug("removed");
    server.reload(&volumes);
    server.wait_for_problem("cairn volume wipe");
    let former_share = volumes[3].join("secret.share.replaced-0123abcd");
    std::fs::write(&former_share, "share").unwrap();
    run(store, &wipe).ok();
    assert!(!former_share.exists());
    server.reload(&volumes);
    server.wait_until_up(4);
    assert_ne!(read_volume_id(&volumes[3]), id);
    check_objects(&scene, store, 0..40);
}

#[test]
fn stale_copy_of_a_volume_counts_only_after_reconciliation() {
    let scene = Scene::new();
    let mut cluster = start_cluster(&scene, "", 1, &[1, 1, 1]);
    let (volumes, old) = (cluster.all_volumes(), scene.path("old"));
    put(&scene, &cluster.store, "THREECOPIES", 0..5);
    cluster.stop(DaemonId::Chunk(0));
    copy(&volumes[0], &old);
    cluster.restart(&[DaemonId::Chunk(0)]);
    cluster.store.wait_until_healthy();
    put(&scene, &cluster.store, "THREECOPIES", 5..15);
    run(&cluster.store, "worker set comparison --pause 1h").ok();
    cluster.stop(DaemonId::Chunk(0));
    replace(&volumes[0], &old);
    cluster.restart(&[DaemonId::Chunk(0)]);
    wait_for_health(&cluster.store, "the copy is noticed", |health| {
        has_finding(health, "older_copy")
    });
    assert_eq!(wait_for_verdict(&cluster.store, "reduced")["verdict"]["survives"], 1);
    run(&cluster.store, "worker set comparison --resume").ok();
    wait_until_settled(&scene, &cluster.store, &volumes);
    assert_eq!(chunk_files(&volumes[0]).len(), 15);
}

#[test]
fn a_disk_moves_to_another_machine_with_its_chunks() {
    let scene = Scene::new();
    let mut cluster = start_cluster(&scene, "", 1, &[1, 1, 1]);
    put(&scene, &cluster.store, "THREECOPIES", 0..10);
    let mut volumes = cluster.all_volumes();
    let (id, moved) = (read_volume_id(&volumes[0]), scene.path("moved"));
    cluster.kill(DaemonId::Chunk(0));
    std::fs::rename(std::mem::replace(&mut volumes[0], moved.clone()), &moved).unwrap();
    let files = chunk_files(&moved);
    let line = format!(
        "chunk --listen 127.0.0.1:0 --meta {} --secret {} --data {} --volume {}=other.a",
        cluster.address(DaemonId::Meta(0)),
        scene.path("secret").display(),
        scene.path("other").display(),
        moved.display()
    );
    let mut other = scene.daemon("other", &line.split(' ').map(Into::into).collect::<Vec<_>>());
    other.ready();
    wait_for_health(&cluster.store, "the new host", |health| {
        health["domains"].to_string().contains("other")
    });
    wait_until_settled(&scene, &cluster.store, &volumes);
    assert!(read_volume_id(&moved) == id && chunk_files(&moved) == files);
    cluster.kill(DaemonId::Chunk(1));
    cluster.kill(DaemonId::Chunk(2));
    check_objects(&scene, &cluster.store, 0..10);
}
