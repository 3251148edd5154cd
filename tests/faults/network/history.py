"""Clients that race for a few objects, and the check that some order of their requests explains all responses."""

import hashlib
import os
import random
import subprocess
import time
from dataclasses import dataclass, replace

from servers import Servers, send_within

from support.http import Headers
from support.signer import Response

OBJECTS = 4

# Words of the checker in checker/.
ANY = "*"
NO_OBJECT = "none"

# By the manual, a write is applied at most 10 s after its client has given up. Twice that allows for a busy machine.
LATEST_WRITE = 20
NEVER = 1e9


@dataclass
class Operation:
    start: float
    end: float
    condition: str
    value: str = ANY
    is_answered: bool = True


def verdict(operations: list[Operation]) -> str:
    """`Ok`, `Illegal` or `Unknown`."""
    lines = [f"{o.start * 1e6:.0f} {o.end * 1e6:.0f} {o.condition} {o.value}\n" for o in resolve(operations)]
    checker = os.environ["CAIRN_TEST_CHECKER"]
    return subprocess.run(checker, input="".join(lines), capture_output=True, text=True, check=True).stdout.strip()


def resolve(operations: list[Operation]) -> list[Operation]:
    """Gives each unanswered write its end. One that a client has seen was applied in time; any other may never be."""
    seen = {operation.condition[1:] for operation in operations if operation.condition.startswith("=")}
    unseen = [o for o in operations if not o.is_answered and o.value != NO_OBJECT and o.value not in seen]
    # An unseen value explains only refused conditions. Leaving out both keeps the search short.
    doubt = min((operation.start for operation in unseen), default=NEVER)
    resolved = []
    for operation in operations:
        if operation in unseen or operation.condition.startswith("!") and operation.end > doubt:
            continue
        if operation.is_answered:
            resolved.append(operation)
        elif operation.value == NO_OBJECT:
            resolved.append(replace(operation, end=NEVER, condition=f"?{operation.condition}"))
        else:
            resolved.append(replace(operation, end=operation.end + LATEST_WRITE))
    return resolved


class History:
    def __init__(self, store: Servers) -> None:
        self.store = store
        self.prefix = os.urandom(4).hex()
        self.operations: dict[str, list[Operation]] = {f"{self.prefix}/{number}": [] for number in range(OBJECTS)}
        # Two more names, between which an object is renamed. Their requests form one history.
        self.pair = [f"{self.prefix}/pair/{number}" for number in range(2)]
        self.pair_operations: list[Operation] = []
        # The MD5 of the data behind each ETag.
        self.digests: dict[str, str] = {}
        # The host and the outcome of each request that failed.
        self.failures: list[tuple[int, str]] = []

    def step(self, host: int, timeout: float) -> None:
        """Makes a random request."""
        client, name = Client(self, host, timeout), random.choice(list(self.operations))
        match random.choice("get get put put delete list swap swap multipart rename rename".split()):
            case "get":
                client.get(name)
            case "put":
                client.put(name, ANY)
            case "delete":
                client.write("DELETE", name, b"", ANY, NO_OBJECT)
            case "list":
                client.list()
            case "multipart":
                client.upload_in_parts(name)
            case "rename":
                client.rename_or_replace()
            case _:
                if etag := client.get(name):
                    client.put(name, f"={etag}")


@dataclass
class Client:
    history: History
    host: int
    timeout: float

    def send(self, method: str, target: str, body: bytes = b"", headers: Headers | None = None) -> Response | None:
        """The response, unless the request has failed."""
        response = send_within(self.history.store.request(self.host, method, target, body, headers), self.timeout)
        if response and response.error in [(200, None), (204, None), (404, "NoSuchKey"), (412, "PreconditionFailed")]:
            return response
        self.history.failures.append((self.host, f"{method} {target}: {response}"))
        return None

    def record(self, name: str, start: float, condition: str, value: str = ANY, is_answered: bool = True) -> None:
        self.history.operations[name].append(Operation(start, time.monotonic(), condition, value, is_answered))

    def get(self, name: str) -> str | None:
        start = time.monotonic()
        if not (response := self.send("GET", name)):
            return None
        etag = response.headers["etag"].strip('"') if response.status == 200 else NO_OBJECT
        assert etag == NO_OBJECT or hashlib.md5(response.body).hexdigest() == self.history.digests[etag], "wrong bytes"
        self.record(name, start, f"={etag}")
        return etag

    def list(self) -> None:
        start = time.monotonic()
        if response := self.send("GET", f"?list-type=2&prefix={self.history.prefix}"):
            etags = dict(zip(response.texts("Key"), response.texts("ETag"), strict=True))
            for name in self.history.operations:
                self.record(name, start, "=" + etags.get(name, NO_OBJECT).strip('"'))

    def put(self, name: str, condition: str) -> None:
        body = random_body()
        etag = hashlib.md5(body).hexdigest()
        self.history.digests[etag] = etag
        self.write("PUT", name, body, condition, etag)

    def upload_in_parts(self, name: str) -> None:
        body = random_body()
        digest = hashlib.md5(body)
        etag = f"{hashlib.md5(digest.digest()).hexdigest()}-1"
        self.history.digests[etag] = digest.hexdigest()
        if not (created := self.send("POST", f"{name}?uploads")):
            return
        target = f"{name}?uploadId={created.text('UploadId')}"
        if self.send("PUT", f"{target}&partNumber=1", body):
            part = f"<Part><PartNumber>1</PartNumber><ETag>{digest.hexdigest()}</ETag></Part>"
            self.write("POST", target, f"<CompleteMultipartUpload>{part}</CompleteMultipartUpload>".encode(), ANY, etag)

    def write(self, method: str, target: str, body: bytes, condition: str, value: str) -> None:
        name, expected = target.partition("?")[0], condition[1:]
        headers = {"if-none-match": "*"} if expected == NO_OBJECT else {"if-match": f'"{expected}"'} if expected else {}
        start = time.monotonic()
        response = self.send(method, target, body, headers)
        if response and response.status == 412:
            self.record(name, start, f"!{expected}")
        elif response and response.status == 404:
            self.record(name, start, f"={NO_OBJECT}")
        else:
            self.record(name, start, condition, value, response is not None)

    def list_pair(self) -> dict[str, str] | None:
        """The ETags of those of the two names that exist."""
        start, pair = time.monotonic(), self.history.pair
        if not (response := self.send("GET", f"?list-type=2&prefix={self.history.prefix}/pair/")):
            return None
        listed = zip(response.texts("Key"), response.texts("ETag"), strict=True)
        etags = {name: etag.strip('"') for name, etag in listed}
        self.record_pair(start, {name: f"={etags.get(name, NO_OBJECT)}" for name in pair}, {})
        return etags

    def rename_or_replace(self) -> None:
        """Renames a listed object to the other name. Sometimes stores a new one, which races with the renames."""
        if (etags := self.list_pair()) is None:
            return
        source, target = sorted(self.history.pair, key=lambda name: (name not in etags, random.random()))
        start = time.monotonic()
        if source not in etags or random.random() < 0.2:
            body = random_body()
            response = self.send("PUT", source, body)
            self.record_pair(start, {}, {source: hashlib.md5(body).hexdigest()}, response is not None)
            return
        etag = etags[source]
        headers = {"x-amz-rename-source": source, "x-amz-rename-source-if-match": f'"{etag}"'}
        response = self.send("PUT", f"{target}?renameObject", b"", headers)
        if response and response.status == 412:
            self.record_pair(start, {source: f"!{etag}"}, {})
        elif response and response.status == 404:
            self.record_pair(start, {source: f"={NO_OBJECT}"}, {})
        else:
            self.record_pair(start, {source: f"={etag}"}, {source: NO_OBJECT, target: etag}, response is not None)

    def record_pair(self, start: float, conditions: dict[str, str], values: dict[str, str],
                    is_answered: bool = True) -> None:
        """An unanswered request may be applied at any time, or never."""
        condition, value = (",".join(items.get(name, ANY) for name in self.history.pair)
                            for items in (conditions, values))
        end, doubt = (time.monotonic(), "") if is_answered else (NEVER, "?")
        self.history.pair_operations.append(Operation(start, end, doubt + condition, value))


def random_body() -> bytes:
    """Data that is stored inline, or sometimes in chunks."""
    return os.urandom(16) * random.choice([256, 256, 9000])
