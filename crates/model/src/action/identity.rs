//! The actions of IAM that differ only in the kind of their identity.

use super::Action::{self, *};
use crate::IdentityKind::{self, Group, Policy, Provider, Role, User};

/// What an action does with an identity of any kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IdentityVerb {
    /// Creates the identity.
    Create,
    /// Reads it.
    Get,
    /// Lists all of its kind.
    List,
    /// Changes its settings.
    Update,
    /// Deletes it.
    Delete,
    /// Sets tags.
    Tag,
    /// Removes tags.
    Untag,
    /// Reads an inline policy.
    GetInline,
    /// Lists the inline policies.
    ListInline,
    /// Lists the attached policies.
    ListAttached,
    /// Sets an inline policy.
    PutInline,
    /// Removes one.
    DeleteInline,
    /// Attaches a policy.
    Attach,
    /// Detaches one.
    Detach,
}

impl IdentityVerb {
    /// The action on an identity of this kind.
    pub fn on(self, kind: IdentityKind) -> Action {
        match (self, kind) {
            (Self::Create, User) => IamCreateUser,
            (Self::Create, Group) => IamCreateGroup,
            (Self::Create, Role) => IamCreateRole,
            (Self::Create, Policy) => IamCreatePolicy,
            (Self::Create, Provider) => IamCreateOpenIDConnectProvider,
            (Self::Get, User) => IamGetUser,
            (Self::Get, Group) => IamGetGroup,
            (Self::Get, Role) => IamGetRole,
            (Self::Get, Policy) => IamGetPolicy,
            (Self::Get, Provider) => IamGetOpenIDConnectProvider,
            (Self::List, User) => IamListUsers,
            (Self::List, Group) => IamListGroups,
            (Self::List, Role) => IamListRoles,
            (Self::List, Policy) => IamListPolicies,
            (Self::List, Provider) => IamListOpenIDConnectProviders,
            (Self::Update, User) => IamUpdateUser,
            (Self::Update, Group) => IamUpdateGroup,
            (Self::Update, Role) => IamUpdateRole,
            (Self::Update, Policy) => IamUpdatePolicy,
            (Self::Update, Provider) => IamUpdateOpenIDConnectProvider,
            (Self::Delete, User) => IamDeleteUser,
            (Self::Delete, Group) => IamDeleteGroup,
            (Self::Delete, Role) => IamDeleteRole,
            (Self::Delete, Policy) => IamDeletePolicy,
            (Self::Delete, Provider) => IamDeleteOpenIDConnectProvider,
            (Self::Tag, User) => IamTagUser,
            (Self::Tag, Group) => IamTagGroup,
            (Self::Tag, Role) => IamTagRole,
            (Self::Tag, Policy) => IamTagPolicy,
            (Self::Tag, Provider) => IamTagOpenIDConnectProvider,
            (Self::Untag, User) => IamUntagUser,
            (Self::Untag, Group) => IamUntagGroup,
            (Self::Untag, Role) => IamUntagRole,
            (Self::Untag, Policy) => IamUntagPolicy,
            (Self::Untag, Provider) => IamUntagOpenIDConnectProvider,
            (Self::GetInline, User) => IamGetUserPolicy,
            (Self::GetInline, Group) => IamGetGroupPolicy,
            (Self::GetInline, Role) => IamGetRolePolicy,
            (Self::ListInline, User) => IamListUserPolicies,
            (Self::ListInline, Group) => IamListGroupPolicies,
            (Self::ListInline, Role) => IamListRolePolicies,
            (Self::ListAttached, User) => IamListAttachedUserPolicies,
            (Self::ListAttached, Group) => IamListAttachedGroupPolicies,
            (Self::ListAttached, Role) => IamListAttachedRolePolicies,
            (Self::PutInline, User) => IamPutUserPolicy,
            (Self::PutInline, Group) => IamPutGroupPolicy,
            (Self::PutInline, Role) => IamPutRolePolicy,
            (Self::DeleteInline, User) => IamDeleteUserPolicy,
            (Self::DeleteInline, Group) => IamDeleteGroupPolicy,
            (Self::DeleteInline, Role) => IamDeleteRolePolicy,
            (Self::Attach, User) => IamAttachUserPolicy,
            (Self::Attach, Group) => IamAttachGroupPolicy,
            (Self::Attach, Role) => IamAttachRolePolicy,
            (Self::Detach, User) => IamDetachUserPolicy,
            (Self::Detach, Group) => IamDetachGroupPolicy,
            (Self::Detach, Role) => IamDetachRolePolicy,
            // These two kinds have no policies, so such a request fails after its authorization.
            (Self::GetInline | Self::ListInline | Self::ListAttached, Policy | Provider) => {
                Self::Get.on(kind)
            }
            (
                Self::PutInline | Self::DeleteInline | Self::Attach | Self::Detach,
                Policy | Provider,
            ) => Self::Update.on(kind),
        }
    }
}
