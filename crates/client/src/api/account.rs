//! Accounts.

use crate::{
    Client, Error,
    changes::{Changes, DEFAULT_LIMIT, awaitable, changes_properties, lists, takes_properties},
    metadata::{Metadata, Route, ask},
};
use boxed::boxed;
use futures::{StreamExt, TryStreamExt, stream, stream::BoxStream};
use model::{
    Account, AccountName, ContainerEntry, ListQuery, Listing, Partition, PartitionId, Properties,
};
use proto::{
    convert::properties_to,
    v1::{self, metadata_client::MetadataClient},
};
use std::{collections::VecDeque, sync::Arc};

impl Client {
    /// Creates an account; answers whether it is new.
    pub fn create_account(&self, account: &AccountName) -> CreateAccount {
        CreateAccount {
            metadata: self.inner.metadata.clone(),
            account: account.clone(),
            properties: Properties::new(),
        }
    }

    /// An account with its sums and properties.
    #[boxed]
    pub async fn show_account(&self, account: &AccountName) -> Result<Account, Error> {
        let request = v1::AccountRequest { account: account.to_string() };
        let route = Route::Slot(account.slot());
        let answer =
            ask!(self.inner.metadata, route, Read, MetadataClient::show_account, request).await?;
        Ok(answer.try_into()?)
    }

    /// Changes the properties of an account.
    pub fn update_account(&self, account: &AccountName) -> UpdateAccount {
        UpdateAccount {
            metadata: self.inner.metadata.clone(),
            account: account.clone(),
            changes: Changes::default(),
        }
    }

    /// Deletes an account without containers; [`Error::Conflict`] if it has any.
    #[boxed]
    pub async fn delete_account(&self, account: &AccountName) -> Result<(), Error> {
        let metadata = &self.inner.metadata;
        let request = v1::DeleteAccountRequest {
            request_id: metadata.request_id(),
            account: account.to_string(),
        };
        let route = Route::Slot(account.slot());
        ask!(metadata, route, Write, MetadataClient::delete_account, request).await?;
        Ok(())
    }

    /// Every account, in byte order of names.
    #[boxed]
    pub async fn list_accounts(&self) -> Result<Vec<AccountName>, Error> {
        self.all_accounts().try_collect().await
    }

    /// Every account, in byte order of names, as a stream: it holds a page of each partition of the
    /// metadata, however many accounts there are. An error is its last item.
    pub fn all_accounts(&self) -> BoxStream<'static, Result<AccountName, Error>> {
        let names = AccountNames { metadata: self.inner.metadata.clone(), parts: None, last: None };
        let next = |mut names: AccountNames| async move {
            let name = names.next().await?;
            Ok(name.map(|name| (name, names)))
        };
        stream::try_unfold(names, next).boxed()
    }

    /// A page of the containers of an account, 1000 unless a limit is set.
    pub fn list_containers(&self, account: &AccountName) -> ListContainers {
        ListContainers {
            metadata: self.inner.metadata.clone(),
            account: account.clone(),
            query: ListQuery { limit: DEFAULT_LIMIT, ..ListQuery::default() },
        }
    }
}

/// Creates an account when awaited: true if it is new.
#[must_use = "nothing happens until it is awaited"]
pub struct CreateAccount {
    metadata: Arc<Metadata>,
    account: AccountName,
    properties: Properties,
}

takes_properties!(CreateAccount: properties);
awaitable!(CreateAccount => bool);

impl CreateAccount {
    async fn run(self) -> Result<bool, Error> {
        model::check_properties(&self.properties)?;
        let request = v1::CreateAccountRequest {
            request_id: self.metadata.request_id(),
            account: self.account.to_string(),
            properties: properties_to(self.properties),
        };
        let route = Route::Slot(self.account.slot());
        let answer =
            ask!(self.metadata, route, Write, MetadataClient::create_account, request).await?;
        Ok(answer.created)
    }
}

/// Changes the properties of an account when awaited.
#[must_use = "nothing happens until it is awaited"]
pub struct UpdateAccount {
    metadata: Arc<Metadata>,
    account: AccountName,
    changes: Changes,
}

changes_properties!(UpdateAccount);
awaitable!(UpdateAccount => ());

impl UpdateAccount {
    async fn run(self) -> Result<(), Error> {
        let request = v1::UpdateAccountRequest {
            request_id: self.metadata.request_id(),
            account: self.account.to_string(),
            properties: Some(self.changes.into_message()),
        };
        let route = Route::Slot(self.account.slot());
        ask!(self.metadata, route, Write, MetadataClient::update_account, request).await?;
        Ok(())
    }
}

/// Gives a page of the containers of an account when awaited.
#[must_use = "nothing happens until it is awaited"]
pub struct ListContainers {
    metadata: Arc<Metadata>,
    account: AccountName,
    query: ListQuery,
}

lists!(ListContainers => ContainerEntry);

impl ListContainers {
    async fn page(&self) -> Result<Listing<ContainerEntry>, Error> {
        let request = v1::ListContainersRequest {
            account: self.account.to_string(),
            query: Some(self.query.clone().into()),
        };
        let route = Route::Slot(self.account.slot());
        let answer =
            ask!(self.metadata, route, Read, MetadataClient::list_containers, request).await?;
        Ok(answer.try_into()?)
    }
}

/// The names of all accounts, merged from what the partitions list.
struct AccountNames {
    metadata: Arc<Metadata>,
    /// Known once the cluster map is.
    parts: Option<Vec<Part>>,
    /// The last one given: what two partitions list is given once.
    last: Option<AccountName>,
}

/// The accounts that one partition lists.
struct Part {
    partition: PartitionId,
    page: VecDeque<AccountName>,
    /// Where the next page starts, if there is one.
    next: Option<String>,
}

impl AccountNames {
    async fn next(&mut self) -> Result<Option<AccountName>, Error> {
        if self.parts.is_none() {
            let map = self.metadata.map().await?;
            let part = |partition: &Partition| Part {
                partition: partition.id,
                page: VecDeque::new(),
                next: Some(String::new()),
            };
            self.parts = Some(map.partitions.iter().map(part).collect());
        }
        let Some(parts) = &mut self.parts else { return Ok(None) };
        loop {
            for part in parts.iter_mut() {
                part.fill(&self.metadata).await?;
            }
            let first = parts.iter_mut().filter(|part| !part.page.is_empty());
            let first = first.min_by(|a, b| a.page.front().cmp(&b.page.front()));
            let Some(name) = first.and_then(|part| part.page.pop_front()) else { return Ok(None) };
            if self.last.as_ref() != Some(&name) {
                self.last = Some(name.clone());
                return Ok(Some(name));
            }
        }
    }
}

impl Part {
    /// Asks for the next page if the one before is read.
    async fn fill(&mut self, metadata: &Arc<Metadata>) -> Result<(), Error> {
        while self.page.is_empty()
            && let Some(marker) = &self.next
        {
            let request = v1::ListAccountsRequest {
                partition: self.partition.0,
                marker: marker.clone(),
                limit: DEFAULT_LIMIT,
            };
            let route = Route::Partition(self.partition);
            let page = ask!(metadata, route, Read, MetadataClient::list_accounts, request).await?;
            self.next = page.accounts.last().filter(|_| page.truncated).cloned();
            self.page = page.accounts.iter().map(|name| name.parse()).collect::<Result<_, _>>()?;
        }
        Ok(())
    }
}
