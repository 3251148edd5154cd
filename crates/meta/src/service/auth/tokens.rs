//! Tokens that are good once. The directory keeps only their hashes.

use super::{Services, mismatched, read_failed};
use crate::partition::Refusal;
use model::{Hash, RequestId, TokenKind};
use proto::v1;
use state::{Answer, Command, read};

impl Services {
    pub(super) async fn put_token(
        &self,
        m: v1::CreateTokenRequest,
    ) -> Result<v1::CreateTokenResponse, Refusal> {
        let kind = m
            .user
            .map(|user| user.parse())
            .transpose()?
            .map_or(TokenKind::Machine, TokenKind::Console);
        let command =
            Command::PutToken { hash: Hash::try_from(&m.hash[..])?, kind, seconds: m.seconds };
        self.propose(self.0.directory(), &m.request_id, command).await?;
        Ok(v1::CreateTokenResponse { public_key: self.0.0.keys.secret.public_key().0.to_vec() })
    }

    pub(super) async fn redeem(
        &self,
        m: v1::RedeemTokenRequest,
    ) -> Result<v1::RedeemTokenResponse, Refusal> {
        let (directory, hash) = (self.0.directory(), blake3::hash(&m.secret));
        // A repetition gets the first answer only if it shows the same token.
        let request = blake3::keyed_hash(
            hash.as_bytes(),
            &[&[u8::from(m.console)], &m.request_id[..]].concat(),
        );
        let (request, hash) = (RequestId::try_from(&request.as_bytes()[..16])?, Hash(hash.into()));
        // Anybody may call, so only a good token reaches the log.
        let view = directory.read().await?;
        if read::recorded_reply(&*view, &request).map_err(read_failed)?.is_none() {
            let kind =
                read::token(&*view, &hash, directory.time(self.0.now())).map_err(read_failed)?;
            if m.console == (kind == TokenKind::Machine) {
                return Err(read::bad_token().into());
            }
        }
        drop(view);
        match self.propose(directory, &request.0, Command::UseToken { hash }).await? {
            Answer::Token(TokenKind::Console(user)) => {
                Ok(v1::RedeemTokenResponse { user: user.to_string(), ..Default::default() })
            }
            Answer::Token(TokenKind::Machine) => Ok(v1::RedeemTokenResponse {
                secret: self.0.0.keys.secret.reveal(),
                settings: self.0.0.config.shared_settings.clone(),
                user: String::new(),
            }),
            other => Err(mismatched(other)),
        }
    }
}
