//! What a working metadata node is. Status, the verdict and "may stop" share this definition.

use crate::{DiskStatus, Finding, NodeStatus, status::released::is_stall};
use model::{ClusterMap, NodeId};

/// The problems of a node that responds.
pub(crate) fn problems(map: &ClusterMap, status: &NodeStatus) -> Vec<Finding> {
    let node = status.id;
    let address = || address_of(map, node);
    let mut problems = Vec::new();
    if let Some(why) = status.trouble.clone() {
        problems.push(match is_stall(&why) {
            true => Finding::NodeStalled { node, address: address(), why },
            false => Finding::NodeNotReady { node, address: address(), why },
        });
    }
    let Some(disk) = status.disk else { return problems };
    if disk.hangs {
        problems.push(Finding::NodeDiskHangs { node, address: address() });
    }
    if disk.low {
        problems.push(Finding::NodeDiskLow { node, address: address(), disk });
    }
    problems
}

/// Empty for a node that is no member.
pub(super) fn address_of(map: &ClusterMap, node: NodeId) -> String {
    map.node(node).map(|node| node.address.clone()).unwrap_or_default()
}

/// What a low disk lacks.
pub(crate) fn shortage(disk: DiskStatus) -> String {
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
