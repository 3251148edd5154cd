//! Single-use tokens, with which a machine joins the cluster or a browser logs in to the console. The directory stores
//! only their hashes.

use crate::{
    consensus::partition::RequestError,
    service::{Services, unexpected_result},
};
use model::{Error, Hash, RequestId, TokenKind};
use proto::v1;
use state::{Command, CommandResponse, read};
use tonic::Request;

/// Whether a request came over the network without TLS.
pub(crate) fn is_plaintext<T>(request: &Request<T>) -> bool {
    request.extensions().get::<transport::PlaintextMarker>().is_some()
}

/// The request id under which the log records a redemption. It is derived from the token, so that a retry gets the
/// recorded result only if it presents the same token.
fn redemption_id(
    token_hash: &blake3::Hash,
    message: &v1::RedeemTokenRequest,
) -> Result<RequestId, Error> {
    let mut input = vec![u8::from(message.console)];
    input.extend_from_slice(&message.request_id);
    let digest = blake3::keyed_hash(token_hash.as_bytes(), &input);
    RequestId::try_from(&digest.as_bytes()[..16])
}

impl Services {
    pub(crate) async fn create_token(
        &self,
        message: v1::CreateTokenRequest,
    ) -> Result<v1::CreateTokenResponse, RequestError> {
        let kind = match message.user {
            Some(user) => TokenKind::Console(user.parse()?),
            None => TokenKind::Machine,
        };
        let command = Command::PutToken {
            hash: Hash::try_from(&message.hash[..])?,
            kind,
            seconds: message.seconds,
        };
        self.propose(self.node.directory(), &message.request_id, command).await?;
        Ok(v1::CreateTokenResponse { public_key: self.node.keys.secret.public_key().0.to_vec() })
    }

    pub(crate) async fn redeem_token(
        &self,
        message: v1::RedeemTokenRequest,
        is_plaintext: bool,
    ) -> Result<v1::RedeemTokenResponse, RequestError> {
        if is_plaintext && !message.console {
            return Err(Error::invalid("a join token can be redeemed only over TLS").into());
        }
        let directory = self.node.directory();
        let hash = blake3::hash(&message.secret);
        let request = redemption_id(&hash, &message)?;
        let hash = Hash(hash.into());
        // This call needs no authentication, so only a valid token may reach the log.
        let view = directory.linearizable_view().await?;
        let is_retry = read::recorded_reply(&*view, &request)?.is_some();
        if !is_retry {
            let kind = read::token(&*view, &hash, self.node.date())?;
            let is_console_token = matches!(kind, TokenKind::Console(_));
            if is_console_token != message.console {
                return Err(read::invalid_token().into());
            }
        }
        drop(view);
        match self.propose(directory, &request.0, Command::UseToken { hash }).await? {
            CommandResponse::Token(TokenKind::Console(user)) => {
                Ok(v1::RedeemTokenResponse { user: user.to_string(), ..Default::default() })
            }
            CommandResponse::Token(TokenKind::Machine) => Ok(v1::RedeemTokenResponse {
                secret: self.node.keys.secret.reveal(),
                settings: self.node.config.shared_settings.clone(),
                user: String::new(),
            }),
            other => Err(unexpected_result(other)),
        }
    }
}
