//! The objects of a container in the order of their names, page by page.

use crate::{Client, Error};
use model::{AccountName, ContainerName, ErrorKind, ListedName, ObjectEntry, Version};
use std::collections::VecDeque;

/// The maximum page size to request.
const MAX_PAGE_SIZE: u32 = 1000;

/// A cursor over a listing.
#[doc(hidden)]
pub struct ObjectCursor {
    client: Client,
    account: AccountName,
    container: ContainerName,
    prefix: String,
    page: VecDeque<ObjectEntry>,
    next: NextPage,
    /// Properties need the right to read every object with the prefix. After a denial, the entries have none.
    with_properties: bool,
    may_be_missing: bool,
}

/// Where the next page begins.
enum NextPage {
    /// After this name.
    After(String),
    /// Where the page before ended.
    At((String, Option<Version>)),
    /// There are no more pages.
    End,
}

impl ObjectCursor {
    /// Lists the names with a prefix.
    pub fn new(
        client: &Client,
        account: &AccountName,
        container: &ContainerName,
        prefix: &str,
    ) -> Self {
        Self {
            client: client.clone(),
            account: account.clone(),
            container: container.clone(),
            prefix: prefix.to_owned(),
            page: VecDeque::new(),
            next: NextPage::After(String::new()),
            with_properties: true,
            may_be_missing: false,
        }
    }

    /// Sets whether a missing container counts as empty.
    pub fn may_be_missing(self, may_be_missing: bool) -> Self {
        Self { may_be_missing, ..self }
    }

    /// Lists no properties.
    pub fn without_properties(self) -> Self {
        Self { with_properties: false, ..self }
    }

    /// Takes the next object.
    pub async fn next(&mut self) -> Result<Option<ObjectEntry>, Error> {
        while self.page.is_empty() && self.fetch_page().await? {}
        Ok(self.page.pop_front())
    }

    /// Finds an object by name. Call it with ascending names.
    pub async fn find(&mut self, name: &str) -> Result<Option<ObjectEntry>, Error> {
        let is_found = self.seek(name).await?.is_some_and(|entry| entry.name.as_str() == name);
        Ok(if is_found { self.page.pop_front() } else { None })
    }

    /// Moves to the first object whose name is not less than `name`. It skips the entries in between, so a few names
    /// among many objects cost one page each.
    pub async fn seek(&mut self, name: &str) -> Result<Option<&ObjectEntry>, Error> {
        loop {
            while self.page.front().is_some_and(|entry| entry.name.as_str() < name) {
                self.page.pop_front();
            }
            if !self.page.is_empty() {
                return Ok(self.page.front());
            }
            let start = just_before(name);
            match &self.next {
                NextPage::After(marker) | NextPage::At((marker, _)) if marker.as_str() < start => {
                    self.next = NextPage::After(start.to_owned());
                }
                _ => {}
            }
            if !self.fetch_page().await? {
                return Ok(None);
            }
        }
    }

    /// Requests the next page, which may turn out empty. Returns `false` at the end of the listing.
    async fn fetch_page(&mut self) -> Result<bool, Error> {
        let mut page = self.client.list_objects(&self.account, &self.container);
        page = page.prefix(&self.prefix).limit(MAX_PAGE_SIZE).properties(self.with_properties);
        page = match &self.next {
            NextPage::After(marker) => page.marker(marker.clone()),
            NextPage::At(next) => page.resume(next.clone()),
            NextPage::End => return Ok(false),
        };
        let page = match page.await {
            Err(error) if self.with_properties && error.kind() == ErrorKind::Denied => {
                self.with_properties = false;
                return Ok(true);
            }
            Err(Error::NoSuchContainer(_) | Error::NoSuchAccount(_)) if self.may_be_missing => {
                self.next = NextPage::End;
                return Ok(false);
            }
            page => page?,
        };
        self.next = page.next.map_or(NextPage::End, NextPage::At);
        self.page.extend(page.items.into_iter().filter_map(|item| match item {
            ListedName::Entry(entry) => Some(entry),
            ListedName::Prefix(_) => None,
        }));
        Ok(true)
    }
}

/// Returns a name that sorts shortly before `name`: `name` without its last character.
fn just_before(name: &str) -> &str {
    let mut chars = name.chars();
    chars.next_back();
    chars.as_str()
}
