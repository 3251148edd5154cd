//! The byte stream that clients and servers run on: a socket, a TLS session or an in-process pipe.

use tokio::io::{AsyncRead, AsyncWrite};

/// A connection over any transport.
pub trait Io: AsyncRead + AsyncWrite + Send + Unpin + 'static {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin + 'static> Io for T {}

/// A type-erased connection.
pub type BoxIo = Box<dyn Io>;
