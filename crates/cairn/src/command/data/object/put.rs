//! `cairn object put`.

use super::{
    ObjectContext,
    perfdata::{self, Perfdata},
    source,
    tree::mode::{self, FileMode},
};
use crate::{
    arguments::PutArgs,
    command::{
        common::{input, locks, session, timestamp},
        data::report::{self, Change, Verb},
    },
    failure::usage,
    output::{printable, words},
};
use client::{Stored, types::Timings};
use gateway::media_type;
use model::{Condition, ObjectName, PolicyName, Precondition};
use serde::Serialize;
use std::path::Path;
use tokio::time::Instant;

/// The object that was stored, for `--json`.
#[derive(Serialize)]
struct UploadView<'a> {
    #[serde(flatten)]
    change: Change,
    account: &'a str,
    container: &'a str,
    object: &'a str,
    /// Null after an append, because the hash of the whole object is then unknown.
    etag: Option<String>,
    #[serde(flatten)]
    stored: &'a Stored,
    /// Whether the data is not packed yet. `tolerance` then counts metadata nodes.
    waiting: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    perfdata: Option<Perfdata>,
}

pub async fn run(context: &ObjectContext, args: PutArgs) -> anyhow::Result<()> {
    let container = input::container(&args.container)?;
    let object = input::object(&args.object)?;
    let mut properties = input::properties(&args.properties)?;
    let policy: Option<PolicyName> = args.policy.map(|p| p.parse()).transpose()?;
    let delete_at = match args.delete_at {
        Some(at) => Some(timestamp::parse_future(
            &at,
            session::now(&context.client).await?,
            context.output,
        )?),
        None => None,
    };
    let lock = locks::requested_version_lock(&args.lock, &context.client, context.output).await?;
    // The argument parser guarantees a file here.
    let file = args.file.ok_or_else(|| usage!("a file is missing"))?;
    let mime_type = match args.mime_type {
        Some(argument) => input::mime_type(&argument)?,
        None => guess_media_type(&object, &file),
    };
    if args.append {
        context.require_own_data(&container, &object, None).await?;
    }
    let (source, metadata) = source::open(&file, context.output).await?;
    let change = Change::new(Verb::Store, &file.display(), args.tree.dry_run);
    let change = change.with_target(&report::url(&container, &object));
    if args.tree.dry_run {
        if !args.create_bucket {
            context.require_container(&container).await?;
        }
        return Ok(change.show(context.output)?);
    }
    // Without its mode, a private file would come back readable by everybody.
    if let Some(file_mode) = metadata.as_ref().map(FileMode::of)
        && !file_mode.is_usual()
        && !args.append
    {
        properties.entry(mode::PROPERTY.to_owned()).or_insert_with(|| file_mode.to_property());
    }

    let (client, account) = (&context.client, &context.account);
    let put = match args.append {
        true => client.append_object(account, &container, &object, source),
        false => client.put_object(account, &container, &object, source),
    };
    let put = put.properties(properties).mime_type(mime_type);
    let mut put = put.autocreate(args.create_bucket).md5(!args.no_md5);
    if let Some(policy) = policy {
        put = put.policy(policy);
    }
    if args.encrypt {
        put = put.encrypt();
    }
    if let Some(name) = args.kms_key {
        put = put.kms_key(name);
    }
    if let Some(etag) = args.etag {
        put = put.expect_etag(etag);
    }
    if let Some(seconds) = delete_at {
        put = put.delete_at(seconds);
    }
    if let Some(id) = &args.content_id {
        put = put.content(input::content_id(id)?);
    }
    if let Some(lock) = lock {
        put = put.lock(lock);
    }
    if args.if_absent {
        put = put.condition(Condition::Latest(Precondition::Absent));
    }
    if let Some(deadline) = args.deadline {
        put = put.deadline(Instant::now() + deadline.0);
    }
    let timings = args.perfdata.then(Timings::default);
    if let Some(timings) = &timings {
        put = put.timings(timings);
    }
    let stored = put.await.map_err(|error| match error {
        client::Error::Source(_) => anyhow::Error::new(error).context(file.display().to_string()),
        error => error.into(),
    })?;
    for failure in &stored.failures {
        context.output.note(&format!("note: {failure}"));
    }
    let view = UploadView {
        change: change.with_bytes(stored.size),
        account: context.account.as_str(),
        container: container.as_str(),
        object: object.as_str(),
        etag: (stored.total == stored.size).then(|| stored.etag()),
        stored: &stored,
        waiting: stored.waiting,
        perfdata: perfdata::of(timings.as_ref()),
    };
    let details = lock.into_iter().flat_map(locks::version_phrases);
    let details = details.chain(
        delete_at.map(|at| format!("expires at {}", crate::output::time::rfc3339_from_seconds(at))),
    );
    let details: String = details.map(|phrase| format!("  {phrase}\n")).collect();
    Ok(context.output.show(&view, |view| view.text() + &details)?)
}

/// Guesses the media type from the object's name, else from the file's.
fn guess_media_type(object: &ObjectName, file: &Path) -> String {
    let known_type =
        |name: &str| Some(media_type::guess(name)).filter(|t| *t != media_type::UNKNOWN);
    let guessed = known_type(object.as_str()).or_else(|| known_type(&file.to_string_lossy()));
    guessed.unwrap_or(media_type::UNKNOWN).to_owned()
}

/// Describes the durability of inline data that is not packed yet.
fn inline_durability_text(tolerance: u64) -> String {
    let durability = match tolerance {
        0 => "is only as safe as the metadata".to_owned(),
        nodes => format!("survives the loss of {}", words::format_count(nodes, "metadata node")),
    };
    format!("  kept with the metadata for now; until it moves to the volumes, it {durability}\n")
}

impl UploadView<'_> {
    fn text(&self) -> String {
        let Stored { version, size, total, policy, tolerance, dropped, .. } = self.stored;
        let losses = match tolerance {
            0 => "no loss".to_owned(),
            // Not "disks": several volumes may be on one.
            n => format!("the loss of {}", words::format_count((*n).into(), "volume")),
        };
        let has_chunks = *size > 0 && !self.waiting;
        let losses = match (has_chunks, &self.etag) {
            (false, _) => String::new(),
            (true, Some(_)) => format!(", survives {losses}"),
            // An append does not check the earlier data.
            (true, None) => format!(", the new bytes survive {losses}"),
        };
        let (object, container) = (printable(self.object), printable(self.container));
        let (bytes, total) = (words::format_bytes(*size), words::format_bytes(*total));
        let mut text = match &self.etag {
            Some(etag) => format!(
                "stored {object} in {container}: {bytes}, policy {policy}{losses}\n  \
                 etag {etag}, version {version}\n"
            ),
            None => format!(
                "appended {bytes} to {object} in {container}: now {total}, policy {policy}{losses}\n  \
                 version {version}\n"
            ),
        };
        if self.waiting {
            text.push_str(&inline_durability_text((*tolerance).into()));
        }
        if *dropped > 0 {
            let chunks = words::format_count(u64::from(*dropped), "chunk");
            text.push_str(&format!("  missing: {chunks}, to be rebuilt\n"));
        }
        if let Some(perf) = &self.perfdata {
            text.push_str(&perfdata::text(perf));
        }
        text
    }
}
