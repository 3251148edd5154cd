//! Finds the Swift large objects and symlinks that a copy or a move would break.
//!
//! References have no index, and an ordinary move must not list its whole container. So the search covers the moved
//! folder, the names from which clients derive those of segments, and one page of the container. Only a typical name of
//! a segment has the whole container listed.

use super::InContainer;
use crate::{
    Error,
    api::transfer::{
        references::{Reference, ReferenceKind, if_readable, in_use, refusal},
        segments::SegmentName,
    },
};
use boxed::boxed;
use model::{
    ContainerName, ErrorKind, ListedName, Listing, ObjectEntry, ObjectName, Version, redirects_of,
};
use std::collections::{BTreeMap, BTreeSet};

const PROBLEM: &str = "is found by their present names in this folder";

/// In a container of at most this many objects, every reference is found.
const PAGE_SIZE: u32 = 1000;

/// The manifests and symlinks that refer to some objects of one container.
///
/// Add the folders and the names of a transfer, [search](Self::search), and then check each name. Do so before anything
/// moves, because a manifest is found by its name.
#[doc(hidden)]
pub struct References {
    source: InContainer,
    /// Where referrers remain to be looked for, and where that is done.
    pending: BTreeSet<(ContainerName, Place)>,
    searched: BTreeSet<(ContainerName, Place)>,
    /// The containers that had to be searched wholly, but that the caller may not read.
    denied: BTreeSet<ContainerName>,
    /// The referrers that refer into their own added folder. Their copies would depend on the original.
    inner_referrers: BTreeSet<ObjectName>,
    /// Each name that is referred to, and the path of one of its referrers.
    names: BTreeMap<String, String>,
    /// The same for the prefixes of dynamic large objects.
    prefixes: BTreeMap<String, String>,
}

/// A part of a container. Each kind sorts before those that it covers.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Place {
    All,
    FirstPage,
    Object(String),
}

type Page = Listing<ObjectEntry>;

/// Where the page before ended.
type Marker = Option<(String, Option<Version>)>;

impl References {
    /// Sends no request.
    pub fn new(source: &InContainer) -> Self {
        Self {
            source: source.clone(),
            pending: BTreeSet::new(),
            searched: BTreeSet::new(),
            denied: BTreeSet::new(),
            inner_referrers: BTreeSet::new(),
            names: BTreeMap::new(),
            prefixes: BTreeMap::new(),
        }
    }

    /// Lists a whole folder, finds the references within it, and adds its objects. A copy needs no search after this.
    #[boxed]
    pub async fn add_folder(&mut self, folder: &str) -> Result<(), Error> {
        let source = self.source.clone();
        let mut after = None;
        loop {
            let page = source.page_for_references(folder, after).await?;
            for entry in page.items.into_iter().filter_map(ListedName::entry) {
                self.add_places(&entry.name, Some(folder));
                for reference in source.references_of(&entry).await? {
                    let is_within = reference.name.starts_with(folder) || reference.covers(folder);
                    if is_within && reference.is_in(&source.account, &source.container) {
                        self.inner_referrers.insert(entry.name.clone());
                    }
                    self.insert(&source, entry.name.as_str(), reference);
                }
            }
            after = page.next;
            if after.is_none() {
                return Ok(());
            }
        }
    }

    /// Adds an object that is to move.
    pub fn add_name(&mut self, name: &ObjectName) {
        self.add_places(name, None);
    }

    /// Notes where the referrers of an object may be, except within a folder that is `listed` anyway.
    fn add_places(&mut self, name: &ObjectName, listed: Option<&str>) {
        let container = &self.source.container;
        let segment = SegmentName::new(container, name);
        let is_listed = |name: &str| {
            segment.home == *container && listed.is_some_and(|folder| name.starts_with(folder))
        };
        let manifests = segment.manifests().filter(|name| !is_listed(name));
        let mut places = Vec::from_iter(manifests.map(|name| Place::Object(name.to_owned())));
        if !is_listed("") {
            places.push(if segment.is_typical() { Place::All } else { Place::FirstPage });
        }
        self.pending.extend(places.into_iter().map(|place| (segment.home.clone(), place)));
        if segment.home != *container && listed != Some("") {
            self.pending.insert((container.clone(), Place::FirstPage));
        }
    }

    /// Looks for the referrers of what was added since the last search. It can be repeated after a failure.
    #[boxed]
    pub async fn search(&mut self) -> Result<(), Error> {
        while let Some(next) = self.pending.first().cloned() {
            let (container, place) = &next;
            let is_covered = self.searched.contains(&(container.clone(), Place::All))
                && !self.denied.contains(container);
            if !is_covered && !self.searched.contains(&next) {
                let home = self.source.client.container(&self.source.account, container);
                match self.search_place(&home, place).await {
                    Err(Error::Denied(_)) if *place == Place::All => {
                        self.denied.insert(container.clone());
                    }
                    Err(Error::Denied(_)) => {}
                    // The move itself reports a missing source.
                    Err(error) if error.kind() == ErrorKind::NotFound => {}
                    result => result?,
                }
            }
            self.pending.remove(&next);
            self.searched.insert(next);
        }
        Ok(())
    }

    async fn search_place(&mut self, home: &InContainer, place: &Place) -> Result<(), Error> {
        if let Place::Object(name) = place {
            let references = home.client.references_by_name((&home.account, &home.container), name);
            for reference in references.await? {
                self.insert(home, name, reference);
            }
            return Ok(());
        }
        let mut after = None;
        loop {
            let page = match place {
                Place::All => home.page("", after, true).await?,
                _ => home.page_for_references("", after).await?,
            };
            for entry in page.items.into_iter().filter_map(ListedName::entry) {
                for reference in home.references_of(&entry).await? {
                    self.insert(home, entry.name.as_str(), reference);
                }
            }
            after = page.next;
            if after.is_none() || *place == Place::FirstPage {
                return Ok(());
            }
        }
    }

    fn insert(&mut self, home: &InContainer, referrer: &str, reference: Reference) {
        if !reference.is_in(&self.source.account, &self.source.container) {
            return;
        }
        let referred = match reference.kind {
            ReferenceKind::Prefix => &mut self.prefixes,
            ReferenceKind::Segment | ReferenceKind::Nested => &mut self.names,
        };
        referred.insert(reference.name, format!("{}/{referrer}", home.container));
    }

    /// Fails unless the added folders can be copied wholly.
    pub fn check_folders(&self) -> Result<(), Error> {
        self.inner_referrers.first().map_or(Ok(()), |name| Err(refusal(name, PROBLEM)))
    }

    pub(super) fn check_copy(&self, name: &ObjectName) -> Result<(), Error> {
        if self.inner_referrers.contains(name) { Err(refusal(name, PROBLEM)) } else { Ok(()) }
    }

    /// Fails if the move of an added object would break a reference.
    pub fn check_move(&self, name: &ObjectName) -> Result<(), Error> {
        self.check_copy(name)?;
        let text = name.as_str();
        let prefixes = (0..=text.len()).filter_map(|end| self.prefixes.get(text.get(..end)?));
        // The prefix of a dynamic large object may cover its own name.
        let own_path = format!("{}/{name}", self.source.container);
        let mut referrers = self.names.get(text).into_iter().chain(prefixes);
        if let Some(referrer) = referrers.find(|referrer| **referrer != own_path) {
            return Err(in_use(name, referrer));
        }
        let segment = SegmentName::new(&self.source.container, name);
        if segment.is_typical() && self.denied.contains(&segment.home) {
            return Err(Error::invalid(format!(
                "{name} stays, because it is named like a segment of a Swift large object in \
                 bucket {0}: move it as a user who may list and read all of {0}, or copy it",
                segment.home
            )));
        }
        Ok(())
    }
}

impl InContainer {
    async fn references_of(&self, entry: &ObjectEntry) -> Result<Vec<Reference>, Error> {
        let (client, container) = (&self.client, (&self.account, &self.container));
        let found = match &entry.properties {
            Some(properties) if !redirects_of(properties).is_empty() => {
                if_readable(Box::pin(client.references(container, &entry.name, properties)).await)
            }
            None if entry.size == 0 || entry.notes.bytes.is_some() => {
                client.references_by_name(container, entry.name.as_str()).await
            }
            _ => return Ok(Vec::new()),
        };
        found.map_err(|error| {
            error.after(&format!("cannot tell what {}/{} refers to", self.container, entry.name))
        })
    }

    /// A page with properties or, if the caller may not read every object, without them.
    async fn page_for_references(&self, prefix: &str, after: Marker) -> Result<Page, Error> {
        match self.page(prefix, after.clone(), true).await {
            Err(Error::Denied(_)) => self.page(prefix, after, false).await,
            result => result,
        }
    }

    async fn page(&self, prefix: &str, after: Marker, properties: bool) -> Result<Page, Error> {
        let list = self.list_objects().prefix(prefix).properties(properties).limit(PAGE_SIZE);
        list.resume(after.unwrap_or_default()).page().await
    }
}
