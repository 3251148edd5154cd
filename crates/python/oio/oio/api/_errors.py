"""Translates Cairn's errors into OpenIO's."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial

import cairn

from ..common import exceptions as exc


def _with_status(kind: type[exc.ClientException], http_status: int, status: int) -> Callable[[str], exc.OioException]:
    return partial(kind, http_status, status)


# An error uses the entry of its nearest base class.
TRANSLATIONS: dict[type, Callable[[str], exc.OioException]] = {
    cairn.NoSuchAccount: exc.NoSuchAccount,
    cairn.NoSuchContainer: exc.NoSuchContainer,
    cairn.NoSuchObject: exc.NoSuchObject,
    cairn.NotFound: _with_status(exc.NotFound, 404, 404),
    cairn.Invalid: _with_status(exc.ClientException, 400, 400),
    cairn.BadCredentials: exc.ConfigurationException,
    cairn.EtagMismatch: exc.EtagMismatch,
    cairn.LengthMismatch: exc.SourceReadError,
    cairn.RangeNotSatisfiable: _with_status(exc.UnsatisfiableRange, 416, 416),
    cairn.Denied: _with_status(exc.Forbidden, 403, 403),
    cairn.Locked: _with_status(exc.MethodNotAllowed, 405, 405),
    cairn.AlreadyExists: _with_status(exc.Conflict, 409, 421),
    cairn.Conflict: _with_status(exc.Conflict, 409, 409),
    cairn.PreconditionFailed: exc.PreconditionFailed,
    cairn.Frozen: _with_status(exc.ServiceBusy, 503, 436),
    cairn.Drained: _with_status(exc.ClientException, 410, 427),
    cairn.Exhausted: _with_status(exc.ClientException, 500, 445),
    cairn.Unavailable: _with_status(exc.ServiceBusy, 503, 503),
    cairn.TimedOut: _with_status(exc.ServiceTimeout, 503, 503),
    cairn.DeadlineReached: exc.DeadlineReached,
    cairn.Indeterminate: exc.OioTimeout,
    cairn.Corrupt: exc.UnrecoverableContent,
    cairn.Error: exc.OioException,
}


@contextmanager
def translated() -> Iterator[None]:
    try:
        yield
    except cairn.Error as error:
        translate = next(TRANSLATIONS[kind] for kind in type(error).__mro__ if kind in TRANSLATIONS)
        raise translate(str(error)) from error
