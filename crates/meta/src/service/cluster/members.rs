//! The `Membership` service: nodes that join and leave.
//!
//! The metadata nodes form one or more *replica sets*, each with its own partitions. Set 0 (`SetId::FIRST`) holds the
//! directory, and is the only set of a small cluster. A set's *members* are its nodes, and its *voters* are the members
//! that vote in Raft. These calls only record the wanted members in the directory; a worker then changes the Raft
//! groups.

use crate::{
    consensus::partition::RequestError,
    peers::clock_skew::MAX_JOIN_SKEW,
    service::Services,
    worker::members::{
        members_command,
        rules::{MIN_VOTERS, check_departure, check_join},
    },
};
use diagnosis::{is_loopback, outage::SetOutage};
use model::{
    Error, ErrorKind, MAX_VOTERS, Members, MembersReport, NodeId, SetId, SetLayout, Subject,
    rejection::join_clock_skew,
};
use proto::v1;
use state::read;
use std::{collections::BTreeSet, sync::Arc};

impl Services {
    pub(super) async fn latest_layout(&self) -> Result<Arc<SetLayout>, RequestError> {
        let view = self.node.directory().linearizable_view().await?;
        Ok(read::set_layout(&*view).map(Arc::new)?)
    }

    pub(crate) async fn get_members(
        &self,
        _: v1::Empty,
    ) -> Result<v1::MembersReport, RequestError> {
        Ok(self.node.report_members(&self.latest_layout().await?).await?.into())
    }

    /// Changes the members of a set, one change at a time.
    async fn update_members(
        &self,
        set: SetId,
        change: impl FnOnce(&SetLayout, &mut Members) -> Result<(), Error>,
    ) -> Result<Members, RequestError> {
        let _guard = self.node.workers.membership_lock.lock().await;
        let layout = self.latest_layout().await?;
        let expected = layout.sets.get(&set).map(|set| set.members.clone()).unwrap_or_default();
        let mut members = expected.clone();
        change(&layout, &mut members)?;
        if members != expected {
            let command = members_command(set, expected, members.clone());
            self.propose(self.node.directory(), &self.node.seams.random_bytes::<16>(), command)
                .await?;
        }
        Ok(members)
    }

    /// Nodes of release 0.5 join a further set under this name.
    pub(crate) async fn join_set(
        &self,
        joiner: v1::JoinRequest,
    ) -> Result<v1::Empty, RequestError> {
        self.join(joiner).await
    }

    pub(crate) async fn join(&self, joiner: v1::JoinRequest) -> Result<v1::Empty, RequestError> {
        self.node.directory().check_is_leader()?;
        self.check_joiner(&joiner)?;
        let set = SetId(joiner.set);
        let v1::JoinRequest { id, address, .. } = joiner;
        let is_reachable =
            self.node.identify(&address).await.is_ok_and(|responder| responder.id == id);
        if !is_reachable {
            let why = format!(
                "cannot reach the new node at {address}: check its --advertise, and \
                 firewalls"
            );
            return Err(Error::unavailable(why).into());
        }
        // A single node keeps copies of its metadata on the volumes. They must be erased before it gets a peer: a node
        // that took over from such a copy would forget this node's votes.
        let _without_copies = self.node.copies.pause().await?;
        self.update_members(set, |layout, members| match layout.set_of(NodeId(id)) {
            // The node repeats its request.
            Some(known) if known == set => Ok(()),
            Some(known) => Err(Error::invalid(format!(
                "node {id} belongs to set {known}: to join set {set}, move its metadata directory aside"
            ))),
            None if set == SetId::FIRST => members.join(NodeId(id), &address),
            None => {
                check_accepts_nodes(layout, set, members)?;
                members.size = members.size.max(MIN_VOTERS as u32);
                members.join(NodeId(id), &address)?;
                check_join(&*self.node.registry.logged_map()?, set, members)
            }
        })
        .await?;
        self.node.admission.set_address(id, &address);
        Ok(v1::Empty {})
    }

    fn check_joiner(&self, joiner: &v1::JoinRequest) -> Result<(), Error> {
        let config = &self.node.config;
        let level = self.node.directory().feature_level();
        if is_loopback(&joiner.address) != is_loopback(&config.address) {
            return Err(Error::invalid(format!(
                "{} and {} cannot reach each other, because one is a loopback address: \
                 restart that node with another --listen or --advertise",
                joiner.address, config.address
            )));
        }
        if joiner.level < level {
            return Err(Error::invalid(format!(
                "the cluster is at feature level {level}, which this node does not support: \
                 install the newer release"
            )));
        }
        if joiner.partitions != config.partitions {
            return Err(Error::invalid(format!(
                "the cluster's number of partitions is {0}: move the metadata directory aside, and \
                 start with --partitions {0}",
                config.partitions
            )));
        }
        let skew = joiner.clock.abs_diff(self.node.time());
        if u128::from(skew) > MAX_JOIN_SKEW.as_micros() {
            return Err(join_clock_skew(skew));
        }
        Ok(())
    }

    pub(crate) async fn change_members(
        &self,
        request: v1::ChangeMembersRequest,
    ) -> Result<v1::ChangeMembersResponse, RequestError> {
        let layout = self.latest_layout().await?;
        let set = set_of_nodes(&layout, &request.nodes)?;
        let report = self.node.report_members(&layout).await?;
        let ready = report.ready();
        let members = self
            .update_members(set, |layout, members| {
                if request.replace {
                    check_majority(layout, set, members, &report)?;
                    for name in &request.nodes {
                        members.replace(name, set)?;
                    }
                } else {
                    members.remove(&request.nodes, &ready)?;
                }
                if layout.has_sets() {
                    let (map, goals) = self.node.registry.map_and_goals()?;
                    check_departure(&map, &goals, set, members)?;
                }
                Ok(())
            })
            .await?;
        let leaving = members
            .nodes
            .iter()
            .filter(|member| member.leaving)
            .map(|member| member.id.0)
            .collect();
        Ok(v1::ChangeMembersResponse { leaving })
    }
}

/// Checks that a set other than set 0 can get a node now. The node retries after these errors.
fn check_accepts_nodes(layout: &SetLayout, set: SetId, members: &Members) -> Result<(), Error> {
    let first_set = layout.directory_members();
    let voters = first_set.voters.len().min(first_set.size as usize);
    if ![MIN_VOTERS, MAX_VOTERS].contains(&voters) {
        return Err(Error::unavailable(format!(
            "set {set} can form once set 0 has three or five voters, and set 0 has {voters}: see \
             `cairn member list`"
        )));
    }
    let all_leave = !members.nodes.is_empty() && members.nodes.iter().all(|member| member.leaving);
    if members.voters.is_empty() && all_leave {
        return Err(Error::unavailable(format!("set {set} is still being removed")));
    }
    Ok(())
}

/// Rejects a replacement that the partitions of a set could not commit. Set 0 needs no check: without its majority,
/// the call would not have come this far.
fn check_majority(
    layout: &SetLayout,
    set: SetId,
    members: &Members,
    report: &MembersReport,
) -> Result<(), Error> {
    let has_partitions = layout
        .assignments
        .values()
        .any(|assignment| assignment.home.set == set || assignment.voting().set == set);
    let voters = report.nodes.iter().filter(|node| members.voters.contains(&node.id));
    let working = voters.filter(|node| node.trouble.is_none()).count();
    let has_majority = 2 * working > members.voters.len();
    if set == SetId::FIRST || !has_partitions || has_majority {
        return Ok(());
    }
    let steps = SetOutage::steps_for(&report.nodes, |id| members.voters.contains(&id));
    let message = format!("set {set} has no majority, so its nodes cannot be replaced: {steps}");
    Err(Error::new(ErrorKind::Conflict, Subject::Node, message))
}

/// The set of the nodes with these ids or addresses.
fn set_of_nodes(layout: &SetLayout, names: &[String]) -> Result<SetId, Error> {
    if !layout.has_sets() {
        return Ok(SetId::FIRST);
    }
    // `directory_members` has the nodes of all sets, but only the voters of set 0. The lookup needs all voters, because
    // it prefers the voter if two nodes share an address.
    let mut all_members = layout.directory_members();
    all_members.voters.extend(layout.sets.values().flat_map(|set| &set.members.voters));
    let mut sets = BTreeSet::new();
    for name in names {
        sets.extend(layout.set_of(all_members.find_by_name(name)?.id));
    }
    if sets.len() > 1 {
        return Err(Error::invalid("the nodes belong to different sets: change one set at a time"));
    }
    Ok(sets.pop_first().unwrap_or(SetId::FIRST))
}
