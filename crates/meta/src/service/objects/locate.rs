//! Looks up a version and the location of its data.
//!
//! The data of a *small object* is either inline in the metadata, or in a *pack* with other small objects. Every other
//! version has chunks of its own.
//!
//! A capability grants access to every byte of a blob, and a pack holds objects of many accounts. So no capability is
//! ever issued for a pack: daemons read packs with the cluster secret, and users receive the bytes.

use crate::{
    consensus::partition::{Partition, RequestError},
    node::chunk_rpc::volume_refs,
    service::{Services, parse_container},
};
use model::{ContainerId, Error, Notes, Object, ObjectName};
use proto::{convert::lookup_from, v1};
use state::{
    Date, Failure,
    read::{self, SmallSource},
};

/// Maximum attempts to unpack or read a small object that keeps being moved or replaced. The version is read again
/// after each attempt.
const MAX_ATTEMPTS: usize = 4;

impl Services {
    /// Returns a version without its chunk map, even if its data was discarded.
    pub(crate) async fn show_object(
        &self,
        message: v1::LocateRequest,
    ) -> Result<v1::Object, RequestError> {
        let (_, _, container) = parse_container(&message.account, &message.container)?;
        let name: ObjectName = message.object.parse()?;
        let view = self.node.partition_for_container(&container)?.linearizable_view().await?;
        self.check_not_replaced(&*view, &container)?;
        let lookup = lookup_from(&message)?;
        // Gateways name the protocol whose rules they follow, S3 or Swift.
        let is_gateway = lookup.rules.is_some();
        let mut object = read::show_object(&*view, &container, &name, lookup)?;
        // Earlier attributes are history, which only a caller who may read versions gets.
        let is_as_of = match message.as_of.filter(|_| message.version.is_some()) {
            Some(date) => read::apply_earlier_attributes(
                &*view,
                &container,
                &mut object,
                Date::from_micros(date),
            )?,
            None => false,
        };
        self.hide_checksum(&mut object);
        let entry = &object.entry;
        let data_modified = if entry.modified == entry.created {
            None
        } else {
            read::data_modified(&*view, &container, &name, entry.version)?
        };
        // A version without a hash of its own may have one that replication has recorded, to check healed data.
        let has_mirror_hash = entry.hash.is_none()
            && entry.parts.is_none()
            && read::has_mirror_hash(&*view, &container, &name, entry.version)?;
        let object = if is_gateway { object.into() } else { self.object_to_proto(object)? };
        Ok(v1::Object { data_modified, has_mirror_hash, is_as_of, ..object })
    }

    /// Returns a version with the location of its data. What the caller gets for a small object depends on the request:
    ///
    /// - Without `small`, the caller does not support small objects. The object is first *unpacked*: moved to chunks of
    ///   its own.
    /// - With `place_only`, the caller gets only the location.
    /// - Otherwise inline data is in the response. For packed data, a daemon gets the pack's chunks. A user gets the
    ///   bytes, which this node reads, and so does a daemon that is too old for a compressed pack.
    ///
    /// The data may move meanwhile, so the lookup is repeated after an unpacking or a failed read.
    pub(crate) async fn locate(
        &self,
        message: v1::LocateRequest,
        is_daemon: bool,
    ) -> Result<v1::LocateResponse, RequestError> {
        let (account, container, id) = parse_container(&message.account, &message.container)?;
        let name: ObjectName = message.object.parse()?;
        let partition = self.node.partition_for_container(&id)?;
        let lacks_place_only = message.verify && !message.place_only;
        let lacks_small = message.place_only && !message.small;
        if lacks_place_only || lacks_small {
            return Err(
                Error::invalid("`verify` requires `place_only`, which requires `small`").into()
            );
        }
        let mut last_failure = None;
        for attempt in 0..=MAX_ATTEMPTS {
            let result = {
                let view = partition.linearizable_view().await?;
                self.check_not_replaced(&*view, &id)?;
                find_version(&*view, &id, &name, &message)
            };
            let FoundVersion { mut object, small_source, overhead } = result?;
            self.hide_checksum(&mut object);
            let Some(source) = small_source else {
                return Ok(self.response_with_chunks(object, overhead)?);
            };
            let place = source.place();
            // The last attempt's failure is final if the data has not moved since.
            if let Some((failed_place, error)) = last_failure.take()
                && failed_place == place
            {
                return Err(RequestError::Failed(error));
            }
            if attempt == MAX_ATTEMPTS {
                break;
            }
            if !message.small {
                let unpacked = Box::pin(self.node.unpack(id, &name, object.entry.version)).await;
                last_failure = unpacked.err().map(|error| (place, error));
                continue;
            }
            let is_inline = matches!(source, SmallSource::Waiting { .. });
            let is_compressed =
                matches!(&source, SmallSource::Packed { extent, .. } if extent.is_compressed());
            let gets_pack = is_daemon && (self.reads_compressed || !is_compressed);
            let response = self
                .response_with_small_object(
                    partition,
                    (object, overhead),
                    source,
                    &message,
                    gets_pack,
                )
                .await?;
            if is_inline || gets_pack || message.place_only {
                return Ok(response);
            }
            let reading =
                self.node.read_packed(account.clone(), container.clone(), response.clone());
            match Box::pin(reading).await {
                Ok(bytes) => return Ok(with_bytes(response, bytes.into())),
                Err(error) => last_failure = Some((place, error)),
            }
        }
        Err(keeps_changing_error(&name))
    }

    /// The same as [`Self::show_object`]. Clients of release 0.5 use both names.
    pub(crate) async fn show_revision(
        &self,
        message: v1::LocateRequest,
    ) -> Result<v1::Object, RequestError> {
        self.show_object(message).await
    }

    /// The same as [`Self::locate`]. Clients of release 0.5 use both names.
    pub(crate) async fn locate_revision(
        &self,
        message: v1::LocateRequest,
        is_daemon: bool,
    ) -> Result<v1::LocateResponse, RequestError> {
        self.locate(message, is_daemon).await
    }

    /// Moves the current version to its own chunks, if it is a small object. A failure is reported as *unavailable*,
    /// because it implies nothing about an earlier attempt of the append.
    pub(crate) async fn unpack_for_append(
        &self,
        partition: &Partition,
        id: ContainerId,
        name: &ObjectName,
    ) -> Result<(), RequestError> {
        for attempt in 0..=MAX_ATTEMPTS {
            let result =
                read::small_object(&*partition.linearizable_view().await?, &id, name, None);
            let version = match result {
                Ok(Some(_)) if attempt == MAX_ATTEMPTS => break,
                Ok(Some(small_object)) => small_object.at.version,
                Ok(None) | Err(Failure::Rejected(_)) => return Ok(()),
                Err(fatal) => return Err(fatal.into()),
            };
            self.node.unpack(id, name, version).await.map_err(|error| {
                let context = format!("cannot unpack object {name} for the append: ");
                error.restated(model::ErrorKind::Unavailable).prefixed(&context)
            })?;
        }
        Err(keeps_changing_error(name))
    }

    /// Converts an object to its message. An object that is not packed yet is reported with the method of its policy.
    fn object_to_proto(&self, mut object: Object) -> Result<v1::Object, Error> {
        let entry = &object.entry;
        if object.method.is_none() && entry.size > 0 && !entry.drained {
            let map = self.node.registry.logged_map()?;
            object.method = map.policy(&entry.policy).ok().map(|policy| policy.method);
        }
        Ok(object.into())
    }

    fn response_with_chunks(
        &self,
        object: Object,
        overhead: u64,
    ) -> Result<v1::LocateResponse, Error> {
        let (volumes, capabilities) = self.read_access_to(object.extents().iter())?;
        Ok(v1::LocateResponse {
            object: Some(object.into()),
            volumes,
            small: None,
            overhead,
            hides_tags: false,
            capabilities,
            capability_seconds: self.capability_seconds(),
        })
    }

    async fn response_with_small_object(
        &self,
        partition: &Partition,
        (object, overhead): (Object, u64),
        source: SmallSource,
        message: &v1::LocateRequest,
        gets_pack: bool,
    ) -> Result<v1::LocateResponse, Error> {
        let mut small =
            v1::SmallContent { place: Some(source.place().into()), ..Default::default() };
        let mut volumes = Vec::new();
        match source {
            SmallSource::Waiting { since, bytes, .. } => {
                small.waited_micros = state::micros(partition.time(self.node.now()).since(since));
                small.content = (!message.place_only).then(|| bytes.0.into());
            }
            SmallSource::Packed { mut extent, offset } => {
                if message.verify {
                    small.verified =
                        Box::pin(self.verify_packed(partition, &extent, offset, object.entry.size))
                            .await?;
                }
                let map = self.node.registry.map()?;
                volumes = volume_refs(
                    &map,
                    &self.node.registry.sleep,
                    extent.chunks().map(|(volume, _)| volume),
                )?;
                // The stored lengths of a pack would tell a user how well the objects of other accounts compress.
                if message.place_only && !gets_pack {
                    extent.metachunks.iter_mut().for_each(|row| row.compression = None);
                }
                small.pack = Some(extent.into());
            }
        }
        Ok(v1::LocateResponse {
            object: Some(self.object_to_proto(object)?),
            volumes,
            small: Some(small),
            overhead,
            hides_tags: false,
            capabilities: Vec::new(),
            capability_seconds: self.capability_seconds(),
        })
    }
}

struct FoundVersion {
    object: Object,
    /// Where the data of a small object is. `None` if the version has chunks of its own.
    small_source: Option<SmallSource>,
    /// The bytes that encryption adds to the data.
    overhead: u64,
}

/// Finds the requested version, in a form that the caller understands.
fn find_version(
    view: &dyn kvstore::Read,
    container: &ContainerId,
    name: &ObjectName,
    message: &v1::LocateRequest,
) -> Result<FoundVersion, Failure> {
    let lookup = lookup_from(message)?;
    let (mut object, small_source) = read::locate_any(view, container, name, lookup)?;
    if object.encryption.is_some() && !message.cipher_text {
        let why = format!(
            "{name} is encrypted: read it through a gateway of the release that the cluster \
             runs"
        );
        return Err(Error::invalid(why).into());
    }
    if object.entry.parts.is_some() && !message.pages {
        object = read::locate(view, container, name, lookup)?;
        // An older caller copies a multipart object as plain extents. Drop the multipart ETag, which the copy would
        // otherwise keep after an append.
        object.entry.mime_type = object.entry.media_type().to_owned();
        object.entry.notes = Notes::default();
    }
    let overhead = read::overhead(view, container, &object)?;
    Ok(FoundVersion { object, small_source, overhead })
}

/// Replaces the pack's chunks in a response with the object's bytes.
fn with_bytes(response: v1::LocateResponse, bytes: v1::SmallBytes) -> v1::LocateResponse {
    let small =
        response.small.map(|small| v1::SmallContent { content: Some(bytes), pack: None, ..small });
    v1::LocateResponse { small, volumes: Vec::new(), ..response }
}

fn keeps_changing_error(name: &ObjectName) -> RequestError {
    Error::unavailable(format!("object {name} keeps being replaced or moved: try again")).into()
}
