//! `cairn object make-current`.

use super::{Place, names};
use crate::{
    arguments::ObjectArgs,
    command::{given, session},
    failure::usage,
    output::{printable, time},
};
use model::Version;

pub async fn run(place: &Place, args: &ObjectArgs, until: Option<&str>) -> anyhow::Result<()> {
    let (container, object) = names(args)?;
    // The grammar cannot demand it: --content names a version too.
    let version = args.version.map(Version).ok_or_else(|| {
        usage!("no version is given: say --version; `cairn object list --versions` shows them")
    })?;
    let mut call = place.client.make_current(&place.account, &container, &object, version);
    let mut text = format!("version {version} of {} is current", printable(object.as_str()));
    if let Some(until) = until {
        let until = given::time_to_come(until, session::now(&place.client).await?)?;
        call = call.until(until);
        text.push_str(&format!(" until {}", time::second(until)));
    }
    call.await?;
    place.changed(args, text).await
}
