//! Verifies a node's address, and that only one instance of the node runs.
//!
//! A starting node announces its address. Each peer checks which process responds there and at the previously
//! known address. A copy of a data directory started beside the original is rejected, because it would act
//! under the same id. Otherwise the peers switch to the new address, and the leaders log it. That is safe,
//! because each message carries the id of its recipient.

use super::admission::{ADMISSION_GRACE, RETRY_DELAY};
use crate::{Error, node::Node, storage::boot_records::Boot};
use model::{ErrorKind, Subject};
use proto::v1;
use std::{collections::BTreeSet, time::Duration};
use tokio::time::Instant;

/// Timeout for identifying the process at an address: shorter than the timeout of the whole admission request.
const IDENTIFY_TIMEOUT: Duration = Duration::from_secs(1);

impl Node {
    /// Identifies the process that listens at an address.
    pub(crate) async fn identify(
        &self,
        address: &str,
    ) -> Result<v1::IdentifyResponse, model::Error> {
        let mut request = tonic::Request::new(v1::IdentifyRequest {});
        request.set_timeout(IDENTIFY_TIMEOUT);
        let response = self.peers.get(address)?.identify(request).await;
        Ok(response.map_err(|status| model::Error::unavailable(status.message()))?.into_inner())
    }

    /// Verifies that the process of member `id` responds at its `announced` address, or else at the known one, and
    /// records that address. `boot` identifies the process: each start of a node has its own. Passes if `id` is no
    /// member.
    ///
    /// # Errors
    /// [`ErrorKind::Conflict`] if another process responds instead, [`ErrorKind::Unavailable`] if none does.
    pub(crate) async fn check_address(
        &self,
        id: u64,
        boot: Boot,
        announced: &str,
    ) -> Result<(), model::Error> {
        let Some(known) = self.peer_set().nodes.remove(&id) else { return Ok(()) };
        let is_this_boot = |response: &v1::IdentifyResponse| {
            response.id == id && response.boot.is_some_and(|other| boot == other.into())
        };
        let has_new_address = !announced.is_empty() && announced != known;
        let has_moved = async {
            has_new_address
                && self.identify(announced).await.is_ok_and(|responder| is_this_boot(&responder))
        };
        let conflict = |why| Err(model::Error::new(ErrorKind::Conflict, Subject::Node, why));
        let (at_known, has_moved) = tokio::join!(biased; self.identify(&known), has_moved);
        let verified_address = match at_known {
            Ok(responder) if responder.id == id && !is_this_boot(&responder) => {
                return conflict(format!(
                    "it is already running at {known}; this data directory is a copy of that \
                     node's, so do not start it while the other process runs"
                ));
            }
            _ if has_moved => announced,
            Ok(responder) if responder.id == id => &known,
            Ok(responder) if !has_new_address => {
                let why = format!(
                    "its address in the cluster is {known}, but metadata node {} responds \
                     there; start each node with its own data directory at its own address",
                    responder.id
                );
                // A conflict stops the node. That is too harsh for a host name, which may just resolve to an outdated
                // IP address.
                let is_ip_address = known.parse::<std::net::SocketAddr>().is_ok();
                return if is_ip_address {
                    conflict(why)
                } else {
                    Err(model::Error::unavailable(why))
                };
            }
            _ => {
                let mut addresses = BTreeSet::from([known.as_str(), announced]);
                addresses.remove("");
                let addresses = Vec::from_iter(addresses).join(" or ");
                return Err(model::Error::unavailable(format!(
                    "metadata node {id} does not respond at {addresses}"
                )));
            }
        };
        self.admission.set_address(id, verified_address);
        Ok(())
    }

    /// Checks that this node is reachable, if it was started with a different address than the known one.
    ///
    /// # Errors
    /// Neither address leads to this process, or the known one leads to a copy of it.
    pub(crate) async fn check_own_address(&self) -> Result<(), Error> {
        let id = self.id();
        let address = &self.config.address;
        if self.peer_set().nodes.get(&id.0).is_none_or(|known| known == address) {
            return Ok(());
        }
        let misplaced = |why| Error::Misplaced { node: id, address: address.clone(), why };
        let started = Instant::now();
        loop {
            match self.check_address(id.0, self.admission.boot(), address).await {
                Ok(()) => return Ok(()),
                Err(error) if error.kind == ErrorKind::Conflict => {
                    return Err(misplaced(error.message));
                }
                Err(error) if started.elapsed() >= ADMISSION_GRACE => {
                    return Err(misplaced(format!(
                        "{error}. Set the address at which other nodes reach it with \
                         `--advertise`"
                    )));
                }
                Err(_) => tokio::time::sleep(RETRY_DELAY).await,
            }
        }
    }

    /// The addresses of other metadata nodes in the settings.
    pub(crate) fn configured_peers(&self) -> impl Iterator<Item = &String> {
        let config = &self.config;
        config.peers.iter().chain(&config.join).filter(|address| **address != config.address)
    }

    /// Warns about configured peers that are not members of the existing cluster.
    pub(crate) fn warn_of_unknown_peers(&self) {
        let members: BTreeSet<_> = self.peer_set().nodes.into_values().collect();
        let unknown: Vec<_> =
            self.configured_peers().filter(|address| !members.contains(*address)).collect();
        if !members.is_empty() && !unknown.is_empty() {
            tracing::warn!(
                unknown = model::text::listed(&unknown),
                members = model::text::listed(&members),
                "the setting `peers` or `join` has addresses of no known member. They are \
                 used only to find members that have moved; add a new member with `cairn \
                 join TOKEN --listen HOST:PORT`"
            );
        }
    }
}
