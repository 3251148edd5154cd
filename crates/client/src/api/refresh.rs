//! Recomputes the usage counters of containers and accounts; freezes and thaws containers.

use crate::{
    Client, Error,
    rpc::{
        container_handle::ContainerHandle,
        metadata::{CallRoute, call},
    },
};
use boxed::boxed;
use futures::{
    StreamExt, TryFutureExt, TryStreamExt,
    future::ready,
    stream::{self, BoxStream},
};
use model::{AccountName, ContainerName, ListedName};
use proto::v1::{self, metadata_client::MetadataClient, set_frozen_request::Frozen};
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of accounts, and of containers in each, that are refreshed concurrently.
const MAX_CONCURRENT_REFRESHES: usize = 8;

/// Container names by account.
type ContainersByAccount = BTreeMap<AccountName, BTreeSet<ContainerName>>;

impl Client {
    /// Reports a container's usage to its account, as if it had just been changed. The bucket's webhooks also get
    /// the event `storage.container.state`.
    #[boxed]
    pub async fn touch_container(
        &self,
        account: &AccountName,
        container: &ContainerName,
    ) -> Result<(), Error> {
        self.update_container(account, container).await
    }

    /// Recounts a container's objects, corrects its counters, and reports them to its account. A container that does
    /// not exist is removed from the account's listing. Returns whether the container exists.
    #[boxed]
    pub async fn refresh_container(
        &self,
        account: &AccountName,
        container: &ContainerName,
    ) -> Result<bool, Error> {
        self.report_usage(account, container, true).await
    }

    async fn report_usage(
        &self,
        account: &AccountName,
        container: &ContainerName,
        recount: bool,
    ) -> Result<bool, Error> {
        let handle = self.handle(account, container);
        let request = v1::RefreshContainerRequest {
            request_id: handle.metadata.request_id(),
            account: account.to_string(),
            container: container.to_string(),
            recount,
            in_steps: true,
        };
        let metadata = &handle.metadata;
        loop {
            let (route, request) = (handle.route(), request.clone());
            let response =
                call!(metadata, route, Write, MetadataClient::refresh_container, request).await?;
            if !response.is_counting {
                return Ok(response.exists);
            }
        }
    }

    /// Updates an account's container listing and usage totals. Every container that the account has or lists reports
    /// its counters, and the totals are recomputed.
    #[boxed]
    pub async fn refresh_account(&self, account: &AccountName) -> Result<(), Error> {
        // Fail now if the account is missing: the containers' usage reports would create it.
        self.show_account(account).await?;
        let mut discovered = self.find_containers(Some(account)).await?;
        self.refresh_with_containers(account, discovered.remove(account).unwrap_or_default()).await
    }

    /// Refreshes every account, and stops at the first error.
    #[boxed]
    pub async fn refresh_accounts(&self) -> Result<(), Error> {
        self.refresh_each_account().try_for_each(|_| ready(Ok(()))).await
    }

    /// Refreshes every account, and yields each name once that account is up to date. An account that cannot be
    /// refreshed yields an error, and the others continue. An account that is deleted in the meantime is skipped.
    ///
    /// All containers are enumerated first. Their names stay in memory until their account is refreshed, at about a
    /// hundred bytes each.
    pub fn refresh_each_account(&self) -> BoxStream<'static, Result<AccountName, Error>> {
        let client = self.clone();
        let refreshing = async move {
            let mut discovered = client.find_containers(None).await?;
            // As in OpenIO, an account whose listing was cleared (`flush_account`) can be deleted although it has
            // containers. Reporting the usage of one container creates the account again.
            for (account, containers) in &discovered {
                if let Err(Error::NoSuchAccount(_)) = client.show_account(account).await
                    && let Some(container) = containers.first()
                {
                    client.report_usage(account, container, false).await?;
                }
            }
            let accounts = client.all_accounts();
            let refresh = move |account: AccountName| {
                let (client, discovered) =
                    (client.clone(), discovered.remove(&account).unwrap_or_default());
                async move {
                    match client.refresh_with_containers(&account, discovered).await {
                        Err(Error::NoSuchAccount(_)) => Ok(None),
                        outcome => outcome.map(|()| Some(account)),
                    }
                }
            };
            let refreshed = accounts.map_ok(refresh).try_buffered(MAX_CONCURRENT_REFRESHES);
            Ok(refreshed.try_filter_map(|refreshed| ready(Ok(refreshed))))
        };
        refreshing.try_flatten_stream().boxed()
    }

    /// Counts an account's containers, including those missing from its listing. Scans all containers of the cluster.
    #[boxed]
    pub async fn count_containers(&self, account: &AccountName) -> Result<usize, Error> {
        Ok(self.find_containers(Some(account)).await?.get(account).map_or(0, BTreeSet::len))
    }

    /// Finds the containers of one account or of all accounts, including those missing from their account's listing.
    async fn find_containers(
        &self,
        account: Option<&AccountName>,
    ) -> Result<ContainersByAccount, Error> {
        let metadata = &self.inner.metadata;
        let mut discovered = ContainersByAccount::new();
        for partition in metadata.map().await?.partitions.iter().map(|p| p.id) {
            let mut after = Vec::new();
            loop {
                let request = v1::FindContainersRequest {
                    partition: partition.0,
                    account: account.map(ToString::to_string).unwrap_or_default(),
                    after,
                };
                let route = CallRoute::Partition(partition);
                let page =
                    call!(metadata, route, Read, MetadataClient::find_containers, request).await?;
                for (account, container) in page.accounts.iter().zip(&page.containers) {
                    discovered.entry(account.parse()?).or_default().insert(container.parse()?);
                }
                if page.next.is_empty() {
                    break;
                }
                after = page.next;
            }
        }
        Ok(discovered)
    }

    /// Refreshes an account, from the given containers and those in its listing.
    async fn refresh_with_containers(
        &self,
        account: &AccountName,
        mut containers: BTreeSet<ContainerName>,
    ) -> Result<(), Error> {
        let mut next = Some((String::new(), None));
        while let Some(from) = next {
            let page = self.list_containers(account).resume(from).await?;
            containers.extend(page.items.into_iter().filter_map(ListedName::entry).map(|c| c.name));
            next = page.next;
        }
        let report = |name: ContainerName| {
            let (client, account) = (self.clone(), account.clone());
            async move { client.report_usage(&account, &name, false).await.map(drop) }
        };
        let reports =
            stream::iter(containers).map(report).buffer_unordered(MAX_CONCURRENT_REFRESHES);
        reports.try_collect::<()>().await?;
        let (metadata, route) = (&self.inner.metadata, CallRoute::Slot(account.slot()));
        loop {
            let request = v1::AccountStepRequest {
                request_id: metadata.request_id(),
                account: account.to_string(),
            };
            let step =
                call!(metadata, route, Write, MetadataClient::refresh_account, request).await?;
            if step.complete {
                return Ok(());
            }
        }
    }

    /// Clears an account's container listing and usage totals. The containers and their objects are not affected. A
    /// container is listed again when it changes or is refreshed, and refreshing the account lists them all.
    #[boxed]
    pub async fn flush_account(&self, account: &AccountName) -> Result<(), Error> {
        let (metadata, route) = (&self.inner.metadata, CallRoute::Slot(account.slot()));
        loop {
            let request = v1::AccountStepRequest {
                request_id: metadata.request_id(),
                account: account.to_string(),
            };
            let step =
                call!(metadata, route, Write, MetadataClient::flush_account, request).await?;
            if step.complete {
                return Ok(());
            }
        }
    }

    /// Makes a container read-only: every write is rejected until it is thawed.
    #[boxed]
    pub async fn freeze_container(
        &self,
        account: &AccountName,
        container: &ContainerName,
    ) -> Result<(), Error> {
        let handle = self.handle(account, container);
        set_frozen(&handle, Some(Frozen::Forever(true)), None).await
    }

    /// Makes a container writable again, even if a snapshot froze it.
    #[boxed]
    pub async fn thaw_container(
        &self,
        account: &AccountName,
        container: &ContainerName,
    ) -> Result<(), Error> {
        set_frozen(&self.handle(account, container), None, None).await
    }
}

pub(crate) async fn set_frozen(
    handle: &ContainerHandle,
    frozen: Option<Frozen>,
    job: Option<Vec<u8>>,
) -> Result<(), Error> {
    let request = v1::SetFrozenRequest {
        request_id: handle.metadata.request_id(),
        account: handle.account.to_string(),
        container: handle.container.to_string(),
        job,
        frozen,
    };
    let (metadata, route) = (&handle.metadata, handle.route());
    call!(metadata, route, Write, MetadataClient::set_frozen, request).await?;
    Ok(())
}
