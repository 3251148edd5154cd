//! Crashes and concurrent changes at each step of a chunk's move.

use super::*;
use crate::harness::as_soon_as;

/// The move of a chunk that is large enough to be interrupted.
struct InterruptedMove<'a> {
    scene: &'a Scene,
    cluster: TestCluster<'a>,
    bytes: Vec<u8>,
    /// The source, then the target.
    volumes: Vec<PathBuf>,
    target: DaemonId,
}

impl<'a> InterruptedMove<'a> {
    /// Starts a drain, and suspends the target server while it writes the chunk.
    fn start(scene: &'a Scene) -> Self {
        let config = "[metadata]\npartitions = 1\ndelete_grace = '1s'\ndefault_policy = 'SINGLE'";
        let mut cluster = TestCluster::start_in(scene, &scene.path(""), config, 1, &[1, 1]);
        let (bytes, volumes) = (seeded_bytes(1, 30 << 20), cluster.all_volumes());
        run(&cluster.store, &format!("volume lock {}", read_volume_id(&volumes[1]))).ok();
        run(&cluster.store, &format!("object put c o {}", scene.file("o", &bytes).display())).ok();
        assert_eq!(chunk_files(&volumes[0]).len(), 1);
        run(&cluster.store, &format!("volume unlock {}", read_volume_id(&volumes[1]))).ok();
        run(&cluster.store, "worker set deletions --pause 1h").ok();
        let target = DaemonId::Chunk(1);
        let drain =
            cluster.store.spawn(&["volume", "drain", &read_volume_id(&volumes[0]).to_string()]);
        as_soon_as("the target writes", TIMEOUT, || {
            std::fs::read_dir(volumes[1].join("tmp")).unwrap().next()
        })
        .unwrap();
        cluster.daemon(target).freeze();
        CliOutput::finish(drain).ok();
        Self { scene, cluster, bytes, volumes, target }
    }

    fn resume_target(&mut self) {
        self.cluster.daemon(self.target).signal(rustix::process::Signal::CONT);
        eventually("the target has the chunk", TIMEOUT, || chunk_files(&self.volumes[1]).pop());
    }

    fn crash(&mut self) {
        self.cluster.kill_all_after(|| ());
        self.cluster.restart(&self.cluster.daemon_ids());
        self.cluster.store.wait_until_healthy();
    }

    /// Completes the drain, and asserts that each object is left with one chunk file.
    fn finish(&self, objects: &[&str]) {
        let store = &self.cluster.store;
        run(store, "worker set deletions --resume").ok();
        run(store, &format!("volume drain {} --wait 50s", read_volume_id(&self.volumes[0]))).ok();
        wait_until_settled(self.scene, store, &self.volumes);
        assert_eq!(chunk_files(&self.volumes[1]).len(), objects.len());
        for object in objects {
            assert!(run(store, &format!("object get c {object} -")).ok().stdout == self.bytes);
        }
    }
}

#[test]
fn all_daemons_crash_while_the_target_writes() {
    let scene = Scene::new();
    let mut chunk_move = InterruptedMove::start(&scene);
    chunk_move.crash();
    chunk_move.finish(&["o"]);
}

#[test]
fn object_is_linked_during_a_move_and_all_crash_before_the_old_chunk_is_deleted() {
    let scene = Scene::new();
    let mut chunk_move = InterruptedMove::start(&scene);
    run(&chunk_move.cluster.store, "object link c o c link").ok();
    chunk_move.resume_target();
    let source = read_volume_id(&chunk_move.volumes[0]);
    run(&chunk_move.cluster.store, &format!("volume drain {source} --wait 50s")).ok();
    assert_eq!(chunk_files(&chunk_move.volumes[0]).len(), 2);
    chunk_move.crash();
    chunk_move.finish(&["o", "link"]);
}
