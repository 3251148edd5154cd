//! `cairn object delete`.

use super::Place;
use crate::{
    arguments::DeleteArgs,
    command::{
        each::{Each, told},
        given,
    },
    failure::{Exit, usage},
    output::printable,
};
use model::{ContainerName, ObjectName, Subject, Version, Which};
use serde::Serialize;

/// The outcome of a deletion.
#[derive(Serialize)]
struct Deleted<'a> {
    account: &'a str,
    container: &'a str,
    object: &'a str,
    /// The version that is gone, or that of the delete marker.
    version: Version,
    /// Whether a delete marker hides the object and the versions of it that are kept.
    marker: bool,
}

pub async fn run(place: &Place, args: &DeleteArgs) -> anyhow::Result<Exit> {
    let container = given::container(&args.container)?;
    let names = given::all(&args.objects, given::object)?;
    let bypass = args.bypass_governance;
    let outcomes = match (args.version.map(Version), &names[..]) {
        (Some(version), [object]) => {
            vec![(object.clone(), delete_version(place, &container, object, version, bypass).await)]
        }
        (Some(_), _) => {
            return Err(usage!("--version goes with one object, not with {}", names.len()));
        }
        (None, _) if bypass => {
            return Err(usage!(
                "--bypass-governance goes with --version: without it a delete removes no locked \
                 version"
            ));
        }
        (None, _) => place.client.delete_objects(&place.account, &container, names).await?,
    };
    let mut each = Each::of(place.output, outcomes.len());
    for (object, outcome) in outcomes {
        let done = outcome.map(|client::Deleted { version, marker }| {
            let (account, container) = (place.account.as_str(), container.as_str());
            let deleted = Deleted { account, container, object: object.as_str(), version, marker };
            place.output.show(&deleted, Deleted::text)
        });
        each.take(told(done))?;
    }
    Ok(each.exit())
}

async fn delete_version(
    place: &Place,
    container: &ContainerName,
    object: &ObjectName,
    version: Version,
    bypass: bool,
) -> Result<client::Deleted, client::Error> {
    let Place { client, account, .. } = place;
    if !bypass {
        // A cluster takes this call at every level.
        return client.delete_object(account, container, object).version(version).await;
    }
    let remove = client.remove_object(account, container, object).which(Which::Number(version));
    if !remove.bypass_governance().await?.found {
        let why = format!("there is no version {version} of {}", printable(object.as_str()));
        return Err(model::Error::not_found(Subject::Object, why).into());
    }
    Ok(client::Deleted { version, marker: false })
}

impl Deleted<'_> {
    fn text(&self) -> String {
        let object = printable(self.object);
        match self.marker {
            true => format!(
                "deleted {object}: its delete marker {} hides the versions that are kept",
                self.version
            ),
            false => format!("deleted version {} of {object}", self.version),
        }
    }
}
