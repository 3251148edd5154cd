//! What only a gateway can find out about its certificate, its files and the services that it depends on.

/// The result of a gateway's periodic checks. The texts are for people, and quote no secret.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct GatewayChecks {
    /// The HTTPS certificate in use.
    pub certificate: Option<CertificateDates>,
    /// Why files with certificates, tokens or secrets cannot be loaded.
    pub rejected_files: Vec<String>,
    /// Why the keys of OIDC providers cannot be read.
    pub oidc_failures: Vec<String>,
    /// Why the audit log cannot be written or uploaded.
    pub audit_trouble: Option<String>,
}

/// The validity of a certificate, by the gateway's clock.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CertificateDates {
    /// Its file.
    pub path: String,
    /// Negative if the certificate is not valid yet.
    pub age_seconds: i64,
    /// Negative if it has expired.
    pub seconds_left: i64,
}
