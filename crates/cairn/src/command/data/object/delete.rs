//! `cairn object delete`.

use super::ObjectContext;
use crate::{
    arguments::DeleteArgs,
    command::common::{
        batch::{BatchResults, merge_output_error},
        input,
    },
    failure::{Exit, usage},
    output::printable,
};
use model::{ContainerName, ObjectName, Subject, Version, Which};
use serde::Serialize;

/// The outcome of a deletion.
#[derive(Serialize)]
struct DeletedObjectView<'a> {
    account: &'a str,
    container: &'a str,
    object: &'a str,
    /// The deleted version, or the version of the delete marker.
    version: Version,
    /// Whether a delete marker now hides the object's older versions.
    marker: bool,
}

pub async fn run(context: &ObjectContext, args: &DeleteArgs) -> anyhow::Result<Exit> {
    let container = input::container(&args.container)?;
    let names = input::parse_all(&args.objects, input::object)?;
    let bypass = args.bypass_governance;
    let outcomes = match (args.version.map(Version), &names[..]) {
        (Some(version), [object]) => {
            vec![(
                object.clone(),
                delete_version(context, &container, object, version, bypass).await,
            )]
        }
        (Some(_), _) => {
            return Err(usage!("--version applies to one object, not to {}", names.len()));
        }
        (None, _) if bypass => {
            return Err(usage!(
                "--bypass-governance requires --version: without it, a delete removes no \
                 locked version"
            ));
        }
        (None, _) => context.client.delete_objects(&context.account, &container, names).await?,
    };
    let mut batch = BatchResults::new(context.output, outcomes.len());
    for (object, outcome) in outcomes {
        let result = outcome.map(|client::requests::Deleted { version, marker }| {
            let (account, container) = (context.account.as_str(), container.as_str());
            let deleted =
                DeletedObjectView { account, container, object: object.as_str(), version, marker };
            context.output.show(&deleted, DeletedObjectView::text)
        });
        batch.record(merge_output_error(result))?;
    }
    Ok(batch.exit())
}

async fn delete_version(
    context: &ObjectContext,
    container: &ContainerName,
    object: &ObjectName,
    version: Version,
    bypass: bool,
) -> Result<client::requests::Deleted, client::Error> {
    let ObjectContext { client, account, .. } = context;
    if !bypass {
        // Only `remove_object` can bypass governance.
        return client.delete_object(account, container, object).version(version).await;
    }
    let remove = client.remove_object(account, container, object).which(Which::Number(version));
    if !remove.bypass_governance().await?.found {
        let message = format!("there is no version {version} of {}", printable(object.as_str()));
        return Err(model::Error::not_found(Subject::Object, message).into());
    }
    Ok(client::requests::Deleted { version, marker: false })
}

impl DeletedObjectView<'_> {
    fn text(&self) -> String {
        let object = printable(self.object);
        match self.marker {
            true => {
                format!("deleted {object}: delete marker {} hides its older versions", self.version)
            }
            false => format!("deleted version {} of {object}", self.version),
        }
    }
}
