//! The fields before the file of a form, and the request that they stand for.

use crate::{
    Code, Error, Result,
    query::escape,
    route::object_name,
    settings::tags,
    signature::{ALGORITHM, Proof, Scope, is_header, refuse_tokens},
    xml::Element,
};
use http::{HeaderMap, HeaderName, HeaderValue};
use model::ObjectName;
use std::collections::{BTreeMap, btree_map::Entry};

/// Most bytes of a form beside its file.
pub const MAX_FIELD_BYTES: usize = 20 * 1024;

/// Stands for the name of the file in any field.
const FILE_NAME: &str = "${filename}";

/// The fields that are headers, beside those with `x-amz-`.
const HEADERS: [&str; 7] = [
    "cache-control",
    "content-disposition",
    "content-encoding",
    "content-language",
    "content-md5",
    "content-type",
    "expires",
];

/// Fields by their names in small letters.
#[derive(Clone, Default)]
pub struct Fields(BTreeMap<String, String>);

/// The refusal of more than [`MAX_FIELD_BYTES`].
pub fn too_long() -> Error {
    let message = "The fields of a form can have 20 KiB together. Name the file's field 'file'.";
    Code::MaxPostPreDataLengthExceededError.because(message)
}

fn invalid(name: &str, rule: &str) -> Error {
    let message = format!("The field '{name}' of the form must {rule}.");
    Code::InvalidArgument.because(message).detail("ArgumentName", name)
}

impl Fields {
    /// Adds a field. Repeated metadata is joined with commas, as headers are.
    ///
    /// # Errors
    /// The value is no text, or another field has the name.
    pub fn add(&mut self, name: &str, value: &[u8]) -> Result<()> {
        let small = name.to_ascii_lowercase();
        if small.starts_with("x-ignore-") {
            return Ok(());
        }
        let value = str::from_utf8(value).map_err(|_| invalid(name, "be UTF-8"))?;
        match self.0.entry(small) {
            Entry::Vacant(field) => _ = field.insert(value.to_owned()),
            Entry::Occupied(field) if field.key().starts_with("x-amz-meta-") => {
                field.into_mut().extend([",", value]);
            }
            Entry::Occupied(_) => return Err(invalid(name, "not be repeated")),
        }
        Ok(())
    }

    /// Replaces `${filename}` with the last part of `path`.
    ///
    /// # Errors
    /// The fields would get too long.
    pub fn name_file(&mut self, path: &str) -> Result<()> {
        let name = path.rsplit(['/', '\\']).next().unwrap_or(path);
        let places: usize = self.0.values().map(|value| value.matches(FILE_NAME).count()).sum();
        if places.saturating_mul(name.len()) > MAX_FIELD_BYTES {
            return Err(too_long());
        }
        self.0.values_mut().for_each(|value| *value = value.replace(FILE_NAME, name));
        Ok(())
    }

    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    fn required(&self, name: &str) -> Result<&str> {
        self.get(name).ok_or_else(|| invalid(name, "be there, before the file"))
    }

    /// The key of the object.
    ///
    /// # Errors
    /// It is missing, or can be no key.
    pub fn key(&self) -> Result<ObjectName> {
        object_name(self.required("key")?)
    }

    /// The signature of the policy, of version 4 or 2. An anonymous form has none.
    ///
    /// # Errors
    /// One of its fields is missing or malformed.
    pub fn proof(&self) -> Result<Option<Proof>> {
        let has_any = |names: &[&str]| names.iter().any(|name| self.0.contains_key(*name));
        let (key, scope, signature) = if has_any(&["x-amz-credential", "x-amz-signature"]) {
            if self.required("x-amz-algorithm")? != ALGORITHM {
                return Err(invalid("x-amz-algorithm", &format!("be {ALGORITHM}")));
            }
            let (credential, time) =
                (self.required("x-amz-credential")?, self.required("x-amz-date")?);
            let (key, scope) = Scope::read(credential, time, Code::InvalidArgument)?;
            (key, Some(scope), self.required("x-amz-signature")?)
        } else if has_any(&["awsaccesskeyid", "signature"]) {
            (self.required("awsaccesskeyid")?, None, self.required("signature")?)
        } else {
            return Ok(None);
        };
        Proof::new(key, scope, vec![self.required("policy")?.to_owned()], signature).map(Some)
    }

    /// The headers of a PutObject with the same meaning.
    ///
    /// # Errors
    /// A field can be no header, or the tags are malformed.
    pub fn headers(&self) -> Result<HeaderMap> {
        let mut headers = HeaderMap::new();
        for (name, text) in &self.0 {
            let (header, text) = match name.as_str() {
                // Browsers send inputs that were left empty too.
                name if text.is_empty() && !name.starts_with("x-amz-meta-") => continue,
                "acl" => ("x-amz-acl", text.clone()),
                "tagging" => ("x-amz-tagging", tagging(text)?),
                name if is_header(name) || HEADERS.contains(&name) => (name, text.clone()),
                _ => continue,
            };
            let (Ok(header), Ok(value)) =
                (HeaderName::try_from(header), HeaderValue::try_from(text))
            else {
                return Err(invalid(name, "have only characters that a header can have"));
            };
            if headers.insert(header, value).is_some() {
                return Err(invalid(name, "not be repeated under another name"));
            }
        }
        refuse_tokens(&headers)?;
        Ok(headers)
    }
}

/// Tags in XML as the value of `x-amz-tagging`.
fn tagging(xml: &str) -> Result<String> {
    let tags = tags::from_xml(&Element::parse(xml.as_bytes())?, tags::MOST_OF_OBJECT)?;
    let pairs = tags.iter().map(|(key, value)| format!("{}={}", escape(key), escape(value)));
    Ok(pairs.collect::<Vec<_>>().join("&"))
}
