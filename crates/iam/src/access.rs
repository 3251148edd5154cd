//! Authorizes an action of IAM, and finds the identities of one account.

use client::{AccountName, Client, ErrorKind, admin::Role};
use gateway::{
    Gateway,
    objects::{cluster_access::ClusterAccess, error::plain_message},
    s3::error::{Result, S3Error},
};
use model::{Action, Identity, IdentityKind, IdentityName, iam::BUILT_IN_POLICIES};
use s3::{
    Code,
    access::{ConditionContext, ServiceRequest, arn},
    iam::{Reference, no_such},
};

/// A caller's access to the identities of one account. The store sees the gateway's rights, so every use begins with
/// [`IamAccess::target`] or [`IamAccess::authorize`].
pub struct IamAccess<'a> {
    pub(super) gateway: &'a Gateway,
    pub(super) context: ConditionContext<'a>,
    pub(super) account: &'a AccountName,
    pub(super) client: Client,
    /// Whether the caller needs no Allow although it is no operator, like MinIO's root user.
    pub(super) is_root: bool,
}

/// Maps an error of the store to IAM's codes.
pub(super) fn store_error(error: client::Error) -> S3Error {
    let code = match error.kind() {
        ErrorKind::AlreadyExists => Code::EntityAlreadyExists,
        ErrorKind::NotFound => Code::NoSuchEntity,
        ErrorKind::Precondition => Code::ConcurrentModification,
        ErrorKind::Exhausted => Code::LimitExceeded,
        ErrorKind::Conflict => Code::DeleteConflict,
        ErrorKind::Invalid => Code::ValidationError,
        _ => return error.into(),
    };
    code.because(plain_message(&error)).into()
}

pub(super) fn denied(reason: &str) -> S3Error {
    s3::Error::denied(format_args!("{reason}.")).into()
}

impl<'a> IamAccess<'a> {
    /// Access to `account`, which is the caller's own unless the caller is an operator.
    pub fn new(
        gateway: &'a Gateway,
        context: ConditionContext<'a>,
        account: &'a AccountName,
    ) -> Self {
        let client = ClusterAccess::of_gateway(gateway).client().clone();
        Self { gateway, context, account, client, is_root: false }
    }

    /// The caller's base role.
    pub(super) fn base_role(&self) -> Role {
        self.context.caller.signer().map_or(Role::Member, |signer| signer.role)
    }

    pub(super) fn is_operator(&self) -> bool {
        self.base_role() == Role::Operator
    }

    pub(super) fn name(&self, kind: IdentityKind, name: &str) -> IdentityName {
        IdentityName::new(Some(self.account.clone()), kind, name)
    }

    /// Authorizes an action on an identity, or on the whole account.
    pub fn authorize(&self, action: Action, identity: Option<&Identity>) -> Result<()> {
        Ok(self.decide(action, identity, &|request| self.gateway.decide_service(request))?)
    }

    /// Whether [`authorize`](Self::authorize) would succeed. A denial does not reach the audit log.
    pub fn allows(&self, action: Action, identity: Option<&Identity>) -> bool {
        self.decide(action, identity, &s3::access::decide_service).is_ok()
    }

    fn decide(
        &self,
        action: Action,
        identity: Option<&Identity>,
        decide: &dyn Fn(&ServiceRequest<'_>) -> s3::Result<()>,
    ) -> s3::Result<()> {
        let resource = identity.map(|identity| arn::resource(&identity.name, &identity.path));
        decide(&ServiceRequest {
            context: self.context,
            action,
            account: Some(self.account),
            resource: resource.as_deref().unwrap_or("*"),
            granted: self.is_operator() || self.is_root,
        })
    }

    /// Returns an identity on which the caller may do an action. The decision sees the stored path and spelling, and
    /// only an authorized caller learns that the identity is missing.
    pub async fn target(&self, action: Action, target: &Reference) -> Result<Identity> {
        let mut as_named = Identity::new(self.name(target.kind, &target.name));
        if let Some((_, path)) = &target.arn {
            as_named.path.clone_from(path);
        }
        // No base role allows IAM, so such a caller is denied without a look-up.
        if !self.context.caller.has_policies() {
            self.authorize(action, Some(&as_named))?;
        }
        let found = Box::pin(self.find(target)).await?;
        self.authorize(action, Some(found.as_ref().unwrap_or(&as_named)))?;
        found.ok_or_else(|| no_such(target.kind.as_str(), &target.name).into())
    }

    /// Returns another identity that an authorized call names.
    pub(super) async fn existing(&self, other: &Reference) -> Result<Identity> {
        Box::pin(self.find(other))
            .await?
            .ok_or_else(|| no_such(other.kind.as_str(), &other.name).into())
    }

    async fn find(&self, Reference { kind, name, arn }: &Reference) -> Result<Option<Identity>> {
        if let Some((account, _)) = arn
            && account != "aws"
            && !arn::is_account(account, Some(self.account))
        {
            return Err(denied("the ARN belongs to another account"));
        }
        if self.name(*kind, name).check().is_err() {
            return Ok(None);
        }
        let mut found = self.get(*kind, name).await?;
        if found.is_none() && *kind != IdentityKind::Provider {
            // The spellings of a name are neighbours, and the one in upper case comes first.
            let mut names = self.names(*kind, &name.to_ascii_uppercase(), "", 2).await?.names;
            names.retain(|stored| stored.eq_ignore_ascii_case(name));
            // Users of older releases may differ only in case. Then only the exact name selects one.
            if let [stored] = &names[..] {
                found = self.get(*kind, stored).await?;
            }
        }
        Ok(found.filter(|found| {
            let is_built_in = s3::iam::render::is_built_in(found);
            arn.as_ref().is_none_or(|(account, path)| {
                *path == found.path && is_built_in == (account == "aws")
            })
        }))
    }

    /// A built-in policy, shaped like a named policy of the account.
    fn built_in(&self, kind: IdentityKind, name: &str) -> Option<Identity> {
        let at = BUILT_IN_POLICIES
            .iter()
            .position(|policy| kind == IdentityKind::Policy && policy.0 == name)?;
        let mut policy = Identity::new(self.name(kind, name));
        policy.id = u64::MAX - at as u64;
        policy.add_version(BUILT_IN_POLICIES[at].1.to_owned(), 0);
        Some(policy)
    }

    /// Looks an identity or a built-in policy up by its exact name.
    pub async fn get(&self, kind: IdentityKind, name: &str) -> Result<Option<Identity>> {
        match self.built_in(kind, name) {
            None => self.client.iam().get(&self.name(kind, name)).await.map_err(store_error),
            policy => Ok(policy),
        }
    }

    /// Describes what a call is about, for the audit log.
    pub fn describe(&self, target: &Reference, detail: Option<String>) -> String {
        let detail = detail.map(|detail| format!(", {detail}")).unwrap_or_default();
        match target.name.is_empty() {
            true => format!("account {}", self.account),
            false => format!("{} {}:{:.256}{detail}", target.kind, self.account, target.name),
        }
    }
}
