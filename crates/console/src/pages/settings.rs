//! The settings of a container.

use crate::{
    bucket::{Scope, UserBucket},
    failure::{ConsoleError, Result},
    format::{format_bytes, format_count, timestamp},
    links::Folder,
    markup::{Markup, name},
    navigation::Section,
    pages::{
        components::crumbs,
        configuration::{
            edit,
            kinds::{self, ConfigKind, LIFECYCLE, POLICY, PUBLIC_ACCESS},
            page as config_page, public,
            stored::{self, StoredConfig},
        },
        confirm::{self, Question},
        replication,
    },
    reply::{self, HandlerResult},
    request::UserRequest,
    view::ToMarkup,
};
use askama::Template;
use client::{Container, PolicyName, Versioning};
use diagnosis::unwritable_policy;
use gateway::{check_no_archive, public_apis, swift::quota};
use model::{Action, Frozen, Quota, Right, Sizes, units};
use operate::tasks::{
    buckets::UpdateBucket,
    changes::{PropertyChange, QuotaChange, is_custom},
};
use operate::view::Facts;
use s3::settings::kind_of;
use serde_json::json;
use std::num::NonZeroU32;

const GIB: u64 = 1 << 30;
const DAY_SECONDS: u64 = 24 * 3600;

#[derive(Template)]
#[template(path = "settings.html")]
struct SettingsPage {
    folder: Folder,
    crumbs: Markup,
    title: Markup,
    public: Markup,
    facts: Markup,
    replication: Option<Markup>,
    is_replica: bool,
    is_frozen: bool,
    may_rewind: bool,
    may_write: bool,
    may_set_versions: bool,
    may_delete: bool,
    may_manage: bool,
    may_freeze: bool,
    /// Each versioning mode's label, and whether it is the current mode.
    versionings: Vec<(String, bool)>,
    quota: String,
    policies: Vec<(String, bool)>,
    /// The configurations with forms that the user may read and set.
    configs: Vec<ConfigRow>,
    offers_key: bool,
    /// `None` unless the user may read and set the bucket policy.
    policy_editor: Option<PolicyEditor>,
    /// Whether public ACLs are blocked; `None` if the user cannot change that.
    blocks_public_acls: Option<bool>,
}

struct ConfigRow {
    heading: &'static str,
    link: String,
    summary: String,
}

struct PolicyEditor {
    text: String,
    seen: String,
}

fn policy_editor(bucket: &UserBucket<'_>) -> PolicyEditor {
    match StoredConfig::read(bucket, &POLICY) {
        Ok(policy) => PolicyEditor { seen: policy.fingerprint(), text: policy.text },
        Err(error) => {
            PolicyEditor { seen: StoredConfig::default().fingerprint(), text: error.text }
        }
    }
}

fn versioning_label(versioning: Versioning) -> String {
    match versioning {
        Versioning::Suspended => "a write replaces the object".to_owned(),
        Versioning::Disabled => "an object cannot be overwritten".to_owned(),
        Versioning::Unlimited => "every version is kept".to_owned(),
        Versioning::Paused => {
            "paused: a write replaces the version written without versioning".to_owned()
        }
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
    request.may(Right::Write) || bucket.may(Action::PutBucketVersioning, Scope::Bucket)
}

fn count_and_size(count: u64, noun: &str, bytes: u64) -> String {
    format!("{}, {}", format_count(count, noun), format_bytes(bytes))
}

/// Renders the page, or with `show` the page of one configuration.
pub async fn show(request: &UserRequest) -> HandlerResult {
    let folder = request.folder()?.with_prefix("");
    let container = UserBucket::open(request, &folder).await?;
    if let Some(shown) = request.query.non_empty("show") {
        return config_page::render(request, &container, ConfigKind::named(shown)?);
    }
    let may = |action| container.may(action, Scope::Bucket);
    // An admin whom the bucket's policy denies everything can still replace that policy.
    if !may(Action::GetBucketPolicy) || !container.may_by_own_rights(Action::GetBucketLocation) {
        container.require(Action::GetBucketLocation, Scope::Bucket)?;
    }
    let settings = &container.settings;
    let classes = request.gateway.storage_classes().await?;
    let map = &classes.map;
    let is_writable = |name: &PolicyName| unwritable_policy(map, &classes.goals, name).is_none();
    let policy = container.policy.as_ref();
    let publicity = match public_apis(&container, settings).as_slice() {
        [] => "no".to_owned(),
        apis => format!("yes, through {}", apis.join(" and ")),
    };
    let shows_versioning = !container.denies(Action::GetBucketVersioning);
    let versioning =
        if shows_versioning { versioning_label(container.versioning) } else { String::new() };
    let shows_lock =
        container.lock.is_some() && !container.denies(Action::GetBucketObjectLockConfiguration);
    let sizes = Sizes::of(&container);
    let mut facts = Facts::default();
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
        .add_text("quota", &container.byte_limit().map_or("none".to_owned(), format_bytes))
        .add_name(
            "object quota",
            container
                .properties
                .get(quota::CONTAINER_OBJECT_LIMIT_PROPERTY)
                .map_or("", String::as_str),
        )
        .add_name("storage policy", policy.unwrap_or(&map.default_policy).as_str())
        .add_text("locks", if shows_lock { "objects can be locked" } else { "" })
        .add_text("public", &publicity);
    for (key, value) in &container.properties {
        if may(Action::GetBucketLocation) && is_custom(key, Quota::CONTAINER_PROPERTIES) {
            facts.add_name("property", &format!("{key}={value}"));
        }
    }

    let mut configs = Vec::new();
    for kind in kinds::ALL {
        if kind.form.is_some() && kind.is_editable(&container) {
            configs.push(ConfigRow {
                heading: kind.heading,
                link: folder.link("settings", &[("show", kind.name)]),
                summary: stored::summary(&container, kind),
            });
        }
    }
    let may_change_block = PUBLIC_ACCESS.is_editable(&container)
        && settings.uses_acls()
        && !request.gateway.config.s3.ignore_public_acls;
    let block = settings.s3_block();
    let page = SettingsPage {
        blocks_public_acls: may_change_block.then_some(block.block_acls || block.ignore_acls),
        crumbs: crumbs(folder.breadcrumbs()),
        title: name(folder.container.as_str()),
        public: public::sign(request, &container, &folder, None).await?,
        facts: facts.markup(),
        replication: Box::pin(replication::facts(request, &container)).await?,
        is_replica: container.role.replica,
        is_frozen: container.frozen == Frozen::Forever,
        may_rewind: container.versioning.keeps_versions()
            && container.may(Action::PutObject, Scope::Any),
        may_write: request.may(Right::Write),
        may_set_versions: shows_versioning && may_set_versions(request, &container),
        may_delete: may(Action::DeleteBucket),
        may_manage: request.may(Right::Manage),
        may_freeze: request.may(Right::Cluster) && !container.role.replica,
        versionings: versioning_options(&container)
            .into_iter()
            .map(|mode| (versioning_label(mode), mode == container.versioning))
            .collect(),
        quota: container.byte_limit().map(quota_text).unwrap_or_default(),
        policies: classes
            .available()
            .filter(|option| Some(*option) == policy || is_writable(option))
            .map(|option| (option.to_string(), Some(option) == policy))
            .collect(),
        configs,
        offers_key: request.user.caller.session().is_none()
            && folder.account == request.own_account()?,
        policy_editor: POLICY.is_editable(&container).then(|| policy_editor(&container)),
        folder,
    };
    reply::page(Section::Files, "Settings", &page)
}

/// Changes one setting, or asks first if that would delete, publish or lock objects, or fill the quota.
pub async fn change(request: &UserRequest) -> HandlerResult {
    let folder = request.folder()?;
    let bucket = UserBucket::open(request, &folder).await?;
    let kind = match request.text("do") {
        "versions" | "quota" | "storage" | "private" | "property" | "freeze" | "thaw" => None,
        "public" => Some(&POLICY),
        "allow-acls" | "block-acls" => Some(&PUBLIC_ACCESS),
        // No page has this form any more, but released versions accept the request.
        "expire" => Some(&LIFECYCLE),
        "rule" | "remove" => Some(ConfigKind::named(request.text("show"))?),
        other => Some(ConfigKind::named(other)?),
    };
    let result = match kind {
        Some(kind) => Box::pin(change_config(request, &bucket, kind)).await,
        None if request.text("do") == "private" => {
            Box::pin(public::make_private(request, &bucket)).await
        }
        None => Box::pin(update_container(request, &bucket)).await,
    };
    request.gateway.invalidate_container(&folder.account, &folder.container);
    if let Some(question) = result? {
        return confirm::ask(request, &folder, "settings", question);
    }
    // Without a list of rules, the page of the form would look as it did before.
    let has_list = kind.and_then(|kind| kind.form).is_some_and(|form| form.is_list);
    let shown = if has_list { request.text("show") } else { "" };
    reply::redirect(&folder.link("settings", &[("show", shown)]))
}

async fn update_container(
    request: &UserRequest,
    bucket: &UserBucket<'_>,
) -> Result<Option<Question>> {
    let mut task = UpdateBucket::of(&bucket.account, &bucket.name);
    match request.text("do") {
        "versions" => {
            check_no_archive(bucket)?;
            let chosen = versioning_options(bucket)
                .into_iter()
                .find(|mode| versioning_label(*mode) == request.text("versions"));
            let chosen = chosen.ok_or_else(ConsoleError::changed_meanwhile)?;
            // The metadata nodes reject a user who may not set the mode, and write the audit line.
            if may_set_versions(request, bucket)
                && !confirm::is_confirmed(request)
                && let Some(question) = confirm::for_versioning(request, bucket, chosen).await?
            {
                return Ok(Some(question));
            }
            task.versioning = Some(chosen);
        }
        "quota" => {
            let quota = request.query.non_empty("quota").map(parse_quota).transpose()?;
            if request.may(Right::Manage)
                && !confirm::is_confirmed(request)
                && let Some(question) = quota.and_then(|bytes| confirm::for_quota(bucket, bytes))
            {
                return Ok(Some(question));
            }
            task.quotas = QuotaChange::of_bytes(quota);
        }
        "property" => task.properties = property_change(request)?,
        action @ ("freeze" | "thaw") => task.frozen = Some(action == "freeze"),
        _ => {
            let chosen: Option<PolicyName> = request.optional("storage")?;
            let classes = request.gateway.storage_classes_uncached().await?;
            let effective = chosen.as_ref().unwrap_or(&classes.map.default_policy);
            if let Some(why) = unwritable_policy(&classes.map, &classes.goals, effective) {
                return Err(ConsoleError::stops_uploads(&why));
            }
            if !confirm::is_confirmed(request)
                && let Ok(policy) = classes.map.policy(classes.goals.resolve(effective))
                && let Some(question) = confirm::for_storage_policy(&classes.map, policy)
            {
                return Ok(Some(question));
            }
            task.policy = Some(chosen);
        }
    }
    task.apply(&request.task_context()).await?;
    Ok(None)
}

/// Sets one custom property, or removes it if the value is empty.
fn property_change(request: &UserRequest) -> Result<PropertyChange> {
    let key = request.required::<String>("key")?;
    // Those can publish the bucket or fill it, and their own forms ask first.
    if !is_custom(&key, Quota::CONTAINER_PROPERTIES) {
        return Err(ConsoleError::invalid("this key is reserved for a setting").at("key"));
    }
    let mut change = PropertyChange::default();
    match request.optional("value")? {
        Some(value) => change.set = [(key, value)].into(),
        None => change.remove.push(key),
    }
    Ok(change)
}

async fn change_config(
    request: &UserRequest,
    bucket: &UserBucket<'_>,
    kind: &ConfigKind,
) -> Result<Option<Question>> {
    let exists = kind_of(kind.setting).is_some_and(|kind| bucket.documents.contains_key(&kind));
    let text = match request.text("do") {
        "rule" => return edit::set_rule(request, bucket, kind).await,
        "remove" => return edit::remove_rule(request, bucket, kind).await.map(|()| None),
        "allow-acls" => return edit::set_public_acls(request, bucket, kind, false).await,
        "block-acls" => return edit::set_public_acls(request, bucket, kind, true).await,
        "public" | "expire" if exists => return Err(ConsoleError::changed_meanwhile()),
        "public" => public_read_policy(bucket)?,
        "expire" => expiry_rule(parse_days(request.text("days"))?),
        _ => request.text("text").trim().to_owned(),
    };
    edit::set_document(request, bucket, kind, &text).await
}

/// A quota in the largest unit that expresses it exactly, so that saving the form does not change it.
fn quota_text(bytes: u64) -> String {
    let units: [(&str, u64); 6] = [
        ("TiB", 1 << 40),
        ("TB", 1_000_000_000_000),
        ("GiB", GIB),
        ("GB", 1_000_000_000),
        ("MiB", 1 << 20),
        ("MB", 1_000_000),
    ];
    let (unit, size) =
        units.into_iter().find(|(_, size)| bytes.is_multiple_of(*size)).unwrap_or(("B", 1));
    format!("{}{unit}", bytes / size)
}

/// Parses a quota. The default unit is GiB.
fn parse_quota(text: &str) -> Result<u64> {
    let bytes = units::size(text, GIB).map_err(|_| {
        ConsoleError::invalid(
            "enter the quota like 500MiB or 1.5TiB, without a comma; a number alone means GiB",
        )
    })?;
    Some(bytes).filter(|bytes| (1..i64::MAX as u64).contains(bytes)).ok_or_else(|| {
        ConsoleError::invalid("the quota must be above 0; leave the field empty to remove it")
    })
}

/// Parses an age. The default unit is days.
pub fn parse_days(text: &str) -> Result<NonZeroU32> {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_accept_an_optional_unit() {
        let quotas = ["1.5", "1.5 TiB", "0", "1,5"].map(|text| parse_quota(text).ok());
        assert_eq!(quotas, [Some(3 << 29), Some(3 << 39), None, None]);
        for text in ["500MB", "3GiB", "1536MiB", "2TB", "7B"] {
            assert_eq!(quota_text(parse_quota(text).unwrap()), text);
        }
        assert!(parse_quota("lots").unwrap_err().text.contains("a number alone means GiB"));
        let ages =
            ["30", "2 weeks", "1y", "36h", "0"].map(|text| parse_days(text).ok().map(u32::from));
        assert_eq!(ages, [Some(30), Some(14), Some(365), None, None]);
    }
}
