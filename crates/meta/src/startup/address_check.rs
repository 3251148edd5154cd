//! Where a node is, and that it is there only once.
//!
//! A node that starts tells its address. Each peer looks who answers there, and at the address that it knew.
//! A copy of a data directory that is started beside the original is refused: it would act under the
//! original's name. Otherwise peers use the new address from then on, and the leaders write it down. That is
//! safe, because each message names the node that it is for.

use crate::{
    Error,
    admission::{GRACE, PAUSE},
    node::Node,
    witness::Boot,
};
use model::{ErrorKind, Subject};
use proto::v1;
use std::{collections::BTreeSet, time::Duration};
use tokio::time::Instant;

/// How long the process at an address may take to give its id: less than the node that
/// waits to be admitted gives its peers for the whole answer.
const PATIENCE: Duration = Duration::from_secs(1);

impl Node {
    /// Asks who listens at an address.
    pub(crate) async fn identify(
        &self,
        address: &str,
    ) -> Result<v1::IdentifyResponse, model::Error> {
        let mut request = tonic::Request::new(v1::IdentifyRequest {});
        request.set_timeout(PATIENCE);
        let answer = self.0.peers.get(address)?.identify(request).await;
        Ok(answer.map_err(|status| model::Error::unavailable(status.message()))?.into_inner())
    }

    /// Finds a start of a member at the address that it `told`, or at the known one.
    ///
    /// # Errors
    /// [`ErrorKind::Conflict`] if another process answers in its place, [`ErrorKind::Unavailable`] if
    /// none does.
    pub(crate) async fn check_place(
        &self,
        id: u64,
        boot: Boot,
        told: &str,
    ) -> Result<(), model::Error> {
        let Some(known) = self.circle().nodes.remove(&id) else { return Ok(()) };
        // An older version does not say which start it is, and this node does.
        let is_this_start = |answer: &v1::IdentifyResponse| {
            answer.id == id && answer.boot.map_or(id != self.id().0, |other| boot == other.into())
        };
        let has_moved = async {
            !told.is_empty()
                && told != known
                && self.identify(told).await.is_ok_and(|it| is_this_start(&it))
        };
        let conflict = |why| Err(model::Error::new(ErrorKind::Conflict, Subject::Node, why));
        let found = match tokio::join!(biased; self.identify(&known), has_moved) {
            (Ok(there), _) if there.id == id && !is_this_start(&there) => {
                return conflict(format!(
                    "it runs already, at {known}; this data directory is a copy of that node's, so \
                     leave it off while the other process runs"
                ));
            }
            (_, true) => told,
            (Ok(there), false) if there.id == id => &known,
            (Ok(there), false) if told.is_empty() || told == known => {
                return conflict(format!(
                    "the cluster knows it at {known}, where metadata node {} answers; start each \
                     node with its own data directory at its own address",
                    there.id
                ));
            }
            (_, false) => {
                let both =
                    BTreeSet::from([known.as_str(), told]).into_iter().filter(|it| !it.is_empty());
                let both = Vec::from_iter(both).join(" or ");
                return Err(model::Error::unavailable(format!(
                    "metadata node {id} does not answer at {both}"
                )));
            }
        };
        self.0.standing.found_at(id, found);
        Ok(())
    }

    /// Checks that this node is reached, if it was started with another address than the known one.
    ///
    /// # Errors
    /// Neither leads to this process, or the known one to a copy of it.
    pub(crate) async fn check_own_place(&self) -> Result<(), Error> {
        let (id, address) = (self.id(), &self.0.config.address);
        if self.circle().nodes.get(&id.0).is_none_or(|known| known == address) {
            return Ok(());
        }
        let misplaced = |why| Error::Misplaced { node: id, address: address.clone(), why };
        let started = Instant::now();
        loop {
            match self.check_place(id.0, self.0.standing.boot(), address).await {
                Ok(()) => return Ok(()),
                Err(error) if error.kind == ErrorKind::Conflict => {
                    return Err(misplaced(error.message));
                }
                Err(error) if started.elapsed() >= GRACE => {
                    return Err(misplaced(format!(
                        "{error}. Say where others reach it with `--advertise`"
                    )));
                }
                Err(_) => tokio::time::sleep(PAUSE).await,
            }
        }
    }

    /// The addresses of other metadata nodes in the settings.
    pub(crate) fn given_peers(&self) -> impl Iterator<Item = &String> {
        let config = &self.0.config;
        config.peers.iter().chain(&config.join).filter(|it| **it != config.address)
    }

    /// Warns of peers in the settings that are not members of the cluster, which exists.
    pub(crate) fn compare_peers(&self) {
        let members: BTreeSet<_> = self.circle().nodes.into_values().collect();
        let strangers: Vec<_> = self.given_peers().filter(|it| !members.contains(*it)).collect();
        if !members.is_empty() && !strangers.is_empty() {
            tracing::warn!(
                ?strangers,
                ?members,
                "the setting `peers` or `join` names addresses at which no member is known. Members that \
                 have moved are looked for there; `cairn join` adds one"
            );
        }
    }
}
