//! Objects as they are shown.

use crate::{
    command::{account::properties_text, locks},
    output::{printable, size, time},
};
use gateway::whole::{self, Kind};
use model::{AccountName, ContainerName, Method, Object, ObjectEntry, Properties, VersionId};
use serde::Serialize;

/// A version of an object as machines see it: what listings show of it, its entity tag, and
/// where it is.
#[derive(Serialize)]
pub struct View<'a> {
    account: &'a str,
    container: &'a str,
    object: &'a str,
    #[serde(flatten)]
    entry: Entry<'a>,
    /// The kind of manifest or link, if the content is in other objects.
    kind: Option<Kind>,
    /// How the content is encoded; null where there is none.
    method: Option<Method>,
    properties: &'a Properties,
}

#[derive(Serialize)]
struct Entry<'a> {
    #[serde(flatten)]
    entry: &'a ObjectEntry,
    etag: Option<String>,
    /// Whether gateways give it the id `null`: a write replaces it while versions are paused.
    null_version: bool,
}

impl<'a> Entry<'a> {
    fn of(entry: &'a ObjectEntry, etag: Option<String>) -> Self {
        Self { entry, etag, null_version: entry.id == Some(VersionId::Null) }
    }
}

/// Properties or tags on one line.
pub fn pairs(pairs: &Properties) -> String {
    pairs.iter().map(|(key, value)| format!("{key}={value}")).collect::<Vec<_>>().join(" ")
}

/// The lines that only some versions have: their parts, owner, ends, lock and tags.
fn particulars(entry: &ObjectEntry) -> String {
    let mut lines = Vec::new();
    lines.extend(entry.parts.map(|parts| ("parts", parts.count.to_string())));
    lines.extend(entry.owner.as_ref().map(|owner| ("owner", printable(owner.as_str()))));
    lines.extend(entry.current_since.map(|at| ("current", format!("since {}", time::rfc3339(at)))));
    lines.extend(entry.current_until.map(|at| ("current", format!("until {}", time::second(at)))));
    let waits = entry.lock.expiry(entry.delete_at) != entry.delete_at;
    let waits = if waits { ", but not before its lock ends" } else { "" };
    lines.extend(entry.delete_at.map(|at| ("goes", format!("{}{waits}", time::second(at)))));
    lines.extend(locks::version_phrases(entry.lock).into_iter().map(|phrase| ("lock", phrase)));
    let tags = entry.tags.as_ref().filter(|tags| !tags.is_empty());
    lines.extend(tags.map(|tags| ("tags", printable(&pairs(tags)))));
    lines.iter().map(|(name, value)| format!("{name:12}{value}\n")).collect()
}

/// An entry of a listing as machines see it.
pub fn entry(entry: &ObjectEntry) -> serde_json::Value {
    let (entry, etag) = whole::listed(entry);
    serde_json::json!(Entry::of(&entry, etag))
}

impl<'a> View<'a> {
    /// Of a version.
    pub fn of(account: &'a AccountName, container: &'a ContainerName, object: &'a Object) -> Self {
        Self {
            account: account.as_str(),
            container: container.as_str(),
            object: object.entry.name.as_str(),
            entry: Entry::of(&object.entry, object.entry.etag()),
            kind: None,
            method: object.method,
            properties: &object.properties,
        }
    }

    /// With the entity tag of its content, which may be in other objects.
    pub fn standing_for(mut self, kind: Option<Kind>, etag: Option<String>) -> Self {
        (self.kind, self.entry.etag) = (kind, etag);
        self
    }

    /// For people.
    pub fn text(&self) -> String {
        let Entry { entry, etag, null_version } = &self.entry;
        let state = match (entry.marker, entry.latest) {
            (true, _) => ", a delete marker",
            (false, true) => ", the latest",
            (false, false) => "",
        };
        let null = if *null_version { ", the null version" } else { "" };
        let kind = self.kind.map_or(String::new(), |kind| format!(", a {kind}"));
        let method = self.method.map_or(String::new(), |method| format!(" ({method})"));
        let drained = if entry.drained { " (drained: its bytes are gone)" } else { "" };
        format!(
            "object      {}{kind}\ncontainer   {}\naccount     {}\nversion     {}{state}{null}\n\
             size        {} ({})\netag        {}\nmime type   {}\npolicy      {}{method}\n\
             content     {}{drained}\ncreated     {}\nmodified    {}\n{}{}",
            printable(self.object),
            printable(self.container),
            printable(self.account),
            entry.version,
            entry.size,
            size::human(entry.size),
            etag.as_deref().unwrap_or("unknown"),
            printable(&entry.mime_type),
            entry.policy,
            entry.content,
            time::rfc3339(entry.created),
            time::rfc3339(entry.modified),
            particulars(entry),
            properties_text(self.properties),
        )
    }
}
