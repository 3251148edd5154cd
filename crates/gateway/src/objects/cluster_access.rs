//! The store, for a caller whose rights were checked.

use crate::objects::{
    error::Error,
    gateway::Gateway,
    place::Place,
    reader::{Looked, Reader},
    rights::{Action, NothingNamed, OfTheStore, Privileges, Rights},
};
use client::{Client, Rules, User};
use s3::{access::Request, settings::Settings};
use std::sync::Arc;
use transport::{Claims, TokenKey};

/// The life of a token that is made for one request. A transfer may take that long.
const TOKEN_SECONDS: u64 = 2 * 24 * 3600;

/// Access to the store. A handler gets it once the caller's rights are checked; the gateway's own
/// jobs and look-ups get it from [`Authority::of_gateway`].
#[derive(Clone)]
pub struct Authority {
    /// Reads for the caller, also the objects that links and manifests name.
    pub reader: Reader,
    pub(super) gateway: Gateway,
    pub(super) privileges: Privileges,
}

impl Authority {
    /// Checks the right to an action. The store then follows the `rules` of the caller's protocol.
    ///
    /// # Errors
    /// The caller lacks the right.
    pub async fn check(
        gateway: &Gateway,
        rights: Arc<dyn Rights>,
        action: Action<'_>,
        rules: Rules,
    ) -> Result<Self, Error> {
        let privileges = rights.permit(action).await?;
        Ok(Self::new(gateway, rights, rules, privileges))
    }

    fn new(
        gateway: &Gateway,
        rights: Arc<dyn Rights>,
        rules: Rules,
        privileges: Privileges,
    ) -> Self {
        let reader = Reader::of_gateway(gateway, rules, rights);
        Self { reader, gateway: gateway.clone(), privileges }
    }

    /// Checks the right to an action of S3, in a bucket with these settings.
    ///
    /// # Errors
    /// The caller lacks the right.
    pub fn decide(
        gateway: &Gateway,
        request: &Request<'_>,
        settings: &Settings,
    ) -> s3::Result<Self> {
        s3::access::decide(request, settings)?;
        Ok(Self::of_gateway(gateway).for_caller(request))
    }

    /// The store with S3's rules, for the gateway's own jobs and for look-ups that a check needs.
    pub fn of_gateway(gateway: &Gateway) -> Self {
        let privileges = Privileges { owner: true, exceeds_quotas: true };
        Self::new(gateway, Arc::new(NothingNamed), Rules::S3, privileges)
    }

    /// The store with S3's rules and with the rights of a user, which the store checks itself. `tokens` is
    /// the key of its tokens.
    pub fn of_user(gateway: &Gateway, user: &User, tokens: &TokenKey) -> Self {
        let User { name, role, revision, .. } = user.clone();
        let expires = gateway.seams.now_seconds() + TOKEN_SECONDS;
        let privileges = Privileges { owner: false, exceeds_quotas: !role.is_of_account() };
        let mut authority =
            Self::new(gateway, Arc::new(OfTheStore(privileges)), Rules::S3, privileges);
        let token = tokens.mint(&Claims { user: name, role, expires, revision });
        authority.reader.client = authority.reader.client.with_token(&token);
        authority
    }

    /// The store as the gateway reaches it, with this caller's quotas.
    pub fn as_gateway(&self) -> Self {
        Self { privileges: self.privileges, ..Self::of_gateway(&self.gateway) }
    }

    fn for_caller(self, request: &Request<'_>) -> Self {
        let signer = request.context.caller.signer();
        let exceeds_quotas = signer.is_some_and(|signer| !signer.role.is_of_account());
        Self { privileges: Privileges { owner: false, exceeds_quotas }, ..self }
    }

    /// Gives the rights with which links and manifests are followed.
    pub fn read_named_with(&mut self, rights: Arc<dyn Rights>) {
        self.reader.rights = Some(rights);
    }

    /// Whether settings that are the owner's business may be seen and changed.
    pub fn is_owner(&self) -> bool {
        self.privileges.owner
    }

    /// The store.
    pub fn client(&self) -> &Client {
        &self.reader.client
    }
}

/// An object that was looked up because the rights to it depend on its owner, grants and tags. It
/// shows nothing until they are decided.
pub struct Undecided {
    authority: Authority,
    looked: Looked,
}

impl Undecided {
    /// Looks an object up, and opens it if its `body` is wanted.
    pub async fn look(gateway: &Gateway, place: Place<'_>, body: bool) -> Result<Self, Error> {
        let authority = Authority::of_gateway(gateway);
        Ok(Self { looked: authority.reader.look(place, body).await?, authority })
    }

    /// The store and the object, if the caller may do as requested with it.
    pub fn decide(
        self,
        request: Request<'_>,
        settings: &Settings,
    ) -> s3::Result<(Authority, Looked)> {
        s3::access::decide(&Request { facts: (&self.looked.0).into(), ..request }, settings)?;
        Ok((self.authority.for_caller(&request), self.looked))
    }
}
