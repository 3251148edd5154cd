//! Reads the ZIP archive in which MinIO exports its identities. The archive holds secrets, so no error quotes it.

use model::Error;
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
    pub session_policy: Option<Value>,
    pub expiration: Option<String>,
}

#[derive(Deserialize)]
pub struct Attached {
    /// Names, separated by commas.
    pub policy: String,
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
        "cannot read MinIO's export of its users: {cause}. Import without --users, and declare the \
         users with `cairn apply FILE`"
    ))
}
