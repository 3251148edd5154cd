//! Work that goes on while nobody polls for its result.

use std::{future::pending, panic::resume_unwind};
use tokio::task::JoinHandle;
use tracing::Instrument;

/// Starts `work` in a task of its own, and returns its result. Dropping the returned future cancels the work, and a
/// panic passes to the caller.
///
/// For work that holds or awaits a shared lock or permit, if its caller may stop polling: in `buffered`, in a response
/// body, or in an application. Without a task, all other users of the lock would wait for that caller.
pub fn in_own_task<F>(work: F) -> impl Future<Output = F::Output> + Send + 'static
where
    F: Future<Output: Send> + Send + 'static,
{
    AbortOnDrop(tokio::spawn(work.in_current_span())).output()
}

pub(crate) struct AbortOnDrop<T>(pub(crate) JoinHandle<T>);

impl<T> AbortOnDrop<T> {
    async fn output(mut self) -> T {
        match (&mut self.0).await {
            Ok(output) => output,
            Err(error) if error.is_panic() => resume_unwind(error.into_panic()),
            // The runtime is shutting down, and drops the caller next.
            Err(_) => pending().await,
        }
    }
}

impl<T> Drop for AbortOnDrop<T> {
    fn drop(&mut self) {
        self.0.abort();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::sync::mpsc;

    #[tokio::test]
    async fn work_runs_unpolled_until_its_future_is_dropped() {
        let (sender, mut receiver) = mpsc::channel(1);
        let unpolled = in_own_task(async move {
            sender.send("started").await.unwrap();
            pending::<()>().await;
        });
        assert_eq!(receiver.recv().await, Some("started"));
        drop(unpolled);
        assert_eq!(receiver.recv().await, None);
    }

    #[tokio::test]
    #[should_panic(expected = "a bug")]
    async fn a_panic_reaches_the_caller() {
        in_own_task(async { panic!("a bug") }).await
    }
}
