//! The footer at the end of a chunk, which describes the chunk.

use crate::{StripeGeometry, frame::FrameIndex};
use model::{AccountName, BlobId, ChunkName, ContainerName, Hash, Method, ObjectName, PolicyName};

/// The highest version of the footer's body, which adds the index of a compressed metachunk. Other metachunks keep
/// version 1.
pub const FORMAT_VERSION: u16 = 2;

/// The last bytes of every chunk.
pub const MAGIC: [u8; 8] = *b"CAIRNCK1";

/// The bytes after the footer's body: its length, its checksum and the magic number.
pub const FOOTER_TAIL_BYTES: usize = 16;

/// Maximum length of a footer, body and tail. Its names take at most 1568 bytes, and its index 2021.
pub const MAX_FOOTER_BYTES: usize = 4096;

/// Why a footer is invalid, or not the expected one.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum FooterError {
    /// The magic number is missing: the data is truncated or not a chunk.
    #[error("the chunk does not end in a footer; it is truncated or not a chunk")]
    Missing,
    /// The length of the footer's body is impossible.
    #[error("the footer has the invalid length {bytes}")]
    Length {
        /// The stored length.
        bytes: u32,
    },
    /// The checksum does not match the footer's bytes.
    #[error("the footer has the checksum {stored:08x}, but its bytes have {computed:08x}")]
    Checksum {
        /// The checksum in the footer.
        stored: u32,
        /// The checksum of the footer's bytes.
        computed: u32,
    },
    /// A later release wrote the footer.
    #[error(
        "the footer has format version {version}, but this server supports only up to \
     {FORMAT_VERSION}"
    )]
    Version {
        /// The stored version.
        version: u16,
    },
    /// A field cannot be parsed.
    #[error("the footer's {field} is not valid")]
    Field {
        /// The field's name.
        field: &'static str,
    },
    /// A field contradicts the chunk's name or its blocks.
    #[error("the footer's {field} is {stored}, expected {expected}")]
    Mismatch {
        /// The field's name.
        field: &'static str,
        /// The value in the footer.
        stored: String,
        /// The expected value.
        expected: String,
    },
}

/// The footer of a chunk. It records the blob that the data originated in, and not the chunk's own blob or write ID,
/// because copies of an object share one file under different names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredFooter {
    /// The blob under which the data was first written.
    pub origin: BlobId,
    /// The ID of the object data for which the chunk was first written: its blob, or its multipart upload and part
    /// number.
    pub content: BlobId,
    /// The metachunk's number.
    pub metachunk: u32,
    /// Position in the metachunk.
    pub position: u8,
    /// The metachunk's stored length in bytes, at least 1.
    pub length: u64,
    /// The index of a compressed metachunk, with its plain length.
    pub frames: Option<FrameIndex>,
    /// BLAKE3 over the CRC-32s of the metachunk's stripes.
    pub stripes_hash: Hash,
    /// The storage policy that the chunk was written with.
    pub policy: PolicyName,
    /// How the stripes were encoded.
    pub method: Method,
    pub account: AccountName,
    pub container: ContainerName,
    pub object: ObjectName,
}

impl StoredFooter {
    /// The geometry of the chunk's metachunk.
    pub fn geometry(&self) -> StripeGeometry {
        StripeGeometry::new(self.method)
    }

    /// The bytes of object data in the metachunk.
    pub fn plain_length(&self) -> u64 {
        self.frames.as_ref().map_or(self.length, FrameIndex::length)
    }

    /// The length of the chunk without the footer.
    pub fn body_bytes(&self) -> u64 {
        self.geometry().body_bytes(self.length)
    }

    /// The footer's bytes, body and tail, as they follow the last block.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(256);
        let version = if self.frames.is_some() { FORMAT_VERSION } else { 1 };
        out.extend(version.to_le_bytes());
        out.extend(self.origin.as_bytes());
        out.extend(self.content.as_bytes());
        out.extend(self.metachunk.to_le_bytes());
        out.push(self.position);
        out.extend(self.length.to_le_bytes());
        out.extend(self.geometry().stripes(self.length).unwrap_or(u32::MAX).to_le_bytes());
        out.extend(self.body_bytes().to_le_bytes());
        out.extend(self.stripes_hash.as_bytes());
        let method = self.method.to_string();
        let (account, container) = (self.account.as_str(), self.container.as_str());
        for text in [self.policy.as_str(), &method, account, container, self.object.as_str()] {
            // Names are limited to far less than 64 KiB.
            out.extend((text.len() as u16).to_le_bytes());
            out.extend(text.as_bytes());
        }
        if let Some(frames) = &self.frames {
            out.extend(frames.length().to_le_bytes());
            out.extend(frames.encode());
        }
        out.extend((out.len() as u32).to_le_bytes());
        out.extend(crc32fast::hash(&out).to_le_bytes());
        out.extend(MAGIC);
        out
    }

    /// Parses the footer at the end of `bytes`, which need only be the last [`MAX_FOOTER_BYTES`] of a chunk. Also
    /// returns the footer's length, including its tail.
    pub fn parse(bytes: &[u8]) -> Result<(Self, usize), FooterError> {
        let (rest, magic) = bytes.split_last_chunk::<8>().ok_or(FooterError::Missing)?;
        if *magic != MAGIC {
            return Err(FooterError::Missing);
        }
        let (checksummed, stored) = rest.split_last_chunk::<4>().ok_or(FooterError::Missing)?;
        let (before, length) = checksummed.split_last_chunk::<4>().ok_or(FooterError::Missing)?;
        let (stored, length) = (u32::from_le_bytes(*stored), u32::from_le_bytes(*length));
        let total = (length as usize).saturating_add(FOOTER_TAIL_BYTES);
        let start = before.len().checked_sub(length as usize);
        let (Some(start), true) = (start, total <= MAX_FOOTER_BYTES) else {
            return Err(FooterError::Length { bytes: length });
        };
        let computed = crc32fast::hash(&checksummed[start..]);
        if computed != stored {
            return Err(FooterError::Checksum { stored, computed });
        }
        Ok((Self::parse_body(&before[start..])?, total))
    }

    fn parse_body(body: &[u8]) -> Result<Self, FooterError> {
        let mut fields = FieldReader(body);
        let version = u16::from_le_bytes(fields.take("version")?);
        if !(1..=FORMAT_VERSION).contains(&version) {
            return Err(FooterError::Version { version });
        }
        let origin = BlobId(fields.take("origin")?);
        let content = BlobId(fields.take("content")?);
        let metachunk = u32::from_le_bytes(fields.take("metachunk")?);
        let [position] = fields.take("position")?;
        let length = u64::from_le_bytes(fields.take("metachunk length")?);
        let blocks = u32::from_le_bytes(fields.take("block count")?);
        let body_bytes = u64::from_le_bytes(fields.take("body length")?);
        let stripes = Hash(fields.take("stripes hash")?);
        let policy = fields.text("policy")?;
        let method_text: String = fields.text("chunk method")?;
        let field = "chunk method";
        let method: Method = method_text.parse().map_err(|_| FooterError::Field { field })?;
        let account = fields.text("account")?;
        let container = fields.text("container")?;
        let object = fields.text("object")?;
        // Accept only the canonical encoding: no other form of the method, and nothing after the last field.
        if method.to_string() != method_text {
            return Err(FooterError::Field { field });
        }
        let mut frames = None;
        if version > 1 {
            let plain = u64::from_le_bytes(fields.take("plain length")?);
            let index =
                FrameIndex::parse(std::mem::take(&mut fields.0), origin, metachunk, plain, length);
            frames = Some(index.map_err(|_| FooterError::Field { field: "index" })?);
        }
        if !fields.0.is_empty() {
            return Err(FooterError::Field { field: "end" });
        }
        let footer = Self {
            origin,
            content,
            metachunk,
            position,
            length,
            frames,
            stripes_hash: stripes,
            policy,
            method,
            account,
            container,
            object,
        };
        footer.check_sizes(blocks, body_bytes)?;
        Ok(footer)
    }

    /// Checks that the sizes in the footer are consistent.
    fn check_sizes(&self, blocks: u32, body_bytes: u64) -> Result<(), FooterError> {
        if self.length == 0 {
            return Err(FooterError::Field { field: "metachunk length" });
        }
        let stripes = self.geometry().stripes(self.length);
        let stripes = stripes.ok_or(FooterError::Field { field: "metachunk length" })?;
        check_field("block count", &blocks, &stripes)?;
        check_field("body length", &body_bytes, &self.body_bytes())?;
        if usize::from(self.position) >= self.geometry().width() {
            return Err(FooterError::Field { field: "position" });
        }
        Ok(())
    }

    /// Checks that the footer matches a chunk's name and origin.
    pub fn check_name(&self, name: &ChunkName, origin: BlobId) -> Result<(), FooterError> {
        check_field("origin", &self.origin, &origin)?;
        check_field("metachunk", &self.metachunk, &name.metachunk)?;
        check_field("position", &self.position, &name.position)
    }

    /// Checks that the blocks before the footer have the expected total length.
    pub fn check_body_bytes(&self, bytes: u64) -> Result<(), FooterError> {
        check_field("body length", &self.body_bytes(), &bytes)
    }

    /// Checks the footer's hash of the stripe checksums against the hash from the blocks.
    pub fn check_stripes(&self, stripes: Hash) -> Result<(), FooterError> {
        check_field("stripes hash", &self.stripes_hash, &stripes)
    }
}

fn check_field<T: PartialEq + std::fmt::Display>(
    field: &'static str,
    stored: &T,
    expected: &T,
) -> Result<(), FooterError> {
    if stored == expected {
        return Ok(());
    }
    let (stored, expected) = (stored.to_string(), expected.to_string());
    Err(FooterError::Mismatch { field, stored, expected })
}

/// The unread remainder of a footer's body.
struct FieldReader<'a>(&'a [u8]);

impl FieldReader<'_> {
    fn take<const N: usize>(&mut self, field: &'static str) -> Result<[u8; N], FooterError> {
        let (first, rest) = self.0.split_first_chunk::<N>().ok_or(FooterError::Field { field })?;
        self.0 = rest;
        Ok(*first)
    }

    fn text<T: std::str::FromStr>(&mut self, field: &'static str) -> Result<T, FooterError> {
        let invalid = || FooterError::Field { field };
        let length = u16::from_le_bytes(self.take(field)?);
        let (text, rest) = self.0.split_at_checked(length.into()).ok_or_else(invalid)?;
        self.0 = rest;
        std::str::from_utf8(text).ok().and_then(|t| t.parse().ok()).ok_or_else(invalid)
    }
}
