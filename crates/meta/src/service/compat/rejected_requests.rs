//! The few requests of the first release that a raised partition refuses.
//!
//! Its gateway kept versions by sequences of calls, and would remove kept versions that it takes for
//! null ones. A gateway is known only as a daemon, so the refusal also meets that release's command
//! line with the cluster's secret. Users are served as before.

use super::{Services, container_of, read_failed};
use crate::partition::Refusal;
use model::{Error, ErrorKind, Subject};
use proto::v1;
use state::{VERSIONS_ENABLED, VERSIONS_LEVEL};
use std::any::Any;
use tonic::Request;
use transport::{Admitted, Caller};

/// A request that is refused in some containers.
pub(super) struct Doubt {
    account: String,
    container: String,
    change: Change,
}

enum Change {
    /// Of an object, by a daemon.
    Object,
    /// Of `X-Versions-Enabled`, by a daemon.
    Versioning,
    /// A flush, whose caller knows neither that locked versions stay nor how to go on behind them.
    Flush,
}

impl Doubt {
    pub(super) fn of<T: Any>(request: &Request<T>) -> Option<Self> {
        if request.metadata().contains_key(proto::LEVEL_HEADER) {
            return None;
        }
        let message: &dyn Any = request.get_ref();
        macro_rules! doubt {
            ($request:ident, $change:ident) => {
                doubt!($request, $change, |_| true)
            };
            ($request:ident, $change:ident, $applies:expr) => {
                if let Some(m) = message.downcast_ref::<v1::$request>().filter($applies) {
                    let (account, container) = (m.account.clone(), m.container.clone());
                    return Some(Self { account, container, change: Change::$change });
                }
            };
        }
        doubt!(FlushContainerRequest, Flush);
        if !matches!(request.extensions().get::<Admitted>()?.caller, Caller::Daemon) {
            return None;
        }
        let enables = |set: &[v1::Property]| set.iter().any(|it| it.key == VERSIONS_ENABLED);
        doubt!(PrepareRequest, Object);
        doubt!(CommitRequest, Object);
        doubt!(UpdateObjectRequest, Object);
        doubt!(DeleteObjectRequest, Object);
        doubt!(DeleteObjectsRequest, Object);
        doubt!(CreateContainerRequest, Versioning, |m| enables(&m.properties));
        doubt!(UpdateContainerRequest, Versioning, |m| m
            .properties
            .iter()
            .any(|it| enables(&it.set)));
        None
    }
}

impl Services {
    pub(super) async fn check_doubt(&self, doubt: Doubt) -> Result<(), Refusal> {
        let (_, name, id) = container_of(&doubt.account, &doubt.container)?;
        let view = self.0.of_container(&id)?.read().await?;
        if state::read::status(&*view).map_err(read_failed)?.feature_level < VERSIONS_LEVEL {
            return Ok(());
        }
        // The call itself reports a container that is missing.
        let container = state::read::show_container(&*view, &id).ok();
        let (kind, change) = match (doubt.change, container) {
            (Change::Versioning, _) => (ErrorKind::Unavailable, "change the versioning"),
            (Change::Object, Some(it)) if it.properties.contains_key(VERSIONS_ENABLED) => {
                (ErrorKind::Unavailable, "change versions")
            }
            (Change::Flush, Some(it)) if it.lock.is_some() => {
                (ErrorKind::Conflict, "flush around the locks")
            }
            _ => return Ok(()),
        };
        let message = format!(
            "this program is too old to {change} of container {name}: use the cluster's release"
        );
        Err(Error::new(kind, Subject::Container, message).into())
    }
}
