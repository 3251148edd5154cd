//! Accounts.

use crate::{
    Client, Error,
    builder::{
        DEFAULT_LIMIT, PropertyEdits, awaitable, changes_properties, lists, takes_properties,
    },
    rpc::metadata::{CallRoute, MetadataRpc, call},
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
    /// Creates an account. Returns whether it is new.
    pub fn create_account(&self, account: &AccountName) -> CreateAccount {
        CreateAccount {
            metadata: self.inner.metadata.clone(),
            account: account.clone(),
            properties: Properties::new(),
        }
    }

    /// Returns an account with its usage totals and properties.
    #[boxed]
    pub async fn show_account(&self, account: &AccountName) -> Result<Account, Error> {
        let request = v1::AccountRequest { account: account.to_string() };
        let route = CallRoute::Slot(account.slot());
        let response =
            call!(self.inner.metadata, route, Read, MetadataClient::show_account, request).await?;
        Ok(response.try_into()?)
    }

    /// Changes the properties of an account.
    pub fn update_account(&self, account: &AccountName) -> UpdateAccount {
        UpdateAccount {
            metadata: self.inner.metadata.clone(),
            account: account.clone(),
            changes: PropertyEdits::default(),
        }
    }

    /// Deletes an account, and suspends its users. Fails with [`Error::Conflict`] while the account has containers or
    /// IAM roles, or is suspended or mirrored. With a quota, it must also have no users, groups or named policies. Its
    /// OIDC providers are deleted if it has no other identities.
    #[boxed]
    pub async fn delete_account(&self, account: &AccountName) -> Result<(), Error> {
        let metadata = &self.inner.metadata;
        let request = v1::DeleteAccountRequest {
            request_id: metadata.request_id(),
            account: account.to_string(),
        };
        let route = CallRoute::Slot(account.slot());
        call!(metadata, route, Write, MetadataClient::delete_account, request).await?;
        Ok(())
    }

    /// Lists all accounts, in byte order of their names.
    #[boxed]
    pub async fn list_accounts(&self) -> Result<Vec<AccountName>, Error> {
        self.all_accounts().try_collect().await
    }

    /// Streams all accounts in byte order of their names, buffering one page per metadata partition. The stream
    /// ends after an error.
    pub fn all_accounts(&self) -> BoxStream<'static, Result<AccountName, Error>> {
        let names =
            AccountNames { metadata: self.inner.metadata.clone(), cursors: None, last_name: None };
        let next = |mut names: AccountNames| async move {
            let name = names.next().await?;
            Ok(name.map(|name| (name, names)))
        };
        stream::try_unfold(names, next).boxed()
    }

    /// Lists an account's containers. Awaiting the builder returns one page, of 1,000 entries by default.
    pub fn list_containers(&self, account: &AccountName) -> ListContainers {
        ListContainers {
            metadata: self.inner.metadata.clone(),
            account: account.clone(),
            query: ListQuery { limit: DEFAULT_LIMIT, ..ListQuery::default() },
        }
    }
}

/// Creates an account when awaited, and returns whether it is new.
#[must_use = "nothing happens until it is awaited"]
pub struct CreateAccount {
    metadata: Arc<MetadataRpc>,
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
        let route = CallRoute::Slot(self.account.slot());
        let response =
            call!(self.metadata, route, Write, MetadataClient::create_account, request).await?;
        Ok(response.created)
    }
}

/// Changes the properties of an account when awaited.
#[must_use = "nothing happens until it is awaited"]
pub struct UpdateAccount {
    metadata: Arc<MetadataRpc>,
    account: AccountName,
    changes: PropertyEdits,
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
        let route = CallRoute::Slot(self.account.slot());
        call!(self.metadata, route, Write, MetadataClient::update_account, request).await?;
        Ok(())
    }
}

/// Returns a page of an account's containers when awaited.
#[must_use = "nothing happens until it is awaited"]
pub struct ListContainers {
    metadata: Arc<MetadataRpc>,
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
        let route = CallRoute::Slot(self.account.slot());
        let response =
            call!(self.metadata, route, Read, MetadataClient::list_containers, request).await?;
        Ok(response.try_into()?)
    }
}

/// Merges the account listings of all partitions.
struct AccountNames {
    metadata: Arc<MetadataRpc>,
    /// `None` until the cluster map is fetched.
    cursors: Option<Vec<AccountCursor>>,
    /// The last name returned, to skip a name that two partitions list.
    last_name: Option<AccountName>,
}

/// The position in one partition's account listing.
struct AccountCursor {
    partition: PartitionId,
    page: VecDeque<AccountName>,
    /// Where the next page starts, if there is one.
    next_marker: Option<String>,
}

impl AccountNames {
    async fn next(&mut self) -> Result<Option<AccountName>, Error> {
        if self.cursors.is_none() {
            let map = self.metadata.map().await?;
            let cursor = |partition: &Partition| AccountCursor {
                partition: partition.id,
                page: VecDeque::new(),
                next_marker: Some(String::new()),
            };
            self.cursors = Some(map.partitions.iter().map(cursor).collect());
        }
        let Some(cursors) = &mut self.cursors else { return Ok(None) };
        loop {
            for cursor in cursors.iter_mut() {
                cursor.fill(&self.metadata).await?;
            }
            let smallest = cursors.iter_mut().filter(|cursor| !cursor.page.is_empty());
            let smallest = smallest.min_by(|a, b| a.page.front().cmp(&b.page.front()));
            let Some(name) = smallest.and_then(|cursor| cursor.page.pop_front()) else {
                return Ok(None);
            };
            if self.last_name.as_ref() != Some(&name) {
                self.last_name = Some(name.clone());
                return Ok(Some(name));
            }
        }
    }
}

impl AccountCursor {
    /// Fetches the next page if the current page is consumed.
    async fn fill(&mut self, metadata: &Arc<MetadataRpc>) -> Result<(), Error> {
        while self.page.is_empty()
            && let Some(marker) = &self.next_marker
        {
            let request = v1::ListAccountsRequest {
                partition: self.partition.0,
                marker: marker.clone(),
                limit: DEFAULT_LIMIT,
            };
            let route = CallRoute::Partition(self.partition);
            let page = call!(metadata, route, Read, MetadataClient::list_accounts, request).await?;
            self.next_marker = page.accounts.last().filter(|_| page.truncated).cloned();
            self.page = page.accounts.iter().map(|name| name.parse()).collect::<Result<_, _>>()?;
        }
        Ok(())
    }
}
