//! The checks that a policy gets before it is stored, whichever API or program sends it.

use crate::{
    consensus::partition::RequestError,
    service::{Services, read_failed},
};
use model::{Error, Identity};
use s3::access::TrustPolicy;
use state::read;

impl Services {
    /// Rejects a trust policy that is malformed or open to strangers. A role that an earlier release stored so can
    /// still be revoked and limited, but gets no other base role.
    pub(crate) async fn check_trust_policy(&self, role: &Identity) -> Result<(), RequestError> {
        let Some(text) = &role.trust_policy else { return Ok(()) };
        let Err(error) = TrustPolicy::check(text, role.name.account.as_ref()) else {
            return Ok(());
        };
        // The write succeeds only with the revision that it names, so it replaces this record or none.
        let view = self.node.directory().linearizable_view().await?;
        let stored = read::find_identity(&*view, &role.name).map_err(read_failed)?;
        let is_unchanged = stored.is_some_and(|stored| {
            stored.trust_policy == role.trust_policy && stored.base_role == role.base_role
        });
        if is_unchanged {
            return Ok(());
        }
        let message = format!("the trust policy of role {}: {}", role.name, error.message);
        Err(Error::invalid(message).into())
    }
}
