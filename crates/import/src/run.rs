//! A run of the import: the checks, the users, and the buckets. A bucket that fails does not stop the others.

mod bucket;
mod conclusion;
mod count;
mod finished;
mod rights;
mod room;
mod unchanged;

use crate::{
    config::{Config, Mode},
    destination::{Existing, Target, check_gateway},
    error::{self, at_source},
    report::{BucketReport, Estimate, Event},
    retry::SourceAccess,
    source::{Bucket, Dialect, Store},
};
use client::Client;
use conclusion::{Ending, Outcome};
use futures::future::LocalBoxFuture;
use model::{ContainerName, Error, ErrorKind, Peer};
use rights::UsersOutcome;
use std::{
    cell::{Cell, RefCell},
    collections::BTreeSet,
    rc::Rc,
    time::Duration,
};

const PROGRESS_INTERVAL: Duration = Duration::from_millis(200);

/// Runs an import with an operator's client. Differences are not errors: `notify` receives them with each result.
/// The error of a bucket or of the users is a difference, and the first such error is returned after all buckets.
pub fn run<'a>(
    client: &'a Client,
    config: &'a Config,
    notify: &'a dyn Fn(Event),
) -> LocalBoxFuture<'a, Result<(), Error>> {
    Box::pin(async move {
        let access = Rc::new(SourceAccess::new(config.login.clone(), config.read_login.clone()));
        let report_wait = || {
            if let Some(reason) = access.take_news() {
                notify(Event::Waiting(&reason));
            }
        };
        with_progress(connect_and_run(client, config, notify, access.clone()), report_wait).await
    })
}

async fn connect_and_run(
    client: &Client,
    config: &Config,
    notify: &dyn Fn(Event),
    access: Rc<SourceAccess>,
) -> Result<(), Error> {
    config.check_urls()?;
    check_gateway(config).await?;
    let source = Store::source(config, access).await.map_err(at_source)?;
    let target = Target::new(client, &config.account)?;
    let import = Import {
        client,
        config,
        notify,
        source,
        target,
        count_wait: Cell::new(config.count_wait.unwrap_or(count::DEFAULT_WAIT)),
        has_current_users: Cell::new(false),
        report: RefCell::default(),
    };
    import.check_has_users()?;
    let (buckets, refused) = import.select_buckets().await?;
    let estimate = Box::pin(import.check_room(&buckets)).await?;
    let result = import.run(buckets, refused, estimate).await;
    if config.mode != Mode::Plan {
        // A key that stays behind is harmless, since its secret ends with this process.
        let _ = import.target.log_out().await;
    }
    result
}

/// Calls `tick` several times a second while the work lasts.
async fn with_progress<T>(work: impl Future<Output = T>, tick: impl Fn()) -> T {
    let mut work = Box::pin(work);
    loop {
        match tokio::time::timeout(PROGRESS_INTERVAL, &mut work).await {
            Ok(result) => return result,
            Err(_) => tick(),
        }
    }
}

struct Import<'a> {
    client: &'a Client,
    config: &'a Config,
    notify: &'a dyn Fn(Event),
    source: Store,
    target: Target<'a>,
    /// What remains of [`Config::count_wait`].
    count_wait: Cell<Duration>,
    /// Whether this run has imported the users, or would.
    has_current_users: Cell<bool>,
    /// The report of the bucket in progress.
    report: RefCell<BucketReport>,
}

struct SelectedBucket {
    source: Bucket,
    identity: Peer,
    name: ContainerName,
    existing: Existing,
    /// Names to look up, because the source's listing omits them.
    unlisted: BTreeSet<String>,
    /// The bucket's policy, while one that exempts the import stands in for it.
    policy: Option<bytes::Bytes>,
}

/// A bucket that cannot be imported, with the reason.
type RefusedBucket = (String, Error);

impl Import<'_> {
    fn url(&self) -> &str {
        self.config.source.url.trim_end_matches('/')
    }

    /// With the dialect, a URL that was moved from MinIO to this cluster is another source.
    fn identity(&self, bucket: &str) -> Peer {
        Peer::named(format!("{} {} {bucket}", self.source.dialect as u8, self.url()).as_bytes())
    }

    /// Checks all buckets before the first write. Fails if none can be imported.
    async fn select_buckets(&self) -> Result<(Vec<SelectedBucket>, Vec<RefusedBucket>), Error> {
        let mut names = Vec::new();
        let mut seen = BTreeSet::new();
        for (old, new) in &self.config.buckets {
            if !seen.insert(new) {
                return Err(Error::invalid(format!("two buckets would get the name {new}")));
            }
            self.check_name(new.as_str())?;
            names.push((old.clone(), new.to_string()));
        }
        if names.is_empty() {
            let listed = BTreeSet::from_iter(self.source.buckets().await.map_err(at_source)?);
            names.extend(listed.into_iter().map(|name| (name.clone(), name)));
        }
        let hidden = &self.config.hidden;
        if !hidden.is_empty() && !names.iter().any(|(old, _)| hidden.contains_key(old)) {
            return Err(Error::invalid(
                "no line of the --also file begins with an imported bucket",
            ));
        }
        let mut buckets = Vec::new();
        let mut refused = Vec::new();
        for (old, new) in names {
            match self.select_bucket(old, &new).await {
                Ok(bucket) => buckets.push(bucket),
                Err(error) => refused.push((new, error)),
            }
        }
        match refused.first() {
            Some((_, error)) if buckets.is_empty() => Err(error.clone()),
            _ => Ok((buckets, refused)),
        }
    }

    fn check_name(&self, name: &str) -> Result<ContainerName, Error> {
        if self.source.dialect != Dialect::Swift
            && let Err(error) = s3::route::check_bucket_name(name)
        {
            let advice = "Choose another with --bucket OLD=NEW.";
            return Err(Error::invalid(format!("{name}: {} {advice}", error.message)));
        }
        name.parse()
    }

    async fn select_bucket(&self, old: String, new: &str) -> Result<SelectedBucket, Error> {
        let name = self.check_name(new)?;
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
        let unlisted = self.config.hidden.get(&old).cloned().unwrap_or_default();
        let source = Bucket::new(self.source.clone(), old, false);
        Ok(SelectedBucket { source, identity, name, existing, unlisted, policy: None })
    }

    async fn run(
        &self,
        mut buckets: Vec<SelectedBucket>,
        mut refused: Vec<RefusedBucket>,
        estimate: Option<Estimate>,
    ) -> Result<(), Error> {
        let refused_names = Vec::from_iter(refused.iter().map(|(name, _)| name.clone()));
        let gateway = match self.config.mode {
            Mode::Plan => None,
            _ => Some(self.target.log_in(self.config).await?),
        };
        // Bucket policies may name the users.
        let users = match self.config.users {
            true => self.import_users(&buckets).await,
            false => UsersOutcome::default(),
        };
        refused.extend(self.refuse_unprotected(&mut buckets, &users).await?);
        let mut outcomes = self.deleted_buckets(&buckets, &refused).await?;
        for (name, error) in refused {
            outcomes.push(Outcome::new(BucketReport::new(name), Err(error)));
        }
        let mut result = users.failure.map_or(Ok(()), Err);
        for mut bucket in buckets {
            self.report.replace(BucketReport::new(&bucket.name));
            let progress = || (self.notify)(Event::Progress(&self.report.borrow()));
            let ending =
                with_progress(self.import_bucket(&mut bucket, gateway.as_ref()), progress).await;
            let mut report = self.report.take();
            if self.source.dialect == Dialect::Swift && !self.config.buckets.is_empty() {
                report.notes.push(
                    "large objects and symlinks also need the containers that they refer to".into(),
                );
            }
            outcomes.push(Outcome::new(report, ending));
            // Only a finish needs all results to decide on one.
            if !self.config.mode.finishes() {
                result =
                    result.and(self.conclude(std::mem::take(&mut outcomes), users.differs).await);
            }
        }
        if let Some(estimate) = estimate.filter(|_| self.config.mode.finishes()) {
            Box::pin(self.check_drives_are_unchanged(estimate, refused_names)).await?;
        }
        result.and(self.conclude(outcomes, users.differs).await)
    }

    /// The unfinished buckets that the source no longer lists. They may be the only copy, and are kept.
    async fn deleted_buckets(
        &self,
        listed: &[SelectedBucket],
        refused: &[RefusedBucket],
    ) -> Result<Vec<Outcome>, Error> {
        let mut outcomes = Vec::new();
        if !self.config.buckets.is_empty() {
            return Ok(outcomes);
        }
        for replica in self.target.unfinished().await? {
            let name = replica.container;
            let is_listed = listed.iter().any(|bucket| bucket.name == name)
                || refused.iter().any(|(other, _)| other == name.as_str());
            if replica.source == Some(self.identity(name.as_str())) && !is_listed {
                let mut report = BucketReport::new(&name);
                report.bucket_differs(
                    "the source no longer has this bucket; the copy is kept".into(),
                );
                outcomes.push(Outcome::new(report, Ok(Ending::Orphaned(name))));
            }
        }
        Ok(outcomes)
    }
}
