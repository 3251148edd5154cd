//! Changes a configuration: as a whole document, or one rule at a time. A returned question means that nothing was saved.

use super::{form::RuleForm, kinds::ConfigKind, save::ConfigChange, stored::StoredConfig, tree};
use crate::{
    bucket::{Scope, UserBucket},
    failure::{ConsoleError, Result},
    format::format_bytes,
    pages::confirm::{self, Question},
    request::UserRequest,
};
use s3::{
    operation::Operation,
    settings::{S3BucketConfig, document, kind_of, lock},
    xml::XmlElement,
};

/// Replaces a configuration by XML or JSON, or removes it if `text` is empty.
pub async fn set_document(
    request: &UserRequest,
    bucket: &UserBucket<'_>,
    kind: &ConfigKind,
    text: &str,
) -> Result<Option<Question>> {
    let action = if text.is_empty() { kind.delete_action() } else { kind.put_action() };
    bucket.require(action, Scope::Bucket)?;
    if request.query.has("seen") {
        bucket.require(kind.get_action(), Scope::Bucket)?;
        check_seen(request, &StoredConfig::read(bucket, kind).unwrap_or_default())?;
    }
    check_size(kind, text)?;
    let change = match kind_of(kind.setting) {
        Some(stored_as) if text.is_empty() => ConfigChange::Delete(stored_as),
        Some(stored_as) => {
            ConfigChange::put(bucket, document::parse(stored_as, text, &bucket.account)?)
        }
        None if text.is_empty() => {
            return Err(ConsoleError::invalid("object lock cannot be turned off"));
        }
        None => ConfigChange::Lock(document::parse_lock(text)?),
    };
    ask_or_save(request, bucket, kind, &change).await
}

/// Blocks or allows public ACLs, and keeps the other flags of the public access block.
pub async fn set_public_acls(
    request: &UserRequest,
    bucket: &UserBucket<'_>,
    kind: &ConfigKind,
    is_blocked: bool,
) -> Result<Option<Question>> {
    bucket.require(kind.put_action(), Scope::Bucket)?;
    if !is_blocked && !confirm::is_confirmed(request) {
        return Ok(Some(confirm::for_public_acls()));
    }
    let change = match bucket.settings.public_access_block().with_acls_blocked(is_blocked) {
        Some(block) => ConfigChange::put(bucket, S3BucketConfig::PublicAccess(block)),
        None => ConfigChange::Delete(model::DocumentKind::PublicAccess),
    };
    change.save(request, bucket, kind).await.map(|()| None)
}

/// Adds the rule of a form, or replaces the one whose index is in `rule`.
pub async fn set_rule(
    request: &UserRequest,
    bucket: &UserBucket<'_>,
    kind: &ConfigKind,
) -> Result<Option<Question>> {
    let form = form_of(kind)?;
    change_rule(request, bucket, kind, form)
        .await
        .map_err(|error| form.in_own_terms(error, &request.query))
}

async fn change_rule(
    request: &UserRequest,
    bucket: &UserBucket<'_>,
    kind: &ConfigKind,
    form: &RuleForm,
) -> Result<Option<Question>> {
    let mut rules = stored_rules(request, bucket, kind)?;
    let mut rule = form.sent_values(&request.query);
    (form.to_rule)(&mut rule);
    document::check_origins(&rule)?;
    match request.optional::<usize>("rule")? {
        _ if !form.is_list && rule.children.is_empty() => rules.clear(),
        _ if !form.is_list => rules = vec![rule],
        None => rules.push(rule),
        Some(index) => {
            let old = rules.get_mut(index).ok_or_else(ConsoleError::changed_meanwhile)?;
            if form.values_of(old, &webhooks(request, bucket)).is_none() {
                return Err(ConsoleError::invalid(
                    "the form cannot show all of this rule: edit the document instead",
                ));
            }
            *old = rule;
        }
    }
    let change = with_rules(bucket, kind, rules)?;
    ask_or_save(request, bucket, kind, &change).await
}

/// Removes the rule whose index is in `rule`. That deletes, publishes and locks nothing, so there is no question.
pub async fn remove_rule(
    request: &UserRequest,
    bucket: &UserBucket<'_>,
    kind: &ConfigKind,
) -> Result<()> {
    let mut rules = stored_rules(request, bucket, kind)?;
    let index: usize = request.required("rule")?;
    if index >= rules.len() {
        return Err(ConsoleError::changed_meanwhile());
    }
    rules.remove(index);
    let change = with_rules(bucket, kind, rules)?;
    change.check(bucket)?;
    change.save(request, bucket, kind).await
}

/// The names of the webhooks that the bucket's account may use.
pub fn webhooks<'a>(request: &'a UserRequest, bucket: &UserBucket<'_>) -> Vec<&'a str> {
    let all = request.gateway.config.s3.webhooks.iter();
    let allowed = all.filter(|webhook| webhook.accounts.contains(&bucket.account));
    allowed.map(|webhook| webhook.name.as_str()).collect()
}

fn form_of(kind: &ConfigKind) -> Result<&'static RuleForm> {
    kind.form.ok_or_else(|| ConsoleError::invalid("this setting has no rules: edit the document"))
}

/// Authorizes a change of one rule, and returns all rules.
fn stored_rules(
    request: &UserRequest,
    bucket: &UserBucket<'_>,
    kind: &ConfigKind,
) -> Result<Vec<XmlElement>> {
    bucket.require(kind.put_action(), Scope::Bucket)?;
    bucket.require(kind.get_action(), Scope::Bucket)?;
    let stored = StoredConfig::read(bucket, kind)?;
    check_seen(request, &stored)?;
    Ok(stored.rules)
}

fn check_seen(request: &UserRequest, stored: &StoredConfig) -> Result<()> {
    if request.text("seen") != stored.fingerprint() {
        return Err(ConsoleError::changed_meanwhile());
    }
    Ok(())
}

fn check_size(kind: &ConfigKind, text: &str) -> Result<()> {
    let max_bytes = Operation::PutSetting(kind.setting).max_body_bytes();
    if text.len() as u64 > max_bytes {
        let limit = format_bytes(max_bytes);
        return Err(ConsoleError::invalid(format!(
            "the document is larger than {limit}: use fewer or shorter rules"
        )));
    }
    Ok(())
}

/// The change after which a configuration has exactly these rules.
fn with_rules(
    bucket: &UserBucket<'_>,
    kind: &ConfigKind,
    rules: Vec<XmlElement>,
) -> Result<ConfigChange> {
    let mut root = XmlElement { children: rules, ..tree::element(form_of(kind)?.root) };
    let Some(stored_as) = kind_of(kind.setting) else {
        tree::insert(&mut root, "ObjectLockEnabled", "Enabled");
        return Ok(ConfigChange::Lock(lock::from_xml(&root).map_err(document::without_tags)?));
    };
    if root.children.is_empty() {
        return Ok(ConfigChange::Delete(stored_as));
    }
    let xml = tree::indented(&root);
    check_size(kind, &xml)?;
    let config = S3BucketConfig::parse(stored_as, xml.as_bytes(), &bucket.account);
    Ok(ConfigChange::put(bucket, config.map_err(document::without_tags)?))
}

async fn ask_or_save(
    request: &UserRequest,
    bucket: &UserBucket<'_>,
    kind: &ConfigKind,
    change: &ConfigChange,
) -> Result<Option<Question>> {
    change.check(bucket)?;
    Box::pin(change.check_workable(request, bucket)).await?;
    if !confirm::is_confirmed(request) {
        let question = change.question(request, bucket).await?;
        if question.is_some() {
            return Ok(question);
        }
    }
    change.save(request, bucket, kind).await?;
    Ok(None)
}
