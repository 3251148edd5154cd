//! One user, for operators.

use crate::console::{
    call::Call,
    failure::Failure,
    names::{Markup, name},
    pages::access::{keys_of, link_of, roles},
    reply::{self, Outcome, Section},
};
use askama::Template;
use client::{Role, UserKey, UserName};

#[derive(Template)]
#[template(path = "user.html")]
struct Shown {
    name: Markup,
    action: String,
    role: Role,
    roles: Vec<(Role, &'static str)>,
    is_self: bool,
    keys: Markup,
}

#[derive(Template)]
#[template(path = "user_key.html")]
struct NewKey<'a> {
    name: Markup,
    key: &'a str,
    next: String,
}

/// The page.
pub async fn show(call: &Call) -> Outcome {
    let user = Box::pin(call.client().users().show(&call.parsed("user")?)).await?;
    let shown = Shown {
        name: name(&user.name.to_string()),
        action: link_of(&user.name),
        role: user.role,
        roles: roles()
            .into_iter()
            .filter(|(role, _)| user.name.check_role(*role).is_ok())
            .collect(),
        is_self: user.name == call.user.name,
        keys: keys_of(call, &user.name).await?,
    };
    reply::page(Section::Access, &user.name.to_string(), &shown)
}

/// Makes, changes or deletes a user.
pub async fn change(call: &Call) -> Outcome {
    let (user, users) = (call.text("user").trim().parse::<UserName>()?, call.client().users());
    let (deed, key) = (call.text("do"), UserKey::generate(call.gateway.seams.bytes()));
    match deed {
        "role" | "delete" if user == call.user.name => {
            return Err(Failure::invalid(
                "you would lock yourself out: another operator can do that",
            ));
        }
        "create" => users.create(&user, call.parsed("role")?, &key).await?,
        "key" => users.change(&user, None, Some(&key)).await?,
        "role" => users.change(&user, Some(call.parsed("role")?), None).await?,
        "delete" => users.delete(&user).await?,
        _ => return Err(Failure::invalid("the form names no change")),
    }
    call.gateway.memory.users.remove(&user);
    match deed {
        "role" => reply::see(&link_of(&user)),
        "delete" => reply::see("access"),
        _ => {
            let shown =
                NewKey { name: name(&user.to_string()), key: key.reveal(), next: link_of(&user) };
            reply::page(Section::Access, "New key", &shown)
        }
    }
}
