//! The reports of gateways about whether they can serve, and the separate gateways whose reports have ceased.

use super::RecentReports;
use disk::Disk;
use model::{
    Error,
    report::{AbsentGateway, GatewayStatus},
};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeMap,
    io,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};
use tokio::time::Instant;

/// How long a report counts. A gateway repeats it at least every ten seconds.
const LIFETIME_SECONDS: u64 = 15;

/// The age of its last report from which a separate gateway is absent.
const ABSENT_AFTER: Duration = Duration::from_secs(2 * LIFETIME_SECONDS);

const MAX_REPORTS: usize = 1024;
const MAX_NAME_BYTES: usize = 512;

/// How many retired gateways are remembered. An orchestrator gives each gateway another name.
const MAX_RETIRED: usize = 256;

/// Holds the separate gateways, so that one which does not return from a power cut is missed too.
const FILE: &str = "gateways.json";
const MAX_FILE_BYTES: u64 = 4 << 20;

/// The last report of each gateway.
pub struct GatewayStatuses {
    recent: RecentReports<String, GatewayStatus, LIFETIME_SECONDS>,
    separate: Mutex<SeparateGateways>,
    disk: Arc<dyn Disk>,
    path: PathBuf,
    /// The number of changes that are in the file. Locked during a write.
    saved_changes: Arc<tokio::sync::Mutex<u64>>,
}

struct SeparateGateways {
    by_name: BTreeMap<String, SeparateGateway>,
    /// How often a gateway has come or retired.
    changes: u64,
}

#[derive(Serialize, Deserialize)]
struct SeparateGateway {
    /// The arrival of its last report, or else the start of this node.
    #[serde(skip, default = "Instant::now")]
    awaited_since: Instant,
    /// When this node last heard of it, in microseconds.
    time: u64,
    /// Whether it was told to stop, or an operator has had it forgotten.
    retired: bool,
}

impl SeparateGateways {
    fn update(&mut self, name: &str, retired: bool, time: u64) {
        let before = self.by_name.get(name).map(|known| known.retired);
        if before.is_none() && self.by_name.len() >= MAX_REPORTS + MAX_RETIRED {
            return;
        }
        let gateway = SeparateGateway { awaited_since: Instant::now(), time, retired };
        self.by_name.insert(name.to_owned(), gateway);
        if before == Some(retired) {
            return;
        }
        self.changes += 1;
        let retired = self.by_name.iter().filter(|(_, gateway)| gateway.retired);
        if retired.clone().count() > MAX_RETIRED
            && let Some((oldest, _)) = retired.min_by_key(|(_, gateway)| gateway.time)
        {
            self.by_name.remove(&oldest.clone());
        }
    }
}

impl GatewayStatuses {
    pub(super) fn open(disk: Arc<dyn Disk>, data_dir: &Path) -> Self {
        let path = data_dir.join(FILE);
        let stored = disk::read_file(&*disk, &path, MAX_FILE_BYTES);
        let by_name = stored.and_then(|json| Ok(serde_json::from_slice(&json)?));
        let by_name = by_name.unwrap_or_else(|error| {
            if error.kind() != io::ErrorKind::NotFound {
                tracing::warn!(path = %path.display(), %error, "cannot read the list of gateways; check that all of them run");
            }
            BTreeMap::new()
        });
        let separate = Mutex::new(SeparateGateways { by_name, changes: 0 });
        let recent = RecentReports::default();
        Self { recent, separate, disk, path, saved_changes: Arc::default() }
    }

    /// Records a report that arrives at `time`.
    pub async fn record(&self, status: GatewayStatus, time: u64) -> Result<(), Error> {
        if status.gateway.len() > MAX_NAME_BYTES {
            return Err(Error::invalid("the name of the gateway is too long"));
        }
        if status.separate {
            self.separate.lock().update(&status.gateway, status.stopped, time);
        }
        let name = status.gateway.clone();
        self.recent.replace(name, (!status.stopped).then_some(status), MAX_REPORTS);
        self.save().await
    }

    /// Retires a separate gateway, until it reports again.
    pub async fn forget(&self, name: &str, time: u64) -> Result<(), Error> {
        if !self.separate.lock().by_name.contains_key(name) {
            return Err(Error::invalid(format!(
                "no gateway {name} has reported; `cairn status` names the silent ones"
            )));
        }
        self.separate.lock().update(name, true, time);
        self.save().await
    }

    /// Writes the file if it lacks a change. After a failure, the next report tries again.
    async fn save(&self) -> Result<(), Error> {
        let mut saved_changes = self.saved_changes.clone().lock_owned().await;
        let (changes, json) = match &*self.separate.lock() {
            separate if separate.changes == *saved_changes => return Ok(()),
            separate => (separate.changes, serde_json::to_vec(&separate.by_name)),
        };
        let (disk, path) = (self.disk.clone(), self.path.clone());
        let write = move || {
            disk::replace_file(&*disk, &path, &json?)?;
            *saved_changes = changes;
            io::Result::Ok(())
        };
        let written = disk::offload(&*self.disk, write).await;
        written.map_err(|error| Error::internal(format!("cannot write {FILE}: {error}")))
    }

    pub(crate) fn recent(&self) -> Vec<GatewayStatus> {
        self.recent.recent()
    }

    /// Includes the retired ones, because another node may have missed their last report.
    pub(crate) fn absent(&self) -> Vec<AbsentGateway> {
        let mut absent = Vec::new();
        for (name, gateway) in &self.separate.lock().by_name {
            let SeparateGateway { awaited_since, time, retired } = *gateway;
            if retired || awaited_since.elapsed() >= ABSENT_AFTER {
                let seconds = awaited_since.elapsed().as_secs();
                absent.push(AbsentGateway { gateway: name.clone(), seconds, retired, time });
            }
        }
        absent
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use disk::testing::{DiskDevice, Rng};
    use tokio::time::advance;

    async fn report(statuses: &GatewayStatuses, name: &str, stopped: bool) {
        let (gateway, separate) = (name.to_owned(), name != "server");
        let status = GatewayStatus { gateway, separate, stopped, ..Default::default() };
        statuses.record(status, 1).await.unwrap();
    }

    fn missed(statuses: &GatewayStatuses) -> Vec<String> {
        statuses.absent().into_iter().filter(|it| !it.retired).map(|it| it.gateway).collect()
    }

    #[tokio::test(start_paused = true)]
    async fn a_gateway_is_missed_until_it_is_back_or_forgotten_unless_it_was_stopped() {
        let device = DiskDevice::new(Rng(1));
        device.boot().create_dir_all(Path::new("/meta")).unwrap();
        let start = || GatewayStatuses::open(Arc::new(device.boot()), Path::new("/meta"));
        let statuses = start();
        for name in ["a", "b", "server", "stopped"] {
            report(&statuses, name, false).await;
        }
        report(&statuses, "stopped", true).await;

        device.lose_power();
        let statuses = start();
        advance(ABSENT_AFTER / 2).await;
        assert!(missed(&statuses).is_empty());
        advance(ABSENT_AFTER / 2).await;
        report(&statuses, "new", false).await;
        assert_eq!(missed(&statuses), ["a", "b"]);
        report(&statuses, "a", false).await;
        statuses.forget("b", 2).await.unwrap();
        assert!(missed(&statuses).is_empty() && statuses.forget("unknown", 2).await.is_err());

        report(&statuses, "b", false).await;
        for pod in 0..2 * MAX_RETIRED {
            report(&statuses, &pod.to_string(), true).await;
        }
        advance(Duration::from_hours(1000)).await;
        assert_eq!(missed(&statuses), ["a", "b", "new"]);
        assert_eq!(statuses.absent().len(), MAX_RETIRED + 3);
    }
}
