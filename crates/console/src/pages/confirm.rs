//! The question before a setting deletes, publishes, locks or endangers objects, or stops uploads, and the counts in it.

use crate::{
    bucket::UserBucket,
    failure::Result,
    format::format_count,
    links::{Folder, link},
    markup::Markup,
    navigation::Section,
    pages::components::crumbs,
    reply::{self, HandlerResult},
    request::UserRequest,
};
use askama::Template;
use client::{
    ContainerLock, ListedName, LockMode, Versioning,
    types::{AuthoredEntry, VersionId},
};
use gateway::{objects::cluster_access::ClusterAccess, public_apis};
use model::{ClusterMap, Quota};
pub use operate::view::Question;
use s3::{access::Policy, settings::BucketSettings};

/// A count reads at most this many pages of versions, and then says "at least".
const MAX_PAGES: usize = 10;

const PAGE_SIZE: u32 = 1000;

/// The parameters that the URL of the question's form has already.
const IN_URL: [&str; 2] = ["account", "container"];

#[derive(Template)]
#[template(path = "confirm.html")]
struct ConfirmPage<'a> {
    crumbs: Markup,
    action: String,
    back: String,
    fields: Vec<(&'a str, &'a str)>,
    question: Question,
}

/// Whether the user has answered the question.
pub fn is_confirmed(request: &UserRequest) -> bool {
    request.query.has("sure")
}

/// Renders the question, with a form that repeats the request to `page`.
pub fn ask(
    request: &UserRequest,
    folder: &Folder,
    page: &str,
    question: Question,
) -> HandlerResult {
    let page = ConfirmPage {
        crumbs: crumbs(folder.breadcrumbs()),
        action: folder.link(page, &[("sure", "yes")]),
        back: folder.link(page, &[("show", request.text("show"))]),
        fields: request.query.pairs().filter(|(field, _)| !IN_URL.contains(field)).collect(),
        question,
    };
    reply::page(Section::Files, "Settings", &page)
}

/// Like [`ask`], for a form of the cluster page that is sent to `page`.
pub fn ask_for_cluster(request: &UserRequest, page: &str, question: Question) -> HandlerResult {
    let page = ConfirmPage {
        crumbs: crumbs(vec![("Cluster", "cluster".to_owned())]),
        action: link(page, &[("sure", "yes")]),
        back: "cluster".to_owned(),
        fields: request.query.pairs().collect(),
        question,
    };
    reply::page(Section::Cluster, "Cluster", &page)
}

/// The question for a new bucket policy, or for its removal; `None` if the change publishes nothing.
pub fn for_policy(bucket: &UserBucket<'_>, policy: Option<&Policy>) -> Option<Question> {
    let before = bucket.settings.policy.as_ref();
    let is_unchanged = before.map(Policy::text) == policy.map(Policy::text);
    let after =
        BucketSettings { policy: policy.cloned(), ..BucketSettings::clone(&bucket.settings) };
    let is_public = !public_apis(bucket, &after).is_empty();
    // A Deny may have been all that kept strangers out of a bucket with a public ACL.
    let opens = policy.is_some_and(Policy::is_public) || before.is_some_and(Policy::has_deny);
    if is_unchanged || !is_public || !opens {
        return None;
    }
    let mut effect = format!(
        "Anybody, without a key, gets access to up to {}",
        format_count(bucket.live_objects, "object")
    );
    if bucket.objects > bucket.live_objects {
        let older = format_count(bucket.objects - bucket.live_objects, "old version");
        effect += &format!(" and {older}");
    }
    let mut effects = vec![effect + "."];
    if bucket.settings.default_kms_key().is_some() {
        effects.push(
            "This bucket encrypts with a KMS key. Such objects stay closed to everybody outside the account."
                .to_owned(),
        );
    }
    Some(Question {
        heading: "Make the objects public?",
        effects,
        note: "The same holds for objects that are added later.",
        button: "Make public",
    })
}

/// The question before a bucket's block of public ACLs is lifted.
pub fn for_public_acls() -> Question {
    let effect = "Anybody, without a key, can read each object that is uploaded with a public ACL.";
    Question {
        heading: "Allow public ACLs?",
        effects: vec![effect.to_owned()],
        note: "The same holds for objects that have such an ACL already.",
        button: "Allow public ACLs",
    }
}

/// The question for a new quota; `None` if it leaves room for uploads.
pub fn for_quota(bucket: &UserBucket<'_>, bytes: u64) -> Option<Question> {
    let reached = diagnosis::reached_quota(bucket.usage(), Quota::of_bytes(bytes))?;
    Some(Question {
        heading: "Stop all uploads?",
        effects: vec![format!("The bucket then {reached}.")],
        note: "Uploads fail until enough objects are deleted. No object is deleted now.",
        button: "Set the quota",
    })
}

/// The question for a storage policy whose objects would survive no lost disk, or fewer than the policy promises.
pub fn for_storage_policy(map: &ClusterMap, policy: &model::Policy) -> Option<Question> {
    let (name, method) = (&policy.name, policy.method);
    let writable = map.pool_of(name).iter().filter(|volume| volume.takes_chunks()).count();
    let effect = if method.parity() == 0 {
        format!("With {name}, one lost disk loses objects for good.")
    } else if writable < method.width() {
        let needed = format_count(method.width() as u64, "volume");
        format!("{name} needs {needed}, and only {writable} take data now: uploads lack chunks.")
    } else {
        return None;
    };
    Some(Question {
        heading: "Store objects with too little redundancy?",
        effects: vec![effect],
        note: "The objects that exist keep their redundancy.",
        button: "Use this policy",
    })
}

/// The question for a new object lock configuration; `None` if the change can be undone.
pub fn for_lock(bucket: &UserBucket<'_>, lock: ContainerLock) -> Option<Question> {
    let mut heading = "Turn on object lock?";
    let mut effects = Vec::new();
    if let Some(retention) = lock.default
        && retention.mode == LockMode::Compliance
        && bucket.lock != Some(lock)
    {
        let period = diagnosis::words::format_period(retention.period);
        heading = "Lock new versions in compliance mode?";
        effects.push(format!(
            "For {period} after a version is written, nobody can delete it or shorten its lock, not even an operator."
        ));
    }
    if bucket.lock.is_none() {
        effects
            .push("Object lock and versioning can never be turned off in this bucket.".to_owned());
    }
    let note = "Existing versions do not change.";
    (!effects.is_empty()).then_some(Question { heading, effects, note, button: "Set the lock" })
}

/// The question for a new versioning mode; `None` if the next writes remove no version that exists.
pub async fn for_versioning(
    request: &UserRequest,
    bucket: &UserBucket<'_>,
    mode: Versioning,
) -> Result<Option<Question>> {
    // A bucket with object lock rejects the mode in any case.
    if mode == Versioning::Paused && bucket.versioning != mode && bucket.lock.is_none() {
        return for_pause(request, bucket).await;
    }
    let Versioning::Newest(kept) = mode else { return Ok(None) };
    if matches!(bucket.versioning, Versioning::Newest(before) if before <= kept) {
        return Ok(None);
    }
    let mut object = None;
    let mut position = 0;
    let mut surplus = 0;
    let is_complete =
        visit_versions(request, bucket, "", &mut |AuthoredEntry { entry, .. }| {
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

/// The question before versioning is paused; `None` if no object has a null version, which S3 then replaces.
async fn for_pause(request: &UserRequest, bucket: &UserBucket<'_>) -> Result<Option<Question>> {
    let mut null_versions = 0;
    let is_complete =
        visit_versions(request, bucket, "", &mut |AuthoredEntry { entry, .. }| {
            null_versions += u64::from(entry.id == Some(VersionId::Null) && !entry.marker);
        })
        .await?;
    let count = bounded_count(null_versions, "version", is_complete);
    Ok((null_versions > 0 || !is_complete).then(|| Question {
        heading: "Pause versioning?",
        effects: vec![format!("Deleted when their objects are next written or deleted: {count}.")],
        note: "These versions were written while versioning was off or paused. This cannot be undone.",
        button: "Pause versioning",
    }))
}

/// Formats a count, with "at least" if the count was cut short.
pub fn bounded_count(count: u64, noun: &str, is_complete: bool) -> String {
    let count = format_count(count, noun);
    if is_complete { count } else { format!("at least {count}") }
}

/// Passes the first versions below a prefix to `visit`, and returns whether those were all. The user needs no right to
/// list them.
pub async fn visit_versions(
    request: &UserRequest,
    bucket: &UserBucket<'_>,
    prefix: &str,
    visit: &mut (dyn FnMut(AuthoredEntry) + Send),
) -> Result<bool> {
    let access = ClusterAccess::of_gateway(&request.gateway);
    let mut marker = (String::new(), None);
    for _ in 0..MAX_PAGES {
        let list = access.client().list_objects(&bucket.account, &bucket.name).versions(true);
        let list = list.tags(true).properties(true).prefix(prefix).limit(PAGE_SIZE);
        let page = list.resume(marker).page_with_writers().await?;
        page.items.into_iter().filter_map(ListedName::entry).for_each(&mut *visit);
        match page.next {
            Some(next) => marker = next,
            None => return Ok(true),
        }
    }
    Ok(false)
}
