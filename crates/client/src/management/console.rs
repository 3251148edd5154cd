//! The console's logins, and the records of share links, for gateways.

use crate::{
    Client, Error,
    rpc::metadata::{DIRECTORY, call},
};
use boxed::boxed;
use model::{AccessKey, IdentityName, Protocol, SecretKey, iam::ConsoleLogin};
use proto::v1::{self, users_client::UsersClient};
use std::net::IpAddr;

#[doc(hidden)]
impl Client {
    /// Passes a login with a verified secret key through the limit on failed logins and the audit log.
    ///
    /// # Errors
    /// As [`crate::admin::Users::authenticate_from`].
    #[boxed]
    pub async fn admit_console_key(
        &self,
        key: &AccessKey,
        secret: &SecretKey,
        source: Option<IpAddr>,
    ) -> Result<(), Error> {
        let request = v1::LoginRequest {
            user: key.user.to_string(),
            key: secret.reveal().to_owned(),
            source: source.map(|ip| ip.to_string()).unwrap_or_default(),
            protocol: Protocol::Console.as_str().to_owned(),
            access_key: key.id.to_string(),
        };
        call!(self.inner.metadata, DIRECTORY, Read, UsersClient::login, request).await?;
        Ok(())
    }

    /// Records a logout.
    #[boxed]
    pub async fn end_login(&self, login: &ConsoleLogin) -> Result<(), Error> {
        let request_id = self.inner.metadata.request_id();
        let request = v1::EndLoginRequest { request_id, login: Some(login.clone().into()) };
        self.inner.metadata.end_login(request).await
    }

    /// Whether a logout has ended a login.
    #[boxed]
    pub async fn is_logged_out(&self, login: &ConsoleLogin) -> Result<bool, Error> {
        let request = v1::ConsoleLogin::from(login.clone());
        Ok(self.inner.metadata.is_logged_out(request).await?.is_logged_out)
    }

    /// Whether a share link of a user or IAM role has not been ended. It may have expired.
    #[boxed]
    pub async fn has_share_link(&self, principal: &IdentityName, id: &str) -> Result<bool, Error> {
        let principal = Some(principal.clone().into());
        let request = v1::HasShareLinkRequest { principal, id: id.to_owned() };
        Ok(self.inner.metadata.has_share_link(request).await?.exists)
    }
}
