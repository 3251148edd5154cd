//! Reading a body in a task of its own, so that hashing it overlaps with storing it.

use futures::{
    StreamExt,
    stream::{self, BoxStream},
};
use parking_lot::Mutex;
use std::sync::Arc;
use tokio::{sync::mpsc, task::JoinHandle};

/// The maximum number of frames that are buffered for the reader.
const FRAMES_AHEAD: usize = 2;

/// Reads `frames` ahead in a task, which starts when the first frame is polled.
pub fn read_ahead<T: Send + 'static>(frames: BoxStream<'static, T>) -> BoxStream<'static, T> {
    let next = |mut ahead: ReadAhead<T>| async { Some((ahead.receiver.recv().await?, ahead)) };
    stream::once(async move { stream::unfold(ReadAhead::start(frames), next) })
        .flatten()
        .fuse()
        .boxed()
}

struct ReadAhead<T: Send + 'static> {
    frames: Arc<Mutex<BoxStream<'static, T>>>,
    receiver: mpsc::Receiver<T>,
    task: JoinHandle<()>,
}

impl<T: Send> ReadAhead<T> {
    fn start(frames: BoxStream<'static, T>) -> Self {
        let frames = Arc::new(Mutex::new(frames));
        let (shared, (sender, receiver)) = (frames.clone(), mpsc::channel(FRAMES_AHEAD));
        let mut source = stream::poll_fn(move |task| shared.lock().poll_next_unpin(task));
        let task = tokio::spawn(async move {
            while let Ok(permit) = sender.reserve().await
                && let Some(frame) = source.next().await
            {
                permit.send(frame);
            }
        });
        Self { frames, receiver, task }
    }
}

impl<T: Send> Drop for ReadAhead<T> {
    /// Drops the body immediately: the code that sends the response must know that it was left unread.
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
    async fn read_ahead_is_lazy_bounded_and_dropped_with_its_reader() {
        let frames_read = Arc::new(Semaphore::new(0));
        let counted = frames_read.clone();
        let endless = futures::stream::repeat_with(move || {
            counted.add_permits(1);
            "frame"
        });
        // The paused clock advances only when every task waits.
        let idle = || tokio::time::sleep(Duration::from_secs(1));
        let mut frames = read_ahead(endless.boxed());
        idle().await;
        assert_eq!(frames_read.available_permits(), 0);
        assert_eq!(frames.next().await, Some("frame"));
        idle().await;
        assert_eq!(frames_read.available_permits(), 1 + FRAMES_AHEAD);
        drop(frames);
        assert_eq!(Arc::strong_count(&frames_read), 1);
    }
}
