//! Counters that are told or summed up anew, and containers that take no writes.

use crate::{
    Client, Error, UpdateObject,
    container::Place,
    metadata::{Route, ask},
};
use boxed::boxed;
use futures::{
    FutureExt, StreamExt, TryFutureExt, TryStreamExt,
    future::{BoxFuture, pending, ready},
    stream::{self, BoxStream},
};
use model::{AccountName, ContainerName, ListedName, ObjectName, Version};
use proto::v1::{self, metadata_client::MetadataClient, set_frozen_request::Frozen};
use std::{
    collections::{BTreeMap, BTreeSet},
    pin::Pin,
    task::{Context, Poll},
};

/// Accounts refreshed at the same time, and containers of each.
const REFRESHED_AT_ONCE: usize = 8;

/// Containers by their accounts.
type Found = BTreeMap<AccountName, BTreeSet<ContainerName>>;

impl Client {
    /// Tells the account of a container what it holds, as if it had just been changed.
    #[boxed]
    pub async fn touch_container(
        &self,
        account: &AccountName,
        container: &ContainerName,
    ) -> Result<(), Error> {
        self.update_container(account, container).await
    }

    /// Notes an object as just changed; nothing else of it changes.
    pub fn touch_object(
        &self,
        account: &AccountName,
        container: &ContainerName,
        object: &ObjectName,
    ) -> TouchObject {
        let update = Some(self.update_object(account, container, object));
        TouchObject { update, doing: pending().boxed() }
    }

    /// Counts the contents of a container, corrects its counters if they are wrong, and reports
    /// them to its account, or reports that the container does not exist, so that it is no longer
    /// listed. Answers whether it exists.
    #[boxed]
    pub async fn refresh_container(
        &self,
        account: &AccountName,
        container: &ContainerName,
    ) -> Result<bool, Error> {
        self.tell(account, container, true).await
    }

    async fn tell(
        &self,
        account: &AccountName,
        container: &ContainerName,
        recount: bool,
    ) -> Result<bool, Error> {
        let place = self.place(account, container);
        let request = v1::RefreshContainerRequest {
            request_id: place.metadata.request_id(),
            account: account.to_string(),
            container: container.to_string(),
            recount,
        };
        let (metadata, route) = (&place.metadata, place.route());
        let answer =
            ask!(metadata, route, Write, MetadataClient::refresh_container, request).await?;
        Ok(answer.exists)
    }

    /// Brings the list and the counters of an account up to date: has every container that it has
    /// or lists tell its own, and sums them up anew.
    #[boxed]
    pub async fn refresh_account(&self, account: &AccountName) -> Result<(), Error> {
        // One that does not exist gets no containers.
        self.show_account(account).await?;
        let mut found = self.find_containers(Some(account)).await?;
        self.refresh_found(account, found.remove(account).unwrap_or_default()).await
    }

    /// Refreshes every account, and ends with the first error.
    #[boxed]
    pub async fn refresh_accounts(&self) -> Result<(), Error> {
        self.refresh_each_account().try_for_each(|_| ready(Ok(()))).await
    }

    /// Refreshes every account, and gives the name of each once it is up to date. An account that
    /// cannot be refreshed gives an error, and the others go on; one that is deleted meanwhile gives
    /// nothing.
    ///
    /// All containers are looked for at the beginning. Their names stay in memory until their account
    /// has its turn: about a hundred bytes each.
    pub fn refresh_each_account(&self) -> BoxStream<'static, Result<AccountName, Error>> {
        let client = self.clone();
        let refreshing = async move {
            let mut found = client.find_containers(None).await?;
            let accounts = client.all_accounts();
            let refresh = move |account: AccountName| {
                let (client, found) = (client.clone(), found.remove(&account).unwrap_or_default());
                async move {
                    match client.refresh_found(&account, found).await {
                        Err(Error::NoSuchAccount(_)) => Ok(None),
                        done => done.map(|()| Some(account)),
                    }
                }
            };
            let refreshed = accounts.map_ok(refresh).try_buffered(REFRESHED_AT_ONCE);
            Ok(refreshed.try_filter_map(|refreshed| ready(Ok(refreshed))))
        };
        refreshing.try_flatten_stream().boxed()
    }

    /// The containers of an account, or of all, whether their account lists them or not.
    async fn find_containers(&self, account: Option<&AccountName>) -> Result<Found, Error> {
        let metadata = &self.inner.metadata;
        let mut found = Found::new();
        for partition in metadata.map().await?.partitions.iter().map(|p| p.id) {
            let mut after = Vec::new();
            loop {
                let request = v1::FindContainersRequest {
                    partition: partition.0,
                    account: account.map(ToString::to_string).unwrap_or_default(),
                    after,
                };
                let route = Route::Partition(partition);
                let page =
                    ask!(metadata, route, Read, MetadataClient::find_containers, request).await;
                let page = match page {
                    Ok(page) => page,
                    // Servers of older versions refuse this call to everybody: then only listed
                    // containers are refreshed.
                    Err(Error::Denied(_)) => return Ok(found),
                    Err(error) => return Err(error),
                };
                for (account, container) in page.accounts.iter().zip(&page.containers) {
                    found.entry(account.parse()?).or_default().insert(container.parse()?);
                }
                if page.next.is_empty() {
                    break;
                }
                after = page.next;
            }
        }
        Ok(found)
    }

    /// Refreshes an account, whose containers are those that were found and those that it lists.
    async fn refresh_found(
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
        let tell = |name: ContainerName| {
            let (client, account) = (self.clone(), account.clone());
            async move { client.tell(&account, &name, false).await.map(drop) }
        };
        let telling = stream::iter(containers).map(tell).buffer_unordered(REFRESHED_AT_ONCE);
        telling.try_collect::<()>().await?;
        let (metadata, route) = (&self.inner.metadata, Route::Slot(account.slot()));
        loop {
            let request = v1::AccountStepRequest {
                request_id: metadata.request_id(),
                account: account.to_string(),
            };
            let step =
                ask!(metadata, route, Write, MetadataClient::refresh_account, request).await?;
            if step.complete {
                return Ok(());
            }
        }
    }

    /// Empties the list of an account's containers, and its counters with it. The containers and
    /// their objects stay as they are: a change of a container, or its refresh, lists it again, and
    /// a refresh of the account lists all.
    #[boxed]
    pub async fn flush_account(&self, account: &AccountName) -> Result<(), Error> {
        let (metadata, route) = (&self.inner.metadata, Route::Slot(account.slot()));
        loop {
            let request = v1::AccountStepRequest {
                request_id: metadata.request_id(),
                account: account.to_string(),
            };
            let step = ask!(metadata, route, Write, MetadataClient::flush_account, request).await?;
            if step.complete {
                return Ok(());
            }
        }
    }

    /// Keeps a container as it is: every write to it is refused, until it is thawed.
    #[boxed]
    pub async fn freeze_container(
        &self,
        account: &AccountName,
        container: &ContainerName,
    ) -> Result<(), Error> {
        let place = self.place(account, container);
        set_frozen(&place, Some(Frozen::Forever(true)), None).await
    }

    /// Lets a container take writes again, even if a snapshot has frozen it.
    #[boxed]
    pub async fn thaw_container(
        &self,
        account: &AccountName,
        container: &ContainerName,
    ) -> Result<(), Error> {
        set_frozen(&self.place(account, container), None, None).await
    }
}

/// Notes an object as just changed when awaited. Unlike the builders of other calls it is a future
/// itself.
#[must_use = "nothing happens until it is awaited"]
pub struct TouchObject {
    /// The change, until it is begun.
    update: Option<UpdateObject>,
    doing: BoxFuture<'static, Result<(), Error>>,
}

impl TouchObject {
    /// The version to touch; the latest otherwise.
    pub fn version(mut self, version: Version) -> Self {
        self.update = self.update.map(|update| update.version(version));
        self
    }
}

impl Future for TouchObject {
    type Output = Result<(), Error>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        if let Some(update) = self.update.take() {
            self.doing = update.into_future();
        }
        self.doing.as_mut().poll(cx)
    }
}

pub(crate) async fn set_frozen(
    place: &Place,
    frozen: Option<Frozen>,
    job: Option<Vec<u8>>,
) -> Result<(), Error> {
    let request = v1::SetFrozenRequest {
        request_id: place.metadata.request_id(),
        account: place.account.to_string(),
        container: place.container.to_string(),
        job,
        frozen,
    };
    let (metadata, route) = (&place.metadata, place.route());
    ask!(metadata, route, Write, MetadataClient::set_frozen, request).await?;
    Ok(())
}
