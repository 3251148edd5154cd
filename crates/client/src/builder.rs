//! What the builders of requests share.

use model::Properties;
use proto::{convert::properties_to, v1};

/// Changes of properties: first cleared, then removed, then set.
#[derive(Debug, Clone, Default)]
pub(crate) struct Changes {
    pub(crate) clear: bool,
    pub(crate) remove: Vec<String>,
    pub(crate) set: Properties,
}

impl Changes {
    pub(crate) fn into_message(self) -> v1::PropertyChanges {
        v1::PropertyChanges { clear: self.clear, remove: self.remove, set: properties_to(self.set) }
    }
}

/// A change of `delete_at` for a message, where 0 says that the version does not expire.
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

/// The methods of a builder that changes properties, over its field `changes`.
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

            /// Removes a property; one that is absent is no error.
            pub fn remove(mut self, key: impl Into<String>) -> Self {
                self.changes.remove.push(key.into());
                self
            }

            /// Removes every property before the others are set.
            pub fn clear(mut self) -> Self {
                self.changes.clear = true;
                self
            }
        }
    };
}

/// The methods of a builder of new properties, over the field that holds them.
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

/// The methods of a builder that names a revision, over its field `which`.
macro_rules! names_revision {
    ($name:ident) => {
        impl $name {
            /// The revision with this number, in place of the current version.
            pub fn version(self, version: model::Version) -> Self {
                self.which(model::Which::Number(version))
            }

            /// The revision that is meant; the current version otherwise.
            pub fn which(mut self, which: model::Which) -> Self {
                self.which = which;
                self
            }
        }
    };
}

/// The method of a builder of a change with conditions, over the field that holds them.
macro_rules! takes_conditions {
    ($name:ident: $($field:ident).+) => {
        impl $name {
            /// Adds a condition, up to [`MAX_CONDITIONS`](model::MAX_CONDITIONS). Unless all hold when
            /// the change is applied, nothing changes.
            pub fn condition(mut self, condition: model::Condition) -> Self {
                self.$($field).+.push(condition);
                self
            }
        }
    };
}

/// The methods of a builder of a change that serves somebody's request, over the struct that has the
/// fields `cause` and `this_try`.
macro_rules! of_a_request {
    ($name:ident $(: $($field:ident).+)?) => {
        impl $name {
            /// The request behind the change, which its notification names. For gateways and
            /// operators.
            pub fn cause(mut self, cause: model::Cause) -> Self {
                self$($(.$field)+)?.cause = Some(cause);
                self
            }

            /// Says that this is try `attempt` (from 1) of the change that `key` stands for. If an
            /// earlier try with the same content was applied in the last minute, by any process, the
            /// call changes nothing and gives that try's answer. From the 17th try on, it is a
            /// change of its own.
            pub fn repeatable(mut self, key: [u8; 32], attempt: u32) -> Self {
                self$($(.$field)+)?.this_try = Some($crate::repeat::Try { key, attempt });
                self
            }
        }
    };
}

/// The methods of a builder of a listing, over its field `query` and its method `page(&self)`.
macro_rules! lists {
    ($name:ident => $entry:ty) => {
        $crate::changes::awaitable!($name => model::Listing<$entry>);

        impl $name {
            /// All entries from here on, however many there are: the stream asks for the next page
            /// when the one before is read, and holds no more than one. An error is its last item;
            /// what came before it is sound. [`Self::limit`] is the size of the pages.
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

            /// As [`Self::all`], without the names that a delimiter folds.
            pub fn entries(
                self,
            ) -> futures::stream::BoxStream<'static, Result<$entry, $crate::Error>> {
                let entry = |item: model::ListedName<$entry>| async move { Ok(item.entry()) };
                Box::pin(futures::TryStreamExt::try_filter_map(self.all(), entry))
            }

            /// A page, which has something unless it is the last: a server ends one early where it
            /// reads through much that was deleted.
            async fn run(mut self) -> Result<model::Listing<$entry>, $crate::Error> {
                loop {
                    let page = self.page().await?;
                    match page.next {
                        Some(next) if page.items.is_empty() => self = self.resume(next),
                        _ => return Ok(page),
                    }
                }
            }

            /// Only names that start with this.
            pub fn prefix(mut self, prefix: impl Into<String>) -> Self {
                self.query.prefix = prefix.into();
                self
            }

            /// Folds names that have this behind the prefix into one entry.
            pub fn delimiter(mut self, delimiter: impl Into<String>) -> Self {
                self.query.delimiter = delimiter.into();
                self
            }

            /// Only names after this one (before it in reverse), exclusive.
            pub fn marker(mut self, marker: impl Into<String>) -> Self {
                self.query.marker = marker.into();
                self
            }

            /// Only names before this one (after it in reverse), exclusive.
            pub fn end_marker(mut self, end_marker: impl Into<String>) -> Self {
                self.query.end_marker = end_marker.into();
                self
            }

            /// The last name first, and of each name the oldest version.
            pub fn reverse(mut self, reverse: bool) -> Self {
                self.query.reverse = reverse;
                self
            }

            /// Most entries of the page; the server may give fewer.
            pub fn limit(mut self, limit: u32) -> Self {
                self.query.limit = limit;
                self
            }

            /// Goes on where the page before ended: its [`Listing::next`](model::Listing).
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

/// Entries of a page unless the caller asks for another number.
pub(crate) const DEFAULT_LIMIT: u32 = 1000;
