//! Single-use tokens. The directory stores only their hashes.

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

impl Services {
    pub(crate) async fn create_token(
        &self,
        message: v1::CreateTokenRequest,
    ) -> Result<v1::CreateTokenResponse, RequestError> {
        let kind = message
            .user
            .map(|user| user.parse())
            .transpose()?
            .map_or(TokenKind::Machine, TokenKind::Console);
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
        let (directory, hash) = (self.node.directory(), blake3::hash(&message.secret));
        // A retry gets the recorded result only if it presents the same token.
        let request = blake3::keyed_hash(
            hash.as_bytes(),
            &[&[u8::from(message.console)], &message.request_id[..]].concat(),
        );
        let (request, hash) = (RequestId::try_from(&request.as_bytes()[..16])?, Hash(hash.into()));
        // This call needs no authentication, so only a valid token may reach the log.
        let view = directory.linearizable_view().await?;
        if read::recorded_reply(&*view, &request)?.is_none() {
            let now = if directory.feature_level() >= model::level::DATES {
                self.node.date()
            } else {
                directory.time(self.node.now()).assumed_date()
            };
            let kind = read::token(&*view, &hash, now)?;
            if message.console == (kind == TokenKind::Machine) {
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
