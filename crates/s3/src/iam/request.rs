//! A parsed call of IAM.

use super::{edit::Edit, page::Page};
use model::{AccessKeyId, IdentityKind, UserKey};

/// A call of IAM.
pub struct IamRequest {
    /// The identity on which the action is authorized.
    pub target: Reference,
    /// What to do.
    pub operation: IamOperation,
}

/// An identity as a caller names it.
#[derive(Clone)]
pub struct Reference {
    pub kind: IdentityKind,
    /// The name, in any case. Empty for the calling user, and in calls about the whole account.
    pub name: String,
    /// The account and the path, if the caller gave an ARN.
    pub arn: Option<(String, String)>,
}

impl Reference {
    /// An identity of the account in which the caller works.
    pub fn new(kind: IdentityKind, name: &str) -> Self {
        Self { kind, name: name.to_owned(), arn: None }
    }
}

/// What a call does.
pub enum IamOperation {
    /// Lists the identities of the target's kind.
    List(Page),
    /// Lists the named policies.
    ListPolicies {
        page: Page,
        /// `Some` lists only the built-in policies, or only the others.
        built_in: Option<bool>,
        /// Whether to omit policies that nothing uses.
        only_attached: bool,
    },
    /// Lists the OIDC providers.
    ListProviders,
    /// Lists the account's MFA devices, of which there are none.
    ListDevices,
    /// Counts the account's identities.
    Summarize,
    /// Shows the user and the last use of an access key. The action is authorized on that user.
    KeyLastUsed(AccessKeyId),
    /// Shows the target or a part of it.
    Get(View),
    /// Lists something of the target.
    ListOf(Listing, Page),
    /// Changes the target, and then shows it.
    Change(Change, View),
    /// Changes the keys or the password of the target.
    Credentials(CredentialChange),
}

/// What a response shows of an identity.
pub enum View {
    Nothing,
    /// The identity.
    Whole,
    /// A provider's ARN and tags.
    ProviderArn,
    InlinePolicy(String),
    /// A version of a named policy; `None` is the newest.
    Version(Option<u32>),
    LoginProfile,
}

/// A list that belongs to an identity.
pub enum Listing {
    Tags,
    /// The names of the inline policies.
    InlinePolicies,
    AttachedPolicies,
    /// A user's groups.
    Groups,
    /// A user's access keys.
    AccessKeys,
    /// A group with its users.
    Members,
    /// A named policy's versions.
    Versions,
    /// The users, groups and roles that have a policy, or one kind of them.
    Holders(Option<&'static str>),
    /// An empty list with this name. Terraform requests such lists before it deletes a user or role.
    Empty(&'static str),
}

/// A change of an identity.
pub enum Change {
    /// Creates the identity with these fields.
    Create(Vec<Edit>),
    /// Changes fields.
    Update(Vec<Edit>),
    /// Deletes the identity.
    Delete,
    /// Attaches a policy.
    Attach(Reference),
    /// Detaches a policy.
    Detach(Reference),
    /// Adds a user to the group.
    AddUser(Reference),
    /// Removes a user from the group.
    RemoveUser(Reference),
}

/// A change of a user's credentials.
pub enum CredentialChange {
    /// Creates an access key.
    CreateKey,
    /// Enables or disables an access key.
    EnableKey(AccessKeyId, bool),
    /// Deletes an access key.
    DeleteKey(AccessKeyId),
    /// Sets the first password.
    CreatePassword(UserKey),
    /// Replaces the password.
    UpdatePassword(UserKey),
    /// Removes the password.
    DeletePassword,
}

impl IamOperation {
    /// What the call changes within its target, for the audit log.
    pub fn detail(&self) -> Option<String> {
        use CredentialChange::*;
        match self {
            Self::Change(change, _) => change.detail(),
            Self::Credentials(EnableKey(id, true)) => Some(format!("key {id} enabled")),
            Self::Credentials(EnableKey(id, false)) => Some(format!("key {id} disabled")),
            Self::Credentials(DeleteKey(id)) => Some(format!("key {id}")),
            _ => None,
        }
    }
}

impl Change {
    /// What changes within the identity, for the audit log.
    pub fn detail(&self) -> Option<String> {
        use Change::*;
        Some(match self {
            Attach(other) | Detach(other) | AddUser(other) | RemoveUser(other) => {
                format!("{} {:.256}", other.kind, other.name)
            }
            Update(edits) => match edits.first()? {
                Edit::PutInline(name, _) | Edit::DeleteInline(name) => {
                    format!("inline policy {name:.128}")
                }
                Edit::DeleteVersion(number) | Edit::DefaultVersion(number) => format!("v{number}"),
                _ => return None,
            },
            Create(_) | Delete => return None,
        })
    }
}
