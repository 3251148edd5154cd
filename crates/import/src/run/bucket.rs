//! The passes over one bucket.

use super::{Import, SelectedBucket, conclusion::Ending};
use crate::{
    config::{Config, Mode},
    destination::{Existing, FinishRecord},
    error::{at_cluster, at_gateway, at_replica},
    names::SourceNames,
    pass::{Depth, Pass},
    report::{BucketState, Phase},
    retry::{Backoff, Cause},
    rights::exemption,
    settings::{Settings, encrypts_by_default},
    source::{Bucket, Dialect, Store},
    transfer::Transfers,
    witness::{ListingSummary, SecondListing},
};
use futures::future::OptionFuture;
use model::{Error, ErrorKind};
use replication::{Open, Session};
use std::cell::RefCell;
use tokio::sync::Semaphore;

/// The results of a pass.
pub(super) struct Passed {
    settings: Settings,
    summary: ListingSummary,
    session: Session,
}

impl Import<'_> {
    /// A plan has no gateway.
    pub(super) async fn import_bucket(
        &self,
        bucket: &mut SelectedBucket,
        gateway: Option<&Store>,
    ) -> Result<Ending, Error> {
        let ending = Box::pin(self.run_passes(bucket, gateway)).await;
        let Some((policy, gateway)) = bucket.policy.take().zip(gateway) else { return ending };
        let restored =
            exemption::put_policy(gateway, &bucket.name, policy).await.map_err(at_gateway);
        ending.and_then(|ending| restored.map(|()| ending))
    }

    async fn run_passes(
        &self,
        bucket: &mut SelectedBucket,
        gateway: Option<&Store>,
    ) -> Result<Ending, Error> {
        if bucket.existing == Existing::Finished {
            if !self.config.reopen {
                Box::pin(self.look_again(bucket, gateway)).await?;
                return Ok(Ending::Finished(bucket.name.clone()));
            }
            // A source that cannot be read must not leave the bucket read-only.
            self.read_settings(&mut bucket.source, &bucket.name).await?;
            self.target.reopen(&bucket.name, bucket.identity, self.config.discard).await?;
            bucket.existing = Existing::Importing;
        }
        let Some(gateway) = gateway else { return Box::pin(self.plan(bucket)).await };
        if self.config.mode != Mode::Copy {
            return Box::pin(self.prove(bucket, gateway)).await;
        }
        self.repeat_pass(bucket, gateway, Depth::Listing).await?;
        let count = Box::pin(self.check_count(bucket, Some(gateway))).await?;
        let mut report = self.report.borrow_mut();
        count.add_to(&mut report);
        let is_copied = report.difference_count == 0;
        Ok(Ending::Stays(if is_copied { BucketState::Copied } else { BucketState::Different }))
    }

    async fn prove(&self, bucket: &mut SelectedBucket, gateway: &Store) -> Result<Ending, Error> {
        self.repeat_pass(bucket, gateway, Depth::Attributes).await?;
        // The wait comes before the proof, so that no write during the wait is missed.
        let count = Box::pin(self.check_count(bucket, Some(gateway))).await?;
        let source = bucket.source.clone();
        // A walk over the drives has no pages that could skip a name.
        let second = source.store.drives.is_none().then(|| SecondListing::read(&source));
        let (proof, second) = futures::join!(
            self.repeat_pass(bucket, gateway, Depth::Proof),
            OptionFuture::from(second)
        );
        let mut proof = proof?;
        let mut newest = 0;
        match second {
            None => {}
            Some(Ok(second)) => {
                newest = second.newest();
                proof = Box::pin(self.complete(bucket, gateway, proof, &second)).await?;
            }
            Some(Err(error)) => {
                self.report
                    .borrow_mut()
                    .bucket_differs(format!("a second listing failed: {error}"));
            }
        }
        Box::pin(self.check_users_are_current()).await?;
        let Passed { settings, summary, .. } = proof;
        self.report
            .borrow_mut()
            .compared
            .insert(0, "names, versions, metadata, tags, locks and settings");
        let record = FinishRecord {
            listing: summary.all.to_string(),
            newest: newest.max(summary.newest),
            // A bucket policy may deny the listing, which only --reopen needs.
            copy: self.target.checksum(&bucket.name).await.unwrap_or_default(),
            unlisted: summary.unlisted,
            settings: settings.checksum.to_string(),
        };
        let mut report = self.report.borrow_mut();
        if self.config.read_data {
            report.compared.push("all data, read on both sides");
        } else {
            report.compared.push("the data with its ETag on arrival");
            report.not_compared.push("the data as it is stored now (--read-data)");
        }
        count.add_to(&mut report);
        report.not_compared.push("object ACLs, storage classes and unfinished uploads");
        let name = bucket.name.clone();
        Ok(Ending::Compared { name, source: bucket.identity, settings: Box::new(settings), record })
    }

    /// Checks a proof against the second listing. If that has more objects, copies them and repeats the proof once.
    async fn complete(
        &self,
        bucket: &mut SelectedBucket,
        gateway: &Store,
        mut proof: Passed,
        second: &SecondListing,
    ) -> Result<Passed, Error> {
        let source = bucket.source.clone();
        let mut missing =
            second.missing(&proof.summary, &source, &proof.session, &self.report).await?;
        if !missing.is_empty() {
            let listed = proof.summary.all;
            bucket.unlisted.append(&mut missing);
            self.repeat_pass(bucket, gateway, Depth::Listing).await?;
            proof = self.repeat_pass(bucket, gateway, Depth::Proof).await?;
            if proof.summary.all != listed {
                let reason =
                    "the listing changed during the comparison: stop all writers, and repeat";
                self.report.borrow_mut().bucket_differs(reason.into());
            }
            missing = second.missing(&proof.summary, &source, &proof.session, &self.report).await?;
        }
        second.check(&proof.summary, &source, &self.report).await?;
        let mut report = self.report.borrow_mut();
        for name in missing {
            let reason =
                "a second listing has another version of this object: stop all writers, and repeat";
            report.object_differs(&name, None, reason.into());
        }
        report.compared.push("a second listing of the current objects");
        Ok(proof)
    }

    async fn plan(&self, bucket: &mut SelectedBucket) -> Result<Ending, Error> {
        let (settings, rights) = self.read_settings(&mut bucket.source, &bucket.name).await?;
        if bucket.existing != Existing::Missing {
            Box::pin(self.check_kept_access(&bucket.name, &settings, rights.may_be_public)).await?;
        }
        if settings.lock.is_some() {
            let note = "versions under a compliance lock cannot be deleted here either, not even after a trial import";
            self.report.borrow_mut().notes.push(note.into());
        }
        self.target.check_documents(&bucket.name, &settings, &self.report).await?;
        let source = &bucket.source;
        let count_versions = async || -> Result<(), Error> {
            self.report.borrow_mut().reset_totals();
            let mut names = SourceNames::new(source, None);
            while let Some(object) = names.next().await? {
                self.report.borrow_mut().count(&object.versions);
            }
            Ok(())
        };
        source.in_any_order(count_versions).await?;
        let count = Box::pin(self.check_count(bucket, None)).await?;
        count.add_to(&mut self.report.borrow_mut());
        Ok(Ending::Stays(BucketState::Planned))
    }

    /// Runs a pass. After a write without a response it starts again in a new session, which shuts that write out. It
    /// also starts again when the listing turns out to need sorting.
    pub(super) async fn repeat_pass(
        &self,
        bucket: &mut SelectedBucket,
        gateway: &Store,
        depth: Depth,
    ) -> Result<Passed, Error> {
        let mut backoff = Backoff::default();
        loop {
            let before = self.report.borrow().copied_bytes;
            let was_unordered = bucket.source.is_unordered.get();
            match Box::pin(self.pass(bucket, gateway, depth)).await {
                Err(_) if bucket.source.is_unordered.get() != was_unordered => {}
                Err(error)
                    if error.kind == ErrorKind::Indeterminate && backoff.allows(Cause::Failure) =>
                {
                    backoff.pause(Cause::Failure).await
                }
                other => return other,
            }
            if self.report.borrow().copied_bytes > before {
                backoff = Backoff::default();
            }
        }
    }

    async fn pass(
        &self,
        bucket: &mut SelectedBucket,
        gateway: &Store,
        depth: Depth,
    ) -> Result<Passed, Error> {
        let (report, SelectedBucket { source, identity, name, existing, unlisted, policy }) =
            (&self.report, bucket);
        report.borrow_mut().begin(if depth == Depth::Proof {
            Phase::Comparing
        } else {
            Phase::Copying
        });
        let (settings, rights) = self.read_settings(source, name).await?;
        if *existing == Existing::Missing {
            self.target
                .create(name, (self.source.dialect != Dialect::Swift).then_some(gateway))
                .await?;
        }
        // A bucket that is refused stays writable.
        Box::pin(self.check_kept_access(name, &settings, rights.may_be_public)).await?;
        if *existing != Existing::Importing {
            let discard = *existing == Existing::Promoted;
            self.target.accept(name, *identity, discard).await.map_err(at_cluster)?;
            *existing = Existing::Importing;
        }
        if let Some(policy) = policy.take() {
            exemption::put_policy(gateway, name, policy).await.map_err(at_gateway)?;
        }
        self.target.configure(name, &settings, gateway, report).await?;
        if self.source.dialect != Dialect::Swift {
            self.target.remove_initial_block(name).await.map_err(at_cluster)?;
        }
        self.add_findings(&Box::pin(rights.secure(gateway)).await?);
        // At MinIO, a Deny binds only those whom no policy lets in.
        if self.source.dialect == Dialect::S3 {
            *policy =
                exemption::exempt(gateway, &self.config.account, name).await.map_err(at_gateway)?;
        }
        let open = Open {
            source: *identity,
            discard: false,
            versioning: settings.versioning,
            lock: settings.lock,
        };
        let session =
            Session::open(gateway.api.clone(), name.as_str(), open).await.map_err(at_replica)?;
        let Config { concurrency, ignore_etags, read_data, .. } = *self.config;
        let target = Bucket::new(gateway.clone(), name.to_string(), source.has_versions);
        let encrypts_all = encrypts_by_default(&target).await.map_err(at_gateway)?;
        let transfers = Transfers {
            source,
            target,
            session,
            report,
            slots: Semaphore::new(concurrency),
            ignore_etags,
            encrypts_all,
            exposure: rights.exposure.as_ref(),
        };
        let pass = Pass {
            transfers,
            depth,
            hidden: unlisted,
            lost: self.target.lost(name).await?,
            has_locks: settings.lock.is_some(),
            read_data,
            concurrency,
            summary: RefCell::default(),
        };
        pass.run().await?;
        Ok(Passed { settings, summary: pass.summary.take(), session: pass.transfers.session })
    }
}
