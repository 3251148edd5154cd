//! Runs a call of IAM, and writes its response.

use crate::{
    access::{IamAccess, denied, store_error},
    call::QueryCall,
    names::Names,
};
use gateway::s3::error::Result;
use model::{
    AccessKeyId, Action, Identity,
    IdentityKind::{self, Group, Policy, Provider, Role, User},
    MAX_ACCESS_KEYS, iam,
};
use s3::{
    Code,
    iam::{
        IamOperation, IamRequest, Listing, Page, View, no_such,
        render::{self, Entity, members, noun},
    },
    xml::XmlWriter,
};

/// Handles an authenticated call.
pub async fn run(call: &mut QueryCall<'_>) -> Result<()> {
    let mut request = IamRequest::parse(call.action, &mut call.parameters)?;
    let Some((user, account)) = call.caller.user().and_then(|user| Some((user, user.account()?)))
    else {
        return Err(denied(
            "the IAM API works within the caller's account, and operators and resellers have none; \
             use `cairn iam --help`, or assume a role of the account",
        ));
    };
    let has_target = matches!(
        request.operation,
        IamOperation::Get(_) | IamOperation::ListOf(..) | IamOperation::Credentials(_)
    );
    if has_target && request.target.name.is_empty() {
        if call.caller.session().is_some_and(|session| session.principal.kind != User) {
            return Err(Code::ValidationError
                .because("The session of a role must specify UserName.")
                .into());
        }
        request.target.name = user.user().to_owned();
    }
    let access = IamAccess::new(call.gateway, call.context(), account);
    let (mut target, mut xml) =
        (access.describe(&request.target, request.operation.detail()), XmlWriter::fragment());
    let result = Box::pin(access.respond(call.action, &request, &mut xml)).await;
    if let Ok(Some(key)) = &result {
        target.extend([", key ", key.as_str()]);
    }
    drop(access);
    (call.target, call.result) = (Some(target), xml);
    result.map(drop)
}

impl IamAccess<'_> {
    /// Returns the ID of a new access key.
    async fn respond(
        &self,
        action: Action,
        IamRequest { target, operation }: &IamRequest,
        xml: &mut XmlWriter,
    ) -> Result<Option<AccessKeyId>> {
        let (identity, view) = match operation {
            IamOperation::Get(view) => (self.target(action, target).await?, view),
            IamOperation::Change(change, view) => {
                (self.change(action, target, change).await?, view)
            }
            IamOperation::Credentials(change) => {
                return Box::pin(self.change_credentials(action, target, change, xml)).await;
            }
            IamOperation::ListOf(listing, page) => {
                let identity = self.target(action, target).await?;
                return Box::pin(self.list_of(identity, listing, page, xml)).await.map(|()| None);
            }
            IamOperation::KeyLastUsed(id) => {
                return Box::pin(self.key_last_used(action, id, xml)).await.map(|()| None);
            }
            _ => {
                self.authorize(action, None)?;
                return Box::pin(self.list_account(target.kind, operation, xml))
                    .await
                    .map(|()| None);
            }
        };
        let entity = match operation {
            IamOperation::Get(View::Whole) => self.entity(identity).await?,
            _ => Entity { identity, base_role: None, attachments: 0 },
        };
        entity.write(view, xml)?;
        Ok(None)
    }

    /// A key of another account looks missing. So does another user's key to a caller who may not ask about the whole
    /// account, because a denial would name that user.
    async fn key_last_used(
        &self,
        action: Action,
        id: &AccessKeyId,
        xml: &mut XmlWriter,
    ) -> Result<()> {
        if let Some(key) = self.gateway.access_key(id).await?
            && key.details.user.account() == Some(self.account)
            && let Some(user) = self.get(User, key.details.user.user()).await?
            && (self.allows(action, Some(&user)) || self.allows(action, None))
        {
            self.authorize(action, Some(&user))?;
            render::key_last_used(xml, &key.details);
            return Ok(());
        }
        self.authorize(action, None)?;
        Err(no_such("access key", id).into())
    }

    async fn list_account(
        &self,
        kind: IdentityKind,
        operation: &IamOperation,
        xml: &mut XmlWriter,
    ) -> Result<()> {
        match operation {
            IamOperation::List(page) => {
                let found = self.names(kind, &page.marker, &page.path_prefix, page.size).await?;
                Page::write_next(found.next.as_ref(), xml);
                let entities = self.entities(kind, &found.names, page).await?;
                write_entities(xml, &format!("{}s", noun(kind)), &entities);
            }
            IamOperation::ListPolicies { page, built_in, only_attached } => {
                let Page { marker, size, path_prefix } = page;
                let mut found = Names { names: Vec::new(), next: None };
                if *built_in != Some(true) {
                    found = self.stored_names(kind, marker, path_prefix, *size).await?;
                }
                if *built_in != Some(false) {
                    found = found.with_built_in_policies(marker, path_prefix, *size);
                }
                Page::write_next(found.next.as_ref(), xml);
                let mut policies = self.entities(kind, &found.names, page).await?;
                policies.retain(|policy| !only_attached || policy.attachments > 0);
                write_entities(xml, "Policies", &policies);
            }
            // This listing has no pages.
            IamOperation::ListProviders => {
                let names = self.names(kind, "", "", iam::MAX_IDENTITIES).await?.names;
                members(xml, "OpenIDConnectProviderList", &names, &|xml, name| {
                    xml.text("Arn", render::arn_of(&Identity::new(self.name(kind, name))));
                });
            }
            IamOperation::Summarize => self.summarize(xml).await?,
            _ => render::texts(xml.text("IsTruncated", false), "VirtualMFADevices", &[]),
        }
        Ok(())
    }

    async fn summarize(&self, xml: &mut XmlWriter) -> Result<()> {
        let mut entries = vec![
            ("AccessKeysPerUserQuota".to_owned(), MAX_ACCESS_KEYS),
            ("GroupsPerUserQuota".to_owned(), iam::MAX_GROUPS),
            ("PolicySizeQuota".to_owned(), iam::MAX_POLICY_BYTES),
            ("VersionsPerPolicyQuota".to_owned(), iam::MAX_POLICY_VERSIONS),
        ];
        for holder in [User, Group, Role].map(noun) {
            entries.push((format!("AttachedPoliciesPer{holder}Quota"), iam::MAX_ATTACHED_POLICIES));
        }
        for (kind, key) in [
            (User, "Users"),
            (Group, "Groups"),
            (Role, "Roles"),
            (Policy, "Policies"),
            (Provider, "Providers"),
        ] {
            let names =
                self.client.iam().names(Some(self.account), kind).await.map_err(store_error)?;
            entries.extend([
                (key.to_owned(), names.len()),
                (format!("{key}Quota"), iam::MAX_IDENTITIES),
            ]);
        }
        xml.element("SummaryMap", |xml| {
            for (key, value) in entries {
                xml.element("entry", |xml| {
                    xml.text("key", key).text("value", value);
                });
            }
        });
        Ok(())
    }

    async fn list_of(
        &self,
        identity: Identity,
        listing: &Listing,
        page: &Page,
        xml: &mut XmlWriter,
    ) -> Result<()> {
        match listing {
            Listing::Empty(list) => render::texts(xml.text("IsTruncated", false), list, &[]),
            Listing::Tags => {
                let keys = page.select(identity.tags.keys().cloned().collect(), xml);
                render::tags(xml, &identity, &keys);
            }
            Listing::InlinePolicies => {
                let names = page.select(identity.inline_policies.into_keys().collect(), xml);
                render::texts(xml, "PolicyNames", &names);
            }
            Listing::Versions => {
                // The newest version sorts first.
                let marker = |number: &u32| format!("{:010}", u32::MAX - number);
                let markers = page.select(identity.versions.keys().map(marker).collect(), xml);
                let numbers: Vec<_> = identity
                    .versions
                    .keys()
                    .rev()
                    .filter(|number| markers.contains(&marker(number)))
                    .collect();
                members(xml, "Versions", &numbers, &|xml, number| {
                    render::version(xml, &identity, **number)
                });
            }
            Listing::AccessKeys => {
                let user =
                    identity.name.user_name().ok_or_else(|| no_such("user", &identity.name))?;
                let mut keys =
                    self.client.access_keys().list(Some(&user)).await.map_err(store_error)?;
                let ids = page.select(keys.iter().map(|key| key.id.to_string()).collect(), xml);
                keys.retain(|key| ids.iter().any(|id| id == key.id.as_str()));
                members(xml, "AccessKeyMetadata", &keys, &render::access_key);
            }
            Listing::AttachedPolicies => {
                let names = page.select(Vec::from_iter(identity.policies), xml);
                let policies = self.entities(Policy, &names, page).await?;
                members(xml, "AttachedPolicies", &policies, &|xml, Entity { identity, .. }| {
                    xml.text("PolicyName", &identity.name.name)
                        .text("PolicyArn", render::arn_of(identity));
                });
            }
            Listing::Groups => {
                let names = page.select(Vec::from_iter(identity.groups), xml);
                write_entities(xml, "Groups", &self.entities(Group, &names, page).await?);
            }
            Listing::Members => {
                let found = self.holders(&identity, (User, &page.marker), page.size).await?;
                Page::write_next(found.next.map(|user| user.name).as_ref(), xml);
                let names: Vec<_> = found.names.into_iter().map(|user| user.name).collect();
                write_entities(xml, "Users", &self.entities(User, &names, page).await?);
                Entity { identity, base_role: None, attachments: 0 }.write(&View::Whole, xml)?;
            }
            Listing::Holders(only) => {
                let is_listed = |kind| only.is_none_or(|only| only == noun(kind));
                // A marker is a kind and a name. Without one, the page begins with the first kind that is listed.
                let kinds = [User, Group, Role].into_iter().filter(|kind| is_listed(*kind));
                let marked = kinds
                    .clone()
                    .find_map(|kind| Some((kind, page.marker.strip_prefix(noun(kind))?)));
                let first = marked.unwrap_or((kinds.min().unwrap_or(User), ""));
                let found = self.holders(&identity, first, page.size).await?;
                let next = found.next.filter(|next| is_listed(next.kind));
                Page::write_next(
                    next.map(|next| [noun(next.kind), &next.name].concat()).as_ref(),
                    xml,
                );
                for kind in [User, Group, Role] {
                    let of_kind =
                        found.names.iter().filter(|holder| holder.kind == kind && is_listed(kind));
                    let names: Vec<_> = of_kind.map(|holder| holder.name.clone()).collect();
                    let holders = self.entities(kind, &names, page).await?;
                    members(xml, &format!("Policy{}s", noun(kind)), &holders, &|xml, holder| {
                        render::name_and_id(xml, &holder.identity)
                    });
                }
            }
        }
        Ok(())
    }

    /// Looks up the entries of a page, without the texts that listings omit.
    async fn entities(
        &self,
        kind: IdentityKind,
        names: &[String],
        page: &Page,
    ) -> Result<Vec<Entity>> {
        let mut entities = Vec::new();
        for name in names {
            if let Some(mut identity) = self.get(kind, name).await?
                && identity.path.starts_with(&page.path_prefix)
            {
                identity.tags.clear();
                identity.inline_policies.clear();
                identity.versions.values_mut().for_each(|version| version.document = String::new());
                entities.push(Box::pin(self.entity(identity)).await?);
            }
        }
        Ok(entities)
    }

    async fn entity(&self, identity: Identity) -> Result<Entity> {
        let (mut base_role, mut attachments) = (None, 0);
        if identity.name.kind == Policy {
            attachments =
                self.client.iam().holders(&identity.name).await.map_err(store_error)?.len();
        } else if let Some(root) = identity.name.user_name().filter(|user| user.user() == "root") {
            base_role = self.gateway.user(&root).await?.map(|user| user.role);
        }
        Ok(Entity { identity, base_role, attachments })
    }
}

fn write_entities(xml: &mut XmlWriter, list: &str, entities: &[Entity]) {
    members(xml, list, entities, &|xml, entity| entity.write_fields(xml));
}
