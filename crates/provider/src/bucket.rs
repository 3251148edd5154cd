//! The calls to a bucket, with their repetitions.

use crate::{
    Content, Download, Driver, Error, File, Kind, PAGE, ReadKey, Settings, Sum, b2::B2, s3::S3,
    wire,
};
use boxed::boxed;
use bytes::Bytes;
use std::{fmt, ops::Range, sync::Arc, time::Duration};
use tokio::{
    sync::Mutex,
    time::{Instant, sleep, timeout_at},
};

/// How long an upload or a copy is tried: SDKs wait a minute for their answer.
const UPLOAD: Duration = Duration::from_secs(50);

/// How long any other call is tried.
const CALL: Duration = Duration::from_secs(10);

const FIRST_PAUSE: Duration = Duration::from_millis(500);

/// The files of a bucket below a prefix.
pub struct Bucket {
    settings: Settings,
    driver: Box<dyn Driver>,
    read_key: ReadKey,
    /// The number of logins so far. Calls that were refused together share the next one.
    logins: Mutex<u64>,
}

impl fmt::Debug for Bucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.settings.url())
    }
}

impl Bucket {
    /// Talks to nobody yet.
    ///
    /// # Errors
    /// TLS cannot be set up.
    pub fn new(settings: Settings, read_key: ReadKey) -> Result<Self, Error> {
        let driver: Box<dyn Driver> = match &*settings.scheme {
            "b2" => Box::new(B2::new(settings.clone())?),
            _ => Box::new(S3::new(settings.clone())?),
        };
        Ok(Self { settings, driver, read_key, logins: Mutex::new(0) })
    }

    /// Its place.
    pub fn settings(&self) -> &Settings {
        &self.settings
    }

    /// An empty sum for a [`Content`].
    pub fn sum(&self) -> Sum {
        self.driver.sum()
    }

    fn whole(&self, name: &str) -> String {
        format!("{}{name}", self.settings.prefix)
    }

    fn relative(&self, files: Vec<File>) -> Vec<File> {
        let relative = |file: File| {
            Some(File { name: file.name.strip_prefix(&self.settings.prefix)?.to_owned(), ..file })
        };
        files.into_iter().filter_map(relative).collect()
    }

    /// Logs in, unless another call has since the login `refused`. Answers the number of the current one.
    async fn log_in(&self, refused: u64) -> Result<u64, Error> {
        let mut logins = self.logins.lock().await;
        if *logins == refused {
            self.driver
                .log_in((self.read_key)().map_err(|why| Error::new(Kind::Account, why))?)
                .await?;
            *logins += 1;
        }
        Ok(*logins)
    }

    async fn repeat<T, F>(&self, patience: Duration, call: impl Fn() -> F) -> Result<T, Error>
    where
        F: Future<Output = Result<T, Error>>,
    {
        let (end, mut pause, mut refused) = (Instant::now() + patience, FIRST_PAUSE, None);
        loop {
            let mut login = 0;
            let tried = async {
                login = self.log_in(refused.unwrap_or(0)).await?;
                call().await
            };
            // A short call whose first connection hangs has time for another.
            let until = if patience == CALL && pause == FIRST_PAUSE {
                end.min(Instant::now() + CALL * 2 / 5)
            } else {
                end
            };
            let late =
                |_| Error::passing(format!("no answer from the provider within {patience:?}"));
            match timeout_at(until, tried).await.map_err(late).flatten() {
                Err(Error { kind: Kind::Denied, .. }) if refused.is_none() && login > 0 => {
                    refused = Some(login)
                }
                Err(Error { kind: Kind::Passing(least), .. })
                    if Instant::now() + least.max(pause) < end =>
                {
                    sleep(least.max(pause.mul_f64(rand::random_range(0.5..1.0)))).await;
                    pause = pause * 3 / 2;
                }
                outcome => return outcome,
            }
        }
    }

    /// Stores a file. After an error it may be there or not.
    #[boxed]
    pub async fn put(&self, name: &str, content: &Content) -> Result<(), Error> {
        let name = self.whole(name);
        self.repeat(UPLOAD, || self.driver.put(&name, content)).await
    }

    /// Stores a short file, and deletes its older versions as far as that works.
    #[boxed]
    pub async fn replace(&self, name: &str, bytes: Bytes) -> Result<(), Error> {
        let (whole, mut sum) = (self.whole(name), self.sum());
        sum.update(&bytes);
        let content = Content {
            bytes: bytes.len() as u64,
            sum,
            open: Arc::new(move || wire::body(bytes.clone())),
        };
        self.repeat(CALL, || self.driver.put(&whole, &content)).await?;
        let (versions, _) = self.versions(name).await.unwrap_or_default();
        for old in versions.iter().filter(|it| it.name == name).skip(1).take(4) {
            // The next replacement tries again.
            let _ = self.delete(old).await;
        }
        Ok(())
    }

    /// Begins to read a range of a file.
    #[boxed]
    pub async fn get(&self, name: &str, range: Range<u64>) -> Result<Download, Error> {
        let name = self.whole(name);
        self.repeat(CALL, || self.driver.get(&name, Some(range.clone()))).await
    }

    /// Reads a short file; `None` if there is none.
    #[boxed]
    pub async fn read(&self, name: &str) -> Result<Option<Bytes>, Error> {
        let name = self.whole(name);
        found(
            self.repeat(CALL, || async { self.driver.get(&name, None).await?.document().await })
                .await,
        )
    }

    /// The length of a file; `None` if there is none.
    #[boxed]
    pub async fn head(&self, name: &str) -> Result<Option<u64>, Error> {
        let name = self.whole(name);
        found(self.repeat(CALL, || self.driver.head(&name)).await)
    }

    /// Copies a file at the provider.
    #[boxed]
    pub async fn copy(&self, from: &str, to: &str) -> Result<(), Error> {
        let (from, to) = (self.whole(from), self.whole(to));
        self.repeat(UPLOAD, || self.driver.copy(&from, &to)).await
    }

    /// Some of the files behind `after` in byte order, and whether there are more.
    #[boxed]
    pub async fn list(
        &self,
        prefix: &str,
        after: &str,
        limit: usize,
    ) -> Result<(Vec<File>, bool), Error> {
        let (prefix, after) = (self.whole(prefix), self.whole(after));
        let (files, more) =
            self.repeat(CALL, || self.driver.list(&prefix, &after, limit.clamp(2, PAGE))).await?;
        Ok((self.relative(files), more))
    }

    /// The first versions, the newest of each name first, and whether there are more. Where the provider knows no
    /// versions, they are the files.
    #[boxed]
    pub async fn versions(&self, prefix: &str) -> Result<(Vec<File>, bool), Error> {
        let whole = self.whole(prefix);
        match self.repeat(CALL, || self.driver.versions(&whole)).await {
            Err(error) if error.kind == Kind::Unsupported => self.list(prefix, "", PAGE).await,
            listed => listed.map(|(files, more)| (self.relative(files), more)),
        }
    }

    /// Deletes a version for good. One that is gone is no error.
    #[boxed]
    pub async fn delete(&self, file: &File) -> Result<(), Error> {
        let file = File { name: self.whole(&file.name), ..file.clone() };
        found(self.repeat(CALL, || self.driver.delete(&file)).await).map(drop)
    }
}

fn found<T>(outcome: Result<T, Error>) -> Result<Option<T>, Error> {
    match outcome {
        Err(error) if error.kind == Kind::NotFound => Ok(None),
        outcome => outcome.map(Some),
    }
}
