//! `cairn object put`.

use super::{Place, perfdata, perfdata::Perfdata, source};
use crate::{
    arguments::PutArgs,
    command::{given, locks, session},
    failure::usage,
    output::{printable, size},
};
use client::{Stored, Timings};
use gateway::media_type;
use model::{ObjectName, PolicyName, Precondition};
use serde::Serialize;
use std::path::Path;
use tokio::time::Instant;

/// The object that was stored, for `--json`.
#[derive(Serialize)]
struct Done<'a> {
    account: &'a str,
    container: &'a str,
    object: &'a str,
    /// Null after an append: the hash of the whole is not known then.
    etag: Option<String>,
    #[serde(flatten)]
    stored: &'a Stored,
    /// Whether the content waits for a pack: `tolerance` counts metadata nodes then.
    waiting: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    perfdata: Option<Perfdata>,
}

pub async fn run(place: &Place, args: PutArgs) -> anyhow::Result<()> {
    let container = given::container(&args.container)?;
    let object = given::object(&args.object)?;
    let properties = given::properties(&args.properties)?;
    let policy: Option<PolicyName> = args.policy.map(|p| p.parse()).transpose()?;
    let delete_at = match args.delete_at {
        Some(at) => Some(given::time_to_come(&at, session::now(&place.client).await?)?),
        None => None,
    };
    let lock = locks::of_version(&args.lock, &place.client).await?;
    // The grammar lets nothing else through.
    let file = args.file.ok_or_else(|| usage!("a file is missing"))?;
    let mime_type = match args.mime_type {
        Some(given) => given::mime_type(&given)?,
        None => guessed(&object, &file),
    };
    if args.append {
        place.has_its_content(&container, &object, None).await?;
    }
    let source = source::open(&file, place.output).await?;

    let (client, account) = (&place.client, &place.account);
    let put = match args.append {
        true => client.append_object(account, &container, &object, source),
        false => client.put_object(account, &container, &object, source),
    };
    let put = put.properties(properties).mime_type(mime_type);
    let mut put = put.autocreate(!args.no_autocreate).md5(!args.no_md5);
    if let Some(policy) = policy {
        put = put.policy(policy);
    }
    if let Some(etag) = args.etag {
        put = put.expect_etag(etag);
    }
    if let Some(seconds) = delete_at {
        put = put.delete_at(seconds);
    }
    if let Some(id) = &args.content_id {
        put = put.content(given::content_id(id)?);
    }
    if let Some(lock) = lock {
        put = put.lock(lock);
    }
    if args.if_absent {
        put = put.precondition(Precondition::Absent);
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
        place.output.note(&format!("note: {failure}"));
    }
    let done = Done {
        account: place.account.as_str(),
        container: container.as_str(),
        object: object.as_str(),
        etag: (stored.total == stored.size).then(|| stored.etag()),
        stored: &stored,
        waiting: stored.waiting,
        perfdata: perfdata::of(timings.as_ref()),
    };
    Ok(place.output.show(&done, Done::text)?)
}

/// The media type that the name of an object tells, or else that of its file.
fn guessed(object: &ObjectName, file: &Path) -> String {
    let known = |name: &str| Some(media_type::guess(name)).filter(|t| *t != media_type::UNKNOWN);
    let guessed = known(object.as_str()).or_else(|| known(&file.to_string_lossy()));
    guessed.unwrap_or(media_type::UNKNOWN).to_owned()
}

/// The durability of a content that waits.
fn until_packed(tolerance: u64) -> String {
    let kept = match tolerance {
        0 => "does not survive the loss of a metadata disk".to_owned(),
        nodes => format!("survives the loss of {}", size::count(nodes, "metadata node")),
    };
    format!("  synced with the metadata; until it is packed, it {kept}\n")
}

impl Done<'_> {
    fn text(&self) -> String {
        let Stored { version, size, total, policy, tolerance, dropped, .. } = self.stored;
        let losses = match tolerance {
            0 => "no loss".to_owned(),
            1 => "1 loss".to_owned(),
            n => format!("{n} losses"),
        };
        let has_chunks = *size > 0 && !self.waiting;
        let losses = if has_chunks { format!(", survives {losses}") } else { String::new() };
        let (object, container) = (printable(self.object), printable(self.container));
        let (bytes, whole) = (size::human(*size), size::human(*total));
        let mut text = match &self.etag {
            Some(etag) => format!(
                "stored {object} in {container}: {bytes}, policy {policy}{losses}\n  \
                 etag {etag}, version {version}\n"
            ),
            None => format!(
                "added {bytes} to {object} in {container}: {whole} now, policy {policy}{losses}\n  \
                 version {version}\n"
            ),
        };
        if self.waiting {
            text.push_str(&until_packed((*tolerance).into()));
        }
        if *dropped > 0 {
            let chunks = size::count(u64::from(*dropped), "chunk");
            text.push_str(&format!("  missing: {chunks}, to be rebuilt\n"));
        }
        if let Some(measured) = &self.perfdata {
            text.push_str(&perfdata::text(measured));
        }
        text
    }
}
