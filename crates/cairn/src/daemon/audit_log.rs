//! Opens a daemon's audit log, and moves its lines into a bucket.

use super::audit_bucket::AuditBucket;
use crate::{config::AuditSettings, failure::usage};
use audit::{AuditLog, Event, Kind};
use client::{AccountName, Client, ContainerName, Error, Source, types::DocumentKind};
use s3::settings::BucketSettings;
use std::{
    fs::{File, TryLockError},
    sync::Arc,
    time::Duration,
};
use tokio::{sync::Mutex, task::spawn_blocking, time::timeout};

const UPLOAD_INTERVAL: Duration = Duration::from_secs(60);

/// How long the last sync, and the last upload, may delay the exit.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

/// The audit log of this process.
#[derive(Default)]
pub struct DaemonAudit {
    pub log: AuditLog,
    settings: Option<AuditSettings>,
    /// Excludes a second daemon, whose lines an upload could lose. The mutex is held during an upload.
    lock: Mutex<Option<File>>,
}

impl DaemonAudit {
    pub fn open(settings: Option<AuditSettings>) -> anyhow::Result<Arc<Self>> {
        // Alerts see the first increase only of a counter that already exists.
        metrics::counter!("cairn_audit_lost_lines_total").increment(0);
        metrics::counter!("cairn_audit_failed_uploads_total").increment(0);
        let Some(settings) = settings else { return Ok(Arc::default()) };
        let path = &settings.file;
        let cannot_open = |error: std::io::Error| {
            usage!(
                "cannot open the audit log {}: {error}. Give --audit-file a file in an existing \
                 directory that this process may write",
                path.display()
            )
        };
        let lock =
            settings.bucket.as_ref().map(|_| File::create(path.with_added_extension("lock")));
        let lock = lock.transpose().map_err(cannot_open)?;
        if let Some(Err(TryLockError::WouldBlock)) = lock.as_ref().map(File::try_lock) {
            return Err(usage!(
                "another daemon uploads the audit log {}: give each daemon its own --audit-file \
                 (CAIRN_AUDIT_FILE)",
                path.display()
            ));
        }
        let log = AuditLog::open(path, &settings.node, settings.reads).map_err(cannot_open)?;
        Ok(Arc::new(Self { log, settings: Some(settings), lock: lock.into() }))
    }

    /// Uploads what an earlier run has left, and then the new lines of every minute.
    pub fn start_uploads(self: &Arc<Self>, client: &Client) {
        if self.settings.as_ref().is_some_and(|settings| settings.bucket.is_some()) {
            let (audit, client) = (self.clone(), client.clone());
            tokio::spawn(async move {
                loop {
                    audit.upload(&client).await;
                    tokio::time::sleep(UPLOAD_INTERVAL).await;
                }
            });
        }
    }

    /// Marks the clean end of the log. With a client, also uploads the last lines: a gateway may have no lasting disk.
    pub async fn close(&self, client: Option<&Client>) {
        let log = self.log.clone();
        log.record(&Event { kind: Kind::Change, action: "cairn:Stop", ..Event::default() });
        // The runtime would wait for a blocking task that hangs, but not for a thread.
        let (done, flushed) = tokio::sync::oneshot::channel();
        std::thread::spawn(move || {
            log.flush();
            done.send(())
        });
        if timeout(CLOSE_TIMEOUT, flushed).await.is_ok()
            && let Some(client) = client
        {
            let _ = timeout(CLOSE_TIMEOUT, self.upload(client)).await;
        }
    }

    async fn upload(&self, client: &Client) {
        let Some(AuditSettings { node, by_account, bucket: Some((account, bucket)), .. }) =
            &self.settings
        else {
            return;
        };
        let (_uploading, log) = (self.lock.lock().await, self.log.clone());
        let upload_all = async {
            for (time, path) in spawn_blocking(move || log.rotate()).await?? {
                let (day, _) = time.split_once('T').unwrap_or_default();
                let encrypts = prepare_bucket(client, account, bucket).await?;
                let target = AuditBucket { client, account, bucket, encrypts };
                let name = format!("{day}/{node}/{time}");
                if *by_account {
                    target.copy_by_account(&name, &path).await?;
                }
                target.put(&name, Source::file(&path).await?).await?;
                tokio::fs::remove_file(path).await?;
            }
            anyhow::Ok(())
        };
        let problem = Box::pin(upload_all).await.err().map(|error| {
            format!(
                "cannot upload the audit log to {account}/{bucket}: {error:#}. The lines stay on \
                 the daemon's disk until an upload succeeds"
            )
        });
        metrics::counter!("cairn_audit_failed_uploads_total").increment(problem.is_some().into());
        if let Some(problem) = &problem {
            tracing::warn!("{problem}");
        }
        self.log.set_upload_problem(problem);
    }
}

/// Creates the bucket if it is missing. Returns whether it has default encryption, which the library does not apply for
/// daemons.
async fn prepare_bucket(
    client: &Client,
    account: &AccountName,
    bucket: &ContainerName,
) -> Result<bool, Error> {
    let (kind, mut settings) = (DocumentKind::Encryption, BucketSettings::default());
    let stored = match client.document(account, bucket, kind).await {
        Err(Error::NoSuchContainer(_) | Error::NoSuchAccount(_)) => {
            if client.create_container(account, bucket).await? {
                tracing::info!(%account, %bucket, "created the bucket of the audit log");
            }
            None
        }
        stored => stored?,
    };
    settings.load(kind, stored.as_ref().map(|(_, document)| &document[..]));
    Ok(settings.encrypts_by_default())
}
