//! The setting `abort_uploads_after`, under which abandoned multipart uploads end without a lifecycle rule, as in MinIO.
//!
//! Gateways need no lease for this, because a repeated abort changes nothing.

use audit::{Event, Outcome};
use boxed::boxed;
use client::{
    AccountName, Client, ContainerName, Error, ListedName, Upload, UploadsQuery,
    admin::SYSTEM_ACCOUNT,
};
use futures::TryStreamExt;
use gateway::{
    Gateway,
    objects::{audit_trail::event_on, bucket_lookup::S3Bucket, cluster_access::ClusterAccess},
};
use model::{Action, clock::ClockSteps};
use operator::ClientExt;
use s3::lifecycle::LifecycleDay;
use std::time::Duration;
use tokio::time::sleep;
use transport::BoxError;

const PAGE_SIZE: u32 = 1000;
const MIN_INTERVAL: Duration = Duration::from_millis(250);
const MAX_INTERVAL: Duration = Duration::from_secs(3600);

/// Searches all buckets again and again. Returns at once if the setting is off.
#[boxed]
pub async fn run(gateway: &Gateway) {
    let Some(limit) = gateway.config.s3.abort_uploads_after else { return };
    loop {
        if let Err(error) = search(gateway, limit).await {
            tracing::warn!(%error, "cannot search for abandoned uploads");
        }
        sleep((limit / 4).clamp(MIN_INTERVAL, MAX_INTERVAL)).await;
    }
}

async fn search(gateway: &Gateway, limit: Duration) -> Result<(), Error> {
    let client = ClusterAccess::of_gateway(gateway).client().clone();
    let clock = client.cluster().clock().await?;
    let pass = UploadSearch {
        gateway,
        client: &client,
        limit_micros: limit.as_micros().try_into().unwrap_or(u64::MAX),
        now: clock.time.min(gateway.env.now_micros()),
        clock_steps: clock.steps,
    };
    let mut accounts = client.all_accounts();
    while let Some(account) = accounts.try_next().await? {
        if account.as_str() == SYSTEM_ACCOUNT {
            continue;
        }
        match pass.search_account(&account).await {
            Ok(()) | Err(Error::NoSuchAccount(_)) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

struct UploadSearch<'a> {
    gateway: &'a Gateway,
    client: &'a Client,
    limit_micros: u64,
    now: u64,
    clock_steps: ClockSteps,
}

impl UploadSearch<'_> {
    async fn search_account(&self, account: &AccountName) -> Result<(), Error> {
        let mut containers = self.client.list_containers(account).entries();
        while let Some(entry) = containers.try_next().await? {
            let Err(error) = self.search_bucket(account, &entry.name).await else { continue };
            if !matches!(error.downcast_ref::<Error>(), Some(Error::NoSuchContainer(_))) {
                let bucket = &entry.name;
                tracing::warn!(%account, %bucket, %error, "cannot abort the abandoned uploads");
            }
        }
        Ok(())
    }

    async fn search_bucket(
        &self,
        account: &AccountName,
        name: &ContainerName,
    ) -> Result<(), BoxError> {
        let mut next = Some((String::new(), None));
        while let Some((marker, marker_upload)) = next {
            let query =
                UploadsQuery { marker, marker_upload, limit: PAGE_SIZE, ..UploadsQuery::default() };
            let page = self.client.list_uploads(account, name, query).await?;
            next = page.next;
            for upload in page.items.into_iter().filter_map(ListedName::entry) {
                if self.gateway.workers.lifecycle.is_paused() {
                    return Ok(());
                }
                if !self.is_old(upload.age_start(self.now)) {
                    continue;
                }
                let found = self.gateway.container_and_role_uncached(account, name).await?;
                let Some((container, role)) = found else { return Ok(()) };
                let bucket = S3Bucket { role, ..self.gateway.with_settings(container).await? };
                match self.abort_if_abandoned(&bucket, &upload).await {
                    Ok(()) | Err(Error::NoSuchUpload(_)) => {}
                    Err(error) => return Err(error.into()),
                }
            }
        }
        Ok(())
    }

    fn is_old(&self, time: u64) -> bool {
        self.clock_steps.is_over(time, time.saturating_add(self.limit_micros), self.now)
    }

    async fn abort_if_abandoned(&self, bucket: &S3Bucket, upload: &Upload) -> Result<(), Error> {
        let Upload { object, id, created, .. } = upload;
        let has_rule = bucket.settings.lifecycle.as_ref().is_some_and(|rules| {
            rules.upload_expiry(object.as_str(), *created, LifecycleDay::REAL).is_some()
        });
        // A replica's uploads belong to the session that writes it.
        if has_rule || bucket.role.replica {
            return Ok(());
        }
        self.gateway.workers.lifecycle.take(1).await;
        if self.has_recent_part(bucket, upload).await? {
            return Ok(());
        }
        let aborted = self.client.abort_upload(bucket.account(), bucket.name(), object, *id).await;
        if let Ok(()) | Err(Error::Indeterminate(_)) = aborted {
            let outcome = if aborted.is_ok() { Outcome::Ok } else { Outcome::Unknown };
            let action = Action::AbortMultipartUpload;
            let event = event_on(action, Some(bucket.account()), Some(bucket.name()), Some(object));
            self.gateway.audit(Event { api: "lifecycle", outcome, ..event });
        }
        aborted
    }

    async fn has_recent_part(&self, bucket: &S3Bucket, upload: &Upload) -> Result<bool, Error> {
        let Upload { object, id, .. } = upload;
        let mut after = 0;
        loop {
            let list = self.client.list_parts(
                bucket.account(),
                bucket.name(),
                object,
                *id,
                after,
                PAGE_SIZE,
            );
            let page = list.await?;
            if page.parts.iter().any(|part| !self.is_old(part.time)) {
                return Ok(true);
            }
            match page.parts.last() {
                Some(last) if page.truncated => after = last.number,
                _ => return Ok(false),
            }
        }
    }
}
