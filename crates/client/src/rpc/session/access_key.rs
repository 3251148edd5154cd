//! The login with an S3 access key.

use super::trust::ServerTrust;
use crate::{
    Error,
    rpc::metadata::{MetadataRpc, NodeChannel},
};
use model::{AccessKeyId, PartitionId, SecretKey};
use proto::v1::{self, users_client::UsersClient};
use tokio::time::Instant;

/// Begins the error of a login that got no definite response.
pub(super) const NO_LOGIN: &str = "cannot log in: check that the store runs, and that the address is \
    its internal one (port 7800 by default), and not that of S3";

/// Answers a challenge of the directory's leader, and retries until there is a definite response.
pub(super) async fn log_in(
    metadata: &MetadataRpc,
    trust: Option<&ServerTrust>,
    id: &AccessKeyId,
    secret: &SecretKey,
    deadline: Instant,
) -> Result<v1::LoginResponse, Error> {
    if let Some(trust) = trust {
        trust.pin_proven_key(metadata, id, secret, deadline).await?;
    }
    let try_server = |address: String| async move {
        let send = |channel: NodeChannel| async move {
            let mut users = UsersClient::new(channel);
            let challenge = users.get_login_challenge(v1::Empty {}).await?.into_inner().challenge;
            let proof = transport::login_proof(id.as_str(), secret, &challenge);
            let request = v1::AccessKeyLoginRequest { id: id.to_string(), challenge, proof };
            users.login_with_access_key(request).await
        };
        metadata.call_server(&address, deadline, &send).await
    };
    match metadata.call_with_failover(deadline, |_| metadata.known_servers(), try_server).await {
        Ok((leader, response)) => {
            metadata.record_leader(PartitionId::DIRECTORY, Some(leader));
            Ok(response)
        }
        Err(failure) => Err(failure.or_unavailable(NO_LOGIN)),
    }
}
