//! User management, for operators and for gateways that authenticate users.

use crate::{
    Client, Error,
    rpc::{metadata::MetadataRpc, session::log_in},
};
use boxed::boxed;
use model::{AccountName, Role, User, UserKey, UserName, iam::Protocol};
use proto::{convert::role_to, v1};
use std::{net::IpAddr, sync::Arc};

/// Page size of the user listing.
const PAGE_SIZE: u32 = 1000;

/// The user management API, from [`Client::users`].
#[derive(Clone)]
pub struct Users {
    metadata: Arc<MetadataRpc>,
}

impl Client {
    /// Returns the API for managing users.
    pub fn users(&self) -> Users {
        Users { metadata: self.inner.metadata.clone() }
    }
}

impl Users {
    /// Creates a user, or fails with [`Error::AlreadyExists`]. The key is stored as a hash and cannot be read back.
    #[boxed]
    pub async fn create(&self, user: &UserName, role: Role, key: &UserKey) -> Result<(), Error> {
        self.put(user, Some(role), Some(key), true).await
    }

    /// Changes a user's role or key. This invalidates the user's sessions: its clients must log in again, with the new
    /// key.
    #[boxed]
    pub async fn change(
        &self,
        user: &UserName,
        role: Option<Role>,
        key: Option<&UserKey>,
    ) -> Result<(), Error> {
        self.put(user, role, key, false).await
    }

    async fn put(
        &self,
        user: &UserName,
        role: Option<Role>,
        key: Option<&UserKey>,
        create: bool,
    ) -> Result<(), Error> {
        let request = v1::PutUserRequest {
            request_id: self.metadata.request_id(),
            name: user.to_string(),
            role: role_to(role).into(),
            key: key.map(|key| key.reveal().to_owned()),
            create,
        };
        self.metadata.put_user(request).await
    }

    /// Verifies a user's key, and returns the user with its role. For programs that authenticate users themselves. Any
    /// caller may use it, and the client's own identity does not change.
    ///
    /// # Errors
    /// [`Error::Denied`] if the password is wrong or the user does not exist. Message and timing are the same in both cases.
    /// With the right key of a suspended user, the error [is one of suspension](Error::is_suspended).
    #[boxed]
    pub async fn authenticate(&self, user: &UserName, key: &UserKey) -> Result<User, Error> {
        self.verify_key(user, key, None).await
    }

    /// Like [`Self::authenticate`], for gateways: the audit log and the limit on failed logins use this client address
    /// and API. Both are ignored unless the caller has the cluster secret.
    ///
    /// # Errors
    /// Also [`Error::Exhausted`], after too many failed logins.
    #[boxed]
    pub async fn authenticate_from(
        &self,
        user: &UserName,
        key: &UserKey,
        source: Option<IpAddr>,
        protocol: Protocol,
    ) -> Result<User, Error> {
        self.verify_key(user, key, Some((source, protocol))).await
    }

    async fn verify_key(
        &self,
        user: &UserName,
        key: &UserKey,
        origin: Option<(Option<IpAddr>, Protocol)>,
    ) -> Result<User, Error> {
        if self.metadata.session().has_access_key() {
            // Until its own login, such a client may trust no server.
            self.metadata.own_account().await?;
        }
        let response =
            log_in(&self.metadata, user, key, origin, self.metadata.call_deadline()).await?;
        let missing_user_error =
            || Error::internal("the login response does not identify the user");
        Ok(response.user.ok_or_else(missing_user_error)?.try_into()?)
    }

    /// Returns a user.
    #[boxed]
    pub async fn show(&self, user: &UserName) -> Result<User, Error> {
        let request = v1::UserRequest { name: user.to_string() };
        let user = self.metadata.show_user(request).await?;
        Ok(user.try_into()?)
    }

    /// Lists the users of one account, or all users: those without an account first, then by account and name.
    #[boxed]
    pub async fn list(&self, account: Option<&AccountName>) -> Result<Vec<User>, Error> {
        let mut users: Vec<User> = Vec::new();
        loop {
            let after = users.last().map(|last| &last.name);
            let (page, has_more) = self.list_page(account, after, PAGE_SIZE).await?;
            users.extend(page);
            if !has_more {
                return Ok(users);
            }
        }
    }

    /// Lists up to `limit` users after a name, in the order of [`Self::list`], and returns whether more follow.
    #[boxed]
    pub async fn list_page(
        &self,
        account: Option<&AccountName>,
        after: Option<&UserName>,
        limit: u32,
    ) -> Result<(Vec<User>, bool), Error> {
        let request = v1::ListUsersRequest {
            account: account.map(ToString::to_string),
            after: after.map(ToString::to_string),
            limit,
        };
        let page = self.metadata.list_users(request).await?;
        let has_more = page.truncated && !page.users.is_empty();
        let users = page.users.into_iter().map(User::try_from).collect::<Result<_, _>>()?;
        Ok((users, has_more))
    }

    /// Suspends a user, or lifts the suspension. Within five seconds, no credential of a suspended user works, and its
    /// tokens and sessions have ended.
    ///
    /// # Errors
    /// [`Error::Conflict`] for the last operator who can log in.
    #[boxed]
    pub async fn set_suspended(&self, user: &UserName, suspended: bool) -> Result<(), Error> {
        let request = v1::SetSuspendedRequest {
            request_id: self.metadata.request_id(),
            name: user.to_string(),
            is_account: false,
            suspended,
            grants_only: false,
        };
        self.metadata.set_suspended(request).await
    }

    /// Deletes a user with its access keys and its identity. Its tokens stop working within five seconds.
    #[boxed]
    pub async fn delete(&self, user: &UserName) -> Result<(), Error> {
        let request = v1::DeleteUserRequest {
            request_id: self.metadata.request_id(),
            name: user.to_string(),
        };
        self.metadata.delete_user(request).await
    }
}
