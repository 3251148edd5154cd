"""Exceptions, grouped by what the caller can do about them. All can be pickled.

Some are also the built-in exception of the same meaning. They have only a message and no `errno`, which would change
their `str` and `args`. `Unavailable` and `Corrupt` are no `OSError`, because `zipfile` and others take that for a
malformed file. `Indeterminate` is no `TimeoutError`, because callers retry after that.
"""


class Error(Exception):
    """A call failed. `kind` is the word that the command line prints for the failure."""

    kind: str = "internal"
    # Whether the message already says to check the credentials, or the network.
    _has_advice: bool = False
    # Whether the file system has added the path and its own advice to the message.
    _has_path: bool = False


class Invalid(Error, ValueError):
    """The request is invalid; do not retry it."""

    kind = "invalid"


class BadCredentials(Invalid):
    """The credentials file cannot be read, or is readable by anyone but its owner."""


class RangeNotSatisfiable(Invalid):
    """A range starts beyond the end of the object."""


class EtagMismatch(Invalid):
    """The data does not match the expected hash. Nothing was stored."""


class LengthMismatch(Invalid):
    """The source's length differs from the expected size. Nothing was stored."""


class Denied(Error, PermissionError):
    """The access key, the user or the password is wrong, or a role or a policy does not allow the call."""

    kind = "denied"


class Locked(Denied):
    """The version's retention or legal hold forbids the change."""


class NotFound(Error):
    """A resource, such as a policy, does not exist."""

    kind = "not_found"


class NoSuchAccount(NotFound, FileNotFoundError):
    """The account does not exist."""


class NoSuchContainer(NotFound, FileNotFoundError):
    """The container does not exist."""


class NoSuchObject(NotFound, FileNotFoundError):
    """The object, or the requested version, does not exist."""


class AlreadyExists(Error, FileExistsError):
    """The resource to be created already exists."""

    kind = "already_exists"


class PreconditionFailed(Error):
    """The condition `if_absent`, `if_version` or `if_size` does not hold. Nothing was stored."""

    kind = "precondition"


class ObjectExists(PreconditionFailed, FileExistsError):
    """The object exists, and `if_absent` or the mode `x` forbids replacing it. Nothing was stored."""


class Conflict(Error):
    """The resource's state forbids the call: a container is not empty, for example."""

    kind = "conflict"


class Frozen(Conflict):
    """The container is read-only until it is thawed."""


class Exhausted(Error):
    """Free space, a quota or another limit is exhausted."""

    kind = "exhausted"


class QuotaExceeded(Exhausted):
    """The write exceeds the quota of a `container` or an `account`: `limit` "bytes" or "objects", as `unit` says."""

    container: str | None = None
    account: str | None = None
    unit: str | None = None
    limit: int | None = None


class Unavailable(Error):
    """The call certainly had no effect; a later retry may succeed."""

    kind = "unavailable"


class BelowQuorum(Unavailable):
    """Too few chunks were written for the write quorum. Nothing was stored."""


class DeadlineReached(Unavailable, TimeoutError):
    """The deadline passed before the upload was committed. Nothing was stored."""


class TimedOut(Unavailable, TimeoutError):
    """A timeout for connecting, reading or writing expired. Nothing was changed."""


class Indeterminate(Error):
    """The change may or may not have taken effect: check before retrying."""

    kind = "indeterminate"


class Corrupt(Error):
    """The data is unrecoverable: too many chunks are lost or corrupt."""

    kind = "corrupt"


class Drained(Error):
    """The object's data was deliberately discarded; only its metadata remains."""

    kind = "drained"
