//! How a writer creates, configures and deletes its buckets. Like a gateway, it claims their names.

use super::{ACCOUNTS, Bucket, BucketKind, Writer};
use crate::disasters::record::{BucketPath, Resource};
use client::{AccountName, ContainerLock, Error, Versioning, Which, types::DocumentKind};
use s3::settings::S3BucketConfig;

impl Writer {
    pub(super) async fn add_bucket(&mut self) -> Result<(), Error> {
        let path = self.new_bucket_path()?;
        self.create_bucket(path).await
    }

    pub(super) fn new_bucket_path(&mut self) -> Result<BucketPath, Error> {
        let account = self.pick_account()?;
        let name = format!("bucket-{:06x}", self.rng.below(1 << 24)).parse()?;
        Ok(BucketPath { account, name })
    }

    /// A shared account, or sometimes a new one.
    fn pick_account(&mut self) -> Result<AccountName, Error> {
        let name = match ACCOUNTS.get(self.rng.below(3) as usize) {
            Some(name) => (*name).to_owned(),
            None => format!("tenant-{:06x}", self.rng.below(1 << 24)),
        };
        Ok(name.parse()?)
    }

    async fn create_bucket(&mut self, path: BucketPath) -> Result<(), Error> {
        let kind = match self.rng.below(5) {
            0 => BucketKind::Locked,
            1 | 2 => BucketKind::Versioned,
            _ => BucketKind::Unversioned,
        };
        self.create_bucket_of(path, kind).await
    }

    pub(super) async fn create_bucket_of(
        &mut self,
        path: BucketPath,
        kind: BucketKind,
    ) -> Result<(), Error> {
        let policy = if self.rng.one_in(3) { "COPIES3" } else { "EC22" };
        self.client.buckets().claim(&path.account, &path.name, None).await?;
        let create = self.client.create_container(&path.account, &path.name);
        let create = create.policy(policy.parse()?);
        let create = match kind {
            BucketKind::Unversioned => create.versioning(Versioning::OFF),
            BucketKind::Versioned => create.versioning(Versioning::Unlimited),
            BucketKind::Locked => create.lock(ContainerLock { default: None }),
        };
        self.recorder.create(Resource::Bucket(path.clone()), create.into_future()).await?;
        self.buckets.push(Bucket { path, kind });
        Ok(())
    }

    /// Gives a bucket a policy, or removes the one that it has.
    pub(super) async fn set_bucket_policy(&mut self, path: BucketPath) -> Result<(), Error> {
        let container = self.client.show_container(&path.account, &path.name).await?;
        let put = |document| self.client.put_document(&container, DocumentKind::Policy, document);
        let policy = format!(
            r#"{{"Statement":{{"Principal":"*","Effect":"Deny","Action":"s3:GetObject",
            "Resource":"arn:aws:s3:::{}/*"}}}}"#,
            path.name
        );
        let stored = S3BucketConfig::parse(DocumentKind::Policy, policy.as_bytes(), &path.account)
            .and_then(|policy| policy.to_stored_form(&path.account))
            .unwrap_or_else(|error| unreachable!("the writer's policy is invalid: {error:?}"));
        let resource = Resource::BucketPolicy(path);
        if container.documents.contains_key(&DocumentKind::Policy) {
            self.recorder.delete(&[resource], put(None)).await
        } else {
            self.recorder.create(resource, put(stored)).await
        }
    }

    /// Empties and deletes a bucket. Then creates one of the same name, often in another account, or of a new name.
    pub(super) async fn replace_bucket(&mut self, path: &BucketPath) -> Result<(), Error> {
        if self.kind_of(path) == Some(BucketKind::Locked) {
            return Ok(());
        }
        self.delete_bucket(path).await?;
        self.recorder.observer.count("buckets deleted");
        if !ACCOUNTS.contains(&path.account.as_str()) {
            // This is refused until the account's list has followed the deletion.
            if self.client.delete_account(&path.account).await.is_ok() {
                self.recorder.observer.count("accounts deleted");
            }
        }
        match self.rng.below(4) {
            0 => self.add_bucket().await,
            1 => self.create_bucket(path.clone()).await,
            _ => {
                let account = self.pick_account()?;
                self.create_bucket(BucketPath { account, name: path.name.clone() }).await
            }
        }
    }

    async fn delete_bucket(&mut self, path: &BucketPath) -> Result<(), Error> {
        let live = self.recorder.record().live(|write| write.path.bucket == *path);
        let writes = live.iter().map(|number| self.write(*number));
        let versions = writes.filter_map(|it| Some((it.path.name, Which::Number(it.version?))));
        let remove = self.client.remove_objects(&path.account, &path.name, versions);
        self.recorder.remove(&live, remove.into_future()).await?;
        let resources = [Resource::Bucket(path.clone()), Resource::BucketPolicy(path.clone())];
        let delete = self.client.delete_container(&path.account, &path.name);
        self.recorder.delete(&resources, delete).await?;
        self.buckets.retain(|bucket| bucket.path != *path);
        let names = self.client.buckets();
        match names.show(&path.name).await? {
            Some(claim) => names.release(&path.name, &claim).await,
            None => Ok(()),
        }
    }
}
