//! gRPC channels that send the caller's credentials with every call.

use crate::{Bearer, Channel, Connect, trace};
use http::Uri;
use model::TraceId;
use std::{sync::Arc, time::Duration};
use tonic::{
    metadata::{Ascii, Binary, MetadataValue},
    service::{Interceptor, interceptor::InterceptedService},
};

/// Adds the caller's credentials to every call, and the trace ID if there is one.
#[derive(Clone)]
pub struct AuthInterceptor {
    bearer: Bearer,
    trace: Option<MetadataValue<Ascii>>,
    within_quotas: bool,
    is_gateway: bool,
    accepts_recent: bool,
    needs_unique_names: bool,
    copy_of: Option<MetadataValue<Binary>>,
    writer: Option<MetadataValue<Binary>>,
    expires: Option<u64>,
}

impl AuthInterceptor {
    /// Sends `bearer` and `trace`. With `within_quotas`, account quotas apply to the calls.
    pub fn new(bearer: Bearer, trace: Option<&TraceId>, within_quotas: bool) -> Self {
        let trace = trace.and_then(|trace| trace.as_str().parse().ok());
        Self {
            bearer,
            trace,
            within_quotas,
            is_gateway: false,
            accepts_recent: false,
            needs_unique_names: false,
            copy_of: None,
            writer: None,
            expires: None,
        }
    }

    /// Sets whether the calls are marked as a gateway's.
    pub fn of_gateway(self, is_gateway: bool) -> Self {
        Self { is_gateway, ..self }
    }

    /// Sets whether the calls accept a recent view in place of a linearizable one.
    pub fn accepting_recent(self, accepts_recent: bool) -> Self {
        Self { accepts_recent, ..self }
    }

    /// Sets whether a new container needs a name that no other account has in S3.
    pub fn needing_unique_names(self, needs_unique_names: bool) -> Self {
        Self { needs_unique_names, ..self }
    }

    /// Sets the time after which the calls must change nothing, by the server's clock.
    pub fn expiring_at(self, expires: Option<u64>) -> Self {
        Self { expires, ..self }
    }

    /// Names the client for which a gateway makes the calls, as an encoded [`model::Writer`].
    pub fn written_by(self, writer: Option<&str>) -> Self {
        Self { writer: writer.map(|writer| MetadataValue::from_bytes(writer.as_bytes())), ..self }
    }

    /// Names the source of the copy that the calls make.
    pub fn copy_of(self, source: Option<&str>) -> Self {
        Self { copy_of: source.map(|source| MetadataValue::from_bytes(source.as_bytes())), ..self }
    }
}

impl Interceptor for AuthInterceptor {
    fn call(
        &mut self,
        mut request: tonic::Request<()>,
    ) -> Result<tonic::Request<()>, tonic::Status> {
        self.bearer.add_to_metadata(request.metadata_mut());
        if let Some(trace) = &self.trace {
            request.metadata_mut().insert(trace::HEADER, trace.clone());
        }
        if self.within_quotas {
            request.metadata_mut().insert(proto::QUOTA_HEADER, MetadataValue::from_static("1"));
        }
        if self.is_gateway {
            request.metadata_mut().insert(proto::GATEWAY_HEADER, MetadataValue::from_static("1"));
        }
        if self.accepts_recent {
            request
                .metadata_mut()
                .insert(proto::RECENT_READ_HEADER, MetadataValue::from_static("1"));
        }
        if self.needs_unique_names {
            request
                .metadata_mut()
                .insert(proto::UNIQUE_NAME_HEADER, MetadataValue::from_static("1"));
        }
        if let Some(source) = &self.copy_of {
            request.metadata_mut().insert_bin(proto::COPY_OF_HEADER, source.clone());
        }
        if let Some(writer) = &self.writer {
            request.metadata_mut().insert_bin(proto::WRITER_HEADER, writer.clone());
        }
        if let Some(expires) = self.expires {
            request.metadata_mut().insert(proto::EXPIRES_HEADER, expires.into());
        }
        Ok(request)
    }
}

/// Creates a gRPC channel to `address` that connects on first use, and reconnects after a failure.
/// `deadline` limits each call.
///
/// # Errors
/// The address is not of the form `host:port`.
pub fn channel(
    connector: Arc<dyn Connect>,
    address: &str,
    bearer: impl Into<Bearer>,
    deadline: Duration,
) -> Result<InterceptedService<Channel, AuthInterceptor>, model::Error> {
    Ok(Channel::for_address(connector, address, deadline)?.with_credentials(bearer, None))
}

impl Channel {
    /// Like [`channel`], for callers that supply credentials with each use ([`Channel::with_credentials`]).
    pub fn for_address(
        connector: Arc<dyn Connect>,
        address: &str,
        deadline: Duration,
    ) -> Result<Self, model::Error> {
        let invalid = || {
            model::Error::invalid(format!("{address:?} is not an address: write it as host:port"))
        };
        let uri = format!("http://{address}").parse::<Uri>().map_err(|_| invalid())?;
        let authority = uri.authority().filter(|a| a.as_str() == address).ok_or_else(invalid)?;
        Ok(Self::new(connector, authority.clone(), deadline))
    }

    /// Returns a handle to the same connection that sends `bearer` and `trace` with every call.
    pub fn with_credentials(
        &self,
        bearer: impl Into<Bearer>,
        trace: Option<&TraceId>,
    ) -> InterceptedService<Self, AuthInterceptor> {
        InterceptedService::new(self.clone(), AuthInterceptor::new(bearer.into(), trace, false))
    }
}
