//! The metadata nodes of a cluster, and the tokens by which machines join it.

use crate::{Client, Cluster, Error, cluster::DIRECTORY, level::MEMBERS, metadata::ask};
use boxed::boxed;
use model::{MembersReport, NodeId, TokenKind, User, UserName};
use proto::v1::{self, membership_client::MembershipClient};
use std::time::Duration;
use transport::{AccessKey, PublicKey, Secret};

/// A token that is good once. Never printed by `Debug`.
#[derive(Clone)]
pub struct OneTimeToken {
    /// The key that the cluster's daemons show.
    pub public_key: PublicKey,
    /// Its random bits.
    pub secret: [u8; 16],
}

/// The things that a machine gets for its token.
pub struct Welcome {
    /// The cluster's secret.
    pub secret: Secret,
    /// The settings that the cluster's daemons share, in TOML.
    pub settings: String,
}

impl Cluster {
    /// The metadata nodes, and how far a change of them has come.
    #[boxed]
    pub async fn members(&self) -> Result<MembersReport, Error> {
        Ok(ask!(
            self.metadata,
            DIRECTORY,
            Read,
            MembershipClient::get_members,
            v1::Empty {},
            MEMBERS
        )
        .await?
        .into())
    }

    /// Has a node that has joined take the place of a member, which is named by its id or address. Answers the
    /// nodes that leave; they may be switched off once [`Self::members`] lacks them.
    #[boxed]
    pub async fn replace_member(&self, name: &str) -> Result<Vec<NodeId>, Error> {
        self.change_members(vec![name.to_owned()], true).await
    }

    /// The same without successors. Voters go two at a time.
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
        let answer = ask!(
            self.metadata,
            DIRECTORY,
            Write,
            MembershipClient::change_members,
            request,
            MEMBERS
        )
        .await?;
        Ok(answer.leaving.into_iter().map(NodeId).collect())
    }

    /// Makes a token that is good once, for a day at most.
    #[boxed]
    pub async fn create_token(
        &self,
        kind: TokenKind,
        lifetime: Duration,
    ) -> Result<OneTimeToken, Error> {
        self.put_token(kind, self.metadata.random_bytes(), lifetime).await
    }

    /// Makes a code that logs a user in to a console once, unless the user gets another key or role before.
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

    /// Uses up such a code.
    ///
    /// # Errors
    /// [`Error::Denied`] if it is used, has expired, or was not made for the user as it is now.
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
        let answer =
            ask!(self.metadata, DIRECTORY, Write, MembershipClient::create_token, request, MEMBERS)
                .await?;
        let public_key = answer
            .public_key
            .try_into()
            .map_err(|_| Error::invalid("a public key has 32 bytes"))?;
        Ok(OneTimeToken { public_key: PublicKey(public_key), secret })
    }

    /// Uses up a token for a console, and answers its user.
    #[boxed]
    pub async fn redeem_console_token(&self, secret: &[u8; 16]) -> Result<UserName, Error> {
        Ok(self.redeem(secret, true).await?.user.parse()?)
    }

    /// Needs no map, which a stranger would not get.
    async fn redeem(
        &self,
        secret: &[u8; 16],
        console: bool,
    ) -> Result<v1::RedeemTokenResponse, Error> {
        let (metadata, end) = (&self.metadata, self.metadata.end_of_call());
        let request = v1::RedeemTokenRequest {
            request_id: metadata.request_id(),
            secret: secret.to_vec(),
            console,
        };
        let send = |channel| {
            let request = request.clone();
            async move { MembershipClient::new(channel).redeem_token(request).await }
        };
        let send = &send;
        let ask = |address: String| async move { metadata.ask_server(&address, end, send).await };
        let answer = metadata.ask_in_turn(end, |_| metadata.known_servers(), ask).await;
        Ok(answer
            .map_err(|unanswered| unanswered.or_unavailable("no metadata node took the token"))?
            .1)
    }
}

/// The token behind a code is bound to the user's name and revision.
fn login_secret(user: &User, code: &[u8; 16]) -> [u8; 16] {
    let bound = [code, &user.revision.to_be_bytes()[..], user.name.to_string().as_bytes()].concat();
    let key = blake3::derive_key("cairn login code v1", &bound);
    std::array::from_fn(|at| key[at])
}

impl OneTimeToken {
    /// Uses up a token for a machine. It is shown only to a daemon with the cluster's public key.
    #[boxed]
    pub async fn redeem(&self, addresses: &[String], deadline: Duration) -> Result<Welcome, Error> {
        // The call needs no rights, and a client needs somebody to be.
        let nobody: AccessKey = Secret::new([0; 32]).access_key();
        let client =
            Client::builder().seeds(addresses).access_key(nobody).public_key(self.public_key);
        let answer =
            client.deadline(deadline).build()?.cluster().redeem(&self.secret, false).await?;
        let secret = Secret::parse(&answer.secret)
            .ok_or_else(|| Error::invalid("the cluster sent no secret"))?;
        Ok(Welcome { secret, settings: answer.settings })
    }
}
