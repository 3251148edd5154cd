//! The login with an S3 access key. The gate and `authorize` keep its token within what the key may do through S3.

use crate::{
    consensus::{partition::RequestError, raft::applied_sequence},
    node::Node,
    service::Services,
};
use model::{AccessKey, Error, ErrorKind, Sealed, SecretKey, Subject, UserName, level, rejection};
use proto::v1;
use state::{Failure, read};
use std::{any::Any, sync::Arc};
use transport::{KeyClaim, KeyExchange, SupervisedCall, denied, login_proof};

/// The same for an unknown ID and a wrong secret.
const WRONG_KEY: &str = "the access key ID or the secret key is wrong: check both, and whether \
    `cairn key list` shows the key. Temporary keys, which have a session token, work only through S3";

const RELAYED: &str = "another server has answered at this address, and passes the connection on: \
    check the address, and remove any proxy that ends TLS in front of the internal port";

fn count_login(outcome: &'static str) {
    metrics::counter!("cairn_logins_total", "outcome" => outcome).increment(1);
}

fn rejected(message: impl Into<String>) -> Error {
    Error::new(ErrorKind::Unauthenticated, Subject::User, message)
}

fn find_key(view: &dyn kvstore::Read, id: &str) -> Result<Option<(AccessKey, Sealed)>, Failure> {
    let Ok(id) = id.parse() else { return Ok(None) };
    read::find_access_key(view, &id)
}

/// The key and its user, for the audit line of a login with an access key.
pub(super) fn claimed_key(node: &Node, request: &dyn Any) -> Option<(String, Option<UserName>)> {
    let id = match request.downcast_ref::<v1::KeyProofRequest>() {
        Some(exchange) => &exchange.id,
        None => &request.downcast_ref::<v1::AccessKeyLoginRequest>()?.id,
    };
    match find_key(&*node.directory().local_view(), id) {
        Ok(Some((details, _secret))) => Some((id.clone(), Some(details.user))),
        _ => Some((audit::without_secret(id)?, None)),
    }
}

impl Services {
    pub(crate) async fn exchange_key_proofs(
        &self,
        message: v1::KeyProofRequest,
        call: Option<Arc<SupervisedCall>>,
    ) -> Result<v1::KeyProofResponse, RequestError> {
        let call = call.ok_or_else(denied)?;
        let public_key = self.node.keys.secret.public_key();
        if message.public_key != public_key.0 {
            return Err(rejected(RELAYED).into());
        }
        let nonce = <[u8; 32]>::try_from(&message.nonce[..])
            .map_err(|_| Error::invalid("the nonce must have 32 bytes"))?;
        let exchange = KeyExchange { id: &message.id, public_key, nonce };
        let directory = self.node.directory();
        match directory.linearizable_view().await {
            Ok(view) => self.prove_public_key(&*view, &exchange, &message.proof, &call),
            // The leader may be of an older release. This replica may lack a new key, so only the leader rejects one.
            Err(error) if directory.feature_level() < level::KEY_PROOFS => {
                let view = directory.local_view();
                self.prove_public_key(&*view, &exchange, &message.proof, &call).map_err(|_| error)
            }
            Err(error) => Err(error),
        }
    }

    /// Answers a client's proof with the server's. Whether the key is still valid is left to the login.
    fn prove_public_key(
        &self,
        view: &dyn kvstore::Read,
        exchange: &KeyExchange<'_>,
        proof: &[u8],
        call: &SupervisedCall,
    ) -> Result<v1::KeyProofResponse, RequestError> {
        let seals = read::master_key(view)?;
        let mut secret = None;
        // A cluster without a master key has no access keys.
        if !seals.is_empty() {
            let master = self.node.keys.gateway.sealing_key().open_master(&seals)?;
            secret = find_key(view, exchange.id)?.and_then(|(details, sealed)| {
                master.open_secret(&details.id, &details.user, &sealed)
            });
        }
        let expected = |secret: &SecretKey| exchange.client_proof(secret);
        self.check_proof(exchange.id, proof, &expected, secret.as_ref(), call)?;
        let secret = secret.ok_or_else(|| rejected(WRONG_KEY))?;
        Ok(v1::KeyProofResponse { proof: exchange.server_proof(&secret) })
    }

    pub(crate) async fn get_login_challenge(
        &self,
        _: v1::Empty,
    ) -> Result<v1::LoginChallenge, RequestError> {
        // The leader judges the challenge by its own time.
        drop(self.node.directory().linearizable_view().await?);
        Ok(v1::LoginChallenge {
            challenge: self.node.keys.tokens.challenge(self.node.time() / 1_000_000),
        })
    }

    pub(crate) async fn login_with_access_key(
        &self,
        message: v1::AccessKeyLoginRequest,
        call: Option<Arc<SupervisedCall>>,
    ) -> Result<v1::LoginResponse, RequestError> {
        let call = call.ok_or_else(denied)?;
        let view = self.node.directory().linearizable_view().await?;
        let now = self.node.time() / 1_000_000;
        if !self.node.keys.tokens.is_fresh_challenge(&message.challenge, now) {
            let text =
                "the login took more than 30 s, or the cluster's time has changed: try again";
            return Err(Error::unavailable(text).into());
        }
        let master = self.master_key().await?;
        let found = find_key(&*view, &message.id)?;
        let secret = found
            .as_ref()
            .and_then(|(details, sealed)| master.open_secret(&details.id, &details.user, sealed));
        let expected = |secret: &SecretKey| login_proof(&message.id, secret, &message.challenge);
        self.check_proof(&message.id, &message.proof, &expected, secret.as_ref(), &call)?;
        count_login("ok");
        let (details, sealed) = found.ok_or_else(|| rejected(WRONG_KEY))?;
        // Only the holder of the secret learns why a key does not work.
        if let Some(reason) = details.denial(now) {
            let id = model::text::shell_word(&message.id);
            let advice = match details.has_expired(now) {
                true => format!("cairn key set {id} --expires 90d"),
                false => format!("cairn key set {id} --enable"),
            };
            let text = format!("{reason}: use another key, or ask an operator to run `{advice}`");
            return Err(rejected(text).into());
        }
        let (user, _password) =
            read::find_user(&*view, &details.user)?.ok_or_else(|| rejected(WRONG_KEY))?;
        let sequence = applied_sequence(&*view).unwrap_or(0);
        let claim = KeyClaim::new(details.id.clone(), &sealed, sequence);
        let response = self.issue_token(user, Some(claim))?;
        drop(view);
        // A client logs in again far more often than a use is recorded.
        if details.is_use_due(now) {
            let report = v1::ReportKeyUsesRequest { ids: vec![message.id] };
            if let Err(error) = self.report_key_uses(report).await {
                tracing::debug!(error = %Error::from(error), "recording the use of an access key failed");
            }
        }
        Ok(response)
    }

    /// Rejects a proof that was not made with `secret`, which is `None` for an unknown key.
    fn check_proof(
        &self,
        id: &str,
        proof: &[u8],
        proof_of: &dyn Fn(&SecretKey) -> Vec<u8>,
        secret: Option<&SecretKey>,
        call: &SupervisedCall,
    ) -> Result<(), Error> {
        // An unknown key costs the same work.
        let stand_in = SecretKey::generate([0; 40]);
        let expected = proof_of(secret.unwrap_or(&stand_in));
        // `blake3::Hash` compares in constant time.
        let is_valid = (blake3::hash(&expected) == blake3::hash(proof)) & secret.is_some();
        // A generated secret cannot be guessed, so the failures of others need not delay its holder.
        if !(is_valid && secret.is_some_and(SecretKey::is_generated)) {
            // No user has a name with an empty account. An invalid ID, whose length is unbounded, is left out.
            let name =
                id.parse().map(|id: model::AccessKeyId| format!(":{id}")).unwrap_or_default();
            let client = (name, call.origin.source.map(transport::network));
            // Each proof differs. The right ones share a fingerprint, so that concurrent logins count as one.
            let fingerprint = if is_valid { [0; 32] } else { blake3::hash(proof).into() };
            if let Err(wait) = self.node.logins.begin(&client, fingerprint) {
                count_login("throttled");
                return Err(rejection::login_throttled(ErrorKind::Unauthenticated, wait));
            }
            self.node.logins.end(&client, fingerprint, is_valid);
        }
        if !is_valid {
            count_login("refused");
            return Err(rejected(WRONG_KEY));
        }
        Ok(())
    }
}
