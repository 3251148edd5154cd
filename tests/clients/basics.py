"""Test data, unique names and polling, for the tests of both protocols."""

import hashlib
import itertools
import random
import time
import uuid


def eventually(check, seconds=30):
    """Retries `check` until its assertions pass. Counters, for example, are updated asynchronously."""
    deadline = time.monotonic() + seconds
    for pause in itertools.chain([0.01, 0.05, 0.1], itertools.repeat(0.2)):
        try:
            return check()
        except AssertionError:
            if time.monotonic() > deadline:
                raise
        time.sleep(pause)


def content(seed, size):
    """Returns incompressible bytes that depend only on the seed."""
    return random.Random(seed).randbytes(size)


def md5(data):
    return hashlib.md5(data).hexdigest()


def unique(kind):
    return f"{kind}-{uuid.uuid4().hex[:12]}"
