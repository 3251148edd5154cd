//! Reading a body in a task of its own, so that hashing it overlaps with storing it.

use futures::{
    StreamExt,
    stream::{self, BoxStream},
};
use parking_lot::Mutex;
use std::sync::Arc;
use tokio::{sync::mpsc, task::JoinHandle};

/// Frames that the task may be ahead of the reader.
const FRAMES_AHEAD: usize = 2;

/// The same frames, read by a task that begins when the first is asked for.
pub fn read_ahead<T: Send + 'static>(frames: BoxStream<'static, T>) -> BoxStream<'static, T> {
    let next = |mut ahead: Ahead<T>| async { Some((ahead.read.recv().await?, ahead)) };
    stream::once(async move { stream::unfold(Ahead::begin(frames), next) }).flatten().fuse().boxed()
}

struct Ahead<T: Send + 'static> {
    frames: Arc<Mutex<BoxStream<'static, T>>>,
    read: mpsc::Receiver<T>,
    task: JoinHandle<()>,
}

impl<T: Send> Ahead<T> {
    fn begin(frames: BoxStream<'static, T>) -> Self {
        let frames = Arc::new(Mutex::new(frames));
        let (shared, (sender, read)) = (frames.clone(), mpsc::channel(FRAMES_AHEAD));
        let mut source = stream::poll_fn(move |task| shared.lock().poll_next_unpin(task));
        let task = tokio::spawn(async move {
            while let Ok(room) = sender.reserve().await
                && let Some(frame) = source.next().await
            {
                room.send(frame);
            }
        });
        Self { frames, read, task }
    }
}

impl<T: Send> Drop for Ahead<T> {
    /// Drops the body at once: the answer that follows must know that it was left unread.
    fn drop(&mut self) {
        self.task.abort();
        *self.frames.lock() = stream::empty().boxed();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;
    use tokio::sync::Semaphore;

    #[tokio::test(start_paused = true)]
    async fn reading_ahead_is_lazy_and_bounded_and_ends_with_its_reader() {
        let read = Arc::new(Semaphore::new(0));
        let counted = read.clone();
        let endless = futures::stream::repeat_with(move || {
            counted.add_permits(1);
            "frame"
        });
        // The paused clock advances only when every task waits.
        let idle = || tokio::time::sleep(Duration::from_secs(1));
        let mut frames = read_ahead(endless.boxed());
        idle().await;
        assert_eq!(read.available_permits(), 0);
        assert_eq!(frames.next().await, Some("frame"));
        idle().await;
        assert_eq!(read.available_permits(), 1 + FRAMES_AHEAD);
        drop(frames);
        assert_eq!(Arc::strong_count(&read), 1);
    }
}
