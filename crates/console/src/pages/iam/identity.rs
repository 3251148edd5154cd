//! The page of a policy, group, role or user. It omits the parts that the viewer may not read.

use super::selection::{IdentityLink, KINDS, PAGE_SIZE, list_link, selected};
use crate::{
    markup::{Markup, name},
    navigation::Section,
    reply::{self, HandlerResult},
    request::UserRequest,
};
use askama::Template;
use iam::access::IamAccess;
use model::{
    Action, Identity,
    IdentityKind::{self, Group, Policy, Role, User},
    action::IdentityVerb,
};
use s3::iam::render;

#[derive(Template)]
#[template(path = "iam/identity.html")]
struct IdentityPage<'a> {
    own: IdentityLink,
    overview: String,
    arn: Markup,
    base_role: Option<client::admin::Role>,
    lists: Vec<LinkList>,
    /// The link to the next page of holders: the members of a group, or the identities that have a policy attached.
    next_holders: Option<String>,
    documents: Vec<Document<'a>>,
    is_built_in: bool,
    is_deletable: bool,
}

struct LinkList {
    heading: &'static str,
    entries: Vec<IdentityLink>,
    /// `None` if the list cannot be changed on this page.
    form: Option<ListForm>,
}

/// The texts of the forms that add an entry to a list and remove one.
struct ListForm {
    field_label: &'static str,
    add_verb: &'static str,
    remove_verb: &'static str,
}

const POLICY_FORM: ListForm =
    ListForm { field_label: "Policy", add_verb: "Attach", remove_verb: "Detach" };
const MEMBER_FORM: ListForm =
    ListForm { field_label: "User", add_verb: "Add", remove_verb: "Remove" };

struct Document<'a> {
    heading: &'static str,
    /// The name of an inline policy; otherwise empty.
    inline: &'a str,
    text: &'a str,
}

/// Renders the page.
pub async fn show(request: &UserRequest) -> HandlerResult {
    let account = request.account()?;
    let target = selected(request)?;
    let kind = target.kind;
    let access = IamAccess::new(&request.gateway, request.context(), &account);
    let identity = access.target(IdentityVerb::Get.on(kind), &target).await?;
    let may = |action| access.allows(action, Some(&identity));
    let link = |kind, name: &String| IdentityLink::new(&account, kind, name);

    let mut lists = Vec::new();
    if kind != Policy && may(IdentityVerb::ListAttached.on(kind)) {
        let entries = identity.policies.iter().map(|name| link(Policy, name)).collect();
        lists.push(LinkList { heading: "Attached policies", entries, form: Some(POLICY_FORM) });
    }
    if kind == User && may(Action::IamListGroupsForUser) {
        let entries = identity.groups.iter().map(|name| link(Group, name)).collect();
        lists.push(LinkList { heading: "Groups", entries, form: None });
    }
    let mut next_holders = None;
    let shows_holders = kind == Group || (kind == Policy && may(Action::IamListEntitiesForPolicy));
    if shows_holders {
        let holders = access.holders(&identity, first_holder(request), PAGE_SIZE).await?;
        let entries = holders.names.iter().map(|holder| link(holder.kind, &holder.name)).collect();
        if let Some(next) = holders.next {
            let own_url = link(kind, &identity.name.name).url;
            let next_name = s3::query::escape(&next.name);
            next_holders = Some(format!("{own_url}&from-kind={}&from={next_name}", next.kind));
        }
        lists.push(match kind {
            Group => LinkList { heading: "Members", entries, form: Some(MEMBER_FORM) },
            _ => LinkList { heading: "Attached to", entries, form: None },
        });
    }

    let documents = readable_documents(&access, &identity);
    let is_built_in = render::is_built_in(&identity);
    let page = IdentityPage {
        own: link(kind, &identity.name.name),
        overview: list_link(&account),
        arn: name(&render::arn_of(&identity)),
        base_role: identity.base_role,
        lists,
        next_holders,
        documents,
        is_built_in,
        is_deletable: kind != User && !is_built_in && may(IdentityVerb::Delete.on(kind)),
    };
    reply::page(Section::Access, &identity.name.name, &page)
}

/// The kind and the name at which the requested page of holders begins. The first page begins with the users.
fn first_holder(request: &UserRequest) -> (IdentityKind, &str) {
    let requested_kind = request.text("from-kind");
    let mut kinds = KINDS.into_iter().map(|(kind, _plural)| kind);
    let kind = kinds.find(|kind| kind.as_str() == requested_kind).unwrap_or(User);
    (kind, request.text("from"))
}

/// The policy documents of an identity that the viewer may read.
fn readable_documents<'a>(access: &IamAccess<'_>, identity: &'a Identity) -> Vec<Document<'a>> {
    let kind = identity.name.kind;
    let may = |action| access.allows(action, Some(identity));
    let mut documents = Vec::new();
    if let Some(text) = identity.document()
        && may(Action::IamGetPolicyVersion)
    {
        documents.push(Document { heading: "Policy in JSON", inline: "", text });
    }
    if kind == Role {
        let text = identity.trust_policy.as_deref().unwrap_or_default();
        documents.push(Document { heading: "Trust policy", inline: "", text });
    }
    if may(IdentityVerb::ListInline.on(kind)) && may(IdentityVerb::GetInline.on(kind)) {
        for (inline, text) in &identity.inline_policies {
            documents.push(Document { heading: "Inline policy", inline, text });
        }
    }
    documents
}
