"""Expectations, and polling until they hold."""

import itertools
import time
from collections.abc import Callable
from typing import TypeVar

T = TypeVar("T")

# The maximum time for a debug build on a busy machine to start, stop, or run a command.
# A bench may raise the value, so this package reads it at each use.
TIMEOUT_SECONDS = 120


class Failed(Exception):
    """An expectation does not hold."""


class TimedOut(Failed, AssertionError):
    """Something has not happened in time. The runner may repeat a test that fails only with this."""


def expect(holds: object, otherwise: str) -> None:
    if not holds:
        raise Failed(otherwise)


def wait_until(event: str, look: Callable[[], T | None], pause: float = 0.05, seconds: float | None = None) -> T:
    """Returns the first true value of `look`. Any exception of `look` ends the wait."""
    if seconds is None:
        seconds = TIMEOUT_SECONDS
    deadline = time.monotonic() + seconds
    while not (seen := look()):
        if time.monotonic() > deadline:
            raise TimedOut(f"not within {seconds} s: {event}")
        time.sleep(pause)
    return seen


def eventually(check: Callable[[], T], seconds: float = 30, pause: float = 0.2) -> T:
    """Retries `check` until its assertions pass. Counters, for example, are updated asynchronously.

    Every failed assertion counts as "not yet". Assert what must never be wrong, such as an object's bytes, afterwards.
    """
    deadline = time.monotonic() + seconds
    pauses = itertools.chain([0.01, 0.05, 0.1], itertools.repeat(pause))
    while True:
        try:
            return check()
        except AssertionError as failure:
            if time.monotonic() > deadline:
                raise TimedOut(f"not within {seconds} s: {failure}") from failure
        time.sleep(next(pauses))


def eventually_true(condition: Callable[[], object], seconds: float = 30) -> None:
    """Retries `condition` until its assertions pass and its value is true."""
    def check() -> None:
        value = condition()
        assert value, f"the condition is {value!r}"

    eventually(check, seconds)
