//! Why a server's certificate is rejected, and what to do.

use tokio_rustls::rustls::{CertificateError, pki_types::UnixTime};

/// A reason for which a certificate does not lead to a trusted authority. The certificate itself can still be trusted.
#[derive(Clone, Copy)]
pub(super) enum ChainProblem {
    UnknownAuthority,
    MarkedAsAuthority,
    UnsupportedSignature,
}

impl ChainProblem {
    /// The certificate's own dates have been checked before any of these is found.
    pub(super) fn of(error: &CertificateError) -> Option<Self> {
        match error {
            // A wrong signature is that of another authority with the same name.
            CertificateError::UnknownIssuer | CertificateError::BadSignature => {
                Some(Self::UnknownAuthority)
            }
            CertificateError::UnsupportedSignatureAlgorithmContext { .. }
            | CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. } => {
                Some(Self::UnsupportedSignature)
            }
            _ if has_cause(error, "CaUsedAsEndEntity") => Some(Self::MarkedAsAuthority),
            _ => None,
        }
    }

    fn advice(self) -> &'static str {
        match self {
            Self::UnknownAuthority => {
                "no known authority has signed it. Check the URL, or name a file with the certificate \
                 of its authority or with the server's own"
            }
            Self::MarkedAsAuthority => {
                "it is marked as an authority (CA:TRUE), as by `openssl req -x509`. Name a file with \
                 the server's own certificate"
            }
            Self::UnsupportedSignature => {
                "Cairn cannot check the kind of its signature, such as P-521, ECDSA with SHA-512, or \
                 SHA-1. Name a file with the server's own certificate"
            }
        }
    }
}

/// rustls does not export the type of these causes, so they are known by their names.
fn has_cause(error: &CertificateError, name: &str) -> bool {
    matches!(error, CertificateError::Other(cause) if cause.to_string().contains(name))
}

pub(super) fn explain(server: &str, error: &CertificateError) -> String {
    if let Some(problem) = ChainProblem::of(error) {
        let advice = problem.advice();
        return format!(
            "the certificate of {server} is not trusted: {advice}, if need be in SSL_CERT_FILE"
        );
    }
    let problem = match error {
        CertificateError::ExpiredContext { not_after, .. } => {
            format!("expired at {}: renew it, or correct this machine's clock", date(*not_after))
        }
        CertificateError::NotValidYetContext { not_before, .. } => {
            format!("is not valid before {}: check the clocks of both sides", date(*not_before))
        }
        CertificateError::NotValidForNameContext { expected, presented } => format!(
            "is not valid for name {}, {}: correct the URL, or add the name to the certificate's \
             subjectAltName",
            expected.to_str(),
            valid_names(presented)
        ),
        CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. } => {
            "is not for servers: issue one with the extended key usage serverAuth".to_owned()
        }
        _ if has_cause(error, "UnsupportedCertVersion") => {
            "has version 1, and so names no server: issue one with a subjectAltName".to_owned()
        }
        _ => "is malformed, or breaks a rule of its authority: examine it with `openssl s_client \
              -showcerts`"
            .to_owned(),
    };
    format!("{server} has a certificate that {problem}")
}

/// rustls gives the names as `DnsName("a.example")` and `IpAddress(192.0.2.1)`.
fn valid_names(presented: &[String]) -> String {
    const MAX_NAMES: usize = 5;
    let names = presented.iter().filter_map(|name| {
        let name = name.strip_prefix("DnsName(").or_else(|| name.strip_prefix("IpAddress("))?;
        let is_plain = |c: &char| c.is_ascii_alphanumeric() || "*-_.:".contains(*c);
        Some(name.chars().filter(is_plain).take(253).collect::<String>())
    });
    let names: Vec<_> = names.take(MAX_NAMES).collect();
    if names.is_empty() {
        return "or for any other".to_owned();
    }
    format!("but for {}", names.join(", "))
}

fn date(time: UnixTime) -> jiff::Timestamp {
    jiff::Timestamp::from_second(time.as_secs() as i64).unwrap_or(jiff::Timestamp::MAX)
}
