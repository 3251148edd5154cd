//! A method of [`MetadataRpc`] for each RPC that declares its route in `proto/`.

use super::{AttemptError, CallRoute, DIRECTORY, MAX_MESSAGE_BYTES, MetadataRpc, call, with_level};
use crate::Error;
use model::PartitionId;
use std::sync::Arc;
use tokio::time::Instant;

macro_rules! method {
    (Directory $($line:tt)*) => { leader_method!([] |_request| DIRECTORY, $($line)*); };
    (Partition $($line:tt)*) => {
        leader_method!([] |request| CallRoute::Partition(PartitionId(request.partition)), $($line)*);
    };
    (Owner $($line:tt)*) => { leader_method!([route] |_request| route, $($line)*); };
    (Node $effect:ident $module:ident::$client:ident::$name:ident($($request:ident: $type:ty)?)
     as $message:ident -> $response:ty) => {
        pub async fn $name(
            &self,
            address: impl AsRef<str>,
            deadline: Instant,
            $($request: $type,)?
        ) -> Result<$response, AttemptError> {
            let message = proto::v1::$message::from(($($request)?));
            let send = |channel| {
                let request = with_level(message.clone());
                let client = proto::v1::$module::$client::new(channel);
                async move { client.max_decoding_message_size(MAX_MESSAGE_BYTES).$name(request).await }
            };
            let response = self.attempt(address.as_ref(), deadline, &send).await?;
            response.try_into().map_err(|error| AttemptError::invalid_response(model::Error::from(error)))
        }
    };
}

/// A method that calls a leader, with retries. The closure finds the route from the message.
macro_rules! leader_method {
    ([$($route:ident)?] |$sent:ident| $find_route:expr,
     $effect:ident $module:ident::$client:ident::$name:ident($($request:ident: $type:ty)?)
     as $message:ident -> $response:ty $(, $level:expr)?) => {
        pub async fn $name(
            self: &Arc<Self>,
            $($route: CallRoute<'_>,)?
            $($request: $type,)?
        ) -> Result<$response, Error> {
            use proto::v1::$module::$client;
            let $sent = proto::v1::$message::from(($($request)?));
            let route = $find_route;
            let response = call!(self, route, $effect, $client::$name, $sent $(, $level)?).await?;
            Ok(response.try_into().map_err(model::Error::from)?)
        }
    };
}

#[allow(missing_docs, reason = "each RPC is described in `proto/`")]
#[allow(unused_parens, clippy::useless_conversion, clippy::unnecessary_fallible_conversions)]
impl MetadataRpc {
    proto::routed_calls!(method);
}
