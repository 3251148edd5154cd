//! The `Membership` service: nodes that join and leave.

use super::{Services, needs_level, read_failed, refuse};
use crate::partition::Refusal;
use model::{Error, Members, NodeId};
use proto::v1::{self, membership_server::Membership};
use state::{Command, MEMBERS_LEVEL, SetMembers, read};
use std::net::SocketAddr;
use tonic::{Request, Response, Status};

/// The clock of a node that joins may be off by so many microseconds.
const CLOCK_SLACK: u64 = 1_000_000;

impl Services {
    async fn members(&self) -> Result<Members, Refusal> {
        read::members(&*self.0.directory().read().await?).map_err(read_failed)
    }

    /// Changes the members, one change at a time.
    async fn change(
        &self,
        change: impl FnOnce(&mut Members) -> Result<(), Error>,
    ) -> Result<Members, Refusal> {
        let _turn = self.0.0.board.members.lock().await;
        let (directory, expected) = (self.0.directory(), self.members().await?);
        if directory.level() < MEMBERS_LEVEL {
            return Err(needs_level(MEMBERS_LEVEL, directory.level()).into());
        }
        let mut members = expected.clone();
        change(&mut members)?;
        if members != expected {
            let command =
                Command::SetMembers(Box::new(SetMembers { expected, members: members.clone() }));
            self.propose(directory, &self.0.0.seams.bytes::<16>(), command).await?;
        }
        Ok(members)
    }

    async fn let_join(&self, joiner: v1::JoinRequest) -> Result<v1::Empty, Refusal> {
        self.0.directory().check_leads()?;
        self.check_joiner(&joiner)?;
        let v1::JoinRequest { id, address, .. } = joiner;
        if self.0.identify(&address).await.ok().is_none_or(|there| there.id != id) {
            let why = format!(
                "the new node is not reached at {address}: check its --advertise, and firewalls"
            );
            return Err(Error::unavailable(why).into());
        }
        self.change(|members| members.join(NodeId(id), &address)).await?;
        self.0.0.standing.found_at(id, &address);
        Ok(v1::Empty {})
    }

    fn check_joiner(&self, joiner: &v1::JoinRequest) -> Result<(), Error> {
        let (config, level) = (&self.0.0.config, self.0.directory().level());
        if is_loopback(&joiner.address) != is_loopback(&config.address) {
            return Err(Error::invalid(format!(
                "{} and {} cannot reach each other, because one is an address of its own machine alone: \
                 restart that node with another --listen or --advertise",
                joiner.address, config.address
            )));
        }
        if joiner.level < level {
            return Err(Error::invalid(format!(
                "the cluster is at level {level}: install the newer release"
            )));
        }
        if joiner.partitions != config.partitions {
            return Err(Error::invalid(format!(
                "the cluster has {0} partitions: empty the data directory, and start with --partitions {0}",
                config.partitions
            )));
        }
        let off = joiner.clock.abs_diff(self.0.time());
        if off > CLOCK_SLACK {
            let why =
                format!("the new node's clock is {:.1} s off: synchronise it", off as f64 / 1e6);
            return Err(Error::unavailable(why));
        }
        Ok(())
    }

    async fn let_leave(
        &self,
        request: v1::ChangeMembersRequest,
    ) -> Result<v1::ChangeMembersResponse, Refusal> {
        let ready = self.0.report_members(&self.members().await?).await.ready();
        let members = self
            .change(|members| match request.replace {
                true => request.nodes.iter().try_for_each(|name| members.replace(name)),
                false => members.remove(&request.nodes, &ready),
            })
            .await?;
        let leaving = members.nodes.iter().filter(|it| it.leaving).map(|it| it.id.0).collect();
        Ok(v1::ChangeMembersResponse { leaving })
    }
}

fn is_loopback(address: &str) -> bool {
    address.starts_with("localhost:")
        || address.parse::<SocketAddr>().is_ok_and(|it| it.ip().is_loopback())
}

#[tonic::async_trait]
impl Membership for Services {
    async fn join(&self, request: Request<v1::JoinRequest>) -> Result<Response<v1::Empty>, Status> {
        self.let_join(request.into_inner()).await.map(Response::new).map_err(refuse)
    }

    async fn get_members(
        &self,
        _: Request<v1::Empty>,
    ) -> Result<Response<v1::MembersReport>, Status> {
        let members = self.members().await.map_err(refuse)?;
        Ok(Response::new(self.0.report_members(&members).await.into()))
    }

    async fn change_members(
        &self,
        request: Request<v1::ChangeMembersRequest>,
    ) -> Result<Response<v1::ChangeMembersResponse>, Status> {
        self.let_leave(request.into_inner()).await.map(Response::new).map_err(refuse)
    }

    async fn create_token(
        &self,
        request: Request<v1::CreateTokenRequest>,
    ) -> Result<Response<v1::CreateTokenResponse>, Status> {
        self.put_token(request.into_inner()).await.map(Response::new).map_err(refuse)
    }

    async fn redeem_token(
        &self,
        request: Request<v1::RedeemTokenRequest>,
    ) -> Result<Response<v1::RedeemTokenResponse>, Status> {
        if !request.get_ref().console && request.extensions().get::<transport::Plain>().is_some() {
            return Err(refuse(Error::invalid("a machine's token is redeemed over TLS alone")));
        }
        self.redeem(request.into_inner()).await.map(Response::new).map_err(refuse)
    }
}
