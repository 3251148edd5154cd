use super::*;
use base64::prelude::BASE64_URL_SAFE_NO_PAD as BASE64;
use futures::future::BoxFuture;
use serde_json::json;
use std::io;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, duplex},
    time::advance,
};
use transport::{BoxIo, Connect};

const ISSUER: &str = "http://sso.test";

/// An in-memory provider. One document is both its discovery and its key set.
#[derive(Default)]
struct FakeProvider {
    /// The ID of the published key; `None` while the provider hangs.
    key: Mutex<Option<&'static str>>,
    connections: Mutex<usize>,
}

impl Connect for FakeProvider {
    fn connect(&self, _: &str) -> BoxFuture<'static, io::Result<BoxIo>> {
        *self.connections.lock() += 1;
        let Some(id) = *self.key.lock() else { return Box::pin(std::future::pending()) };
        let key = json!({"kty": "RSA", "kid": id, "n": "AQAB", "e": "AQAB"});
        let body = json!({"issuer": ISSUER, "jwks_uri": ISSUER, "keys": [key]});
        let (client, mut server) = duplex(4096);
        tokio::spawn(async move {
            server.read_u8().await?;
            server.write_all(format!("HTTP/1.0 200 OK\r\n\r\n{body}").as_bytes()).await
        });
        Box::pin(async { Ok(Box::new(client) as BoxIo) })
    }
}

fn provider(config: OidcConfig) -> (Arc<FakeProvider>, OidcProvider) {
    let fake = Arc::new(FakeProvider::default());
    let config = OidcConfig { issuer: ISSUER.to_owned(), ..config };
    (fake.clone(), OidcProvider::new(&config, &OutboundNetwork::new(fake)))
}

/// Whether the gateway knows a key, by its rejection of a wrong signature. `None` if it reports an outage.
async fn knows(provider: &OidcProvider, id: &str) -> Option<bool> {
    let parts = [json!({"alg": "RS256", "kid": id}), json!({"iss": ISSUER}), json!(0)];
    let token = parts.map(|part| BASE64.encode(part.to_string())).join(".");
    let error = provider.verify(&WebToken::parse(&token).unwrap(), 0).await.unwrap_err();
    (error.code != Code::IDPCommunicationError).then(|| error.message.contains("wrong signature"))
}

#[tokio::test]
async fn https_at_a_port_without_tls_is_explained() {
    let fake = FakeProvider { key: Mutex::new(Some("a")), ..FakeProvider::default() };
    let (network, url) =
        (OutboundNetwork::new(Arc::new(fake)), "https://sso.test".parse().unwrap());
    let response = network.fetch(Method::GET, &url, HeaderMap::new(), "".into()).await;
    assert!(response.unwrap_err().to_string().contains("does not use TLS"));
}

#[tokio::test(start_paused = true)]
async fn keys_outlast_an_outage_and_are_fetched_once_a_minute() {
    let (fake, provider) = provider(OidcConfig::default());
    assert_eq!(knows(&provider, "old").await, None);
    *fake.key.lock() = Some("old");
    advance(FIRST_FETCH_INTERVAL).await;
    assert_eq!(knows(&provider, "old").await, Some(true));

    *fake.key.lock() = Some("new");
    assert_eq!(knows(&provider, "new").await, Some(false));
    assert_eq!(*fake.connections.lock(), 3);
    advance(FETCH_INTERVAL).await;
    assert_eq!(knows(&provider, "new").await, Some(true));
    assert_eq!(knows(&provider, "old").await, Some(false));

    *fake.key.lock() = None;
    advance(100 * MAX_AGE).await;
    assert_eq!(knows(&provider, "new").await, Some(true));
    assert_eq!(knows(&provider, "newest").await, None);
    assert_eq!(*fake.connections.lock(), 6);

    *fake.key.lock() = Some("newest");
    advance(FETCH_INTERVAL).await;
    assert_eq!(provider.metadata().await.unwrap().discovery["keys"][0]["kid"], "newest");
}

#[test]
fn the_discovery_can_neither_divert_the_bearer_token_nor_drop_tls() {
    for (has_token, published, expected) in [
        (false, "http://sso.test/k?a", Some("https://inner.test/k?a")),
        (false, "https://cdn.test/k", Some("https://cdn.test/k")),
        (true, "https://cdn.test/k", Some("https://inner.test/k")),
        (false, "http://cdn.test/k", None),
        (false, "/k", None),
    ] {
        let (_, provider) = provider(OidcConfig {
            discovery_url: Some("https://inner.test/realm".to_owned()),
            token_file: has_token.then(|| "token".into()),
            ..OidcConfig::default()
        });
        let url = provider.direct_endpoint(&json!({"jwks_uri": published}), "jwks_uri");
        assert_eq!(url.ok().map(|url| url.to_string()).as_deref(), expected);
    }
}
