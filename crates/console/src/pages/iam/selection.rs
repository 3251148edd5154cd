//! The identity that a page is about: in its URL, and in its errors.

use crate::{
    failure::{ConsoleError, Result},
    links::link,
    markup::{self, Markup},
    request::UserRequest,
};
use client::{AccountName, ErrorKind};
use gateway::s3::error::S3Error;
use model::IdentityKind::{self, Group, Policy, Role, User};
use s3::iam::Reference;

/// The number of names in a list on one page.
pub const PAGE_SIZE: usize = 200;

/// The kinds that have pages, with their plurals.
pub const KINDS: [(IdentityKind, &str); 4] =
    [(Policy, "Policies"), (Group, "Groups"), (Role, "Roles"), (User, "Users")];

/// A link to the page of an identity.
pub struct IdentityLink {
    pub kind: IdentityKind,
    /// The name, for forms.
    pub name: String,
    /// The name, for display.
    pub label: Markup,
    /// The page's URL.
    pub url: String,
}

impl IdentityLink {
    /// The link to an identity of `account`.
    pub fn new(account: &AccountName, kind: IdentityKind, name: &str) -> Self {
        let url = link(
            "identity",
            &[("account", account.as_str()), ("kind", kind.as_str()), ("name", name)],
        );
        Self { kind, name: name.to_owned(), label: markup::name(name), url }
    }
}

/// The URL of an account's overview.
pub fn list_link(account: &AccountName) -> String {
    link("iam", &[("account", account.as_str())])
}

/// The identity in the request's parameters.
pub fn selected(request: &UserRequest) -> Result<Reference> {
    let kind = KINDS.into_iter().find(|(kind, _)| kind.as_str() == request.text("kind"));
    let (kind, _) = kind.ok_or_else(|| ConsoleError::invalid("the field \"kind\" is invalid"))?;
    Ok(Reference::new(kind, &request.required::<String>("name")?))
}

impl From<S3Error> for ConsoleError {
    fn from(S3Error(error): S3Error) -> Self {
        let kind = match error.code.status().as_u16() {
            400 => ErrorKind::Invalid,
            403 => ErrorKind::Denied,
            404 => ErrorKind::NotFound,
            409 => ErrorKind::Conflict,
            503 => ErrorKind::Unavailable,
            _ => ErrorKind::Internal,
        };
        let text = error.reason().trim_end_matches('.');
        match error.code {
            // The forms of all policies have this field.
            s3::Code::MalformedPolicy | s3::Code::MalformedPolicyDocument => {
                Self::new(kind, text).at("text")
            }
            _ => Self::new(kind, text),
        }
    }
}
