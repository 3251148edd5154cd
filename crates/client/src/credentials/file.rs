//! The text of a credentials file.
//!
//! Releases before 0.6 reject unknown fields. So their files, and those that they must still read, have the public key,
//! the URLs and a user's S3 access key in comments of the form `# NAME = "VALUE"`.

use super::Credentials;
use model::{AccountName, UserName, text::edit_distance};
use serde::{Deserialize, Serialize};
use transport::PublicKey;

#[derive(Serialize, Deserialize)]
struct CredentialsFile {
    address: AddressList,
    user: Option<UserName>,
    key: Option<String>,
    account: Option<AccountName>,
    access_key: Option<String>,
    secret_key: Option<String>,
    public_key: Option<String>,
    console_url: Option<String>,
    s3_url: Option<String>,
}

/// The fields whose values may have the form of a public key.
const SECRET_FIELDS: [&str; 3] = ["key", "access_key", "secret_key"];

/// One address or several.
#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum AddressList {
    One(String),
    Many(Vec<String>),
}

impl Credentials {
    /// Parses a credentials file. Errors never quote the text, because it contains the key.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        if text.split_whitespace().count() == 1 && !text.contains(['"', '\'']) {
            return Err("it has one word, like the cluster's secret: use a user's file, such as \
                credentials.toml in the server's data directory"
                .to_owned());
        }
        let file: CredentialsFile = toml::from_str(text).map_err(|error| {
            let cause = error.span().and_then(|span| model::text::lookalike(text, span.start));
            cause.unwrap_or_else(|| error.message().to_owned())
        })?;
        let addresses = match file.address {
            AddressList::One(address) => vec![address],
            AddressList::Many(addresses) => addresses,
        };
        if addresses.is_empty() {
            return Err("it has no address".to_owned());
        }
        let has_fields = file.public_key.is_some()
            || file.console_url.is_some()
            || file.s3_url.is_some()
            || (file.user.is_some() && file.access_key.is_some());
        let reason = |error: model::Error| error.to_string();
        let s3_key = match (file.access_key, file.secret_key) {
            (Some(id), Some(secret)) => {
                Some((id.parse().map_err(reason)?, secret.parse().map_err(reason)?))
            }
            (None, None) => None,
            _ => return Err("it has only one of `access_key` and `secret_key`".to_owned()),
        };
        let in_comments =
            || comment_value(text, "access_key").zip(comment_value(text, "secret_key"));
        let login = match (file.user, file.key, s3_key) {
            (Some(user), Some(key), s3_key) => Self {
                s3_key: s3_key.or_else(in_comments),
                ..Self::new(&addresses, &user, &key.parse().map_err(reason)?)
            },
            (None, None, Some((id, secret))) => Self::for_access_key(&addresses, &id, &secret),
            _ => {
                return Err(
                    "it needs either `user` and `key`, or `access_key` and `secret_key`".to_owned()
                );
            }
        };
        let public_key = match file.public_key {
            Some(key) => Some(key.parse::<PublicKey>().map_err(reason)?),
            None => comment_value(text, "public_key"),
        };
        let fields: toml::Table = text.parse().unwrap_or_default();
        if public_key.is_none() {
            check_no_public_key_was_meant(text, &fields)?;
        }
        if file.account.is_none() {
            check_spelling(&fields, "account")?;
        }
        Ok(Self {
            account: file.account,
            public_key,
            console_url: file.console_url.or_else(|| comment_value(text, "console_url")),
            s3_url: file.s3_url.or_else(|| comment_value(text, "s3_url")),
            has_fields,
            ..login
        })
    }

    /// Returns the text of the file, including the key. Write it only to a file that no other user can read.
    pub fn reveal(&self) -> String {
        let address = match &self.addresses[..] {
            [one] => AddressList::One(one.clone()),
            many => AddressList::Many(many.to_vec()),
        };
        let has_password = !self.uses_access_key;
        let mut file = CredentialsFile {
            address,
            user: has_password.then(|| self.user.clone()),
            key: has_password.then(|| self.key.reveal().to_owned()),
            account: self.account.clone(),
            access_key: self.s3_key().map(|(id, _)| id.to_string()),
            secret_key: self.s3_key().map(|(_, secret)| secret.reveal().to_owned()),
            public_key: self.public_key.map(|key| key.to_string()),
            console_url: self.console_url.clone(),
            s3_url: self.s3_url.clone(),
        };
        let comments = if self.has_fields { String::new() } else { file.take_comments() };
        // Serializing strings and lists of strings cannot fail.
        toml::to_string(&file).unwrap_or_default() + &comments
    }
}

impl CredentialsFile {
    /// Removes the fields that older releases reject, and returns them as comments.
    fn take_comments(&mut self) -> String {
        let mut fields = vec![
            ("public_key", self.public_key.take()),
            ("console_url", self.console_url.take()),
            ("s3_url", self.s3_url.take()),
        ];
        if self.user.is_some() {
            fields.push(("access_key", self.access_key.take()));
            fields.push(("secret_key", self.secret_key.take()));
        }
        let lines = fields.into_iter().filter_map(|(name, value)| {
            Some(format!("# {name} = {}\n", toml::Value::String(value?)))
        });
        let lines: String = lines.collect();
        if lines.is_empty() { lines } else { format!("\n# Cairn reads these comments.\n{lines}") }
    }
}

/// Parses the value of a comment line `# NAME = "VALUE"`.
fn comment_value<T: std::str::FromStr>(text: &str, name: &str) -> Option<T> {
    let mut comments = text.lines().filter_map(|line| line.strip_prefix("# "));
    comments.find_map(|line| line.parse::<toml::Table>().ok()?.get(name)?.as_str()?.parse().ok())
}

/// Unknown fields are ignored, but a typo must not make the client trust other servers.
fn check_no_public_key_was_meant(text: &str, fields: &toml::Table) -> Result<(), String> {
    check_spelling(fields, "public_key")?;
    let mentions_key =
        |line: &str| line.trim_start_matches(['#', ' ', '\t']).starts_with("public_key");
    let has_stray_key = fields
        .iter()
        .any(|(name, value)| !SECRET_FIELDS.contains(&name.as_str()) && has_public_key(value));
    if has_stray_key || text.lines().any(mentions_key) {
        return Err("write the public key as `public_key = \"...\"`, with 64 hexadecimal digits, \
                    and above any [table]"
            .to_owned());
    }
    Ok(())
}

fn has_public_key(value: &toml::Value) -> bool {
    match value {
        toml::Value::String(text) => text.parse::<PublicKey>().is_ok(),
        toml::Value::Array(items) => items.iter().any(has_public_key),
        toml::Value::Table(fields) => fields.values().any(has_public_key),
        _ => false,
    }
}

/// Rejects a field whose name is close to that of the `absent` one.
fn check_spelling(fields: &toml::Table, absent: &str) -> Result<(), String> {
    match fields.keys().find(|name| edit_distance(&name.to_ascii_lowercase(), absent) <= 2) {
        Some(name) => Err(format!("it has the unknown field `{name}`: did you mean `{absent}`?")),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOGIN: &str = "address = \"a:1\"\nuser = \"u\"\nkey = \"k\"\n";

    #[test]
    fn comments_and_fields_hold_the_same() {
        let comments = Credentials::parse(LOGIN)
            .unwrap()
            .with_public_key(Some(PublicKey([1; 32])))
            .with_s3_key(&"app".parse().unwrap(), &"change-me-now".parse().unwrap())
            .with_s3_url(Some("https://s3.example".to_owned()))
            .with_console_url(Some("https://console.example".to_owned()));
        let fields = comments.with_fields();
        for (credentials, count) in [(&comments, 3), (&fields, 8)] {
            let text = credentials.reveal();
            assert_eq!(text.parse::<toml::Table>().unwrap().len(), count);
            assert_eq!(&Credentials::parse(&text).unwrap(), credentials);
        }
        assert_eq!(fields.login_key(), None);
    }

    #[test]
    fn unknown_fields_are_ignored_but_typos_are_not() {
        let parse = |line: &str| Credentials::parse(&format!("{LOGIN}{line}\n"));
        assert_eq!(parse("region = \"north\"\n[later]\nx = 1"), parse(""));
        let key = PublicKey([1; 32]);
        for line in [
            format!("pubic_key = \"{key}\""),
            format!("tls_key = \"{key}\""),
            format!("public_keys = [\"{key}\"]"),
            format!("[tls]\npublic_key = \"{key}\""),
            format!("#public_key = \"{key}\""),
            format!("public_key = \"{key}0\""),
            "Public-Key = \"short\"".to_owned(),
            "acount = \"photos\"".to_owned(),
            "access_key = \"app\"".to_owned(),
        ] {
            assert!(parse(&line).is_err(), "{line}");
        }
    }
}
