//! What all daemons share: metrics, listeners and graceful shutdown.

use super::{
    exporter,
    stop::{CLOSE_TIMEOUT, ShutdownSignals, StopSignal, deadline},
};
use crate::config::{MetricsDetail, usable_memory};
use metrics_exporter_prometheus::PrometheusHandle;
use operator::ClientExt;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use std::{future::Future, time::Duration};
use tokio::{net::TcpListener, task::JoinHandle};
use transport::{App, BUFFERS, Budget, BufferUse, OlderCallers, Secret};

/// How often the recorder moves samples into its histograms; pending samples use memory.
const METRICS_INTERVAL: Duration = Duration::from_secs(5);

/// Further uploads would only hold their batches while they wait for a thread, so they get single stripes.
const LARGE_BATCHES_PER_THREAD: usize = 16;

/// The maximum number of listeners of a daemon: cluster traffic, S3, Swift, public containers and the console.
const MAX_LISTENERS: u64 = 5;

/// The file descriptors that a daemon needs for its connections and its files.
const NEEDED_DESCRIPTORS: u64 = MAX_LISTENERS * transport::MAX_CONNECTIONS as u64 + 16_384;

/// Raises the limit of open files. Shells set a low limit, and the process exits if its connections leave no descriptor
/// for the next file of the Raft log.
fn raise_descriptor_limit() {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    if current.is_none_or(|current| current >= NEEDED_DESCRIPTORS) {
        return;
    }
    let limit = maximum.map_or(NEEDED_DESCRIPTORS, |maximum| maximum.min(NEEDED_DESCRIPTORS));
    let raised = setrlimit(Resource::Nofile, Rlimit { current: Some(limit), maximum });
    if limit < NEEDED_DESCRIPTORS || raised.is_err() {
        tracing::warn!(
            limit,
            needed = NEEDED_DESCRIPTORS,
            "the limit of open files is low: raise the hard limit (ulimit -Hn, LimitNOFILE)"
        );
    }
}

/// Starts to record metrics; the handle renders them.
pub fn record_metrics(detail: MetricsDetail) -> anyhow::Result<PrometheusHandle> {
    let handle = exporter::install(detail)?;
    let recorder = handle.clone();
    tokio::spawn(async move {
        loop {
            tokio::time::sleep(METRICS_INTERVAL).await;
            recorder.run_upkeep();
        }
    });
    Ok(handle)
}

/// Exports the use of the memory for transfers, returns idle buffers to the system, and drops expired cache entries.
pub fn watch_memory(memory: Budget) {
    BUFFERS.set_limit(usize::try_from(memory.capacity() / 8).unwrap_or(usize::MAX));
    let threads = tokio::runtime::Handle::current().metrics().num_workers();
    BUFFERS.set_max_optional(BufferUse::Upload, LARGE_BATCHES_PER_THREAD * threads);
    tokio::spawn(async move {
        loop {
            metrics::gauge!("cairn_transfer_memory_limit_bytes").set(memory.capacity() as f64);
            metrics::gauge!("cairn_transfer_memory_bytes").set(memory.used() as f64);
            tokio::time::sleep(METRICS_INTERVAL).await;
            let _ = tokio::task::spawn_blocking(|| BUFFERS.release_idle()).await;
            let _ = tokio::task::spawn_blocking(transport::sweep_caches).await;
        }
    });
}

/// Probes and reports the links of the daemon with this address or name; never returns.
pub async fn watch_links(client: &client::Client, daemon: &str) -> anyhow::Error {
    match client.cluster().watch_links(daemon).await {}
}

/// The gauge whose label has the fingerprints of the secrets that a daemon runs with.
pub const SECRET_GAUGE: &str = "cairn_secret_info";

/// Enables TLS for an app, and exports the fingerprints of the daemon's secrets as a metric.
pub fn with_tls(app: App, secret: &Secret, older_callers: OlderCallers) -> anyhow::Result<App> {
    metrics::gauge!(SECRET_GAUGE, "fingerprints" => secret.fingerprints().join(" ")).set(1.0);
    Ok(app.with_tls(secret, older_callers)?)
}

/// A running daemon.
pub struct DaemonProcess {
    signals: ShutdownSignals,
    stop: StopSignal,
    serving: Vec<JoinHandle<()>>,
}

impl DaemonProcess {
    /// Starts serving `app`.
    pub fn start(listener: TcpListener, app: App, stop: StopSignal) -> anyhow::Result<Self> {
        raise_descriptor_limit();
        transport::load::watch();
        // Connections may use three quarters of the descriptors. The rest is for files, and for connections to other
        // daemons.
        let descriptors = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
        transport::limit_connections(descriptors / 4 * 3, usable_memory());
        let signals = ShutdownSignals::new()?;
        deadline::allow_shutdown(stop.drain);
        let stopped = Box::pin(stop.wait());
        let serving = tokio::spawn(transport::serve_tcp(listener, app, stopped, stop.drain));
        Ok(Self { signals, stop, serving: vec![serving] })
    }

    /// Adds listeners to wait for during shutdown.
    pub fn add_listeners(&mut self, serving: JoinHandle<()>) {
        self.serving.push(serving);
    }

    /// Runs `start`, then waits until a signal arrives or until `start` or `failure` yields an error. In either case
    /// the caller must then shut down gracefully.
    pub async fn run(
        &mut self,
        start: impl Future<Output = anyhow::Result<()>>,
        failure: impl Future<Output = anyhow::Error>,
    ) -> anyhow::Result<()> {
        let work = async {
            match start.await {
                Ok(()) => std::future::pending().await,
                Err(error) => error,
            }
        };
        let error = tokio::select! {
            signal = self.signals.next() => {
                tracing::info!(signal, "shutting down: waiting for in-flight requests");
                return Ok(());
            }
            error = work => error,
            error = failure => error,
        };
        tracing::error!(error = format!("{error:#}"), "shutting down after an error");
        Err(error)
    }

    /// Drains the listeners, then runs `close`, each with a timeout. Fails if `close` times out, or if a second signal
    /// aborts the shutdown.
    pub async fn shutdown(mut self, close: impl Future<Output = ()>) -> anyhow::Result<()> {
        self.stop.trigger();
        let graceful_shutdown = async {
            for serving in self.serving {
                if let Err(error) = serving.await {
                    tracing::error!(%error, "a listener task failed");
                }
            }
            tokio::time::timeout(CLOSE_TIMEOUT, close).await.is_ok()
        };
        let is_closed = tokio::select! {
            is_closed = graceful_shutdown => is_closed,
            signal = self.signals.next() => {
                anyhow::bail!("a second signal, {signal}, aborted the shutdown: the next start will run crash recovery")
            }
        };
        anyhow::ensure!(
            is_closed,
            "the shutdown timed out: check the disks; the next start will run crash recovery"
        );
        tracing::info!("shutdown complete");
        Ok(())
    }
}
