//! Listings of a container's objects.

use crate::{
    consensus::partition::RequestError,
    service::{Services, parse_container},
    storage::scan_pool,
};
use kvstore::Read;
use model::{Error, ListQuery, ObjectFilter, Ranking};
use proto::v1;
use std::sync::Arc;

/// Maximum entries of a listing that says who wrote them. That costs up to 4 KiB for each entry.
const MAX_ENTRIES_WITH_WRITERS: u32 = 1000;

impl Services {
    pub(crate) async fn list_objects(
        &self,
        message: v1::ListObjectsRequest,
    ) -> Result<v1::ListObjectsResponse, RequestError> {
        let (account, _, id) = parse_container(&message.account, &message.container)?;
        let mut query = ListQuery::try_from(message.query.unwrap_or_default())?;
        let filter = ObjectFilter::try_from(message.filter.unwrap_or_default())?;
        let ranking = message.ranking.map(Ranking::try_from).transpose()?;
        let is_search = !filter.is_empty() || ranking.is_some();
        if message.writers && is_search {
            return Err(Error::invalid("a listing with writers takes no filter or ranking").into());
        }
        if message.writers {
            query.limit = query.limit.min(MAX_ENTRIES_WITH_WRITERS);
        }
        let partition = self.node.partition_for_container(&id)?;
        let view: Arc<dyn Read> = partition.linearizable_view().await?.into();
        self.check_not_replaced(&*view, &id)?;
        let mut response: v1::ListObjectsResponse = if is_search {
            let (view, query) = (view.clone(), query.clone());
            let search = move || state::read::search_objects(&*view, &id, &query, &filter, ranking);
            scan_pool::run_search(&account, search).await??.into()
        } else if message.writers {
            state::read::list_objects_with_writers(&*view, &id, &query)?.into()
        } else {
            state::read::list_objects(&*view, &id, &query)?.into()
        };
        self.hide_listed_checksums(&*view, &id, &mut response)?;
        // A bucket policy may confine the caller to current versions, to one folder or to a prefix. So only a listing
        // of all versions in all folders shows the irreversible changes, and it names no object outside its prefix.
        if message.writers && query.versions && query.delimiter.is_empty() {
            for change in state::read::irreversible_changes(&*view, &id)? {
                let object = change.object.as_ref().map(|name| name.as_str().to_owned());
                response.irreversible_changes.push(v1::IrreversibleChange {
                    writer: change.writer.encoded().to_owned(),
                    action: change.action().to_owned(),
                    date: change.date.as_micros(),
                    object: object.filter(|name| name.starts_with(&query.prefix)),
                    is_deletion: change.is_deletion(),
                });
            }
        }
        Ok(response)
    }
}
