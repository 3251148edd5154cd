"""Exceptions, by the remedy that a caller has. All can be pickled."""


class Error(Exception):
    """A call failed. `kind` is the word that the command line prints for the failure."""

    kind: str = "internal"


class Invalid(Error, ValueError):
    """The request is wrong in itself; do not repeat it."""

    kind = "invalid"


class BadCredentials(Invalid):
    """The file with the credentials cannot be read, or others than its owner can read it."""


class RangeNotSatisfiable(Invalid):
    """A range starts behind the end of the content."""


class EtagMismatch(Invalid):
    """The content does not have the hash that was announced. Nothing was stored."""


class LengthMismatch(Invalid):
    """The source gave another number of bytes than announced. Nothing was stored."""


class Denied(Error):
    """The user or the key is wrong, or the user's role does not allow the call."""

    kind = "denied"


class Locked(Denied):
    """A retention or a legal hold of the version forbids the change."""


class NotFound(Error):
    """Something that was named does not exist, such as a policy."""

    kind = "not_found"


class NoSuchAccount(NotFound):
    """The account does not exist."""


class NoSuchContainer(NotFound):
    """The container does not exist."""


class NoSuchObject(NotFound, FileNotFoundError):
    """The object, or the version asked for, does not exist."""


class AlreadyExists(Error):
    """Something that should be new exists."""

    kind = "already_exists"


class PreconditionFailed(Error):
    """The object is not as `if_absent` or `if_version` demands. Nothing was stored."""

    kind = "precondition"


class Conflict(Error):
    """The present state does not allow the call: a container is not empty, for example."""

    kind = "conflict"


class Frozen(Conflict):
    """The container takes no writes until somebody thaws it."""


class Exhausted(Error):
    """Space, a quota or a limit is used up."""

    kind = "exhausted"


class Unavailable(Error):
    """The call certainly had no effect; it may work later."""

    kind = "unavailable"


class BelowQuorum(Unavailable):
    """Too few volumes took their chunks. Nothing was stored."""


class DeadlineReached(Unavailable):
    """The deadline passed before the upload was committed. Nothing was stored."""


class Indeterminate(Error):
    """The change may or may not have been made: look before repeating it."""

    kind = "indeterminate"


class Corrupt(Error):
    """More of the content is lost or damaged than can be rebuilt."""

    kind = "corrupt"


class Drained(Error):
    """The content was dropped on purpose; only the object's description is left."""

    kind = "drained"
