"""Container IDs and deadlines."""

import time

import cairn


def cid_from_name(account: str, ref: str) -> str:
    """Returns Cairn's ID for a container, which differs from OpenIO's ID for the same names."""
    return cairn.container_id(account, ref).upper()


def monotonic_time() -> float:
    """The clock of `deadline=`."""
    return time.monotonic()


def timeout_to_deadline(timeout: float, now: float | None = None) -> float:
    return (time.monotonic() if now is None else now) + timeout
