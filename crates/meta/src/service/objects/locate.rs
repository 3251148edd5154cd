//! Finding a version and its content.
//!
//! A capability opens every byte of a blob, and a pack holds contents of many accounts. So none is
//! ever given for a pack: daemons read packs with the cluster's secret, and users get the bytes.

use super::{Services, container_of, prepare::references, read_failed};
use crate::partition::{Partition, Refusal};
use model::{ContainerId, Error, Notes, Object, ObjectName};
use proto::{convert::lookup_from, v1};
use state::{
    Failure,
    read::{self, SmallSource},
};

/// How often one call unpacks or reads a small content that is moved or replaced meanwhile. A look
/// at the version follows each try.
const TRIES: usize = 4;

impl Services {
    /// A version without its chunk table, also where its content was drained.
    pub(crate) async fn show_object(
        &self,
        message: v1::LocateRequest,
    ) -> Result<v1::Object, Refusal> {
        let (_, _, container) = container_of(&message.account, &message.container)?;
        let name: ObjectName = message.object.parse()?;
        let view = self.0.of_container(&container)?.read().await?;
        let lookup = lookup_from(&message)?;
        let is_gateway = lookup.rules.is_some();
        let object = read::show_object(&*view, &container, &name, lookup).map_err(read_failed)?;
        Ok(if is_gateway { object.into() } else { self.object_to(object)? })
    }

    pub(crate) async fn locate(
        &self,
        message: v1::LocateRequest,
        is_daemon: bool,
    ) -> Result<v1::LocateResponse, Refusal> {
        let (account, container, id) = container_of(&message.account, &message.container)?;
        let name: ObjectName = message.object.parse()?;
        let partition = self.0.of_container(&id)?;
        if (message.verify && !message.place_only) || (message.place_only && !message.small) {
            return Err(
                Error::invalid("`verify` needs `place_only`, and that needs `small`").into()
            );
        }
        let mut failed = None;
        for tried in 0..=TRIES {
            let found = find(&*partition.read().await?, &id, &name, &message);
            let (object, source) = found.map_err(read_failed)?;
            let Some(source) = source else { return Ok(self.with_chunks(object)?) };
            let place = source.place();
            // A failure counts only if the content is still at the place that failed.
            if let Some((_, error)) = failed.take().filter(|(at, _)| *at == place) {
                return Err(Refusal::Failed(error));
            }
            if tried == TRIES {
                break;
            }
            if !message.small {
                let unpacked = Box::pin(self.0.unpack(id, &name, object.entry.version)).await;
                failed = unpacked.err().map(|error| (place, error));
                continue;
            }
            let waits = matches!(source, SmallSource::Waiting { .. });
            let answer = self.with_source(partition, object, source, &message).await?;
            if waits || is_daemon || message.place_only {
                return Ok(answer);
            }
            let reading = self.0.read_packed(account.clone(), container.clone(), answer.clone());
            match Box::pin(reading).await {
                Ok(bytes) => return Ok(with_bytes(answer, bytes.into())),
                Err(error) => failed = Some((place, error)),
            }
        }
        Err(restless(&name))
    }

    /// A method of its own, so that older servers refuse the lookups that they would misread.
    pub(super) async fn show_revision(
        &self,
        message: v1::LocateRequest,
    ) -> Result<v1::Object, Refusal> {
        self.show_object(message).await
    }

    /// As [`Self::show_revision`].
    pub(super) async fn locate_revision(
        &self,
        message: v1::LocateRequest,
        is_daemon: bool,
    ) -> Result<v1::LocateResponse, Refusal> {
        self.locate(message, is_daemon).await
    }

    /// Gives the current version chunks of its own, if its content is small. A failure is
    /// *unavailable*: it is no verdict on an earlier try of the append.
    pub(crate) async fn unpack_for_append(
        &self,
        partition: &Partition,
        id: ContainerId,
        name: &ObjectName,
    ) -> Result<(), Refusal> {
        for tried in 0..=TRIES {
            let found = read::small_content(&*partition.read().await?, &id, name, None);
            let version = match found {
                Ok(Some(_)) if tried == TRIES => break,
                Ok(Some(content)) => content.at.version,
                Ok(None) | Err(Failure::Refused(_)) => return Ok(()),
                Err(fatal) => return Err(read_failed(fatal)),
            };
            self.0.unpack(id, name, version).await.map_err(|error| {
                Error::unavailable(format!("object {name} needs chunks for the append: {error}"))
            })?;
        }
        Err(restless(name))
    }

    /// A content that waits has the method of its policy.
    fn object_to(&self, mut object: Object) -> Result<v1::Object, Error> {
        let entry = &object.entry;
        if object.method.is_none() && entry.size > 0 && !entry.drained {
            let map = self.0.0.registry.logged()?;
            object.method = map.policy(&entry.policy).ok().map(|policy| policy.method);
        }
        Ok(object.into())
    }

    fn with_chunks(&self, object: Object) -> Result<v1::LocateResponse, Error> {
        let (volumes, capabilities) = self.access_to(object.extents().iter())?;
        Ok(v1::LocateResponse {
            object: Some(object.into()),
            volumes,
            small: None,
            capabilities,
            capability_seconds: self.leave_seconds(),
        })
    }

    async fn with_source(
        &self,
        partition: &Partition,
        object: Object,
        source: SmallSource,
        message: &v1::LocateRequest,
    ) -> Result<v1::LocateResponse, Error> {
        let mut small =
            v1::SmallContent { place: Some(source.place().into()), ..Default::default() };
        let mut volumes = Vec::new();
        match source {
            SmallSource::Waiting { since, bytes, .. } => {
                small.waited_micros = partition.time(self.0.now()).saturating_sub(since);
                small.content = (!message.place_only).then(|| bytes.0.into());
            }
            SmallSource::Packed { extent, offset } => {
                if message.verify {
                    small.verified =
                        Box::pin(self.verify_packed(&extent, offset, object.entry.size)).await?;
                }
                let map = self.0.0.registry.map()?;
                volumes = references(&map, extent.chunks().map(|(volume, _)| volume))?;
                small.pack = Some(extent.into());
            }
        }
        Ok(v1::LocateResponse {
            object: Some(self.object_to(object)?),
            volumes,
            small: Some(small),
            capabilities: Vec::new(),
            capability_seconds: self.leave_seconds(),
        })
    }
}

/// The version that a request names, in a form that its caller understands.
fn find(
    view: &dyn store::Read,
    container: &ContainerId,
    name: &ObjectName,
    message: &v1::LocateRequest,
) -> Result<(Object, Option<SmallSource>), Failure> {
    let lookup = lookup_from(message)?;
    let (mut object, source) = read::locate_any(view, container, name, lookup)?;
    if object.encryption.is_some() && !message.cipher_text {
        let why =
            format!("{name} is encrypted: read it through a gateway of the cluster's release");
        return Err(Error::invalid(why).into());
    }
    if object.entry.parts.is_some() && !message.pages {
        object = read::locate(view, container, name, lookup)?;
        // This caller's link is made of extents, and would keep the tag through an append.
        object.entry.mime_type = object.entry.media_type().to_owned();
        object.entry.notes = Notes::default();
    }
    Ok((object, source))
}

/// The answer with the bytes of a packed content in place of the pack's chunks.
fn with_bytes(answer: v1::LocateResponse, bytes: v1::SmallBytes) -> v1::LocateResponse {
    let small = answer.small.map(|it| v1::SmallContent { content: Some(bytes), pack: None, ..it });
    v1::LocateResponse { small, volumes: Vec::new(), ..answer }
}

fn restless(name: &ObjectName) -> Refusal {
    Error::unavailable(format!("object {name} is replaced or moved all the time: try again")).into()
}
