//! Lists share links, and ends them.

use crate::{
    failure::{ConsoleError, Result},
    format::timestamp_seconds,
    links::link,
    markup::{Markup, name},
    pages::access::user_link,
    reply::{self, HandlerResult},
    request::UserRequest,
};
use askama::Template;
use audit::Event;
use client::{AccessKeyId, ErrorKind, UserName};
use gateway::objects::audit_trail::event_on;
use model::{Action, IdentityName, Right, iam::ShareLink};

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

/// The links of `creator` that have not expired, or the one with an ID. The gateway reads them with its own rights, so
/// another user's are shown only to an operator whom no policy restricts.
async fn visible(
    request: &UserRequest,
    creator: &UserName,
    id: Option<&str>,
) -> Result<Vec<ShareLink>> {
    let principal = if *creator == request.user.name {
        request.user.principal()
    } else if request.may(Right::Cluster) && !request.user.caller.has_policies() {
        IdentityName::of_user(creator)
    } else {
        return Ok(Vec::new());
    };
    if !request.gateway.records_logouts().await? {
        return Ok(Vec::new());
    }
    let now = request.gateway.env.now_seconds();
    let mut links = request.gateway_client().share_links(&principal, id).await?;
    links.retain(|link| link.creator == *creator && link.expires > now);
    Ok(links)
}

/// Renders the links of a user, with their buttons; nothing if there are none.
pub async fn render(request: &UserRequest, creator: &UserName) -> Result<Markup> {
    let mut links = Box::pin(visible(request, creator, None)).await?;
    links.sort_by_key(|link| link.expires);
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
    let found = Box::pin(visible(request, &creator, Some(request.text("id")))).await?.pop();
    let message = "there is no such link: it has ended or expired already";
    let link = found.ok_or_else(|| ConsoleError::new(ErrorKind::NotFound, message))?;
    request.gateway_client().delete_share_link(&link.principal, &link.id).await?;
    request.gateway.invalidate_share_link(&link.id);
    let ShareLink { account, container, object, .. } = &link;
    let event =
        event_on(Action::CairnCreateShareLink, Some(account), Some(container), Some(object));
    request.gateway.audit(Event {
        action: "cairn:EndShareLink",
        key: Some(link.id.as_str()),
        ..event
    });
    let is_own = creator == request.user.name;
    reply::redirect(&if is_own { "access".to_owned() } else { user_link(&creator) })
}
