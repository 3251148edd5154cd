//! `cairn bucket set --public` and `--public-acls`, `cairn bucket unset --public`, and their lines in `cairn bucket show`.

use crate::{command::common::session::is_operator, output::Output};
use anyhow::{Result, ensure};
use client::Client;
use model::{AccountName, Container, ContainerName, DocumentKind};
use s3::{
    access::Policy,
    settings::{
        BucketSettings, S3BucketConfig,
        mirror::{is_public_in_swift, statements},
    },
};
use serde::Serialize;
use serde_json::{Value, json};

/// How far a bucket is open to strangers, for `--json`.
#[derive(Serialize)]
pub struct Publicity {
    /// The APIs through which the bucket's own settings admit strangers.
    through: Vec<&'static str>,
    /// What S3 does with a public ACL: `block`, `ignore` or `allow`.
    acls: &'static str,
}

impl Publicity {
    /// Returns `None` if the caller cannot read the bucket's settings.
    pub async fn fetch(client: &Client, bucket: &Container) -> Option<Self> {
        use DocumentKind::{Acl, Ownership, Policy, PublicAccess, Website};
        if !is_operator(client) {
            return None;
        }
        let mut settings = BucketSettings::default();
        let kinds = [Acl, Ownership, Policy, PublicAccess, Website];
        for kind in kinds.into_iter().filter(|kind| bucket.documents.contains_key(kind)) {
            let stored = client.document(&bucket.account, &bucket.name, kind).await.ok()?;
            settings.load(kind, stored.as_ref().map(|(_, bytes)| &bytes[..]));
        }
        let block = settings.s3_block();
        let acls = if block.block_acls || !settings.uses_acls() {
            "block"
        } else if block.ignore_acls {
            "ignore"
        } else {
            "allow"
        };
        Some(Self { through: gateway::public_apis(bucket, &settings), acls })
    }

    /// The lines in `cairn bucket show`.
    pub fn text(&self) -> String {
        let public = match self.through.as_slice() {
            [] => "no".to_owned(),
            apis => format!("yes, through {}", apis.join(" and ")),
        };
        format!("public      {public}\npublic ACLs {}\n", self.acls)
    }
}

/// A bucket, and its settings that concern public access.
pub struct BucketAccess<'a> {
    client: &'a Client,
    container: Container,
    settings: BucketSettings,
}

impl<'a> BucketAccess<'a> {
    pub async fn read(
        client: &'a Client,
        account: &AccountName,
        name: &ContainerName,
    ) -> Result<Self> {
        let container = client.show_container(account, name).await?;
        let mut settings = BucketSettings::default();
        use DocumentKind::{Acl, Ownership, Policy, PublicAccess};
        for kind in [Acl, Ownership, Policy, PublicAccess] {
            let stored = client.document(account, name, kind).await?;
            let is_readable = settings.load(kind, stored.as_ref().map(|(_, bytes)| &bytes[..]));
            ensure!(
                is_readable,
                "the {kind} of bucket {name} cannot be read: set it again through S3"
            );
        }
        Ok(Self { client, container, settings })
    }

    /// Blocks or allows public ACLs, and keeps the other flags of the public access block.
    pub async fn block_acls(&self, is_blocked: bool) -> Result<()> {
        ensure!(
            is_blocked || self.settings.uses_acls(),
            "bucket {} has ACLs disabled: first enable them with aws s3api \
             delete-bucket-ownership-controls",
            self.container.name
        );
        let block = self.settings.public_access_block().with_acls_blocked(is_blocked);
        self.store(DocumentKind::PublicAccess, block.map(S3BucketConfig::PublicAccess)).await
    }

    /// Adds a statement for anonymous downloads to the policy.
    pub async fn publish(&self) -> Result<()> {
        let Container { account, name, .. } = &self.container;
        // In any other name, characters like `*` would act as wildcards.
        s3::route::check_bucket_name(name.as_str())?;
        let claim = self.client.buckets().show(name).await?;
        ensure!(
            claim.is_some_and(|claim| claim.account == *account),
            "the name {name} does not lead to this bucket in S3: use a bucket with another name"
        );
        let block = self.settings.public_access_block();
        ensure!(
            !block.block_policy && !block.restrict_buckets,
            "bucket {name} blocks public policies: first lift that with aws s3api \
             delete-public-access-block"
        );
        let download = json!({
            "Effect": "Allow", "Principal": "*", "Action": "s3:GetObject",
            "Resource": format!("arn:aws:s3:::{name}/*"),
        });
        let mut all = self.statements();
        if !all.contains(&download) {
            all.push(download);
        }
        self.store_policy(&all).await
    }

    /// Removes the public statements of the policy.
    pub async fn unpublish(&self, output: Output) -> Result<()> {
        let mut all = self.statements();
        all.retain(|statement| !statements::is_public(statement));
        self.store_policy(&all).await?;
        let name = &self.container.name;
        if !self.settings.s3_block().ignore_acls {
            output.warning(&format!(
                "public ACLs still count in bucket {name}: block them with `cairn bucket set BUCKET \
                 --public-acls block`"
            ));
        } else if self.settings.has_default_block && is_public_in_swift(&self.container.properties)
        {
            output.warning(&format!("bucket {name} is still public through Swift"));
        }
        Ok(())
    }

    fn statements(&self) -> Vec<Value> {
        statements::parse(self.settings.policy.as_ref().map(Policy::text))
    }

    async fn store_policy(&self, all: &[Value]) -> Result<()> {
        let policy =
            statements::join(all).map(|text| Policy::parse_for_bucket(&text)).transpose()?;
        self.store(DocumentKind::Policy, policy.map(S3BucketConfig::Policy)).await
    }

    async fn store(&self, kind: DocumentKind, config: Option<S3BucketConfig>) -> Result<()> {
        let stored = match config {
            Some(config) => config.to_stored_form(&self.container.account)?,
            None => None,
        };
        Ok(self.client.put_document(&self.container, kind, stored).await?)
    }
}
