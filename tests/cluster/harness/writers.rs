//! Writers that never overwrite, so that every object can be checked after a restore.

use super::{Scene, content, eventually, names};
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

const PATIENCE: Duration = Duration::from_secs(180);

/// Writers at work, each in a container of its own.
const WRITERS: u64 = 4;

/// Bytes of the objects, in turn. The last is small enough for a pack.
const SIZES: [usize; 3] = [20_000, 150_000, 3_000];

/// The time between two objects of a writer.
const PAUSE: Duration = Duration::from_millis(100);

/// An object, by its number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Numbered(pub u64);

impl Numbered {
    /// The name of its container.
    pub fn container(self) -> String {
        format!("kept{}", self.0 % WRITERS)
    }

    /// Its content.
    pub fn bytes(self) -> Vec<u8> {
        content(self.0, SIZES[self.0 as usize % SIZES.len()])
    }

    async fn put(self, client: &Client) -> Result<(), client::Error> {
        let (account, container, object) = names(&self.container(), &self.0.to_string());
        let put = client.put_object(&account, &container, &object, Source::from(self.bytes()));
        put.policy("THREECOPIES".parse().unwrap()).await.map(drop)
    }

    /// Stores objects, one after the other.
    pub fn store(scene: &Scene, client: &Client, numbers: Range<u64>) -> Vec<Self> {
        numbers.map(Self).inspect(|it| scene.run(it.put(client)).unwrap()).collect()
    }

    /// All that the store lists.
    pub fn listed(scene: &Scene, client: &Client) -> Vec<Self> {
        let of = |writer| {
            let (account, container, _) = names(&Self(writer).container(), "any");
            let page = scene.run(client.list_objects(&account, &container).limit(10_000)).unwrap();
            page.items
                .into_iter()
                .map(|it| Self(it.entry().unwrap().name.as_str().parse().unwrap()))
        };
        (0..WRITERS).flat_map(of).collect()
    }

    /// Reads objects, and compares every byte.
    #[track_caller]
    pub fn check(scene: &Scene, client: &Client, objects: &[Self]) {
        for &object in objects {
            let (account, container, name) = names(&object.container(), &object.0.to_string());
            let read =
                async { client.get_object(&account, &container, &name).await?.bytes().await };
            match scene.run(read) {
                Ok(read) => assert!(read == object.bytes(), "{object:?} is another"),
                Err(error) => panic!("{object:?} is lost: {error}"),
            }
        }
    }
}

/// Writers that store one new object after the other.
pub struct Writers {
    acknowledged: Arc<Mutex<Vec<Numbered>>>,
    stop: Arc<AtomicBool>,
    tasks: Vec<JoinHandle<()>>,
}

impl Writers {
    /// Sets them to work, with numbers from `first` on.
    pub fn start(scene: &Scene, client: &Client, first: u64) -> Self {
        let (acknowledged, stop) = (Arc::<Mutex<Vec<Numbered>>>::default(), Arc::default());
        let tasks = (0..WRITERS).map(|writer| {
            let (client, acknowledged) = (client.clone(), acknowledged.clone());
            let stop: Arc<AtomicBool> = Arc::clone(&stop);
            scene.runtime().spawn(async move {
                let objects = (first + writer..).step_by(WRITERS as usize).map(Numbered);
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
    pub fn done(&self) -> Vec<Numbered> {
        self.acknowledged.lock().clone()
    }

    /// Waits until some more are.
    #[track_caller]
    pub fn go_on(&self) {
        let enough = self.done().len() + 6 * WRITERS as usize;
        eventually("objects are stored", PATIENCE, || (self.done().len() >= enough).then_some(()));
    }

    /// Lets every writer finish its object.
    pub fn finish(self, scene: &Scene) -> Vec<Numbered> {
        self.stop.store(true, Ordering::Relaxed);
        for task in self.tasks {
            scene.run(task).unwrap();
        }
        self.acknowledged.lock().clone()
    }

    /// Ends them in the middle of their objects.
    pub fn abort(self) -> Vec<Numbered> {
        self.tasks.iter().for_each(JoinHandle::abort);
        self.done()
    }
}
