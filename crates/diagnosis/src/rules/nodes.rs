//! What a working metadata node is. Status, the verdict and "may stop" share this definition.

use super::stall::STALLED;
use crate::{DiskStatus, Kind, NodeStatus, Problem};
use model::ClusterMap;

/// The problems of a node that responds.
pub(crate) fn problems(map: &ClusterMap, node: &NodeStatus) -> Vec<Problem> {
    let name = || {
        let address = map.node(node.id).map_or("", |node| &node.address);
        format!("metadata node {} ({address})", node.id)
    };
    let mut problems = Vec::new();
    if let Some(why) = &node.trouble {
        let text = format!("{} is not ready: {why}", name());
        let kind = if why.contains(STALLED) { Kind::NodeStalled } else { Kind::NodeNotReady };
        problems.push(Problem { kind, text });
    }
    let Some(disk) = node.disk else { return problems };
    if disk.hangs {
        let text = format!(
            "the disk of {} hangs: a write to the node's log has not completed, and the node accepts \
             no changes until the disk responds",
            name()
        );
        problems.push(Problem { kind: Kind::NodeDiskHangs, text });
    }
    if disk.low {
        let why = shortage(disk);
        let text = format!("the disk of {} is nearly full: {why}; free some space on it", name());
        problems.push(Problem { kind: Kind::NodeDiskLow, text });
    }
    problems
}

fn shortage(disk: DiskStatus) -> String {
    let resume = DiskStatus::resumes_at(disk.reserve);
    let [free_mib, reserve, resume_mib] =
        [disk.free, disk.reserve, resume].map(|bytes| bytes >> 20);
    if disk.free < resume {
        format!(
            "{free_mib} MiB are free, the reserve is {reserve} MiB, and the node accepts only \
             deletes until {resume_mib} MiB are free"
        )
    } else {
        format!(
            "{free_mib} MiB are free, but the disk is low on inodes (`df -i`) or a quota is used \
             up, so the node accepts only deletes"
        )
    }
}
