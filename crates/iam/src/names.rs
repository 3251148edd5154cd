//! Pages of the names of an account's identities.

use crate::access::{IamAccess, store_error};
use client::admin::NamePage;
use gateway::s3::error::Result;
use model::{Identity, IdentityKind, IdentityName, iam::BUILT_IN_POLICIES};
use s3::iam::name_order;

/// A page of names, and the first name of the next page.
pub struct Names<T> {
    /// The names, in order.
    pub names: Vec<T>,
    /// `None` on the last page.
    pub next: Option<T>,
}

impl<T> Names<T> {
    /// Moves the names beyond `limit` to the next page.
    fn truncated(mut self, limit: usize) -> Self {
        if self.names.len() > limit {
            self.next = self.names.drain(limit..).next();
        }
        self
    }
}

impl Names<String> {
    /// Adds the built-in policies that belong on this page, which begins at `first`.
    pub fn with_built_in_policies(mut self, first: &str, path_prefix: &str, limit: usize) -> Self {
        let is_on_page = |name: &&str| {
            "/".starts_with(path_prefix)
                && name_order(name) >= name_order(first)
                && self.next.as_ref().is_none_or(|next| name_order(name) < name_order(next))
        };
        let built_in = BUILT_IN_POLICIES.into_iter().map(|(name, _)| name).filter(is_on_page);
        self.names.extend(built_in.map(str::to_owned));
        self.names.sort_by_cached_key(|name| name_order(name));
        self.truncated(limit)
    }
}

impl IamAccess<'_> {
    /// The identities of a kind below a path from `first` on, with the built-in policies, sorted regardless of case.
    pub async fn names(
        &self,
        kind: IdentityKind,
        first: &str,
        path_prefix: &str,
        limit: usize,
    ) -> Result<Names<String>> {
        let stored = Box::pin(self.stored_names(kind, first, path_prefix, limit)).await?;
        Ok(match kind {
            IdentityKind::Policy => stored.with_built_in_policies(first, path_prefix, limit),
            _ => stored,
        })
    }

    /// Like [`Self::names`], without the built-in policies.
    pub(super) async fn stored_names(
        &self,
        kind: IdentityKind,
        first: &str,
        path_prefix: &str,
        limit: usize,
    ) -> Result<Names<String>> {
        let iam = self.client.iam();
        let page = iam.names_from(&self.name(kind, first), path_prefix, limit as u32).await;
        let NamePage { names, next, .. } = page.map_err(store_error)?;
        let names = names.into_iter().map(|name| name.name).collect();
        Ok(Names { names, next: next.map(|next| next.name) })
    }

    /// The members of a group or the holders of a policy, by kind and name, from a kind and name on.
    pub async fn holders(
        &self,
        target: &Identity,
        (kind, first): (IdentityKind, &str),
        limit: usize,
    ) -> Result<Names<IdentityName>> {
        let iam = self.client.iam();
        let page = iam.holders_from(&target.name, &self.name(kind, first), limit as u32).await;
        let NamePage { names, next, .. } = page.map_err(store_error)?;
        Ok(Names { names, next })
    }
}
