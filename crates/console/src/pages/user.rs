//! The page of one user, for operators.

use crate::{
    failure::{AtField, ConsoleError},
    markup::{Markup, name},
    navigation::Section,
    pages::{
        access::{render_key_list, roles, suspension_label, user_link},
        share,
    },
    reply::{self, HandlerResult},
    request::UserRequest,
};
use askama::Template;
use client::{UserKey, UserName, admin::Role};

#[derive(Template)]
#[template(path = "user.html")]
struct UserPage {
    name: Markup,
    action: String,
    role: Role,
    roles: Vec<(Role, &'static str)>,
    suspension: Option<&'static str>,
    is_self: bool,
    keys: Markup,
    links: Markup,
}

#[derive(Template)]
#[template(path = "user_key.html")]
struct NewPasswordPage<'a> {
    name: Markup,
    key: &'a str,
    next: String,
}

/// Renders the page.
pub async fn show(request: &UserRequest) -> HandlerResult {
    let user = Box::pin(request.client().users().show(&request.required("user")?)).await?;
    let page = UserPage {
        name: name(&user.name.to_string()),
        action: user_link(&user.name),
        role: user.role,
        roles: roles()
            .into_iter()
            .filter(|(role, _)| user.name.check_role(*role).is_ok())
            .collect(),
        suspension: user.suspension.map(suspension_label),
        is_self: user.name == request.user.name,
        keys: render_key_list(request, &user.name).await?,
        links: share::links::render(request, &user.name).await?,
    };
    reply::page(Section::Access, &user.name.to_string(), &page)
}

/// Creates, changes or deletes a user.
pub async fn change(request: &UserRequest) -> HandlerResult {
    let (user, users) =
        (request.text("user").trim().parse::<UserName>().at("user")?, request.client().users());
    let (action, key) = (request.text("do"), UserKey::generate(request.gateway.env.random_bytes()));
    let changed = match action {
        "role" | "delete" if user == request.user.name => {
            return Err(ConsoleError::invalid(
                "you would lock yourself out: ask another operator to do this",
            ));
        }
        "create" => {
            let role = request.required("role")?;
            user.check_role(role).at("user")?;
            if request.text("new_account") == "on"
                && let Some(account) = user.account()
            {
                request.client().create_account(account).await.at("user")?;
            }
            users.create(&user, role, &key).await
        }
        "key" => users.change(&user, None, Some(&key)).await,
        "role" => users.change(&user, Some(request.required("role")?), None).await,
        "delete" => users.delete(&user).await,
        _ => return Err(ConsoleError::invalid("the form has no valid action")),
    };
    let result = request.after_identity_change(changed);
    // Only the form for a new user has a field for the name.
    if action == "create" {
        result.at("user")?
    } else {
        result?
    }
    match action {
        "role" => reply::redirect(&user_link(&user)),
        "delete" => reply::redirect("access"),
        _ => {
            let page = NewPasswordPage {
                name: name(&user.to_string()),
                key: key.reveal(),
                next: user_link(&user),
            };
            reply::page(Section::Access, "New password", &page)
        }
    }
}
