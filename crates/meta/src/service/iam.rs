//! The `Iam` service: identities, account numbers, KMS keys and the reach of bucket policies.

use crate::{
    consensus::partition::RequestError,
    service::{Services, unexpected_result},
};
use kvstore::Read;
use model::sites::statements::takes_rights;
use model::{AccountName, Error, Identity, IdentityName, KmsKey, KmsKeyRef, PoliciesBind, UserKey};
use proto::{Message, v1};
use state::{Command, CommandResponse, Failure, PutIdentity, read};

/// A page of names ends once it has this many, or once the records behind them have this size.
const PAGE_NAMES: usize = 500;
const PAGE_BYTES: usize = 1 << 20;

fn get_identity(view: &dyn Read, name: v1::IdentityName) -> Result<v1::IdentityPage, Failure> {
    let identity = read::find_identity(view, &name.try_into()?)?;
    Ok(v1::IdentityPage { identities: to_messages(identity), truncated: false })
}

fn list_identities(view: &dyn Read, after: v1::IdentityName) -> Result<v1::IdentityPage, Failure> {
    let (identities, truncated) = read::list_identities(view, &after.try_into()?)?;
    Ok(v1::IdentityPage { identities: to_messages(identities), truncated })
}

/// Lists identities with only their names and paths. Those are small, so several pages of records fit in a response.
fn list_identity_names(
    view: &dyn Read,
    mut after: v1::IdentityName,
) -> Result<v1::IdentityPage, Failure> {
    let mut identities = Vec::new();
    let mut bytes_read = 0;
    loop {
        let (page, truncated) = read::list_identities(view, &after.clone().try_into()?)?;
        for identity in page {
            after.name.clone_from(&identity.name.name);
            let path = identity.path.clone();
            bytes_read += v1::Identity::from(identity).encoded_len();
            identities.push(v1::Identity { name: Some(after.clone()), path, ..Default::default() });
        }
        if !truncated || identities.len() >= PAGE_NAMES || bytes_read >= PAGE_BYTES {
            return Ok(v1::IdentityPage { identities, truncated });
        }
    }
}

fn list_holders(view: &dyn Read, name: v1::IdentityName) -> Result<v1::IdentityNames, Failure> {
    Ok(v1::IdentityNames { names: to_messages(read::holders(view, &name.try_into()?)?) })
}

fn list_name_page(
    view: &dyn Read,
    message: v1::ListNamePageRequest,
) -> Result<v1::NamePage, Failure> {
    let first = IdentityName::try_from(message.first.unwrap_or_default())?;
    let (names, next) = match message.holders_of {
        Some(target) => read::holder_names(view, &target.try_into()?, &first, message.limit)?,
        None => read::identity_names(view, &first, &message.path_prefix, message.limit)?,
    };
    Ok(v1::NamePage { names: to_messages(names), next: next.map(Into::into) })
}

fn list_numbered_accounts(
    view: &dyn Read,
    message: v1::ListNumberedAccountsRequest,
) -> Result<v1::ListAccountsResponse, Failure> {
    let (accounts, truncated) = read::numbered_accounts(view, message.first, message.limit)?;
    let accounts = accounts.iter().map(ToString::to_string).collect();
    Ok(v1::ListAccountsResponse { accounts, truncated })
}

fn get_kms_key(view: &dyn Read, message: v1::GetKmsKeyRequest) -> Result<v1::KmsKeyPage, Failure> {
    let which = message.name.map_or(KmsKeyRef::Number(message.number), KmsKeyRef::Name);
    let key = read::find_kms_key(view, &message.account.parse()?, &which)?;
    Ok(v1::KmsKeyPage { keys: to_messages(key), truncated: false })
}

fn list_kms_keys(
    view: &dyn Read,
    message: v1::ListKmsKeysRequest,
) -> Result<v1::KmsKeyPage, Failure> {
    let account = message.account.map(|account| account.parse::<AccountName>()).transpose()?;
    let after = message.after.map(KmsKey::try_from).transpose()?;
    let (keys, truncated) = read::list_kms_keys(view, account.as_ref(), after.as_ref())?;
    Ok(v1::KmsKeyPage { keys: to_messages(keys), truncated })
}

fn to_messages<T>(items: impl IntoIterator<Item: Into<T>>) -> Vec<T> {
    items.into_iter().map(Into::into).collect()
}

impl Services {
    pub(crate) async fn put_identity(
        &self,
        message: v1::PutIdentityRequest,
    ) -> Result<v1::Identity, RequestError> {
        let sent = message.identity.unwrap_or_default();
        let mut identity = Identity::try_from(sent.clone())?;
        // The state machine repeats this check, but its rejection does not name the field.
        identity.check()?;
        self.check_trust_policy(&identity).await?;
        self.end_untrusted_sessions(&mut identity).await?;
        let session_generation = identity.session_generation;
        let mut new_user = None;
        if message.create_user {
            // The new user gets a random key that nobody learns, and so cannot log in until a key is set.
            let not_a_user = || Error::invalid("only the identity of a user can create a user");
            let user = identity.name.user_name().ok_or_else(not_a_user)?;
            user.check_new()?;
            let seams = &self.node.seams;
            let key = UserKey::generate(seams.random_bytes());
            new_user = Some(self.node.key_checker.hash(&user, &key, seams.random_bytes()).await?);
        }
        let put = Box::new(PutIdentity { identity, new_user, reserved: None });
        if put.creates()
            && let Some(account) = &put.identity.name.account
        {
            Box::pin(self.require_account(account)).await?;
        }
        let command = Command::PutIdentity(put);
        match self.propose(self.node.directory(), &message.request_id, command).await? {
            CommandResponse::Written { id, revision, created } => {
                Ok(v1::Identity { id, revision, created, session_generation, ..sent })
            }
            other => Err(unexpected_result(other)),
        }
    }

    /// Revokes the sessions of an IAM role if its new trust policy may refuse one of their holders.
    async fn end_untrusted_sessions(&self, role: &mut Identity) -> Result<(), RequestError> {
        if role.name.kind != model::IdentityKind::Role {
            return Ok(());
        }
        let view = self.node.directory().linearizable_view().await?;
        if let Some(before) = read::find_identity(&*view, &role.name)?
            && before.session_generation == role.session_generation
            && takes_rights(before.trust_policy.as_deref(), role.trust_policy.as_deref())
        {
            role.session_generation += 1;
        }
        Ok(())
    }

    pub(crate) async fn delete_identity(
        &self,
        message: v1::DeleteIdentityRequest,
    ) -> Result<v1::Empty, RequestError> {
        let name = IdentityName::try_from(message.name.unwrap_or_default())?;
        name.check()?;
        let command = Command::DeleteIdentity { name, revision: message.revision };
        self.propose(self.node.directory(), &message.request_id, command).await?;
        Ok(v1::Empty {})
    }

    pub(crate) async fn set_policies_bind(
        &self,
        message: v1::SetPoliciesBindRequest,
    ) -> Result<v1::Empty, RequestError> {
        if !message.all {
            let text = "bucket policies always bind every API: to confine a statement to S3, give it a \
                condition on cairn:Protocol";
            return Err(Error::invalid(text).into());
        }
        let command = Command::SetPoliciesBind(PoliciesBind::All);
        self.propose(self.node.directory(), &message.request_id, command).await?;
        Ok(v1::Empty {})
    }

    pub(crate) async fn delete_kms_key(
        &self,
        message: v1::DeleteKmsKeyRequest,
    ) -> Result<v1::Empty, RequestError> {
        let key = KmsKey::new(message.account.parse()?, &message.name);
        key.check()?;
        let command = Command::DeleteKmsKey { account: key.account, name: key.name };
        self.propose(self.node.directory(), &message.request_id, command).await?;
        Ok(v1::Empty {})
    }

    pub(crate) async fn put_kms_key(
        &self,
        message: v1::PutKmsKeyRequest,
    ) -> Result<v1::KmsKey, RequestError> {
        let sent = message.key.unwrap_or_default();
        let key = KmsKey::try_from(sent.clone())?;
        key.check()?;
        if key.revision == 0 {
            Box::pin(self.require_account(&key.account)).await?;
        }
        let command = Command::PutKmsKey(Box::new(key), None);
        match self.propose(self.node.directory(), &message.request_id, command).await? {
            CommandResponse::Written { id, revision, created } => {
                Ok(v1::KmsKey { number: id as u32, revision, created, ..sent })
            }
            other => Err(unexpected_result(other)),
        }
    }
}

impl Services {
    pub(crate) async fn get_identity(
        &self,
        message: v1::IdentityName,
    ) -> Result<v1::IdentityPage, RequestError> {
        let view = self.node.directory().linearizable_view().await?;
        Ok(get_identity(&*view, message)?)
    }

    pub(crate) async fn list_identities(
        &self,
        message: v1::IdentityName,
    ) -> Result<v1::IdentityPage, RequestError> {
        let view = self.node.directory().linearizable_view().await?;
        Ok(list_identities(&*view, message)?)
    }

    pub(crate) async fn list_identity_names(
        &self,
        message: v1::IdentityName,
    ) -> Result<v1::IdentityPage, RequestError> {
        let view = self.node.directory().linearizable_view().await?;
        Ok(list_identity_names(&*view, message)?)
    }

    pub(crate) async fn list_holders(
        &self,
        message: v1::IdentityName,
    ) -> Result<v1::IdentityNames, RequestError> {
        let view = self.node.directory().linearizable_view().await?;
        Ok(list_holders(&*view, message)?)
    }

    pub(crate) async fn list_name_page(
        &self,
        message: v1::ListNamePageRequest,
    ) -> Result<v1::NamePage, RequestError> {
        let view = self.node.directory().linearizable_view().await?;
        Ok(list_name_page(&*view, message)?)
    }

    pub(crate) async fn resolve_principal(
        &self,
        message: v1::IdentityName,
    ) -> Result<v1::ResolvePrincipalResponse, RequestError> {
        let view = self.lookup_view(self.node.directory()).await?;
        let principal = read::resolve_principal(&*view, &message.try_into()?)?;
        Ok(v1::ResolvePrincipalResponse { principal: principal.map(Into::into) })
    }

    pub(crate) async fn list_numbered_accounts(
        &self,
        message: v1::ListNumberedAccountsRequest,
    ) -> Result<v1::ListAccountsResponse, RequestError> {
        let view = self.node.directory().linearizable_view().await?;
        Ok(list_numbered_accounts(&*view, message)?)
    }

    pub(crate) async fn get_kms_key(
        &self,
        message: v1::GetKmsKeyRequest,
    ) -> Result<v1::KmsKeyPage, RequestError> {
        let view = self.node.directory().linearizable_view().await?;
        Ok(get_kms_key(&*view, message)?)
    }

    pub(crate) async fn list_kms_keys(
        &self,
        message: v1::ListKmsKeysRequest,
    ) -> Result<v1::KmsKeyPage, RequestError> {
        let view = self.node.directory().linearizable_view().await?;
        Ok(list_kms_keys(&*view, message)?)
    }
}
