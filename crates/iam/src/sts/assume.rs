//! Starts sessions. All look-ups bypass the caches, because a session outlives them by hours.

use boxed::boxed;
use gateway::{
    Gateway,
    objects::{cluster_access::ClusterAccess, shared::oidc::OidcProvider},
    s3::error::{Result, S3Error},
};
use model::{IdentityKind, IdentityName, Session};
use s3::{
    Code,
    access::{
        AssumeRequest, ConditionContext, ParsedPrincipal, S3Caller, WebIdentity, explain_assume,
        session_claims,
    },
    sts::{SessionKey, TemporaryKey, VerifiedToken},
};

/// The default length of a session, and the longest of a role that sets no maximum.
pub const DEFAULT_SECONDS: u32 = 3600;

/// The longest session name.
pub const MAX_NAME_BYTES: usize = 64;

/// The message of a denial whose cause the caller must not learn.
const HIDDEN_CAUSE: &str =
    "The role does not exist, or the caller may not assume it. The audit log has the reason.";

/// Whether a session name may have this character.
pub fn is_name_character(character: char) -> bool {
    character.is_ascii_alphanumeric() || "_+=,.@-".contains(character)
}

/// The session that a caller asks for.
#[derive(Default)]
pub struct SessionRequest {
    pub name: String,
    /// The length; `None` for the longest that the role allows.
    pub seconds: Option<u32>,
    /// The session policy, which was validated.
    pub policy: Option<String>,
    /// The value of `sts:ExternalId`.
    pub external_id: Option<String>,
    /// Receives the reason of a denial for the audit log. The caller does not learn whether the role exists.
    pub denial: Option<String>,
}

impl SessionRequest {
    /// Starts a session of the signer: with the rights of `role`, or else with the signer's own.
    pub async fn for_signer(
        &mut self,
        gateway: &Gateway,
        context: ConditionContext<'_>,
        role: Option<&IdentityName>,
    ) -> Result<Session> {
        let Some(id) = context.caller.key().filter(|_| context.caller.session().is_none()) else {
            return Err(Code::AccessDenied
                .because("A session cannot create another session.")
                .into());
        };
        // The session must not attach to a newer key with the ID of the one that signed.
        let key = gateway
            .access_key(id)
            .await?
            .filter(|key| Some(&key.details.user) == context.caller.user());
        let key = key.ok_or_else(|| self.deny("the access key was deleted"))?;
        let keys = ClusterAccess::of_gateway(gateway).client().access_keys();
        if !keys
            .list(Some(&key.details.user))
            .await?
            .iter()
            .any(|stored| stored.id == *id && stored.created == key.details.created)
        {
            return Err(self.deny("the access key was deleted"));
        }
        let principal = gateway.principal_uncached(role.unwrap_or(&key.identity)).await?;
        let principal = principal.ok_or_else(|| self.deny("the role or user does not exist"))?;
        if role.is_some() {
            self.check_trust(context, &principal, None)?;
        }
        let user = gateway.principal_uncached(&key.identity).await?;
        let user = user.ok_or_else(|| self.deny("the user was deleted"))?;
        // The signature was checked against caches. A session that began now would work once the suspension is lifted.
        if let Some(suspension) = user.identity.suspension {
            return Err(self.deny(suspension.reason()));
        }
        let mut session = self.session(&principal, key.details.user.to_string(), context.now)?;
        session.set_parent(&key.details, &key.fingerprint, &user.identity);
        Ok(session)
    }

    /// Starts a session of `role` for the holder of a token. Also returns the audience that was accepted.
    pub async fn for_token(
        &mut self,
        gateway: &Gateway,
        (provider, token): (&OidcProvider, &VerifiedToken),
        role: &IdentityName,
    ) -> Result<(Session, String)> {
        let (issuer, iam) = (provider.name(), ClusterAccess::of_gateway(gateway).client().iam());
        let record = iam.get(&role.sibling(IdentityKind::Provider, issuer)).await?;
        let record =
            record.ok_or_else(|| self.deny("the role's account has no provider for the issuer"))?;
        let accepted = match record.audiences.is_empty() {
            true => &provider.config.default_audiences,
            false => &record.audiences,
        };
        let mut claims = token.claims.clone();
        let audiences = claims.entry("aud".to_owned()).or_default();
        // An access token names its client in `azp`, and the services that it is for in `aud`.
        let clients = token.claim("azp").iter();
        audiences.extend(clients.filter(|client| !token.claim("aud").contains(client)).cloned());
        audiences.retain(|audience| accepted.contains(audience));
        let audience = audiences.first().cloned().ok_or_else(|| {
            Code::InvalidIdentityToken.because(
                "The token has no audience (aud, azp) that the provider of the role's account lists.",
            )
        })?;
        let principal = gateway.principal_uncached(role).await?;
        let principal = principal.ok_or_else(|| self.deny("the role does not exist"))?;
        let caller = S3Caller::Anonymous;
        let context = ConditionContext { caller: &caller, ..gateway.condition_context() };
        self.check_trust(context, &principal, Some(WebIdentity { issuer, claims: &claims }))?;
        let session = Session {
            issuer: Some(issuer.to_owned()),
            claims: session_claims(&principal, self.policy.as_deref(), &claims),
            ..self.session(&principal, token.subject.clone(), context.now)?
        };
        Ok((session, audience))
    }

    fn check_trust(
        &mut self,
        context: ConditionContext<'_>,
        role: &ParsedPrincipal,
        web_identity: Option<WebIdentity<'_>>,
    ) -> Result<()> {
        let decision = explain_assume(&AssumeRequest {
            context,
            role: &role.identity,
            session_name: &self.name,
            external_id: self.external_id.as_deref(),
            web_identity,
        });
        if decision.is_allowed() {
            return Ok(());
        }
        let reason = decision.to_string();
        let is_for_token_holder = decision.is_for_token_holder();
        let without_cause = self.deny(&reason);
        if !is_for_token_holder {
            return Err(without_cause);
        }
        let message = format!("The role {} is {reason}.", role.identity.name);
        Err(Code::AccessDenied.because(message).into())
    }

    fn session(&self, principal: &ParsedPrincipal, subject: String, now: u64) -> Result<Session> {
        let identity = &principal.identity;
        let longest = identity.max_session_seconds.unwrap_or(DEFAULT_SECONDS);
        let seconds = self.seconds.unwrap_or(longest);
        if identity.name.kind == IdentityKind::Role && seconds > longest {
            let message =
                format!("DurationSeconds exceeds the role's MaxSessionDuration of {longest}.");
            return Err(Code::ValidationError.because(message).into());
        }
        let valid = now..now + u64::from(seconds);
        let session = Session::new(identity, principal.cluster_generation, &self.name, valid);
        Ok(Session { subject, policy: self.policy.clone(), ..session })
    }

    pub(super) fn deny(&mut self, reason: &str) -> S3Error {
        self.denial = Some(reason.to_owned());
        Code::AccessDenied.because(HIDDEN_CAUSE).with_cause(s3::ErrorCause::HiddenDenial).into()
    }
}

/// Creates credentials with which S3 clients use a session.
#[boxed]
pub async fn temporary_key(gateway: &Gateway, session: &Session) -> Result<TemporaryKey> {
    let key = SessionKey::new(gateway.master_key().await?.reveal());
    Ok(key.issue(session, gateway.env.random_bytes())?)
}
