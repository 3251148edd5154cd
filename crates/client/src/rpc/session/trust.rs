//! Adds TLS to a client's connections, and decides which servers it trusts.
//!
//! | The client has | It trusts |
//! |---|---|
//! | public keys | those keys |
//! | only an access key | the key that a metadata node has proved with the secret key |
//! | only a password | every key |
//! | only the daemons' key | no key |

use super::{AuthSession, Login, access_key::NO_LOGIN};
use crate::{
    Error,
    rpc::metadata::{MetadataRpc, NodeChannel},
};
use model::{AccessKeyId, ErrorKind, SecretKey, Subject, level};
use parking_lot::Mutex;
use proto::v1::{self, users_client::UsersClient};
use std::{collections::BTreeSet, sync::Arc};
use tokio::time::Instant;
use tonic::{Response, Status};
use transport::{Bearer, Channel, Connect, KeyExchange, PublicKey, TlsConnector};

const FALSE_SERVER: &str = "the server cannot prove that it has the secret key, so it is not of \
    your cluster: check the address, and who else can answer there";

const OLDER_SERVERS: &str = "the metadata nodes at this client's addresses run a release before \
    0.6, which cannot prove that it has the secret key: upgrade one of them, or give this client \
    the cluster's public key from `cairn secret status FILE`, for example in CAIRN_PUBLIC_KEY";

/// The TLS of a client.
pub(super) struct ServerTrust {
    tls: Arc<TlsConnector>,
    has_given_keys: bool,
}

impl AuthSession {
    /// Returns the connector for all connections of the client.
    pub(crate) fn secure(
        &mut self,
        network: Arc<dyn Connect>,
        keys: Vec<PublicKey>,
    ) -> Arc<dyn Connect> {
        if network.is_encrypted() {
            return network;
        }
        let has_given_keys = !keys.is_empty();
        let tls = Arc::new(match self.user {
            Some(Login::Password(..)) if !has_given_keys => TlsConnector::unpinned(network),
            _ => TlsConnector::new(network, keys),
        });
        self.trust = Some(ServerTrust { tls: tls.clone(), has_given_keys });
        tls
    }

    /// The public key of the first metadata node that completes a handshake.
    pub(crate) async fn presented_key(&self, metadata: &MetadataRpc) -> Result<PublicKey, Error> {
        let trust = self.trust.as_ref();
        let tls: &TlsConnector =
            &trust.ok_or_else(|| Error::internal("the client's connector hides the key"))?.tls;
        let deadline = metadata.call_deadline();
        let try_server = |address: String| async move {
            let address = address.as_str();
            let send =
                |_: NodeChannel| async move { handshake(tls, address).await.map(Response::new) };
            metadata.call_server(address, deadline, &send).await
        };
        let outcome =
            metadata.call_with_failover(deadline, |_| metadata.known_servers(), try_server).await;
        outcome
            .map(|(_, key)| key)
            .map_err(|failure| failure.or_unavailable("cannot get the cluster's public key"))
    }
}

impl ServerTrust {
    /// Has a metadata node prove its public key, and pins that key, unless the client was given one. Every login does
    /// this, so that the client follows a change of the key.
    pub(super) async fn pin_proven_key(
        &self,
        metadata: &MetadataRpc,
        id: &AccessKeyId,
        secret: &SecretKey,
        deadline: Instant,
    ) -> Result<(), Error> {
        if self.has_given_keys {
            return Ok(());
        }
        let search = &ProofSearch {
            network: self.tls.network(),
            id,
            secret,
            nonce: metadata.random_bytes(),
            deadline,
            older: Mutex::default(),
        };
        let try_server = |address: String| async move {
            let address = address.as_str();
            // The client's own channel trusts no key yet.
            let send = |_: NodeChannel| async move { search.ask(address).await.map(Response::new) };
            metadata.call_server(address, deadline, &send).await
        };
        let outcome = metadata
            .call_with_failover(deadline, |_| search.candidates(metadata), try_server)
            .await;
        match outcome {
            Ok((_, key)) => {
                self.tls.pin(key);
                Ok(())
            }
            Err(_) if search.candidates(metadata).is_empty() => Err(refusal(OLDER_SERVERS).into()),
            Err(failure) => Err(failure.or_unavailable(NO_LOGIN)),
        }
    }
}

/// The search for a metadata node that proves its public key. Nothing that the nodes say before that is trusted.
struct ProofSearch<'a> {
    network: Arc<dyn Connect>,
    id: &'a AccessKeyId,
    secret: &'a SecretKey,
    nonce: [u8; 32],
    deadline: Instant,
    /// The nodes that claim to be of an older release.
    older: Mutex<BTreeSet<String>>,
}

impl ProofSearch<'_> {
    fn candidates(&self, metadata: &MetadataRpc) -> Vec<String> {
        let mut addresses = metadata.known_servers();
        let older = self.older.lock();
        addresses.retain(|address| !older.contains(address));
        addresses
    }

    /// Returns the key of the node at `address`, if the node proves it.
    async fn ask(&self, address: &str) -> Result<PublicKey, Status> {
        let public_key = handshake(&TlsConnector::unpinned(self.network.clone()), address).await?;
        let pinned = Arc::new(TlsConnector::new(self.network.clone(), vec![public_key]));
        let timeout = self.deadline.saturating_duration_since(Instant::now());
        let channel = Channel::for_address(pinned, address, timeout)
            .map_err(|error| proto::to_status(&error))?;
        let exchange = KeyExchange { id: self.id.as_str(), public_key, nonce: self.nonce };
        let request = v1::KeyProofRequest {
            id: self.id.to_string(),
            public_key: public_key.0.to_vec(),
            nonce: self.nonce.to_vec(),
            proof: exchange.client_proof(self.secret),
        };
        let mut users = UsersClient::new(channel.with_credentials(Bearer::default(), None));
        let status = match users.exchange_key_proofs(request).await {
            Ok(response) => {
                // `blake3::Hash` compares in constant time.
                let expected = blake3::hash(&exchange.server_proof(self.secret));
                if blake3::hash(&response.into_inner().proof) != expected {
                    return Err(proto::to_status(&refusal(FALSE_SERVER)));
                }
                return Ok(public_key);
            }
            Err(status) => status,
        };
        if proto::level_of(&status).is_none_or(|known| known >= level::KEY_PROOFS) {
            return Err(status);
        }
        self.older.lock().insert(address.to_owned());
        Err(proto::to_status(&model::Error::unavailable(OLDER_SERVERS)))
    }
}

async fn handshake(tls: &TlsConnector, address: &str) -> Result<PublicKey, Status> {
    let presented = tls.presented_key(address).await;
    presented.map_err(|error| Status::unavailable(error.to_string()))
}

fn refusal(message: &str) -> model::Error {
    model::Error::new(ErrorKind::Unauthenticated, Subject::Request, message)
}
