//! `cairn iam`.

mod change;
mod check;
mod lookup;
mod policies;
mod view;

use crate::command::common::local_changes::LocalChanges;
use crate::{
    arguments::{
        GroupAction, IamAction, IamCommand, IdentityArg, NamedPolicyAction, RoleAction,
        UserRightsAction,
    },
    command::common::session,
    failure::Exit,
    output::Output,
};
use client::Client;
use model::{IdentityKind, IdentityName};

pub async fn run(command: IamCommand, output: Output) -> anyhow::Result<Exit> {
    use IdentityKind::{Group, Policy, Role, User};
    if command.connection.secret_file.is_none() {
        session::wait_for_credentials(&command.connection.access).await;
    }
    let client = &session::open_for_users(&command.connection)?.client;
    let before = LocalChanges::read(client).await;
    let is_change = is_change(&command.action);
    let result = match command.action {
        IamAction::Policy(action) => match action {
            NamedPolicyAction::Put { policy, file } => {
                policies::put(client, policy, file, output).await
            }
            NamedPolicyAction::Import { account, file } => {
                policies::import(client, account, file, output).await
            }
            NamedPolicyAction::List(filter) => view::list(client, Policy, filter, output).await,
            NamedPolicyAction::Show(name) => view::show(client, Policy, name, output).await,
            NamedPolicyAction::Delete(name) => delete(client, Policy, name, output).await,
        },
        IamAction::Group(action) => match action {
            GroupAction::Create(args) => change::group(client, args, true, output).await,
            GroupAction::Set(args) => change::group(client, args, false, output).await,
            GroupAction::List(filter) => view::list(client, Group, filter, output).await,
            GroupAction::Show(name) => view::show(client, Group, name, output).await,
            GroupAction::Delete(name) => delete(client, Group, name, output).await,
        },
        IamAction::User(UserRightsAction::Set { attachments, join, leave }) => {
            change::user(client, attachments, &join, &leave, output).await
        }
        IamAction::User(UserRightsAction::Show(name)) => {
            view::show(client, User, name, output).await
        }
        IamAction::Role(action) => match action {
            RoleAction::Create(args) => change::role(client, args, true, output).await,
            RoleAction::Set(args) => change::role(client, args, false, output).await,
            RoleAction::List(filter) => view::list(client, Role, filter, output).await,
            RoleAction::Show(name) => view::show(client, Role, name, output).await,
            RoleAction::Delete(name) => delete(client, Role, name, output).await,
        },
        IamAction::Limit(args) => change::limit(client, args, output).await,
        IamAction::Check(args) => return check::run(client, args, output).await,
        IamAction::Revoke(args) => {
            let name = lookup::principal_name(client, &args).await?;
            client.iam().revoke_sessions(&name).await?;
            view::report("revoked", "the sessions of ", &name, output)
        }
    };
    result.map_err(|error| if is_change { advise_tenant(error, client) } else { error })?;
    before.warn(client, output).await;
    Ok(Exit::Ok)
}

fn is_change(action: &IamAction) -> bool {
    !matches!(
        action,
        IamAction::Policy(NamedPolicyAction::List(_) | NamedPolicyAction::Show(_))
            | IamAction::Group(GroupAction::List(_) | GroupAction::Show(_))
            | IamAction::Role(RoleAction::List(_) | RoleAction::Show(_))
            | IamAction::User(UserRightsAction::Show(_))
    )
}

/// Tells a user of an account, whom no policy can allow these changes here, where a policy can.
fn advise_tenant(error: anyhow::Error, client: &Client) -> anyhow::Error {
    let is_tenant = client.logged_in_user().is_some_and(|user| user.name.account().is_some());
    if !is_tenant || !matches!(error.downcast_ref(), Some(client::Error::Denied(_))) {
        return error;
    }
    error.context(
        "only operators change identities with the command line; if your policies allow the \
         change, make it in the console or with `aws iam`",
    )
}

async fn delete(
    client: &Client,
    kind: IdentityKind,
    arg: IdentityArg,
    output: Output,
) -> anyhow::Result<()> {
    let name = IdentityName::parse(kind, &arg.name)?;
    client.iam().delete(&name, None).await?;
    view::report("deleted", "", &name, output)
}
