//! Membership of metadata nodes, and single-use tokens for joining a cluster or logging in to the console.

use crate::cluster::Cluster;
use boxed::boxed;
use client::{Client, Error};
use model::{MembersReport, NodeId, TokenKind, User, UserName};
use proto::v1::{self, membership_client::MembershipClient};
use std::time::Duration;
use transport::{AccessKey, PublicKey, Secret};

/// A single-use token. Never printed by `Debug`.
#[derive(Clone)]
pub struct OneTimeToken {
    /// The public key of the cluster's daemons.
    pub public_key: PublicKey,
    /// The token's random secret.
    pub secret: [u8; 16],
}

/// The response to a redeemed join token.
pub struct Welcome {
    /// The cluster's secret.
    pub secret: Secret,
    /// The settings that the cluster's daemons share, in TOML.
    pub settings: String,
}

impl Cluster {
    /// Returns the metadata nodes and the progress of any membership change.
    #[boxed]
    pub async fn members(&self) -> Result<MembersReport, Error> {
        self.metadata.get_members().await
    }

    /// Replaces a member, given by ID or address, with a node that has joined. Returns the departing nodes, which
    /// may be shut down once [`Self::members`] no longer lists them.
    #[boxed]
    pub async fn replace_member(&self, name: &str) -> Result<Vec<NodeId>, Error> {
        self.change_members(vec![name.to_owned()], true).await
    }

    /// Removes members without replacement and returns the departing nodes. Voters are removed in pairs.
    #[boxed]
    pub async fn remove_members(&self, names: &[String]) -> Result<Vec<NodeId>, Error> {
        self.change_members(names.to_vec(), false).await
    }

    async fn change_members(
        &self,
        nodes: Vec<String>,
        replace: bool,
    ) -> Result<Vec<NodeId>, Error> {
        let request = v1::ChangeMembersRequest { nodes, replace };
        let response = self.metadata.change_members(request).await?;
        Ok(response.leaving.into_iter().map(NodeId).collect())
    }

    /// Creates a single-use token, valid for at most a day.
    #[boxed]
    pub async fn create_token(
        &self,
        kind: TokenKind,
        lifetime: Duration,
    ) -> Result<OneTimeToken, Error> {
        self.put_token(kind, self.metadata.random_bytes(), lifetime).await
    }

    /// Creates a single-use console login code. Changing the user's key or role invalidates it.
    #[boxed]
    pub async fn create_login_code(
        &self,
        user: &User,
        lifetime: Duration,
    ) -> Result<[u8; 16], Error> {
        let code = self.metadata.random_bytes();
        self.put_token(TokenKind::Console(user.name.clone()), login_secret(user, &code), lifetime)
            .await?;
        Ok(code)
    }

    /// Redeems a code from [`Self::create_login_code`].
    ///
    /// # Errors
    /// [`Error::Denied`] if the code was already used, has expired, or predates a change of the user's key or role.
    #[boxed]
    pub async fn redeem_login_code(&self, user: &User, code: &[u8; 16]) -> Result<(), Error> {
        self.redeem_console_token(&login_secret(user, code)).await.map(drop)
    }

    async fn put_token(
        &self,
        kind: TokenKind,
        secret: [u8; 16],
        lifetime: Duration,
    ) -> Result<OneTimeToken, Error> {
        let request = v1::CreateTokenRequest {
            request_id: self.metadata.request_id(),
            hash: blake3::hash(&secret).as_bytes().to_vec(),
            seconds: lifetime.as_secs(),
            user: match kind {
                TokenKind::Machine => None,
                TokenKind::Console(user) => Some(user.to_string()),
            },
        };
        let response = self.metadata.create_token(request).await?;
        let public_key = response.public_key.try_into().map_err(|_| {
            Error::invalid("the cluster sent a public key that does not have 32 bytes")
        })?;
        Ok(OneTimeToken { public_key: PublicKey(public_key), secret })
    }

    /// Redeems a console token and returns its user.
    #[boxed]
    pub async fn redeem_console_token(&self, secret: &[u8; 16]) -> Result<UserName, Error> {
        Ok(self.redeem_token(secret, true).await?.user.parse()?)
    }

    /// Redeems a join token, or a console token if `is_console`. Works without the cluster map, which an
    /// unauthenticated caller cannot fetch.
    async fn redeem_token(
        &self,
        secret: &[u8; 16],
        is_console: bool,
    ) -> Result<v1::RedeemTokenResponse, Error> {
        let (metadata, deadline) = (&self.metadata, self.metadata.call_deadline());
        let request = v1::RedeemTokenRequest {
            request_id: metadata.request_id(),
            secret: secret.to_vec(),
            console: is_console,
        };
        let send = |channel| {
            let request = request.clone();
            async move { MembershipClient::new(channel).redeem_token(request).await }
        };
        let send = &send;
        let try_server =
            |address: String| async move { metadata.call_server(&address, deadline, send).await };
        let response =
            metadata.call_with_failover(deadline, |_| metadata.known_servers(), try_server).await;
        Ok(response
            .map_err(|failure| failure.or_unavailable("no metadata node accepted the token"))?
            .1)
    }
}

/// Derives a login code's token, which is bound to the user's name and credential generation (`revision`).
fn login_secret(user: &User, code: &[u8; 16]) -> [u8; 16] {
    let key_material =
        [code, &user.revision.to_be_bytes()[..], user.name.to_string().as_bytes()].concat();
    let key = blake3::derive_key("cairn login code v1", &key_material);
    std::array::from_fn(|at| key[at])
}

impl OneTimeToken {
    /// Redeems a join token. The token is sent only to a daemon that presents the cluster's public key.
    #[doc(hidden)]
    #[boxed]
    pub async fn redeem(&self, addresses: &[String], deadline: Duration) -> Result<Welcome, Error> {
        // The call needs no authentication, but a client must have an identity.
        let dummy_key: AccessKey = Secret::new([0; 32]).access_key();
        let client =
            Client::builder().seeds(addresses).access_key(dummy_key).public_key(self.public_key);
        let cluster = Cluster::of(&client.deadline(deadline).build()?);
        let response = cluster.redeem_token(&self.secret, false).await?;
        let secret = Secret::parse(&response.secret)
            .ok_or_else(|| Error::invalid("the cluster sent no secret"))?;
        Ok(Welcome { secret, settings: response.settings })
    }
}
