//! The users of a run, and the rights of its buckets.

use super::{Import, RefusedBucket, SelectedBucket};
use crate::{
    config::{Mode, SourceLogin},
    destination::Existing,
    error::{self, at_cluster, at_source},
    report::{Event, user_difference_id},
    rights::{
        bucket::{BucketRights, Findings},
        names::BucketNames,
    },
    settings::Settings,
    source::{Bucket, Dialect, drives},
    users::{self, UsersReport},
};
use http::Method;
use model::{ContainerName, Error, ErrorKind};
use provider::api::ApiRequest;
use std::collections::BTreeMap;

const UNCHANGED: &str = "a repeated --finish neither changes nor checks the users in Cairn; a run without it overwrites them";

/// The result of the users.
#[derive(Default)]
pub(super) struct UsersOutcome {
    /// Whether a difference was not accepted.
    pub(super) differs: bool,
    /// The error behind such a difference.
    pub(super) failure: Option<Error>,
}

impl Import<'_> {
    pub(super) fn check_has_users(&self) -> Result<(), Error> {
        if self.config.users && self.source.dialect != Dialect::Minio {
            return Err(Error::invalid("--users needs a MinIO as the source"));
        }
        Ok(())
    }

    /// The files of MinIO's export of its users.
    async fn export_users(&self) -> Result<users::Files, Error> {
        if let Some(found) = self.source.drives.clone() {
            let export = drives::blocking(move || found.export_users()).await;
            return export.flatten().map_err(drives::at_drives);
        }
        let request = || ApiRequest::new(Method::GET, users::EXPORT_PATH);
        let export = self.source.fetch(&request, users::MAX_EXPORT_BYTES).await;
        users::unpack(&export.map_err(users::export_error)?, users::MAX_EXPORT_BYTES)
    }

    /// Imports or plans the users, and reports them. A failure is their difference, and stops no bucket.
    pub(super) async fn import_users(&self, buckets: &[SelectedBucket]) -> UsersOutcome {
        let (report, failure) = match Box::pin(self.store_users(buckets)).await {
            Ok(report) => (report, None),
            Err(error) => {
                let differences = vec![format!("importing the users failed: {}", error.message)];
                (UsersReport { differences, ..UsersReport::default() }, Some(error))
            }
        };
        self.has_current_users.set(failure.is_none());
        (self.notify)(Event::Users(&report));
        let differs = !report.differences.iter().all(|text| self.is_accepted(text));
        UsersOutcome { differs, failure: if differs { failure } else { None } }
    }

    fn is_accepted(&self, difference: &str) -> bool {
        self.config.accepted.contains(&user_difference_id(difference))
    }

    async fn store_users(&self, buckets: &[SelectedBucket]) -> Result<UsersReport, Error> {
        let export = self.export_users().await?;
        let names = self.bucket_names(buckets).await?;
        let own_key = match &self.config.login {
            SourceLogin::S3(key) => key.token.is_none().then_some(key),
            SourceLogin::Drives { root, .. } => root.as_ref(),
            SourceLogin::Swift(_) => None,
        };
        let own_key = own_key.map(|key| (key.key_id.as_str(), key.key.as_str()));
        let mut users = users::translate_files(&export, own_key, &names)?;
        users.accept_gains(&|text| self.is_accepted(text));
        if names.is_in_use && self.users_created().await?.is_some() {
            let enables_key = users.keep_revocations(self.client).await.map_err(at_cluster)?;
            let is_repeated_finish = self.config.mode.finishes()
                && !self.config.reopen
                && buckets.iter().all(|bucket| bucket.existing == Existing::Finished);
            if is_repeated_finish && !enables_key {
                users.note(UNCHANGED.into());
                return Ok(users.report());
            }
        }
        if self.config.mode == Mode::Plan {
            return Ok(users.report());
        }
        users.apply(self.client, &self.config.account, self.url()).await.map_err(at_cluster)
    }

    /// Refuses each new bucket that could escape a Deny of the users from an earlier run: their policies know it by
    /// another name, or could not be brought up to date.
    pub(super) async fn refuse_unprotected(
        &self,
        buckets: &mut Vec<SelectedBucket>,
        users: &UsersOutcome,
    ) -> Result<Vec<RefusedBucket>, Error> {
        let is_new =
            |it: &SelectedBucket| matches!(it.existing, Existing::Missing | Existing::Empty);
        let mut refused = Vec::new();
        if self.has_current_users.get()
            || self.source.dialect != Dialect::Minio
            || !buckets.iter().any(is_new)
            || self.users_created().await?.is_none()
        {
            return Ok(refused);
        }
        let known = self.bucket_names(&[]).await?;
        buckets.retain(|bucket| {
            let name = &bucket.name;
            let known_name = known.new_name(&bucket.source.name);
            let message = if !is_new(bucket) {
                return true;
            } else if users.failure.is_some() {
                "the users of an earlier run may have too many rights in this new bucket: repeat when \
                 the users can be imported"
                    .to_owned()
            } else if known_name != name.as_str() {
                format!("the policies of the imported users know bucket {name} as {known_name}: add --users")
            } else {
                return true;
            };
            refused.push((name.to_string(), Error::invalid(message)));
            false
        });
        Ok(refused)
    }

    /// Without `--users`, a finish would leave imported keys the rights that MinIO has taken from them since.
    pub(super) async fn check_users_are_current(&self) -> Result<(), Error> {
        if self.has_current_users.get() {
            return Ok(());
        }
        let are_forgotten = !self.config.users
            && self.source.dialect == Dialect::Minio
            && self.users_created().await?.is_some();
        let mut report = self.report.borrow_mut();
        if are_forgotten {
            let reason = "the users that an earlier run imported may have changed: add --users";
            report.bucket_differs(reason.into());
        }
        report.not_compared.push("users and their keys");
        Ok(())
    }

    async fn users_created(&self) -> Result<Option<u64>, Error> {
        users::first_created(self.client, &self.config.account, self.url())
            .await
            .map_err(at_cluster)
    }

    async fn bucket_names(&self, buckets: &[SelectedBucket]) -> Result<BucketNames, Error> {
        let selected = buckets.iter().map(|it| (it.source.name.clone(), it.name.clone()));
        let mut names = BucketNames::of(&Vec::from_iter(selected));
        names.is_in_use = !self.config.reopen
            && buckets.iter().any(|bucket| bucket.existing == Existing::Finished);
        let mut all = match self.source.buckets().await {
            Err(error) if error.status == 403 => Vec::new(),
            listed => listed.map_err(at_source)?,
        };
        all.extend(names.imported.keys().cloned());
        // The directory of a bucket that has moved may be gone.
        all.extend(self.source.drives.iter().flat_map(|drives| drives.undeleted_buckets()));
        let identities = all.iter().map(|name| (name.clone(), self.identity(name)));
        let identities = BTreeMap::from_iter(identities);
        let account = &self.config.account;
        let created = self.users_created().await?;
        names.complete(self.client, account, &identities, created).await.map_err(at_cluster)?;
        Ok(names)
    }

    /// Reads a bucket's settings, with the policy that it is to have in Cairn.
    pub(super) async fn read_settings<'a>(
        &'a self,
        source: &mut Bucket,
        name: &'a ContainerName,
    ) -> Result<(Settings, BucketRights<'a>), Error> {
        let mut settings = Settings::read(source, &self.report).await.map_err(at_source)?;
        let Settings { documents, properties, .. } = &mut settings;
        let rights = BucketRights::translate(self.config, source, name, documents, properties);
        let rights = Box::pin(rights).await?;
        self.add_findings(&rights.findings);
        Ok((settings, rights))
    }

    /// Names the settings in Cairn that make a bucket more open than its source, and fails unless they may.
    pub(super) async fn check_kept_access(
        &self,
        name: &ContainerName,
        settings: &Settings,
        may_be_public: bool,
    ) -> Result<(), Error> {
        let kept = self.target.kept_access(name, settings, self.source.dialect).await?;
        let mut report = self.report.borrow_mut();
        report.public |= kept.iter().any(|access| access.is_public);
        if !kept.is_empty() && !may_be_public {
            let settings = Vec::from_iter(kept.iter().map(|access| access.setting)).join(" and ");
            let message = format!(
                "it is more open in Cairn than at the source: remove its {settings}, or add --allow-public {name}"
            );
            return Err(error::new(ErrorKind::Conflict, message));
        }
        for access in kept {
            let scope = if access.is_public { "public" } else { "open to other accounts" };
            report.notes.push(format!("{scope}: it keeps its {} in Cairn", access.setting));
        }
        Ok(())
    }

    pub(super) fn add_findings(&self, findings: &Findings) {
        let mut report = self.report.borrow_mut();
        report.public |= findings.is_public;
        report.notes.extend_from_slice(&findings.notes);
        for reason in &findings.differences {
            report.bucket_differs(reason.clone());
        }
    }
}
