//! The question before a bucket's setting deletes or publishes objects, and the counts in it.

use crate::{
    console::{
        bucket::UserBucket,
        failure::Result,
        format::{format_bytes, format_count},
        links::Folder,
        markup::Markup,
        pages::components::crumbs,
        public::public_apis,
        reply::{self, HandlerResult, Section},
        request::UserRequest,
    },
    objects::cluster_access::ClusterAccess,
    s3::jobs::listed_version,
};
use askama::Template;
use client::{ListedName, ObjectEntry, Versioning, Which};
use s3::{
    access::Policy,
    lifecycle::{DueActions, LifecycleConfig, LifecycleDay, LifecycleScan},
    settings::BucketSettings,
};

/// A count reads at most this many pages of versions, and then says "at least".
const MAX_PAGES: usize = 10;

const PAGE_SIZE: u32 = 1000;

/// A time at which every rule is due, in microseconds since 1970.
const FAR_FUTURE: u64 = u64::MAX / 2;

/// The fields of the settings' forms.
const FIELDS: [&str; 4] = ["do", "days", "versions", "text"];

/// What a setting would do to the objects that exist.
pub struct Question {
    heading: &'static str,
    effects: Vec<String>,
    note: &'static str,
    button: &'static str,
}

#[derive(Template)]
#[template(path = "confirm.html")]
struct ConfirmPage<'a> {
    crumbs: Markup,
    action: String,
    back: String,
    fields: Vec<(&'static str, &'a str)>,
    question: Question,
}

/// Whether the user has answered the question.
pub fn is_confirmed(request: &UserRequest) -> bool {
    request.query.has("sure")
}

/// Renders the question, with a form that repeats the request.
pub fn ask(request: &UserRequest, folder: &Folder, question: Question) -> HandlerResult {
    let sent = FIELDS.into_iter().filter(|field| request.query.has(field));
    let page = ConfirmPage {
        crumbs: crumbs(folder.breadcrumbs()),
        action: folder.link("settings", &[("sure", "yes")]),
        back: folder.link("settings", &[]),
        fields: sent.map(|field| (field, request.text(field))).collect(),
        question,
    };
    reply::page(Section::Files, "Settings", &page)
}

/// The question for a new bucket policy, or for its removal; `None` if no object becomes public.
pub fn for_policy(
    request: &UserRequest,
    bucket: &UserBucket<'_>,
    policy: Option<&Policy>,
) -> Option<Question> {
    let before = bucket.settings.policy.as_ref();
    let is_unchanged = before.map(Policy::text) == policy.map(Policy::text);
    let after =
        BucketSettings { policy: policy.cloned(), ..BucketSettings::clone(&bucket.settings) };
    let is_public = !public_apis(bucket, &after, request.context().bind).is_empty();
    // A Deny may have been all that kept strangers out of a bucket with a public ACL.
    let opens = policy.is_some_and(Policy::is_public) || before.is_some_and(Policy::has_deny);
    if is_unchanged || !is_public || !opens || bucket.objects == 0 {
        return None;
    }
    let mut effect = format!(
        "Anybody, without a key, gets access to up to {}",
        format_count(bucket.live_objects, "object")
    );
    if bucket.objects > bucket.live_objects {
        let older = format_count(bucket.objects - bucket.live_objects, "older version");
        effect += &format!(" and {older}");
    }
    Some(Question {
        heading: "Make the objects public?",
        effects: vec![effect + "."],
        note: "The same holds for objects that are added later.",
        button: "Make public",
    })
}

/// The question for new lifecycle rules; `None` if they delete nothing that exists, or nothing earlier than before.
pub async fn for_lifecycle(
    request: &UserRequest,
    bucket: &UserBucket<'_>,
    rules: &LifecycleConfig,
) -> Result<Option<Question>> {
    let before = bucket.settings.lifecycle.as_ref();
    let mut effects = Vec::new();
    if let Some(prefix) = rules.prefix_of_versions()
        && rules.expires_versions()
        && !before.is_some_and(|before| rules.only_relaxes(before))
    {
        let day = LifecycleDay::of(request.gateway.config.s3.lifecycle_day);
        let mut now = ExpiryCount::new(rules, day, request.gateway.env.now_micros());
        let mut ever = ExpiryCount::new(rules, day, FAR_FUTURE);
        let is_complete = visit_versions(request, bucket, prefix, &mut |entry| {
            now.add(entry.clone());
            ever.add(entry);
        })
        .await?;
        if ever.objects + ever.older > 0 || !is_complete {
            effects.push(format!("Deleted at once: {}.", now.describe(is_complete)));
            effects.push(format!("Deleted in all, as they age: {}.", ever.describe(is_complete)));
        }
    }
    let is_unchanged = before.is_some_and(|before| before.to_xml() == rules.to_xml());
    if rules.prefix_of_uploads().is_some() && bucket.uploading > 0 && !is_unchanged {
        let bytes = format_bytes(bucket.uploading);
        effects.push(format!("Incomplete uploads of up to {bytes} are deleted as they age."));
    }
    let note = match bucket.versioning.keeps_versions() {
        true => {
            "A deleted object stays as an older version. Deleting an older version cannot be undone."
        }
        false => "This cannot be undone.",
    };
    let question = Question {
        heading: "Let the rules delete objects?",
        effects,
        note,
        button: "Set the rules",
    };
    Ok((!question.effects.is_empty()).then_some(question))
}

/// The question for a new versioning mode; `None` if the next writes remove no version that exists.
pub async fn for_versioning(
    request: &UserRequest,
    bucket: &UserBucket<'_>,
    mode: Versioning,
) -> Result<Option<Question>> {
    let Versioning::Newest(kept) = mode else { return Ok(None) };
    if matches!(bucket.versioning, Versioning::Newest(before) if before <= kept) {
        return Ok(None);
    }
    let mut object = None;
    let mut position = 0;
    let mut surplus = 0;
    let is_complete = visit_versions(request, bucket, "", &mut |entry| {
        position = if object.as_ref() == Some(&entry.name) { position + 1 } else { 1 };
        // The new version takes one of the places.
        surplus += u64::from(position >= kept && !entry.marker);
        object = Some(entry.name);
    })
    .await?;
    let count = bounded_count(surplus, "version", is_complete);
    Ok((surplus > 0 || !is_complete).then(|| Question {
        heading: "Keep fewer versions?",
        effects: vec![format!("Deleted when their objects are next written: {count}.")],
        note: "This cannot be undone. Locked versions stay.",
        button: "Keep fewer versions",
    }))
}

/// The objects and older versions that lifecycle rules have deleted by a time.
struct ExpiryCount<'a> {
    scan: LifecycleScan<'a>,
    time: u64,
    objects: u64,
    older: u64,
}

impl<'a> ExpiryCount<'a> {
    fn new(rules: &'a LifecycleConfig, day: LifecycleDay, time: u64) -> Self {
        Self { scan: LifecycleScan::new(rules, day), time, objects: 0, older: 0 }
    }

    fn add(&mut self, entry: ObjectEntry) {
        let (name, version) = (entry.name.clone(), entry.version);
        let is_marker = entry.marker;
        let mut due = DueActions::default();
        self.scan.step(listed_version(entry), self.time, &mut due);
        // A step can also return the delete marker of the previous object.
        for expired in due.expired.iter().filter(|expired| expired.key == name && !is_marker) {
            self.objects += u64::from(expired.which == Which::Current);
            self.older += u64::from(expired.which == Which::Number(version));
        }
    }

    fn describe(&self, is_complete: bool) -> String {
        let objects = bounded_count(self.objects, "object", is_complete);
        match self.older {
            0 => objects,
            older => format!("{objects} and {}", format_count(older, "older version")),
        }
    }
}

fn bounded_count(count: u64, noun: &str, is_complete: bool) -> String {
    let count = format_count(count, noun);
    if is_complete { count } else { format!("at least {count}") }
}

/// Passes the first versions below a prefix to `visit`, and returns whether those were all. The user needs no right to
/// list them.
async fn visit_versions(
    request: &UserRequest,
    bucket: &UserBucket<'_>,
    prefix: &str,
    visit: &mut (dyn FnMut(ObjectEntry) + Send),
) -> Result<bool> {
    let access = ClusterAccess::of_gateway(&request.gateway);
    let mut marker = (String::new(), None);
    for _ in 0..MAX_PAGES {
        let list = access.client().list_objects(&bucket.account, &bucket.name).versions(true);
        let page =
            list.tags(true).properties(true).prefix(prefix).limit(PAGE_SIZE).resume(marker).await?;
        page.items.into_iter().filter_map(ListedName::entry).for_each(&mut *visit);
        match page.next {
            Some(next) => marker = next,
            None => return Ok(true),
        }
    }
    Ok(false)
}
