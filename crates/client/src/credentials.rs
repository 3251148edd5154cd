//! The credentials file, `credentials.toml`: cluster addresses, and a user with its key or an S3 access key.

mod access_key;
mod file;

use crate::{Client, ClientBuilder, Error};
use model::{AccessKeyId, AccountName, SecretKey, UserKey, UserName, text::shell_word};
use std::{
    ffi::OsString,
    fmt,
    path::{Path, PathBuf},
    time::UNIX_EPOCH,
};
use transport::PublicKey;

/// The environment variable with the file's path.
const PATH_VARIABLE: &str = "CAIRN_CREDENTIALS";

/// Where `cairn server` listens by default.
const DEFAULT_ADDRESS: &str = "127.0.0.1:7800";

/// The cluster's addresses, a user and its key. `cairn server` and `cairn user create --out` write them to a file that
/// only its owner can read. `Debug` never prints the key.
///
/// An application's file can have an S3 access key instead of the user and its key:
///
/// ```toml
/// address = "127.0.0.1:7800"
/// access_key = "app"
/// secret_key = "change-me-now"
/// ```
#[derive(Clone, PartialEq, Eq)]
pub struct Credentials {
    addresses: Vec<String>,
    user: UserName,
    key: UserKey,
    account: Option<AccountName>,
    s3_key: Option<(AccessKeyId, SecretKey)>,
    /// Whether `s3_key` logs in. `user` and `key` are then placeholders.
    uses_access_key: bool,
    public_key: Option<PublicKey>,
    console_url: Option<String>,
    s3_url: Option<String>,
    /// Whether the file has fields for the public key, the URLs and a user's S3 key, and not comments.
    has_fields: bool,
}

impl Client {
    /// Creates a client from a credentials file. The client connects on first use.
    ///
    /// # Errors
    /// The errors of [`Credentials::read`].
    pub fn from_credentials(path: impl AsRef<Path>) -> Result<Client, Error> {
        Client::builder().credentials(&Credentials::read(path)?).build()
    }

    /// Creates a client from the same credentials as the command line: the file in `CAIRN_CREDENTIALS`, else the S3
    /// access key in `CAIRN_ACCESS_KEY` and `CAIRN_SECRET_KEY`, else `./cairn-data/credentials.toml`, else
    /// `~/.config/cairn/credentials.toml`, else `$CAIRN_DATA/credentials.toml`, else that file in a directory of
    /// `CAIRN_CREDENTIALS_DIRS`. The client connects on first use.
    ///
    /// With those two variables, `CAIRN_ADDRESS` has the addresses of metadata nodes, separated by commas, by default
    /// `127.0.0.1:7800`. `CAIRN_PUBLIC_KEY` can name the cluster's public key.
    ///
    /// # Errors
    /// The errors of [`Credentials::from_env`].
    pub fn from_env() -> Result<Client, Error> {
        Client::builder().credentials(&Credentials::from_env()?).build()
    }
}

impl ClientBuilder {
    /// Adds the addresses, and sets the user and its key, or the access key. If the credentials include a public key,
    /// the client trusts no other.
    pub fn credentials(mut self, credentials: &Credentials) -> Self {
        let Credentials { addresses, user, key, public_key, account, .. } = credentials;
        self.account.clone_from(account);
        let builder =
            public_key.iter().copied().fold(self, Self::public_key).seeds(addresses.clone());
        match credentials.login_key() {
            Some((id, secret)) => builder.login_with_access_key(id.as_str(), secret.reveal()),
            None => builder.user(user.clone(), key.clone()),
        }
    }
}

impl Credentials {
    /// The name of the file in the data directory of `cairn server`.
    pub const FILE: &str = "credentials.toml";

    /// The default data directory of `cairn server`.
    pub const DATA: &str = "cairn-data";

    /// The subdirectory of the data directory that has the store, if the server was first started as `minio`.
    pub const MINIO_DATA: &str = "_cairn";

    /// A link to [`Self::MINIO_DATA`], or the subdirectory itself in a store that release 0.4 has created.
    pub const HIDDEN_DATA: &str = ".cairn";

    /// Creates credentials for a user of the cluster with metadata nodes at these addresses.
    pub fn new(addresses: &[String], user: &UserName, key: &UserKey) -> Self {
        let (addresses, user, key) = (addresses.to_vec(), user.clone(), key.clone());
        Self {
            addresses,
            user,
            key,
            account: None,
            s3_key: None,
            uses_access_key: false,
            public_key: None,
            console_url: None,
            s3_url: None,
            has_fields: false,
        }
    }

    /// Returns a copy with other addresses.
    pub fn at(&self, addresses: &[String]) -> Self {
        Self { addresses: addresses.to_vec(), ..self.clone() }
    }

    /// Returns a copy with an S3 access key.
    pub fn with_s3_key(&self, id: &AccessKeyId, secret: &SecretKey) -> Self {
        Self { s3_key: Some((id.clone(), secret.clone())), ..self.clone() }
    }

    /// Returns a copy with another password, and without an S3 access key.
    #[doc(hidden)]
    pub fn with_only_password(&self, key: &UserKey) -> Self {
        Self { key: key.clone(), s3_key: None, uses_access_key: false, ..self.clone() }
    }

    /// Returns a copy whose file has fields in place of comments. Releases before 0.6 reject that file.
    #[doc(hidden)]
    pub fn with_fields(&self) -> Self {
        Self { has_fields: true, ..self.clone() }
    }

    /// Returns a copy with this [public key](ClientBuilder::public_key) of the cluster.
    pub fn with_public_key(&self, public_key: Option<PublicKey>) -> Self {
        Self { public_key, ..self.clone() }
    }

    /// The public key of the cluster's daemons, if the credentials have it.
    pub fn public_key(&self) -> Option<PublicKey> {
        self.public_key
    }

    /// Returns a copy with this URL of the web console.
    pub fn with_console_url(&self, console_url: Option<String>) -> Self {
        Self { console_url, ..self.clone() }
    }

    /// The URL of the web console, if the file has one. The library does not use it.
    pub fn console_url(&self) -> Option<&str> {
        self.console_url.as_deref()
    }

    /// Returns a copy with this URL of the S3 API.
    pub fn with_s3_url(&self, s3_url: Option<String>) -> Self {
        Self { s3_url, ..self.clone() }
    }

    /// The URL of the S3 API, if the file has one. The library does not use it.
    pub fn s3_url(&self) -> Option<&str> {
        self.s3_url.as_deref()
    }

    /// Reads a credentials file.
    ///
    /// # Errors
    /// [`Error::Credentials`] if the file cannot be read, or is readable by anyone but its owner; [`Error::Invalid`] if
    /// it is malformed.
    pub fn read(path: impl AsRef<Path>) -> Result<Self, Error> {
        let path = path.as_ref();
        let text = transport::read_private(path).map_err(Error::Credentials)?;
        Self::parse(&text).map_err(|reason| {
            let path = path.display();
            Error::Invalid(model::Error::invalid(format!(
                "{path} is not a valid credentials file: {reason}"
            )))
        })
    }

    /// Reads the file in `CAIRN_CREDENTIALS`, or else an access key's variables, or else the first default file that
    /// exists: see [`Client::from_env`].
    ///
    /// # Errors
    /// The errors of [`Credentials::read`]; [`Error::Invalid`] if no file is found, or if the variables have both a
    /// file and an access key.
    pub fn from_env() -> Result<Self, Error> {
        let explicit = std::env::var_os(PATH_VARIABLE).filter(|path| !path.is_empty());
        match (Self::from_variables(&|name| std::env::var_os(name))?, explicit) {
            (None, explicit) => Self::find(explicit, &default_paths()),
            (Some(credentials), None) => Ok(credentials),
            // The file may have more rights than the key that was meant.
            (Some(_), Some(_)) => Err(Error::Invalid(model::Error::invalid(format!(
                "both {PATH_VARIABLE} and CAIRN_ACCESS_KEY are set: unset one of them"
            )))),
        }
    }

    /// The first default file that exists.
    #[doc(hidden)]
    pub fn default_file() -> Option<PathBuf> {
        default_paths().into_iter().find(|path| path.exists())
    }

    fn find(explicit: Option<OsString>, defaults: &[PathBuf]) -> Result<Self, Error> {
        if let Some(path) = explicit.filter(|path| !path.is_empty()) {
            return Self::read(PathBuf::from(path));
        }
        match defaults.iter().find(|path| path.exists()) {
            Some(path) => Self::read(path),
            None => {
                let paths: Vec<_> = defaults.iter().map(|p| p.display().to_string()).collect();
                let advice = defaults.iter().find_map(|path| Self::advice_if_lost(path));
                let advice = advice.unwrap_or_else(|| {
                    let command = Self::command_to_replace(Path::new("FILE"), None, "HOST:PORT");
                    format!(
                        "start `cairn server` here, or specify a file with {PATH_VARIABLE} (on the \
                         command line also with --credentials FILE). To replace a lost file, run \
                         `{command}`"
                    )
                });
                Err(Error::Invalid(model::Error::invalid(format!(
                    "no credentials: there is no {}; {advice}",
                    paths.join(" and no ")
                ))))
            }
        }
    }

    /// How to get credentials again, if `file` is missing from the data directory of a store.
    #[doc(hidden)]
    pub fn advice_if_lost(file: &Path) -> Option<String> {
        let parent = file.parent().filter(|_| !file.exists())?;
        let directories =
            [parent.to_owned(), parent.join(Self::MINIO_DATA), parent.join(Self::HIDDEN_DATA)];
        let data = directories.into_iter().find(|data| data.join("meta/node.json").exists())?;
        // If the file is absent and no other was named, its path stands for the shares on the data disks.
        let is_own = |secret: &PathBuf| secret.exists() || !data.join("secret.external").exists();
        let secret = Some(data.join("secret")).filter(is_own);
        let out = if data == parent { file.to_owned() } else { data.join(Self::FILE) };
        let command = Self::command_to_replace(&out, secret.as_deref(), DEFAULT_ADDRESS);
        Some(format!(
            "the server does not write this file again. While it runs, create another operator with \
             `{command}`. If it listens elsewhere, its start prints this command with its address"
        ))
    }

    /// The command that creates another operator with the cluster secret, and writes its credentials to `file`.
    #[doc(hidden)]
    pub fn command_to_replace(file: &Path, secret: Option<&Path>, address: &str) -> String {
        let word = |path: &Path| shell_word(&path.to_string_lossy());
        // The first operator still exists, and so may the one that replaced an earlier file.
        let seconds = UNIX_EPOCH.elapsed().unwrap_or_default().as_secs();
        format!(
            "cairn user create operator-{seconds} --role operator --secret-file {} --meta {} --out {}",
            secret.map_or_else(|| "SECRET_FILE".to_owned(), word),
            shell_word(address),
            word(file)
        )
    }

    /// The addresses (`host:port`) of metadata nodes.
    pub fn addresses(&self) -> &[String] {
        &self.addresses
    }

    /// The user. Only the cluster knows the user of an access key, so this is a placeholder if
    /// [the access key logs in](Self::login_key).
    pub fn user(&self) -> &UserName {
        &self.user
    }

    /// The user's password; a placeholder if [the access key logs in](Self::login_key).
    pub fn key(&self) -> &UserKey {
        &self.key
    }

    /// The user's S3 access key, if the file has one. Beside a password, the library does not use it.
    pub fn s3_key(&self) -> Option<(&AccessKeyId, &SecretKey)> {
        self.s3_key.as_ref().map(|(id, secret)| (id, secret))
    }

    /// The default account: the file's `account`, else the user's account, if the user has one. For an access
    /// key, ask [`Client::default_account`].
    pub fn account(&self) -> Option<&AccountName> {
        self.account.as_ref().or_else(|| self.user.account())
    }
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Credentials({} at {:?})", self.user, self.addresses)
    }
}

fn file_of_store(data: &Path) -> PathBuf {
    let names = [Credentials::HIDDEN_DATA, Credentials::MINIO_DATA];
    let mut files = names.into_iter().map(|name| data.join(name).join(Credentials::FILE));
    files.find(|file| file.exists()).unwrap_or_else(|| data.join(Credentials::FILE))
}

fn default_paths() -> Vec<PathBuf> {
    let mut paths = vec![file_of_store(Path::new(Credentials::DATA))];
    let config = std::env::var_os("XDG_CONFIG_HOME")
        .map(PathBuf::from)
        .or_else(|| Some(std::env::home_dir()?.join(".config")));
    paths.extend(config.map(|config| config.join("cairn").join(Credentials::FILE)));
    paths.extend(std::env::var_os("CAIRN_DATA").map(|dir| file_of_store(Path::new(&dir))));
    // The container image lists its data directories here, because CAIRN_DATA would override a settings file.
    let list = std::env::var_os("CAIRN_CREDENTIALS_DIRS");
    let directories = list.iter().flat_map(std::env::split_paths).filter(|dir| dir.is_absolute());
    paths.extend(directories.map(|dir| file_of_store(&dir)));
    paths
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::ErrorKind;
    use std::{fs::Permissions, os::unix::fs::PermissionsExt};

    #[test]
    fn credentials_round_trip_and_build_a_client() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join(Credentials::FILE);
        let (user, key) = ("acme:alice".parse().unwrap(), UserKey::generate([3; 32]));
        let one = Credentials::new(&["127.0.0.1:1".to_owned()], &user, &key);
        let s3 = one.with_s3_key(&"a#b".parse().unwrap(), &"it's \"odd\" \\".parse().unwrap());
        let s3 = s3.with_s3_url(Some("https://s3.example".to_owned()));
        let s3 = s3.with_console_url(Some("https://console.example".to_owned()));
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
    fn explicit_path_overrides_default_paths() {
        let dir = tempfile::tempdir().unwrap();
        let paths = ["none", "usual", "named"].map(|name| dir.path().join(name));
        for path in &paths[1..] {
            let user = path.file_name().unwrap().to_str().unwrap().parse().unwrap();
            let credentials =
                Credentials::new(&["a:1".to_owned()], &user, &UserKey::generate([3; 32]));
            transport::write_private(path, &credentials.reveal()).unwrap();
        }
        let found = |explicit: Option<OsString>, defaults: &[PathBuf]| {
            Credentials::find(explicit, defaults).map(|found| found.user().to_string())
        };
        assert_eq!(found(Some(paths[2].clone().into()), &paths).unwrap(), "named");
        assert_eq!(found(Some(OsString::new()), &paths).unwrap(), "usual");
        assert_eq!(found(None, &paths).unwrap(), "usual");
        let not_found = found(None, &paths[..1]).unwrap_err().to_string();
        assert!(
            not_found.contains("/none") && not_found.contains("CAIRN_CREDENTIALS"),
            "{not_found}"
        );
    }

    #[test]
    fn file_readable_by_others_is_rejected() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join(Credentials::FILE);
        let key = UserKey::generate([3; 32]);
        let credentials = Credentials::new(&["a:1".to_owned()], &"root".parse().unwrap(), &key);
        let missing_file_error = Client::from_credentials(&path).err().unwrap();
        assert!(
            missing_file_error.to_string().contains(&path.display().to_string()),
            "{missing_file_error}"
        );
        transport::write_private(&path, &credentials.reveal()).unwrap();
        std::fs::set_permissions(&path, Permissions::from_mode(0o640)).unwrap();
        let exposed_file_error = Client::from_credentials(&path).err().unwrap();
        assert_eq!(exposed_file_error.kind(), ErrorKind::Denied);
        assert!(exposed_file_error.to_string().contains("chmod 600"), "{exposed_file_error}");
    }

    #[test]
    fn parse_errors_do_not_reveal_the_key() {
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
            assert!(error.to_string().contains("is not a valid credentials file"), "{error}");
            assert!(!error.to_string().contains("5ecre7"), "{error}");
        }
    }
}
