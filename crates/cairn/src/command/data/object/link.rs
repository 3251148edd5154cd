//! `cairn object link`.

use super::ObjectContext;
use crate::{
    arguments::LinkArgs,
    command::common::{input, locks, missing, swift_properties},
    output::{printable, words},
};
use client::requests::Linked;
use model::{Condition, Precondition, Version};
use operate::tasks::maintenance::check_cross_account_copy;
use serde::Serialize;
use tokio::time::Instant;

/// The new link, for `--json`.
#[derive(Serialize)]
struct LinkView<'a> {
    account: &'a str,
    container: &'a str,
    object: &'a str,
    to_account: &'a str,
    to_container: &'a str,
    to_object: &'a str,
    #[serde(flatten)]
    linked: &'a Linked,
    /// Whether the data is not packed yet. `tolerance` then counts metadata nodes.
    waiting: bool,
}

pub async fn run(context: &ObjectContext, args: LinkArgs) -> anyhow::Result<()> {
    let container = input::container(&args.container)?;
    let object = input::object(&args.object)?;
    let to_container = input::container(&args.to_container)?;
    let to_object = input::object(&args.to_object)?;
    let to_account = match &args.to_account {
        Some(account) => input::account(account)?,
        None => context.account.clone(),
    };
    let properties = input::properties(&args.properties)?;
    let content_id = args.content_id.as_deref().map(input::content_id).transpose()?;
    let lock = locks::requested_version_lock(&args.lock, &context.client, context.output).await?;
    let linked = async {
        let mut version = args.version.map(Version);
        let mut object = context.fetch_metadata(&container, &object, version).await?;
        if let Some(current) = swift_properties::pointed_version(&object.entry) {
            // Gateways of release 0.1 wrote pointer versions, which have no data and reference another version. Link
            // the referenced version.
            object = context.fetch_metadata(&container, &object.entry.name, Some(current)).await?;
        }
        let (from, to) = (&context.account, &to_account);
        check_cross_account_copy(&object.entry.name, &object.properties, (from, to))?;
        // Pin the version: the internal properties that were just read apply only to this version.
        if args.replace || object.properties.keys().any(|key| swift_properties::is_internal(key)) {
            version = Some(object.entry.version);
        }
        let mut source = context.client.link_object(from, &container, &object.entry.name);
        if let Some(version) = version {
            source = source.version(version);
        }
        let mut link = source.to(to, &to_container, &to_object).autocreate(args.create_bucket);
        if args.replace {
            link = link
                .replace_properties(swift_properties::replace_user_properties(&object, properties));
        }
        if let Some(id) = content_id {
            link = link.content(id);
        }
        if let Some(lock) = lock {
            link = link.lock(lock);
        }
        if args.if_absent {
            link = link.condition(Condition::Latest(Precondition::Absent));
        }
        if let Some(deadline) = args.deadline {
            link = link.deadline(Instant::now() + deadline.0);
        }
        link.await
    };
    let linked = match linked.await {
        Ok(linked) => linked,
        Err(error @ client::Error::NoSuchContainer(_)) => {
            let source = context.client.show_container(&context.account, &container).await;
            let (account, name) = match source {
                Ok(_) => (&to_account, &args.to_container),
                Err(_) => (&context.account, &args.container),
            };
            return Err(missing::name_container(error.into(), &context.client, account, name).await);
        }
        Err(error) => return Err(error.into()),
    };
    for failure in &linked.failures {
        context.output.note(&format!("note: {failure}"));
    }
    let view = LinkView {
        account: context.account.as_str(),
        container: container.as_str(),
        object: object.as_str(),
        to_account: to_account.as_str(),
        to_container: to_container.as_str(),
        to_object: to_object.as_str(),
        linked: &linked,
        waiting: linked.waiting,
    };
    Ok(context.output.show(&view, |view| {
        format!(
            "linked {} to {} in {}: {}, version {}",
            printable(view.object),
            printable(view.to_object),
            printable(view.to_container),
            words::format_bytes(view.linked.size),
            view.linked.version,
        ) + &locks::version_lines(lock)
    })?)
}
