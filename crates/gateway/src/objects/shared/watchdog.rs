//! Finds out whether this gateway can serve, and reports that to the metadata nodes.

use client::Client;
use diagnosis::{STALL_SECONDS, StallDetector};
use model::GatewayChecks;
use operator::{ClientExt, GatewayFault, GatewayReport};
use parking_lot::Mutex;
use std::{
    sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    time::Duration,
};
use tokio::{
    sync::Notify,
    time::{Instant, sleep, timeout},
};
use transport::activity::Recorder;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The interval between reports without a fault, and with one.
const REPORT_INTERVAL: Duration = Duration::from_secs(8);
const FAULT_INTERVAL: Duration = Duration::from_secs(2);

/// How long the last report may delay a shutdown.
const STOP_TIMEOUT: Duration = Duration::from_secs(1);

/// How long a gateway stays ready without a response from a leader, while the metadata nodes are within reach.
const BUSY_LEADER_TIME: Duration = Duration::from_secs(STALL_SECONDS as u64);

/// The fault of a gateway, if it has one.
#[derive(Default)]
pub struct Watchdog {
    state: Mutex<FaultState>,
    checks: Mutex<GatewayChecks>,
    changed: Notify,
    /// When the leader of the directory last answered a health check.
    leader_answered_at: Mutex<Option<Instant>>,
    /// Grows while requests advance.
    request_steps: AtomicU64,
    is_separate: AtomicBool,
}

#[derive(Default)]
struct FaultState {
    fault: Option<GatewayFault>,
    /// Whether the cluster and another gateway work meanwhile.
    is_own: bool,
}

impl Watchdog {
    pub fn is_stalled(&self) -> bool {
        self.state.lock().fault == Some(GatewayFault::Stalled)
    }

    /// Why a load balancer should send its clients to another gateway. Completes "this gateway".
    pub fn own_fault(&self) -> Option<&'static str> {
        let state = self.state.lock();
        match state.fault? {
            _ if !state.is_own => None,
            GatewayFault::Stalled => Some("is stalled"),
            _ => Some("cannot reach a part of the metadata"),
        }
    }

    /// Sets the checks that the reports carry.
    pub fn set_checks(&self, checks: GatewayChecks) {
        let mut last = self.checks.lock();
        if *last != checks {
            *last = checks;
            self.changed.notify_one();
        }
    }

    pub fn note_leader_answer(&self) {
        *self.leader_answered_at.lock() = Some(Instant::now());
    }

    /// Whether load may explain a health check that the leader has not answered. Load hits all gateways at once.
    pub fn may_leader_be_busy(&self, reaches_majorities: bool) -> bool {
        reaches_majorities
            && self.leader_answered_at.lock().is_some_and(|at| at.elapsed() < BUSY_LEADER_TIME)
    }

    /// Runs until it is dropped.
    pub async fn run(&self, requests: &Recorder, client: &Client, name: &str) {
        futures::future::join(self.check(requests, client), self.report(client, name)).await;
    }

    pub fn register_as_separate(&self) {
        self.is_separate.store(true, Relaxed);
        self.changed.notify_one();
    }

    /// Tells the metadata nodes not to miss this gateway.
    pub async fn report_stop(&self, client: &Client, name: &str) {
        if !self.is_separate.load(Relaxed) {
            return;
        }
        let report = GatewayReport { separate: true, stopped: true, ..GatewayReport::default() };
        let _ = timeout(STOP_TIMEOUT, client.cluster().report_gateway(name, report)).await;
    }

    async fn check(&self, requests: &Recorder, client: &Client) {
        // Transfers have their own detector, because listings and HEADs succeed without the disks.
        let mut of_transfers = StallDetector::default();
        let mut of_requests = StallDetector::default();
        loop {
            sleep(CHECK_INTERVAL).await;
            let transfers = client.take_transfer_progress();
            let (do_requests_wait, request_steps) = requests.take_progress();
            self.request_steps.store(request_steps, Relaxed);
            let are_transfers_stalled =
                of_transfers.check(transfers.waits_for_disk, transfers.steps);
            // A long copy shows its progress only in its transfers.
            let steps = request_steps + transfers.steps;
            let are_requests_stalled =
                of_requests.check(do_requests_wait && !transfers.waits_for_provider, steps);
            self.set_fault(if client.cluster().is_cut_off() {
                Some(GatewayFault::CutOff)
            } else if are_transfers_stalled || are_requests_stalled {
                Some(GatewayFault::Stalled)
            } else {
                None
            });
        }
    }

    fn set_fault(&self, fault: Option<GatewayFault>) {
        let mut state = self.state.lock();
        if state.fault == fault {
            return;
        }
        if fault == Some(GatewayFault::Stalled) {
            tracing::warn!(
                "the gateway is stalled: requests wait, and none advances; see `cairn top`"
            );
        }
        // The metadata nodes set these gauges too, but the gateway's report may not reach them.
        for (kind, of_kind) in
            [("gateway_stalled", GatewayFault::Stalled), ("link_broken", GatewayFault::CutOff)]
        {
            metrics::gauge!("cairn_problems", "kind" => kind).set(u8::from(fault == Some(of_kind)));
        }
        *state = FaultState { fault, is_own: false };
        self.changed.notify_one();
    }

    async fn report(&self, client: &Client, name: &str) {
        let cluster = client.cluster();
        let mut reported_steps = 0;
        loop {
            let steps = self.request_steps.load(Relaxed);
            let serving = std::mem::replace(&mut reported_steps, steps) != steps;
            let fault = self.state.lock().fault;
            let checks = self.checks.lock().clone();
            let separate = self.is_separate.load(Relaxed);
            let report = GatewayReport { fault, serving, checks, separate, stopped: false };
            if let Err(error) = cluster.report_gateway(name, report).await {
                tracing::debug!(%error, "cannot report the state of the gateway");
            }
            let Some(fault) = fault else {
                let _ = timeout(REPORT_INTERVAL, self.changed.notified()).await;
                continue;
            };
            // Each gateway reports before it asks, so the last one to fail finds no substitute, and stays ready.
            sleep(FAULT_INTERVAL).await;
            let is_own = cluster.is_own_fault(name, fault).await;
            let mut state = self.state.lock();
            state.is_own = is_own && state.fault == Some(fault);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_late_leader_is_excused_only_briefly_and_within_reach() {
        let watchdog = Watchdog::default();
        assert!(!watchdog.may_leader_be_busy(true), "no leader has ever answered");
        watchdog.note_leader_answer();
        assert!(watchdog.may_leader_be_busy(true));
        assert!(!watchdog.may_leader_be_busy(false));
        tokio::time::advance(BUSY_LEADER_TIME).await;
        assert!(!watchdog.may_leader_be_busy(true));
    }
}
