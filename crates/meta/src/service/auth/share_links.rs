//! Share links: presigned URLs that the directory's leader signs for the console and the command line.
//!
//! Each link has a temporary key of its own, whose secret never leaves this node. The key has the rights of the link's
//! creator, so gateways decide each download anew. It works only while the directory has a record of the link.

use super::caller::AuthorizedUser;
use crate::{
    consensus::partition::RequestError,
    node::foreign::PartitionRead,
    service::{Services, parse_container},
};
use model::{
    AccessKeyId, ContainerId, Error, ErrorKind, IdentityName, KeyHolder, Lookup, Object,
    ObjectName, Right, Session, Subject, UserName, iam::ShareLink, level,
};
use proto::v1;
use s3::{
    signature::{presign_session, share_link},
    sts::SessionKey,
};
use state::{Command, read};
use tonic::Extensions;
use transport::{Caller, Claims, SealingKey, denied, revoked};

const NO_S3_URL: &str = "this metadata node does not know the address of S3: name it, as in \
    `cairn share URL --s3-url https://s3.example`";

const OTHER_BUCKET: &str = "for you, this name in S3 refers to a bucket of another account: ask a \
    user of this bucket's account to share the object";

const CUSTOMER_KEY: &str = "a link cannot carry the customer's key (SSE-C) of this object: share a \
    copy without that encryption";

/// The calling user. A daemon has no rights that a link could have.
fn user_of(caller: &Extensions) -> Result<(&AuthorizedUser, &Claims), Error> {
    let user = caller.get::<AuthorizedUser>().ok_or_else(denied)?;
    match &user.call.caller {
        Caller::User(claims) => Ok((user, claims)),
        Caller::Daemon | Caller::Anonymous => Err(denied()),
    }
}

impl Services {
    pub(crate) async fn create_share_link(
        &self,
        message: v1::CreateShareLinkRequest,
        caller: Extensions,
    ) -> Result<v1::CreateShareLinkResponse, RequestError> {
        let directory = self.node.directory();
        directory.check_is_leader()?;
        let (user, claims) = user_of(&caller)?;
        let (account, container, id) = parse_container(&message.account, &message.container)?;
        let object: ObjectName = message.object.parse()?;
        share_link::check_lifetime(message.seconds)?;
        let s3_url = message.s3_url.as_ref().or(self.node.config.s3_url.as_ref());
        let origin = share_link::origin(s3_url.ok_or_else(|| Error::invalid(NO_S3_URL))?)?;
        let mut path = share_link::path(&container, &object)?;
        let stored = self.shared_object(id, &object, user.now).await?;
        if message.is_utf8 {
            path += &share_link::utf8_query(stored.entry.media_type());
        }
        let own_account = user.resolved.caller.account().ok_or_else(denied)?;
        if !Box::pin(self.is_reached_by_name(own_account, &account, &container)).await? {
            return Err(Error::new(ErrorKind::Conflict, Subject::Request, OTHER_BUCKET).into());
        }

        let master = self.master_key().await?;
        let mut session = self.signing_session(user, claims, &master, message.seconds).await?;
        let salt = self.node.seams.random_bytes();
        let id = AccessKeyId::generate(salt);
        let is_recorded = directory.feature_level() >= level::ENDED_LOGINS;
        if is_recorded {
            session.set_share_link(&id);
        } else {
            session.expires = session.expires.min(user.now + Session::MAX_SECONDS);
        }
        let sign = || {
            let key = SessionKey::new(master.reveal()).issue(&session, salt)?;
            let lifetime = session.expires.saturating_sub(user.now);
            let token = Some(key.token.as_str());
            presign_session((&origin, &path), (&id, &key.secret), token, user.now, lifetime)
        };
        let url = sign().map_err(|error| Error::invalid(error.message))?;
        let link = ShareLink {
            principal: session.principal,
            id,
            creator: claims.user.clone(),
            account,
            container,
            object,
            expires: session.expires,
            key: user.call.key().cloned(),
        };
        if is_recorded {
            // A retry gets another key, because no salt may seal two tokens. So it must get another record too.
            let command = Command::PutShareLink(Box::new(link.clone()));
            self.propose(directory, &self.new_request_id(), command).await?;
        }
        Ok(v1::CreateShareLinkResponse { url, link: Some(link.into()), is_recorded })
    }

    /// The current version of an object, if a link can serve it.
    async fn shared_object(
        &self,
        container: ContainerId,
        name: &ObjectName,
        now: u64,
    ) -> Result<Object, RequestError> {
        let wanted = PartitionRead::Object(container, name.clone(), Lookup::default());
        let partition = self.read_slot(container.slot(), &[wanted]).await?;
        let object = read::show_object(&*partition.view, &container, name, Lookup::default())?;
        let ends = [object.entry.current_until, object.entry.expires()];
        if ends.into_iter().flatten().any(|end| end <= now) {
            let message = format!("the object {name} has expired");
            return Err(Error::not_found(Subject::Object, message).into());
        }
        if object.encryption.as_ref().is_some_and(|it| it.by == KeyHolder::Customer) {
            return Err(Error::invalid(CUSTOMER_KEY).into());
        }
        Ok(object)
    }

    /// A session with the caller's rights. It ends with the access key or the single sign-on of the login.
    async fn signing_session(
        &self,
        user: &AuthorizedUser,
        claims: &Claims,
        master: &SealingKey,
        seconds: u64,
    ) -> Result<Session, RequestError> {
        let expires = user.now + seconds;
        let view = self.node.directory().linearizable_view().await?;
        if let Some(login) = &user.call.origin.session {
            let limit = match &login.parent_key {
                Some(id) => read::find_access_key(&*view, id)?.ok_or_else(revoked)?.0.expires,
                None => Some(login.expires),
            };
            let expires = expires.min(limit.unwrap_or(u64::MAX));
            return Ok(Session { expires, ..login.clone() });
        }
        // The call was authorized from a replica that may have lacked a revocation, which the link would outlive.
        let principal = read::resolve_principal(&*view, &IdentityName::of_user(&claims.user))?
            .filter(|principal| principal.credential_generation == claims.revision)
            .filter(|principal| principal.identity.suspension.is_none())
            .ok_or_else(revoked)?;
        let identity = &principal.identity;
        let name = user.call.origin.protocol.as_str();
        let mut session =
            Session::new(identity, principal.cluster_generation, name, user.now..expires);
        if let Some(claim) = &claims.access_key {
            let (key, sealed) = read::find_access_key(&*view, &claim.id)?
                .filter(|(_, sealed)| claim.has_secret(sealed))
                .ok_or_else(revoked)?;
            let secret = master.open_secret(&key.id, &key.user, &sealed).ok_or_else(revoked)?;
            session.set_parent(&key, &master.fingerprint(&key, &secret), identity);
        }
        Ok(session)
    }

    pub(crate) async fn list_share_links(
        &self,
        message: v1::ShareLinkQuery,
        caller: Extensions,
    ) -> Result<v1::ShareLinks, RequestError> {
        let links = self.visible_links(&message, &caller).await?;
        Ok(v1::ShareLinks { links: links.into_iter().map(Into::into).collect() })
    }

    pub(crate) async fn end_share_link(
        &self,
        message: v1::ShareLinkQuery,
        caller: Extensions,
    ) -> Result<v1::ShareLink, RequestError> {
        if message.id.is_none() {
            return Err(Error::invalid("the ID of the link is missing").into());
        }
        let Some(link) = self.visible_links(&message, &caller).await?.pop() else {
            let text = "there is no such link: it has ended or expired already, or somebody else \
                has made it";
            return Err(Error::not_found(Subject::Request, text).into());
        };
        let command =
            Command::DeleteShareLink { principal: link.principal.clone(), id: link.id.clone() };
        self.propose(self.node.directory(), &self.new_request_id(), command).await?;
        Ok(link.into())
    }

    /// The links of a query that have not expired, and that the caller may see and end; the next to expire first.
    async fn visible_links(
        &self,
        query: &v1::ShareLinkQuery,
        caller: &Extensions,
    ) -> Result<Vec<ShareLink>, RequestError> {
        let (user, claims) = user_of(caller)?;
        let creator: UserName = match &query.creator {
            Some(name) => name.parse()?,
            None => claims.user.clone(),
        };
        // Links name objects. A key must not learn of those that its user has shared with other credentials.
        let is_confined = claims.access_key.is_some() || user.resolved.caller.is_narrowed();
        let is_unrestricted_operator = claims.role.reach() >= Right::Cluster
            && !is_confined
            && !user.resolved.caller.has_policies();
        let is_own = creator == claims.user;
        if !is_own && !is_unrestricted_operator {
            let text = "only an operator with a password and no policies reaches the links of \
                other users";
            return Err(Error::new(ErrorKind::Denied, Subject::Request, text).into());
        }
        let principal = match &user.call.origin.session {
            Some(session) if is_own => session.principal.clone(),
            _ => IdentityName::of_user(&creator),
        };
        let view = self.node.directory().linearizable_view().await?;
        let mut links = read::share_links(&*view, &principal, query.id.as_deref())?;
        links.retain(|link| link.creator == creator && link.expires > user.now);
        if is_confined {
            links.retain(|link| link.key.as_ref() == user.call.key());
        }
        links.sort_by_key(|link| link.expires);
        Ok(links)
    }

    pub(crate) async fn has_share_link(
        &self,
        message: v1::HasShareLinkRequest,
    ) -> Result<v1::HasShareLinkResponse, RequestError> {
        let principal = IdentityName::try_from(message.principal.unwrap_or_default())?;
        let view = self.node.directory().linearizable_view().await?;
        let links = read::share_links(&*view, &principal, Some(&message.id))?;
        Ok(v1::HasShareLinkResponse { exists: !links.is_empty() })
    }
}
