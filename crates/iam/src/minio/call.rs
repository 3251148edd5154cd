//! An authenticated call of MinIO's admin API, with its answer and its errors.

use super::sealed::BodyKey;
use crate::access::{IamAccess, store_error};
use bytes::Bytes;
use client::SecretKey;
use gateway::s3::error::S3Error;
use http::StatusCode;
use model::{Action, Identity, IdentityKind};
use s3::{
    Code,
    iam::{Change, Reference},
    query::Query,
};
use serde::de::DeserializeOwned;
use serde_json::Value;

/// The most users or policies in a listing, which has no pages.
const MAX_LISTED: usize = 1000;

pub struct AdminCall<'a> {
    pub iam: IamAccess<'a>,
    /// The signer's secret key, which seals bodies.
    pub secret: &'a SecretKey,
    pub query: Query,
    pub body: Bytes,
    /// Whether the caller neither sends nor expects sealed bodies, as the image's `mc`.
    pub is_plain: bool,
    /// The key of the request's body.
    pub body_key: Option<BodyKey>,
    /// For the audit log: what the call is about.
    pub target: Option<String>,
}

pub enum Answer {
    Done,
    NoContent,
    Plain(Value),
    Sealed(Value),
}

pub struct AdminError {
    pub status: StatusCode,
    /// Scripts test for some of MinIO's codes.
    pub code: &'static str,
    pub message: String,
}

pub type AdminResult<T> = Result<T, AdminError>;

impl AdminError {
    pub fn invalid(message: impl ToString) -> Self {
        Self {
            status: StatusCode::BAD_REQUEST,
            code: "XMinioAdminInvalidArgument",
            message: message.to_string(),
        }
    }

    pub fn missing(code: &'static str, message: String) -> Self {
        Self { status: StatusCode::NOT_FOUND, code, message }
    }

    pub fn is_missing(&self) -> bool {
        self.status == StatusCode::NOT_FOUND
    }
}

impl From<S3Error> for AdminError {
    fn from(S3Error(error): S3Error) -> Self {
        Self { status: error.code.status(), code: error.code.name(), message: error.message.into() }
    }
}

impl From<s3::Error> for AdminError {
    fn from(error: s3::Error) -> Self {
        S3Error(error).into()
    }
}

impl From<client::Error> for AdminError {
    fn from(error: client::Error) -> Self {
        store_error(error).into()
    }
}

impl From<gateway::objects::error::Error> for AdminError {
    fn from(error: gateway::objects::error::Error) -> Self {
        S3Error::from(error).into()
    }
}

impl From<model::Error> for AdminError {
    fn from(error: model::Error) -> Self {
        Self::invalid(error.message)
    }
}

impl AdminCall<'_> {
    /// A required parameter of the URL.
    pub fn parameter(&self, name: &str) -> AdminResult<String> {
        let value = self.query.get(name).filter(|value| !value.is_empty());
        Ok(value.ok_or_else(|| AdminError::invalid(format!("{name} is missing")))?.to_owned())
    }

    /// Whether keys are created and deleted with an operator's rights, and not as by their user.
    pub fn acts_as_operator(&self) -> bool {
        self.iam.is_root || self.iam.is_operator()
    }

    /// For a call whose target is in its sealed body: rejects a caller who has the action neither in the whole account nor
    /// for itself, before a key is derived.
    pub fn require_somewhere(&self, actions: &[Action]) -> AdminResult<()> {
        let own =
            self.iam.context.caller.user().map(model::IdentityName::of_user).map(Identity::new);
        let is_allowed = |action: &Action| {
            self.iam.allows(*action, None) || self.iam.allows(*action, own.as_ref())
        };
        if actions.iter().any(is_allowed) {
            return Ok(());
        }
        Ok(self.iam.authorize(actions[0], None)?)
    }

    /// Names the subject of the call in the audit log.
    pub fn about(&mut self, target: &Reference, detail: Option<String>) {
        self.target = Some(self.iam.describe(target, detail));
    }

    /// Parses a sealed body. No error quotes it, because it may have a secret.
    pub async fn read_sealed<T: DeserializeOwned>(&mut self) -> AdminResult<T> {
        let mut json = self.body.to_vec();
        if !self.is_plain {
            let opened = BodyKey::open(self.secret, &self.body).await;
            let not_sealed = || AdminError::invalid("the body is not sealed with the secret key");
            let (clear, key) = opened.ok_or_else(not_sealed)?;
            (json, self.body_key) = (clear, Some(key));
        }
        serde_json::from_slice(&json).map_err(|_| AdminError::invalid("the body is malformed"))
    }

    pub async fn seal(&mut self, value: &Value) -> AdminResult<Vec<u8>> {
        let json = value.to_string().into_bytes();
        let env = &self.iam.gateway.env;
        if self.is_plain {
            return Ok(json);
        }
        let key = match self.body_key.take() {
            None => BodyKey::new(self.secret, env.random_bytes()).await,
            key => key,
        };
        let sealed = key.and_then(|key| key.seal(env.random_bytes(), &json));
        Ok(sealed.ok_or_else(|| Code::InternalError.because("The response cannot be sealed."))?)
    }

    /// Like [`IamAccess::target`], with MinIO's code for a missing identity.
    pub async fn find(&self, action: Action, target: &Reference) -> AdminResult<Identity> {
        self.iam.target(action, target).await.map_err(|error| with_code(error, target))
    }

    /// Like [`IamAccess::change`], with the same codes.
    pub async fn change(
        &self,
        action: Action,
        target: &Reference,
        change: Change,
    ) -> AdminResult<Identity> {
        self.iam.change(action, target, &change).await.map_err(|error| with_code(error, target))
    }

    /// All identities of a kind. The caller needs `action` on each.
    pub async fn all(&self, kind: IdentityKind, action: Action) -> AdminResult<Vec<Identity>> {
        self.iam.authorize(model::action::IdentityVerb::List.on(kind), None)?;
        let page = self.iam.names(kind, "", "/", MAX_LISTED).await?;
        if page.next.is_some() {
            let message = format!(
                "the list has over {MAX_LISTED} entries: use the `list` commands of `cairn iam --help`"
            );
            return Err(AdminError::invalid(message));
        }
        let mut identities = Vec::new();
        for name in page.names {
            if let Some(identity) = self.iam.get(kind, &name).await? {
                self.iam.authorize(action, Some(&identity))?;
                identities.push(identity);
            }
        }
        Ok(identities)
    }
}

pub fn with_code(error: S3Error, target: &Reference) -> AdminError {
    if error.0.code != Code::NoSuchEntity {
        return error.into();
    }
    let code = match target.kind {
        IdentityKind::Policy => "XMinioAdminNoSuchPolicy",
        IdentityKind::Group => "XMinioAdminNoSuchGroup",
        _ => "XMinioAdminNoSuchUser",
    };
    AdminError::missing(code, error.0.message.into())
}

/// A time in microseconds since 1970, as MinIO writes it.
pub fn timestamp(micros: u64) -> String {
    s3::time::iso(s3::time::seconds(micros)).to_string()
}
