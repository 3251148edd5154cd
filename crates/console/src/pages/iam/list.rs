//! The overview of an account's identities.

use super::selection::{IdentityLink, KINDS, PAGE_SIZE};
use crate::{
    links::link,
    markup::{Markup, name},
    navigation::Section,
    reply::{self, HandlerResult},
    request::UserRequest,
};
use askama::Template;
use iam::access::IamAccess;
use model::{Action, Right, action::IdentityVerb};

#[derive(Template)]
#[template(path = "iam/list.html")]
struct ListPage<'a> {
    account: &'a str,
    title: Markup,
    is_operator: bool,
    /// The lists that the user may see, with their headings and the links to their next pages.
    lists: Vec<(&'static str, Vec<IdentityLink>, Option<String>)>,
    action: String,
}

/// Renders the page.
pub async fn list(request: &UserRequest) -> HandlerResult {
    let account = request.account()?;
    request.require_account(&account).await?;
    let access = IamAccess::new(&request.gateway, request.context(), &account);
    let mut lists = Vec::new();
    for (kind, plural) in KINDS {
        if access.allows(IdentityVerb::List.on(kind), None) {
            let first = request.text(kind.as_str());
            let found = access.names(kind, first, "", PAGE_SIZE).await?;
            let page_from = |name: String| {
                link("iam", &[("account", account.as_str()), (kind.as_str(), &name)])
            };
            let entries = found.names.iter().map(|name| IdentityLink::new(&account, kind, name));
            lists.push((plural, entries.collect(), found.next.map(page_from)));
        }
    }
    if lists.is_empty() {
        access.authorize(Action::IamListPolicies, None)?;
    }
    let page = ListPage {
        account: account.as_str(),
        title: name(account.as_str()),
        is_operator: request.may(Right::Cluster),
        lists,
        action: link("identity", &[("account", account.as_str()), ("do", "create")]),
    };
    reply::page(Section::Access, "Policies, groups and roles", &page)
}
