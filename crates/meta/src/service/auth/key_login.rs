//! The login with an S3 access key. The gate and `authorize` keep its token within what the key may do through S3.

use crate::{
    consensus::{partition::RequestError, raft::applied_sequence},
    node::Node,
    service::Services,
};
use model::{
    AccessKeyDetails, Error, ErrorKind, Sealed, SecretKey, Subject, UserName, error_condition,
    level,
};
use proto::v1;
use state::{Failure, read};
use std::{any::Any, sync::Arc};
use transport::{KeyClaim, SupervisedCall, denied, login_proof};

/// The same for an unknown ID and a wrong secret.
const WRONG_KEY: &str = "the access key ID or the secret key is wrong: check both, and whether \
    `cairn key list` shows the key. Temporary keys, which have a session token, work only through S3";

fn rejected(message: impl Into<String>) -> Error {
    Error::new(ErrorKind::Unauthenticated, Subject::User, message)
}

fn find_key(
    view: &dyn kvstore::Read,
    id: &str,
) -> Result<Option<(AccessKeyDetails, Sealed)>, Failure> {
    let Ok(id) = id.parse() else { return Ok(None) };
    read::find_access_key(view, &id)
}

/// The key and its user, for the audit line of a login with an access key.
pub(super) fn claimed_key(node: &Node, request: &dyn Any) -> Option<(String, Option<UserName>)> {
    let id = &request.downcast_ref::<v1::AccessKeyLoginRequest>()?.id;
    match find_key(&*node.directory().local_view(), id) {
        Ok(Some((details, _secret))) => Some((id.clone(), Some(details.key.user))),
        _ => Some((audit::without_secret(id)?, None)),
    }
}

impl Services {
    pub(crate) async fn get_login_challenge(
        &self,
        _: v1::Empty,
    ) -> Result<v1::LoginChallenge, RequestError> {
        // The leader judges the challenge by its own time, and a new leader may not have applied an upgrade yet.
        drop(self.node.directory().linearizable_view().await?);
        self.check_level_of_key_logins()?;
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
        self.check_level_of_key_logins()?;
        let now = self.node.time() / 1_000_000;
        if !self.node.keys.tokens.is_fresh_challenge(&message.challenge, now) {
            let text =
                "the login took more than 30 s, or the cluster's time has changed: try again";
            return Err(Error::unavailable(text).into());
        }
        let master = self.master_key().await?;
        let found = find_key(&*view, &message.id)?;
        let secret = found.as_ref().and_then(|(details, sealed)| {
            master.open_secret(&details.key.id, &details.key.user, sealed)
        });
        self.check_proof(&message, secret.as_ref(), &call)?;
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
            read::find_user(&*view, &details.key.user)?.ok_or_else(|| rejected(WRONG_KEY))?;
        let sequence = applied_sequence(&*view).unwrap_or(0);
        let claim = KeyClaim::new(details.key.id.clone(), &sealed, sequence);
        let response = self.issue_token(&*view, user, Some(claim))?;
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

    /// From this level on, every metadata node knows the tokens of access keys.
    fn check_level_of_key_logins(&self) -> Result<(), Error> {
        let level = self.node.directory().feature_level();
        if level < level::KEY_LOGINS {
            return Err(error_condition::cluster_needs_level(level::KEY_LOGINS, level));
        }
        Ok(())
    }

    /// Rejects a proof that was not made with `secret`, which is `None` for an unknown key.
    fn check_proof(
        &self,
        message: &v1::AccessKeyLoginRequest,
        secret: Option<&SecretKey>,
        call: &SupervisedCall,
    ) -> Result<(), Error> {
        let v1::AccessKeyLoginRequest { id, challenge, proof } = message;
        // An unknown key costs the same work.
        let stand_in = SecretKey::generate([0; 40]);
        let expected = login_proof(id, secret.unwrap_or(&stand_in), challenge);
        // `blake3::Hash` compares in constant time.
        let is_valid = (blake3::hash(&expected) == blake3::hash(proof)) & secret.is_some();
        let count = |outcome: &'static str| {
            metrics::counter!("cairn_logins_total", "outcome" => outcome).increment(1);
        };
        // A generated secret cannot be guessed, so the failures of others need not delay its holder.
        if !(is_valid && secret.is_some_and(SecretKey::is_generated)) {
            // No user has a name with an empty account. An invalid ID, whose length is unbounded, is left out.
            let name =
                id.parse().map(|id: model::AccessKeyId| format!(":{id}")).unwrap_or_default();
            let client = (name, call.origin.source.map(transport::network));
            // Each proof differs. The right ones share a fingerprint, so that concurrent logins count as one.
            let fingerprint = if is_valid { [0; 32] } else { blake3::hash(proof).into() };
            if let Err(wait) = self.node.logins.begin(&client, fingerprint) {
                count("throttled");
                return Err(error_condition::login_throttled(ErrorKind::Unauthenticated, wait));
            }
            self.node.logins.end(&client, fingerprint, is_valid);
        }
        count(if is_valid { "ok" } else { "refused" });
        if is_valid { Ok(()) } else { Err(rejected(WRONG_KEY)) }
    }
}
