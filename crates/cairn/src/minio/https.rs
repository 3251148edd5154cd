//! `MINIO_SERVER_URL`, and the parts of MinIO's directory of certificates that Cairn does not use.

use super::MinioVariables;
use crate::config::base_url;
use std::{fs, path::Path};

impl MinioVariables {
    /// The URL with which links begin. As at MinIO, it does not make a request count as encrypted.
    pub fn link_url(&mut self) -> Option<String> {
        let url = base_url(&self.read("MINIO_SERVER_URL")?);
        url.inspect_err(|error| tracing::warn!("MINIO_SERVER_URL is ignored: {error}")).ok()
    }
}

/// MinIO serves the certificates in subdirectories by their host names, and trusts those in `CAs`.
pub(super) fn warn_of_unused_certificates(directory: &Path) {
    for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
        let path = entry.path();
        let name = entry.file_name();
        // Kubernetes keeps the real files of a secret in `..data`.
        let is_hidden = name.as_encoded_bytes().starts_with(b".");
        if name == "CAs" && path.read_dir().is_ok_and(|mut files| files.next().is_some()) {
            let path = path.display();
            tracing::warn!(
                "the authorities in {path} are not used: to trust them in place of the system's, \
                 set SSL_CERT_DIR={path}"
            );
        } else if !is_hidden && path.join("public.crt").exists() {
            tracing::warn!(
                "the certificate in {} is not served: Cairn serves only {}, so put all host names \
                 into that one",
                path.display(),
                directory.join("public.crt").display()
            );
        }
    }
}
