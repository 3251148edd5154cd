//! The fields before the file of a form, and the request that they stand for.

use crate::{
    Code, Error, Result,
    query::escape,
    route::object_name,
    settings::tags,
    signature::{ALGORITHM, CredentialScope, SESSION_TOKEN, UnverifiedSignature, is_header},
    xml::XmlElement,
};
use http::{HeaderMap, HeaderName, HeaderValue};
use model::ObjectName;
use std::collections::{BTreeMap, btree_map::Entry};

/// Maximum size of a form, excluding its file.
pub const MAX_FIELD_BYTES: usize = 20 * 1024;

/// The placeholder for the file's name in any field.
const FILE_NAME: &str = "${filename}";

/// The fields that become headers, besides those with `x-amz-`.
const HEADERS: [&str; 7] = [
    "cache-control",
    "content-disposition",
    "content-encoding",
    "content-language",
    "content-md5",
    "content-type",
    "expires",
];

/// Fields by their names in lowercase.
#[derive(Clone, Default)]
pub struct PostFields(BTreeMap<String, String>);

/// The error for exceeding [`MAX_FIELD_BYTES`].
pub fn fields_too_long() -> Error {
    let message = "The fields of a form can have at most 20 KiB in total. The file's field must be called \
     'file'.";
    Code::MaxPostPreDataLengthExceededError.because(message)
}

fn invalid(name: &str, rule: &str) -> Error {
    let message = format!("The field '{name}' of the form must {rule}.");
    Code::InvalidArgument.because(message).detail("ArgumentName", name)
}

impl PostFields {
    /// Adds a field. Repeated metadata is joined with commas, as headers are.
    ///
    /// # Errors
    /// The value is not UTF-8, or the field is a duplicate.
    pub fn add(&mut self, name: &str, value: &[u8]) -> Result<()> {
        let lowercase = name.to_ascii_lowercase();
        if lowercase.starts_with("x-ignore-") {
            return Ok(());
        }
        let value = str::from_utf8(value).map_err(|_| invalid(name, "be UTF-8"))?;
        match self.0.entry(lowercase) {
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
    pub fn substitute_filename(&mut self, path: &str) -> Result<()> {
        let name = path.rsplit(['/', '\\']).next().unwrap_or(path);
        let occurrences: usize =
            self.0.values().map(|value| value.matches(FILE_NAME).count()).sum();
        if occurrences.saturating_mul(name.len()) > MAX_FIELD_BYTES {
            return Err(fields_too_long());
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
        self.get(name).ok_or_else(|| invalid(name, "be present, before the file"))
    }

    /// The key of the object.
    ///
    /// # Errors
    /// The key is missing or invalid.
    pub fn key(&self) -> Result<ObjectName> {
        object_name(self.required("key")?)
    }

    /// The SigV4 or SigV2 signature of the policy. An anonymous form has none.
    ///
    /// # Errors
    /// One of its fields is missing or malformed.
    pub fn signature(&self) -> Result<Option<UnverifiedSignature>> {
        let has_any = |names: &[&str]| names.iter().any(|name| self.0.contains_key(*name));
        let (key, scope, signature) = if has_any(&["x-amz-credential", "x-amz-signature"]) {
            if self.required("x-amz-algorithm")? != ALGORITHM {
                return Err(invalid("x-amz-algorithm", &format!("be {ALGORITHM}")));
            }
            let (credential, time) =
                (self.required("x-amz-credential")?, self.required("x-amz-date")?);
            let (key, scope) =
                CredentialScope::read(credential, "s3", time, Code::InvalidArgument)?;
            (key, Some(scope), self.required("x-amz-signature")?)
        } else if has_any(&["awsaccesskeyid", "signature"]) {
            (self.required("awsaccesskeyid")?, None, self.required("signature")?)
        } else {
            return Ok(None);
        };
        UnverifiedSignature::new(key, scope, vec![self.required("policy")?.to_owned()], signature)
            .map(|signature| Some(signature.with_session_token(self.get(SESSION_TOKEN))))
    }

    /// The headers of the equivalent PutObject.
    ///
    /// # Errors
    /// A field is not valid as a header, or the tags are malformed.
    pub fn headers(&self) -> Result<HeaderMap> {
        let mut headers = HeaderMap::new();
        for (name, text) in &self.0 {
            let (header, text) = match name.as_str() {
                // Browsers send inputs that were left empty too.
                name if text.is_empty() && !name.starts_with("x-amz-meta-") => continue,
                "x-minio-fanout-list" => {
                    return Err(Error::not_implemented("MinIO's fan-out uploads"));
                }
                "acl" => ("x-amz-acl", text.clone()),
                "tagging" => ("x-amz-tagging", tagging(text)?),
                name if is_header(name) || HEADERS.contains(&name) => (name, text.clone()),
                _ => continue,
            };
            let (Ok(header), Ok(value)) =
                (HeaderName::try_from(header), HeaderValue::try_from(text))
            else {
                return Err(invalid(name, "contain only characters that are valid in a header"));
            };
            if headers.insert(header, value).is_some() {
                return Err(invalid(name, "not be repeated under another name"));
            }
        }
        Ok(headers)
    }
}

/// Tags in XML as the value of `x-amz-tagging`.
fn tagging(xml: &str) -> Result<String> {
    let tags = tags::from_xml(&XmlElement::parse(xml.as_bytes())?, tags::MAX_PER_OBJECT)?;
    let pairs = tags.iter().map(|(key, value)| format!("{}={}", escape(key), escape(value)));
    Ok(pairs.collect::<Vec<_>>().join("&"))
}
