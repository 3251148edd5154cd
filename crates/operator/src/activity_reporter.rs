//! Sends each of a gateway's activity reports to at most one metadata node, so that no request counts twice.

use crate::activity::{decode, encode};
use crate::cluster::Cluster;
use boxed::boxed;
use client::Error;
use model::activity::{Report, Tables, TraceBatch, Watch};
use proto::v1;
use std::collections::BTreeMap;

/// A node accepts messages of up to 4 MiB.
const MAX_REPORT_BYTES: usize = 3 << 20;

impl Cluster {
    /// The sender of one gateway's reports. Needs the cluster secret.
    #[doc(hidden)]
    pub fn activity_reporter(&self) -> ActivityReporter {
        ActivityReporter {
            cluster: self.clone(),
            turn: 0,
            watches: Vec::new(),
            losses: Losses::default(),
        }
    }
}

/// The sender of a gateway's reports, from [`Cluster::activity_reporter`].
#[doc(hidden)]
pub struct ActivityReporter {
    cluster: Cluster,
    /// The node's position in the map. Readers ask only the nodes of the map, so no address is remembered.
    turn: usize,
    watches: Vec<Watch>,
    losses: Losses,
}

impl ActivityReporter {
    /// Sends a report, and returns the watches to serve. After a failure the last watches stay in force, and the next
    /// report states the loss.
    #[boxed]
    pub async fn send(&mut self, report: Report) -> Vec<Watch> {
        let mut report = std::mem::take(&mut self.losses).add_to(report);
        // Set beforehand, because the caller may cancel this call.
        self.losses = Losses::of(&report);
        match self.deliver(&mut report).await {
            Ok(watches) => {
                self.watches = watches;
                self.losses = Losses::default();
            }
            Err(error) => tracing::debug!(%error, "cannot report the gateway's activity"),
        }
        self.watches.clone()
    }

    async fn deliver(&mut self, report: &mut Report) -> Result<Vec<Watch>, Error> {
        let request = v1::ReportActivityRequest { json: encode_within_limit(report)? };
        let map = self.cluster.cached_map().await?;
        let mut last_error = Error::unavailable("no metadata node is known");
        for _ in 0..map.nodes.len() {
            self.turn %= map.nodes.len();
            let address = &map.nodes[self.turn].address;
            let deadline = self.cluster.status_deadline();
            let failure = match self
                .cluster
                .metadata
                .report_activity(address, deadline, request.clone())
                .await
            {
                Ok(response) => return decode(&response),
                Err(failure) => failure,
            };
            self.turn += 1;
            if failure.may_be_applied {
                return Err(failure.error.into());
            }
            last_error = failure.error.into();
        }
        Err(last_error)
    }
}

/// The reports and traced requests that may not have reached a node.
#[derive(Default)]
struct Losses {
    reports: u64,
    requests_by_watch: BTreeMap<u64, u64>,
}

impl Losses {
    fn of(report: &Report) -> Self {
        let mut requests_by_watch = BTreeMap::<u64, u64>::new();
        for (id, batch) in &report.traces {
            *requests_by_watch.entry(*id).or_default() +=
                batch.dropped + batch.requests.len() as u64;
        }
        let has_counts = report.tables != Tables::default();
        Self { reports: report.lost_reports + u64::from(has_counts), requests_by_watch }
    }

    fn add_to(self, mut report: Report) -> Report {
        report.lost_reports += self.reports;
        for (id, dropped) in self.requests_by_watch {
            report.traces.push((id, TraceBatch { dropped, ..Default::default() }));
        }
        report
    }
}

/// Shortens the longest traces until the report fits, so that a broad filter does not cost a narrow one its requests.
fn encode_within_limit(report: &mut Report) -> Result<Vec<u8>, Error> {
    loop {
        let json = encode(&*report)?;
        let longest =
            report.traces.iter().map(|(_, batch)| batch.requests.len()).max().unwrap_or(0);
        if json.len() <= MAX_REPORT_BYTES || longest == 0 {
            return Ok(json);
        }
        let kept = longest * (MAX_REPORT_BYTES / 2) / json.len();
        for (_, batch) in &mut report.traces {
            batch.dropped += batch.requests.len().saturating_sub(kept) as u64;
            batch.requests.truncate(kept);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::activity::RequestRecord;

    fn batch(requests: usize) -> TraceBatch {
        let record = RequestRecord { object: "o".repeat(1000), ..Default::default() };
        TraceBatch { requests: vec![record; requests], ..Default::default() }
    }

    #[test]
    fn losses_add_up_until_a_report_arrives() {
        let mut busy = Report { traces: vec![(7, batch(2))], ..Default::default() };
        busy.tables.total.requests = 2;
        let second = Losses::of(&busy).add_to(busy);
        let third = Losses::of(&second).add_to(Report::default());
        assert_eq!(third.lost_reports, 2);
        assert_eq!(third.traces, [(7, TraceBatch { dropped: 4, ..Default::default() })]);
        assert_eq!(Losses::of(&third).add_to(Report::default()), third);
    }

    #[test]
    fn a_large_report_drops_requests_of_its_longest_trace() {
        let mut report =
            Report { traces: vec![(1, batch(3000)), (2, batch(5))], ..Default::default() };
        assert!(encode_within_limit(&mut report).unwrap().len() <= MAX_REPORT_BYTES);
        let longest = &report.traces[0].1;
        assert_eq!(longest.requests.len() as u64 + longest.dropped, 3000);
        assert_eq!(report.traces[1].1, batch(5));
    }
}
