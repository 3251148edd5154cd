"""The client for the Cairn object store. Start with `Client`."""

from ._native import container_id
from ._options import Bounds, PutOptions
from .account import Account
from .answers import (
    AccountInfo,
    Chunk,
    ContainerEntry,
    ContainerInfo,
    Newest,
    ObjectEntry,
    ObjectInfo,
    Page,
    Place,
    PolicyChange,
    Removed,
    Stored,
    Versioning,
)
from .client import Client
from .container import Container
from .errors import (
    AlreadyExists,
    BadCredentials,
    BelowQuorum,
    Conflict,
    Corrupt,
    DeadlineReached,
    Denied,
    Drained,
    Error,
    EtagMismatch,
    Exhausted,
    Frozen,
    Indeterminate,
    Invalid,
    LengthMismatch,
    Locked,
    NoSuchAccount,
    NoSuchContainer,
    NoSuchObject,
    NotFound,
    ObjectExists,
    PreconditionFailed,
    QuotaExceeded,
    RangeNotSatisfiable,
    TimedOut,
    Unavailable,
)
from .files import Reader, TextWriter, Writer
from .objects import Source

__all__ = [
    "Account", "AccountInfo", "AlreadyExists", "BadCredentials", "BelowQuorum", "Bounds", "Chunk", "Client", "Conflict",
    "Container", "ContainerEntry", "ContainerInfo", "Corrupt", "DeadlineReached", "Denied", "Drained", "Error",
    "EtagMismatch", "Exhausted", "Frozen", "Indeterminate", "Invalid", "LengthMismatch", "Locked", "Newest",
    "NoSuchAccount", "NoSuchContainer", "NoSuchObject", "NotFound", "ObjectEntry", "ObjectExists", "ObjectInfo", "Page",
    "Place", "PolicyChange", "PreconditionFailed", "PutOptions", "QuotaExceeded", "RangeNotSatisfiable", "Reader",
    "Removed", "Source", "Stored", "TextWriter", "TimedOut", "Unavailable", "Versioning", "Writer", "container_id",
]
