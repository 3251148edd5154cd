//! The sender of a call, whom versions and delete markers record as their writer.

use std::sync::Arc;
use tonic::{Request, metadata::MetadataMap};
use transport::{AdmittedCall, Caller, Claims, SupervisedCall};

/// Who sent a call. It becomes a [`model::Writer`] only if the call writes, so that reads allocate nothing.
#[derive(Clone)]
pub(super) enum Sender {
    User(Arc<Claims>),
    /// The client that a gateway acts for.
    Named(model::Writer),
    /// A daemon that acts for no client.
    Cluster,
    Unknown,
}

impl Sender {
    pub(super) fn of<T>(request: &Request<T>) -> Self {
        match request.extensions().get::<AdmittedCall>().map(|admitted| &admitted.caller) {
            Some(Caller::User(claims)) => {
                let call = request.extensions().get::<Arc<SupervisedCall>>();
                match call.and_then(|call| call.origin.session.as_ref()?.parent_key.as_ref()) {
                    Some(key) => Self::Named(model::Writer::of(&claims.user, Some(key))),
                    None => Self::User(claims.clone()),
                }
            }
            Some(Caller::Daemon) => Self::of_daemon(request.metadata()),
            Some(Caller::Anonymous) | None => Self::Unknown,
        }
    }

    fn of_daemon(headers: &MetadataMap) -> Self {
        let Some(header) = headers.get_bin(proto::WRITER_HEADER) else { return Self::Cluster };
        let Ok(bytes) = header.to_bytes() else { return Self::Unknown };
        let Ok(encoded) = std::str::from_utf8(&bytes) else { return Self::Unknown };
        Self::Named(model::Writer::from_encoded(encoded))
    }

    /// Whether it is a user of an account or any client of a gateway, and so neither an operator nor the cluster itself.
    pub(super) fn is_client(&self) -> bool {
        match self {
            Self::User(claims) => claims.role.is_of_account(),
            Self::Named(_) => true,
            Self::Cluster | Self::Unknown => false,
        }
    }

    pub(super) fn writer(&self) -> model::Writer {
        match self {
            Self::User(claims) => {
                model::Writer::of(&claims.user, claims.access_key.as_ref().map(|key| &key.id))
            }
            Self::Named(writer) => writer.clone(),
            Self::Cluster => model::Writer::cluster(),
            Self::Unknown => model::Writer::unknown(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{Right, Role};
    use tonic::metadata::MetadataValue;

    fn writer(caller: Caller, header: Option<&[u8]>) -> String {
        let mut request = Request::new(());
        request.extensions_mut().insert(AdmittedCall { caller, right: Right::Known });
        if let Some(header) = header {
            request
                .metadata_mut()
                .insert_bin(proto::WRITER_HEADER, MetadataValue::from_bytes(header));
        }
        Sender::of(&request).writer().to_string()
    }

    #[test]
    fn only_a_daemon_can_name_another_writer() {
        let header = Some(b"kKEY a:bob".as_slice());
        let claims = Claims {
            user: "a:ann".parse().unwrap(),
            role: Role::Admin,
            expires: 0,
            revision: 0,
            access_key: None,
        };
        assert_eq!(writer(Caller::User(Arc::new(claims)), header), "a:ann");
        assert_eq!(writer(Caller::Anonymous, header), "unknown");
        assert_eq!(writer(Caller::Daemon, header), "a:bob (key KEY)");
    }

    #[test]
    fn a_daemon_that_names_no_writer_writes_as_the_cluster() {
        assert_eq!(writer(Caller::Daemon, None), "the cluster");
        assert_eq!(writer(Caller::Daemon, Some(b"u\xff".as_slice())), "unknown");
    }
}
