//! The further actions that a call needs because the S3 request with the same effect needs them: those of conditions, and
//! those of a call with an access key.

use super::{Need, Needs, Scope};
use model::Action;
use proto::v1::{self, condition::Kind, precondition::Condition};
use std::any::Any;

/// Whether a condition compares the object with a value, and so reveals that value.
pub(super) fn compares_object(condition: &v1::Condition) -> bool {
    match &condition.kind {
        Some(Kind::Etag(_) | Kind::NotEtag(_) | Kind::Modified(_) | Kind::Size(_)) => true,
        Some(Kind::EndsAt(_)) => true,
        Some(Kind::Latest(latest)) => matches!(latest.condition, Some(Condition::Etag(_))),
        _ => false,
    }
}

impl<'a> Needs<'a> {
    /// Whether a condition holds tells the caller about the object, so one that compares it needs the right to read.
    pub(super) fn add_for_conditions(&mut self, request: &'a dyn Any) {
        if let Some(batch) = request.downcast_ref::<v1::RemoveObjectsRequest>() {
            for need in std::mem::take(&mut self.actions) {
                self.actions.push(need);
                let item = need.item.and_then(|item| batch.items.get(item));
                if item.is_some_and(|item| item.conditions.iter().any(compares_object)) {
                    self.actions
                        .push(Need { item: need.item, ..Need::new(Action::GetObject, need.scope) });
                }
            }
        } else if let Some(scope @ Scope::Object(..)) = self.actions.first().map(|need| need.scope)
        {
            self.add_if(self.compares_object, &[Action::GetObject], scope);
        }
    }

    pub(in crate::service::auth) fn add_for_access_key(&mut self, request: &'a dyn Any) {
        self.note_key_write(request);
        let Some(scope @ Scope::Object(..)) = self.actions.first().map(|need| need.scope) else {
            return;
        };
        // S3 changes metadata only by a copy, which reads the object and keeps the earlier version.
        let is_update =
            request.is::<v1::UpdateObjectRequest>() || request.is::<v1::DescribeObjectRequest>();
        let changes_metadata = is_update && self.has(Action::PutObject);
        self.add_if(changes_metadata && !self.compares_object, &[Action::GetObject], scope);
        if changes_metadata {
            self.actions
                .push(Need { if_versioned: true, ..Need::new(Action::DeleteObjectVersion, scope) });
        }
    }
}
