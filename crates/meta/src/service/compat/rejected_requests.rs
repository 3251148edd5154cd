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
    pub(crate) fn of<T: Any>(request: &Request<T>) -> Option<Self> {
        if request.metadata().contains_key(proto::LEVEL_HEADER) {
            return None;
        }
        let message: &dyn Any = request.get_ref();
        macro_rules! return_if {
            ($request:ident, $change:ident) => {
                return_if!($request, $change, |_| true)
            };
            ($request:ident, $change:ident, $applies:expr) => {
                if let Some(m) = message.downcast_ref::<v1::$request>().filter($applies) {
                    let (account, container) = (m.account.clone(), m.container.clone());
                    return Some(Self { account, container, change: LegacyChange::$change });
                }
            };
        }
        return_if!(FlushContainerRequest, Flush);
        if !matches!(request.extensions().get::<AdmittedCall>()?.caller, Caller::Daemon) {
            return None;
        }
        let enables_versioning =
            |set: &[v1::Property]| set.iter().any(|property| property.key == VERSIONS_ENABLED);
        return_if!(PrepareRequest, Object);
        return_if!(CommitRequest, Object);
        return_if!(UpdateObjectRequest, Object);
        return_if!(DeleteObjectRequest, Object);
        return_if!(DeleteObjectsRequest, Object);
        return_if!(CreateContainerRequest, Versioning, |m| enables_versioning(&m.properties));
        return_if!(UpdateContainerRequest, Versioning, |m| m
            .properties
            .iter()
            .any(|changes| enables_versioning(&changes.set)));
        None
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
