//! A run of the import: the checks, the users, and the passes over each bucket.

use crate::{
    config::{Config, Mode, SourceLogin},
    error::{self, RETRIES, at_cluster, at_gateway, at_replica, at_source},
    names::SourceNames,
    pass::{Depth, Pass},
    report::{BucketReport, BucketState, Event, Phase},
    settings::{Settings, encrypts_by_default},
    source::{Bucket, Dialect, Store},
    target::{Existing, Target, check_gateway},
    transfer::Transfers,
    users::{self, Users},
};
use client::Client;
use futures::future::LocalBoxFuture;
use http::Method;
use model::{ContainerName, Error, ErrorKind, Peer, level};
use provider::api::ApiRequest;
use replication::{Open, Session};
use std::{
    cell::{Cell, RefCell},
    collections::BTreeSet,
    time::Duration,
};
use tokio::{sync::Semaphore, time::sleep};

const PROGRESS_INTERVAL: Duration = Duration::from_millis(200);
const COUNT_INTERVAL: Duration = Duration::from_secs(2);

const HIDDEN: &str = "its listings omit a/b while a exists, so pass such names with --also";

/// Runs an import with an operator's client. Differences are not errors: `notify` receives them with each result.
pub fn run<'a>(
    client: &'a Client,
    config: &'a Config,
    notify: &'a dyn Fn(Event),
) -> LocalBoxFuture<'a, Result<(), Error>> {
    Box::pin(async move {
        config.check_urls()?;
        check_gateway(config).await?;
        if client.cluster().features().await.map_err(at_cluster)?.level < level::REPLICATION {
            return Err(Error::unavailable(format!(
                "an import needs feature level {}: run `cairn cluster upgrade`",
                level::REPLICATION
            )));
        }
        let source = Store::connect(&config.source, &config.login, &config.region)
            .await
            .map_err(at_source)?;
        let target = Target::new(client, &config.account)?;
        let import = Import {
            client,
            config,
            notify,
            source,
            target,
            count_wait: Cell::new(config.count_wait),
            report: RefCell::default(),
        };
        let (buckets, users) = (import.select_buckets().await?, import.read_users().await?);
        let result = import.run(buckets, users).await;
        if config.mode != Mode::Plan {
            // A key that stays behind is harmless, since its secret ends with this process.
            let _ = import.target.log_out().await;
        }
        result
    })
}

struct Import<'a> {
    client: &'a Client,
    config: &'a Config,
    notify: &'a dyn Fn(Event),
    source: Store,
    target: Target<'a>,
    /// What remains of [`Config::count_wait`].
    count_wait: Cell<Duration>,
    /// The report of the bucket in progress.
    report: RefCell<BucketReport>,
}

struct SelectedBucket {
    source: Bucket,
    identity: Peer,
    name: ContainerName,
    existing: Existing,
}

impl Import<'_> {
    fn url(&self) -> &str {
        self.config.source.url.trim_end_matches('/')
    }

    /// With the dialect, a URL that was moved from MinIO to this cluster is another source.
    fn identity(&self, bucket: &str) -> Peer {
        Peer::named(format!("{} {} {bucket}", self.source.dialect as u8, self.url()).as_bytes())
    }

    /// Checks all buckets before the first write.
    async fn select_buckets(&self) -> Result<Vec<SelectedBucket>, Error> {
        let mut names = self.config.buckets.clone();
        if names.is_empty() {
            for name in self.source.buckets().await.map_err(at_source)? {
                names.push((name.clone(), name.parse()?));
            }
        }
        let hidden = &self.config.hidden;
        if !hidden.is_empty() && !names.iter().any(|(old, _)| hidden.contains_key(old)) {
            return Err(Error::invalid(
                "no line of the --also file begins with an imported bucket",
            ));
        }
        let (mut buckets, mut seen) = (Vec::new(), BTreeSet::new());
        for (old, name) in names {
            if !seen.insert(name.clone()) {
                return Err(Error::invalid(format!("two buckets would get the name {name}")));
            }
            if self.source.dialect != Dialect::Swift
                && let Err(error) = s3::route::check_bucket_name(name.as_str())
            {
                let advice = "Choose another with --bucket OLD=NEW.";
                return Err(Error::invalid(format!("{name}: {} {advice}", error.message)));
            }
            let identity = self.identity(&old);
            let existing = self.target.inspect(&name, identity).await?;
            if existing == Existing::Missing && self.source.dialect != Dialect::Swift {
                self.target.check_name_is_free(&name).await?;
            }
            if existing == Existing::Promoted && !self.config.discard {
                let advice = "--discard continues the import, and undoes all changes since then";
                let message = format!("bucket {name} was promoted before --finish; {advice}");
                return Err(error::new(ErrorKind::Conflict, message));
            }
            let source = Bucket { store: self.source.clone(), name: old, has_versions: false };
            buckets.push(SelectedBucket { source, identity, name, existing });
        }
        Ok(buckets)
    }

    async fn read_users(&self) -> Result<Option<Users>, Error> {
        let key = match &self.config.login {
            _ if !self.config.users => return Ok(None),
            SourceLogin::S3(key) if self.source.dialect == Dialect::Minio => key,
            _ => return Err(Error::invalid("--users needs a MinIO as the source")),
        };
        let export = self
            .source
            .fetch(&|| ApiRequest::new(Method::GET, users::EXPORT_PATH), users::MAX_EXPORT_BYTES)
            .await;
        let export = export.map_err(|error| match error.status {
            403 => about("--users needs MinIO's root key, or admin:ExportIAM", at_source(error)),
            _ => about("exporting the users", at_source(error)),
        })?;
        users::translate(&export, (&key.key_id, &key.key)).map(Some)
    }

    async fn run(&self, buckets: Vec<SelectedBucket>, users: Option<Users>) -> Result<(), Error> {
        let gateway = match self.config.mode {
            Mode::Plan => None,
            _ => Some(self.target.log_in(self.config).await?),
        };
        // Bucket policies may name the users.
        if let Some(users) = users {
            (self.notify)(Event::Users(&match gateway {
                None => users.report(),
                Some(_) => users
                    .apply(self.client, &self.config.account, self.url())
                    .await
                    .map_err(at_cluster)?,
            }));
        }
        if self.config.buckets.is_empty() {
            self.report_deleted_buckets(&buckets).await?;
        }
        for mut bucket in buckets {
            self.report.replace(BucketReport {
                bucket: bucket.name.to_string(),
                ..BucketReport::default()
            });
            let subject = format!("bucket {}", bucket.source.name);
            let mut work = Box::pin(self.import_bucket(&mut bucket, gateway.as_ref()));
            let state = loop {
                match tokio::time::timeout(PROGRESS_INTERVAL, &mut work).await {
                    Ok(result) => break result.map_err(|error| about(&subject, error))?,
                    Err(_) => (self.notify)(Event::Progress(&self.report.borrow())),
                }
            };
            let mut report = BucketReport { state, ..self.report.take() };
            report.differences.sort_by(|a, b| a.name.cmp(&b.name));
            if self.source.dialect == Dialect::Swift && !self.config.buckets.is_empty() {
                report.notes.push(
                    "large objects and symlinks also need the containers that they refer to".into(),
                );
            }
            (self.notify)(Event::Bucket(&report));
        }
        Ok(())
    }

    /// Reports the unfinished buckets that the source no longer lists. They may be the only copy, and are kept.
    async fn report_deleted_buckets(&self, listed: &[SelectedBucket]) -> Result<(), Error> {
        for replica in self.target.unfinished().await? {
            let name = &replica.container;
            if replica.source != Some(self.identity(name.as_str()))
                || listed.iter().any(|bucket| bucket.name == *name)
            {
                continue;
            }
            let mut state = BucketState::Different;
            if self.config.mode == Mode::AcceptDifferences {
                self.client
                    .replication(&replica.account, name)
                    .promote()
                    .await
                    .map_err(at_cluster)?;
                state = BucketState::Accepted;
            }
            let mut report =
                BucketReport { bucket: name.to_string(), state, ..BucketReport::default() };
            report.bucket_differs("the source no longer has this bucket; the copy is kept".into());
            (self.notify)(Event::Bucket(&report));
        }
        Ok(())
    }

    async fn import_bucket(
        &self,
        bucket: &mut SelectedBucket,
        gateway: Option<&Store>,
    ) -> Result<BucketState, Error> {
        if bucket.existing == Existing::Finished {
            return Ok(BucketState::Finished);
        }
        let Some(gateway) = gateway else { return self.plan(&mut bucket.source).await };
        let is_equal = || self.report.borrow().difference_count == 0;
        if self.config.mode == Mode::Copy {
            self.repeat_pass(bucket, gateway, Depth::Listing).await?;
            self.note_hidden_objects(&bucket.source).await;
            return Ok(if is_equal() { BucketState::Copied } else { BucketState::Different });
        }
        self.repeat_pass(bucket, gateway, Depth::Attributes).await?;
        // The wait comes before the proof, so that no write during the wait is missed.
        let miscount = self.check_counts(&bucket.source).await;
        let settings = self.repeat_pass(bucket, gateway, Depth::Proof).await?;
        if let Some(reason) = miscount {
            self.report.borrow_mut().bucket_differs(reason);
        }
        self.note_hidden_objects(&bucket.source).await;
        if !is_equal() && self.config.mode == Mode::Finish {
            return Ok(BucketState::Different);
        }
        self.target.promote(&bucket.name, bucket.identity, &settings).await.map_err(at_cluster)?;
        Ok(if is_equal() { BucketState::Equal } else { BucketState::Accepted })
    }

    async fn plan(&self, source: &mut Bucket) -> Result<BucketState, Error> {
        if Settings::read(source, &self.report).await.map_err(at_source)?.lock.is_some() {
            let note = "versions under a compliance lock cannot be deleted here either, not even after a trial import";
            self.report.borrow_mut().notes.push(note.into());
        }
        let mut names = SourceNames::default();
        while let Some(object) = names.next(source).await? {
            self.report.borrow_mut().count(&object.versions);
        }
        self.note_hidden_objects(source).await;
        Ok(BucketState::Planned)
    }

    /// Runs a pass. After a write without a response it starts again in a new session, which shuts that write out.
    async fn repeat_pass(
        &self,
        bucket: &mut SelectedBucket,
        gateway: &Store,
        depth: Depth,
    ) -> Result<Settings, Error> {
        let mut retry = 0;
        loop {
            let before = self.report.borrow().copied_bytes;
            match Box::pin(self.pass(bucket, gateway, depth)).await {
                Err(error) if error.kind == ErrorKind::Indeterminate && retry < RETRIES => {
                    error::pause(retry).await
                }
                other => return other,
            }
            retry = if self.report.borrow().copied_bytes > before { 0 } else { retry + 1 };
        }
    }

    async fn pass(
        &self,
        bucket: &mut SelectedBucket,
        gateway: &Store,
        depth: Depth,
    ) -> Result<Settings, Error> {
        let (report, SelectedBucket { source, identity, name, existing }) = (&self.report, bucket);
        report.borrow_mut().begin(if depth == Depth::Proof {
            Phase::Comparing
        } else {
            Phase::Copying
        });
        let settings = Settings::read(source, report).await.map_err(at_source)?;
        if *existing == Existing::Missing {
            self.target
                .create(name, Some(gateway).filter(|_| self.source.dialect != Dialect::Swift))
                .await?;
        }
        if *existing != Existing::Importing {
            let discard = *existing == Existing::Promoted;
            self.target.accept(name, *identity, discard).await.map_err(at_cluster)?;
            *existing = Existing::Importing;
        }
        self.target.configure(name, &settings, gateway, report).await?;
        let open = Open {
            source: *identity,
            discard: false,
            versioning: settings.versioning,
            lock: settings.lock,
        };
        let session =
            Session::open(gateway.api.clone(), name.as_str(), open).await.map_err(at_replica)?;
        let Config { concurrency, ignore_etags, .. } = *self.config;
        let target = Bucket {
            store: gateway.clone(),
            name: name.to_string(),
            has_versions: source.has_versions,
        };
        let encrypts_all = encrypts_by_default(&target).await.map_err(at_gateway)?;
        let transfers = Transfers {
            source,
            target,
            session,
            report,
            slots: Semaphore::new(concurrency),
            ignore_etags,
            encrypts_all,
        };
        let hidden = self.config.hidden.get(&source.name);
        Pass { transfers, depth, hidden, has_locks: settings.lock.is_some(), concurrency }
            .run()
            .await?;
        Ok(settings)
    }

    /// Waits until MinIO's scanner confirms that the last pass has seen all objects. Returns the difference otherwise.
    async fn check_counts(&self, source: &Bucket) -> Option<String> {
        if self.source.dialect != Dialect::Minio || self.config.count_wait.is_zero() {
            return None;
        }
        self.report.borrow_mut().phase = Phase::Waiting;
        let BucketReport { objects, versions, .. } = *self.report.borrow();
        let finding = loop {
            let finding = match source.scanned_counts().await {
                Err(error) => break format!("MinIO's count of objects cannot be read ({error})"),
                Ok(counts) if counts.is_fresh && counts.objects != objects => {
                    format!("MinIO counts {} objects, but {objects} were found", counts.objects)
                }
                Ok(counts) if counts.is_fresh && counts.versions > versions => {
                    format!("MinIO counts {} versions, but {versions} were found", counts.versions)
                }
                Ok(counts) if counts.is_fresh => return None,
                Ok(_) => "MinIO has not counted its objects since this run began".to_owned(),
            };
            let Some(rest) = self.count_wait.get().checked_sub(COUNT_INTERVAL) else {
                break finding;
            };
            self.count_wait.set(rest);
            sleep(COUNT_INTERVAL).await;
        };
        Some(format!("{finding}: {HIDDEN}; --count-wait sets how long to wait for the count"))
    }

    /// Warns of hidden objects in the runs that do not wait for the count.
    async fn note_hidden_objects(&self, source: &Bucket) {
        let waits = !matches!(self.config.mode, Mode::Plan | Mode::Copy)
            && !self.config.count_wait.is_zero();
        let found = self.report.borrow().objects;
        if self.source.dialect == Dialect::Minio
            && !waits
            && let Ok(counts) = source.scanned_counts().await
            && counts.objects > found
        {
            self.report.borrow_mut().notes.push(format!(
                "MinIO last counted {} objects, but {found} were found: {HIDDEN}",
                counts.objects
            ));
        }
    }
}

fn about(subject: &str, error: Error) -> Error {
    error::new(error.kind, format!("{subject}: {}", error.message))
}
