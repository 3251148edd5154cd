//! The objects that hold the data of a Swift large object or symlink.
//!
//! A transfer takes only the manifest or the link, whose references stay as they are. So it must not replace or move what
//! they name, or pass for an independent copy.

use super::{Transfer, segments::SegmentName};
use crate::{Client, Error};
use model::{AccountName, ContainerName, Object, ObjectName, Properties, redirects_of};
use serde::Deserialize;

/// How many manifests and symlinks are followed from one source.
const MAX_FOLLOWED: usize = 1000;

/// What a manifest or a symlink names.
#[derive(PartialEq, Eq)]
pub(crate) struct Reference {
    account: AccountName,
    container: ContainerName,
    pub(crate) name: String,
    pub(crate) kind: ReferenceKind,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ReferenceKind {
    /// An ordinary object.
    Segment,
    /// All objects whose names begin with the name.
    Prefix,
    /// An object that may have references of its own.
    Nested,
}

/// An entry of a static large object's manifest. Inline data has no name.
#[derive(Deserialize)]
struct ManifestEntry {
    name: Option<String>,
    #[serde(default)]
    sub_slo: bool,
}

impl Reference {
    /// Parses `container/name`.
    fn parse(account: &AccountName, path: &str, kind: ReferenceKind) -> Option<Self> {
        let (container, name) = path.trim_start_matches('/').split_once('/')?;
        let container = container.parse().ok()?;
        Some(Self { account: account.clone(), container, name: name.to_owned(), kind })
    }

    fn of_symlink(account: &AccountName, properties: &Properties) -> Option<Self> {
        let path = unescape(properties.get("swift:x-symlink-target")?)?;
        let account = match properties.get("swift:x-symlink-target-account") {
            Some(name) => name.strip_prefix("AUTH_").unwrap_or(name).parse().ok()?,
            None => account.clone(),
        };
        Self::parse(&account, &path, ReferenceKind::Nested)
    }

    fn of_dynamic_manifest(account: &AccountName, properties: &Properties) -> Option<Self> {
        let path = unescape(properties.get("swift:x-object-manifest")?)?;
        Self::parse(account, &path, ReferenceKind::Prefix)
    }

    pub(crate) fn is_in(&self, account: &AccountName, container: &ContainerName) -> bool {
        self.account == *account && self.container == *container
    }

    pub(crate) fn covers(&self, name: &str) -> bool {
        match self.kind {
            ReferenceKind::Prefix => name.starts_with(&self.name),
            ReferenceKind::Segment | ReferenceKind::Nested => name == self.name,
        }
    }
}

impl Client {
    /// What an object with these properties refers to, also through other manifests and symlinks that the caller may read.
    pub(crate) async fn references(
        &self,
        (account, container): (&AccountName, &ContainerName),
        name: &ObjectName,
        properties: &Properties,
    ) -> Result<Vec<Reference>, Error> {
        let mut all = self.direct_references((account, container), name, properties).await?;
        let (mut next, mut followed) = (0, 0);
        while followed < MAX_FOLLOWED
            && let Some(reference) = all.get(next)
        {
            next += 1;
            if reference.kind != ReferenceKind::Nested {
                continue;
            }
            followed += 1;
            let mut nested = if_readable(self.nested_references(reference).await)?;
            nested.retain(|it| it.kind != ReferenceKind::Nested || !all.contains(it));
            all.extend(nested);
        }
        Ok(all)
    }

    /// Like [`Self::references`], for a name that may be missing, invalid, or not readable by the caller.
    pub(crate) async fn references_by_name(
        &self,
        (account, container): (&AccountName, &ContainerName),
        name: &str,
    ) -> Result<Vec<Reference>, Error> {
        let Ok(name) = name.parse::<ObjectName>() else { return Ok(Vec::new()) };
        let references = async {
            let object = self.show_object(account, container, &name).await?;
            self.references((account, container), &name, &object.properties).await
        };
        if_readable(Box::pin(references).await)
    }

    async fn nested_references(&self, reference: &Reference) -> Result<Vec<Reference>, Error> {
        let Reference { account, container, name, .. } = reference;
        let Ok(name) = name.parse::<ObjectName>() else { return Ok(Vec::new()) };
        let object = self.show_object(account, container, &name).await?;
        self.direct_references((account, container), &name, &object.properties).await
    }

    async fn direct_references(
        &self,
        (account, container): (&AccountName, &ContainerName),
        name: &ObjectName,
        properties: &Properties,
    ) -> Result<Vec<Reference>, Error> {
        let mut references = Vec::from_iter(Reference::of_symlink(account, properties));
        references.extend(Reference::of_dynamic_manifest(account, properties));
        if properties.contains_key("swift:slo") {
            let manifest = self.get_object(account, container, name).await?.bytes().await?;
            // An invalid manifest serves no data.
            let entries: Vec<ManifestEntry> = serde_json::from_slice(&manifest).unwrap_or_default();
            references.extend(entries.into_iter().filter_map(|entry| {
                let kind =
                    if entry.sub_slo { ReferenceKind::Nested } else { ReferenceKind::Segment };
                Reference::parse(account, &entry.name?, kind)
            }));
        }
        Ok(references)
    }
}

impl Transfer {
    /// Rejects a manifest or symlink that would leave its container, or replace an object that it refers to.
    pub(super) async fn check_references(&self, source: &Object) -> Result<(), Error> {
        if redirects_of(&source.properties).is_empty() {
            return Ok(());
        }
        if !self.is_within_container() {
            return Err(refusal(&self.from, "would not follow it into another bucket"));
        }
        let (account, container) = (&self.source.account, &self.source.container);
        let references =
            self.client.references((account, container), &self.from, &source.properties);
        let is_target =
            |it: &Reference| it.is_in(account, container) && it.covers(self.to.as_str());
        if self.from != self.to && Box::pin(references).await?.iter().any(is_target) {
            return Err(Error::invalid(format!(
                "{} is a Swift large object or symlink that takes its data from {}: choose another \
                 target",
                self.from, self.to
            )));
        }
        Ok(())
    }

    /// Rejects the move of a dynamic large object whose own data, of `size` bytes, is one of its segments.
    pub(super) fn check_own_data(&self, properties: &Properties, size: u64) -> Result<(), Error> {
        let (account, container) = (&self.source.account, &self.source.container);
        let is_own_segment = Reference::of_dynamic_manifest(account, properties)
            .is_some_and(|it| it.is_in(account, container) && it.covers(self.from.as_str()));
        if is_own_segment && size > 0 {
            return Err(refusal(&self.from, "includes its own, by its present name"));
        }
        Ok(())
    }

    /// Rejects the move of a segment whose name leads to its manifest. It lists nothing, because programs rename many
    /// objects one by one.
    pub(super) async fn check_manifests(&self) -> Result<(), Error> {
        let (account, container) = (&self.source.account, &self.source.container);
        let segment = SegmentName::new(container, &self.from);
        if !segment.is_numbered() {
            return Ok(());
        }
        let is_source =
            |it: &Reference| it.is_in(account, container) && it.covers(self.from.as_str());
        for manifest in Vec::from_iter(segment.manifests()) {
            let references = self.client.references_by_name((account, &segment.home), manifest);
            if references.await?.iter().any(is_source) {
                return Err(in_use(&self.from, &format!("{}/{manifest}", segment.home)));
            }
        }
        Ok(())
    }
}

/// The error for an object whose move would break `referrer`, a path of the form `container/name`.
pub(crate) fn in_use(name: &ObjectName, referrer: &str) -> Error {
    Error::invalid(format!(
        "{name} stays, because the Swift large object or symlink {referrer} takes its data from \
         it: leave it out, or first download {referrer} and upload it as an ordinary object"
    ))
}

/// The error for a manifest or symlink whose data a transfer cannot take along.
pub(crate) fn refusal(name: &ObjectName, problem: &str) -> Error {
    Error::invalid(format!(
        "{name} is a Swift large object or symlink, whose data is in other objects and {problem}: \
         download it, and upload it as an ordinary object"
    ))
}

/// Takes an object that is missing, or that the caller may not read, for one without references.
pub(crate) fn if_readable(result: Result<Vec<Reference>, Error>) -> Result<Vec<Reference>, Error> {
    match result {
        Err(
            Error::NoSuchAccount(_)
            | Error::NoSuchContainer(_)
            | Error::NoSuchObject(_)
            | Error::Denied(_),
        ) => Ok(Vec::new()),
        result => result,
    }
}

/// Decodes `%XX`.
fn unescape(text: &str) -> Option<String> {
    let mut pieces = text.split('%');
    let mut bytes = pieces.next()?.as_bytes().to_vec();
    for piece in pieces {
        match piece.get(..2).and_then(|digits| hex::decode(digits).ok()) {
            Some(byte) => bytes.extend(byte.into_iter().chain(piece[2..].bytes())),
            None => bytes.extend(format!("%{piece}").bytes()),
        }
    }
    String::from_utf8(bytes).ok()
}
