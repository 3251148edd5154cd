//! Reading by name: an object, the target of a link, or the content that a manifest describes.

use crate::{
    objects::{
        content::{Content, Origin},
        encryption::{ClearText, Key},
        entry,
        error::Error,
        flat::Pointer,
        gateway::Gateway,
        large::{
            dlo::{self, Manifest},
            link::{self, Link},
            slo::{self, Large},
        },
        place::{Names, Place},
        rights::{Action, Rights},
    },
    seams::Seams,
};
use client::{
    AccountName, Client, ContainerName, Object, ObjectEntry, OpenObject, Rules, VersionId, Which,
};
use http::Method;
use std::sync::Arc;

/// Reads objects for a caller, with that caller's rights.
#[derive(Clone)]
pub struct Reader {
    /// The store.
    pub(super) client: Client,
    /// The rights of whom a gateway reads for, which itself may read everything. None for a client
    /// that has the rights of its user: the store sees to those.
    pub(super) rights: Option<Arc<dyn Rights>>,
    seams: Seams,
    /// The gateway that decrypts. Without one, the client library refuses encrypted contents.
    gateway: Option<Gateway>,
}

/// The way in which an object is read.
#[derive(Debug, Clone, Copy)]
pub struct How {
    /// Whether the bytes are wanted, not only the head.
    pub body: bool,
    /// Whether what manifests name is wanted, not the manifests.
    pub manifests: bool,
    /// Whether what links lead to is wanted, not the links.
    pub links: bool,
    /// Whether also of links that are not static.
    pub dynamic_links: bool,
    /// Manifests that led here.
    pub depth: u8,
}

impl Default for How {
    fn default() -> Self {
        Self { body: true, manifests: true, links: true, dynamic_links: true, depth: 0 }
    }
}

/// The source of an object's content.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// Its own.
    Plain,
    /// That of the segments which its manifest names.
    Static,
    /// That of the objects whose names begin as its manifest says.
    Dynamic,
}

/// An object itself, opened if its bytes are wanted.
pub type Looked = (Object, Option<Arc<OpenObject>>);

/// An object that was found.
pub struct Found {
    /// Where, behind all links.
    pub names: Names,
    /// Whether a link led there.
    pub linked: bool,
    /// The object there.
    pub object: Object,
    /// The content that is read.
    pub content: Content,
    /// Whose content that is.
    pub kind: Kind,
    /// The object with its parts, if the content is its own and its bytes are wanted.
    pub opened: Option<Arc<OpenObject>>,
}

impl Found {
    /// Whether the content is the object's own.
    pub fn is_plain(&self) -> bool {
        self.kind == Kind::Plain
    }
}

impl Reader {
    /// A reader on behalf of somebody whose `rights` are not the gateway's.
    pub(super) fn of_gateway(gateway: &Gateway, rules: Rules, rights: Arc<dyn Rights>) -> Self {
        let (client, seams) = (gateway.client.with_rules(rules), gateway.seams.clone());
        Self { client, rights: Some(rights), seams, gateway: Some(gateway.clone()) }
    }

    /// A reader with the rights of a client's user.
    pub(super) fn of_client(client: &Client) -> Self {
        let seams = Seams::of_the_cluster(client);
        Self { client: client.clone(), rights: None, seams, gateway: None }
    }

    /// The clear text of an object. Reading it fails if that takes a key which the reader lacks.
    pub(super) fn origin(&self, opened: Arc<OpenObject>) -> Box<dyn Origin> {
        match (&self.gateway, opened.object().encryption.clone()) {
            (Some(gateway), Some(sealed)) => {
                Box::new(ClearText(opened, Key::Sealed(gateway.clone(), sealed)))
            }
            _ => Box::new(opened),
        }
    }

    /// Whether objects of a container may be read.
    ///
    /// # Errors
    /// They may not.
    pub async fn may_read(
        &self,
        account: &AccountName,
        container: &ContainerName,
    ) -> Result<(), Error> {
        self.may(account, container, true).await
    }

    /// Whether the names with a prefix may be listed.
    ///
    /// # Errors
    /// They may not.
    pub async fn may_list(
        &self,
        account: &AccountName,
        container: &ContainerName,
        prefix: &str,
    ) -> Result<(), Error> {
        self.may(account, container, false).await?;
        let Some(rights) = &self.rights else { return Ok(()) };
        rights.permit_prefix(account, container, prefix).await
    }

    async fn may(
        &self,
        account: &AccountName,
        container: &ContainerName,
        in_object: bool,
    ) -> Result<(), Error> {
        let Some(rights) = &self.rights else { return Ok(()) };
        let action =
            Action { method: &Method::GET, account, container: Some(container), in_object };
        rights.permit(action).await.map(drop)
    }

    /// The object at a place, which the caller may read. The objects that it names are only read if
    /// the caller may read them too.
    ///
    /// # Errors
    /// There is nothing, manifests and links have objects that are not what they were, or the caller
    /// may not read what a link leads to.
    pub async fn find(&self, place: Place<'_>, how: How) -> Result<Found, Error> {
        let looked = self.look_permitted(place, how.body).await?;
        self.follow(place, looked, how).await
    }

    /// The same, of an object that was looked up already.
    pub async fn follow(
        &self,
        place: Place<'_>,
        mut looked: Looked,
        how: How,
    ) -> Result<Found, Error> {
        let mut names = place.names();
        // The entity tags that static links expect of their target.
        let (mut expected, mut followed) = (Vec::new(), 0);
        let (object, mut opened) = loop {
            let told = |error| match followed {
                0 => error,
                _ => Error::Target(names.clone(), Box::new(error)),
            };
            let (object, opened) = looked;
            let link = Link::of(&object.properties)
                .filter(|link| how.links && (how.dynamic_links || link.etag.is_some()));
            let Some(link) = link else {
                link::check(&expected, object.entry.md5).map_err(told)?;
                break (object, opened);
            };
            match link.etag {
                Some(etag) => expected.push(etag.to_owned()),
                None => {
                    link::check(&expected, object.entry.md5).map_err(told)?;
                    expected.clear();
                }
            }
            if followed == link::MOST {
                return Err(told(Error::TooManyLinks(link::MOST)));
            }
            followed += 1;
            names = link.names(&names.account)?;
            let of_target = |error| Error::Target(names.clone(), Box::new(error));
            self.may_read(&names.account, &names.container).await.map_err(of_target)?;
            looked =
                Box::pin(self.look_permitted(names.place(), how.body)).await.map_err(of_target)?;
        };
        let large = Large::of(&object).filter(|_| how.manifests);
        let dynamic = Manifest::of(&object).filter(|_| how.manifests);
        let (kind, content) = match (large, dynamic) {
            (Some(large), _) => {
                let content =
                    Box::pin(slo::content(self, &names, &object, opened.take(), large, how))
                        .await?;
                (Kind::Static, content)
            }
            (None, Some(manifest)) => {
                let content =
                    Box::pin(dlo::content(self, &names.account, &object, manifest, how)).await?;
                (Kind::Dynamic, content)
            }
            (None, None) => {
                (Kind::Plain, itself(&object, opened.clone().map(|opened| self.origin(opened))))
            }
        };
        let opened = opened.filter(|_| kind == Kind::Plain);
        Ok(Found { names, linked: followed > 0, object, content, kind, opened })
    }

    async fn look_permitted(&self, place: Place<'_>, body: bool) -> Result<Looked, Error> {
        let looked = self.look(place, body).await;
        let is_down =
            looked.as_ref().is_err_and(|error| error.kind() == client::ErrorKind::Unavailable);
        if let Some(rights) = self.rights.as_ref().filter(|_| !is_down) {
            let found = looked.as_ref().ok().map(|(object, _)| object);
            rights.permit_object(place, found).await?;
        }
        looked
    }

    pub(super) async fn look(&self, place: Place<'_>, body: bool) -> Result<Looked, Error> {
        Ok(match body {
            true => {
                let (object, opened) = Box::pin(self.open(place)).await?;
                (object, Some(Arc::new(opened)))
            }
            false => (self.head(place).await?, None),
        })
    }

    /// The head of an object that readers see, if there is one.
    pub async fn there(&self, place: Place<'_>) -> Result<Option<Object>, Error> {
        match self.head(place).await {
            Ok(object) => Ok(Some(object)),
            Err(error) if error.is_absent() => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// The head of an object.
    ///
    /// # Errors
    /// There is none, or it has expired.
    pub async fn head(&self, place: Place<'_>) -> Result<Object, Error> {
        let show = || self.client.show_object(place.account, place.container, place.object);
        let object = self.readable(show().which(place.which).await?, place.which)?;
        match self.pointed(&object.entry) {
            Some(current) => Ok(show().which(current).await?),
            None => Ok(object),
        }
    }

    /// An object to be read.
    ///
    /// # Errors
    /// There is none, or it has expired.
    pub(super) async fn open(&self, place: Place<'_>) -> Result<(Object, OpenObject), Error> {
        let get = || {
            let get = self.client.get_object(place.account, place.container, place.object);
            if self.gateway.is_some() { get.cipher_text() } else { get }
        };
        let opened = match get().which(place.which).open().await {
            // A delete marker cannot be opened, and has an error of its own.
            Err(error @ client::Error::NoSuchObject(_)) if place.which != Which::Current => {
                self.head(place).await?;
                return Err(error.into());
            }
            opened => opened?,
        };
        let object = self.readable(opened.object().clone(), place.which)?;
        let Some(current) = self.pointed(&object.entry) else { return Ok((object, opened)) };
        let opened = get().which(current).open().await?;
        Ok((opened.object().clone(), opened))
    }

    /// The version that a pointer of the first release names. Gateways are shown no pointers.
    pub(super) fn pointed(&self, entry: &ObjectEntry) -> Option<Which> {
        match self.rights {
            Some(_) => None,
            None => Pointer::of(entry).map(|pointer| Which::Number(pointer.version)),
        }
    }

    /// Refuses revisions that readers do not get: delete markers, and versions that have expired.
    fn readable(&self, mut object: Object, which: Which) -> Result<Object, Error> {
        let entry = &mut object.entry;
        if which != Which::Current {
            if entry.marker {
                return Err(Error::Deleted(entry.id.unwrap_or(VersionId::Null)));
            }
            if self.pointed(entry).is_some() {
                return Err(Error::Absent);
            }
            // By its id a version is read whether it is current or not.
            entry.current_until = None;
        }
        match entry::is_over(entry, self.seams.now_seconds()) {
            true => Err(Error::Absent),
            false => Ok(object),
        }
    }
}

/// An object itself as something to be read.
pub fn itself(object: &Object, origin: Option<Box<dyn Origin>>) -> Content {
    Content {
        size: object.entry.size,
        open_ended: false,
        etag: entry::md5(&object.entry),
        modified: object.entry.modified,
        in_parts: true,
        parts: Vec::new(),
        origin,
    }
}
