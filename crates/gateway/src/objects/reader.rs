//! Reading by name: an object, the target of a link, or the data that a manifest describes.

use crate::{
    env::GatewayEnv,
    objects::{
        address::{FullObjectName, VersionAddress},
        attributes::{entry, media_params::VersionPointer},
        error::Error,
        gateway::Gateway,
        kms::KeyUse,
        large::{
            dlo::{self, DloManifest},
            slo::{self, SloSummary},
            symlink::{self, SwiftSymlink},
        },
        readable_data::{DataSource, ReadableData, WithoutKey, decrypted},
        rights::CallerRights,
        shared::reservation::{LISTING_BYTES, PARSE_FACTOR},
    },
};
use boxed::boxed;
use client::{
    AccountName, Client, ContainerName, Object, ObjectEntry, OpenObject, Which,
    types::{Rules, VersionId},
};
use std::sync::Arc;

/// Reads objects for a caller, with that caller's rights.
#[derive(Clone)]
pub struct ResolvingReader {
    /// The client for the cluster.
    pub(super) client: Client,
    /// The caller's rights, which are checked here because the gateway itself may read everything. `None` for a
    /// user's own client, whose rights the metadata nodes enforce.
    pub(super) rights: Option<Arc<dyn CallerRights>>,
    env: GatewayEnv,
    /// The gateway that opens data keys. Without one, the client library asks the metadata nodes for them.
    pub(super) gateway: Option<Gateway>,
}

/// Read options.
#[derive(Debug, Clone, Copy)]
pub struct ResolveOptions {
    /// Whether to read the data as well as the metadata.
    pub read_data: bool,
    /// Whether the data is the response to a GET. Data that is copied is always verified against its hash, because the
    /// copy gets a new one.
    pub is_download: bool,
    /// Whether to follow manifests.
    pub follow_manifests: bool,
    /// Whether to follow symlinks.
    pub follow_links: bool,
    /// Whether to follow dynamic symlinks too, and not only static ones.
    pub follow_dynamic_links: bool,
    /// The number of manifests followed so far.
    pub depth: u8,
}

impl Default for ResolveOptions {
    fn default() -> Self {
        Self {
            read_data: true,
            is_download: false,
            follow_manifests: true,
            follow_links: true,
            follow_dynamic_links: true,
            depth: 0,
        }
    }
}

/// Where an object's data comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DataKind {
    /// The object's own data.
    Plain,
    /// The segments listed in its manifest.
    StaticLarge,
    /// The objects with its manifest's prefix.
    DynamicLarge,
}

/// An object's own record, with its opened data if that was requested.
pub type ObjectLookup = (Object, Option<Arc<OpenObject>>);

/// The result of resolving an object.
pub struct ResolvedObject {
    /// The object's full name, after following symlinks.
    pub full_name: FullObjectName,
    /// Whether a symlink was followed.
    pub via_symlink: bool,
    /// The metadata of the object with that name.
    pub object: Object,
    /// The data to read.
    pub data: ReadableData,
    /// Where the data comes from.
    pub kind: DataKind,
    /// The opened object, if the data is its own and was requested.
    pub opened: Option<Arc<OpenObject>>,
}

impl ResolvedObject {
    /// Whether the data is the object's own.
    pub fn is_plain(&self) -> bool {
        self.kind == DataKind::Plain
    }
}

impl ResolvingReader {
    /// A reader that uses the gateway's client and enforces the caller's `rights`.
    pub(super) fn of_gateway(
        gateway: &Gateway,
        rules: Rules,
        rights: Arc<dyn CallerRights>,
    ) -> Self {
        let (client, env) = (gateway.client.with_rules(rules), gateway.env.clone());
        Self { client, rights: Some(rights), env, gateway: Some(gateway.clone()) }
    }

    /// A reader with the rights of a client's user.
    pub(super) fn of_client(client: &Client) -> Self {
        let env = GatewayEnv::with_cluster_time(client);
        Self { client: client.clone(), rights: None, env, gateway: None }
    }

    /// The plaintext of an object. The key is opened now, so that a rejection precedes any response or hard link.
    pub(super) async fn plaintext(
        &self,
        full_name: &FullObjectName,
        opened: Arc<OpenObject>,
    ) -> Result<Box<dyn DataSource>, Error> {
        let (Some(gateway), Some(sealed)) = (&self.gateway, &opened.object().encryption) else {
            return Ok(Box::new(opened));
        };
        match Box::pin(gateway.open_data_key(sealed, KeyUse::decrypt(full_name))).await {
            Err(Error::NeedsKey) => Ok(Box::new(WithoutKey)),
            key => Ok(decrypted(&opened, key?.data)),
        }
    }

    /// Authorizes listing the names with a prefix.
    ///
    /// # Errors
    /// The caller lacks the right.
    pub async fn authorize_list(
        &self,
        account: &AccountName,
        container: &ContainerName,
        prefix: &str,
    ) -> Result<(), Error> {
        let Some(rights) = &self.rights else { return Ok(()) };
        rights.permit_prefix(account, container, prefix).await
    }

    /// Resolves an object. The caller must have the right to read it, and each symlink target and segment.
    ///
    /// # Errors
    /// The object does not exist, a referenced object has changed, or the caller may not read a symlink's target.
    #[boxed]
    pub async fn resolve(
        &self,
        address: VersionAddress<'_>,
        options: ResolveOptions,
    ) -> Result<ResolvedObject, Error> {
        let lookup = self.look_up_authorized(address, options.read_data).await?;
        self.follow(address, lookup, options).await
    }

    /// Like `resolve`, for an object that was already looked up.
    pub async fn follow(
        &self,
        address: VersionAddress<'_>,
        mut lookup: ObjectLookup,
        options: ResolveOptions,
    ) -> Result<ResolvedObject, Error> {
        let mut full_name = address.full_name();
        // The ETags that static links expect of their target.
        let (mut expected, mut links_followed) = (Vec::new(), 0);
        let (object, mut opened) = loop {
            let in_context = |error| match links_followed {
                0 => error,
                _ => Error::Target(full_name.clone(), Box::new(error)),
            };
            let (object, opened) = lookup;
            let link = SwiftSymlink::of(&object.properties).filter(|link| {
                options.follow_links && (options.follow_dynamic_links || link.etag.is_some())
            });
            let Some(link) = link else {
                symlink::check_target_md5(&expected, object.entry.md5).map_err(in_context)?;
                break (object, opened);
            };
            match link.etag {
                Some(etag) => expected.push(etag.to_owned()),
                None => {
                    symlink::check_target_md5(&expected, object.entry.md5).map_err(in_context)?;
                    expected.clear();
                }
            }
            if links_followed == symlink::MAX_DEPTH {
                return Err(in_context(Error::TooManyLinks(symlink::MAX_DEPTH)));
            }
            links_followed += 1;
            full_name = link.target_path(&full_name.account)?;
            let target_error = |error| Error::Target(full_name.clone(), Box::new(error));
            lookup = Box::pin(self.look_up_authorized(full_name.address(), options.read_data))
                .await
                .map_err(target_error)?;
        };
        let slo_summary = SloSummary::of(&object).filter(|_| options.follow_manifests);
        let dlo_manifest = DloManifest::of(&object).filter(|_| options.follow_manifests);
        // A segment's memory was reserved together with its manifest.
        let reserving = self.gateway.as_ref().filter(|_| options.read_data && options.depth == 0);
        if let Some(gateway) = &self.gateway
            && (reserving.is_some() || (options.read_data && options.follow_manifests))
            && let Some(bytes) = manifest_bytes(&object)
        {
            let policy = &object.entry.policy;
            gateway.reserve_manifest(&full_name.account, policy, options.depth, bytes).await?;
        }
        let (kind, data) = match (slo_summary, dlo_manifest) {
            (Some(slo_summary), _) => {
                let data = Box::pin(slo::resolve_data(
                    self,
                    &full_name,
                    &object,
                    opened.take(),
                    slo_summary,
                    options,
                ))
                .await?;
                (DataKind::StaticLarge, data)
            }
            (None, Some(manifest)) => {
                let data = Box::pin(dlo::resolve_data(
                    self,
                    &full_name.account,
                    &object,
                    manifest,
                    options,
                ))
                .await?;
                (DataKind::DynamicLarge, data)
            }
            (None, None) => {
                if options.is_download
                    && self.gateway.as_ref().is_some_and(|gateway| !gateway.config.hash_downloads)
                {
                    opened = opened
                        .map(|opened| Arc::new(Arc::unwrap_or_clone(opened).without_hash_check()));
                }
                let source = match opened.clone() {
                    Some(opened) => Some(self.plaintext(&full_name, opened).await?),
                    None => None,
                };
                let source = source.map(|source| match reserving {
                    Some(gateway) => {
                        gateway.with_reservation(&full_name.account, &object.entry, source)
                    }
                    None => source,
                });
                (DataKind::Plain, own_data(&object, source))
            }
        };
        let opened = opened.filter(|_| kind == DataKind::Plain);
        Ok(ResolvedObject {
            full_name,
            via_symlink: links_followed > 0,
            object,
            data,
            kind,
            opened,
        })
    }

    async fn look_up_authorized(
        &self,
        address: VersionAddress<'_>,
        read_data: bool,
    ) -> Result<ObjectLookup, Error> {
        let lookup = self.look_up(address, read_data).await;
        let is_unavailable =
            lookup.as_ref().is_err_and(|error| error.kind() == client::ErrorKind::Unavailable);
        if let Some(rights) = self.rights.as_ref().filter(|_| !is_unavailable) {
            let object_if_found = lookup.as_ref().ok().map(|(object, _)| object);
            rights.permit_object(address, object_if_found).await?;
        }
        lookup
    }

    pub(super) async fn look_up(
        &self,
        address: VersionAddress<'_>,
        read_data: bool,
    ) -> Result<ObjectLookup, Error> {
        Ok(match read_data {
            true => {
                let (object, opened) = Box::pin(self.open(address)).await?;
                (object, Some(Arc::new(opened)))
            }
            false => (self.head(address).await?, None),
        })
    }

    /// An object's metadata, or `None` if the object is missing or expired.
    pub async fn head_if_exists(
        &self,
        address: VersionAddress<'_>,
    ) -> Result<Option<Object>, Error> {
        match self.head(address).await {
            Ok(object) => Ok(Some(object)),
            Err(error) if error.is_not_found() => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// An object's metadata.
    ///
    /// # Errors
    /// The object does not exist, or has expired.
    pub async fn head(&self, address: VersionAddress<'_>) -> Result<Object, Error> {
        let show = || self.client.show_object(address.account, address.container, address.object);
        let object = self.check_readable(show().which(address.which).await?, address.which)?;
        match self.pointer_target(&object.entry) {
            Some(current) => Ok(show().which(current).await?),
            None => Ok(object),
        }
    }

    /// Opens an object for reading.
    ///
    /// # Errors
    /// The object does not exist, or has expired.
    pub(super) async fn open(
        &self,
        address: VersionAddress<'_>,
    ) -> Result<(Object, OpenObject), Error> {
        let get = || self.client.get_object(address.account, address.container, address.object);
        let opened = match get().which(address.which).open().await {
            // A delete marker cannot be opened. `head` reports it with an error of its own.
            Err(error @ client::Error::NoSuchObject(_)) if address.which != Which::Current => {
                self.head(address).await?;
                return Err(error.into());
            }
            opened => opened?,
        };
        let object = self.check_readable(opened.object().clone(), address.which)?;
        let Some(current) = self.pointer_target(&object.entry) else { return Ok((object, opened)) };
        let opened = get().which(current).open().await?;
        Ok((opened.object().clone(), opened))
    }

    /// The target of a release 0.1 version pointer. Always `None` in a gateway, because the metadata nodes resolve
    /// pointers for gateways.
    pub(super) fn pointer_target(&self, entry: &ObjectEntry) -> Option<Which> {
        match self.rights {
            Some(_) => None,
            None => VersionPointer::of(entry).map(|pointer| Which::Number(pointer.version)),
        }
    }

    /// Rejects delete markers and expired versions.
    fn check_readable(&self, mut object: Object, which: Which) -> Result<Object, Error> {
        let entry = &mut object.entry;
        if which != Which::Current {
            if entry.marker {
                return Err(Error::DeleteMarker(entry.id.unwrap_or(VersionId::Null)));
            }
            if self.pointer_target(entry).is_some() {
                return Err(Error::NotFound);
            }
            // A version that is addressed by its ID is readable whether or not it is current.
            entry.current_until = None;
        }
        match entry::is_expired(entry, self.env.now_seconds()) {
            true => Err(Error::NotFound),
            false => Ok(object),
        }
    }
}

/// The memory needed for a large object's segment list; `None` for other objects.
fn manifest_bytes(object: &Object) -> Option<u64> {
    match SloSummary::of(object) {
        Some(_) => Some(object.entry.size.min(slo::MAX_STORED_BYTES) * PARSE_FACTOR),
        None => DloManifest::of(object).map(|_| LISTING_BYTES),
    }
}

/// An object's own data, without following manifests or symlinks.
pub fn own_data(object: &Object, source: Option<Box<dyn DataSource>>) -> ReadableData {
    ReadableData {
        size: object.entry.size,
        is_open_ended: false,
        etag: entry::md5(&object.entry),
        modified: object.entry.modified,
        supports_multi_range: true,
        part_ends: Vec::new(),
        source,
    }
}
