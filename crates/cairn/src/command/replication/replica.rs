//! `cairn replication accept` and `promote`.

use super::{
    bucket::Bucket,
    view::{StatusView, change_lines},
};
use crate::{
    apply::replication::user_name,
    command::common::session,
    output::{printable, time, words::format_count},
};
use anyhow::{Context, Result};
use client::Error;
use model::{ErrorKind, SYSTEM_ACCOUNT, Subject, UserName};
use sites::{orders::SiteHealth, unsent::FormerSource};

pub async fn accept(bucket: &Bucket, user: &str, discard: bool, save: bool) -> Result<()> {
    let Bucket { client, replication, account, name, output, .. } = bucket;
    let user = user_name(account, user)?;
    check_user(bucket, &user).await?;
    if save {
        save_and_accept(bucket, &user).await?;
    }
    let accepted = match replication.accept(&user, discard).await {
        Err(Error::NoSuchContainer(_)) => {
            // The source reaches the bucket through S3.
            s3::route::check_bucket_name(name.as_str())
                .map_err(|_| bucket.error(ErrorKind::Invalid, "would have no valid S3 name"))?;
            if client.create_container(account, name).await? {
                output.note(&printable(&format!("created bucket {name} in account {account}")));
            }
            replication.accept(&user, discard).await
        }
        other => other,
    };
    if accepted.as_ref().is_err_and(|error| error.kind() == ErrorKind::Conflict) {
        // The rejection matters more than a failure to explain it.
        let _ = note_unsent(bucket).await;
    }
    output.show(&StatusView::of_replica(&accepted?), |_| {
        printable(&format!("bucket {account}/{name} is a read-only replica, written by {user}"))
    })?;
    output.note(
        "note: a mirror also follows deletions; compliance locks, or a copy, protect against them",
    );
    Ok(())
}

async fn save_and_accept(bucket: &Bucket, user: &UserName) -> Result<()> {
    let Bucket { client, account, name, output, .. } = bucket;
    if client.show_container_with_role(account, name).await?.1.replica {
        return Ok(());
    }
    // No write may come between saving and accepting, which thaws the bucket.
    client.freeze_container(account, name).await?;
    let source = FormerSource { client, account, name, user, order: None };
    let saved = source.accept_saving().await.context("the bucket stays frozen")?;
    if let Some(store) = saved {
        let store = model::text::shell_word(store.as_str());
        output.note(&printable(&format!(
            "unsent changes are saved: `cairn object list {store} -a {SYSTEM_ACCOUNT} --versions`"
        )));
    }
    Ok(())
}

/// Catches a misspelt name, if the caller may list users.
async fn check_user(bucket: &Bucket, name: &UserName) -> Result<()> {
    if !session::is_operator(&bucket.client) {
        return Ok(());
    }
    match bucket.client.users().list(name.account()).await {
        Ok(users) if users.iter().all(|user| user.name != *name) => {
            let message = format!(
                "there is no user {name}: create it with `cairn user create {name} --role admin`"
            );
            Err(model::Error::new(ErrorKind::NotFound, Subject::User, message).into())
        }
        Ok(_) | Err(Error::Denied(_)) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

/// Names the changes that `--discard` would lose.
async fn note_unsent(bucket: &Bucket) -> Result<()> {
    let status = bucket.source().await?;
    let orders = bucket.orders();
    let changes = [orders.first_changes(true).await?, orders.first_changes(false).await?].concat();
    if !changes.is_empty() {
        bucket.output.note(&format!(
            "Changes of {} were never sent. Pass --save to keep them, or --discard.\n\
             {}`cairn replication status {} --names` lists all.",
            format_count(status.queued + status.failed, "object"),
            change_lines(&changes),
            bucket.arguments()
        ));
    }
    Ok(())
}

pub async fn promote(bucket: &Bucket, is_drill: bool) -> Result<()> {
    let (container, role) =
        bucket.client.show_container_with_role(&bucket.account, &bucket.name).await?;
    let mut view = StatusView::new(&bucket.account, &bucket.name);
    let status = match is_drill {
        true => bucket.replication.promote_for_drill().await?,
        false => bucket.replication.promote().await?,
    };
    view.complete_up_to = status.complete_up_to.map(time::rfc3339_micros);
    let mut text = format!("bucket {} is writable\n", printable(bucket.name.as_str()));
    match &view.complete_up_to {
        None => {
            text += "Its source has not reported it complete: objects of any age may be missing."
        }
        Some(time) => {
            text += &format!(
                "It has received every change before {time}, and may have some later ones."
            );
            if container.versioning == model::Versioning::Unlimited {
                let arguments = bucket.arguments();
                text += &format!(
                    "\nOnly if the source was lost, and you need the state of exactly that moment: \
                     cairn bucket rewind {arguments} --to {time}"
                );
            }
        }
    }
    bucket.output.show(&view, |_| text)?;
    // Only an operator may ask for the site's health.
    if session::is_operator(&bucket.client) {
        let health = SiteHealth::read(&bucket.client, &bucket.account).await;
        for note in health.loss_of(&bucket.name).into_iter().chain(health.notes()) {
            bucket.output.note(&printable(&format!("note: {note}")));
        }
        // The promotion has succeeded, and the notes below must not be lost.
        let notes = match sites::kept::buckets(&bucket.client, &bucket.account).await {
            Ok(stores) => stores.iter().map(super::account_view::kept_objects_text).collect(),
            Err(error) => vec![format!(
                "cannot tell whether objects that were being moved are kept in the account {}: {error}",
                model::SYSTEM_ACCOUNT
            )],
        };
        for note in notes {
            bucket.output.note(&printable(&format!("note: {note}")));
        }
    } else if container.versioning == model::Versioning::OFF {
        bucket.output.note(&format!(
            "note: objects that were being moved may be kept in the account {}: if you miss one, ask an \
             operator",
            model::SYSTEM_ACCOUNT
        ));
    }
    // A replica is fenced once its source is deleted.
    if role.fenced && container.objects > 0 {
        bucket.output.note(
            "note: the bucket's policy admits only admins; to admit others, an admin removes the Deny \
             with `cairn:BaseRole`",
        );
    } else if !role.fenced && !is_drill {
        bucket.output.note(
            "note: the source is not fenced until it reaches this site, so keep its clients away",
        );
    }
    Ok(())
}
