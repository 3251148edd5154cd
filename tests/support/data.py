"""Test data and unique names."""

import hashlib
import random
import uuid


def content(seed: int | str, size: int) -> bytes:
    """Returns incompressible bytes that depend only on the seed."""
    return random.Random(seed).randbytes(size)


def md5(data: bytes) -> str:
    return hashlib.md5(data).hexdigest()


def unique(kind: str) -> str:
    return f"{kind}-{uuid.uuid4().hex[:12]}"
