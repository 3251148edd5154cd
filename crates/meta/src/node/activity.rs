//! This node's part of the cluster's request statistics and traces. It covers the *native calls*, which clients make to
//! this node directly, and the requests of the gateways that report to this node.
//!
//! Everything is in memory and is pruned on access, so an idle node runs no timer.
//!
//! The `Recorder` counts the native calls. They are then added to the state like a gateway's report. A *watch* is a
//! running trace of requests, whose reader polls this node.

mod history;
mod servers;
#[cfg(test)]
mod tests;
mod watches;
mod window;

use super::{Node, NodeState};
use history::History;
use model::{
    Error,
    activity::{Activity, Report, TraceBatch, Watch},
};
use parking_lot::{Mutex, MutexGuard};
use servers::{ServerKind, Servers};
use std::sync::{Arc, OnceLock, Weak};
use tokio::task::JoinHandle;
use transport::activity::{ActiveRequest, Recorder, RequestProgress};
use watches::Watches;
use window::Window;

#[derive(Default)]
pub(super) struct NodeActivity {
    recorder: Arc<Recorder>,
    /// Lock order: first this mutex, then the recorder's.
    state: Mutex<ActivityState>,
    /// The task that collects the native calls. The first call starts it.
    collector: OnceLock<JoinHandle<()>>,
}

impl Drop for NodeActivity {
    fn drop(&mut self) {
        if let Some(collector) = self.collector.get() {
            collector.abort();
        }
    }
}

#[derive(Default)]
struct ActivityState {
    window: Window,
    history: History,
    servers: Servers,
    watches: Watches,
}

impl ActivityState {
    fn record(&mut self, report: Report, kind: ServerKind, now: u64) {
        self.history.record(&report.tables, now);
        self.window.record(report.tables, report.lost_reports);
        self.servers.record(report.server, kind, report.in_flight);
        for (id, batch) in report.traces {
            self.watches.deliver(id, batch);
        }
    }
}

impl Node {
    /// Counts a native call, until the result is dropped.
    pub(crate) fn begin_request(&self, progress: Arc<RequestProgress>) -> ActiveRequest {
        let recorder = &self.activity.recorder;
        self.activity.collector.get_or_init(|| {
            tokio::spawn(collect_when_due(Arc::downgrade(&self.inner), recorder.clone()))
        });
        recorder.begin(progress)
    }

    /// Adds a gateway's report, and returns the watches that the gateway must serve.
    pub(crate) fn record_activity(&self, report: Report) -> Vec<Watch> {
        let now = self.time();
        let mut state = self.activity.state.lock();
        state.record(report, ServerKind::Gateway, now);
        state.watches.active()
    }

    /// The activity of an account, or of the cluster if `account` is empty.
    pub(crate) fn recent_activity(
        &self,
        account: &str,
        seconds: u32,
        with_history: bool,
    ) -> Activity {
        let time = self.time();
        let mut state = self.collect_native_calls();
        let span = state.window.last(seconds);
        let in_flight = state.servers.in_flight(account);
        let gateways = state.servers.gateways();
        let history = if with_history { state.history.points(account, time) } else { Vec::new() };
        drop(state);

        let mut activity = Activity {
            time,
            account: account.to_owned(),
            millis: span.millis,
            tables: span.tables(account),
            in_flight,
            history,
            gateways,
            missing_nodes: Vec::new(),
            lost_reports: span.lost_reports(),
        };
        // An account's view does not name the cluster's servers.
        if !account.is_empty() {
            activity.gateways.clear();
            for record in activity.in_flight.iter_mut().chain(&mut activity.tables.slowest) {
                record.server.clear();
            }
        }
        activity
    }

    /// Takes the requests that a watch (a running trace) has queued, and renews the watch. Returns `None` if the watch
    /// had to be created.
    pub(crate) fn poll_watch(&self, watch: Watch) -> Result<Option<TraceBatch>, Error> {
        let mut state = self.collect_native_calls();
        let batch = state.watches.poll(watch)?;
        let is_new_watch = batch.is_none();
        if is_new_watch {
            self.activity.recorder.set_watches(state.watches.active());
        }
        Ok(batch)
    }

    /// Moves the recorder's counts into the state, and returns the state.
    fn collect_native_calls(&self) -> MutexGuard<'_, ActivityState> {
        let now = self.time();
        let recorder = &self.activity.recorder;
        let mut state = self.activity.state.lock();
        recorder.set_watches(state.watches.active());
        state.record(recorder.take(&self.config.address, now), ServerKind::Node, now);
        state
    }
}

async fn collect_when_due(node: Weak<NodeState>, recorder: Arc<Recorder>) {
    loop {
        recorder.due().await;
        let Some(inner) = node.upgrade() else { return };
        let node = Node { inner };
        drop(node.collect_native_calls());
    }
}
