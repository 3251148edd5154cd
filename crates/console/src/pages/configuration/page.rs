//! The page of one configuration: its rules, a form for one rule, and the whole document.

use super::{
    edit,
    form::{Field, Input, RuleForm},
    kinds::ConfigKind,
    stored::StoredConfig,
    tree,
};
use crate::{
    bucket::{Scope, UserBucket},
    format::sentence,
    markup::{Markup, name, prose},
    navigation::Section,
    pages::components::crumbs,
    reply::{self, HandlerResult},
    request::UserRequest,
};
use askama::Template;
use s3::{operation::BucketSetting, xml::XmlElement};

#[derive(Template)]
#[template(path = "configuration/page.html")]
struct ConfigPage<'a> {
    crumbs: Markup,
    kind: &'a ConfigKind,
    url: String,
    seen: String,
    rules: Vec<RuleRow>,
    controls: Vec<Control>,
    is_list: bool,
    /// The index of the listed rule that the form changes.
    edited: Option<usize>,
    lacks_webhooks: bool,
    /// Whether to offer the rule that keeps deleted files for 30 days.
    offers_preset: bool,
    text: String,
    is_removable: bool,
    /// Why this gateway cannot decode the stored document.
    unreadable: Option<Markup>,
}

impl ConfigPage<'_> {
    /// Whether a narrow screen shows the rules and the document above the form.
    fn has_rules_first(&self) -> bool {
        self.controls.is_empty() || (self.is_list && self.edited.is_none())
    }
}

struct RuleRow {
    /// The label and the value of each field that is set.
    facts: Vec<(&'static str, Markup)>,
    /// The XML of a rule that the form cannot show.
    xml: Option<String>,
}

struct Control {
    field: &'static Field,
    value: String,
    choices: Vec<Choice>,
    is_number: bool,
    has_checkboxes: bool,
}

struct Choice {
    value: String,
    label: String,
    is_chosen: bool,
}

impl Control {
    fn new(field: &'static Field, values: &XmlElement, webhooks: &[&str]) -> Self {
        let texts = tree::texts(values, field.path);
        let mut choices = Vec::new();
        for (value, label) in field.choices(webhooks) {
            let is_chosen = texts.contains(&value);
            choices.push(Choice { value: value.to_owned(), label: label.to_owned(), is_chosen });
        }
        Self {
            field,
            value: texts.join(", "),
            choices,
            is_number: field.input == Input::Number,
            has_checkboxes: matches!(field.input, Input::Checkboxes(_)),
        }
    }

    fn describe(&self) -> Markup {
        let chosen = self.choices.iter().filter(|choice| choice.is_chosen);
        let labels: Vec<_> = chosen.map(|choice| choice.label.as_str()).collect();
        if labels.is_empty() { name(&self.value) } else { name(&labels.join(", ")) }
    }
}

fn controls(form: &RuleForm, values: &XmlElement, webhooks: &[&str]) -> Vec<Control> {
    form.fields.iter().map(|field| Control::new(field, values, webhooks)).collect()
}

fn rule_row(form: &RuleForm, rule: &XmlElement, webhooks: &[&str]) -> RuleRow {
    let Some(values) = form.values_of(rule, webhooks) else {
        return RuleRow { facts: Vec::new(), xml: Some(tree::indented(rule)) };
    };
    let all = controls(form, &values, webhooks);
    let filled = all.iter().filter(|control| !control.value.is_empty());
    let facts = filled.map(|control| (control.field.label, control.describe())).collect();
    RuleRow { facts, xml: None }
}

/// Renders the page.
pub fn render(request: &UserRequest, bucket: &UserBucket<'_>, kind: &ConfigKind) -> HandlerResult {
    if !kind.is_editable(bucket) {
        bucket.require(kind.get_action(), Scope::Bucket)?;
        bucket.require(kind.put_action(), Scope::Bucket)?;
    }
    let folder = request.folder()?.with_prefix("");
    let mut links = folder.breadcrumbs();
    links.push(("Settings", folder.link("settings", &[])));
    let stored = StoredConfig::read(bucket, kind);
    let unreadable = stored.as_ref().err().map(|error| prose(&sentence(&error.text)));
    let stored = stored.unwrap_or_default();
    let form = kind.form.filter(|_| unreadable.is_none());
    let webhooks = edit::webhooks(request, bucket);
    let mut page = ConfigPage {
        crumbs: crumbs(links),
        kind,
        url: folder.link("settings", &[("show", kind.name)]),
        seen: stored.fingerprint(),
        rules: Vec::new(),
        controls: Vec::new(),
        is_list: form.is_some_and(|form| form.is_list),
        edited: None,
        lacks_webhooks: kind.setting == BucketSetting::Notifications && webhooks.is_empty(),
        offers_preset: kind.setting == BucketSetting::Lifecycle
            && bucket.versioning.keeps_versions()
            && stored.rules.is_empty(),
        text: stored.text,
        is_removable: kind.setting != BucketSetting::ObjectLock,
        unreadable,
    };
    if let Some(form) = form {
        let index: Option<usize> = if form.is_list { request.optional("rule")? } else { Some(0) };
        let rule = index.and_then(|index| stored.rules.get(index));
        let values = rule.and_then(|rule| form.values_of(rule, &webhooks));
        if form.is_list {
            page.rules = stored.rules.iter().map(|rule| rule_row(form, rule, &webhooks)).collect();
            let form_shows_rule = values.is_some();
            if form_shows_rule {
                page.edited = index;
            }
        }
        page.controls = controls(form, &values.unwrap_or_default(), &webhooks);
    }
    reply::page(Section::Files, kind.heading, &page)
}
