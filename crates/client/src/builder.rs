//! Macros and types shared by the request builders.

use crate::Error;
use model::Properties;
use proto::{convert::properties_to, v1};

/// Changes to properties, applied in the order clear, remove, set.
#[derive(Debug, Clone, Default)]
pub(crate) struct PropertyEdits {
    pub(crate) clear: bool,
    pub(crate) remove: Vec<String>,
    pub(crate) set: Properties,
}

impl PropertyEdits {
    pub(crate) fn into_message(self) -> v1::PropertyChanges {
        v1::PropertyChanges { clear: self.clear, remove: self.remove, set: properties_to(self.set) }
    }
}

/// Encodes a change of `delete_at`. On the wire, 0 means no expiry.
pub(crate) fn expiry_to(change: Option<Option<u64>>) -> Option<u64> {
    change.map(|at| at.map_or(0, |seconds| seconds.max(1)))
}

/// Makes a builder with a method `run(self)` awaitable.
macro_rules! awaitable {
    ($name:ident => $output:ty) => {
        impl std::future::IntoFuture for $name {
            type Output = Result<$output, $crate::Error>;
            type IntoFuture = futures::future::BoxFuture<'static, Self::Output>;

            fn into_future(self) -> Self::IntoFuture {
                Box::pin(self.run())
            }
        }
    };
}

/// Adds the methods that change properties to a builder with a field `changes`.
macro_rules! changes_properties {
    ($name:ident) => {
        impl $name {
            /// Sets a property.
            pub fn set(mut self, key: impl Into<String>, value: impl Into<String>) -> Self {
                self.changes.set.insert(key.into(), value.into());
                self
            }

            /// Sets properties.
            pub fn set_all(mut self, properties: model::Properties) -> Self {
                self.changes.set.extend(properties);
                self
            }

            /// Removes a property, if it exists.
            pub fn remove(mut self, key: impl Into<String>) -> Self {
                self.changes.remove.push(key.into());
                self
            }

            /// Removes all existing properties before the new ones are set.
            pub fn clear(mut self) -> Self {
                self.changes.clear = true;
                self
            }
        }
    };
}

/// Adds the methods that set initial properties to a builder, given the field that holds them.
macro_rules! takes_properties {
    ($name:ident: $($field:ident).+) => {
        impl $name {
            /// Adds a property.
            pub fn property(mut self, key: impl Into<String>, value: impl Into<String>) -> Self {
                self.$($field).+.insert(key.into(), value.into());
                self
            }

            /// Adds properties.
            pub fn properties(mut self, properties: model::Properties) -> Self {
                self.$($field).+.extend(properties);
                self
            }
        }
    };
}

/// Adds the methods that select a revision (a version or a delete marker) to a builder with a field `which`.
macro_rules! names_revision {
    ($name:ident) => {
        impl $name {
            /// Selects the version or delete marker with this number instead of the current version.
            pub fn version(self, version: model::Version) -> Self {
                self.which(model::Which::Number(version))
            }

            /// Selects a version or delete marker. Defaults to the current version.
            pub fn which(mut self, which: model::Which) -> Self {
                self.which = which;
                self
            }
        }
    };
}

/// Adds the method `condition` to a builder, given the field that holds the conditions.
macro_rules! takes_conditions {
    ($name:ident: $($field:ident).+) => {
        impl $name {
            /// Adds a condition, up to [`MAX_CONDITIONS`](model::MAX_CONDITIONS). The change is applied only if all
            /// conditions hold; the check and the change are atomic.
            pub fn condition(mut self, condition: model::Condition) -> Self {
                self.$($field).+.push(condition);
                self
            }
        }
    };
}

/// Adds the methods with which a gateway acts on behalf of a client's request, to a builder with the fields `cause` and
/// `caller_attempt`.
macro_rules! of_a_request {
    ($name:ident $(: $($field:ident).+)?) => {
        impl $name {
            /// Sets the request that caused the change, for its event notification. For gateways and operators.
            #[doc(hidden)]
            pub fn cause(mut self, cause: model::Cause) -> Self {
                self$($(.$field)+)?.cause = Some(cause);
                self
            }

            /// Makes retries idempotent: this is attempt number `attempt` (from 1) of the change identified by `key`.
            /// If any process applied an earlier attempt with the same data in the last minute, the call changes
            /// nothing and returns that attempt's response. The 17th and later attempts each count as a new change.
            pub fn repeatable(mut self, key: [u8; 32], attempt: u32) -> Self {
                self$($(.$field)+)?.caller_attempt = Some($crate::rpc::request_ids::CallerAttempt { key, attempt });
                self
            }
        }
    };
}

/// Adds the listing methods to a builder with a field `query` and a method `page(&self)`.
macro_rules! lists {
    ($name:ident => $entry:ty) => {
        $crate::builder::awaitable!($name => model::Listing<$entry>);

        impl $name {
            /// Streams all remaining entries, fetching and buffering one page at a time. The stream ends after an
            /// error; earlier items are valid. [`Self::limit`] is the page size.
            pub fn all(
                self,
            ) -> futures::stream::BoxStream<
                'static,
                Result<model::ListedName<$entry>, $crate::Error>,
            > {
                let start = (Some(self), Vec::new().into_iter());
                let next = |(mut rest, mut items): (Option<Self>, std::vec::IntoIter<_>)| async move {
                    loop {
                        if let Some(item) = items.next() {
                            return Ok(Some((item, (rest, items))));
                        }
                        let Some(list) = rest else { return Ok(None) };
                        let page = list.page().await?;
                        items = page.items.into_iter();
                        rest = page.next.map(|next| list.resume(next));
                    }
                };
                Box::pin(futures::stream::try_unfold(start, next))
            }

            /// Like [`Self::all`], without common prefixes.
            pub fn entries(
                self,
            ) -> futures::stream::BoxStream<'static, Result<$entry, $crate::Error>> {
                let entry = |item: model::ListedName<$entry>| async move { Ok(item.entry()) };
                Box::pin(futures::TryStreamExt::try_filter_map(self.all(), entry))
            }

            /// Returns the next non-empty page, or the last page. A server cuts a page short when it has scanned
            /// many deleted entries.
            async fn run(mut self) -> Result<model::Listing<$entry>, $crate::Error> {
                loop {
                    let page = self.page().await?;
                    match page.next {
                        Some(next) if page.items.is_empty() => self = self.resume(next),
                        _ => return Ok(page),
                    }
                }
            }

            /// Lists only names with this prefix.
            pub fn prefix(mut self, prefix: impl Into<String>) -> Self {
                self.query.prefix = prefix.into();
                self
            }

            /// Groups names that contain this delimiter after the prefix into common prefixes.
            pub fn delimiter(mut self, delimiter: impl Into<String>) -> Self {
                self.query.delimiter = delimiter.into();
                self
            }

            /// Starts after this name, or before it in a reverse listing.
            pub fn marker(mut self, marker: impl Into<String>) -> Self {
                self.query.marker = marker.into();
                self
            }

            /// Stops before this name, or after it in a reverse listing.
            pub fn end_marker(mut self, end_marker: impl Into<String>) -> Self {
                self.query.end_marker = end_marker.into();
                self
            }

            /// Lists in reverse: the last name first, and each name's oldest version first.
            pub fn reverse(mut self, reverse: bool) -> Self {
                self.query.reverse = reverse;
                self
            }

            /// Maximum number of entries per page. The server may return fewer.
            pub fn limit(mut self, limit: u32) -> Self {
                self.query.limit = limit;
                self
            }

            /// Continues from the previous page's [`Listing::next`](model::Listing).
            pub fn resume(mut self, next: (String, Option<model::Version>)) -> Self {
                (self.query.marker, self.query.marker_version) = next;
                self
            }
        }
    };
}

pub(crate) use {
    awaitable, changes_properties, lists, names_revision, of_a_request, takes_conditions,
    takes_properties,
};

/// Default page size.
pub(crate) const DEFAULT_LIMIT: u32 = 1000;

/// Maximum number of objects that one request deletes or changes.
pub(crate) const OBJECTS_PER_CALL: usize = 1000;

/// Rejects a response that does not have exactly one result for each object.
pub(crate) fn check_count(objects: usize, outcomes: usize) -> Result<(), Error> {
    if objects == outcomes {
        return Ok(());
    }
    let message =
        format!("the response has the wrong number of results: {outcomes} instead of {objects}");
    Err(Error::indeterminate(message))
}
