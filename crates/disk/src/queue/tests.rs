use super::{WorkKind::*, *};
use std::{
    sync::mpsc,
    task::{Context, Waker},
    time::Duration,
};

/// Jobs that block their threads until this value is dropped.
struct HungJobs {
    _jobs: Vec<(Ticket, mpsc::Sender<()>)>,
}

fn hang(queue: &Arc<DiskQueue>, kind: WorkKind, count: usize) -> HungJobs {
    let submit = |_| {
        let (release, released) = mpsc::channel();
        (queue.clone().submit(kind, Box::new(move || _ = released.recv())), release)
    };
    HungJobs { _jobs: (0..count).map(submit).collect() }
}

fn queue_in(pool: &Arc<Pool>) -> Arc<DiskQueue> {
    Arc::new(DiskQueue::of(pool.clone()))
}

async fn read(queue: &Arc<DiskQueue>) {
    let work = crate::run_blocking(Some(queue.clone()), General, Box::new(|| Box::new(())));
    let read = tokio::time::timeout(Duration::from_secs(60), work).await;
    read.expect("not within 60 s: the read gets a thread");
}

#[tokio::test]
async fn hung_disks_leave_threads_for_the_others() {
    let pool = Pool::new(96);
    let queues = Vec::from_iter((0..9).map(|_| queue_in(&pool)));
    let _hung = Vec::from_iter(queues.iter().map(|queue| hang(queue, General, 100)));
    let threads = Vec::from_iter(queues.iter().map(|queue| queue.counts(General).running));
    assert_eq!(threads, [48, 24, 12, 6, 3, 2, 1, 1, 1]);
    read(&queue_in(&pool)).await;
}

#[tokio::test]
async fn a_caller_that_is_no_longer_polled_holds_up_nobody() {
    let queue = queue_in(&Pool::new(2));
    let hung = hang(&queue, General, 1);
    let mut paused = Box::pin(read(&queue));
    assert!(paused.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending());
    assert_eq!(queue.counts(General).queued, 1);
    drop(hung);
    read(&queue).await;
    paused.await;
}

#[tokio::test]
async fn a_read_passes_the_waiting_commits() {
    let queue = queue_in(&Pool::new(8));
    let _commits = hang(&queue, Commit, 100);
    read(&queue).await;
    assert_eq!(queue.counts(Commit), WorkCounts { queued: 96, running: 4, finished: 0 });
}

#[tokio::test]
async fn abandoned_jobs_leave_the_queue_of_a_hung_disk() {
    let queue = queue_in(&Pool::new(2));
    let _hung = hang(&queue, General, 1);
    drop(hang(&queue, General, 10));
    assert_eq!(queue.counts(General), WorkCounts { queued: 0, running: 1, finished: 0 });
}

#[tokio::test]
async fn a_panic_reaches_its_caller_and_the_queue_goes_on() {
    let queue = queue_in(&Pool::new(2));
    let work = crate::run_blocking(Some(queue.clone()), General, Box::new(|| panic!("planted")));
    assert!(tokio::spawn(work).await.is_err_and(|error| error.is_panic()));
    read(&queue).await;
}
