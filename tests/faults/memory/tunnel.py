"""A local port that forwards to a daemon over TLS 1.3.

Neither curl nor Python's `ssl` accepts the raw public key (RFC 7250) that a daemon presents. The key is not verified.
"""

import contextlib
import functools
import hashlib
import hmac
import os
import socket
import socketserver
import threading

from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey, X25519PublicKey
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

HANDSHAKE, DATA = b"\x16", b"\x17"
FINISHED = 20
X25519_SHARE = b"\x00\x1d\x00\x20"


def sized(width: int, data: bytes) -> bytes:
    return len(data).to_bytes(width) + data


def expand(secret: bytes, label: str, context: bytes = b"", length: int = 32) -> bytes:
    info = length.to_bytes(2) + sized(1, f"tls13 {label}".encode()) + sized(1, context)
    return hmac.digest(secret, info + b"\x01", "sha256")[:length]


def derive(secret: bytes, label: str, transcript: bytes) -> bytes:
    return expand(secret, label, hashlib.sha256(transcript).digest())


def next_secret(secret: bytes, material: bytes) -> bytes:
    return hmac.digest(derive(secret, "derived", b""), material, "sha256")


class Direction:
    """The records of one direction under one secret."""

    def __init__(self, secret: bytes) -> None:
        self.cipher = AESGCM(expand(secret, "key", length=16))
        self.iv = int.from_bytes(expand(secret, "iv", length=12))
        self.count = 0

    def nonce(self) -> bytes:
        self.count += 1
        return (self.iv ^ (self.count - 1)).to_bytes(12)

    def seal(self, kind: bytes, data: bytes) -> bytes:
        header = DATA + b"\x03\x03" + (len(data) + 17).to_bytes(2)
        return header + self.cipher.encrypt(self.nonce(), data + kind, header)

    def open(self, record: bytes) -> tuple[bytes, bytes]:
        """Returns the kind and the data."""
        plain = self.cipher.decrypt(self.nonce(), record[5:], record[:5]).rstrip(b"\0")
        return plain[-1:], plain[:-1]


def receive(server: socket.socket, length: int) -> bytes:
    data = b""
    while len(data) < length:
        if not (more := server.recv(length - len(data))):
            raise ConnectionError("the daemon has closed the connection")
        data += more
    return data


def read_record(server: socket.socket) -> bytes:
    header = receive(server, 5)
    return header + receive(server, int.from_bytes(header[3:]))


def client_hello(key: X25519PrivateKey) -> bytes:
    extensions = {
        10: sized(2, b"\x00\x1d"),  # groups: X25519
        13: sized(2, b"\x08\x07"),  # signatures: Ed25519
        20: sized(1, b"\x02"),  # the server's certificate: a raw public key
        43: sized(1, b"\x03\x04"),  # versions: TLS 1.3
        51: sized(2, X25519_SHARE + key.public_key().public_bytes_raw()),
    }
    encoded = b"".join(number.to_bytes(2) + sized(2, value) for number, value in extensions.items())
    start = b"\x03\x03" + os.urandom(32) + sized(1, b"") + sized(2, b"\x13\x01") + sized(1, b"\0")
    return b"\x01" + sized(3, start + sized(2, encoded))


def shake_hands(server: socket.socket) -> tuple[Direction, Direction]:
    """Returns the directions to and from the server."""
    key = X25519PrivateKey.generate()
    transcript = client_hello(key)
    server.sendall(HANDSHAKE + b"\x03\x01" + sized(2, transcript))
    server_hello = read_record(server)[5:]
    transcript += server_hello
    share = server_hello[38:].partition(X25519_SHARE)[2][:32]
    early = hmac.digest(bytes(32), bytes(32), "sha256")
    secret = next_secret(early, key.exchange(X25519PublicKey.from_public_bytes(share)))
    own = derive(secret, "c hs traffic", transcript)
    incoming = Direction(derive(secret, "s hs traffic", transcript))
    while transcript[-36:-32] != bytes([FINISHED, 0, 0, 32]):
        if (record := read_record(server)).startswith(DATA):
            transcript += incoming.open(record)[1]
    proof = hmac.digest(expand(own, "finished"), hashlib.sha256(transcript).digest(), "sha256")
    server.sendall(Direction(own).seal(HANDSHAKE, bytes([FINISHED]) + sized(3, proof)))
    secret = next_secret(secret, bytes(32))
    return Direction(derive(secret, "c ap traffic", transcript)), Direction(derive(secret, "s ap traffic", transcript))


def forward(client: socket.socket, address: str) -> None:
    host, port = address.rsplit(":", 1)
    with contextlib.suppress(OSError), socket.create_connection((host, int(port))) as server:
        server.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        outgoing, incoming = shake_hands(server)

        def send() -> None:
            with contextlib.suppress(OSError):
                while data := client.recv(16_384):
                    server.sendall(outgoing.seal(DATA, data))
                server.shutdown(socket.SHUT_RDWR)

        threading.Thread(target=send, daemon=True).start()
        while True:
            kind, data = incoming.open(read_record(server))
            if kind == DATA:
                client.sendall(data)


@functools.cache
def tunnel_to(address: str) -> str:
    """Returns the local address, which stays open until the process ends."""

    class Handler(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            forward(self.request, address)

    class Server(socketserver.ThreadingTCPServer):
        daemon_threads = True
        request_queue_size = 1024

    server = Server(("127.0.0.1", 0), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"127.0.0.1:{server.server_address[1]}"
