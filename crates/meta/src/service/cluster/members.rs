//! The `Membership` service: nodes that join and leave.

use crate::{
    consensus::partition::RequestError,
    peers::clock_skew::MAX_JOIN_SKEW,
    service::{Services, read_failed},
};
use model::{
    Error, Members, NodeId,
    error_condition::{cluster_needs_level, join_clock_skew},
    level,
};
use proto::v1;
use state::{Command, SetMembers, read};
use std::net::SocketAddr;

impl Services {
    async fn members(&self) -> Result<Members, RequestError> {
        read::members(&*self.node.directory().linearizable_view().await?).map_err(read_failed)
    }

    pub(crate) async fn get_members(
        &self,
        _: v1::Empty,
    ) -> Result<v1::MembersReport, RequestError> {
        Ok(self.node.report_members(&self.members().await?).await.into())
    }

    /// Changes the members, one change at a time.
    async fn update_members(
        &self,
        change: impl FnOnce(&mut Members) -> Result<(), Error>,
    ) -> Result<Members, RequestError> {
        let _guard = self.node.workers.membership_lock.lock().await;
        let (directory, expected) = (self.node.directory(), self.members().await?);
        if directory.feature_level() < level::MEMBERS {
            return Err(cluster_needs_level(level::MEMBERS, directory.feature_level()).into());
        }
        let mut members = expected.clone();
        change(&mut members)?;
        if members != expected {
            let command =
                Command::SetMembers(Box::new(SetMembers { expected, members: members.clone() }));
            self.propose(directory, &self.node.seams.random_bytes::<16>(), command).await?;
        }
        Ok(members)
    }

    pub(crate) async fn join(&self, joiner: v1::JoinRequest) -> Result<v1::Empty, RequestError> {
        self.node.directory().check_is_leader()?;
        self.check_joiner(&joiner)?;
        let v1::JoinRequest { id, address, .. } = joiner;
        if self.node.identify(&address).await.ok().is_none_or(|responder| responder.id != id) {
            let why = format!(
                "cannot reach the new node at {address}: check its --advertise, and \
                 firewalls"
            );
            return Err(Error::unavailable(why).into());
        }
        self.update_members(|members| members.join(NodeId(id), &address)).await?;
        self.node.admission.set_address(id, &address);
        Ok(v1::Empty {})
    }

    fn check_joiner(&self, joiner: &v1::JoinRequest) -> Result<(), Error> {
        let (config, level) = (&self.node.config, self.node.directory().feature_level());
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
                "the cluster's number of partitions is {0}: empty the data directory, and \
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
        let ready = self.node.report_members(&self.members().await?).await.ready();
        let members = self
            .update_members(|members| match request.replace {
                true => request.nodes.iter().try_for_each(|name| members.replace(name)),
                false => members.remove(&request.nodes, &ready),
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

fn is_loopback(address: &str) -> bool {
    address.starts_with("localhost:")
        || address.parse::<SocketAddr>().is_ok_and(|socket| socket.ip().is_loopback())
}
