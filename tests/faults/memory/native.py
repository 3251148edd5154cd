"""Unary gRPC calls, each on a connection of its own. Curl speaks HTTP/2, and the messages are encoded here."""

import re
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from tunnel import tunnel_to

OK, UNKNOWN, UNAVAILABLE = 0, 2, 14


class Reply(NamedTuple):
    status: int | None
    message: bytes
    headers: str

    @property
    def is_slow_down(self) -> bool:
        """A change that times out under overload may have been applied. The library repeats it with the same
        request ID, and S3 reports SlowDown."""
        return self.status == UNAVAILABLE or (self.status == UNKNOWN and "store%20is%20overloaded" in self.headers)


def varint(number: int) -> bytes:
    return bytes([number]) if number < 0x80 else bytes([number & 0x7F | 0x80]) + varint(number >> 7)


def field(number: int, value: int | str | bytes) -> bytes:
    """A field of a protobuf message."""
    if isinstance(value, int):
        return varint(number << 3) + varint(value)
    data = value.encode() if isinstance(value, str) else value
    return varint(number << 3 | 2) + varint(len(data)) + data


def values(message: bytes, number: int) -> Iterator[bytes]:
    """The strings or messages in a field. The message must have no fields of a fixed length."""
    at = 0

    def read_varint() -> int:
        nonlocal at
        at += 1
        byte = message[at - 1]
        return byte if byte < 0x80 else byte & 0x7F | read_varint() << 7

    while at < len(message):
        key, value = read_varint(), read_varint()
        if key & 7 == 2:
            at += value
            if key >> 3 == number:
                yield message[at - value : at]


def call(address: str, token: str, method: str, message: bytes) -> Reply:
    """Calls `Service/Method`."""
    headers = ["content-type: application/grpc", "te: trailers"] + [f"authorization: Bearer {token}"] * bool(token)
    with tempfile.NamedTemporaryFile() as received:
        command = ["curl", "--silent", "--show-error", "--noproxy", "*", "--http2-prior-knowledge", "--max-time", "120",
                   "--dump-header", received.name, "--data-binary", "@-",
                   *(word for header in headers for word in ("--header", header)),
                   f"http://{tunnel_to(address)}/cairn.v1.{method}"]
        done = subprocess.run(command, input=b"\0" + len(message).to_bytes(4) + message, capture_output=True)
        text = Path(received.name).read_text() + done.stderr.decode()
    status = re.search(r"grpc-status: (\d+)", text)
    return Reply(int(status[1]) if status else None, done.stdout[5:], text)
