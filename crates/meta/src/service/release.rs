//! Refuses programs that are too old to be served safely.
//!
//! A program with the cluster's secret, such as a gateway, enforces rules itself. If it is more than one release old,
//! it ignores those that it does not know, such as a suspension. For a user's program, this node enforces the rules.

use super::auth::rights::is_daemon;
use model::{Error, ErrorKind, Subject, level};
use proto::v1;
use std::any::Any;
use tonic::Request;

/// A library below this feature level mixes the chunks of two codes if an object is re-encoded while it is linked.
const SAFE_LINKS: u32 = 12;

/// The library states its highest feature level in each call. Other callers, such as chunk servers, state none.
pub(super) fn stated_level(request: &Request<()>) -> Option<u32> {
    request.metadata().get(proto::LEVEL_HEADER)?.to_str().ok()?.parse().ok()
}

pub(super) fn check_release(request: &Request<()>, message: &dyn Any) -> Result<(), Error> {
    let is_too_old = match stated_level(request) {
        Some(stated) if is_daemon(request) => stated < level::FLOOR,
        Some(stated) => stated < SAFE_LINKS && prepares_link(message),
        None => is_daemon(request) && is_lookup_of_gateway(message),
    };
    if !is_too_old {
        return Ok(());
    }
    let why = "this program is too old for the cluster: install the cluster's release. To upgrade \
               without a stop, first bring all daemons to release 0.5 and run `cairn cluster upgrade`";
    Err(Error::new(ErrorKind::Denied, Subject::Request, why))
}

fn prepares_link(message: &dyn Any) -> bool {
    message.downcast_ref::<v1::PrepareRequest>().is_some_and(|prepare| prepare.blobs > 0)
}

/// The first release's gateway states no level either, but admits nobody without one of these look-ups.
fn is_lookup_of_gateway(message: &dyn Any) -> bool {
    message.is::<v1::UserRequest>()
        || message.is::<v1::AccountRequest>()
        || message.is::<v1::ContainerRequest>()
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{Right, Role};
    use std::sync::Arc;
    use transport::{AdmittedCall, Caller, Claims};

    fn is_served<T: Any>(caller: Caller, message: T, stated: Option<u32>) -> bool {
        let mut request = Request::new(());
        request.extensions_mut().insert(AdmittedCall { caller, right: Right::Known });
        if let Some(stated) = stated {
            request.metadata_mut().insert(proto::LEVEL_HEADER, stated.into());
        }
        check_release(&request, &message).is_ok()
    }

    #[test]
    fn only_daemons_of_this_release_and_the_previous_one_are_served() {
        let levels = [None, Some(level::FLOOR - 1), Some(level::FLOOR), Some(level::HIGHEST)];
        let looks_up = |stated| is_served(Caller::Daemon, v1::UserRequest::default(), stated);
        assert_eq!(levels.map(looks_up), [false, false, true, true]);
        assert!(is_served(Caller::Daemon, v1::HeartbeatRequest::default(), None));
    }

    #[test]
    fn a_user_with_an_old_library_is_refused_only_unsafe_links() {
        let claims = Arc::new(Claims {
            user: "a:ann".parse().unwrap(),
            role: Role::Writer,
            expires: 0,
            revision: 0,
            access_key: None,
        });
        let prepares = |blobs, stated| {
            let message = v1::PrepareRequest { blobs, ..Default::default() };
            is_served(Caller::User(claims.clone()), message, Some(stated))
        };
        assert!(prepares(0, SAFE_LINKS - 1));
        assert!(!prepares(1, SAFE_LINKS - 1));
        assert!(prepares(1, SAFE_LINKS));
    }
}
