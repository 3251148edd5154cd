//! `cairn object head`.

use super::{ObjectContext, parse_names};
use crate::{
    arguments::{ObjectArgs, TrustLevel},
    failure::Exit,
    output::printable,
};
use model::{ErrorKind, Subject, Version};
use serde::Serialize;

const UNREADABLE: &str = "exists, but cannot be read";

/// Whether the object exists, for `--json`.
#[derive(Serialize)]
struct PresenceView<'a> {
    account: &'a str,
    container: &'a str,
    object: &'a str,
    present: bool,
}

pub async fn run(
    context: &ObjectContext,
    args: &ObjectArgs,
    trust: TrustLevel,
) -> anyhow::Result<Exit> {
    let (container, object) = parse_names(args)?;
    let head = context.client.head_object(&context.account, &container, &object);
    let mut head = head.trust(match trust {
        TrustLevel::Metadata => client::requests::TrustLevel::Metadata,
        TrustLevel::Readable => client::requests::TrustLevel::Readable,
        TrustLevel::Complete => client::requests::TrustLevel::Complete,
    });
    if let Some(version) = args.version {
        head = head.version(Version(version));
    }
    let mut present = head.await?;
    let mut verdict = if present { "is present" } else { "is absent" };
    if !present && trust != TrustLevel::Metadata {
        verdict = failure_verdict(context, args, trust).await?;
    } else if trust != TrustLevel::Metadata
        && let Some((kind, probe_result)) = context.probe(args).await?
    {
        let object = printable(object.as_str());
        match probe_result {
            Ok(()) => context.output.note(&format!(
                "note: {object} is a {kind}: only one byte of each object that holds its \
                 data was read"
            )),
            Err(error) if [ErrorKind::Corrupt, ErrorKind::NotFound].contains(&error.kind()) => {
                context
                    .output
                    .note(&format!("note: {object} is a {kind} that cannot be read: {error}"));
                (present, verdict) = (false, UNREADABLE);
            }
            Err(error) => return Err(error.into()),
        }
    }
    let view = PresenceView {
        account: context.account.as_str(),
        container: container.as_str(),
        object: object.as_str(),
        present,
    };
    context.output.show(&view, |view| format!("{} {verdict}", printable(view.object)))?;
    Ok(if present { Exit::Ok } else { Exit::NotFound })
}

/// Describes an object whose chunks fail the check of `--trust-level`. Returns an error if the object's data was
/// discarded, as other commands do.
async fn failure_verdict(
    context: &ObjectContext,
    args: &ObjectArgs,
    trust: TrustLevel,
) -> anyhow::Result<&'static str> {
    let (container, object) = parse_names(args)?;
    let current = match context.fetch_metadata(&container, &object, args.version.map(Version)).await
    {
        Ok(current) if !current.entry.marker => current,
        _ => return Ok("is absent"),
    };
    if current.entry.drained {
        let error = format!("object {object} was drained: its data is deleted");
        return Err(model::Error::new(ErrorKind::Drained, Subject::Object, error).into());
    }
    if trust == TrustLevel::Readable {
        return Ok(UNREADABLE);
    }
    let head = context.client.head_object(&context.account, &container, &object);
    Ok(
        match head
            .version(current.entry.version)
            .trust(client::requests::TrustLevel::Readable)
            .await
        {
            Ok(true) => {
                "can be read, but lacks chunks: `cairn object repair BUCKET OBJECT` rebuilds them"
            }
            Ok(false) => UNREADABLE,
            Err(_) => "exists, but lacks chunks",
        },
    )
}
