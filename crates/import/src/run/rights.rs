//! The users of a run, and the rights of its buckets.

use super::{Import, SelectedBucket};
use crate::{
    config::SourceLogin,
    error::{at_cluster, at_source},
    report::user_difference_id,
    rights::{
        bucket::{BucketRights, Findings},
        names::BucketNames,
    },
    settings::Settings,
    source::{Bucket, Dialect},
    target::Existing,
    users::{self, Destination, Users},
};
use http::Method;
use model::{ContainerName, Error};
use provider::api::ApiRequest;
use std::collections::BTreeMap;

impl Import<'_> {
    pub(super) async fn read_users(
        &self,
        buckets: &[SelectedBucket],
    ) -> Result<Option<Users>, Error> {
        let key = match &self.config.login {
            _ if !self.config.users => return self.check_new_names(buckets).await.map(|()| None),
            SourceLogin::S3(key) if self.source.dialect == Dialect::Minio => key,
            _ => return Err(Error::invalid("--users needs a MinIO as the source")),
        };
        let request = || ApiRequest::new(Method::GET, users::EXPORT_PATH);
        let export = self.source.fetch(&request, users::MAX_EXPORT_BYTES).await;
        let export = export.map_err(users::export_error)?;
        let destination = Destination {
            buckets: self.bucket_names(buckets).await?,
            level: self.client.cluster().features().await.map_err(at_cluster)?.level,
        };
        let own_key = key.token.is_none().then_some((key.key_id.as_str(), key.key.as_str()));
        let mut users = users::translate(&export, own_key, &destination)?;
        users.accept_gains(&|text| self.config.accepted.contains(&user_difference_id(text)));
        Ok(Some(users))
    }

    /// Rejects a new bucket that the policies of an earlier run know by another name, and whose Denies it would escape.
    async fn check_new_names(&self, buckets: &[SelectedBucket]) -> Result<(), Error> {
        let is_new =
            |it: &&SelectedBucket| matches!(it.existing, Existing::Missing | Existing::Empty);
        let new = Vec::from_iter(buckets.iter().filter(is_new));
        if self.source.dialect != Dialect::Minio
            || new.is_empty()
            || self.users_created().await?.is_none()
        {
            return Ok(());
        }
        let known = self.bucket_names(&[]).await?;
        for SelectedBucket { source, name, .. } in new {
            let known_name = known.new_name(&source.name);
            if known_name != name.as_str() {
                return Err(Error::invalid(format!(
                    "the policies of the imported users know bucket {name} as {known_name}: add --users"
                )));
            }
        }
        Ok(())
    }

    /// Without `--users`, a finish would leave imported keys the rights that MinIO has taken from them since.
    pub(super) async fn check_users_are_current(&self) -> Result<(), Error> {
        if self.config.users {
            return Ok(());
        }
        let has_users =
            self.source.dialect == Dialect::Minio && self.users_created().await?.is_some();
        let mut report = self.report.borrow_mut();
        if has_users {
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
        let mut all = match self.source.buckets().await {
            Err(error) if error.status == 403 => Vec::new(),
            listed => listed.map_err(at_source)?,
        };
        all.extend(names.imported.keys().cloned());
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

    pub(super) fn add_findings(&self, findings: &Findings) {
        let mut report = self.report.borrow_mut();
        report.public |= findings.is_public;
        report.notes.extend_from_slice(&findings.notes);
        for reason in &findings.differences {
            report.bucket_differs(reason.clone());
        }
    }
}
