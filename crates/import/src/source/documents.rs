//! Translates the settings of other stores into requests that Cairn understands. Pure.

use bytes::Bytes;
use model::ContainerLock;
use s3::{
    settings::lock,
    xml::{XmlElement, XmlWriter},
};

/// Settings of S3 that Cairn lacks.
pub const UNSUPPORTED: [&str; 7] = [
    "logging",
    "requestPayment",
    "accelerate",
    "inventory",
    "analytics",
    "metrics",
    "intelligent-tiering",
];

/// Whether one of [`UNSUPPORTED`] is in use.
pub fn is_in_use(root: &XmlElement) -> bool {
    root.children.iter().any(|child| {
        let is_rule = child.name == "LoggingEnabled" || child.name.ends_with("Configuration");
        (is_rule && !child.children.is_empty())
            || ["Requester", "Enabled"].contains(&child.text.trim())
    })
}

/// Ceph gives the public access block another root, and returns one with all flags off if none is set.
pub fn public_access_block(xml: Bytes) -> Option<Bytes> {
    let root = XmlElement::parse(&xml).unwrap_or_default();
    if root.name != "BlockPublicAccessBlockConfiguration" {
        return Some(xml);
    }
    let is_set = root.children.iter().any(|flag| flag.text.trim() != "false");
    is_set.then(|| render("PublicAccessBlockConfiguration", &root))
}

/// Removes the tags that AWS sets itself, which no client can write. Returns whether there were any.
pub fn remove_system_tags(root: &mut XmlElement) -> bool {
    let is_system_tag = |tag: &XmlElement| tag.all("Key").any(|key| key.text.starts_with("aws:"));
    let mut had_any = false;
    for set in &mut root.children {
        had_any |= set.children.iter().any(is_system_tag);
        set.children.retain(|tag| !is_system_tag(tag));
    }
    had_any
}

/// The part of an object lock configuration that Cairn understands.
pub fn known_lock(mut root: XmlElement) -> ContainerLock {
    fn retain_known(element: &mut XmlElement) {
        let known = ["ObjectLockEnabled", "Rule", "DefaultRetention", "Mode", "Days", "Years"];
        element.children.retain(|child| known.contains(&child.name.as_str()));
        element.children.iter_mut().for_each(retain_known);
    }
    retain_known(&mut root);
    lock::from_xml(&root).unwrap_or(ContainerLock { default: None })
}

/// A document with this root, and with the children of `element`.
pub fn render(root: &'static str, element: &XmlElement) -> Bytes {
    fn write_children(xml: &mut XmlWriter, element: &XmlElement) {
        for child in &element.children {
            if child.children.is_empty() {
                xml.text(&child.name, &child.text);
            } else {
                xml.element(&child.name, |xml| write_children(xml, child));
            }
        }
    }
    let mut xml = XmlWriter::new(root);
    write_children(&mut xml, element);
    xml.finish().into()
}
