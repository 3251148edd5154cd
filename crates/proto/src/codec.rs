//! How messages become bytes: protobuf, in buffers that fit most of them.

use crate::rpc::Encode;
use prost::{Message, bytes::Buf};
use std::marker::PhantomData;
use tonic::{
    Status,
    codec::{BufferSettings, DecodeBuf, Decoder, EncodeBuf, Encoder},
    codegen::Bytes,
};
use tonic_prost::ProstCodec;

/// Bytes that are set aside for a message, each time one is sent or received; larger ones get
/// more. Allocators have this size at hand. The library's 8 KiB are not, and a call takes four.
const BUFFER_BYTES: usize = 1000;

/// Bytes of a stream of messages that are sent at once: as the library has it.
const SENT_AT_ONCE: usize = 32 * 1024;

/// The codec of streaming calls.
pub struct Codec<T, U>(PhantomData<(T, U)>);

impl<T, U> Default for Codec<T, U> {
    fn default() -> Self {
        Self(PhantomData)
    }
}

impl<T, U> tonic::codec::Codec for Codec<T, U>
where
    T: Message + Send + 'static,
    U: Message + Default + Send + 'static,
{
    type Encode = T;
    type Decode = U;
    type Encoder = <ProstCodec<T, U> as tonic::codec::Codec>::Encoder;
    type Decoder = <ProstCodec<T, U> as tonic::codec::Codec>::Decoder;

    fn encoder(&mut self) -> Self::Encoder {
        ProstCodec::<T, U>::raw_encoder(BufferSettings::new(BUFFER_BYTES, SENT_AT_ONCE))
    }

    fn decoder(&mut self) -> Self::Decoder {
        ProstCodec::<T, U>::raw_decoder(BufferSettings::new(BUFFER_BYTES, SENT_AT_ONCE))
    }
}

/// The codec of all unary calls. The caller decodes the bytes, because only the caller knows their type.
pub(crate) struct UnaryCodec;

impl tonic::codec::Codec for UnaryCodec {
    type Encode = Box<dyn Encode>;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for UnaryCodec {
    type Item = Box<dyn Encode>;
    type Error = Status;

    fn encode(&mut self, message: Self::Item, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        message.encode_into(buffer);
        Ok(())
    }

    fn buffer_settings(&self) -> BufferSettings {
        BufferSettings::new(BUFFER_BYTES, SENT_AT_ONCE)
    }
}

impl Decoder for UnaryCodec {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(buffer.copy_to_bytes(buffer.remaining())))
    }

    fn buffer_settings(&self) -> BufferSettings {
        BufferSettings::new(BUFFER_BYTES, SENT_AT_ONCE)
    }
}
