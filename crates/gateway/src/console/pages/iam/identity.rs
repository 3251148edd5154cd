//! The page of a policy, group, role or user. It omits the parts that the viewer may not read.

use super::selection::{IdentityLink, KINDS, PAGE_SIZE, list_link, selected};
use crate::{
    console::{
        markup::{Markup, name},
        navigation::Section,
        reply::{self, HandlerResult},
        request::UserRequest,
    },
    iam::access::IamAccess,
};
use askama::Template;
use model::{
    Action,
    IdentityKind::{Group, Policy, Role, User},
    action::IdentityVerb,
};
use s3::iam::render;

#[derive(Template)]
#[template(path = "iam/identity.html")]
struct IdentityPage<'a> {
    own: IdentityLink,
    overview: String,
    arn: Markup,
    base_role: Option<client::Role>,
    lists: Vec<LinkList>,
    /// The link to the next page of the last list.
    next_holders: Option<String>,
    documents: Vec<Document<'a>>,
    is_built_in: bool,
    is_deletable: bool,
}

struct LinkList {
    heading: &'static str,
    entries: Vec<IdentityLink>,
    /// The label of the form's field, and the verbs that add and remove an entry.
    form: Option<(&'static str, &'static str, &'static str)>,
}

struct Document<'a> {
    heading: &'static str,
    /// The name of an inline policy; otherwise empty.
    inline: &'a str,
    text: &'a str,
}

/// Renders the page.
pub async fn show(request: &UserRequest) -> HandlerResult {
    request.gateway.check_iam_level().await?;
    let (account, target) = (request.account()?, selected(request)?);
    let kind = target.kind;
    let access = IamAccess::new(&request.gateway, request.context(), &account);
    let identity = access.target(IdentityVerb::Get.on(kind), &target).await?;
    let may = |action| access.allows(action, Some(&identity));
    let link = |kind, name: &String| IdentityLink::new(&account, kind, name);

    let mut lists = Vec::new();
    if kind != Policy && may(IdentityVerb::ListAttached.on(kind)) {
        let entries = identity.policies.iter().map(|name| link(Policy, name)).collect();
        lists.push(LinkList {
            heading: "Attached policies",
            entries,
            form: Some(("Policy", "Attach", "Detach")),
        });
    }
    if kind == User && may(Action::IamListGroupsForUser) {
        let entries = identity.groups.iter().map(|name| link(Group, name)).collect();
        lists.push(LinkList { heading: "Groups", entries, form: None });
    }
    let mut next_holders = None;
    if kind == Group || (kind == Policy && may(Action::IamListEntitiesForPolicy)) {
        let first_kind =
            KINDS.into_iter().find(|(kind, _)| kind.as_str() == request.text("from-kind"));
        let first = (first_kind.map_or(User, |(kind, _)| kind), request.text("from"));
        let found = access.holders(&identity, first, PAGE_SIZE).await?;
        let entries = found.names.iter().map(|holder| link(holder.kind, &holder.name)).collect();
        next_holders = found.next.map(|next| {
            let own_url = link(kind, &identity.name.name).url;
            format!("{own_url}&from-kind={}&from={}", next.kind, s3::query::escape(&next.name))
        });
        lists.push(match kind {
            Group => {
                LinkList { heading: "Members", entries, form: Some(("User", "Add", "Remove")) }
            }
            _ => LinkList { heading: "Attached to", entries, form: None },
        });
    }

    let mut documents = Vec::new();
    if let Some(text) = identity.document().filter(|_| may(Action::IamGetPolicyVersion)) {
        documents.push(Document { heading: "Policy in JSON", inline: "", text });
    }
    if kind == Role {
        documents.push(Document {
            heading: "Trust policy",
            inline: "",
            text: identity.trust_policy.as_deref().unwrap_or_default(),
        });
    }
    if may(IdentityVerb::ListInline.on(kind)) && may(IdentityVerb::GetInline.on(kind)) {
        documents.extend(identity.inline_policies.iter().map(|(inline, text)| Document {
            heading: "Inline policy",
            inline,
            text,
        }));
    }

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
