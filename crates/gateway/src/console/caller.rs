//! The logged-in user: a user with a password, or the session of an IAM role after a single sign-on.

use crate::objects::{error::Error, gateway::Gateway};
use client::{Role, UserName};
use model::{IdentityName, Session};
use s3::access::S3Caller;

/// The sender of a request.
#[derive(Clone)]
pub struct ConsoleUser {
    /// The name of the user or of the session.
    pub name: UserName,
    /// The base role.
    pub role: Role,
    /// The user's credential generation; 0 for a session.
    pub revision: u64,
    /// The caller with its policies.
    pub caller: S3Caller,
}

impl ConsoleUser {
    /// Looks up the rights of a verified login. `None` if the login has ended.
    pub async fn identify(
        gateway: &Gateway,
        name: &UserName,
        revision: u64,
        session: Option<&Session>,
    ) -> Result<Option<Self>, Error> {
        let (caller, revision) = match session {
            Some(session) => (gateway.identify_session(session).await?, 0),
            None => {
                let name = IdentityName::of_user(name);
                let user = match gateway.principal(&name).await? {
                    Some(user) if user.credential_generation >= revision => Some(user),
                    // The login may be newer than the cached user.
                    _ => Box::pin(gateway.principal_uncached(&name)).await?,
                };
                let user = user.filter(|user| {
                    user.credential_generation == revision && user.identity.suspension.is_none()
                });
                (user.map(|user| gateway.set_sender(S3Caller::logged_in(&user), user)), revision)
            }
        };
        Ok(caller.and_then(|caller| {
            Some(Self { name: name.clone(), role: caller.signer()?.role, revision, caller })
        }))
    }

    /// Looks up the operator for a login of the configured key pair. `revision` is the later credential generation of
    /// the pair's user and the operator, so a change of either ends the login.
    pub async fn identify_pair(gateway: &Gateway, revision: u64) -> Result<Option<Self>, Error> {
        let Some(pair) = &gateway.config.operator_pair else { return Ok(None) };
        let pair = pair.lock().clone();
        let user = gateway.principal_uncached(&IdentityName::of_user(&pair.user)).await?;
        let operator = gateway.principal_uncached(&IdentityName::of_user(&pair.operator)).await?;
        let Some((user, operator)) = user.zip(operator) else { return Ok(None) };
        let latest = user.credential_generation.max(operator.credential_generation);
        if latest != revision || user.identity.suspension.is_some() {
            return Ok(None);
        }
        Self::identify(gateway, &pair.operator, operator.credential_generation, None).await
    }

    /// The caller with its present policies; fails once the login has ended. Requests that handle many files call this
    /// for each.
    pub async fn current(&self, gateway: &Gateway) -> Result<S3Caller, Error> {
        let user = Self::identify(gateway, &self.name, self.revision, self.caller.session());
        Ok(Box::pin(user).await?.ok_or(Error::Denied)?.caller)
    }
}
