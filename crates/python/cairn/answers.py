"""The results of calls. Times are in UTC, sizes in bytes, and hashes and IDs in hexadecimal."""

from dataclasses import dataclass
from datetime import datetime
from typing import Generic, Literal, TypeVar

Entry = TypeVar("Entry")


@dataclass(frozen=True)
class Newest:
    """Versioning that keeps the newest `count` versions (1 to 100): each write removes older ones."""

    count: int


# A number (2 or more) keeps all versions until `purge` reduces them to that number.
# "suspended" is S3's word for "paused", and is never returned.
Versioning = Literal["off", "disabled", "unlimited", "paused", "suspended"] | int | Newest


@dataclass(frozen=True)
class AccountInfo:
    """An account. Its totals include every version, and are updated after a short delay."""

    name: str
    containers: int
    objects: int
    size: int
    created: datetime
    properties: dict[str, str]


@dataclass(frozen=True)
class ContainerEntry:
    """A container in a listing. Its totals include every version."""

    name: str
    objects: int
    size: int
    modified: datetime


@dataclass(frozen=True)
class ContainerInfo(ContainerEntry):
    """A container with its settings. Without a `policy` it uses the cluster's default."""

    account: str
    id: str
    created: datetime
    policy: str | None
    versioning: Versioning
    quota: int | None
    frozen: bool
    properties: dict[str, str]


@dataclass(frozen=True)
class ObjectEntry:
    """A version or a delete marker in a listing. `hash` is BLAKE3; an append or a truncation removes both hashes."""

    name: str
    version: int
    latest: bool
    marker: bool
    drained: bool
    content_id: str
    size: int
    hash: str | None
    md5: str | None
    media_type: str
    policy: str
    created: datetime
    modified: datetime
    expires: datetime | None
    properties: dict[str, str] | None


@dataclass(frozen=True)
class ObjectInfo(ObjectEntry):
    """A version with all its metadata. `method` is the erasure code or replication of its chunks.

    Each header also appears as the property `swift:NAME`, through which `update` can change it.
    """

    properties: dict[str, str]
    headers: dict[str, str]
    tags: dict[str, str]
    method: str | None
    encrypted: bool = False  # `hash` is then that of the ciphertext
    has_kms_key: bool = False


@dataclass(frozen=True)
class Page(Generic[Entry]):
    """A page of a listing. Pass `next` as `resume` for the following page; the last page has none."""

    entries: list[Entry]
    prefixes: list[str]
    next: tuple[str, int | None] | None


@dataclass(frozen=True)
class Stored:
    """The result of an upload. After an append, `size` and the hashes refer to the appended data.

    `tolerance` is the number of volumes that may be lost; `seconds` has the duration of each stage.
    """

    version: int
    content_id: str
    size: int
    hash: str
    md5: str | None
    policy: str
    tolerance: int
    seconds: dict[str, float]


@dataclass(frozen=True)
class PolicyChange:
    """The state of a version's change to `policy`. `queued` is false if it was already queued or done.

    `stuck` says why the change cannot proceed now; the servers keep trying.
    """

    version: int
    policy: str
    queued: bool
    done: bool
    stuck: str | None


@dataclass(frozen=True)
class Removed:
    """The numbers of versions and delete markers that a purge or a flush removed."""

    versions: int
    markers: int


@dataclass(frozen=True)
class Chunk:
    """A position of a metachunk. `address` is its chunk server; `state` is set only with `ask_servers`."""

    name: str
    metachunk_size: int
    address: str | None
    state: Literal["present", "missing", "damaged", "unknown"] | None


@dataclass(frozen=True)
class Place:
    """The chunks of a version, grouped by metachunk. A small object has no chunks of its own."""

    object: ObjectInfo
    metachunks: list[list[Chunk]]
