//! One chunk moves, and something happens at each step of its move.

use super::*;
use crate::harness::as_soon_as;

/// The move of a chunk that is large enough to be caught on its way.
struct Move<'a> {
    scene: &'a Scene,
    cluster: Cluster<'a>,
    bytes: Vec<u8>,
    /// The source, then the target.
    volumes: Vec<PathBuf>,
    target: Role,
}

impl<'a> Move<'a> {
    /// Returns while the target writes, and leaves the target stopped.
    fn catch(scene: &'a Scene) -> Self {
        let config = "[metadata]\npartitions = 1\ndelete_grace = '1s'\ndefault_policy = 'SINGLE'";
        let mut cluster = Cluster::start_in(scene, &scene.path(""), config, 1, &[1, 1]);
        let (bytes, volumes) = (content(1, 30 << 20), cluster.all_volumes());
        run(&cluster.store, &format!("volume lock {}", numbered(&volumes[1]))).ok();
        run(&cluster.store, &format!("object put c o {}", scene.file("o", &bytes).display())).ok();
        assert_eq!(chunk_files(&volumes[0]).len(), 1);
        run(&cluster.store, &format!("volume unlock {}", numbered(&volumes[1]))).ok();
        run(&cluster.store, "worker set deletions --pause 1h").ok();
        let target = Role::Chunk(1);
        let drain = cluster.store.spawn(&["volume", "drain", &numbered(&volumes[0]).to_string()]);
        as_soon_as("the target writes", PATIENCE, || {
            std::fs::read_dir(volumes[1].join("tmp")).unwrap().next()
        })
        .unwrap();
        cluster.daemon(target).freeze();
        Answer::finish(drain).ok();
        Self { scene, cluster, bytes, volumes, target }
    }

    fn write_on(&mut self) {
        self.cluster.daemon(self.target).signal(rustix::process::Signal::CONT);
        eventually("the target has the chunk", PATIENCE, || chunk_files(&self.volumes[1]).pop());
    }

    fn crash(&mut self) {
        self.cluster.kill_all_after(|| ());
        self.cluster.restart(&self.cluster.roles());
        self.cluster.store.wait_until_healthy();
    }

    /// The drain ends, and leaves one file for each object.
    fn finish(&self, objects: &[&str]) {
        let store = &self.cluster.store;
        run(store, "worker set deletions --resume").ok();
        run(store, &format!("volume drain {} --wait 50s", numbered(&self.volumes[0]))).ok();
        settle(self.scene, store, &self.volumes);
        assert_eq!(chunk_files(&self.volumes[1]).len(), objects.len());
        for object in objects {
            assert!(run(store, &format!("object get c {object} -")).ok().out == self.bytes);
        }
    }
}

#[test]
fn everything_dies_while_the_target_writes() {
    let scene = Scene::new();
    let mut moving = Move::catch(&scene);
    moving.crash();
    moving.finish(&["o"]);
}

#[test]
fn everything_dies_before_the_new_chunk_is_named() {
    let scene = Scene::new();
    let mut moving = Move::catch(&scene);
    moving.cluster.daemon(Role::Meta(0)).freeze();
    moving.write_on();
    moving.crash();
    moving.finish(&["o"]);
}

#[test]
fn an_object_is_linked_while_its_chunk_moves_and_everything_dies_before_the_old_one_is_deleted() {
    let scene = Scene::new();
    let mut moving = Move::catch(&scene);
    run(&moving.cluster.store, "object link c o c link").ok();
    moving.write_on();
    let source = numbered(&moving.volumes[0]);
    run(&moving.cluster.store, &format!("volume drain {source} --wait 50s")).ok();
    assert_eq!(chunk_files(&moving.volumes[0]).len(), 2);
    moving.crash();
    moving.finish(&["o", "link"]);
}
