//! Lists share links, and ends them.

use crate::{
    failure::Result,
    format::timestamp_seconds,
    links::link,
    markup::{Markup, name},
    pages::access::user_link,
    reply::{self, HandlerResult},
    request::UserRequest,
};
use askama::Template;
use client::{AccessKeyId, UserName};
use model::{Action, Right, iam::ShareLink};

#[derive(Template)]
#[template(path = "share/links.html")]
struct LinkList {
    rows: Vec<LinkRow>,
}

struct LinkRow {
    object: Markup,
    until: String,
    /// The link has this ID in `X-Amz-Credential`.
    id: AccessKeyId,
    action: String,
}

/// The action of the form that ends a link.
pub fn end_action(creator: &UserName, id: &AccessKeyId) -> String {
    link("end-link", &[("user", &creator.to_string()), ("id", id.as_str())])
}

/// Renders the links of a user, with their buttons; nothing if there are none, or the viewer may not see them.
pub async fn render(request: &UserRequest, creator: &UserName) -> Result<Markup> {
    let sees_all = request.may(Right::Cluster) && !request.user.caller.has_policies();
    let may_see = (*creator == request.user.name || sees_all)
        && request.is_not_denied(Action::CairnListShareLinks);
    if !may_see || !request.gateway.records_logouts().await? {
        return Ok(Markup::default());
    }
    let links = request.client().share_links().list(Some(creator)).await?;
    let row = |link: ShareLink| LinkRow {
        object: name(&format!("{}/{}", link.container, link.object)),
        until: timestamp_seconds(link.expires),
        action: end_action(creator, &link.id),
        id: link.id,
    };
    Ok(Markup::of(&LinkList { rows: links.into_iter().map(row).collect() }))
}

/// Ends one link.
pub async fn end(request: &UserRequest) -> HandlerResult {
    let creator: UserName = request.required("user")?;
    let id: AccessKeyId = request.required("id")?;
    request.client().share_links().end(Some(&creator), &id).await?;
    request.gateway.invalidate_share_link(&id);
    let is_own = creator == request.user.name;
    reply::redirect(&if is_own { "access".to_owned() } else { user_link(&creator) })
}
