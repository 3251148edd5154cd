//! Changes a user's access keys and password, within what an operator has set.

use crate::{
    access::{IamAccess, denied, store_error},
    change::limited,
};
use client::{AccessKeyId, SecretKey, UserKey, UserName, admin::Role};
use gateway::s3::error::Result;
use model::{Action, Identity};
use s3::{
    Code,
    iam::{CredentialChange, Reference, View, no_such, render},
    xml::XmlWriter,
};

/// Whether the base role `own` has every right of `other`. A service's token also counts in other accounts.
fn includes(own: Role, other: Role) -> bool {
    own == other || (other != Role::Service && own.reach() >= other.reach())
}

impl IamAccess<'_> {
    /// Authorizes a change of a user's credentials, and returns the user. `gives_credential` says that the caller would
    /// learn or choose a secret.
    pub(super) async fn credentials_of(
        &self,
        action: Action,
        target: &Reference,
        gives_credential: bool,
    ) -> Result<(Identity, UserName)> {
        let identity = self.target(action, target).await?;
        let user = identity.name.user_name().ok_or_else(|| no_such("user", &target.name))?;
        let role = self.client.users().show(&user).await.map_err(store_error)?.role;
        // Whoever sets a user's credentials can act with that user's base role.
        if !includes(self.base_role(), role) {
            return Err(denied(&format!(
                "{user} has the base role {role}, which the caller's base role does not include"
            )));
        }
        if Box::pin(self.has_limits()).await? {
            return Err(limited());
        }
        if gives_credential && Box::pin(self.has_expiring_key()).await? {
            return Err(denied(
                "an access key that expires cannot create credentials that would outlast it",
            ));
        }
        Ok((identity, user))
    }

    /// Authorizes and makes a change, and writes the response. Returns the ID of a new access key.
    pub(super) async fn change_credentials(
        &self,
        action: Action,
        target: &Reference,
        change: &CredentialChange,
        xml: &mut XmlWriter,
    ) -> Result<Option<AccessKeyId>> {
        use CredentialChange::*;
        let gives_credential = matches!(change, CreateKey | CreatePassword(_) | UpdatePassword(_));
        let (identity, user) =
            Box::pin(self.credentials_of(action, target, gives_credential)).await?;
        let (keys, env) = (self.client.access_keys(), &self.gateway.env);
        match change {
            CreateKey => {
                let (id, secret) = (
                    AccessKeyId::generate(env.random_bytes()),
                    SecretKey::generate(env.random_bytes()),
                );
                let key = keys.create(&user, &id, &secret, None).await.map_err(store_error)?;
                xml.element("AccessKey", |xml| {
                    render::access_key(xml.text("SecretAccessKey", secret.reveal()), &key)
                });
                return Ok(Some(id));
            }
            // The store checks that the key is this user's, and keeps an operator's restrictions.
            EnableKey(id, enabled) => {
                self.written(keys.set_enabled_for(&user, id, *enabled).await)?
            }
            DeleteKey(id) => self.written(keys.delete_for(&user, id).await)?,
            CreatePassword(_) if identity.login_profile.is_some() => {
                return Err(Code::EntityAlreadyExists
                    .because(format!("The user {} has a login profile.", user.user()))
                    .into());
            }
            // The profile is recorded first and removed last, so that a failure leaves no password that IAM does not show.
            CreatePassword(password) => {
                let identity = self.set_profile(&identity, Some(env.now_micros())).await?;
                self.set_password(&user, password).await?;
                render::Entity { identity, base_role: None, attachments: 0 }
                    .write(&View::LoginProfile, xml)?;
            }
            UpdatePassword(_) | DeletePassword if identity.login_profile.is_none() => {
                return Err(no_such("login profile of", &user.user()).into());
            }
            UpdatePassword(password) => self.set_password(&user, password).await?,
            DeletePassword => {
                self.set_password(&user, &UserKey::generate(env.random_bytes())).await?;
                self.set_profile(&identity, None).await?;
            }
        }
        Ok(None)
    }

    /// Whether the caller's access key, or the key behind its session, has an expiry.
    async fn has_expiring_key(&self) -> Result<bool> {
        let Some(id) = self.context.caller.key() else { return Ok(false) };
        Ok(self.gateway.access_key(id).await?.is_none_or(|key| key.details.expires.is_some()))
    }

    async fn set_password(&self, user: &UserName, password: &UserKey) -> Result<()> {
        self.written(self.client.users().change(user, None, Some(password)).await)
    }

    async fn set_profile(&self, user: &Identity, created: Option<u64>) -> Result<Identity> {
        let set = |user: &mut Identity| user.login_profile = created;
        self.client.iam().update(&user.name, &set).await.map_err(store_error)
    }
}
