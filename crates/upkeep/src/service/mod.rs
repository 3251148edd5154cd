//! The gRPC services `Upkeep` and `Recoveries`.

mod recovery;
mod space;
mod workers;

use meta::{Node, Services, calls, upkeep::extensions};
use proto::v1::{recoveries_server, upkeep_server};

/// The routes of all services of a node, including those of [`meta`].
pub fn routes(node: Node) -> tonic::service::Routes {
    let services = UpkeepServices(Services::new(node.clone()));
    Services::routes(node)
        .add_service(upkeep_server::UpkeepServer::new(services.clone()))
        .add_service(recoveries_server::RecoveriesServer::new(services))
}

#[derive(Clone)]
struct UpkeepServices(Services);

impl AsRef<Services> for UpkeepServices {
    fn as_ref(&self) -> &Services {
        &self.0
    }
}

/// The handler of each RPC.
mod handlers {
    pub(super) use super::{recovery::*, space::*, workers::*};
    pub(super) use meta::upkeep::handlers::*;
}

proto::served_calls!(Upkeep, calls, UpkeepServices, handlers);
proto::served_calls!(Recoveries, calls, UpkeepServices, handlers);
