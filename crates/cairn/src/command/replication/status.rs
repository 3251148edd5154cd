//! `cairn replication status`.

use super::{
    bucket::{Bucket, order_error},
    view::{ChangeView, StatusView, change_lines},
};
use crate::{
    arguments::AccountArgs,
    command::common::missing,
    command::common::session,
    output::{Output, Render, printable},
};
use anyhow::{Result, ensure};
use client::Client;
use model::{AccountName, ChangesQuery};
use operate::tasks::replication::list_view;
use operator::ClientExt;
use sites::orders::activity;
use std::time::Duration;

pub async fn list(
    client: &Client,
    scope: &AccountArgs,
    account: &AccountName,
    output: Output,
) -> Result<()> {
    let lists_cluster = scope.account.is_none() && session::sees_cluster(client);
    let all = client.list_replications((!lists_cluster).then_some(account)).await?;
    let sources = all.sources.iter().map(StatusView::of_source);
    let views: Vec<_> = sources.chain(all.replicas.iter().map(StatusView::of_replica)).collect();
    missing::check_account(client, views.is_empty().then_some(account)).await?;
    output.list(&views, |_| list_view(&all.sources, &all.replicas).render())?;
    if session::is_operator(client) {
        let number = (!lists_cluster).then(|| model::AccountNumber::of(account));
        // A policy may deny this call.
        for mirror in client.sites().list(number).await.unwrap_or_default().mirrors {
            for problem in &mirror.problems {
                output.note(&printable(&format!("account {}: {problem}", mirror.account)));
            }
        }
    }
    Ok(())
}

pub async fn show(bucket: &Bucket) -> Result<()> {
    let view = match (bucket.replication.status().await?, bucket.replication.replica().await?) {
        (_, Some(replica)) => StatusView::of_replica(&replica),
        (Some(source), None) => StatusView::of_source(&source),
        (None, None) => StatusView::new(&bucket.account, &bucket.name),
    };
    Ok(bucket.output.show(&view, StatusView::text)?)
}

pub async fn wait(bucket: &Bucket, timeout: Duration) -> Result<()> {
    let (last, is_complete) =
        bucket.orders().wait_until_complete(timeout).await.map_err(order_error)?;
    bucket.output.show(&StatusView::of_source(&last), StatusView::text)?;
    ensure!(is_complete, "the target is not known to be complete: {}", activity(&last));
    Ok(())
}

pub async fn names(bucket: &Bucket) -> Result<()> {
    bucket.source().await?;
    for failed in [true, false] {
        let mut query = ChangesQuery { failed, limit: 1000, ..Default::default() };
        loop {
            let page = bucket.replication.changes(&query).await?;
            let views: Vec<_> = page.iter().map(ChangeView::of).collect();
            bucket.output.list(&views, |_| change_lines(&page))?;
            let Some(last) = page.get(query.limit as usize - 1) else { break };
            query.after = Some((last.since, last.name.clone()));
        }
    }
    Ok(())
}
