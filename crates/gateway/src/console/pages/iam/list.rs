//! The overview of an account's identities.

use super::selection::{IdentityLink, KINDS};
use crate::{
    console::{
        links::link,
        markup::{Markup, name},
        reply::{self, HandlerResult, Section},
        request::UserRequest,
    },
    iam::access::IamAccess,
};
use askama::Template;
use model::Right;

#[derive(Template)]
#[template(path = "iam/list.html")]
struct ListPage<'a> {
    account: &'a str,
    title: Markup,
    is_operator: bool,
    /// The lists that the user may see, with their headings.
    lists: Vec<(&'static str, Vec<IdentityLink>)>,
    action: String,
}

/// Renders the page.
pub async fn list(request: &UserRequest) -> HandlerResult {
    request.gateway.check_iam_level().await?;
    let account = request.account()?;
    let access = IamAccess::new(&request.gateway, request.context(), &account);
    let mut lists = Vec::new();
    for (kind, plural) in KINDS {
        if access.allows(&format!("List{plural}"), None) {
            let mut names = access.names(kind, "").await?;
            names.sort_by_cached_key(|name| name.to_ascii_lowercase());
            lists.push((
                plural,
                names.iter().map(|name| IdentityLink::new(&account, kind, name)).collect(),
            ));
        }
    }
    if lists.is_empty() {
        access.authorize("ListPolicies", None)?;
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
