//! A bucket's replication configuration. Its `Role` names a remote of the gateways, and its XML is the stored form.

use crate::{
    Code, Error, Result, rule_id,
    xml::{XmlElement, XmlWriter, malformed},
};
use model::{MAX_DOCUMENT_BYTES, ReplicationRule};
use std::collections::BTreeSet;

/// The header of a copy's requests. A bucket that is itself replicated rejects it, which prevents loops.
pub const LOOP_HEADER: &str = "x-cairn-replication";

const ROOT: &str = "ReplicationConfiguration";
const REMOTE_ARN: &str = "arn:cairn:replication:::";
const BUCKET_ARN: &str = "arn:aws:s3:::";
const MARKERS: &str = "DeleteMarkerReplication";
const EXISTING: &str = "ExistingObjectReplication";
const MAX_RULES: usize = 1000;

/// Elements that request unsupported features.
const UNSUPPORTED: [(&str, &str); 8] = [
    ("AccessControlTranslation", "a change of owner"),
    ("Account", "a check of the destination's owner"),
    ("DeleteReplication", "a choice about deleted versions"),
    ("EncryptionConfiguration", "a KMS key for the destination"),
    ("Metrics", "CloudWatch metrics"),
    ("ReplicationTime", "Replication Time Control"),
    ("SourceSelectionCriteria", "a selection by KMS encryption or by replica status"),
    ("Tag", "a filter by tags"),
];

/// Which objects of a bucket are replicated, and where to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReplicationConfig {
    /// The name of the remote.
    pub remote: String,
    /// The bucket at the remote.
    pub bucket: String,
    rules: Vec<PrefixRule>,
}

/// A `<Rule>`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PrefixRule {
    id: String,
    is_disabled: bool,
    priority: Option<u32>,
    prefix: String,
    /// Whether the prefix is outside a `<Filter>`. This and the next field only make a GET return what was put.
    is_legacy: bool,
    names_existing: bool,
    /// Whether an object without a current version is deleted at the destination.
    pub deletes: bool,
    /// The storage class at the destination.
    pub storage_class: Option<String>,
}

/// The stored rule for the objects with these prefixes, or for all objects if there are none.
pub fn rule(
    remote: &str,
    bucket: &str,
    prefixes: &[String],
    deletes: bool,
) -> Result<ReplicationRule> {
    let prefixes = prefixes.iter().cloned().chain(prefixes.is_empty().then(String::new));
    let rules = (1..).map(Some).zip(prefixes);
    let rules = rules.map(|(priority, prefix)| PrefixRule {
        priority,
        prefix,
        deletes,
        ..Default::default()
    });
    ReplicationConfig::new(remote, bucket, rules.collect())?.to_rule()
}

impl ReplicationConfig {
    fn new(remote: &str, bucket: &str, mut rules: Vec<PrefixRule>) -> Result<Self> {
        check_name("remote", remote)?;
        check_name("destination bucket", bucket)?;
        if rules.len() > MAX_RULES {
            return Err(malformed(format_args!("it has more than {MAX_RULES} rules")));
        }
        if rules.iter().any(|rule| rule.prefix.len() > 1024 || rule.prefix.contains('\0')) {
            return Err(
                Code::InvalidArgument.because("A prefix has at most 1,024 bytes, and no NUL.")
            );
        }
        rule_id::validate_and_fill(rules.iter_mut().map(|rule| &mut rule.id))?;
        let mut taken = BTreeSet::new();
        if !rules.iter().filter_map(|rule| rule.priority).all(|priority| taken.insert(priority)) {
            return Err(Code::InvalidRequest.because("Two rules have the same priority."));
        }
        Ok(Self { remote: remote.to_owned(), bucket: bucket.to_owned(), rules })
    }

    /// Parses the body of PutBucketReplication.
    pub fn from_xml(root: &XmlElement) -> Result<Self> {
        check_supported(root.named(ROOT)?.only(&["Role", "Rule"])?)?;
        let remote = name_in_arn(root, "Role", REMOTE_ARN, "a remote in the gateway's settings")?;
        let buckets = root.all("Rule").map(|rule| {
            name_in_arn(rule.required("Destination")?, "Bucket", BUCKET_ARN, "the remote's bucket")
        });
        let mut buckets = buckets.collect::<Result<BTreeSet<_>>>()?;
        let bucket = buckets.pop_first().ok_or_else(|| malformed("it has no <Rule>"))?;
        if !buckets.is_empty() {
            return Err(Error::not_implemented("replication to several destinations"));
        }
        Self::new(
            remote,
            bucket,
            root.all("Rule").map(PrefixRule::from_xml).collect::<Result<_>>()?,
        )
    }

    /// Reads a stored rule. One without a document covers all objects and their deletions.
    pub fn from_rule(stored: &ReplicationRule) -> Result<Self> {
        let ReplicationRule { remote, bucket, document, .. } = stored;
        if document.is_empty() {
            return Self::from_rule(&rule(remote, bucket, &[], true)?);
        }
        Self::new(remote, bucket, Self::from_xml(&XmlElement::parse(document.as_bytes())?)?.rules)
    }

    /// The stored form.
    pub fn to_rule(&self) -> Result<ReplicationRule> {
        let document = self.to_xml();
        if document.len() > MAX_DOCUMENT_BYTES {
            return Err(Code::InvalidRequest.because(format!(
                "The configuration is larger than {MAX_DOCUMENT_BYTES} bytes. Use fewer or shorter rules."
            )));
        }
        Ok(ReplicationRule::new(self.remote.clone(), self.bucket.clone(), document))
    }

    /// The response to GetBucketReplication.
    pub fn to_xml(&self) -> String {
        let mut xml = XmlWriter::new(ROOT);
        xml.text("Role", format_args!("{REMOTE_ARN}{}", self.remote));
        for rule in &self.rules {
            xml.element("Rule", |xml| rule.write(xml, &self.bucket));
        }
        xml.finish()
    }

    /// The enabled rule that applies to an object: by the highest priority, and then by the longest prefix.
    pub fn rule_for(&self, name: &str) -> Option<&PrefixRule> {
        let applies = |rule: &&PrefixRule| !rule.is_disabled && name.starts_with(&rule.prefix);
        self.rules.iter().filter(applies).max_by_key(|rule| (rule.priority, rule.prefix.len()))
    }

    /// The prefix of each enabled rule, and whether the rule deletes.
    pub fn prefixes(&self) -> Vec<(String, bool)> {
        let enabled = self.rules.iter().filter(|rule| !rule.is_disabled);
        enabled.map(|rule| (rule.prefix.clone(), rule.deletes)).collect()
    }

    /// The prefix that all replicated names share.
    pub fn common_prefix(&self) -> &str {
        let prefixes = self.rules.iter().map(|rule| rule.prefix.as_str());
        let common = prefixes.reduce(|a, b| {
            let shared = a.chars().zip(b.chars()).take_while(|(a, b)| a == b);
            &a[..shared.map(|(character, _)| character.len_utf8()).sum::<usize>()]
        });
        common.unwrap_or_default()
    }

    /// Rejects rules that an exact mirror would not follow.
    pub fn check_mirror(&self) -> Result<()> {
        let feature = self.rules.iter().find_map(|rule| {
            let features = [
                (!rule.prefix.is_empty(), "with a prefix"),
                (!rule.deletes, "without delete markers"),
                (rule.is_disabled, "with a disabled rule"),
                (rule.storage_class.is_some(), "with a storage class"),
            ];
            features.into_iter().find_map(|(is_used, feature)| is_used.then_some(feature))
        });
        let Some(feature) = feature else { return Ok(()) };
        let text =
            format!("a mirror {feature}: change the rule, or use a remote whose mode is copy");
        Err(Error::not_implemented(&text))
    }
}

impl PrefixRule {
    fn from_xml(rule: &XmlElement) -> Result<Self> {
        rule.only(&[
            "ID",
            "Priority",
            "Prefix",
            "Filter",
            "Status",
            "Destination",
            MARKERS,
            EXISTING,
        ])?;
        let switch = |name: &str| {
            rule.child(name)?.map(|switch| is_enabled(switch.only(&["Status"])?)).transpose()
        };
        let (filter, deletes, existing) =
            (rule.child("Filter")?, switch(MARKERS)?, switch(EXISTING)?);
        if existing == Some(false) {
            return Err(Error::not_implemented("replication without the existing objects"));
        }
        let prefix = match (filter, rule.text_of("Prefix")?) {
            (None, prefix) => prefix,
            (Some(_), Some(_)) => return Err(malformed("a rule has both <Filter> and <Prefix>")),
            (Some(_), None) if deletes.is_none() => {
                let text = format!("A rule with a Filter must specify {MARKERS}.");
                return Err(Code::InvalidRequest.because(text));
            }
            (Some(filter), None) if !filter.text.trim().is_empty() => {
                return Err(malformed("<Filter> has text outside <Prefix>"));
            }
            (Some(filter), None) => {
                let and = filter.child("And")?.filter(|_| filter.children.len() == 1);
                and.unwrap_or(filter).only(&["Prefix"])?.text_of("Prefix")?
            }
        };
        let destination = rule.required("Destination")?.only(&["Bucket", "StorageClass"])?;
        let class = destination.text_of("StorageClass")?.map(str::trim);
        class.map(|class| check_name("storage class", class)).transpose()?;
        Ok(Self {
            id: rule.text_of("ID")?.unwrap_or_default().to_owned(),
            is_disabled: !is_enabled(rule)?,
            priority: rule.value_of("Priority")?,
            prefix: prefix.unwrap_or_default().to_owned(),
            is_legacy: filter.is_none(),
            names_existing: existing.is_some(),
            // As at AWS, a rule of the old form replicates delete markers.
            deletes: deletes.unwrap_or(true),
            storage_class: class.map(str::to_owned),
        })
    }

    fn write(&self, xml: &mut XmlWriter, bucket: &str) {
        xml.text("ID", &self.id).optional("Priority", self.priority);
        match self.is_legacy {
            true => xml.text("Prefix", &self.prefix),
            false => xml.element("Filter", |xml| {
                xml.optional("Prefix", Some(&self.prefix).filter(|prefix| !prefix.is_empty()));
            }),
        };
        write_status(xml, !self.is_disabled);
        if self.names_existing {
            xml.element(EXISTING, |xml| write_status(xml, true));
        }
        xml.element("Destination", |xml| {
            xml.text("Bucket", format_args!("{BUCKET_ARN}{bucket}"));
            xml.optional("StorageClass", self.storage_class.as_ref());
        });
        if !(self.is_legacy && self.deletes) {
            xml.element(MARKERS, |xml| write_status(xml, self.deletes));
        }
    }
}

fn check_supported(element: &XmlElement) -> Result<()> {
    match UNSUPPORTED.iter().find(|(name, _)| *name == element.name) {
        Some((name, feature)) => {
            Err(Error::not_implemented(&format!("<{name}> in replication, {feature}")))
        }
        None => element.children.iter().try_for_each(check_supported),
    }
}

fn name_in_arn<'a>(parent: &'a XmlElement, child: &str, arn: &str, what: &str) -> Result<&'a str> {
    parent.required_text(child)?.trim().strip_prefix(arn).ok_or_else(|| {
        Code::InvalidArgument
            .because(format!("{child} must be {arn}NAME, with the name of {what}."))
    })
}

/// These names become segments of URLs, and headers. A Swift container's name need not be valid for a bucket.
fn check_name(what: &str, name: &str) -> Result<()> {
    let is_segment = !name.contains(|c: char| c == '/' || c.is_control());
    if is_segment && name.len() <= 256 && !matches!(name.trim(), "" | "." | "..") {
        return Ok(());
    }
    Err(Code::InvalidArgument.because(format!(
        "The name of the {what} must have 1 to 256 bytes, no slash or control character, and not be . or .. alone."
    )))
}

fn is_enabled(parent: &XmlElement) -> Result<bool> {
    match parent.required_text("Status")?.trim() {
        "Enabled" => Ok(true),
        "Disabled" => Ok(false),
        _ => Err(malformed("<Status> must be Enabled or Disabled")),
    }
}

fn write_status(xml: &mut XmlWriter, is_enabled: bool) {
    xml.text("Status", if is_enabled { "Enabled" } else { "Disabled" });
}

#[cfg(test)]
mod tests {
    use super::*;

    fn two_rules() -> String {
        rule("b", "photos", &["aä/x".into(), "aö".into()], true).unwrap().document
    }

    fn changed(from: &str, to: &str) -> Result<ReplicationConfig> {
        ReplicationConfig::from_xml(&XmlElement::parse(two_rules().replacen(from, to, 1).as_ref())?)
    }

    #[test]
    fn the_enabled_rule_with_the_highest_priority_applies() {
        let id = |config: &ReplicationConfig, name| Some(config.rule_for(name)?.id.clone());
        let overlapping = changed("aö", "aä").unwrap();
        assert_eq!(id(&overlapping, "aä/x").as_deref(), Some("rule-2"));
        assert_eq!((id(&overlapping, "b"), overlapping.common_prefix()), (None, "aä"));
        let disabled = changed("Enabled", "Disabled").unwrap();
        assert_eq!((id(&disabled, "aä/x"), disabled.common_prefix()), (None, "a"));
    }

    #[test]
    fn every_form_survives_storage() {
        for (from, to) in [
            ("<Filter><Prefix>aö</Prefix></Filter>", "<Prefix> &amp;</Prefix>"),
            ("<Prefix>aö</Prefix>", "<And><Prefix>aö</Prefix></And>"),
            ("</Bucket>", "</Bucket><StorageClass>GLACIER</StorageClass>"),
            ("Enabled</Status></Del", "Disabled</Status></Del"),
        ] {
            let config = changed(from, to).unwrap();
            assert_eq!(ReplicationConfig::from_rule(&config.to_rule().unwrap()), Ok(config));
        }
    }

    #[test]
    fn what_would_be_ignored_is_rejected() {
        use Code::*;
        let markers = format!("<{MARKERS}><Status>Enabled</Status></{MARKERS}>");
        let only_new = format!("<{EXISTING}><Status>Disabled</Status></{EXISTING}><ID>");
        for (from, to, code, words) in [
            ("<Filter>", "<Filter><Tag/>", NotImplemented, "tags"),
            ("photos", "other", NotImplemented, "several destinations"),
            ("</Bucket>", "</Bucket><EncryptionConfiguration/>", NotImplemented, "KMS"),
            ("<ID>", only_new.as_str(), NotImplemented, "existing objects"),
            ("cairn:replication", "aws:iam", InvalidArgument, REMOTE_ARN),
            ("<Priority>1", "<Priority>2", InvalidRequest, "priority"),
            (markers.as_str(), "", InvalidRequest, MARKERS),
            ("<Prefix>aö</Prefix>", "aö", MalformedXML, "outside"),
            ("<Filter>", "<Prefix/><Filter>", MalformedXML, "both"),
        ] {
            let error = changed(from, to).unwrap_err();
            assert!(error.code == code && error.message.contains(words), "{to}: {error}");
        }
        assert!(ReplicationConfig::from_rule(&rule("b", "My Files", &[], true).unwrap()).is_ok());
        assert!(["", "..", "a/b", "a\nb"].iter().all(|name| rule("b", name, &[], true).is_err()));
    }

    #[test]
    fn a_mirror_takes_everything() {
        let is_valid = |prefixes: &[String], deletes| {
            let stored = rule("b", "photos", prefixes, deletes).unwrap();
            ReplicationConfig::from_rule(&stored).unwrap().check_mirror().is_ok()
        };
        assert!(is_valid(&[], true) && !is_valid(&[], false) && !is_valid(&["a".into()], true));
    }
}
