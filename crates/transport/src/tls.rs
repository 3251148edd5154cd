//! TLS between machines, without certificates.
//!
//! A cluster has one Ed25519 key, derived from its secret file. Daemons present it as a raw public key (RFC
//! 7250), and callers pin its 32 bytes, so nothing expires.

#[cfg(feature = "server")]
pub(crate) mod accept;
mod key_exchange;
mod provider;
mod wording;

pub use key_exchange::KeyExchange;
pub use wording::connection_problem;

use crate::{App, BoxIo, Connect, Secret, TcpConnector};
use boxed::boxed;
use futures::{FutureExt, TryFutureExt, future::BoxFuture};
use parking_lot::RwLock;
use ring::signature::{ED25519, Ed25519KeyPair, KeyPair, UnparsedPublicKey};
use std::{fmt, io, net::Ipv4Addr, str::FromStr, sync::Arc, time::Duration};
use tokio::io::BufReader;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::{
    self, CertificateError, ClientConfig, DigitallySignedStruct, SignatureScheme,
    client::{
        Resumption,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    },
    crypto::CryptoProvider,
    pki_types::{CertificateDer, ServerName, UnixTime},
    version::TLS13,
};

/// The DER prefix of a public Ed25519 key (RFC 8410). The key's 32 bytes follow.
const PUBLIC_DER: &[u8] = b"\x30\x2a\x30\x05\x06\x03\x2b\x65\x70\x03\x21\x00";

/// The size of the read buffer. Without one, rustls would make a system call for every 4 KiB.
const READ_BYTES: usize = 64 * 1024;

/// The maximum of encrypted bytes that wait for the socket; an idle connection holds none. The default of 64 KiB is just
/// short of a block with its framing, whose last bytes would take a second system call and packet.
const WRITE_BYTES: usize = 160 * 1024;

const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);

/// The public key that a cluster's daemons present.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PublicKey(pub [u8; 32]);

impl PublicKey {
    fn of(seed: &[u8; 32]) -> Self {
        let pair = Ed25519KeyPair::from_seed_unchecked(seed).ok();
        let key = pair.and_then(|pair| pair.public_key().as_ref().try_into().ok());
        Self(key.expect("any 32 bytes are the seed of a key of 32 bytes"))
    }

    fn der(&self) -> Vec<u8> {
        [PUBLIC_DER, &self.0].concat()
    }
}

impl fmt::Display for PublicKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hex::encode(self.0))
    }
}

impl FromStr for PublicKey {
    type Err = model::Error;
    fn from_str(text: &str) -> Result<Self, model::Error> {
        let bytes = hex::decode(text).ok().and_then(|bytes| bytes.try_into().ok());
        bytes
            .map(Self)
            .ok_or_else(|| model::Error::invalid("a public key must have 64 hexadecimal digits"))
    }
}

impl Secret {
    /// The public key that daemons with this secret present.
    pub fn public_key(&self) -> PublicKey {
        PublicKey::of(&self.identities()[0])
    }

    /// The connector for a process that has this secret: TLS over TCP, to the daemons of its cluster alone.
    pub fn connector(&self) -> Arc<dyn Connect> {
        Arc::new(TlsConnector::new(Arc::new(TcpConnector), self.trusted_keys()))
    }

    /// The public keys that daemons with this secret trust.
    pub fn trusted_keys(&self) -> Vec<PublicKey> {
        self.identities().iter().map(PublicKey::of).collect()
    }
}

/// Adds TLS to another connector's connections, and accepts only daemons with a trusted key.
pub struct TlsConnector {
    inner: Arc<dyn Connect>,
    tls: tokio_rustls::TlsConnector,
    trusted: TrustedKeys,
}

impl TlsConnector {
    /// Creates a connector that trusts `keys`. Without any, it reaches only the servers in this process.
    pub fn new(inner: Arc<dyn Connect>, keys: Vec<PublicKey>) -> Self {
        Self::trusting(inner, keys.into())
    }

    /// Creates a connector that trusts every key. It protects against eavesdroppers, but not against a false server.
    pub fn unpinned(inner: Arc<dyn Connect>) -> Self {
        Self::trusting(inner, TrustedKeys(Arc::new(RwLock::new(None))))
    }

    fn trusting(inner: Arc<dyn Connect>, trusted: TrustedKeys) -> Self {
        let tls = client_config(provider::for_clients(), trusted.clone()).into();
        Self { inner, tls, trusted }
    }

    /// The connector below TLS.
    pub fn network(&self) -> Arc<dyn Connect> {
        self.inner.clone()
    }

    /// Trusts only `key` for new connections.
    pub fn pin(&self, key: PublicKey) {
        *self.trusted.0.write() = Some(vec![key]);
    }

    /// Returns the key of the daemon at `address`, if it is trusted. Sends nothing but a handshake.
    #[boxed]
    pub async fn presented_key(&self, address: &str) -> io::Result<PublicKey> {
        let stream = self.handshake(address).await?;
        let presented = stream.get_ref().1.peer_certificates().and_then(|chain| chain.first());
        let key = presented.and_then(|der| der.strip_prefix(PUBLIC_DER)?.try_into().ok());
        key.map(PublicKey).ok_or_else(|| io::Error::other("the server presented no public key"))
    }

    fn handshake(
        &self,
        address: &str,
    ) -> BoxFuture<'static, io::Result<TlsStream<BufReader<BoxIo>>>> {
        let connecting = self.inner.connect(address);
        let tls = self.tls.clone();
        async move {
            let io = BufReader::with_capacity(READ_BYTES, connecting.await?);
            // The key alone identifies the server. With an IP address as the name, no SNI is sent.
            let name = ServerName::from(Ipv4Addr::UNSPECIFIED);
            let handshake =
                tls.connect_with(name, io, |tls| tls.set_buffer_limit(Some(WRITE_BYTES)));
            let secured = tokio::time::timeout(HANDSHAKE_TIMEOUT, handshake).await?;
            secured.map_err(wording::handshake_failure)
        }
        .boxed()
    }
}

fn client_config(provider: CryptoProvider, keys: impl Into<TrustedKeys>) -> Arc<ClientConfig> {
    let keys: TrustedKeys = keys.into();
    let mut config = ClientConfig::builder_with_provider(Arc::new(provider))
        .with_protocol_versions(&[&TLS13])
        .expect("the provider has ciphers of TLS 1.3")
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(keys))
        .with_no_client_auth();
    config.resumption = Resumption::disabled();
    Arc::new(config)
}

impl Connect for TlsConnector {
    fn local(&self, address: &str) -> Option<App> {
        self.inner.local(address)
    }

    fn is_encrypted(&self) -> bool {
        true
    }

    fn connect(&self, address: &str) -> BoxFuture<'static, io::Result<BoxIo>> {
        if self.local(address).is_some() {
            return self.inner.connect(address);
        }
        self.handshake(address).map_ok(|stream| Box::new(stream) as BoxIo).boxed()
    }
}

/// The keys that a connector trusts, which its clones share. `None` stands for every key.
#[derive(Debug, Clone)]
struct TrustedKeys(Arc<RwLock<Option<Vec<PublicKey>>>>);

impl From<Vec<PublicKey>> for TrustedKeys {
    fn from(keys: Vec<PublicKey>) -> Self {
        Self(Arc::new(RwLock::new(Some(keys))))
    }
}

impl ServerCertVerifier for TrustedKeys {
    fn requires_raw_public_keys(&self) -> bool {
        true
    }

    fn verify_server_cert(
        &self,
        presented: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let is_presented = |key: &PublicKey| key.der() == presented.as_ref();
        let trusted = self.0.read();
        match trusted.as_ref().is_none_or(|keys| keys.iter().any(is_presented)) {
            true => Ok(ServerCertVerified::assertion()),
            false => Err(CertificateError::ApplicationVerificationFailure.into()),
        }
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Err(rustls::Error::General("TLS 1.2 is not supported".to_owned()))
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        key: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let key = key.strip_prefix(PUBLIC_DER).ok_or(CertificateError::BadEncoding)?;
        if signature.scheme != SignatureScheme::ED25519 {
            return Err(rustls::PeerMisbehaved::SignedHandshakeWithUnadvertisedSigScheme.into());
        }
        UnparsedPublicKey::new(&ED25519, key)
            .verify(message, signature.signature())
            .map_err(|_| CertificateError::BadSignature)?;
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        vec![SignatureScheme::ED25519]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{HttpPool, full_body};
    use accept::MaybeTlsStream;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    #[tokio::test]
    async fn a_client_of_an_earlier_release_gets_the_cheap_key_exchange() {
        let secret = Secret::new([1; 32]);
        let kx_groups = rustls::crypto::ring::ALL_KX_GROUPS.to_vec();
        let earlier = CryptoProvider { kx_groups, ..accept::provider() };
        let config = client_config(earlier, secret.trusted_keys());
        let (near, far) = tokio::io::duplex(READ_BYTES);
        let name = ServerName::from(Ipv4Addr::UNSPECIFIED);
        let client = tokio_rustls::TlsConnector::from(config).connect(name, near);
        let (client, server) = tokio::join!(client, secret.acceptor().unwrap().accept(far));
        server.unwrap();
        let group = client.unwrap().get_ref().1.negotiated_key_exchange_group().unwrap();
        assert_eq!(group.name(), rustls::NamedGroup::X25519);
    }

    #[tokio::test]
    async fn both_ends_take_a_framed_block_in_one_write() {
        let secret = Secret::new([1; 32]);
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let block = vec![7; 64 * 1024 + 17];
        let send = async |io: &mut BoxIo| {
            assert_eq!(io.write_vectored(&[io::IoSlice::new(&block)]).await.unwrap(), block.len());
            io.flush().await.unwrap();
        };
        let receive = async |io: &mut BoxIo| {
            let mut received = vec![0; block.len()];
            io.read_exact(&mut received).await.unwrap();
            assert!(received == block);
        };
        let client = async {
            let connector = TlsConnector::new(Arc::new(TcpConnector), secret.trusted_keys());
            let mut io = connector.connect(&address).await.unwrap();
            send(&mut io).await;
            receive(&mut io).await;
        };
        let server = async {
            let (socket, _) = listener.accept().await.unwrap();
            let mut io: BoxIo =
                Box::new(MaybeTlsStream::new(socket, secret.acceptor().unwrap(), Arc::default()));
            receive(&mut io).await;
            send(&mut io).await;
        };
        tokio::join!(client, server);
    }

    #[tokio::test]
    async fn one_port_serves_tls_and_plaintext_and_only_the_pinned_key_is_trusted() {
        let secret = Secret::new([1; 32]);
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let app =
            App::new(secret.access_key(), Default::default(), None, Arc::new(|| Ok(())), None);
        let app = app.with_tls(&secret, crate::OlderCallers::refused()).unwrap();
        let serving =
            tokio::spawn(crate::serve(listener, app, std::future::pending(), Duration::ZERO));
        let get = async |connector: Arc<dyn Connect>, path: &str| {
            let request = http::Request::get(path).body(full_body("")).unwrap();
            let result =
                HttpPool::new(connector, &secret.access_key()).send(&address, request).await;
            result.map(|response| response.status().as_u16()).map_err(|error| format!("{error:?}"))
        };
        assert_eq!(get(secret.connector(), "/chunk").await, Ok(404));
        assert_eq!(get(Arc::new(TcpConnector), "/chunk").await, Ok(401));
        assert_eq!(get(Arc::new(TcpConnector), "/health/live").await, Ok(200));
        let message = get(Secret::new([2; 32]).connector(), "/health/live").await.unwrap_err();
        assert!(message.contains("another public key"), "{message}");
        serving.abort();
    }
}
