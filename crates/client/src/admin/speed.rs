//! Gathers what the verdict on speed needs.

use crate::Cluster;
use boxed::boxed;
use diagnosis::SpeedReport;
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
        let Ok(survey) = self.survey().await else { return from_requests };
        let responding: Vec<_> = survey.nodes.iter().map(|node| node.id).collect();
        let links = self.link_warnings(&survey.map, &responding).await;
        SpeedReport::new(activity, Some(&survey), &links)
    }
}
