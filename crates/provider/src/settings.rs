//! A bucket's location and credentials.

use crate::{Error, FailureKind};
use http::Uri;
use serde::Deserialize;
use std::{net::IpAddr, sync::Arc};

/// The credentials for a provider. They do not implement `Debug`, so that they cannot be logged.
#[derive(Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ProviderKey {
    /// The access key ID.
    pub key_id: String,
    /// The secret key.
    pub key: String,
    /// The session token of temporary S3 credentials.
    pub token: Option<String>,
}

/// Reads the current key, or returns why it cannot.
pub type KeyReader = Arc<dyn Fn() -> Result<ProviderKey, String> + Send + Sync>;

/// The location of a bucket.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProviderSettings {
    /// `s3` or `b2`.
    pub scheme: String,
    /// The bucket's name.
    pub bucket: String,
    /// The prefix of all names: empty, or ending with a slash.
    pub prefix: String,
    pub(crate) endpoint: String,
    pub(crate) region: String,
}

impl ProviderSettings {
    /// Parses a URL such as `s3://my-bucket/cairn`.
    ///
    /// # Errors
    /// The URL or the endpoint is not valid.
    pub fn new(url: &str, endpoint: Option<&str>, region: Option<&str>) -> Result<Self, Error> {
        let is_plain =
            |text: &str| text.bytes().all(|b| b.is_ascii_alphanumeric() || b"-_./".contains(&b));
        let (scheme, path) = url.split_once("://").unwrap_or_default();
        let (bucket, prefix) = path.split_once('/').unwrap_or((path, ""));
        let region = region.unwrap_or("us-east-1").to_owned();
        if !["s3", "b2"].contains(&scheme)
            || bucket.is_empty()
            || !is_plain(path)
            || !is_plain(&region)
        {
            let why = "a bucket's URL must be s3://BUCKET/PREFIX or b2://BUCKET/PREFIX, using only \
             letters, digits, '-', '_' and '.'";
            return Err(Error::new(FailureKind::Other, why));
        }
        let endpoint = match (endpoint, scheme) {
            (Some(endpoint), _) => endpoint.trim_end_matches('/').to_owned(),
            (None, "b2") => "https://api.backblazeb2.com".to_owned(),
            (None, _) => format!("https://s3.{region}.amazonaws.com"),
        };
        if !endpoint.parse().is_ok_and(|uri: Uri| is_safe(&uri) && uri.path() == "/") {
            return Err(Error::new(
                FailureKind::Other,
                "an endpoint must be https://HOST; http://HOST is allowed only for \
                 localhost",
            ));
        }
        let prefix = prefix
            .split('/')
            .filter(|part| !part.is_empty())
            .flat_map(|part| [part, "/"])
            .collect();
        Ok(Self { scheme: scheme.to_owned(), bucket: bucket.to_owned(), prefix, endpoint, region })
    }

    /// The endpoint's host, and its port unless that is 443.
    pub fn provider(&self) -> String {
        let authority = self.endpoint.split_once("://").map_or("", |parts| parts.1);
        authority.strip_suffix(":443").unwrap_or(authority).to_ascii_lowercase()
    }

    /// The bucket's URL.
    pub fn url(&self) -> String {
        format!("{}://{}/{}", self.scheme, self.bucket, self.prefix)
            .trim_end_matches('/')
            .to_owned()
    }
}

/// Whether keys and data may be sent to this address: over TLS, or to localhost.
pub(crate) fn is_safe(uri: &Uri) -> bool {
    let host = uri.host().unwrap_or_default().trim_matches(['[', ']']);
    let is_local = host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
    let has_user = uri.authority().is_some_and(|authority| authority.as_str().contains('@'));
    !has_user
        && (uri.scheme_str() == Some("https") || (uri.scheme_str() == Some("http") && is_local))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_are_parsed_and_plain_http_is_only_local() {
        let settings = ProviderSettings::new("s3://b//a/c/", None, Some("eu-1")).unwrap();
        assert_eq!((settings.url().as_str(), &*settings.prefix), ("s3://b/a/c", "a/c/"));
        assert_eq!(
            ProviderSettings::new("b2://b", Some("http://[::1]:9/"), None).unwrap().prefix,
            ""
        );
        for url in ["b", "gs://b", "s3://", "s3://b/a c", "s3://id:key@b"] {
            assert!(ProviderSettings::new(url, None, None).is_err(), "{url}");
        }
        for endpoint in
            ["http://s3.example", "s3.example", "https://s3.example/b", "https://a:b@s3.example"]
        {
            assert!(ProviderSettings::new("s3://b", Some(endpoint), None).is_err(), "{endpoint}");
        }
    }
}
