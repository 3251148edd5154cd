//! `cairn object list`.

use super::{Place, view};
use crate::{
    arguments::ObjectListArgs,
    command::{given, listing, locks},
    output::{size, time},
};
use gateway::whole;
use model::{ObjectEntry, Version, VersionId};

pub async fn run(place: &Place, args: &ObjectListArgs) -> anyhow::Result<()> {
    let container = given::container(&args.container)?;
    let mut wanted = listing::Wanted::new(&args.list)?.behind(args.version_marker.map(Version));
    let versions = args.versions || args.deleted || args.with_deleted;
    let mut columns = vec![">SIZE", "MODIFIED"];
    if versions {
        columns.extend([">VERSION", "STATE"]);
    }
    columns.push("NAME");
    columns.extend(args.properties.then_some("PROPERTIES"));
    columns.extend(args.tags.then_some("TAGS"));
    let mut first = true;
    while let Some((limit, next)) = wanted.next_page() {
        let mut page = place
            .client
            .list_objects(&place.account, &container)
            .prefix(&wanted.prefix)
            .delimiter(&wanted.delimiter)
            .marker(&wanted.marker)
            .end_marker(&wanted.end_marker)
            .reverse(wanted.reverse)
            .versions(args.versions)
            .deleted(args.deleted)
            .with_deleted(args.with_deleted)
            .properties(args.properties)
            .tags(args.tags)
            .limit(limit);
        if let Some(next) = next {
            page = page.resume(next);
        }
        let page = wanted.take(page.await?);
        let row = |entry: &ObjectEntry| row(entry, versions);
        listing::show(place.output, &page, &columns, first, row, view::entry)?;
        first = false;
    }
    Ok(())
}

fn row(entry: &ObjectEntry, versions: bool) -> Vec<String> {
    let size = match entry.marker {
        true => "-".to_owned(),
        false => size::human(whole::listed(entry).0.size),
    };
    let mut row = vec![size, time::rfc3339(entry.modified)];
    if versions {
        row.extend([entry.version.to_string(), state(entry)]);
    }
    row.push(entry.name.to_string());
    row.extend(entry.properties.iter().chain(&entry.tags).map(view::pairs));
    row
}

fn state(entry: &ObjectEntry) -> String {
    let mut phrases = vec![match (entry.marker, entry.latest, entry.current_until) {
        (true, true, _) => "deleted".to_owned(),
        (true, false, _) => "marker".to_owned(),
        (false, true, None) => "latest".to_owned(),
        (false, true, Some(until)) => format!("latest until {}", time::second(until)),
        (false, false, _) => "old".to_owned(),
    }];
    if entry.id == Some(VersionId::Null) {
        phrases.push("null".to_owned());
    }
    phrases.extend(locks::version_phrases(entry.lock));
    phrases.join(", ")
}
