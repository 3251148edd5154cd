//! The checks that a policy gets before it is stored, whichever API or program sends it.

use crate::{consensus::partition::RequestError, service::Services};
use model::{Error, Identity};
use s3::access::TrustPolicy;
use state::read;

impl Services {
    /// Rejects a trust policy that is malformed or open to strangers.
    ///
    /// An earlier release may have stored a role with such a policy. That role can still be changed, for example to
    /// revoke its sessions, as long as its trust policy and its base role stay the same.
    pub(crate) async fn check_trust_policy(&self, role: &Identity) -> Result<(), RequestError> {
        let Some(text) = &role.trust_policy else { return Ok(()) };
        let Err(error) = TrustPolicy::check(text, role.name.account.as_ref()) else {
            return Ok(());
        };
        // The stored role may change after this read. That is safe, because the caller's write names the revision that
        // it replaces, and is rejected if the role has another one by then.
        let view = self.node.directory().linearizable_view().await?;
        let stored = read::find_identity(&*view, &role.name)?;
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
