//! The place of a bucket, and its key.

use crate::{Error, Kind};
use http::Uri;
use serde::Deserialize;
use std::{net::IpAddr, sync::Arc};

/// A key of the provider. It has no `Debug`.
#[derive(Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Key {
    /// Its public half.
    pub key_id: String,
    /// Its secret half.
    pub key: String,
    /// The token of a temporary key of S3.
    pub token: Option<String>,
}

/// Reads the key as it is now, or says why it cannot.
pub type ReadKey = Arc<dyn Fn() -> Result<Key, String> + Send + Sync>;

/// The place of a bucket.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Settings {
    /// `s3` or `b2`.
    pub scheme: String,
    /// The bucket's name.
    pub bucket: String,
    /// The start of all names: empty, or with a slash at its end.
    pub prefix: String,
    pub(crate) endpoint: String,
    pub(crate) region: String,
}

impl Settings {
    /// Of a URL such as `s3://my-bucket/cairn`.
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
            let why = "a bucket's URL is s3://BUCKET/PREFIX or b2://BUCKET/PREFIX, of letters, digits, '-', '_' and '.'";
            return Err(Error::new(Kind::Other, why));
        }
        let endpoint = match (endpoint, scheme) {
            (Some(endpoint), _) => endpoint.trim_end_matches('/').to_owned(),
            (None, "b2") => "https://api.backblazeb2.com".to_owned(),
            (None, _) => format!("https://s3.{region}.amazonaws.com"),
        };
        if !endpoint.parse().is_ok_and(|uri: Uri| is_safe(&uri) && uri.path() == "/") {
            return Err(Error::new(
                Kind::Other,
                "an endpoint is https://HOST, or http://HOST on this machine alone",
            ));
        }
        let prefix = prefix
            .split('/')
            .filter(|part| !part.is_empty())
            .flat_map(|part| [part, "/"])
            .collect();
        Ok(Self { scheme: scheme.to_owned(), bucket: bucket.to_owned(), prefix, endpoint, region })
    }

    /// Its URL.
    pub fn url(&self) -> String {
        format!("{}://{}/{}", self.scheme, self.bucket, self.prefix)
            .trim_end_matches('/')
            .to_owned()
    }
}

/// Whether keys and contents may be sent there.
pub(crate) fn is_safe(uri: &Uri) -> bool {
    let host = uri.host().unwrap_or_default().trim_matches(['[', ']']);
    let is_local = host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
    let has_user = uri.authority().is_some_and(|it| it.as_str().contains('@'));
    !has_user
        && (uri.scheme_str() == Some("https") || (uri.scheme_str() == Some("http") && is_local))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_are_taken_apart_and_keys_never_travel_in_the_clear() {
        let settings = Settings::new("s3://b//a/c/", None, Some("eu-1")).unwrap();
        assert_eq!((settings.url().as_str(), &*settings.prefix), ("s3://b/a/c", "a/c/"));
        assert_eq!(Settings::new("b2://b", Some("http://[::1]:9/"), None).unwrap().prefix, "");
        for url in ["b", "gs://b", "s3://", "s3://b/a c", "s3://id:key@b"] {
            assert!(Settings::new(url, None, None).is_err(), "{url}");
        }
        for endpoint in
            ["http://s3.example", "s3.example", "https://s3.example/b", "https://a:b@s3.example"]
        {
            assert!(Settings::new("s3://b", Some(endpoint), None).is_err(), "{endpoint}");
        }
    }
}
