//! The report on the metadata nodes.

use crate::v1::{self, members_report};
use model::{Member, MemberReport, MembersReport, NodeId};

impl From<MembersReport> for v1::MembersReport {
    fn from(MembersReport { nodes, groups, changed }: MembersReport) -> Self {
        let node = |MemberReport { member, votes, copied, leads, trouble }| {
            let Member { id, address, leaving } = member;
            members_report::Member { id: id.0, address, leaving, votes, copied, leads, trouble }
        };
        Self { nodes: nodes.into_iter().map(node).collect(), groups, changed }
    }
}

impl From<v1::MembersReport> for MembersReport {
    fn from(v1::MembersReport { nodes, groups, changed }: v1::MembersReport) -> Self {
        let node =
            |members_report::Member { id, address, leaving, votes, copied, leads, trouble }| {
                MemberReport {
                    member: Member { id: NodeId(id), address, leaving },
                    votes,
                    copied,
                    leads,
                    trouble,
                }
            };
        Self { nodes: nodes.into_iter().map(node).collect(), groups, changed }
    }
}
