//! The report on the metadata nodes.

use crate::v1::{self, members_report};
use model::{Member, MemberReport, MembersReport, NodeId};

impl From<MemberReport> for members_report::Member {
    fn from(MemberReport { member, votes, copied, leads, trouble }: MemberReport) -> Self {
        let Member { id, address, leaving } = member;
        Self { id: id.0, address, leaving, votes, copied, leads, trouble }
    }
}

impl From<members_report::Member> for MemberReport {
    fn from(node: members_report::Member) -> Self {
        let members_report::Member { id, address, leaving, votes, copied, leads, trouble } = node;
        Self { member: Member { id: NodeId(id), address, leaving }, votes, copied, leads, trouble }
    }
}

impl From<MembersReport> for v1::MembersReport {
    fn from(MembersReport { nodes, groups, changed }: MembersReport) -> Self {
        Self { nodes: nodes.into_iter().map(Into::into).collect(), groups, changed }
    }
}

impl From<v1::MembersReport> for MembersReport {
    fn from(v1::MembersReport { nodes, groups, changed }: v1::MembersReport) -> Self {
        Self { nodes: nodes.into_iter().map(Into::into).collect(), groups, changed }
    }
}
