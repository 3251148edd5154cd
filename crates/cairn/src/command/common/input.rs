//! Validates names and properties from the command line, which may be arbitrary bytes.

use crate::failure::usage;
use model::{AccountName, ContainerName, ContentId, ObjectName, Properties, Versioning};
use std::{
    ffi::{OsStr, OsString},
    os::unix::ffi::OsStrExt,
};

/// The name of an account.
pub fn account(argument: &OsStr) -> anyhow::Result<AccountName> {
    Ok(AccountName::try_from(argument.as_bytes())?)
}

/// The name of a container.
pub fn container(argument: &OsStr) -> anyhow::Result<ContainerName> {
    Ok(ContainerName::try_from(argument.as_bytes())?)
}

/// The name of an object.
pub fn object(argument: &OsStr) -> anyhow::Result<ObjectName> {
    Ok(ObjectName::try_from(argument.as_bytes())?)
}

/// Validates every argument with `parse`, so that a command fails before it has acted on any name.
pub fn parse_all<T>(
    argument: &[OsString],
    parse: impl Fn(&OsStr) -> anyhow::Result<T>,
) -> anyhow::Result<Vec<T>> {
    argument.iter().map(|name| parse(name)).collect()
}

/// Validates UTF-8. `description` names the text in the error, with its article.
pub fn text<'a>(argument: &'a OsStr, description: &str) -> anyhow::Result<&'a str> {
    argument.to_str().ok_or_else(|| usage!("{description} is not UTF-8"))
}

/// Parses `KEY=VALUE` properties and checks their limits.
pub fn properties(argument: &[OsString]) -> anyhow::Result<Properties> {
    let mut properties = Properties::new();
    for pair in argument {
        let pair = text(pair, "a property")?;
        let (key, value) = pair.split_once('=').ok_or_else(|| {
            let excerpt: String = pair.chars().take(80).collect();
            usage!("{excerpt:?} is not a property: write KEY=VALUE")
        })?;
        if properties.insert(key.to_owned(), value.to_owned()).is_some() {
            return Err(usage!("the property {key:?} is given twice"));
        }
    }
    model::check_properties(&properties)?;
    Ok(properties)
}

/// Validates property keys.
pub fn keys(argument: &[OsString]) -> anyhow::Result<Vec<String>> {
    argument.iter().map(|key| text(key, "the key of a property").map(str::to_owned)).collect()
}

/// Parses a content ID.
pub fn content_id(argument: &str) -> anyhow::Result<ContentId> {
    let id: ContentId = argument.parse()?;
    match id == ContentId([0; 16]) {
        true => Err(usage!("invalid content ID {id}: it must not be all zeros")),
        false => Ok(id),
    }
}

/// Validates a media type.
pub fn mime_type(argument: &str) -> anyhow::Result<String> {
    match argument.is_empty() || argument.chars().any(char::is_control) {
        true => Err(usage!("{argument:?} is not a media type: write one such as image/jpeg")),
        false => Ok(argument.to_owned()),
    }
}

/// Parses a versioning mode. `suspended` is S3's word for `paused`.
pub fn versioning(argument: &str) -> anyhow::Result<Versioning> {
    match argument {
        "disabled" => Ok(Versioning::Disabled),
        "off" => Ok(Versioning::OFF),
        "unlimited" => Ok(Versioning::Unlimited),
        "paused" | "suspended" => Ok(Versioning::Paused),
        number => match number.parse::<i64>() {
            Ok(number) => Ok(Versioning::from_number(number)?),
            Err(_) => Err(usage!(
                "{number:?} is not a versioning mode: write off, unlimited, paused, \
                 disabled, or the number of versions to keep"
            )),
        },
    }
}

/// Formats a versioning mode for JSON. Other fields show whether it is paused, or keeps only the newest versions.
pub fn versioning_text(versioning: Versioning) -> String {
    match versioning {
        Versioning::Disabled => "disabled".to_owned(),
        Versioning::OFF => "off".to_owned(),
        Versioning::Unlimited | Versioning::Paused => "unlimited".to_owned(),
        Versioning::Keep(n) | Versioning::Newest(n) => n.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::ffi::OsStringExt;

    #[test]
    fn invalid_names_are_rejected_with_a_reason() {
        let cases: [(Vec<u8>, &str); 3] = [
            (Vec::new(), "must not be empty"),
            (vec![b'x'; 1025], "1025 bytes"),
            (vec![b'x', 0xff], "not UTF-8"),
        ];
        for (bytes, reason) in cases {
            let error = object(&OsString::from_vec(bytes)).unwrap_err().to_string();
            assert!(error.contains(reason), "{error}");
        }
        assert!(object(OsStr::new("a/é\n")).is_ok());
        assert!(container(OsStr::new(&"x".repeat(257))).is_err());
    }

    #[test]
    fn properties_are_pairs_within_their_bounds() {
        let argument = |list: &[&str]| properties(&list.iter().map(Into::into).collect::<Vec<_>>());
        assert_eq!(argument(&["a=b=c", "d="]).unwrap()["a"], "b=c");
        let large = format!("k={}", "v".repeat(64 * 1024));
        for bad in [&["a"][..], &["=b"], &["a=1", "a=2"], &[&large]] {
            assert!(argument(bad).is_err());
        }
    }

    #[test]
    fn versioning_modes_round_trip() {
        for text in ["disabled", "off", "unlimited", "7"] {
            assert_eq!(versioning_text(versioning(text).unwrap()), text);
        }
        assert_eq!(versioning("0").unwrap(), Versioning::Disabled);
        assert_eq!(versioning("suspended").unwrap(), Versioning::Paused);
        assert!(versioning("many").is_err());
        assert!(versioning("99999999999").is_err());
    }
}
