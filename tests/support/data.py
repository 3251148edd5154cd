"""Test data and unique names."""

import hashlib
import random
import uuid

RUN = 100_000
LETTERS = bytes(b"etaoin \n"[byte % 8] for byte in range(256))
MOSTLY_ZEROS = bytes(byte if byte < 4 else 0 for byte in range(256))


def noise(seed: int | str, size: int) -> bytes:
    """Returns incompressible bytes that depend only on the seed, for a test that counts on their size on disk."""
    return random.Random(seed).randbytes(size)


def content(seed: int | str, size: int) -> bytes:
    """Like `noise`, but of every ten runs the third is text and the fourth mostly zeros, so some stripes compress."""
    data = bytearray(noise(seed, size))
    for first, table in (2 * RUN, LETTERS), (3 * RUN, MOSTLY_ZEROS):
        for start in range(first, size, 10 * RUN):
            data[start:start + RUN] = data[start:start + RUN].translate(table)
    return bytes(data)


def md5(data: bytes) -> str:
    return hashlib.md5(data).hexdigest()


def unique(kind: str) -> str:
    return f"{kind}-{uuid.uuid4().hex[:12]}"
