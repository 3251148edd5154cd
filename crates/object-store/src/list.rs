//! Listings, in the byte order of the names.

use crate::{bucket::CairnStore, error::invalid, identifiers::object_meta};
use async_trait::async_trait;
use cairn_client::{ListObjects, ListedName, ObjectEntry};
use futures::{StreamExt, TryStreamExt, future, stream::BoxStream};
use object_store::{
    ListResult, ObjectMeta, Result,
    list::{PaginatedListOptions, PaginatedListResult, PaginatedListStore},
    path::{DELIMITER, Path},
};

/// As in S3.
const MAX_PAGE_ENTRIES: usize = 1000;

impl CairnStore {
    /// Streams the objects below a folder whose names follow `offset`.
    pub(crate) fn list_after(
        &self,
        folder: Option<&Path>,
        offset: &str,
    ) -> BoxStream<'static, Result<ObjectMeta>> {
        let prefix = prefix_of(folder);
        let entries = self.list_request(&prefix).marker(offset).entries();
        let store = self.clone();
        entries
            .map_err(move |error| store.error(error, &prefix))
            .try_filter_map(|entry| future::ready(listed_object(&entry)))
            .boxed()
    }

    pub(crate) async fn list_folder(&self, folder: Option<&Path>) -> Result<ListResult> {
        let prefix = prefix_of(folder);
        let mut items = self.list_request(&prefix).delimiter(DELIMITER).all();
        let mut result = empty_result();
        while let Some(item) = items.next().await {
            add_item(&mut result, item.map_err(|error| self.error(error, &prefix))?)?;
        }
        Ok(result)
    }

    fn list_request(&self, prefix: &str) -> ListObjects {
        self.client.list_objects(&self.account, &self.bucket).prefix(prefix)
    }
}

#[async_trait]
impl PaginatedListStore for CairnStore {
    async fn list_paginated(
        &self,
        prefix: Option<&str>,
        options: PaginatedListOptions,
    ) -> Result<PaginatedListResult> {
        let PaginatedListOptions { offset, delimiter, max_keys, page_token, extensions: _ } =
            options;
        let prefix = prefix.unwrap_or_default();
        let limit = max_keys.unwrap_or(MAX_PAGE_ENTRIES).min(MAX_PAGE_ENTRIES);
        let mut result = empty_result();
        if limit == 0 {
            return Ok(PaginatedListResult { result, page_token: None });
        }
        let list = self
            .list_request(prefix)
            .delimiter(delimiter.unwrap_or_default())
            .marker(page_token.or(offset).unwrap_or_default())
            .limit(limit as u32);
        let page = list.await.map_err(|error| self.error(error, prefix))?;
        for item in page.items {
            add_item(&mut result, item)?;
        }
        Ok(PaginatedListResult { result, page_token: page.next.map(|(marker, _)| marker) })
    }
}

fn prefix_of(folder: Option<&Path>) -> String {
    match folder {
        Some(folder) if !folder.as_ref().is_empty() => format!("{folder}{DELIMITER}"),
        _ => String::new(),
    }
}

fn empty_result() -> ListResult {
    ListResult { common_prefixes: Vec::new(), objects: Vec::new(), extensions: Default::default() }
}

fn add_item(result: &mut ListResult, item: ListedName<ObjectEntry>) -> Result<()> {
    match item {
        ListedName::Entry(entry) => result.objects.extend(listed_object(&entry)?),
        ListedName::Prefix(prefix) => result.common_prefixes.push(Path::parse(prefix)?),
    }
    Ok(())
}

/// `None` for a folder marker, the empty object `name/` that consoles create.
fn listed_object(entry: &ObjectEntry) -> Result<Option<ObjectMeta>> {
    let name = entry.name.as_str();
    if entry.size == 0 && name.ends_with(DELIMITER) {
        return Ok(None);
    }
    // Parsing drops outer slashes, and the path would then address another object.
    let path = Path::parse(name)?;
    if path.as_ref() != name {
        return Err(invalid(format!(
            "no path addresses the object {name:?}: rename it through S3, without outer slashes"
        )));
    }
    Ok(Some(object_meta(path, entry)))
}
