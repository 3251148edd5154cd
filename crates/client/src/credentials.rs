//! How applications find the store, and as whom: a small private file, `credentials.toml`.

use crate::{Client, ClientBuilder, Error, PublicKey};
use model::{AccessKeyId, AccountName, SecretKey, UserKey, UserName};
use serde::{Deserialize, Serialize};
use std::{
    ffi::OsString,
    fmt,
    path::{Path, PathBuf},
};

/// The variable that names the file.
const VARIABLE: &str = "CAIRN_CREDENTIALS";

/// Addresses of the store, a user and its key, as `cairn server` and `cairn user create --out`
/// write them into a file that only its owner can read. The key is never printed by `Debug`.
#[derive(Clone, PartialEq, Eq)]
pub struct Credentials {
    addresses: Vec<String>,
    user: UserName,
    key: UserKey,
    account: Option<AccountName>,
    s3_key: Option<(AccessKeyId, SecretKey)>,
    public_key: Option<PublicKey>,
}

/// The file. An access key and the cluster's public key stand in comments, because the first release refuses unknown fields.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    address: Addresses,
    user: UserName,
    key: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    account: Option<AccountName>,
}

/// One address or several.
#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum Addresses {
    One(String),
    Many(Vec<String>),
}

impl Client {
    /// A client with the addresses, the user and the key of a file. It connects when it is first
    /// used.
    ///
    /// # Errors
    /// As [`Credentials::read`].
    pub fn from_credentials(path: impl AsRef<Path>) -> Result<Client, Error> {
        Client::builder().credentials(&Credentials::read(path)?).build()
    }

    /// A client as the command line has it on this machine: with the file that
    /// `CAIRN_CREDENTIALS` names, else `./cairn-data/credentials.toml`, else
    /// `~/.config/cairn/credentials.toml`. It connects when it is first used.
    ///
    /// # Errors
    /// As [`Credentials::from_env`].
    pub fn from_env() -> Result<Client, Error> {
        Client::builder().credentials(&Credentials::from_env()?).build()
    }
}

impl ClientBuilder {
    /// Adds the addresses, and sets the user and its key. With a public key the client speaks TLS.
    pub fn credentials(self, credentials: &Credentials) -> Self {
        let Credentials { addresses, user, key, public_key, .. } = credentials;
        public_key
            .iter()
            .copied()
            .fold(self, Self::public_key)
            .seeds(addresses.clone())
            .user(user.clone(), key.clone())
    }
}

impl Credentials {
    /// The name of the file in the data directory of `cairn server`.
    pub const FILE: &str = "credentials.toml";

    /// The data directory of `cairn server` unless it is told another.
    pub const DATA: &str = "cairn-data";

    /// Those of a user of the store whose metadata nodes listen at these addresses.
    pub fn new(addresses: &[String], user: &UserName, key: &UserKey) -> Self {
        let (addresses, user, key) = (addresses.to_vec(), user.clone(), key.clone());
        Self { addresses, user, key, account: None, s3_key: None, public_key: None }
    }

    /// The same, at other addresses.
    pub fn at(&self, addresses: &[String]) -> Self {
        Self { addresses: addresses.to_vec(), ..self.clone() }
    }

    /// The same, with an access key of the user for S3.
    pub fn with_s3_key(&self, id: &AccessKeyId, secret: &SecretKey) -> Self {
        Self { s3_key: Some((id.clone(), secret.clone())), ..self.clone() }
    }

    /// The same, for TLS with daemons that show this key, or without TLS.
    pub fn with_public_key(&self, public_key: Option<PublicKey>) -> Self {
        Self { public_key, ..self.clone() }
    }

    /// The key that the cluster's daemons show, if clients speak TLS.
    pub fn public_key(&self) -> Option<PublicKey> {
        self.public_key
    }

    /// Reads a file.
    ///
    /// # Errors
    /// [`Error::Credentials`] if it cannot be read, or if others than its owner can read it;
    /// [`Error::Invalid`] if it is malformed.
    pub fn read(path: impl AsRef<Path>) -> Result<Self, Error> {
        let path = path.as_ref();
        let text = transport::read_private(path).map_err(Error::Credentials)?;
        Self::parse(&text).map_err(|why| {
            let path = path.display();
            Error::Invalid(model::Error::invalid(format!("{path} holds no credentials: {why}")))
        })
    }

    /// Reads the file that `CAIRN_CREDENTIALS` names, or the first of the usual ones that exists.
    ///
    /// # Errors
    /// As [`Credentials::read`]; [`Error::Invalid`] if there is none.
    pub fn from_env() -> Result<Self, Error> {
        Self::find(std::env::var_os(VARIABLE), &usual_places())
    }

    fn find(named: Option<OsString>, usual: &[PathBuf]) -> Result<Self, Error> {
        if let Some(path) = named.filter(|path| !path.is_empty()) {
            return Self::read(PathBuf::from(path));
        }
        match usual.iter().find(|path| path.exists()) {
            Some(path) => Self::read(path),
            None => {
                let places: Vec<_> = usual.iter().map(|p| p.display().to_string()).collect();
                Err(Error::Invalid(model::Error::invalid(format!(
                    "no credentials: there is no {}; start `cairn server` here, or name a file \
                     with {VARIABLE} (for a command also with --credentials FILE)",
                    places.join(" and no ")
                ))))
            }
        }
    }

    /// Errors do not quote the text, because it has the key.
    fn parse(text: &str) -> Result<Self, String> {
        let file: File = toml::from_str(text).map_err(|error| error.message().to_owned())?;
        let addresses = match file.address {
            Addresses::One(address) => vec![address],
            Addresses::Many(addresses) => addresses,
        };
        if addresses.is_empty() {
            return Err("it has no address".to_owned());
        }
        let key = file.key.parse().map_err(|error: model::Error| error.to_string())?;
        let s3_key = commented(text, "access_key").zip(commented(text, "secret_key"));
        let public_key = commented(text, "public_key");
        // A line that is misspelt must not turn TLS off.
        let names_key =
            |line: &str| line.trim_start_matches(['#', ' ', '\t']).starts_with("public_key");
        if public_key.is_none() && text.lines().any(names_key) {
            return Err(
                "its line `# public_key = \"...\"` does not hold 64 hexadecimal digits".to_owned()
            );
        }
        Ok(Self { addresses, user: file.user, key, account: file.account, s3_key, public_key })
    }

    /// The text of the file, with the key in it: for a file that only its owner can read.
    pub fn reveal(&self) -> String {
        let address = match &self.addresses[..] {
            [one] => Addresses::One(one.clone()),
            many => Addresses::Many(many.to_vec()),
        };
        let (user, key) = (self.user.clone(), self.key.reveal().to_owned());
        let file = File { address, user, key, account: self.account.clone() };
        // Text, and lists of it, are always written.
        let mut text = toml::to_string(&file).unwrap_or_default();
        if let Some(key) = self.public_key {
            text +=
                &format!("\n# For TLS. Keep this line as a comment.\n# public_key = \"{key}\"\n");
        }
        let Some((id, secret)) = &self.s3_key else { return text };
        let [id, secret] = [id.as_str(), secret.reveal()].map(toml::Value::from);
        format!(
            "{text}\n# For clients of S3. Keep these lines as comments.\n\
             # access_key = {id}\n# secret_key = {secret}\n"
        )
    }

    /// Where metadata nodes listen, `host:port`.
    pub fn addresses(&self) -> &[String] {
        &self.addresses
    }

    /// The user.
    pub fn user(&self) -> &UserName {
        &self.user
    }

    /// Its key.
    pub fn key(&self) -> &UserKey {
        &self.key
    }

    /// Its access key for S3, if the file has one. The library does not use it.
    pub fn s3_key(&self) -> Option<(&AccessKeyId, &SecretKey)> {
        self.s3_key.as_ref().map(|(id, secret)| (id, secret))
    }

    /// The account to work in: the one that the file names, else that of the user, who may be of
    /// none.
    pub fn account(&self) -> Option<&AccountName> {
        self.account.as_ref().or_else(|| self.user.account())
    }
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Credentials({} at {:?})", self.user, self.addresses)
    }
}

/// The value in a line `# NAME = "VALUE"`.
fn commented<T: std::str::FromStr>(text: &str, name: &str) -> Option<T> {
    let mut comments = text.lines().filter_map(|line| line.strip_prefix("# "));
    comments.find_map(|line| line.parse::<toml::Table>().ok()?.get(name)?.as_str()?.parse().ok())
}

fn usual_places() -> Vec<PathBuf> {
    let mut places = vec![Path::new(Credentials::DATA).join(Credentials::FILE)];
    let config = std::env::var_os("XDG_CONFIG_HOME").map(PathBuf::from).or_else(|| {
        let home = std::env::var_os("HOME").map(PathBuf::from);
        home.map(|home| home.join(".config"))
    });
    places.extend(config.map(|config| config.join("cairn").join(Credentials::FILE)));
    places
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::ErrorKind;
    use std::{fs::Permissions, os::unix::fs::PermissionsExt};

    #[test]
    fn credentials_read_back_and_make_a_client() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join(Credentials::FILE);
        let (user, key) = ("acme:alice".parse().unwrap(), UserKey::generate([3; 32]));
        let one = Credentials::new(&["127.0.0.1:1".to_owned()], &user, &key);
        let s3 = one.with_s3_key(&"a#b".parse().unwrap(), &"it's \"odd\" \\".parse().unwrap());
        for credentials in [one.clone(), s3, one.at(&["a:1".to_owned(), "b:2".to_owned()])] {
            transport::write_private(&path, &credentials.reveal()).unwrap();
            assert_eq!(Credentials::read(&path).unwrap(), credentials);
            assert_eq!(credentials.account().unwrap().as_str(), "acme");
            assert!(!format!("{credentials:?}").contains(key.reveal()));
            Client::from_credentials(&path).unwrap();
            std::fs::remove_file(&path).unwrap();
        }
        let text = format!("{}account = \"photos\"\n", one.reveal());
        assert_eq!(Credentials::parse(&text).unwrap().account().unwrap().as_str(), "photos");
    }

    #[test]
    fn the_file_that_is_named_comes_before_the_usual_ones() {
        let dir = tempfile::tempdir().unwrap();
        let paths = ["none", "usual", "named"].map(|name| dir.path().join(name));
        for path in &paths[1..] {
            let user = path.file_name().unwrap().to_str().unwrap().parse().unwrap();
            let credentials =
                Credentials::new(&["a:1".to_owned()], &user, &UserKey::generate([3; 32]));
            transport::write_private(path, &credentials.reveal()).unwrap();
        }
        let found = |named: Option<OsString>, usual: &[PathBuf]| {
            Credentials::find(named, usual).map(|found| found.user().to_string())
        };
        assert_eq!(found(Some(paths[2].clone().into()), &paths).unwrap(), "named");
        assert_eq!(found(Some(OsString::new()), &paths).unwrap(), "usual");
        assert_eq!(found(None, &paths).unwrap(), "usual");
        let none = found(None, &paths[..1]).unwrap_err().to_string();
        assert!(none.contains("/none") && none.contains("CAIRN_CREDENTIALS"), "{none}");
    }

    #[test]
    fn a_file_that_others_can_read_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join(Credentials::FILE);
        let key = UserKey::generate([3; 32]);
        let credentials = Credentials::new(&["a:1".to_owned()], &"root".parse().unwrap(), &key);
        let missing = Client::from_credentials(&path).err().unwrap();
        assert!(missing.to_string().contains(&path.display().to_string()), "{missing}");
        transport::write_private(&path, &credentials.reveal()).unwrap();
        std::fs::set_permissions(&path, Permissions::from_mode(0o640)).unwrap();
        let exposed = Client::from_credentials(&path).err().unwrap();
        assert_eq!(exposed.kind(), ErrorKind::Denied);
        assert!(exposed.to_string().contains("chmod 600"), "{exposed}");
    }

    #[test]
    fn what_is_wrong_with_a_file_is_said_without_its_key() {
        for text in [
            "user = \"u\"\nkey = \"5ecre7\"",
            "address = \"a:1\"\nkey = \"5ecre7\"",
            "address = \"a:1\"\nuser = \"u\"\nkey = \"\"",
            "address = []\nuser = \"u\"\nkey = \"5ecre7\"",
            "address = \"a:1\"\nuser = \"a:b:c\"\nkey = \"5ecre7\"",
            "address = \"a:1\"\nuser = \"u\"\nkey = 5ecre7",
        ] {
            let dir = tempfile::tempdir().unwrap();
            let path = dir.path().join(Credentials::FILE);
            transport::write_private(&path, text).unwrap();
            let error = Credentials::read(&path).unwrap_err();
            assert_eq!(error.kind(), ErrorKind::Invalid);
            assert!(error.to_string().contains("holds no credentials"), "{error}");
            assert!(!error.to_string().contains("5ecre7"), "{error}");
        }
    }
}
