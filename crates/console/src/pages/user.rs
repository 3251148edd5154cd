//! The page of one user, for operators.

use crate::{
    failure::{AtField, ConsoleError, Result},
    markup::{Markup, name},
    navigation::Section,
    pages::{
        access::{password, render_key_list, roles, user_link},
        share,
    },
    reply::{self, HandlerResult},
    request::UserRequest,
    view::ToMarkup,
};
use askama::Template;
use client::{
    ErrorKind, UserName,
    admin::{Role, Suspension},
};
use operate::tasks::users::{ChangedUser, CreateUser, DeleteUser, UpdateUser, UserView};

#[derive(Template)]
#[template(path = "user.html")]
struct UserPage {
    name: Markup,
    /// A password manager would otherwise save a new password under the operator's name.
    login_name: String,
    action: String,
    role: Role,
    roles: Vec<(Role, &'static str)>,
    facts: Markup,
    /// Whether the suspension is the user's own.
    is_suspended: bool,
    revision: u64,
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
        login_name: user.name.to_string(),
        action: user_link(&user.name),
        role: user.role,
        roles: roles()
            .into_iter()
            .filter(|(role, _)| user.name.check_role(*role).is_ok())
            .collect(),
        is_suspended: user.suspension == Some(Suspension::User),
        revision: user.revision,
        is_self: user.name == request.user.name,
        keys: render_key_list(request, &user.name).await?,
        links: share::links::render(request, &user.name).await?,
        facts: UserView::from(user.clone()).facts().markup(),
    };
    reply::page(Section::Access, &user.name.to_string(), &page)
}

/// Creates, changes or deletes a user.
pub async fn change(request: &UserRequest) -> HandlerResult {
    let user = request.text("user").trim().parse::<UserName>().at("user")?;
    let unchanged = UpdateUser::of(user.clone());
    let update = match request.text("do") {
        "role" | "suspend" | "delete" if user == request.user.name => {
            return Err(ConsoleError::invalid(
                "you would lock yourself out: ask another operator to do this",
            ));
        }
        "create" => {
            let task = CreateUser {
                user,
                role: request.required("role")?,
                password: password::chosen(request)?,
                create_account: request.text("new_account") == "on",
            };
            return match request.run(task).await {
                Err(error) if error.kind == ErrorKind::NotFound => {
                    let text = format!(
                        "{}: check the name, or tick \"Create the account too\"",
                        error.text
                    );
                    Err(ConsoleError::new(error.kind, &text).at("user"))
                }
                result => show_change(result.at("user")?),
            };
        }
        "delete" => {
            request.run(DeleteUser { user }).await?;
            return reply::redirect("access");
        }
        "key" => {
            check_not_repeated(request, &user).await?;
            let password = password::chosen(request)?;
            UpdateUser { new_password: password.is_none(), password, ..unchanged }
        }
        "role" => UpdateUser { role: Some(request.required("role")?), ..unchanged },
        "suspend" => UpdateUser { suspended: Some(true), ..unchanged },
        "enable" => UpdateUser { suspended: Some(false), ..unchanged },
        _ => return Err(ConsoleError::invalid("the form has no valid action")),
    };
    show_change(request.run(update).await?)
}

/// A reload of the page with a new password must not replace that password.
async fn check_not_repeated(request: &UserRequest, user: &UserName) -> Result<()> {
    let Some(revision) = request.optional::<u64>("revision")? else { return Ok(()) };
    if Box::pin(request.client().users().show(user)).await?.revision == revision {
        return Ok(());
    }
    let text =
        "the password or the role has changed since this form was shown, so nothing was done";
    Err(ConsoleError::new(ErrorKind::Conflict, text))
}

/// Shows a generated password, or else the user's page.
fn show_change(ChangedUser { user, password, .. }: ChangedUser) -> HandlerResult {
    let Some(key) = &password else { return reply::redirect(&user_link(&user)) };
    let page = NewPasswordPage { name: name(&user.to_string()), key, next: user_link(&user) };
    reply::page(Section::Access, "New password", &page)
}
