//! Access keys. A secret is sealed here, so that neither the log nor the state holds it in the clear.

use super::{Services, mismatched, read_failed, refuse};
use crate::partition::Refusal;
use model::{AccessKey, Error, ErrorKind, Right, Subject, UserName};
use proto::v1;
use state::{Answer, Command, NamedKey, PutAccessKey, read};
use tonic::{Request, Response, Status};
use transport::{Admitted, Caller, denied};

impl Services {
    /// The message, and the user to whose keys the caller is confined unless it is an operator.
    async fn key_holder<T>(&self, request: Request<T>) -> Result<(T, Option<UserName>), Refusal> {
        let (_, extensions, message) = request.into_parts();
        let admitted = extensions.get::<Admitted>().ok_or_else(denied)?;
        let claims = match &admitted.caller {
            Caller::Daemon => return Ok((message, None)),
            Caller::Nobody => return Err(denied().into()),
            Caller::User(claims) => claims,
        };
        // A token outlives a leaked key by minutes. It must not buy an access key that lasts.
        let view = self.0.directory().read().await?;
        let user = read::find_user(&*view, &claims.user).map_err(read_failed)?;
        if user.is_none_or(|(user, _)| user.revision != claims.revision) {
            let message = "the user was changed or deleted: log in again";
            return Err(Error::new(ErrorKind::Unauthenticated, Subject::User, message).into());
        }
        Ok((message, (!admitted.reaches(Right::Cluster)).then(|| claims.user.clone())))
    }

    async fn create_access_key(
        &self,
        request: Request<v1::CreateAccessKeyRequest>,
    ) -> Result<v1::AccessKey, Refusal> {
        let (message, holder) = self.key_holder(request).await?;
        let (id, user) = (message.id.parse()?, permitted(&message.user, holder)?);
        let (secret, policy) = (message.secret.parse()?, message.policy);
        let master = self.master_key().await?;
        let secret = master.seal_secret(self.0.0.seams.bytes(), &id, &user, &secret);
        let new = PutAccessKey::New { id, user, secret, policy: policy.clone() };
        let command = Command::PutAccessKey(new);
        match self.propose(self.0.directory(), &message.request_id, command).await? {
            Answer::AccessKey { created } => {
                let (id, user) = (message.id, message.user);
                Ok(v1::AccessKey { id, user, created, enabled: true, policy })
            }
            other => Err(mismatched(other)),
        }
    }

    async fn update_access_key(
        &self,
        request: Request<v1::UpdateAccessKeyRequest>,
    ) -> Result<v1::Empty, Refusal> {
        let (message, of) = self.key_holder(request).await?;
        let command = Command::PutAccessKey(PutAccessKey::Existing {
            key: NamedKey { id: message.id.parse()?, of },
            enabled: message.enabled,
            policy: message.policy.map(|policy| policy.text),
        });
        self.propose(self.0.directory(), &message.request_id, command).await?;
        Ok(v1::Empty {})
    }

    async fn delete_access_key(
        &self,
        request: Request<v1::DeleteAccessKeyRequest>,
    ) -> Result<v1::Empty, Refusal> {
        let (message, of) = self.key_holder(request).await?;
        let command = Command::DeleteAccessKey(NamedKey { id: message.id.parse()?, of });
        self.propose(self.0.directory(), &message.request_id, command).await?;
        Ok(v1::Empty {})
    }

    async fn list_access_keys(
        &self,
        request: Request<v1::ListAccessKeysRequest>,
    ) -> Result<v1::ListAccessKeysResponse, Refusal> {
        let (message, holder) = self.key_holder(request).await?;
        let user = match &message.user {
            Some(user) => Some(permitted(user, holder)?),
            None => holder,
        };
        let after = message.after.map(AccessKey::try_from).transpose()?;
        let view = self.0.directory().read().await?;
        let (keys, truncated) =
            read::list_access_keys(&*view, user.as_ref(), after.as_ref()).map_err(read_failed)?;
        let keys = keys.into_iter().map(Into::into).collect();
        Ok(v1::ListAccessKeysResponse { keys, truncated })
    }

    async fn find_access_key(
        &self,
        request: Request<v1::FindAccessKeyRequest>,
    ) -> Result<v1::FindAccessKeyResponse, Refusal> {
        let id = request.into_inner().id.parse()?;
        let view = self.0.directory().read().await?;
        let found = read::find_access_key(&*view, &id).map_err(read_failed)?;
        Ok(found.map_or_else(Default::default, |(key, secret)| v1::FindAccessKeyResponse {
            key: Some(key.into()),
            sealed_secret: secret.0,
        }))
    }
}

/// The user that a request names, unless the caller is confined to another one.
fn permitted(named: &str, holder: Option<UserName>) -> Result<UserName, Error> {
    let user = named.parse()?;
    if holder.is_some_and(|holder| holder != user) { Err(denied()) } else { Ok(user) }
}

macro_rules! calls {
    ($($name:ident: $request:ident => $response:ident;)*) => {
        #[tonic::async_trait]
        impl v1::keys_server::Keys for Services {
            $(
                async fn $name(
                    &self,
                    request: Request<v1::$request>,
                ) -> Result<Response<v1::$response>, Status> {
                    Services::$name(self, request).await.map(Response::new).map_err(refuse)
                }
            )*
        }
    };
}

calls! {
    create_access_key: CreateAccessKeyRequest => AccessKey;
    update_access_key: UpdateAccessKeyRequest => Empty;
    delete_access_key: DeleteAccessKeyRequest => Empty;
    list_access_keys: ListAccessKeysRequest => ListAccessKeysResponse;
    find_access_key: FindAccessKeyRequest => FindAccessKeyResponse;
    get_master_key: Empty => MasterKey;
    put_master_key: PutMasterKeyRequest => Empty;
}
