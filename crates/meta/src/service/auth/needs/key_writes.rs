//! What a write with an access key asks for beyond its actions. `authorize/key_writes.rs` decides it.

use super::{Needs, Scope};
use crate::service::auth::match_message;
use http::HeaderValue;
use model::{Action, Header, Notes, Properties, Version, Which, redirects_of};
use proto::{
    convert::{rules_from, which_from},
    v1,
};
use std::any::Any;

/// Empty unless the caller logged in with an access key.
#[derive(Default)]
pub(in crate::service::auth) struct KeyWrite<'a> {
    /// A feature of the request that S3 lacks.
    pub(in crate::service::auth) beyond_s3: Option<&'static str>,
    /// The version that the request changes in place.
    pub(in crate::service::auth) reuses: Option<(&'a str, Which)>,
    /// The website redirect that the request sets.
    pub(in crate::service::auth) redirect: Option<&'a str>,
}

impl<'a> KeyWrite<'a> {
    fn refuse_if(&mut self, applies: bool, feature: &'static str) {
        self.beyond_s3 = self.beyond_s3.or(applies.then_some(feature));
    }

    fn note_mode(&mut self, mode: v1::CommitMode) {
        self.refuse_if(mode == v1::CommitMode::Keep, "keeping the replaced version");
    }

    /// By Swift's rules, deleting one version can hide all others.
    fn note_removal(&mut self, rules: v1::Rules) {
        self.refuse_if(rules == v1::Rules::Swift, "a deletion by Swift's rules");
    }

    fn note_store(&mut self, m: &'a v1::StoreObjectRequest) {
        self.note_mode(m.mode());
        m.description.iter().for_each(|description| self.note_description(description));
    }

    fn note_description(&mut self, new: &'a v1::Description) {
        self.note_media_type(&new.media_type);
        self.note_notes(new.notes.as_ref());
        self.note_redirect(&new.headers, "");
        self.note_properties(&new.properties);
    }

    fn note_changes(&mut self, new: &'a v1::DescriptionChanges) {
        self.note_media_type(new.media_type());
        self.note_notes(new.notes.as_ref());
        new.headers.iter().for_each(|headers| self.note_redirect(&headers.list, ""));
        new.properties.iter().for_each(|properties| self.note_properties(&properties.list));
    }

    /// The flat form of a media type includes the listing attributes.
    fn note_media_type(&mut self, flat: &str) {
        self.note_notes(Some(&Notes::split(flat).1.into()));
    }

    /// Listings and lifecycle rules would take these attributes for the object's size and kind.
    fn note_notes(&mut self, notes: Option<&v1::Notes>) {
        self.refuse_if(notes.is_some_and(|notes| notes.bytes.is_some() || notes.link), INDIRECT);
    }

    /// The flat form of properties includes the headers.
    fn note_properties(&mut self, list: &'a [v1::Property]) {
        let keys = Properties::from_iter(list.iter().map(|new| (new.key.clone(), String::new())));
        self.refuse_if(!redirects_of(&keys).is_empty(), INDIRECT);
        self.note_redirect(list, "swift:");
    }

    fn note_redirect(&mut self, list: &'a [v1::Property], prefix: &str) {
        for v1::Property { key, value } in list {
            if key.strip_prefix(prefix) == Some(Header::Redirect.name()) {
                let is_second = self.redirect.replace(value).is_some_and(|first| first != value);
                self.refuse_if(
                    is_second || HeaderValue::from_str(value).is_err(),
                    "a website redirect that is not one HTTP header",
                );
            }
        }
    }
}

/// Gateways serve other objects in place of such an object, with the rights of its reader.
const INDIRECT: &str = "a manifest or symlink of Swift";

impl<'a> Needs<'a> {
    pub(super) fn note_key_write(&mut self, message: &'a dyn Any) {
        match_message!(message as m {
            // The response tells the storage policy of the object.
            PrepareRequest => m.append_to.iter().for_each(|name| self.add_for_read(name)),
            CommitRequest => {
                self.key.note_mode(m.mode());
                self.key.note_media_type(&m.mime_type);
                self.key.note_properties(&m.properties);
                if m.mode() == v1::CommitMode::Append {
                    self.add_for_read(&m.object);
                    self.key.reuses = Some((&m.object, Which::Current));
                }
            },
            StoreObjectRequest => self.key.note_store(m),
            StoreSmallRequest => m.object.iter().for_each(|object| self.key.note_store(object)),
            CreateUploadRequest => m.description.iter().for_each(|new| self.key.note_description(new)),
            CompleteUploadRequest => self.key.note_mode(m.mode()),
            UpdateObjectRequest => {
                self.key.note_media_type(m.mime_type());
                m.properties.iter().for_each(|changes| self.key.note_properties(&changes.set));
                self.key.reuses = Some((&m.object, m.version.map(Version).into()));
            },
            DescribeObjectRequest => {
                m.changes.iter().for_each(|changes| self.key.note_changes(changes));
                self.rules = rules_from(m.rules).unwrap_or_default();
                // S3 changes tags in place too.
                let which = which_from(m.which).unwrap_or_default();
                self.key.reuses = self.has(Action::PutObject).then_some((&m.object, which));
            },
            LockObjectRequest => {
                self.rules = rules_from(m.rules).unwrap_or_default();
            },
            TruncateObjectRequest => {
                self.add_for_read(&m.object);
                self.key.reuses = Some((&m.object, m.version.map(Version).into()));
            },
            RemoveObjectRequest => self.key.note_removal(m.rules()),
            RemoveObjectsRequest => self.key.note_removal(m.rules()),
            _ => (),
        });
    }

    /// S3 keeps data of an object only by a copy, which reads the object.
    fn add_for_read(&mut self, name: &'a str) {
        self.add(Action::GetObject, Scope::Object(name, Which::Current));
    }
}
