//! The calls to a provider bucket, with retries.

use crate::{
    DownloadStream, Error, FailureKind, KeyReader, ListingPage, MAX_PAGE_FILES, ProviderDriver,
    ProviderFile, ProviderSettings, UploadChecksum, UploadContent, api::ListMarker, b2::B2Driver,
    deadline::CallDeadline, full_body, s3_driver::S3Driver,
};
use boxed::boxed;
use bytes::Bytes;
use std::{fmt, ops::Range, sync::Arc, time::Duration};
use tokio::{
    sync::Mutex,
    time::{Instant, sleep},
};
use transport::Connect;

/// The timeout of a copy, and of a stalled upload, including retries.
const UPLOAD_TIMEOUT: Duration = Duration::from_secs(50);

/// The timeout of any other call, including retries.
const CALL_TIMEOUT: Duration = Duration::from_secs(10);

const FIRST_BACKOFF: Duration = Duration::from_millis(500);

/// A listing that needs more pages than this for one result is abandoned.
const MAX_PAGES: usize = 1000;

/// A client for the files below a prefix of a provider's bucket.
pub struct ProviderBucket {
    settings: ProviderSettings,
    driver: Box<dyn ProviderDriver>,
    read_key: KeyReader,
    /// The number of logins so far. Calls that were rejected together share the next login.
    logins: Mutex<u64>,
}

impl fmt::Debug for ProviderBucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.settings.url())
    }
}

impl ProviderBucket {
    /// Creates the client, without network access.
    pub fn new(
        settings: ProviderSettings,
        read_key: KeyReader,
        connector: Arc<dyn Connect>,
    ) -> Self {
        let driver: Box<dyn ProviderDriver> = match &*settings.scheme {
            "b2" => Box::new(B2Driver::new(settings.clone(), connector)),
            _ => Box::new(S3Driver::new(settings.clone(), connector)),
        };
        Self { settings, driver, read_key, logins: Mutex::new(0) }
    }

    pub fn settings(&self) -> &ProviderSettings {
        &self.settings
    }

    /// A new checksum for an [`UploadContent`].
    pub fn checksum(&self) -> UploadChecksum {
        self.driver.new_checksum()
    }

    fn full_name(&self, name: &str) -> String {
        format!("{}{name}", self.settings.prefix)
    }

    fn relative(&self, files: Vec<ProviderFile>) -> Vec<ProviderFile> {
        let relative = |file: ProviderFile| {
            Some(ProviderFile {
                name: file.name.strip_prefix(&self.settings.prefix)?.to_owned(),
                ..file
            })
        };
        files.into_iter().filter_map(relative).collect()
    }

    /// Logs in, unless another call has done so since the login numbered `rejected_login`, which the provider rejected;
    /// 0 if there was none yet. Returns the current login's number.
    async fn log_in(&self, rejected_login: u64) -> Result<u64, Error> {
        let mut logins = self.logins.lock().await;
        if *logins == rejected_login {
            self.driver
                .log_in((self.read_key)().map_err(|why| Error::new(FailureKind::Account, why))?)
                .await?;
            *logins += 1;
        }
        Ok(*logins)
    }

    async fn retry<T, F>(&self, timeout: Duration, call: impl Fn() -> F) -> Result<T, Error>
    where
        F: Future<Output = Result<T, Error>>,
    {
        self.retry_until(CallDeadline::after(timeout), call).await
    }

    async fn retry_until<T, F>(
        &self,
        deadline: CallDeadline,
        call: impl Fn() -> F,
    ) -> Result<T, Error>
    where
        F: Future<Output = Result<T, Error>>,
    {
        let (timeout, mut backoff, mut rejected_login) = (deadline.timeout, FIRST_BACKOFF, None);
        loop {
            let mut login = 0;
            let attempt = async {
                login = self.log_in(rejected_login.unwrap_or(0)).await?;
                call().await
            };
            // End a short call's first attempt early, so that a hung connection leaves time for a retry.
            let is_first_short = timeout == CALL_TIMEOUT && backoff == FIRST_BACKOFF;
            let timed_out = || {
                Err(Error::transient(format!("no response from the provider within {timeout:?}")))
            };
            let outcome = tokio::select! {
                biased;
                outcome = attempt => outcome,
                () = sleep(CALL_TIMEOUT * 2 / 5), if is_first_short => timed_out(),
                () = deadline.expired() => timed_out(),
            };
            match outcome {
                Err(Error { kind: FailureKind::Denied, .. })
                    if rejected_login.is_none() && login > 0 =>
                {
                    rejected_login = Some(login)
                }
                Err(Error { kind: FailureKind::Transient(min_delay), .. })
                    if Instant::now() + min_delay.max(backoff) < deadline.end() =>
                {
                    sleep(min_delay.max(backoff.mul_f64(rand::random_range(0.5..1.0)))).await;
                    backoff = backoff * 3 / 2;
                }
                outcome => return outcome,
            }
        }
    }

    /// Pages through a listing until it has `min_files` files after `after`. Also returns whether there are more.
    async fn pages<F>(
        &self,
        after: &str,
        min_files: usize,
        page: impl Fn(ListMarker) -> F,
    ) -> Result<(Vec<ProviderFile>, bool), Error>
    where
        F: Future<Output = Result<ListingPage, Error>>,
    {
        let (mut collected, mut marker, mut more) = (Vec::new(), ListMarker::default(), true);
        for _ in 0..MAX_PAGES {
            let ListingPage { files, next } =
                self.retry(CALL_TIMEOUT, || page(marker.clone())).await?;
            collected.extend(files.into_iter().filter(|file| *file.name > *after));
            more = next.is_some();
            match next.filter(|next| {
                collected.len() < min_files && !next.key.is_empty() && *next != marker
            }) {
                Some(next) => marker = next,
                None => break,
            }
        }
        let mut collected = self.relative(collected);
        if more && collected.is_empty() {
            return Err(Error::new(
                FailureKind::Other,
                "the provider's listing is truncated, and cannot be continued",
            ));
        }
        collected.sort_by(|a, b| (&a.name, !a.is_latest).cmp(&(&b.name, !b.is_latest)));
        Ok((collected, more))
    }

    /// Stores a file. After an error, the file may or may not exist.
    #[boxed]
    pub async fn put(&self, name: &str, upload: &UploadContent) -> Result<(), Error> {
        let (name, deadline) = (self.full_name(name), CallDeadline::after(UPLOAD_TIMEOUT));
        let upload = deadline.extend_on_progress(upload);
        self.retry_until(deadline, || self.driver.put(&name, &upload)).await
    }

    /// Stores a small file, and tries to delete its older versions. Returns `Ok(Some(error))` if the file was stored
    /// but the provider rejects deletions.
    #[boxed]
    pub async fn replace(&self, name: &str, bytes: Bytes) -> Result<Option<Error>, Error> {
        let (full_name, mut checksum) = (self.full_name(name), self.checksum());
        checksum.update(&bytes);
        let upload = UploadContent {
            bytes: bytes.len() as u64,
            checksum,
            open: Arc::new(move || full_body(bytes.clone())),
        };
        self.retry(CALL_TIMEOUT, || self.driver.put(&full_name, &upload)).await?;
        // The next replacement retries the deletion.
        let failure = self.delete_old_versions(name).await.err();
        Ok(failure.filter(|error| !matches!(error.kind, FailureKind::Transient(_))))
    }

    async fn delete_old_versions(&self, name: &str) -> Result<(), Error> {
        let (mut versions, _) = self.versions(name).await?;
        versions.retain(|file| file.name == name);
        let Some(latest) = versions.first() else { return Ok(()) };
        // A deletion without a version ID, or with that of the latest version, would remove the file itself.
        let is_old = |file: &&ProviderFile| {
            latest.is_latest
                && !file.is_latest
                && file.version.is_some()
                && file.version != latest.version
        };
        let old: Vec<&ProviderFile> = versions.iter().filter(is_old).take(4).collect();
        for (number, version) in old.into_iter().enumerate() {
            if let Err(error) = self.delete(version).await {
                // Only the failure to delete the newest old version counts. Older ones may still be locked by a
                // retention that the bucket once had.
                return if number == 0 { Err(error) } else { Ok(()) };
            }
        }
        // Without versioning there is nothing to delete. Test the permission by deleting a file that does not exist.
        if latest.version.as_deref().is_none_or(|id| id == "null") {
            let nonexistent = ProviderFile { name: format!("{name}.missing"), ..latest.clone() };
            let denial = self
                .delete(&nonexistent)
                .await
                .err()
                .filter(|error| error.kind == FailureKind::Denied);
            return denial.map_or(Ok(()), Err);
        }
        Ok(())
    }

    /// Starts reading a range of a file.
    #[boxed]
    pub async fn get(&self, name: &str, range: Range<u64>) -> Result<DownloadStream, Error> {
        let name = self.full_name(name);
        self.retry(CALL_TIMEOUT, || self.driver.get(&name, Some(range.clone()))).await
    }

    /// Reads a small file; `None` if there is none.
    #[boxed]
    pub async fn read(&self, name: &str) -> Result<Option<Bytes>, Error> {
        let name = self.full_name(name);
        none_if_missing(
            self.retry(CALL_TIMEOUT, || async {
                self.driver.get(&name, None).await?.read_to_end().await
            })
            .await,
        )
    }

    /// The length of a file; `None` if there is none.
    #[boxed]
    pub async fn head(&self, name: &str) -> Result<Option<u64>, Error> {
        let name = self.full_name(name);
        none_if_missing(self.retry(CALL_TIMEOUT, || self.driver.head(&name)).await)
    }

    /// Copies a file at the provider.
    #[boxed]
    pub async fn copy(&self, from: &str, to: &str) -> Result<(), Error> {
        let (from, to) = (self.full_name(from), self.full_name(to));
        self.retry(UPLOAD_TIMEOUT, || self.driver.copy(&from, &to)).await
    }

    /// Some of the files after `after` in byte order, and whether there are more. Empty only at the end of the
    /// listing.
    #[boxed]
    pub async fn list(
        &self,
        prefix: &str,
        after: &str,
        limit: usize,
    ) -> Result<(Vec<ProviderFile>, bool), Error> {
        let (prefix, after) = (self.full_name(prefix), self.full_name(after));
        let limit = limit.clamp(2, MAX_PAGE_FILES);
        self.pages(&after, 1, |marker| self.driver.list(&prefix, &after, limit, marker)).await
    }

    /// The first page of versions, the newest of each name first, and whether there are more. Lists the files instead
    /// if the provider does not support versions.
    #[boxed]
    pub async fn versions(&self, prefix: &str) -> Result<(Vec<ProviderFile>, bool), Error> {
        let full_name = self.full_name(prefix);
        match self
            .pages("", MAX_PAGE_FILES, |marker| self.driver.versions(&full_name, marker))
            .await
        {
            Err(error) if error.kind == FailureKind::Unsupported => {
                self.list(prefix, "", MAX_PAGE_FILES).await
            }
            listed => listed,
        }
    }

    /// Permanently deletes a version. A missing version is not an error.
    #[boxed]
    pub async fn delete(&self, file: &ProviderFile) -> Result<(), Error> {
        let file = ProviderFile { name: self.full_name(&file.name), ..file.clone() };
        none_if_missing(self.retry(CALL_TIMEOUT, || self.driver.delete(&file)).await).map(drop)
    }
}

fn none_if_missing<T>(outcome: Result<T, Error>) -> Result<Option<T>, Error> {
    match outcome {
        Err(error) if error.kind == FailureKind::NotFound => Ok(None),
        outcome => outcome.map(Some),
    }
}
