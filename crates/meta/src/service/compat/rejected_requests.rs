//! The few requests of release 0.1 that an upgraded partition rejects.
//!
//! The gateway of 0.1 implemented versioning with sequences of calls, and would remove retained versions that it
//! mistakes for null versions. A gateway is identified only as a daemon, so the command line of 0.1 is also rejected
//! when it uses the cluster secret. Users are served as before.

use crate::{
    consensus::partition::RequestError,
    service::{Services, parse_container},
};
use model::{Error, ErrorKind, Subject, level};
use proto::v1;
use state::VERSIONS_ENABLED;
use std::any::Any;
use tonic::Request;
use transport::{AdmittedCall, Caller};

/// A request of release 0.1 that is rejected in some containers.
pub(crate) struct LegacyRequest {
    account: String,
    container: String,
    change: LegacyChange,
}

enum LegacyChange {
    /// A daemon changes an object.
    Object,
    /// A daemon sets `X-Versions-Enabled`.
    Versioning,
    /// A caller empties a container (`FlushContainer`). It does not know that locked versions remain, or how to
    /// continue after them.
    Flush,
}

impl LegacyRequest {
    /// `None` if the request comes from a later release, or is harmless in every container.
    pub(crate) fn of<T: Any>(request: &Request<T>) -> Option<Self> {
        if request.metadata().contains_key(proto::LEVEL_HEADER) {
            return None;
        }
        let message: &dyn Any = request.get_ref();
        if let Some(m) = message.downcast_ref::<v1::FlushContainerRequest>() {
            return Some(Self::new(&m.account, &m.container, LegacyChange::Flush));
        }
        let is_daemon =
            matches!(request.extensions().get::<AdmittedCall>()?.caller, Caller::Daemon);
        if !is_daemon {
            return None;
        }
        Self::of_object_change(message).or_else(|| Self::of_versioning_change(message))
    }

    fn of_object_change(message: &dyn Any) -> Option<Self> {
        let (account, container) = if let Some(m) = message.downcast_ref::<v1::PrepareRequest>() {
            (&m.account, &m.container)
        } else if let Some(m) = message.downcast_ref::<v1::CommitRequest>() {
            (&m.account, &m.container)
        } else if let Some(m) = message.downcast_ref::<v1::UpdateObjectRequest>() {
            (&m.account, &m.container)
        } else if let Some(m) = message.downcast_ref::<v1::DeleteObjectRequest>() {
            (&m.account, &m.container)
        } else {
            let m = message.downcast_ref::<v1::DeleteObjectsRequest>()?;
            (&m.account, &m.container)
        };
        Some(Self::new(account, container, LegacyChange::Object))
    }

    fn of_versioning_change(message: &dyn Any) -> Option<Self> {
        let sets_versioning =
            |set: &[v1::Property]| set.iter().any(|property| property.key == VERSIONS_ENABLED);
        if let Some(m) = message.downcast_ref::<v1::CreateContainerRequest>()
            && sets_versioning(&m.properties)
        {
            return Some(Self::new(&m.account, &m.container, LegacyChange::Versioning));
        }
        if let Some(m) = message.downcast_ref::<v1::UpdateContainerRequest>()
            && let Some(changes) = &m.properties
            && sets_versioning(&changes.set)
        {
            return Some(Self::new(&m.account, &m.container, LegacyChange::Versioning));
        }
        None
    }

    fn new(account: &str, container: &str, change: LegacyChange) -> Self {
        Self { account: account.to_owned(), container: container.to_owned(), change }
    }
}

impl Services {
    pub(crate) async fn check_legacy_request(
        &self,
        request: LegacyRequest,
    ) -> Result<(), RequestError> {
        let (_, name, id) = parse_container(&request.account, &request.container)?;
        let view = self.node.partition_for_container(&id)?.linearizable_view().await?;
        if state::read::status(&*view)?.feature_level < level::VERSIONS {
            return Ok(());
        }
        // The call itself reports a missing container.
        let container = state::read::show_container(&*view, &id).ok();
        let (kind, change) = match (request.change, container) {
            (LegacyChange::Versioning, _) => (ErrorKind::Unavailable, "change the versioning"),
            (LegacyChange::Object, Some(existing))
                if existing.properties.contains_key(VERSIONS_ENABLED) =>
            {
                (ErrorKind::Unavailable, "change the versions")
            }
            (LegacyChange::Flush, Some(existing)) if existing.lock.is_some() => {
                (ErrorKind::Conflict, "skip the locked objects")
            }
            _ => return Ok(()),
        };
        let message = format!(
            "this program is too old to {change} of bucket {name}: use the release that the \
             cluster runs"
        );
        Err(Error::new(kind, Subject::Container, message).into())
    }
}
