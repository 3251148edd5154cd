//! The settings of a container.

use crate::{
    console::{
        bucket::{PUT_OBJECT, Scope, UserBucket},
        failure::{ConsoleError, Result},
        format::{format_bytes, format_count, timestamp},
        links::Folder,
        markup::{Markup, name},
        pages::{
            components::{FactList, crumbs},
            confirm::{self, Question},
            replication,
        },
        public::public_apis,
        reply::{self, HandlerResult, Section},
        request::UserRequest,
    },
    objects::{bucket::check_no_archive, cluster_access::ClusterAccess, write::quota},
};
use askama::Template;
use client::{Container, DocumentKind, ErrorKind, Versioning};
use model::{Right, Sizes, units};
use s3::settings::S3BucketConfig;
use serde_json::json;
use std::num::NonZeroU32;

const GIB: u64 = 1 << 30;
const DAY_SECONDS: u64 = 24 * 3600;

/// The bucket configurations that the page edits: form field, heading and kind.
const EDITABLE_CONFIGS: [(&str, &str, DocumentKind); 3] = [
    ("policy", "Bucket policy (JSON)", DocumentKind::Policy),
    ("lifecycle", "Lifecycle rules (XML)", DocumentKind::Lifecycle),
    ("cors", "CORS (XML)", DocumentKind::Cors),
];

/// The actions that read, set and remove one of the editable configurations.
fn actions(kind: DocumentKind) -> [&'static str; 3] {
    const PUT_LIFECYCLE: &str = "s3:PutLifecycleConfiguration";
    match kind {
        DocumentKind::Lifecycle => ["s3:GetLifecycleConfiguration", PUT_LIFECYCLE, PUT_LIFECYCLE],
        DocumentKind::Cors => ["s3:GetBucketCORS", "s3:PutBucketCORS", "s3:PutBucketCORS"],
        _ => ["s3:GetBucketPolicy", "s3:PutBucketPolicy", "s3:DeleteBucketPolicy"],
    }
}

#[derive(Template)]
#[template(path = "settings.html")]
struct SettingsPage {
    folder: Folder,
    crumbs: Markup,
    title: Markup,
    facts: Markup,
    replication: Option<Markup>,
    is_replica: bool,
    may_rewind: bool,
    may_write: bool,
    may_set_versions: bool,
    may_delete: bool,
    may_manage: bool,
    /// Each versioning mode's label, and whether it is the current mode.
    versionings: Vec<(String, bool)>,
    quota: String,
    policies: Vec<(String, bool)>,
    /// The editors of the bucket configurations that the user may read and set.
    documents: Vec<ConfigEditor>,
}

struct ConfigEditor {
    field: &'static str,
    heading: &'static str,
    text: String,
}

fn versioning_label(versioning: Versioning) -> String {
    match versioning {
        Versioning::Suspended => "a write replaces the object".to_owned(),
        Versioning::Disabled => "an object cannot be overwritten".to_owned(),
        Versioning::Unlimited => "every version is kept".to_owned(),
        Versioning::Paused => "old versions stay, new ones are not kept".to_owned(),
        Versioning::Keep(limit) => format!("all are kept until a purge, which leaves {limit}"),
        Versioning::Newest(limit) => format!("the newest {limit} are kept"),
    }
}

/// The versioning modes offered for a container. Their labels are also the form values.
fn versioning_options(container: &Container) -> Vec<Versioning> {
    let off =
        if container.versioning.has_ids() { Versioning::Paused } else { Versioning::Suspended };
    let mut options =
        vec![off, Versioning::Unlimited, Versioning::Newest(3), Versioning::Newest(10)];
    if !options.contains(&container.versioning) {
        options.push(container.versioning);
    }
    options
}

fn may_set_versions(request: &UserRequest, bucket: &UserBucket<'_>) -> bool {
    request.may(Right::Write) || bucket.may("s3:PutBucketVersioning", Scope::Bucket)
}

fn count_and_size(count: u64, noun: &str, bytes: u64) -> String {
    format!("{}, {}", format_count(count, noun), format_bytes(bytes))
}

/// Renders the page, or with `show` the page of one configuration.
pub async fn show(request: &UserRequest) -> HandlerResult {
    let folder = request.folder()?.with_prefix("");
    let container = UserBucket::open(request, &folder).await?;
    let may = |action| container.may(action, Scope::Bucket);
    // An admin whom the bucket's policy denies everything can still replace that policy.
    if !may("s3:GetBucketPolicy") {
        container.require("s3:GetBucketLocation", Scope::Bucket)?;
    }
    let (settings, map) = (&container.settings, request.gateway.map().await?);
    let policy = container.policy.as_ref();
    let publicity = match public_apis(&container, settings, request.context().bind).as_slice() {
        [] => "no".to_owned(),
        apis => format!("yes, through {}", apis.join(" and ")),
    };
    let shows_versioning = !container.denies("s3:GetBucketVersioning");
    let versioning =
        if shows_versioning { versioning_label(container.versioning) } else { String::new() };
    let shows_lock =
        container.lock.is_some() && !container.denies("s3:GetBucketObjectLockConfiguration");
    let sizes = Sizes::of(&container);
    let mut facts = FactList::default();
    facts
        .add_text("created", &timestamp(container.created))
        .add_text(
            "current objects",
            &count_and_size(sizes.current_objects, "object", sizes.current_bytes),
        )
        .add_text("old versions", &count_and_size(sizes.old_versions, "version", sizes.old_bytes))
        .add_text("incomplete uploads", &format_bytes(sizes.upload_bytes))
        .add_text("total", &format_bytes(sizes.total_bytes()))
        .add_text("versions", &versioning)
        .add_text("quota", &container.quota.map_or("none".to_owned(), format_bytes))
        .add_name(
            "byte quota (Swift)",
            container.properties.get(quota::BYTE_LIMIT_PROPERTY).map_or("", String::as_str),
        )
        .add_name(
            "object quota (Swift)",
            container
                .properties
                .get(quota::CONTAINER_OBJECT_LIMIT_PROPERTY)
                .map_or("", String::as_str),
        )
        .add_name("storage policy", policy.unwrap_or(&map.default_policy).as_str())
        .add_text("locks", if shows_lock { "objects can be locked" } else { "" })
        .add_text("public", &publicity);

    let text = |(field, heading, kind): (_, _, DocumentKind)| {
        let stored =
            container.documents.get(&kind).map(|_| settings.render(kind, &container.account));
        ConfigEditor {
            field,
            heading,
            text: stored
                .map(|text| text.unwrap_or_else(|error| error.message.into()))
                .unwrap_or_default(),
        }
    };
    let page = SettingsPage {
        crumbs: crumbs(folder.breadcrumbs()),
        title: name(folder.container.as_str()),
        facts: facts.markup(),
        replication: Box::pin(replication::facts(request, &container)).await?,
        is_replica: container.role.replica,
        may_rewind: container.versioning.keeps_versions() && container.may(PUT_OBJECT, Scope::Any),
        may_write: request.may(Right::Write),
        may_set_versions: shows_versioning && may_set_versions(request, &container),
        may_delete: may("s3:DeleteBucket"),
        may_manage: request.may(Right::Manage),
        versionings: versioning_options(&container)
            .into_iter()
            .map(|mode| (versioning_label(mode), mode == container.versioning))
            .collect(),
        quota: container
            .quota
            .map(|bytes| (bytes as f64 / GIB as f64).to_string())
            .unwrap_or_default(),
        policies: map
            .policies
            .iter()
            .map(|option| (option.name.to_string(), Some(&option.name) == policy))
            .collect(),
        documents: EDITABLE_CONFIGS
            .into_iter()
            .filter(|(.., kind)| actions(*kind).into_iter().take(2).all(may))
            .map(text)
            .collect(),
        folder,
    };
    reply::page(Section::Files, "Settings", &page)
}

/// Changes one setting, or asks first if that would delete or publish objects.
pub async fn change(request: &UserRequest) -> HandlerResult {
    let folder = request.folder()?;
    let container = UserBucket::open(request, &folder).await?;
    let update = request.client().update_container(&folder.account, &folder.container);
    let result = async {
        let update = match request.text("do") {
            "versions" => {
                check_no_archive(&container)?;
                let chosen = versioning_options(&container)
                    .into_iter()
                    .find(|mode| versioning_label(*mode) == request.text("versions"));
                let chosen = chosen.ok_or_else(changed_meanwhile)?;
                // The metadata nodes reject a user who may not set the mode, and write the audit line.
                if may_set_versions(request, &container)
                    && !confirm::is_confirmed(request)
                    && let Some(question) =
                        confirm::for_versioning(request, &container, chosen).await?
                {
                    return Ok(Some(question));
                }
                update.versioning(chosen)
            }
            "quota" => update.quota(request.query.non_empty("quota").map(parse_quota).transpose()?),
            "storage" => update.policy(request.optional("storage")?),
            "public" if container.documents.contains_key(&DocumentKind::Policy) => {
                return Err(changed_meanwhile());
            }
            "expire" if container.documents.contains_key(&DocumentKind::Lifecycle) => {
                return Err(changed_meanwhile());
            }
            "public" => {
                return put_config(
                    request,
                    &container,
                    DocumentKind::Policy,
                    &public_read_policy(&container)?,
                )
                .await;
            }
            "expire" => {
                return put_config(
                    request,
                    &container,
                    DocumentKind::Lifecycle,
                    &expiry_rule(parse_days(request.text("days"))?),
                )
                .await;
            }
            other => {
                let editable = EDITABLE_CONFIGS.into_iter().find(|(field, ..)| *field == other);
                let (.., kind) = editable
                    .ok_or_else(|| ConsoleError::invalid("the form has no valid setting"))?;
                return put_config(request, &container, kind, request.text("text").trim()).await;
            }
        };
        update.await?;
        Ok(None)
    };
    let result = Box::pin(result).await;
    request.gateway.invalidate_container(&folder.account, &folder.container);
    match result? {
        Some(question) => confirm::ask(request, &folder, question),
        None => reply::redirect(&folder.link("settings", &[])),
    }
}

fn changed_meanwhile() -> ConsoleError {
    ConsoleError::new(ErrorKind::Conflict, "the setting was changed since the page was loaded")
}

/// Parses a quota. The default unit is GiB.
fn parse_quota(text: &str) -> Result<u64> {
    let bytes = Some(units::size(text, GIB)?).filter(|bytes| (1..i64::MAX as u64).contains(bytes));
    bytes.ok_or_else(|| {
        ConsoleError::invalid("the quota must be above 0; leave the field empty to remove it")
    })
}

/// Parses an age. The default unit is days.
fn parse_days(text: &str) -> Result<NonZeroU32> {
    let has_unit = text.trim().ends_with(char::is_alphabetic);
    let seconds =
        units::duration(&if has_unit { text.to_owned() } else { format!("{text}d") })?.as_secs();
    let days = u32::try_from(seconds / DAY_SECONDS).ok().filter(|_| seconds % DAY_SECONDS == 0);
    days.and_then(NonZeroU32::new)
        .ok_or_else(|| ConsoleError::invalid("the age must be a whole number of days, at least 1"))
}

fn public_read_policy(container: &Container) -> Result<String> {
    // The name must be a valid S3 bucket name: in any other, characters like `*` would act as wildcards.
    s3::route::check_bucket_name(container.name.as_str())?;
    let objects = format!("arn:aws:s3:::{}/*", container.name);
    let statement = json!({ "Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": objects });
    Ok(format!("{:#}", json!({ "Version": "2012-10-17", "Statement": [statement] })))
}

fn expiry_rule(days: NonZeroU32) -> String {
    format!(
        "<LifecycleConfiguration><Rule><ID>expiry</ID><Filter/><Status>Enabled</Status>\
         <Expiration><Days>{days}</Days></Expiration></Rule></LifecycleConfiguration>"
    )
}

/// Stores a bucket configuration, or removes it if `text` is empty. The metadata nodes accept this only from gateways.
/// Returns a question instead if the user has to confirm the change.
async fn put_config(
    request: &UserRequest,
    bucket: &UserBucket<'_>,
    kind: DocumentKind,
    text: &str,
) -> Result<Option<Question>> {
    let [_, set, remove] = actions(kind);
    let action = if text.is_empty() { remove } else { set };
    bucket.require(action, Scope::Bucket)?;
    let config = match text {
        "" => None,
        text => Some(S3BucketConfig::parse(kind, text.as_bytes(), &bucket.account)?),
    };
    if matches!(&config, Some(S3BucketConfig::Lifecycle(rules)) if rules.has_transitions()) {
        bucket.require("cairn:ChangePolicies", Scope::All)?;
    }
    if !confirm::is_confirmed(request) {
        let question = match (&config, kind) {
            (Some(S3BucketConfig::Policy(policy)), _) => {
                // A policy that is going to be rejected needs no question.
                let checked = policy.check_for_bucket(&bucket.name);
                match checked.and_then(|()| bucket.settings.check_new_policy(policy)) {
                    Ok(()) => confirm::for_policy(request, bucket, Some(policy)),
                    Err(_) => None,
                }
            }
            (None, DocumentKind::Policy) => confirm::for_policy(request, bucket, None),
            (Some(S3BucketConfig::Lifecycle(rules)), _) => {
                Box::pin(confirm::for_lifecycle(request, bucket, rules)).await?
            }
            _ => None,
        };
        if question.is_some() {
            return Ok(question);
        }
    }
    let access = ClusterAccess::of_gateway(&request.gateway);
    let result: Result<()> = match &config {
        None => {
            request.gateway.note_change(&s3::describe::configuration(kind, None));
            access.client().put_document(bucket, kind, None).await.map_err(Into::into)
        }
        Some(config) => access.put_bucket_config(bucket, &bucket.settings, config).await,
    };
    bucket.audit(action, (None, None), result.as_ref().err());
    result.map(|()| None)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_accept_an_optional_unit() {
        let quotas = ["1.5", "1.5 TiB", "0", "1,5"].map(|text| parse_quota(text).ok());
        assert_eq!(quotas, [Some(3 << 29), Some(3 << 39), None, None]);
        let ages =
            ["30", "2 weeks", "1y", "36h", "0"].map(|text| parse_days(text).ok().map(u32::from));
        assert_eq!(ages, [Some(30), Some(14), Some(365), None, None]);
    }
}
