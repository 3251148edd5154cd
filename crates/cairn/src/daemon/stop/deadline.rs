//! Ends a daemon in time after a signal, even if every other thread hangs.

use super::ShutdownSignals;
use crate::failure::Exit;
use anyhow::Context;
use std::{
    sync::{OnceLock, mpsc},
    thread,
    time::Duration,
};

/// The time for a shutdown beyond its drain period. It covers the handover of partitions, [`super::CLOSE_TIMEOUT`] and the
/// audit log. With [`LOG_TIMEOUT`], it stays within the 15 seconds that the manual promises.
const TIME_BEYOND_DRAIN: Duration = Duration::from_secs(14);

/// How long the last log line may take. Standard error can be a full pipe, or a file on a hung disk.
const LOG_TIMEOUT: Duration = Duration::from_millis(500);

/// The drain period, from the moment that the daemon serves requests.
static DRAIN: OnceLock<Duration> = OnceLock::new();

/// Watches for signals on a thread of its own. Until [`allow_shutdown`], a signal ends the process immediately. That
/// needs a handler too, because process 1 of a container ignores signals for which it has none.
pub fn watch() -> anyhow::Result<()> {
    let (report, installed) = mpsc::channel();
    let watch = move || match install() {
        Ok((runtime, mut signals)) => {
            let _ = report.send(Ok(()));
            end_process(runtime.block_on(signals.next()));
        }
        Err(error) => drop(report.send(Err(error))),
    };
    let builder = thread::Builder::new().name("stop-deadline".to_owned());
    builder.spawn(watch).context("cannot start the thread that watches for signals")?;
    installed.recv()?
}

/// From now on, the daemon gets time to shut down gracefully. Its own handlers must be installed.
pub fn allow_shutdown(drain: Duration) {
    DRAIN.get_or_init(|| drain);
}

fn install() -> anyhow::Result<(tokio::runtime::Runtime, ShutdownSignals)> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build();
    let runtime = runtime.context("cannot watch for signals")?;
    let signals = runtime.block_on(async { ShutdownSignals::new() })?;
    Ok((runtime, signals))
}

fn end_process(signal: &'static str) -> ! {
    let Some(drain) = DRAIN.get() else {
        exit(Exit::Ok, move || tracing::info!(signal, "stopping before the start is complete"));
    };
    let limit = drain.saturating_add(TIME_BEYOND_DRAIN);
    thread::sleep(limit);
    exit(Exit::Failure, move || {
        tracing::error!(
            signal,
            ?limit,
            "the shutdown hangs, so the process exits: check the disks; the next start will run crash recovery"
        );
    })
}

/// Ends the process without a shutdown, after a last log line.
pub fn exit(code: Exit, log: impl FnOnce() + Send + 'static) -> ! {
    let (done, logged) = mpsc::channel();
    let _ = thread::Builder::new().spawn(move || {
        log();
        done.send(())
    });
    let _ = logged.recv_timeout(LOG_TIMEOUT);
    std::process::exit(code as i32)
}
