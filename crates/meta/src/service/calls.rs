//! Serves the RPCs of a metadata node, except those between peers and those of the crate `upkeep`. Each call is checked, measured, and passed to the
//! handler that has the RPC's name. The `Supervisor` has already run for the calls that the gate sent to it.
//!
//! The *gate* authenticates each call, and the `Supervisor` authorizes and audits it. A *scan pool* has threads of its
//! own for long reads, so that those delay neither Raft nor short calls.

use super::{
    Services,
    auth::{
        access_keys::restricted_to,
        caller::{denied_items, extensions},
        check::asker,
        rights::{calling_user, creator, highest_right, is_daemon, is_viewer, right_to_see},
        tokens::is_plaintext,
        users::supervised_call,
    },
    objects::{archive::writer, quota::quota_account},
};

/// Awaits a handler. The handler of a call with the option `pool` runs in a scan pool.
#[doc(hidden)]
#[macro_export]
macro_rules! run_handler {
    ($services:ident, $message:ident, $handler:expr) => {
        $handler.await
    };
    ($services:ident, $message:ident, $handler:expr, Scans) => {{
        let tenant =
            proto::ResourceNames::account(&$message).map(|_| $crate::upkeep::tenant_of(&$message));
        let owned = $services.clone();
        let handler = async move {
            let $services = &owned;
            $handler.await
        };
        $crate::upkeep::run_scan(tenant, Box::pin(handler))
            .await
            .unwrap_or_else(|error| Err(error.into()))
    }};
    ($services:ident, $message:ident, $handler:expr, Lists) => {{
        let tenant = $crate::upkeep::tenant_of(&$message);
        let owned = $services.clone();
        let handler = async move {
            let $services = &owned;
            $handler.await
        };
        $crate::upkeep::run_listing(tenant, Box::pin(handler))
            .await
            .unwrap_or_else(|error| Err(error.into()))
    }};
}

/// Implements a service for a type that is `AsRef<Services>`: `proto::served_calls!(Service, calls, Type, handlers)`.
///
/// The handler of an RPC is the function with its name in `handlers`. It gets the services, the message, and then the
/// result of each function in the RPC's option `handler_gets`, which must be in scope. It returns anything that converts
/// into the response.
#[macro_export]
macro_rules! calls {
    ($server:ident, $handlers:ident, $service:path:
     $($(#[$pool:ident])? $name:ident $([$($fact:ident),+])?: $request:ty => $response:ty;)*) => {
        #[tonic::async_trait]
        impl $service for $server {
            $(
                async fn $name(
                    &self,
                    request: tonic::Request<$request>,
                ) -> Result<tonic::Response<$response>, tonic::Status> {
                    use $crate::upkeep::{CallMetrics, ServedCall};
                    static METRICS: CallMetrics = CallMetrics::new(stringify!($name));
                    $($(let $fact = $fact(&request);)+)?
                    let (headers, extensions, mut message) = request.into_parts();
                    let call = ServedCall::begin(self.as_ref(), &METRICS, headers, extensions, &mut message)?;
                    let services = &call.services;
                    let result = $crate::run_handler!(services, message, $handlers::$name(services, message $($(, $fact)+)?) $(, $pool)?);
                    call.end(result.map(Into::into))
                }
            )*
        }
    };
}

impl AsRef<Self> for Services {
    fn as_ref(&self) -> &Self {
        self
    }
}

proto::served_calls!(Metadata, calls, Services, Services);
proto::served_calls!(Uploads, calls, Services, Services);
proto::served_calls!(Buckets, calls, Services, Services);
proto::served_calls!(Replication, calls, Services, Services);
proto::served_calls!(Replicas, calls, Services, Services);
proto::served_calls!(Sites, calls, Services, Services);
proto::served_calls!(DataKeys, calls, Services, Services);
proto::served_calls!(Users, calls, Services, Services);
proto::served_calls!(Keys, calls, Services, Services);
proto::served_calls!(Iam, calls, Services, Services);
proto::served_calls!(Directory, calls, Services, Services);
proto::served_calls!(Membership, calls, Services, Services);
