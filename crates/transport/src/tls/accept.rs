//! The server's side of TLS, which it detects from a connection's first byte.

use super::{PublicKey, READ_BYTES, WRITE_BYTES};
use crate::{BoxIo, Io, Secret};
use futures::{FutureExt, future::BoxFuture};
use std::{
    io,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll, ready},
};
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncWrite, BufReader, ReadBuf};
use tokio_rustls::{
    TlsAcceptor,
    rustls::{
        self, ServerConfig,
        crypto::{self, CryptoProvider, ring::cipher_suite},
        pki_types::PrivatePkcs8KeyDer,
        server::AlwaysResolvesServerRawPublicKeys,
        sign::CertifiedKey,
        version::TLS13,
    },
};

/// The DER prefix of a private Ed25519 key (RFC 8410). The key's 32 bytes follow.
const PRIVATE_DER: &[u8] = b"\x30\x2e\x02\x01\x00\x30\x05\x06\x03\x2b\x65\x70\x04\x22\x04\x20";

/// The first byte of a TLS handshake. No HTTP request begins with it.
const HANDSHAKE: u8 = 0x16;

impl Secret {
    pub(crate) fn acceptor(&self) -> Result<TlsAcceptor, rustls::Error> {
        Ok(server_config(self.public_key(), &self.identities()[0])?.into())
    }
}

/// The settings of a server that presents `public_key`, and signs with the key of `seed`.
pub(super) fn server_config(
    public_key: PublicKey,
    seed: &[u8; 32],
) -> Result<Arc<ServerConfig>, rustls::Error> {
    let private = PrivatePkcs8KeyDer::from([PRIVATE_DER, seed].concat());
    let signer = crypto::ring::sign::any_eddsa_type(&private)?;
    let key = CertifiedKey::new(vec![public_key.der().into()], signer);
    let mut config = ServerConfig::builder_with_provider(Arc::new(provider()))
        .with_protocol_versions(&[&TLS13])?
        .with_no_client_auth()
        .with_cert_resolver(Arc::new(AlwaysResolvesServerRawPublicKeys::new(Arc::new(key))));
    config.send_tls13_tickets = 0;
    Ok(Arc::new(config))
}

/// Rustls's own crypto provider, with the cheapest cipher first.
#[expect(
    deprecated,
    reason = "this provider has no post-quantum key exchange, but it builds without cmake"
)]
pub(super) fn provider() -> CryptoProvider {
    let cipher_suites =
        vec![cipher_suite::TLS13_AES_128_GCM_SHA256, cipher_suite::TLS13_CHACHA20_POLY1305_SHA256];
    // Every release has X25519. Rustls prefers P-384 whenever both sides have it, in whatever order, and those handshakes
    // took half of the processor time in a burst of new connections.
    let kx_groups = vec![crypto::ring::kx_group::X25519];
    CryptoProvider { cipher_suites, kx_groups, ..crypto::ring::default_provider() }
}

/// A connection that detects TLS on its first read, so that timeouts and shutdown treat it like any other.
pub(crate) enum MaybeTlsStream {
    Opening(BoxFuture<'static, io::Result<BoxIo>>),
    Open(BoxIo),
    Failed,
}

impl MaybeTlsStream {
    /// `is_secured` is set before the first byte of a request comes through TLS.
    pub(crate) fn new(io: impl Io, acceptor: TlsAcceptor, is_secured: Arc<AtomicBool>) -> Self {
        let opening = async move {
            // Longer reads bypass this buffer.
            let mut io = BufReader::with_capacity(1, io);
            if io.fill_buf().await? != [HANDSHAKE] {
                return Ok(Box::new(io) as BoxIo);
            }
            let io = BufReader::with_capacity(READ_BYTES, io);
            let secured =
                acceptor.accept_with(io, |tls| tls.set_buffer_limit(Some(WRITE_BYTES))).await?;
            is_secured.store(true, Ordering::Release);
            Ok(Box::new(secured))
        };
        Self::Opening(opening.boxed())
    }

    fn poll_open(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<Pin<&mut BoxIo>>> {
        if let Self::Opening(opening) = self {
            let opened = ready!(opening.poll_unpin(cx));
            *self = Self::Failed;
            *self = Self::Open(opened?);
        }
        Poll::Ready(match self {
            Self::Open(io) => Ok(Pin::new(io)),
            _ => Err(io::ErrorKind::NotConnected.into()),
        })
    }
}

impl AsyncRead for MaybeTlsStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        ready!(self.poll_open(cx))?.poll_read(cx, buf)
    }
}

impl AsyncWrite for MaybeTlsStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        ready!(self.poll_open(cx))?.poll_write(cx, buf)
    }
    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_open(cx))?.poll_flush(cx)
    }
    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_open(cx))?.poll_shutdown(cx)
    }
    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        ready!(self.poll_open(cx))?.poll_write_vectored(cx, bufs)
    }
    fn is_write_vectored(&self) -> bool {
        true
    }
}
