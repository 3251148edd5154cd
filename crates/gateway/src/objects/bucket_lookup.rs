//! Claims of bucket names and documents of containers: look-ups that the check of rights needs.

use crate::objects::{
    error::Error,
    gateway::Gateway,
    remembered::{Parsed, Seen},
};
use client::{AccountName, Container, ContainerName, DocumentKind};
use futures::future::try_join_all;
use s3::settings::Settings;
use std::sync::{Arc, LazyLock};
use tokio::time::Instant;

static NO_DOCUMENTS: LazyLock<Arc<Settings>> = LazyLock::new(Arc::default);

impl Gateway {
    /// The container of the account that has claimed a name, as it was seconds ago.
    pub(crate) async fn claimed(
        &self,
        name: &ContainerName,
    ) -> Result<Option<Arc<Container>>, Error> {
        if let Some(account) = self.memory.claims.get(name).and_then(Seen::fresh).flatten()
            && let Some(container) = self.container(&account, name).await?
        {
            return Ok(Some(container));
        }
        let Some(claim) = Box::pin(self.client.buckets().show(name)).await? else {
            return Ok(None);
        };
        let seen = Seen(Instant::now(), Some(Arc::new(claim.account.clone())));
        self.memory.claims.insert(name.clone(), seen);
        self.container(&claim.account, name).await
    }

    /// Forgets a bucket that was created or deleted.
    pub(crate) fn forget_bucket(&self, account: &AccountName, name: &ContainerName) {
        self.memory.claims.remove(name);
        self.forget_container(account, name);
        self.forget_account(account);
    }

    /// The documents of a container. Only those with a new revision are read.
    pub(crate) async fn settings(&self, container: &Container) -> Result<Arc<Settings>, Error> {
        if container.documents.is_empty() {
            return Ok(NO_DOCUMENTS.clone());
        }
        let key = (container.id, container.incarnation);
        let known = self.memory.documents.get(&key).unwrap_or_default();
        if known.revisions == container.documents {
            return Ok(known.settings.clone());
        }
        let parsed = Arc::new(Box::pin(self.read_documents(container, &known)).await?);
        self.memory.documents.insert(key, parsed.clone());
        Ok(parsed.settings.clone())
    }

    async fn read_documents(&self, container: &Container, known: &Parsed) -> Result<Parsed, Error> {
        let Container { account, name, documents, .. } = container;
        let mut changed = DocumentKind::ALL.to_vec();
        changed.retain(|kind| known.revisions.get(kind) != documents.get(kind));
        let read = |kind| self.client.document(account, name, kind);
        let found = try_join_all(changed.iter().copied().map(read)).await?;
        let mut settings = Settings::clone(&known.settings);
        // A document can be newer than the look-up of its container, so its own revision is noted.
        let mut revisions = known.revisions.clone();
        for (kind, found) in changed.into_iter().zip(found) {
            let (revision, bytes) = found.unzip();
            revisions.remove(&kind);
            revisions.extend(revision.map(|revision| (kind, revision)));
            if !settings.load(kind, bytes.as_deref()) {
                tracing::error!(%account, bucket = %name, ?kind, "a bucket setting cannot be read; set it again");
            }
        }
        if revisions != *documents {
            self.forget_container(account, name);
        }
        Ok(Parsed { revisions, settings: Arc::new(settings) })
    }

    /// Whether an account exists. Before its first container it may only have users.
    pub(crate) async fn knows_account(&self, account: &AccountName) -> Result<bool, Error> {
        Ok(self.account(account).await?.is_some()
            || !self.client.users().list(Some(account)).await?.is_empty())
    }
}
