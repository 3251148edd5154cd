//! Signals and shutdown.

pub mod deadline;

use crate::failure::{Exit, InterruptedError};
use anyhow::Context;
use std::{future::Future, time::Duration};
use tokio::{
    signal::unix::{SignalKind, signal},
    sync::watch,
};

/// The timeout for shutdown after the listeners have drained. The process then exits, and the next start
/// recovers as after a crash.
pub const CLOSE_TIMEOUT: Duration = Duration::from_secs(10);

/// A shutdown signal for every part of the process. Cheap to clone.
#[derive(Clone)]
pub struct StopSignal {
    triggered: watch::Sender<bool>,
    /// How long requests in flight may continue after the signal.
    pub drain: Duration,
}

impl StopSignal {
    /// A signal without a drain period.
    pub fn new() -> Self {
        Self::draining(Duration::ZERO)
    }

    /// A signal for listeners, whose requests may continue for `drain`.
    pub fn draining(drain: Duration) -> Self {
        Self { triggered: watch::Sender::new(false), drain }
    }

    /// Triggers the shutdown.
    pub fn trigger(&self) {
        self.triggered.send_replace(true);
    }

    /// Resolves once the shutdown is triggered.
    pub fn wait(&self) -> impl Future<Output = ()> + Send + 'static {
        let mut receiver = self.triggered.subscribe();
        async move {
            // A dropped sender also means shutdown.
            let _ = receiver.wait_for(|stop| *stop).await;
        }
    }
}

/// How long cancelled uploads have to delete their chunks. Garbage collection finds the rest.
const CLEANUP_DELAY: Duration = Duration::from_millis(300);

/// Runs a command until it finishes or a signal arrives. A signal drops the command, which cleans up its
/// unfinished work.
pub async fn unless_interrupted(
    command: impl Future<Output = anyhow::Result<Exit>>,
) -> anyhow::Result<Exit> {
    let mut signals = ShutdownSignals::new()?;
    let signal = tokio::select! {
        result = command => return result,
        signal = signals.next() => signal,
    };
    tokio::time::sleep(CLEANUP_DELAY).await;
    Err(anyhow::Error::new(InterruptedError(signal)))
}

/// The signals that shut a process down.
pub struct ShutdownSignals {
    terminate: tokio::signal::unix::Signal,
    interrupt: tokio::signal::unix::Signal,
    /// SIGHUP, which is sent when the terminal closes. `None` if the parent process set it to be ignored, as `nohup`
    /// does: a handler would undo that.
    hang_up: Option<tokio::signal::unix::Signal>,
}

impl ShutdownSignals {
    /// Installs the signal handlers.
    pub fn new() -> anyhow::Result<Self> {
        let install = |kind| signal(kind).context("cannot install a signal handler");
        let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
        let hang_up = SignalKind::hangup();
        let hang_up = (!is_ignored(&status, hang_up)).then(|| install(hang_up)).transpose()?;
        Ok(Self {
            terminate: install(SignalKind::terminate())?,
            interrupt: install(SignalKind::interrupt())?,
            hang_up,
        })
    }

    /// Waits for the next signal and returns its name.
    pub async fn next(&mut self) -> &'static str {
        let hung_up = async {
            match &mut self.hang_up {
                Some(signal) => {
                    signal.recv().await;
                }
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            () = hung_up => "SIGHUP",
            _ = self.terminate.recv() => "SIGTERM",
            _ = self.interrupt.recv() => "SIGINT",
        }
    }
}

/// Whether a process ignores a signal according to its `/proc/PID/status`. True if the mask is missing.
fn is_ignored(status: &str, signal: SignalKind) -> bool {
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let mask = mask.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok());
    mask.is_none_or(|mask| (mask >> (signal.as_raw_value() - 1)) & 1 == 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_ignored_sighup_stays_ignored() {
        let hang_up = |status| is_ignored(status, SignalKind::hangup());
        assert!(hang_up("SigBlk:\t0000000000000000\nSigIgn:\t0000000000001001\n"));
        assert!(!hang_up("SigBlk:\t0000000000000001\nSigIgn:\t0000000000001000\n"));
        assert!(hang_up(""));
    }
}
