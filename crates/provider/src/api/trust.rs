//! The certificates that a client trusts.

use super::{
    error::{ApiError, ApiResult},
    rejection::ChainProblem,
};
use std::{
    env,
    path::{Path, PathBuf},
    sync::Arc,
};
use tokio_rustls::{
    TlsConnector,
    rustls::{
        self, ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme,
        client::{
            WebPkiServerVerifier,
            danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
            verify_server_name,
        },
        crypto::{CryptoProvider, ring},
        pki_types::{CertificateDer, ServerName, UnixTime, pem::PemObject},
        server::ParsedCertificate,
    },
};
use transport::Renewable;

/// Checks that a file has a certificate to trust.
pub fn check_ca_file(path: &Path) -> ApiResult<()> {
    connector(Some(path)).map(drop)
}

/// Trusts the certificates in `ca_file`; by default the system's, or those in `SSL_CERT_FILE`.
pub(super) fn renewable(ca_file: Option<PathBuf>) -> Renewable<TlsConnector> {
    let paths = ca_file.clone().map_or_else(system_paths, |path| vec![path]);
    Renewable::new("trusted certificates", paths, move |_| {
        connector(ca_file.as_deref()).map_err(|error| error.message)
    })
}

fn system_paths() -> Vec<PathBuf> {
    let mut paths = Vec::from_iter(env::var_os("SSL_CERT_FILE").map(PathBuf::from));
    if let Some(directories) = env::var_os("SSL_CERT_DIR") {
        paths.extend(env::split_paths(&directories));
    }
    if paths.is_empty() {
        paths.extend(openssl_probe::probe().cert_file);
    }
    paths
}

fn connector(ca_file: Option<&Path>) -> ApiResult<TlsConnector> {
    let certificates = match ca_file {
        Some(path) => read(path)?,
        None => rustls_native_certs::load_native_certs().certs,
    };
    let Some(verifier) = Verifier::new(certificates) else {
        return Err(ApiError::invalid(match ca_file {
            Some(path) => format!("{} has no PEM certificate", path.display()),
            None => {
                "no certificate authority is known: install ca-certificates or set SSL_CERT_FILE"
                    .to_owned()
            }
        }));
    };
    connector_with(verifier)
}

/// Trusts the certificates in a text of PEM.
pub(super) fn connector_for_pem(pem: &str) -> ApiResult<TlsConnector> {
    let certificates = CertificateDer::pem_slice_iter(pem.as_bytes()).flatten().collect();
    let missing = || ApiError::invalid("there is no PEM certificate to trust");
    connector_with(Verifier::new(certificates).ok_or_else(missing)?)
}

fn connector_with(verifier: Verifier) -> ApiResult<TlsConnector> {
    let config = ClientConfig::builder_with_provider(crypto())
        .with_safe_default_protocol_versions()
        .map_err(|error| ApiError::invalid(error.to_string()))?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier))
        .with_no_client_auth();
    Ok(Arc::new(config).into())
}

/// The file may have a byte order mark, and text outside the PEM sections may be in any encoding.
fn read(path: &Path) -> ApiResult<Vec<CertificateDer<'static>>> {
    let bytes = std::fs::read(path)
        .map_err(|error| ApiError::invalid(format!("cannot read {}: {error}", path.display())))?;
    let text = model::text::decode(&bytes).map_or(bytes, String::into_bytes);
    Ok(CertificateDer::pem_slice_iter(&text).flatten().collect())
}

#[expect(deprecated, reason = "ring has no post-quantum key exchange, but builds without cmake")]
fn crypto() -> Arc<CryptoProvider> {
    Arc::new(ring::default_provider())
}

/// Verifies as usual, and also accepts a server whose own certificate is a trusted one. `openssl req -x509` and MinIO's
/// `certgen` mark such a certificate as an authority, which the usual verification rejects.
#[derive(Debug)]
struct Verifier {
    usual: Arc<WebPkiServerVerifier>,
    trusted: Vec<CertificateDer<'static>>,
}

impl Verifier {
    /// `None` without a valid certificate.
    fn new(trusted: Vec<CertificateDer<'static>>) -> Option<Self> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(trusted.iter().cloned());
        let usual = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), crypto());
        Some(Self { usual: usual.build().ok()?, trusted })
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let is_trusted = || self.trusted.iter().any(|known| known[..] == certificate[..]);
        match self.usual.verify_server_cert(certificate, intermediates, name, ocsp, now) {
            Err(rustls::Error::InvalidCertificate(why))
                if ChainProblem::of(&why).is_some() && is_trusted() =>
            {
                verify_server_name(&ParsedCertificate::try_from(certificate)?, name)?;
                Ok(ServerCertVerified::assertion())
            }
            verdict => verdict,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.usual.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.usual.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.usual.supported_verify_schemes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{io::Write, process::Command, time::Duration};

    const DAY: u64 = 24 * 3600;

    /// A certificate for `store.test` that is valid for two days.
    fn self_signed(is_authority: &str) -> CertificateDer<'static> {
        let words = format!(
            "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=store -keyout - -days 2 \
             -addext subjectAltName=DNS:store.test -addext basicConstraints=critical,CA:{is_authority}"
        );
        let output = Command::new("openssl").args(words.split(' ')).output();
        let pem = output.unwrap().stdout;
        CertificateDer::from_pem_slice(&pem).unwrap()
    }

    #[test]
    fn a_trusted_certificate_is_accepted_only_for_its_name_and_dates() {
        if Command::new("openssl").arg("version").output().is_err() {
            let line = b"skipped for lack of openssl: it creates the certificates\n";
            return std::io::stderr().write_all(line).unwrap();
        }
        for is_authority in ["TRUE", "FALSE"] {
            let certificate = self_signed(is_authority);
            let verifier = Verifier::new(vec![certificate.clone()]).unwrap();
            let now = UnixTime::now().as_secs();
            let accepts = |certificate: &CertificateDer, name: &str, seconds: u64| {
                let name = ServerName::try_from(name).unwrap();
                let time = UnixTime::since_unix_epoch(Duration::from_secs(seconds));
                verifier.verify_server_cert(certificate, &[], &name, &[], time).is_ok()
            };
            assert!(accepts(&certificate, "store.test", now + DAY));
            assert!(!accepts(&certificate, "other.test", now + DAY));
            assert!(!accepts(&certificate, "store.test", now + 3 * DAY));
            assert!(!accepts(&certificate, "store.test", now - DAY));
            assert!(!accepts(&self_signed(is_authority), "store.test", now + DAY));
        }
        assert!(Verifier::new(Vec::new()).is_none());
    }
}
