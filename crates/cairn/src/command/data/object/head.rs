//! `cairn object head`.

use super::{Place, names};
use crate::{
    arguments::{ObjectArgs, TrustLevel},
    failure::Exit,
    output::printable,
};
use model::{ErrorKind, Subject, Version};
use serde::Serialize;

/// Whether it is there, as machines see it.
#[derive(Serialize)]
struct Seen<'a> {
    account: &'a str,
    container: &'a str,
    object: &'a str,
    present: bool,
}

pub async fn run(place: &Place, args: &ObjectArgs, trust: TrustLevel) -> anyhow::Result<Exit> {
    let (container, object) = names(args)?;
    let head = place.client.head_object(&place.account, &container, &object);
    let mut head = head.trust(match trust {
        TrustLevel::Metadata => client::TrustLevel::Metadata,
        TrustLevel::Readable => client::TrustLevel::Readable,
        TrustLevel::Complete => client::TrustLevel::Complete,
    });
    if let Some(version) = args.version {
        head = head.version(Version(version));
    }
    let mut present = head.await?;
    if !present && trust != TrustLevel::Metadata {
        drained(place, args).await?;
    } else if trust != TrustLevel::Metadata
        && let Some((kind, probed)) = place.probe(args).await?
    {
        let object = printable(object.as_str());
        match probed {
            Ok(()) => place.output.note(&format!(
                "note: {object} is a {kind}: of each object that has its content only a byte was read"
            )),
            Err(why) if [ErrorKind::Corrupt, ErrorKind::NotFound].contains(&why.kind()) => {
                place.output.note(&format!("note: {object} is a {kind} that cannot be read: {why}"));
                present = false;
            }
            Err(why) => return Err(why.into()),
        }
    }
    let seen = Seen {
        account: place.account.as_str(),
        container: container.as_str(),
        object: object.as_str(),
        present,
    };
    place.output.show(&seen, |seen| {
        let word = if seen.present { "present" } else { "absent" };
        format!("{} is {word}", printable(seen.object))
    })?;
    Ok(if present { Exit::Ok } else { Exit::NotFound })
}

/// That its chunks are gone on purpose is told as everywhere else.
async fn drained(place: &Place, args: &ObjectArgs) -> anyhow::Result<()> {
    let (container, object) = names(args)?;
    match place.look(&container, &object, args.version.map(Version)).await {
        Ok(shown) if shown.entry.drained => {
            let why = format!("object {object} was drained: its content is gone");
            Err(model::Error::new(ErrorKind::Drained, Subject::Object, why).into())
        }
        _ => Ok(()),
    }
}
