//! `cairn object link`.

use super::Place;
use crate::{
    arguments::LinkArgs,
    command::{given, kept, locks, session},
    output::{printable, size},
};
use client::Linked;
use model::{Precondition, Version};
use serde::Serialize;
use tokio::time::Instant;

/// The new link, for `--json`.
#[derive(Serialize)]
struct Done<'a> {
    account: &'a str,
    container: &'a str,
    object: &'a str,
    to_account: &'a str,
    to_container: &'a str,
    to_object: &'a str,
    #[serde(flatten)]
    linked: &'a Linked,
    /// Whether the content waits for a pack: `tolerance` counts metadata nodes then.
    waiting: bool,
}

pub async fn run(place: &Place, args: LinkArgs) -> anyhow::Result<()> {
    let container = given::container(&args.container)?;
    let object = given::object(&args.object)?;
    let to_container = given::container(&args.to_container)?;
    let to_object = given::object(&args.to_object)?;
    let to_account = match &args.to_account {
        Some(account) => given::account(account)?,
        None => place.account.clone(),
    };
    let properties = given::properties(&args.properties)?;
    let content = args.content_id.as_deref().map(given::content_id).transpose()?;
    let lock = locks::of_version(&args.lock, &place.client).await?;
    let linked = async {
        let mut version = args.version.map(Version);
        let mut object = place.look(&container, &object, version).await?;
        if let Some(current) = kept::current(&object.entry) {
            // A pointer of the first release's gateway: it has no content, and names this version.
            object = place.look(&container, &object.entry.name, Some(current)).await?;
        }
        let (from, to) = (&place.account, &to_account);
        kept::check_account(&object.entry.name, &object.properties, (from, to))?;
        // Properties that a gateway keeps with a version are only true of that version.
        if args.replace || object.properties.keys().any(|key| kept::is_own(key)) {
            version = Some(object.entry.version);
        }
        let mut source = place.client.link_object(from, &container, &object.entry.name);
        if let Some(version) = version {
            source = source.version(version);
        }
        let mut link = source.to(to, &to_container, &to_object).autocreate(!args.no_autocreate);
        if args.replace {
            link = link.replace_properties(kept::replaced(&object, properties));
        }
        if let Some(id) = content {
            link = link.content(id);
        }
        if let Some(lock) = lock {
            link = link.lock(lock);
        }
        if args.if_absent {
            link = link.precondition(Precondition::Absent);
        }
        if let Some(deadline) = args.deadline {
            link = link.deadline(Instant::now() + deadline.0);
        }
        link.await
    };
    let linked = match linked.await {
        Ok(linked) => linked,
        Err(error @ client::Error::NoSuchContainer(_)) => {
            let source = place.client.show_container(&place.account, &container).await;
            let (account, name) = match source {
                Ok(_) => (&to_account, &args.to_container),
                Err(_) => (&place.account, &args.container),
            };
            return Err(session::naming(error.into(), &place.client, account, name).await);
        }
        Err(error) => return Err(error.into()),
    };
    for failure in &linked.failures {
        place.output.note(&format!("note: {failure}"));
    }
    let done = Done {
        account: place.account.as_str(),
        container: container.as_str(),
        object: object.as_str(),
        to_account: to_account.as_str(),
        to_container: to_container.as_str(),
        to_object: to_object.as_str(),
        linked: &linked,
        waiting: linked.waiting,
    };
    Ok(place.output.show(&done, |done| {
        format!(
            "linked {} to {} in {}: {}, version {}",
            printable(done.object),
            printable(done.to_object),
            printable(done.to_container),
            size::human(done.linked.size),
            done.linked.version,
        )
    })?)
}
