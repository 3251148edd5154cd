//! The failures of TLS in plain words. Most messages of rustls are the names of its types.

use model::ErrorCause;
use std::{error::Error, io};
use tokio_rustls::rustls::{self, AlertDescription, CertificateError, InvalidMessage};

const NOTHING_IN_COMMON: &str = "the two sides have no TLS version, cipher or kind of key in common; \
     Cairn needs TLS 1.2 or 1.3, and a key with RSA, P-256, P-384 or Ed25519";

/// The message of an error of a connection, which may use TLS.
pub fn connection_problem(error: &(dyn Error + 'static)) -> String {
    match error.downcast_ref().and_then(tls_error) {
        Some(tls) => tls_problem(tls),
        None => error.to_string(),
    }
}

/// The error of a failed handshake with a daemon. It wraps a [`model::Error`] if the daemon's key is not trusted.
pub(super) fn handshake_failure(error: io::Error) -> io::Error {
    if tls_error(&error) != Some(&CertificateError::ApplicationVerificationFailure.into()) {
        return io::Error::new(error.kind(), format!("TLS failed: {}", connection_problem(&error)));
    }
    let other_key = model::Error::unavailable(
        "TLS failed: the daemon presented another public key than expected: its cluster secret \
         differs from the one that this secret file or these credentials belong to",
    );
    io::Error::new(error.kind(), other_key.with_cause(ErrorCause::OtherPublicKey))
}

fn tls_error(error: &io::Error) -> Option<&rustls::Error> {
    error.get_ref()?.downcast_ref()
}

fn tls_problem(error: &rustls::Error) -> String {
    let problem = match error {
        rustls::Error::General(text) => text.as_str(),
        rustls::Error::InvalidMessage(InvalidMessage::InvalidContentType) => {
            "the other side does not use TLS"
        }
        rustls::Error::InvalidCertificate(_) => "the other side's certificate or key is not valid",
        rustls::Error::NoCertificatesPresented => "the other side has presented no certificate",
        rustls::Error::PeerIncompatible(_) | rustls::Error::NoApplicationProtocol => {
            NOTHING_IN_COMMON
        }
        rustls::Error::DecryptError => "the encrypted data was damaged on its way",
        rustls::Error::AlertReceived(alert) => return alert_problem(*alert),
        _ => "the other side does not follow the TLS protocol",
    };
    problem.to_owned()
}

fn alert_problem(alert: AlertDescription) -> String {
    let problem = match alert {
        AlertDescription::HandshakeFailure
        | AlertDescription::InsufficientSecurity
        | AlertDescription::ProtocolVersion => NOTHING_IN_COMMON,
        AlertDescription::CertificateRequired => {
            "the other side requires a client certificate, and Cairn sends none"
        }
        AlertDescription::UnrecognisedName => {
            "the other side has no certificate for this host name"
        }
        AlertDescription::BadCertificate
        | AlertDescription::CertificateExpired
        | AlertDescription::CertificateUnknown
        | AlertDescription::UnknownCA
        | AlertDescription::UnsupportedCertificate => "the other side has rejected the certificate",
        _ => return format!("the other side has ended TLS with alert {}", u8::from(alert)),
    };
    problem.to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_of_rustls_get_words_and_others_keep_theirs() {
        let alert = |alert| io::Error::other(rustls::Error::AlertReceived(alert));
        assert_eq!(
            connection_problem(&alert(AlertDescription::HandshakeFailure)),
            NOTHING_IN_COMMON
        );
        assert!(connection_problem(&alert(AlertDescription::InternalError)).ends_with("alert 80"));
        assert_eq!(connection_problem(&io::Error::other("no route")), "no route");
    }
}
