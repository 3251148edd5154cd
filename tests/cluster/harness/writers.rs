//! Writers that never overwrite, so that every object can be checked after a restore.

use super::{CHUNKED_BYTES, Scene, eventually, names, seeded_bytes};
use client::{Client, Source};
use parking_lot::Mutex;
use std::{
    ops::Range,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use tokio::task::JoinHandle;

const TIMEOUT: Duration = Duration::from_secs(180);

/// Number of writers. Each has its own container.
const WRITERS: u64 = 4;

/// Object sizes, used in rotation. The last is small enough for a pack.
const SIZES: [usize; 3] = [CHUNKED_BYTES, 150_000, 3_000];

/// The time between two objects of a writer.
const PAUSE: Duration = Duration::from_millis(100);

/// An object whose container, name and data follow from its number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct NumberedObject(pub u64);

impl NumberedObject {
    /// The name of its container.
    pub fn container(self) -> String {
        format!("kept{}", self.0 % WRITERS)
    }

    /// Its data.
    pub fn bytes(self) -> Vec<u8> {
        seeded_bytes(self.0, SIZES[self.0 as usize % SIZES.len()])
    }

    async fn put(self, client: &Client) -> Result<(), client::Error> {
        let (account, container, object) = names(&self.container(), &self.0.to_string());
        let put = client.put_object(&account, &container, &object, Source::from(self.bytes()));
        put.policy("THREECOPIES".parse().unwrap()).await.map(drop)
    }

    /// Stores objects, one after the other.
    pub fn store(scene: &Scene, client: &Client, numbers: Range<u64>) -> Vec<Self> {
        numbers.map(Self).inspect(|object| scene.run(object.put(client)).unwrap()).collect()
    }

    /// All objects in the listings of the writers' containers.
    pub fn list_all(scene: &Scene, client: &Client) -> Vec<Self> {
        let list_container = |writer| {
            let (account, container, _) = names(&Self(writer).container(), "any");
            let page = scene.run(client.list_objects(&account, &container).limit(10_000)).unwrap();
            page.items
                .into_iter()
                .map(|item| Self(item.entry().unwrap().name.as_str().parse().unwrap()))
        };
        (0..WRITERS).flat_map(list_container).collect()
    }

    /// Reads objects, and compares every byte.
    #[track_caller]
    pub fn check(scene: &Scene, client: &Client, objects: &[Self]) {
        for &object in objects {
            let (account, container, name) = names(&object.container(), &object.0.to_string());
            let read =
                async { client.get_object(&account, &container, &name).await?.bytes().await };
            match scene.run(read) {
                Ok(read) => assert!(read == object.bytes(), "{object:?} has the wrong data"),
                Err(error) => panic!("{object:?} is lost: {error}"),
            }
        }
    }
}

/// Writers that store one new object after the other.
pub struct ObjectWriters {
    acknowledged: Arc<Mutex<Vec<NumberedObject>>>,
    stop: Arc<AtomicBool>,
    tasks: Vec<JoinHandle<()>>,
}

impl ObjectWriters {
    /// Starts the writers, with object numbers from `first` upwards.
    pub fn start(scene: &Scene, client: &Client, first: u64) -> Self {
        let (acknowledged, stop) = (Arc::<Mutex<Vec<NumberedObject>>>::default(), Arc::default());
        let tasks = (0..WRITERS).map(|writer| {
            let (client, acknowledged) = (client.clone(), acknowledged.clone());
            let stop: Arc<AtomicBool> = Arc::clone(&stop);
            scene.runtime().spawn(async move {
                let objects = (first + writer..).step_by(WRITERS as usize).map(NumberedObject);
                for object in objects.take_while(|_| !stop.load(Ordering::Relaxed)) {
                    if object.put(&client).await.is_ok() {
                        acknowledged.lock().push(object);
                    }
                    tokio::time::sleep(PAUSE).await;
                }
            })
        });
        let tasks = tasks.collect();
        Self { acknowledged, stop, tasks }
    }

    /// The objects acknowledged by now.
    pub fn acknowledged(&self) -> Vec<NumberedObject> {
        self.acknowledged.lock().clone()
    }

    /// Waits until several more objects are acknowledged.
    #[track_caller]
    pub fn wait_for_progress(&self) {
        let target_count = self.acknowledged().len() + 6 * WRITERS as usize;
        eventually("objects are stored", TIMEOUT, || {
            (self.acknowledged().len() >= target_count).then_some(())
        });
    }

    /// Lets every writer finish its object.
    pub fn finish(self, scene: &Scene) -> Vec<NumberedObject> {
        self.stop.store(true, Ordering::Relaxed);
        for task in self.tasks {
            scene.run(task).unwrap();
        }
        self.acknowledged.lock().clone()
    }

    /// Aborts the writers during their uploads.
    pub fn abort(self) -> Vec<NumberedObject> {
        self.tasks.iter().for_each(JoinHandle::abort);
        self.acknowledged()
    }
}
