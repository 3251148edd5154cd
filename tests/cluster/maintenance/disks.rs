//! Disks are added, exchanged, lost, returned and replaced while their server runs.

use super::*;
use crate::harness::{Daemon, Mount, copy, replace};
use rustix::process::Signal;

/// A server whose volumes stand in its file of settings.
struct Machine<'a> {
    scene: &'a Scene,
    daemon: Daemon,
    store: Store,
}

impl<'a> Machine<'a> {
    fn write_settings(scene: &Scene, volumes: &[PathBuf]) -> PathBuf {
        let specs = volumes
            .iter()
            .map(|it| format!("{}=host.{}", it.display(), it.file_name().unwrap().display()));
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
        let reloads = || self.daemon.log().matches("the volumes are reloaded").count();
        let before = reloads();
        Self::write_settings(self.scene, volumes);
        self.daemon.signal(Signal::USR1);
        eventually("the reload ends", PATIENCE, || (reloads() > before).then_some(()));
    }

    #[track_caller]
    fn wait_until_up(&self, volumes: usize) {
        eventually("the volumes are up", PATIENCE, || {
            (self.store.status()["volumes"]["up"] == volumes).then_some(())
        });
    }

    #[track_caller]
    fn complains(&self, words: &str) {
        eventually(words, PATIENCE, || {
            text(&self.store, "cluster status").contains(words).then_some(())
        });
    }
}

fn paths(scene: &Scene, names: &str) -> Vec<PathBuf> {
    names.split(' ').map(|name| scene.path(name)).collect()
}

#[test]
fn a_reload_takes_new_and_exchanged_disks_and_no_wrong_ones() {
    let scene = Scene::new();
    drop(Machine::start(&scene, "stranger", &paths(&scene, "foreign")));
    let mut machine = Machine::start(&scene, "server", &paths(&scene, "a b c"));
    put(&scene, &machine.store, "THREECOPIES", 0..10);
    let volumes = paths(&scene, "a b c d");
    machine.reload(&paths(&scene, "a b c d foreign"));
    machine.wait_until_up(4);
    machine.complains("cluster");
    assert!(text(&machine.store, "cluster status").contains("foreign"));
    let wipe = |name| run(&machine.store, &format!("volume wipe {}", scene.path(name).display()));
    wipe("foreign").refused(6, &["no volume of this cluster"]);
    wipe("a").refused(6, &["has it open"]);

    for (from, to) in [("a", "x"), ("b", "a"), ("x", "b")] {
        std::fs::rename(scene.path(from), scene.path(to)).unwrap();
    }
    machine.reload(&volumes);
    machine.wait_until_up(4);
    put(&scene, &machine.store, "THREECOPIES", 10..30);
    assert!(!chunk_files(&volumes[3]).is_empty());

    scene.file("cairn.toml", b"[server\n");
    machine.daemon.signal(Signal::USR1);
    eventually("the reload fails", PATIENCE, || {
        machine.daemon.log().contains("the reload failed").then_some(())
    });
    assert!(machine.daemon.runs());
    settle(&scene, &machine.store, &volumes);
    check(&scene, &machine.store, 0..30);
}

#[test]
fn only_a_mounted_disk_takes_the_path_of_one_that_was_given_up() {
    let scene = Scene::new();
    let volumes = paths(&scene, "a b c");
    let machine = Machine::start(&scene, "server", &volumes);
    let (store, id) = (&machine.store, numbered(&volumes[2]));
    put(&scene, store, "THREECOPIES", 0..10);
    let shown = || text(store, &format!("volume show {id}"));
    eventually("the directory knows the disk", PATIENCE, || {
        shown().contains("\ndisk ").then_some(())
    });
    std::fs::remove_dir_all(&volumes[2]).unwrap();
    std::fs::create_dir(&volumes[2]).unwrap();
    machine.reload(&volumes);
    machine.complains("mount");
    wait_for_state(store, id, "down, in");
    run(store, &format!("volume rebuild {id} --no-wait")).ok();
    // The cluster is as wide as its policy, and writes go on.
    put(&scene, store, "THREECOPIES", 10..20);
    let health = verdict(store, "reduced");
    assert!(finds(&health, "disk_needed"), "{health}");
    assert!(
        health["advice"].to_string().contains(&format!("({} on host)", volumes[2].display())),
        "{health}"
    );
    machine.reload(&volumes);
    assert_eq!(
        std::fs::read_dir(&volumes[2]).unwrap().count(),
        0,
        "the system's disk became a volume"
    );

    std::fs::remove_dir(&volumes[2]).unwrap();
    let Some(disk) = Mount::new(&scene, "c", 256) else { return };
    assert_eq!(disk.path(), volumes[2]);
    machine.reload(&volumes);
    machine.wait_until_up(3);
    settle(&scene, store, &volumes);
    check(&scene, store, 0..20);
    drop(machine);
}

#[test]
fn a_disk_returns_after_its_repair_while_out_and_when_removed() {
    let scene = Scene::new();
    let volumes = paths(&scene, "a b c d");
    let machine = Machine::start(&scene, "server", &volumes);
    let (store, id) = (&machine.store, numbered(&volumes[3]));
    let pull = |state: &str| {
        machine.reload(&volumes[..3]);
        wait_for_state(store, id, state);
        settle(&scene, store, &volumes[..3]);
    };
    put(&scene, store, "THREECOPIES", 0..20);
    run(store, "worker set comparison --period 2s").ok();
    pull("down, in");
    let wipe = format!("volume wipe {}", volumes[3].display());
    run(store, &wipe).refused(6, &["still needs"]);
    machine.reload(&volumes);
    wait_for_state(store, id, "up, in");
    settle(&scene, store, &volumes);

    put(&scene, store, "THREECOPIES", 20..40);
    pull("down, in");
    run(store, &format!("volume remove {id}")).ok();
    machine.reload(&volumes);
    wait_for_state(store, id, "up, out");
    settle(&scene, store, &volumes);

    run(store, "worker set removal --period 1s").ok();
    pull("removed");
    machine.reload(&volumes);
    machine.complains("cairn volume wipe");
    run(store, &wipe).ok();
    machine.reload(&volumes);
    machine.wait_until_up(4);
    assert_ne!(numbered(&volumes[3]), id);
    check(&scene, store, 0..40);
}

#[test]
fn an_older_copy_of_a_volume_counts_only_once_it_is_compared() {
    let scene = Scene::new();
    let mut cluster = cluster(&scene, "", 1, &[1, 1, 1]);
    let (volumes, old) = (cluster.all_volumes(), scene.path("old"));
    put(&scene, &cluster.store, "THREECOPIES", 0..5);
    cluster.stop(Role::Chunk(0));
    copy(&volumes[0], &old);
    cluster.restart(&[Role::Chunk(0)]);
    cluster.store.wait_until_healthy();
    put(&scene, &cluster.store, "THREECOPIES", 5..15);
    run(&cluster.store, "worker set comparison --pause 1h").ok();
    cluster.stop(Role::Chunk(0));
    replace(&volumes[0], &old);
    cluster.restart(&[Role::Chunk(0)]);
    health_when(&cluster.store, "the copy is noticed", |health| finds(health, "older_copy"));
    assert_eq!(verdict(&cluster.store, "reduced")["verdict"]["survives"], 1);
    run(&cluster.store, "worker set comparison --resume").ok();
    settle(&scene, &cluster.store, &volumes);
    assert_eq!(chunk_files(&volumes[0]).len(), 15);
}

#[test]
fn a_disk_moves_to_another_machine_with_its_chunks() {
    let scene = Scene::new();
    let mut cluster = cluster(&scene, "", 1, &[1, 1, 1]);
    put(&scene, &cluster.store, "THREECOPIES", 0..10);
    let mut volumes = cluster.all_volumes();
    let (id, moved) = (numbered(&volumes[0]), scene.path("moved"));
    cluster.kill(Role::Chunk(0));
    std::fs::rename(std::mem::replace(&mut volumes[0], moved.clone()), &moved).unwrap();
    let files = chunk_files(&moved);
    let line = format!(
        "chunk --listen 127.0.0.1:0 --meta {} --secret {} --data {} --volume {}=other.a",
        cluster.address(Role::Meta(0)),
        scene.path("secret").display(),
        scene.path("other").display(),
        moved.display()
    );
    let mut other = scene.daemon("other", &line.split(' ').map(Into::into).collect::<Vec<_>>());
    other.ready();
    health_when(&cluster.store, "the new host", |it| it["domains"].to_string().contains("other"));
    settle(&scene, &cluster.store, &volumes);
    assert!(numbered(&moved) == id && chunk_files(&moved) == files);
    cluster.kill(Role::Chunk(1));
    cluster.kill(Role::Chunk(2));
    check(&scene, &cluster.store, 0..10);
}
