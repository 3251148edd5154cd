//! Finds the number of the version that `--version` names.

use super::ObjectContext;
use crate::{
    arguments::{ObjectAction, TypedVersion},
    command::common::input,
    failure::usage,
};
use model::{ContainerName, ObjectName, Subject, Version, Which, text::shell_word};

/// Stores the number in the action's arguments.
pub async fn resolve(context: &ObjectContext, action: &mut ObjectAction) -> anyhow::Result<()> {
    let container = action.container_mut().clone();
    let Some(TypedVersion { id, objects, number }) = action.typed_version() else { return Ok(()) };
    let [object] = objects else {
        return Err(usage!("--version applies to one object, not to {}", objects.len()));
    };
    let version = match id.parse().map(Version).ok().or_else(|| s3::version::number(id)) {
        Some(version) => version,
        None => {
            let name = input::container(&container)?;
            match look_up(context, &name, &input::object(object)?, id).await {
                Ok(version) => version,
                Err(error) => return Err(context.name_missing_container(error, &container).await),
            }
        }
    };
    *number = Some(version.0);
    Ok(())
}

/// Finds the null version, or an imported version by the ID that it had in its former store.
async fn look_up(
    context: &ObjectContext,
    container: &ContainerName,
    object: &ObjectName,
    id: &str,
) -> anyhow::Result<Version> {
    let ObjectContext { client, account, .. } = context;
    if id == "null" {
        let null = client.show_object(account, container, object).which(Which::Null);
        return Ok(null.markers(true).await?.entry.version);
    }
    let aliases = [(object.clone(), id.to_owned())];
    let mut found = client.replication(account, container).resolve_aliases(&aliases).await?;
    found.pop().flatten().ok_or_else(|| {
        let message = format!(
            "{object} has no version {id:?}: see `cairn object list {} -a {} --versions`",
            shell_word(container.as_str()),
            shell_word(account.as_str())
        );
        model::Error::not_found(Subject::Object, message).into()
    })
}
