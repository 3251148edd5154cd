//! TLS: the gateway's certificate and key.

mod x509;

use jiff::Timestamp;
use model::CertificateDates;
use std::{
    fs, io,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
    sync::Arc,
};
use tokio_rustls::{
    TlsAcceptor,
    rustls::{
        ServerConfig,
        crypto::{CryptoProvider, ring},
        pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
        sign::{CertifiedKey, SigningKey, SingleCertAndKey},
    },
};
use transport::Renewable;
use x509::CertificateFields;

/// The gateway's TLS certificate and key. Clones share them, also after a renewal.
#[derive(Debug, Clone)]
pub struct TlsCertificate(Renewable<LoadedCertificate>);

struct LoadedCertificate {
    path: PathBuf,
    not_before: Timestamp,
    not_after: Timestamp,
    acceptor: TlsAcceptor,
}

/// Why a certificate or a key cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// The contents of a file cannot be used.
    #[error("{path} {problem}")]
    Contents {
        /// The file.
        path: PathBuf,
        /// What is wrong, and what to do.
        problem: &'static str,
    },
    /// The key belongs to another certificate.
    #[error(
        "the key in {key} and the first certificate in {certificates} do not match: use the \
         certificate's own key, and put the certificates of authorities last"
    )]
    Mismatch {
        /// The file of the certificates.
        certificates: PathBuf,
        /// The file of the key.
        key: PathBuf,
    },
    /// The certificate has expired, or is not valid yet.
    #[error("the certificate in {path} {problem}")]
    Dates {
        /// The file.
        path: PathBuf,
        /// Whether it has expired or is not valid yet, with the date.
        problem: String,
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
        let loaded = LoadedCertificate::read(certificates, key)?;
        let certificates = certificates.to_owned();
        let key = key.to_owned();
        let paths = vec![certificates.clone(), key.clone()];
        let files = Renewable::new("TLS certificate", paths, move |previous| {
            LoadedCertificate::renew(&certificates, &key, previous).map_err(|error| match &error {
                TlsError::Unreadable { source, .. } => format!("{error}: {source}"),
                _ => error.to_string(),
            })
        });
        Ok(Self(files.with_loaded(loaded)))
    }

    /// Serves new connections with the present files, if those are valid. A handshake never waits for the files.
    /// Returns why the files are rejected, if they are.
    pub async fn renew(&self) -> Option<String> {
        self.0.check().await
    }

    pub(crate) fn dates(&self) -> CertificateDates {
        let loaded = self.loaded();
        let now = Timestamp::now().as_second();
        CertificateDates {
            path: loaded.path.display().to_string(),
            age_seconds: now - loaded.not_before.as_second(),
            seconds_left: loaded.not_after.as_second() - now,
        }
    }

    /// Checks the dates of the certificate in use.
    ///
    /// # Errors
    /// The certificate has expired, or is not valid yet.
    pub fn check_dates(&self) -> Result<(), TlsError> {
        self.loaded().check_dates()
    }

    pub(crate) fn acceptor(&self) -> TlsAcceptor {
        self.loaded().acceptor.clone()
    }

    fn loaded(&self) -> Arc<LoadedCertificate> {
        self.0.loaded().expect("`read` has loaded a certificate")
    }
}

impl LoadedCertificate {
    fn read(certificates: &Path, key: &Path) -> Result<Self, TlsError> {
        let invalid = |problem| TlsError::Contents { path: certificates.to_owned(), problem };
        let text = pem_text(certificates)?;
        let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&text).collect();
        let chain = chain.map_err(|_| invalid("has a damaged or incomplete PEM section"))?;
        let leaf = chain.first().ok_or_else(|| invalid("contains no certificate in PEM format"))?;
        let CertificateFields { not_before, not_after, public_key } =
            CertificateFields::parse(leaf).ok_or_else(|| invalid("has a damaged certificate"))?;
        let signer = read_key(key)?;
        if signer.public_key().is_some_and(|own| own.as_ref() != public_key) {
            return Err(TlsError::Mismatch { certificates: certificates.into(), key: key.into() });
        }
        let resolver = SingleCertAndKey::from(CertifiedKey::new(chain, signer));
        let mut config = ServerConfig::builder_with_provider(provider())
            .with_safe_default_protocol_versions()
            .expect("the provider has ciphers of TLS 1.2 and 1.3")
            .with_no_client_auth()
            .with_cert_resolver(Arc::new(resolver));
        config.alpn_protocols = vec![b"http/1.1".to_vec()];
        warn_if_exposed(key);
        let acceptor = TlsAcceptor::from(Arc::new(config));
        Ok(Self { path: certificates.to_owned(), not_before, not_after, acceptor })
    }

    /// A certificate outside its dates never replaces a valid one.
    fn renew(certificates: &Path, key: &Path, previous: Option<&Self>) -> Result<Self, TlsError> {
        let new = Self::read(certificates, key)?;
        if previous.is_some_and(|previous| previous.check_dates().is_ok()) {
            new.check_dates()?;
        }
        Ok(new)
    }

    fn check_dates(&self) -> Result<(), TlsError> {
        let now = Timestamp::now();
        let problem = if now > self.not_after {
            format!("expired at {}", self.not_after)
        } else if now < self.not_before {
            format!("is not valid before {}", self.not_before)
        } else {
            return Ok(());
        };
        Err(TlsError::Dates { path: self.path.clone(), problem })
    }
}

fn read_key(path: &Path) -> Result<Arc<dyn SigningKey>, TlsError> {
    let invalid = |problem| TlsError::Contents { path: path.to_owned(), problem };
    let text = pem_text(path)?;
    let Ok(key) = PrivateKeyDer::from_pem_slice(&text) else {
        if String::from_utf8_lossy(&text).contains("ENCRYPTED") {
            return Err(invalid("has a key with a password: remove that with `openssl pkey`"));
        }
        return Err(invalid("contains no private key in PEM format"));
    };
    provider().key_provider.load_private_key(key).map_err(|_| {
        invalid("has an unsupported key: use RSA with 2048 to 4096 bits, P-256, P-384 or Ed25519")
    })
}

/// Reads a file, dropping a byte order mark. Text outside the PEM sections may be in any encoding.
fn pem_text(path: &Path) -> Result<Vec<u8>, TlsError> {
    let unreadable = |source| TlsError::Unreadable { path: path.to_path_buf(), source };
    let bytes = fs::read(path).map_err(unreadable)?;
    Ok(model::text::decode(&bytes).map_or(bytes, String::into_bytes))
}

#[expect(deprecated, reason = "ring has no post-quantum key exchange, but builds without cmake")]
fn provider() -> Arc<CryptoProvider> {
    Arc::new(ring::default_provider())
}

/// Git and Kubernetes give a key such a mode, so it is no error. Services on a host share keys through a group.
fn warn_if_exposed(key: &Path) {
    if fs::metadata(key).is_ok_and(|file| file.permissions().mode() & 0o007 != 0) {
        let key = key.display();
        tracing::warn!(
            "the TLS key {key} is accessible to all users: restrict it with `chmod o-rwx`"
        );
    }
}
