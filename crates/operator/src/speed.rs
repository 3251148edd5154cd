//! Gathers what the verdict on speed needs.

use crate::cluster::Cluster;
use boxed::boxed;
use diagnosis::{SpeedReport, daemon_findings};
use model::activity::Activity;

impl Cluster {
    /// Explains what delays these requests. Disks, links and background work are examined only for the activity of the
    /// whole cluster, and the report says if they were not. Starts no census, and wakes no disk.
    #[doc(hidden)]
    #[boxed]
    pub async fn speed(&self, activity: &Activity) -> SpeedReport {
        let from_requests = SpeedReport::new(activity, None, &[]);
        if from_requests.is_idle || !activity.account.is_empty() {
            return from_requests;
        }
        let Ok(mut survey) = self.survey().await else { return from_requests };
        self.confirm_links(&mut survey).await;
        let findings = daemon_findings(&survey.map, &survey.nodes);
        let reports = survey.nodes.iter().flat_map(|status| &status.links);
        let busy = reports.filter(|report| report.processors_exhausted);
        let busy_daemons = Vec::from_iter(busy.map(|report| report.daemon.as_str()));
        SpeedReport::with_busy_daemons(activity, Some(&survey), &findings, &busy_daemons)
    }
}
