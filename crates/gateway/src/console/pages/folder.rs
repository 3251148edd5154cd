//! A page of the names in a folder. It is neither sorted nor searched: both would read everything.

use crate::{
    console::{
        call::Call,
        failure::Result,
        links::Folder,
        names::{Markup, name, spelled},
        pages::{
            files::PAGE,
            pieces::{Uploads, crumbs},
        },
        reply::{self, Outcome, Section},
        selection::Chosen,
        words::{count, human, moment},
    },
    objects::whole,
};
use askama::Template;
use client::{ListedName, ObjectEntry, Upload, UploadsQuery};
use model::Right;

/// Open uploads that are listed.
const MOST_OPEN: u32 = 20;

#[derive(Template)]
#[template(path = "folder.html")]
struct Listing<'a> {
    folder: &'a Folder,
    crumbs: Markup,
    title: Markup,
    contents: String,
    uploads: Option<Markup>,
    left: Vec<Left>,
    begin: &'a str,
    keeps_versions: bool,
    with_deleted: bool,
    rows: Vec<Row>,
    next: Option<String>,
    /// The value that chooses the whole folder.
    all: String,
}

struct Row {
    name: Markup,
    label: String,
    value: String,
    link: String,
    is_folder: bool,
    size: String,
    changed: String,
}

/// An upload that is not complete.
struct Left {
    name: Markup,
    state: String,
    abort: String,
}

/// The page.
pub async fn show(call: &Call) -> Outcome {
    let (folder, begin, with_deleted) =
        (call.folder()?, call.text("begin"), call.query.has("deleted"));
    let list = call.client().list_objects(&folder.account, &folder.container);
    let list =
        list.prefix([&folder.prefix, begin].concat()).delimiter("/").with_deleted(with_deleted);
    let list = async { Ok(list.marker(call.text("after")).limit(PAGE).await?) };
    let (container, page, left) =
        Box::pin(futures::future::try_join3(call.container(&folder), list, left(call, &folder)))
            .await?;
    let mut levels = folder.levels();
    let title = levels.pop().unwrap_or_default().0;
    let deleted = if with_deleted { "on" } else { "" };
    let listing = Listing {
        folder: &folder,
        crumbs: crumbs(levels),
        title: name(title),
        contents: format!(
            "{}, {}",
            count(container.live_objects, "object"),
            human(container.live_bytes)
        ),
        uploads: call.may(Right::Write).then(|| Uploads::to(&folder, false)),
        left,
        begin,
        keeps_versions: container.versioning.has_ids(),
        with_deleted,
        rows: page.items.iter().map(|item| row(&folder, item)).collect(),
        next: page.next.map(|(after, _)| {
            folder.link("folder", &[("begin", begin), ("deleted", deleted), ("after", &after)])
        }),
        all: Chosen::Folder(folder.prefix.clone()).value(),
    };
    reply::page(Section::Files, title, &listing)
}

fn row(folder: &Folder, item: &ListedName<ObjectEntry>) -> Row {
    let (chosen, link, size, changed) = match item {
        ListedName::Prefix(prefix) => (
            Chosen::Folder(prefix.clone()),
            folder.at(prefix).link("folder", &[]),
            "folder".to_owned(),
            String::new(),
        ),
        ListedName::Entry(entry) => {
            let size = if entry.marker {
                "deleted".to_owned()
            } else {
                human(whole::listed(entry).0.size)
            };
            let link = folder.at("").link("object", &[("name", entry.name.as_str())]);
            (Chosen::Object(entry.name.to_string()), link, size, moment(entry.modified))
        }
    };
    let rest = chosen.name().strip_prefix(&folder.prefix).unwrap_or(chosen.name());
    let is_folder = matches!(chosen, Chosen::Folder(_));
    Row {
        name: name(rest),
        label: spelled(rest),
        value: chosen.value(),
        link,
        is_folder,
        size,
        changed,
    }
}

async fn left(call: &Call, folder: &Folder) -> Result<Vec<Left>> {
    if !call.may(Right::Write) {
        return Ok(Vec::new());
    }
    let query =
        UploadsQuery { prefix: folder.prefix.clone(), limit: MOST_OPEN, ..UploadsQuery::default() };
    let page = call.client().list_uploads(&folder.account, &folder.container, query).await?;
    let left = |Upload { object, id, bytes, created, .. }: Upload| Left {
        name: name(object.as_str().strip_prefix(&folder.prefix).unwrap_or(object.as_str())),
        state: format!("{} since {}", human(bytes), moment(created)),
        abort: folder
            .link("upload-abort", &[("name", object.as_str()), ("upload", &id.to_string())]),
    };
    Ok(page.items.into_iter().filter_map(ListedName::entry).map(left).collect())
}

/// Shows the names with a beginning. A form with GET would lose the folder, or change its line breaks.
pub async fn filter(call: &Call) -> Outcome {
    reply::see(
        &call
            .folder()?
            .link("folder", &[("begin", call.text("begin")), ("deleted", call.text("deleted"))]),
    )
}
