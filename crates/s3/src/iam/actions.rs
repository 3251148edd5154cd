//! The actions of IAM, and their parameters.

use super::{
    edit::Edit,
    page::Page,
    parameters::{Parameters, invalid},
    render::noun,
    request::{Change, CredentialChange, IamOperation, IamRequest, Listing, Reference, View},
};
use crate::{
    Code, Result,
    access::{arn::IdentityArn, issuer_name},
    xml::is_forbidden,
};
use model::{
    AccessKeyId,
    Action::{self, *},
    IdentityKind::{self, Group, Policy, Provider, Role, User},
    UserKey,
};

/// The actions, by the kind of their target.
pub(super) const ACTIONS: [(IdentityKind, &[Action]); 5] = [
    (
        User,
        &[
            IamCreateUser,
            IamGetUser,
            IamListUsers,
            IamUpdateUser,
            IamDeleteUser,
            IamTagUser,
            IamUntagUser,
            IamListUserTags,
            IamPutUserPolicy,
            IamGetUserPolicy,
            IamListUserPolicies,
            IamDeleteUserPolicy,
            IamAttachUserPolicy,
            IamDetachUserPolicy,
            IamListAttachedUserPolicies,
            IamListGroupsForUser,
            IamCreateAccessKey,
            IamListAccessKeys,
            IamUpdateAccessKey,
            IamDeleteAccessKey,
            IamCreateLoginProfile,
            IamGetLoginProfile,
            IamUpdateLoginProfile,
            IamDeleteLoginProfile,
            IamGetAccountSummary,
            IamListMFADevices,
            IamListVirtualMFADevices,
            IamListSSHPublicKeys,
            IamListSigningCertificates,
            IamListServiceSpecificCredentials,
            IamGetAccessKeyLastUsed,
        ],
    ),
    (
        Group,
        &[
            IamCreateGroup,
            IamGetGroup,
            IamListGroups,
            IamUpdateGroup,
            IamDeleteGroup,
            IamAddUserToGroup,
            IamRemoveUserFromGroup,
            IamPutGroupPolicy,
            IamGetGroupPolicy,
            IamListGroupPolicies,
            IamDeleteGroupPolicy,
            IamAttachGroupPolicy,
            IamDetachGroupPolicy,
            IamListAttachedGroupPolicies,
        ],
    ),
    (
        Role,
        &[
            IamCreateRole,
            IamGetRole,
            IamListRoles,
            IamUpdateRole,
            IamUpdateRoleDescription,
            IamUpdateAssumeRolePolicy,
            IamDeleteRole,
            IamTagRole,
            IamUntagRole,
            IamListRoleTags,
            IamPutRolePolicy,
            IamGetRolePolicy,
            IamListRolePolicies,
            IamDeleteRolePolicy,
            IamAttachRolePolicy,
            IamDetachRolePolicy,
            IamListAttachedRolePolicies,
            IamListInstanceProfilesForRole,
        ],
    ),
    (
        Policy,
        &[
            IamCreatePolicy,
            IamGetPolicy,
            IamListPolicies,
            IamDeletePolicy,
            IamTagPolicy,
            IamUntagPolicy,
            IamListPolicyTags,
            IamCreatePolicyVersion,
            IamGetPolicyVersion,
            IamListPolicyVersions,
            IamDeletePolicyVersion,
            IamSetDefaultPolicyVersion,
            IamListEntitiesForPolicy,
        ],
    ),
    (
        Provider,
        &[
            IamCreateOpenIDConnectProvider,
            IamGetOpenIDConnectProvider,
            IamListOpenIDConnectProviders,
            IamDeleteOpenIDConnectProvider,
            IamTagOpenIDConnectProvider,
            IamUntagOpenIDConnectProvider,
            IamListOpenIDConnectProviderTags,
            IamAddClientIDToOpenIDConnectProvider,
            IamRemoveClientIDFromOpenIDConnectProvider,
            IamUpdateOpenIDConnectProviderThumbprint,
        ],
    ),
];

/// The actions whose `UserName` defaults to the caller.
const ON_CALLER: &[Action] = &[
    IamGetUser,
    IamCreateAccessKey,
    IamListAccessKeys,
    IamUpdateAccessKey,
    IamDeleteAccessKey,
    IamListMFADevices,
    IamListSSHPublicKeys,
    IamListSigningCertificates,
    IamListServiceSpecificCredentials,
];

const MIN_PASSWORD_CHARACTERS: usize = UserKey::MIN_CHARACTERS;

/// The kind of an action's target, if Cairn serves the action.
fn target_kind(action: Action) -> Option<IdentityKind> {
    ACTIONS.iter().find(|(_, actions)| actions.contains(&action)).map(|(kind, _)| *kind)
}

/// The action of IAM with this name, if Cairn serves it.
pub fn action_named(name: &str) -> Option<Action> {
    ACTIONS
        .iter()
        .flat_map(|(_, actions)| *actions)
        .copied()
        .find(|action| action.short_name() == name)
}

fn unknown_action() -> crate::Error {
    Code::InvalidAction.because("Cairn does not implement this action.")
}

impl IamRequest {
    /// Parses the parameters of an action.
    ///
    /// # Errors
    /// The action is not served, or a parameter is missing, invalid or not supported.
    pub fn parse(action: Action, form: &mut Parameters) -> Result<Self> {
        let kind = target_kind(action).ok_or_else(unknown_action)?;
        // Actions that differ only in their kind share a pattern, such as `Put*Policy`.
        let pattern = action.short_name().replacen(noun(kind), "*", 1);
        let request = if pattern == "Create*" {
            form.creation(kind)?
        } else if let Some(operation) = form.on_account(&pattern, kind)? {
            Self { target: Reference::new(kind, ""), operation }
        } else {
            let target = match ON_CALLER.contains(&action) {
                true => match form.optional("UserName") {
                    Some(name) if name.is_empty() => return Err(invalid("UserName", "is empty")),
                    name => Reference::new(kind, &name.unwrap_or_default()),
                },
                false => form.reference(kind)?,
            };
            Self { operation: form.on_identity(&pattern, &target)?, target }
        };
        form.finish().map(|()| request)
    }
}

impl Parameters {
    fn creation(&mut self, kind: IdentityKind) -> Result<IamRequest> {
        let mut edits = if kind == Group { Vec::new() } else { self.tags()? };
        let (name, view) = if kind == Provider {
            let url = self.required("Url")?;
            if !(url.starts_with("https://") || url.starts_with("http://"))
                || url.contains(['?', '#'])
            {
                return Err(invalid(
                    "Url",
                    "must begin with https:// or http://, and have no query",
                ));
            }
            let name = issuer_name(&url).to_owned();
            // Responses show the URL as given but for `https://`. The name alone may not tell it.
            let shown = url.strip_prefix("https://").unwrap_or(&url);
            edits.extend((shown != name).then(|| Edit::Description(shown.to_owned())));
            edits.extend(self.texts("ClientIDList", "")?.into_iter().map(Edit::AddAudience));
            edits.push(Edit::Thumbprints(self.texts("ThumbprintList", "")?));
            (name, View::ProviderArn)
        } else {
            edits.extend(self.path("Path")?);
            let max = if matches!(kind, User | Role) { 64 } else { 128 };
            (self.new_name(&format!("{}Name", noun(kind)), max)?, View::Whole)
        };
        if kind == Role {
            edits.push(Edit::Trust(self.required("AssumeRolePolicyDocument")?));
            edits.extend(self.role_settings()?);
        } else if kind == Policy {
            edits.push(Edit::AddVersion(self.required("PolicyDocument")?, true));
            edits.extend(self.description()?);
        }
        let operation = IamOperation::Change(Change::Create(edits), view);
        Ok(IamRequest { target: Reference::new(kind, &name), operation })
    }

    /// Parses an action on the whole account; `None` for other actions.
    fn on_account(&mut self, pattern: &str, kind: IdentityKind) -> Result<Option<IamOperation>> {
        Ok(Some(match pattern {
            "List*s" if kind == Provider => IamOperation::ListProviders,
            "List*s" => IamOperation::List(self.page_by_path()?),
            "ListPolicies" => {
                let scope = self.choice("Scope", &["All", "AWS", "Local"])?;
                IamOperation::ListPolicies {
                    page: self.page_by_path()?,
                    built_in: scope.filter(|scope| *scope != "All").map(|scope| scope == "AWS"),
                    only_attached: self.flag("OnlyAttached")?,
                }
            }
            "ListVirtualMFADevices" => {
                // Every selection from an empty list is empty.
                self.choice("AssignmentStatus", &["Assigned", "Unassigned", "Any"])?;
                Page::parse(self)?;
                IamOperation::ListDevices
            }
            "GetAccountSummary" => IamOperation::Summarize,
            "GetAccessKeyLastUsed" => IamOperation::KeyLastUsed(self.access_key()?),
            _ => return Ok(None),
        }))
    }

    fn on_identity(&mut self, pattern: &str, target: &Reference) -> Result<IamOperation> {
        use {
            CredentialChange::*,
            IamOperation::{Credentials, Get, ListOf},
        };
        if let Some(listing) = plain_listing(pattern, target.kind) {
            return Ok(ListOf(listing, Page::parse(self)?));
        }
        let change = |change| IamOperation::Change(change, View::Nothing);
        Ok(match pattern {
            "Get*" => Get(View::Whole),
            "Get*Policy" => Get(View::InlinePolicy(self.required("PolicyName")?)),
            "Get*Version" => Get(View::Version(Some(self.version()?))),
            "GetLoginProfile" => Get(View::LoginProfile),
            "ListAttached*Policies" => ListOf(Listing::AttachedPolicies, self.page_by_path()?),
            "ListEntitiesFor*" => {
                let only = self.choice("EntityFilter", &["User", "Group", "Role"])?;
                ListOf(Listing::Holders(only), self.page_by_path()?)
            }
            "Delete*" => change(Change::Delete),
            "Attach*Policy" => change(Change::Attach(self.reference(Policy)?)),
            "Detach*Policy" => change(Change::Detach(self.reference(Policy)?)),
            "AddUserTo*" => change(Change::AddUser(self.reference(User)?)),
            "RemoveUserFrom*" => change(Change::RemoveUser(self.reference(User)?)),
            "Create*Version" => {
                let edit =
                    Edit::AddVersion(self.required("PolicyDocument")?, self.flag("SetAsDefault")?);
                IamOperation::Change(Change::Update(vec![edit]), View::Version(None))
            }
            "Update*Description" => {
                let edit =
                    self.description()?.ok_or_else(|| invalid("Description", "is required"))?;
                IamOperation::Change(Change::Update(vec![edit]), View::Whole)
            }
            "CreateAccessKey" => Credentials(CreateKey),
            "UpdateAccessKey" => {
                let status = self.choice("Status", &["Active", "Inactive"])?;
                let status = status.ok_or_else(|| invalid("Status", "is required"))?;
                Credentials(EnableKey(self.access_key()?, status == "Active"))
            }
            "DeleteAccessKey" => Credentials(DeleteKey(self.access_key()?)),
            "CreateLoginProfile" => Credentials(CreatePassword(self.password()?)),
            "UpdateLoginProfile" => Credentials(UpdatePassword(self.password()?)),
            "DeleteLoginProfile" => Credentials(DeletePassword),
            _ => change(Change::Update(self.edits(pattern, target)?)),
        })
    }

    fn edits(&mut self, pattern: &str, target: &Reference) -> Result<Vec<Edit>> {
        Ok(match pattern {
            "Update*" if target.kind == Role => self.role_settings()?,
            "Update*" => {
                // Terraform repeats the name when it changes the path.
                let parameter = format!("New{}Name", noun(target.kind));
                if self.optional(&parameter).is_some_and(|name| name != target.name) {
                    return Err(invalid(
                        &parameter,
                        "is not supported: Cairn cannot rename users and groups",
                    ));
                }
                Vec::from_iter(self.path("NewPath")?)
            }
            "Tag*" => self.tags()?,
            "Untag*" => self.list("TagKeys").into_iter().map(Edit::Untag).collect(),
            "Put*Policy" => vec![Edit::PutInline(
                self.new_name("PolicyName", 128)?,
                self.required("PolicyDocument")?,
            )],
            "Delete*Policy" => vec![Edit::DeleteInline(self.required("PolicyName")?)],
            "UpdateAssume*Policy" => vec![Edit::Trust(self.required("PolicyDocument")?)],
            "Delete*Version" => vec![Edit::DeleteVersion(self.version()?)],
            "SetDefault*Version" => vec![Edit::DefaultVersion(self.version()?)],
            "AddClientIDTo*" => {
                vec![Edit::AddAudience(xml_text("ClientID", self.required("ClientID")?)?)]
            }
            "RemoveClientIDFrom*" => vec![Edit::RemoveAudience(self.required("ClientID")?)],
            "Update*Thumbprint" => vec![Edit::Thumbprints(self.texts("ThumbprintList", "")?)],
            _ => return Err(unknown_action()),
        })
    }

    fn reference(&mut self, kind: IdentityKind) -> Result<Reference> {
        if !matches!(kind, Policy | Provider) {
            return Ok(Reference::new(kind, &self.required(&format!("{}Name", noun(kind)))?));
        }
        let parameter = format!("{}Arn", noun(kind));
        let text = self.required(&parameter)?;
        let arn = IdentityArn::parse(&text).filter(|arn| arn.kind == kind && !arn.name.is_empty());
        let arn =
            arn.ok_or_else(|| invalid(&parameter, &format!("must be the ARN of a {kind}")))?;
        Ok(Reference {
            kind,
            name: arn.name.to_owned(),
            arn: Some((arn.account.to_owned(), arn.path.to_owned())),
        })
    }

    fn new_name(&mut self, parameter: &str, max: usize) -> Result<String> {
        let name = self.required(parameter)?;
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"_+=,.@-".contains(&byte);
        match name.len() <= max && name.bytes().all(is_allowed) {
            true => Ok(name),
            false => {
                Err(invalid(parameter, &format!("must have 1 to {max} letters, digits or _+=,.@-")))
            }
        }
    }

    fn path(&mut self, parameter: &str) -> Result<Option<Edit>> {
        match self.optional(parameter) {
            Some(path) if !(path.starts_with('/') && path.ends_with('/')) => {
                Err(invalid(parameter, "must begin and end with a slash"))
            }
            path => Ok(path.map(Edit::Path)),
        }
    }

    fn page_by_path(&mut self) -> Result<Page> {
        let mut page = Page::parse(self)?;
        page.path_prefix = self.optional("PathPrefix").unwrap_or_default();
        Ok(page)
    }

    fn description(&mut self) -> Result<Option<Edit>> {
        let text = self.optional("Description");
        text.map(|text| xml_text("Description", text).map(Edit::Description)).transpose()
    }

    fn role_settings(&mut self) -> Result<Vec<Edit>> {
        let seconds = self.number("MaxSessionDuration", 900..=43_200)?;
        Ok(self.description()?.into_iter().chain(seconds.map(Edit::MaxSession)).collect())
    }

    fn texts(&mut self, list: &str, field: &str) -> Result<Vec<String>> {
        self.members(list, field).into_iter().map(|text| xml_text(list, text)).collect()
    }

    fn tags(&mut self) -> Result<Vec<Edit>> {
        let (keys, values) = (self.texts("Tags", ".Key")?, self.texts("Tags", ".Value")?);
        let is_repeated =
            |at: usize| keys[..at].iter().any(|key| key.eq_ignore_ascii_case(&keys[at]));
        if keys.len() != values.len() || (0..keys.len()).any(is_repeated) {
            return Err(invalid("Tags", "must have distinct keys, each with a value"));
        }
        Ok(keys.into_iter().zip(values).map(|(key, value)| Edit::Tag(key, value)).collect())
    }

    fn version(&mut self) -> Result<u32> {
        let number =
            self.required("VersionId")?.strip_prefix('v').and_then(|digits| digits.parse().ok());
        number.ok_or_else(|| invalid("VersionId", "must be like v1"))
    }

    fn access_key(&mut self) -> Result<AccessKeyId> {
        self.required("AccessKeyId")?
            .parse()
            .map_err(|_| invalid("AccessKeyId", "is not an access key ID"))
    }

    fn password(&mut self) -> Result<UserKey> {
        if self.flag("PasswordResetRequired")? {
            return Err(invalid(
                "PasswordResetRequired",
                "must be false: Cairn cannot require a new password",
            ));
        }
        let text = self.required("Password")?;
        match text.parse::<UserKey>() {
            Ok(key) if key.check_new().is_ok() && text.chars().count() >= MIN_PASSWORD_CHARACTERS => Ok(key),
            _ => Err(Code::PasswordPolicyViolation.because(format!(
                "A password must have at least {MIN_PASSWORD_CHARACTERS} characters and at most {} bytes, no \
                 control characters, and no space at either end.",
                UserKey::MAX_BYTES
            ))),
        }
    }
}

/// The listing of an action that has no filters.
fn plain_listing(pattern: &str, kind: IdentityKind) -> Option<Listing> {
    Some(match pattern {
        "Get*" if kind == Group => Listing::Members,
        "List*Tags" => Listing::Tags,
        "List*Policies" => Listing::InlinePolicies,
        "List*Versions" => Listing::Versions,
        "ListGroupsFor*" => Listing::Groups,
        "ListAccessKeys" => Listing::AccessKeys,
        "ListInstanceProfilesFor*" => Listing::Empty("InstanceProfiles"),
        "ListMFADevices" => Listing::Empty("MFADevices"),
        "ListSSHPublicKeys" => Listing::Empty("SSHPublicKeys"),
        "ListSigningCertificates" => Listing::Empty("Certificates"),
        "ListServiceSpecificCredentials" => Listing::Empty("ServiceSpecificCredentials"),
        _ => return None,
    })
}

/// Rejects a text that would make every response with it unreadable.
fn xml_text(parameter: &str, text: String) -> Result<String> {
    if text.contains(is_forbidden) {
        Err(invalid(parameter, "has control characters"))
    } else {
        Ok(text)
    }
}
