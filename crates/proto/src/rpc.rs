//! The runtime of the generated clients and servers.
//!
//! Tonic's code is generic over the messages of a method. All unary methods share one instance of that code: to tonic,
//! every incoming message is [`Bytes`] and every outgoing message is a `Box<dyn Encode>`.

pub(crate) mod client;
pub(crate) mod server;

use tonic::{Request, Response, Status, codec::EncodeBuf, codegen::Bytes};

/// A message that can be sent without knowing its type.
pub trait Encode: std::any::Any + Send + Sync {
    /// Appends the message to the buffer.
    fn encode_into(&self, buffer: &mut EncodeBuf<'_>);
}

/// The request or response message of a method.
pub trait Payload: Encode + Sized + 'static {
    /// Decodes the message.
    ///
    /// # Errors
    /// The bytes are not a valid message of this type.
    fn decode_from(bytes: Bytes) -> Result<Self, Status>;
}

/// Implements [`Payload`] for a message. A generic implementation would be compiled again in each crate that uses it.
macro_rules! impl_payload {
    ($message:ty) => {
        impl crate::rpc::Encode for $message {
            fn encode_into(&self, buffer: &mut tonic::codec::EncodeBuf<'_>) {
                buffer.reserve(prost::Message::encoded_len(self));
                prost::Message::encode_raw(self, buffer);
            }
        }

        impl crate::rpc::Payload for $message {
            fn decode_from(bytes: tonic::codegen::Bytes) -> Result<Self, tonic::Status> {
                prost::Message::decode(bytes).map_err(crate::rpc::malformed)
            }
        }
    };
}
pub(crate) use impl_payload;

/// The status that tonic's own codec returns for a message that does not decode.
pub(crate) fn malformed(error: prost::DecodeError) -> Status {
    Status::internal(error.to_string())
}

fn erase_request(request: Request<impl Payload>) -> Request<Box<dyn Encode>> {
    let (metadata, extensions, message) = request.into_parts();
    Request::from_parts(metadata, extensions, Box::new(message))
}

fn erase_response(response: Response<impl Payload>) -> Response<Box<dyn Encode>> {
    let (metadata, message, extensions) = response.into_parts();
    Response::from_parts(metadata, Box::new(message), extensions)
}

fn decode_request<M: Payload>(mut request: Request<Bytes>) -> Result<Request<M>, Status> {
    let message = M::decode_from(std::mem::take(request.get_mut()))?;
    let (metadata, extensions, _) = request.into_parts();
    Ok(Request::from_parts(metadata, extensions, message))
}

fn decode_response<M: Payload>(mut response: Response<Bytes>) -> Result<Response<M>, Status> {
    let message = M::decode_from(std::mem::take(response.get_mut()))?;
    let (metadata, _, extensions) = response.into_parts();
    Ok(Response::from_parts(metadata, message, extensions))
}

#[cfg(test)]
mod tests;
