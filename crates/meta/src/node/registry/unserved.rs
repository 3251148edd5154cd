//! What the chunk servers report about the paths at which they serve no volume.

use model::{Absence, EmptyPath, Liveness, Volume, VolumeId};
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

/// The last report of each chunk server, by its address.
pub(super) struct UnservedPaths {
    reports: BTreeMap<String, (Instant, ServerReport)>,
    /// The age at which a report is outdated.
    lifetime: Duration,
}

#[derive(PartialEq, Eq)]
pub(super) struct ServerReport {
    /// Why paths fail to open, one sentence each.
    pub errors: Vec<String>,
    pub empty_paths: Vec<EmptyPath>,
}

impl UnservedPaths {
    pub fn new(lifetime: Duration) -> Self {
        Self { reports: BTreeMap::new(), lifetime }
    }

    /// Returns whether the report differs from the server's last one.
    pub fn record(&mut self, address: &str, report: ServerReport) -> bool {
        let is_changed = self.of_server(address) != Some(&report);
        if is_changed {
            self.reports.retain(|_, (at, _)| at.elapsed() <= self.lifetime);
        }
        self.reports.insert(address.to_owned(), (Instant::now(), report));
        is_changed
    }

    fn of_server(&self, address: &str) -> Option<&ServerReport> {
        let (at, report) = self.reports.get(address)?;
        (at.elapsed() <= self.lifetime).then_some(report)
    }

    fn recent(&self) -> impl Iterator<Item = (&str, &ServerReport)> {
        self.reports.keys().filter_map(|address| Some((&**address, self.of_server(address)?)))
    }

    /// Sets the [`Absence`] of the volumes whose servers run without them.
    pub fn mark(&self, volumes: &mut [Volume], has_heartbeat: impl Fn(VolumeId) -> bool) {
        for volume in volumes.iter_mut().filter(|volume| !has_heartbeat(volume.id)) {
            volume.vitals.absence = self.of_server(&volume.address).map(|it| it.absence(None));
        }
        for (address, report) in self.recent() {
            for empty in &report.empty_paths {
                let is_awaited = |volume: &Volume| {
                    volume.identity == empty.identity
                        && (volume.address == address
                            || (!has_heartbeat(volume.id) && may_be_at(volume, address, volumes)))
                };
                if let Some(at) = volumes.iter().position(is_awaited) {
                    volumes[at].vitals.absence = Some(report.absence(Some(empty.clone())));
                    volumes[at].liveness = Liveness::Down;
                    // The error of the call that first missed the disk would not tell the cause.
                    volumes[at].trouble = Some(
                        "its volume.json is missing; its disk may have been unmounted".to_owned(),
                    );
                }
            }
        }
        for volume in volumes.iter_mut().filter(|volume| !has_heartbeat(volume.id)) {
            // The server's last report on the volume is out of date.
            if volume.vitals.absence.as_ref().is_some_and(|absence| !absence.is_unlisted()) {
                volume.trouble = Some("its chunk server is running without it".to_owned());
            }
        }
    }

    /// One sentence for each unserved path, except those that the [marked](Self::mark) `volumes` account for.
    pub fn sentences(&self, volumes: &[Volume]) -> Vec<String> {
        let mut sentences = Vec::new();
        for (address, report) in self.recent() {
            let unused = report
                .empty_paths
                .iter()
                .filter(|empty| volumes.iter().all(|volume| volume.empty_path() != Some(*empty)));
            for why in report.errors.iter().cloned().chain(unused.map(diagnosis::unused_path_text))
            {
                sentences.push(format!("chunk server {address} is not serving a volume: {why}"));
            }
        }
        sentences
    }
}

impl ServerReport {
    fn absence(&self, empty_path: Option<EmptyPath>) -> Absence {
        Absence { empty_path, unopened_paths: self.errors.len() as u32 }
    }
}

/// Whether a server may be the volume's own at a new address, and not one that the disk has left.
fn may_be_at(volume: &Volume, address: &str, volumes: &[Volume]) -> bool {
    let mut there = volumes.iter().filter(|other| other.address == address).peekable();
    there.peek().is_none() || there.any(|other| other.location.host() == volume.location.host())
}
