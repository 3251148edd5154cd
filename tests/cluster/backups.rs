//! The way that the README gives to copy the metadata of a store at work, and to put them back.

use crate::harness::{Cluster, Role, Scene, content, copy, eventually, names, replace};
use client::{Client, Source};
use parking_lot::Mutex;
use rustix::process::Signal;
use std::{
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use tokio::task::JoinHandle;

const PATIENCE: Duration = Duration::from_secs(180);

/// Writers at work, each in a container of its own.
const WRITERS: usize = 4;

/// Bytes of an object.
const SIZE: usize = 20_000;

/// An object: its writer, and its number there.
type Object = (usize, u64);

/// Writers that store one new object after the other.
struct Writers {
    acknowledged: Arc<Mutex<Vec<Object>>>,
    stop: Arc<AtomicBool>,
    tasks: Vec<JoinHandle<()>>,
}

fn place(object: Object) -> (String, String, u64) {
    let (writer, number) = object;
    (format!("kept{writer}"), number.to_string(), ((writer as u64) << 32) | number)
}

impl Writers {
    fn start(scene: &Scene, client: &Client) -> Self {
        let (acknowledged, stop) = (Arc::<Mutex<Vec<Object>>>::default(), Arc::default());
        let tasks = (0..WRITERS).map(|writer| {
            let (client, acknowledged) = (client.clone(), acknowledged.clone());
            let stop: Arc<AtomicBool> = Arc::clone(&stop);
            scene.runtime().spawn(async move {
                for number in 0.. {
                    if stop.load(Ordering::Relaxed) {
                        return;
                    }
                    let (container, object, seed) = place((writer, number));
                    let (account, container, object) = names(&container, &object);
                    let source = Source::from(content(seed, SIZE));
                    let put = client.put_object(&account, &container, &object, source);
                    if put.policy("THREECOPIES".parse().unwrap()).await.is_ok() {
                        acknowledged.lock().push((writer, number));
                    }
                }
            })
        });
        let tasks = tasks.collect();
        Self { acknowledged, stop, tasks }
    }

    /// The objects acknowledged by now.
    fn done(&self) -> Vec<Object> {
        self.acknowledged.lock().clone()
    }

    #[track_caller]
    fn go_on(&self) {
        let enough = self.done().len() + 10 * WRITERS;
        let look = || (self.done().len() >= enough).then_some(());
        eventually("objects are stored", PATIENCE, look);
    }

    fn finish(self, scene: &Scene) {
        self.stop.store(true, Ordering::Relaxed);
        scene.run(async {
            for task in self.tasks {
                task.await.unwrap();
            }
        });
    }
}

#[track_caller]
fn check(scene: &Scene, client: &Client, objects: &[Object]) {
    for &object in objects {
        let (container, name, seed) = place(object);
        let (account, container, name) = names(&container, &name);
        let read = async { client.get_object(&account, &container, &name).await?.bytes().await };
        let read = scene.run(read).unwrap_or_else(|error| panic!("{object:?} is lost: {error}"));
        assert!(read[..] == content(seed, SIZE)[..], "{object:?} is another");
    }
}

/// Copies the metadata while all nodes stand still, under steady writes; loses all of it later, and
/// puts the copies back.
fn put_back(nodes: usize) {
    let scene = Scene::new();
    let mut cluster = Cluster::start(&scene, nodes, &[3]);
    let client = cluster.store.client(PATIENCE);
    let metas: Vec<_> = (0..nodes).map(Role::Meta).collect();
    let copies: Vec<_> = (0..nodes).map(|n| scene.path(format!("copy{n}"))).collect();
    let writers = Writers::start(&scene, &client);
    writers.go_on();

    metas.iter().for_each(|&meta| cluster.daemon(meta).freeze());
    let kept = writers.done();
    for (&meta, to) in metas.iter().zip(&copies) {
        copy(&cluster.data(meta), to);
    }
    metas.iter().for_each(|&meta| cluster.daemon(meta).signal(Signal::CONT));
    // It is made anew of the log and the snapshots where it is left out.
    std::fs::remove_dir_all(copies[0].join("state")).unwrap();
    writers.go_on();
    writers.finish(&scene);

    metas.iter().for_each(|&meta| cluster.kill(meta));
    for (&meta, copy) in metas.iter().zip(&copies) {
        replace(&cluster.data(meta), copy);
    }
    cluster.restart(&metas);
    let client = cluster.store.client(PATIENCE);
    check(&scene, &client, &kept);
    let writers = Writers::start(&scene, &client);
    writers.go_on();
    let new = writers.done();
    writers.finish(&scene);
    check(&scene, &client, &new);
}

#[test]
fn the_metadata_of_three_nodes_are_put_back_from_copies_of_one_moment() {
    put_back(3);
}

#[test]
fn the_metadata_of_one_node_are_put_back() {
    put_back(1);
}

/// Copies parts of a data directory.
fn copy_parts(from: &Path, to: &Path, parts: &[&str]) {
    std::fs::create_dir_all(to).unwrap();
    for part in parts {
        match *part {
            "node.json" => drop(std::fs::copy(from.join(part), to.join(part)).unwrap()),
            _ => copy(&from.join(part), &to.join(part)),
        }
    }
}

#[test]
fn a_copy_made_part_by_part_of_a_node_at_work_is_refused_and_says_what_helps() {
    let scene = Scene::new();
    let mut cluster = Cluster::start(&scene, 1, &[3]);
    let client = cluster.store.client(PATIENCE);
    let node = Role::Meta(0);
    let (data, copied): (PathBuf, PathBuf) = (cluster.data(node), scene.path("copied"));
    let writers = Writers::start(&scene, &client);
    writers.go_on();
    cluster.daemon(node).freeze();
    let kept = writers.done();
    copy_parts(&data, &copied, &["log"]);
    cluster.daemon(node).signal(Signal::CONT);
    writers.go_on();
    writers.finish(&scene);
    cluster.stop(node);
    copy_parts(&data, &copied, &["node.json", "snapshots", "state"]);

    replace(&data, &copied);
    let refusal = cluster.refused(node);
    assert!(refusal.log.contains("remove `state` from it"), "{}", refusal.log);
    std::fs::remove_dir_all(data.join("state")).unwrap();
    cluster.restart(&[node]);
    check(&scene, &cluster.store.client(PATIENCE), &kept);
}
