//! Bucket configurations, such as policies, CORS rules and lifecycle rules.

use super::{
    container,
    job::{self, SettingKind},
};
use crate::{
    CommandResponse, PutDocument,
    error::ApplyError,
    kv::{
        self,
        containers::{
            configuration::{self, ConfigurationRecord},
            container::ContainerRecord,
            irreversible::ChangeKind,
        },
    },
    machine::ApplyContext,
    reason::Reason,
};
use model::{ContainerId, DocumentKind, JobKind, MAX_DOCUMENT_BYTES};

/// Writes or removes a configuration. Below feature level 15 a removal discards the pending events, which may take several
/// commands.
pub(crate) fn put(
    cx: &mut ApplyContext,
    command: &PutDocument,
) -> Result<CommandResponse, ApplyError> {
    let id = &command.container;
    let kind = command.kind;
    let mut container = container::configurable(cx, id)?;
    container.check_incarnation(command.incarnation)?;
    let has_events =
        kind == DocumentKind::Notifications && job::keep_rules(cx, id, command.bytes.as_deref())?;
    if let Some(bytes) = &command.bytes {
        write(cx, id, &mut container, kind, bytes)?;
    } else if has_events {
        cx.txn.delete(configuration::key(id, kind).into_bytes());
        container.configurations.remove(&kind);
        job::start(cx, id, &container, JobKind::Notifications)?;
    } else {
        let is_removed = job::remove_configurations(cx, id, &[kind])?;
        if !is_removed {
            return Ok(CommandResponse::DocumentPut { complete: false });
        }
        container.configurations.remove(&kind);
    }
    kv::put(&mut cx.txn, kv::containers::container::key(id), &container)?;
    let acts_on_objects = matches!(kind, DocumentKind::Lifecycle | DocumentKind::Encryption);
    if acts_on_objects {
        cx.record_irreversible(id, ChangeKind::Settings, None)?;
    }
    job::settings_changed(cx, id, setting_of(kind))?;
    Ok(CommandResponse::DocumentPut { complete: true })
}

/// Writes a configuration, and starts its job if it has one. The caller writes the container.
fn write(
    cx: &mut ApplyContext,
    id: &ContainerId,
    container: &mut ContainerRecord,
    kind: DocumentKind,
    bytes: &[u8],
) -> Result<(), ApplyError> {
    if bytes.len() > MAX_DOCUMENT_BYTES {
        return Err(Reason::ConfigurationTooLarge.into());
    }
    kv::put(&mut cx.txn, configuration::key(id, kind), &ConfigurationRecord(bytes.to_vec()))?;
    container.configurations.insert(kind, cx.index);
    if let Some(job_kind) = kind.job() {
        job::start(cx, id, container, job_kind)?;
    }
    Ok(())
}

fn setting_of(kind: DocumentKind) -> SettingKind {
    match kind {
        DocumentKind::Policy
        | DocumentKind::PublicAccess
        | DocumentKind::Ownership
        | DocumentKind::Encryption
        | DocumentKind::Acl => SettingKind::Restricting,
        _ => SettingKind::Other,
    }
}
