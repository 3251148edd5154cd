//! Reads the ZIP archive in which MinIO exports its identities. The archive holds secrets, so no error quotes it.

use crate::error::{about, at_source};
use jiff::Timestamp;
use model::Error;
use provider::api::ApiError;
use rawzip::{CompressionMethod, ZipArchive};
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::Value;
use std::{collections::BTreeMap, io::Read};

/// The path of the export in MinIO's admin API.
pub const EXPORT_PATH: &str = "/minio/admin/v3/export-iam";

/// The largest export, packed and unpacked.
pub const MAX_EXPORT_BYTES: usize = 64 << 20;

/// The contents of the archive, by path.
pub type Files = BTreeMap<String, Vec<u8>>;

pub struct Export {
    pub policies: BTreeMap<String, Value>,
    pub users: BTreeMap<String, User>,
    pub groups: BTreeMap<String, Group>,
    pub service_accounts: BTreeMap<String, ServiceAccount>,
    pub user_policies: BTreeMap<String, Attached>,
    pub group_policies: BTreeMap<String, Attached>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct User {
    pub secret_key: String,
    pub status: String,
}

#[derive(Deserialize)]
pub struct Group {
    pub status: String,
    pub members: Option<Vec<String>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ServiceAccount {
    pub parent: String,
    pub secret_key: String,
    pub status: String,
    session_policy: Option<Value>,
    expiration: Option<String>,
}

impl ServiceAccount {
    /// The key's own policy. MinIO stores an empty form for a key that inherits its user's rights.
    pub fn policy(&self) -> Option<&Value> {
        let inherits = |policy: &Value| policy["Version"] == "" && policy["Statement"].is_null();
        self.session_policy.as_ref().filter(|policy| !inherits(policy))
    }

    /// Seconds since 1970. Without an expiry, MinIO writes the start of 1970 or of the year 1.
    pub fn expires(&self) -> Result<Option<u64>, String> {
        let Some(text) = &self.expiration else { return Ok(None) };
        let time: Timestamp = text.parse().map_err(|_| "its expiry is not a time")?;
        Ok(u64::try_from(time.as_second()).ok().filter(|seconds| *seconds > 0))
    }
}

#[derive(Deserialize)]
pub struct Attached {
    /// Names, separated by commas.
    policy: String,
}

impl Attached {
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.policy.split(',').map(str::trim)
    }
}

/// Why MinIO did not export its users, and what to do.
pub fn export_error(error: ApiError) -> Error {
    let subject = match error.status {
        403 => "--users needs MinIO's root key, or admin:ExportIAM",
        500 => {
            "MinIO cannot export its users, as happens while a policy has NotAction. Rewrite such \
             policies with Action"
        }
        _ => "exporting the users",
    };
    about(subject, at_source(error))
}

impl Export {
    pub fn parse(files: &Files) -> Result<Self, Error> {
        Ok(Self {
            policies: table(files, "policies")?,
            users: table(files, "users")?,
            groups: table(files, "groups")?,
            service_accounts: table(files, "svcaccts")?,
            user_policies: table(files, "user_mappings")?,
            group_policies: table(files, "group_mappings")?,
        })
    }
}

fn table<T: DeserializeOwned>(files: &Files, name: &str) -> Result<BTreeMap<String, T>, Error> {
    let path = format!("iam-assets/{name}.json");
    let bytes = files.get(&path).ok_or_else(|| unreadable(&format!("it lacks {path}")))?;
    serde_json::from_slice(bytes).map_err(|error| {
        unreadable(&format!("{path} has an unknown form in column {}", error.column()))
    })
}

pub fn unpack(zip: &[u8], mut bytes_left: usize) -> Result<Files, Error> {
    const DAMAGED: &str = "it is not an intact ZIP archive";
    let archive = ZipArchive::from_slice(zip).map_err(|_| unreadable(DAMAGED))?;
    let mut files = Files::new();
    // MinIO writes seven files. The limit bounds the work on entries that share their data.
    for header in archive.entries().take(32) {
        let header = header.map_err(|_| unreadable(DAMAGED))?;
        let entry = archive.get_entry(header.wayfinder()).map_err(|_| unreadable(DAMAGED))?;
        let reader: Box<dyn Read> = match header.compression_method() {
            CompressionMethod::STORE => Box::new(entry.data()),
            _ => Box::new(flate2::bufread::DeflateDecoder::new(entry.data())),
        };
        let (mut reader, mut bytes) =
            (entry.verifying_reader(reader).take(bytes_left as u64 + 1), Vec::new());
        reader.read_to_end(&mut bytes).map_err(|_| unreadable(DAMAGED))?;
        bytes_left = (bytes_left.checked_sub(bytes.len()))
            .ok_or_else(|| unreadable("it is larger than 64 MiB when unpacked"))?;
        files.insert(String::from_utf8_lossy(header.file_path().as_ref()).into_owned(), bytes);
    }
    Ok(files)
}

fn unreadable(cause: &str) -> Error {
    Error::invalid(format!(
        "cannot read MinIO's export of its users: {cause}. Declare the users with `cairn apply FILE`"
    ))
}
