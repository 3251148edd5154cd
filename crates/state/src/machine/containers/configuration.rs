//! Bucket configurations, such as policies, CORS rules and lifecycle rules.

use super::{container, job};
use crate::{
    CommandResponse, PutDocument,
    error::ApplyError,
    kv::{
        self,
        containers::configuration::{self, ConfigurationRecord},
    },
    machine::ApplyContext,
    reason::Reason,
};
use model::{DocumentKind as Kind, MAX_DOCUMENT_BYTES};

pub(crate) fn put(
    cx: &mut ApplyContext,
    command: &PutDocument,
) -> Result<CommandResponse, ApplyError> {
    let (id, kind) = (&command.container, command.kind);
    let mut container = container::configurable(cx, id)?;
    container.check_incarnation(command.incarnation)?;
    if let Some(bytes) = &command.bytes {
        if bytes.len() > MAX_DOCUMENT_BYTES {
            return Err(Reason::ConfigurationTooLarge.into());
        }
        kv::put(&mut cx.txn, configuration::key(id, kind), &ConfigurationRecord(bytes.clone()))?;
        container.configurations.insert(kind, cx.index);
        if let Some(kind) = kind.job() {
            job::start(cx, id, &container, kind)?;
        }
    } else if job::remove_configurations(cx, id, &[kind])? {
        container.configurations.remove(&kind);
    } else {
        return Ok(CommandResponse::DocumentPut { complete: false });
    }
    kv::put(&mut cx.txn, kv::containers::container::key(id), &container)?;
    let can_restrict = matches!(
        kind,
        Kind::Policy | Kind::PublicAccess | Kind::Ownership | Kind::Encryption | Kind::Acl
    );
    super::job::settings_changed(cx, id, can_restrict)?;
    Ok(CommandResponse::DocumentPut { complete: true })
}
