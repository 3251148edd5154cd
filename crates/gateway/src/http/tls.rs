//! TLS: the gateway's certificate and key.

use parking_lot::Mutex;
use std::{
    fmt, io,
    path::{Path, PathBuf},
    sync::Arc,
};
use tokio_rustls::{
    TlsAcceptor,
    rustls::{
        self, CertificateError, RootCertStore, ServerConfig,
        client::verify_server_cert_signed_by_trust_anchor,
        crypto::{CryptoProvider, ring},
        pki_types::{
            CertificateDer, PrivateKeyDer, UnixTime,
            pem::{self, PemObject},
        },
        server::ParsedCertificate,
    },
};

/// The gateway's TLS certificate and key. Clones share them, also after a reload.
#[derive(Clone)]
pub struct TlsCertificate(Arc<TlsFiles>);

struct TlsFiles {
    certificates: PathBuf,
    key: PathBuf,
    loaded: Mutex<LoadedCertificate>,
}

struct LoadedCertificate {
    chain: Vec<CertificateDer<'static>>,
    acceptor: TlsAcceptor,
}

impl fmt::Debug for TlsCertificate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TlsCertificate(..)")
    }
}

/// Why a certificate or a key cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// A file has no valid PEM item of the expected kind.
    #[error("{path} contains no {expected} in PEM format")]
    File {
        /// The file.
        path: PathBuf,
        /// The kind of PEM item expected.
        expected: &'static str,
        /// The cause.
        #[source]
        source: pem::Error,
    },
    /// The certificate or the key is unsupported, or they do not match.
    #[error("the TLS certificate and key are unsupported or do not match")]
    Pair(#[source] rustls::Error),
    /// The certificate has expired, or is not valid yet.
    #[error("the certificate in {path} {problem}")]
    Dates {
        /// The file.
        path: PathBuf,
        /// Whether it has expired or is not valid yet, with the date.
        problem: String,
    },
    /// The key file is world-readable.
    #[error("{path} is accessible to all users: restrict it with `chmod o-rwx`")]
    KeyPermissions {
        /// The file.
        path: PathBuf,
    },
    /// A file cannot be read.
    #[error("cannot read {path}")]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The cause.
        #[source]
        source: io::Error,
    },
}

impl TlsCertificate {
    /// Reads a certificate chain, leaf first, and its key.
    ///
    /// # Errors
    /// A file is missing or invalid.
    pub fn read(certificates: &Path, key: &Path) -> Result<Self, TlsError> {
        let loaded = Mutex::new(LoadedCertificate::read(certificates, key)?);
        Ok(Self(Arc::new(TlsFiles { certificates: certificates.into(), key: key.into(), loaded })))
    }

    /// Reads the files again for new connections, and returns whether the certificates have changed. Blocks.
    ///
    /// # Errors
    /// As [`TlsCertificate::read`]. Also fails if the new certificate is outside its validity period while the previous
    /// one is still valid. After an error, the previous certificate stays in use.
    pub fn reload(&self) -> Result<bool, TlsError> {
        let new = LoadedCertificate::read(&self.0.certificates, &self.0.key)?;
        let mut loaded = self.0.loaded.lock();
        // The acceptor is replaced only on a change, because a new one forgets the sessions that clients can resume.
        let has_changed = new.chain != loaded.chain;
        if has_changed {
            if loaded.check_dates(&self.0.certificates).is_ok() {
                new.check_dates(&self.0.certificates)?;
            }
            *loaded = new;
        }
        Ok(has_changed)
    }

    /// Checks the dates of the certificate in use.
    ///
    /// # Errors
    /// The certificate has expired, or is not valid yet.
    pub fn check_dates(&self) -> Result<(), TlsError> {
        self.0.loaded.lock().check_dates(&self.0.certificates)
    }

    pub(crate) fn acceptor(&self) -> TlsAcceptor {
        self.0.loaded.lock().acceptor.clone()
    }
}

impl LoadedCertificate {
    fn read(certificates: &Path, key: &Path) -> Result<Self, TlsError> {
        let file = |path: &Path, expected| {
            let path = path.to_path_buf();
            move |source| TlsError::File { path, expected, source }
        };
        check_permissions(key)?;
        let chain = CertificateDer::pem_slice_iter(&pem_text(certificates)?)
            .collect::<Result<Vec<_>, _>>()
            .map_err(file(certificates, "certificate"))?;
        if chain.is_empty() {
            return Err(file(certificates, "certificate")(pem::Error::NoItemsFound));
        }
        let key =
            PrivateKeyDer::from_pem_slice(&pem_text(key)?).map_err(file(key, "private key"))?;
        let mut config = ServerConfig::builder_with_provider(provider())
            .with_safe_default_protocol_versions()
            .and_then(|builder| builder.with_no_client_auth().with_single_cert(chain.clone(), key))
            .map_err(TlsError::Pair)?;
        config.alpn_protocols = vec![b"http/1.1".to_vec()];
        Ok(Self { chain, acceptor: TlsAcceptor::from(Arc::new(config)) })
    }

    fn check_dates(&self, path: &Path) -> Result<(), TlsError> {
        let Some(Ok(leaf)) = self.chain.first().map(ParsedCertificate::try_from) else {
            return Ok(());
        };
        // The verifier checks the dates before it looks for a trust anchor.
        let (roots, now) = (RootCertStore::empty(), UnixTime::now());
        let verdict = verify_server_cert_signed_by_trust_anchor(&leaf, &roots, &[], now, &[]);
        let Err(rustls::Error::InvalidCertificate(error)) = verdict else { return Ok(()) };
        let date = |time: UnixTime| {
            jiff::Timestamp::from_second(time.as_secs() as i64).unwrap_or(jiff::Timestamp::MAX)
        };
        let problem = match error {
            CertificateError::ExpiredContext { not_after, .. } => {
                format!("expired at {}", date(not_after))
            }
            CertificateError::NotValidYetContext { not_before, .. } => {
                format!("is not valid before {}", date(not_before))
            }
            CertificateError::Expired => "has expired".to_owned(),
            _ => return Ok(()),
        };
        Err(TlsError::Dates { path: path.to_path_buf(), problem })
    }
}

/// Reads a file, dropping a byte order mark. Text outside the PEM sections may be in any encoding.
fn pem_text(path: &Path) -> Result<Vec<u8>, TlsError> {
    let unreadable = |source| TlsError::Unreadable { path: path.to_path_buf(), source };
    let bytes = std::fs::read(path).map_err(unreadable)?;
    Ok(model::text::decode(&bytes).map_or(bytes, String::into_bytes))
}

#[expect(deprecated, reason = "ring has no post-quantum key exchange, but builds without cmake")]
fn provider() -> Arc<CryptoProvider> {
    Arc::new(ring::default_provider())
}

/// Rejects a world-readable key. Group access is allowed, which is how services on a host share keys.
fn check_permissions(path: &Path) -> Result<(), TlsError> {
    use std::os::unix::fs::PermissionsExt;
    let unreadable = |source| TlsError::Unreadable { path: path.to_path_buf(), source };
    let mode = std::fs::metadata(path).map_err(unreadable)?.permissions().mode();
    match mode & 0o007 {
        0 => Ok(()),
        _ => Err(TlsError::KeyPermissions { path: path.to_path_buf() }),
    }
}
