"""The kinds of requests. Each prepares its data, and returns what the client with a given number does."""

import base64
import hashlib
import io
import json
import os
import tarfile
import time
from collections.abc import Callable
from urllib.parse import quote, urlencode
from xml.sax.saxutils import escape

from clients import PASSWORD, Client, checksum
from fixtures import ACCOUNTS, LARGE_BYTES, Fixtures, long_name
from native import field, values

from support.signer import Response
from support.store import MIB
from support.waiting import expect

Action = Callable[[int], object]
Kind = Callable[[Fixtures], Action]

KINDS: dict[str, Kind] = {}

# How many of the clients stream a large body.
STREAMS = 8

# How long slow clients read nothing.
PAUSE_SECONDS = 4


def kind(prepare: Kind) -> Kind:
    KINDS[prepare.__name__] = prepare
    return prepare


def by(clients: list[Client], action: Callable[[Client], object]) -> Action:
    """The clients take turns."""
    return lambda number: action(clients[number % ACCOUNTS])


def slowly(clients: list[Client], action: Callable[[Client], object]) -> Action:
    """Like `by`, but at first no client reads its response."""
    for client in clients:
        client.reads_from = time.monotonic() + PAUSE_SECONDS
    return by(clients, action)


def has(response: Response, text: bytes, count: int = 1) -> None:
    found = response.body.count(text)
    expect(found == count, f"{found} times {text!r}, not {count}: {response}")


def own(client: Client) -> str:
    return f"own-{client.account}"


def own_swift(client: Client) -> str:
    return f"/v1/AUTH_{client.account}/{own(client)}"


def dense_policy(size: int, **statement: object) -> str:
    """A policy of nearly `size` bytes, with as many values as fit."""
    condition = {"StringEquals": {"aws:UserAgent": list(range(1000, 1000 + (size - 300) // 5))}}
    statement = {"Effect": "Allow", "Action": "s3:GetObject", "Resource": "*", "Condition": condition} | statement
    return json.dumps({"Version": "2012-10-17", "Statement": [statement]}, separators=(",", ":"))


# S3


def delete_objects(data: Fixtures, names: list[str]) -> Action:
    objects = "".join(f"<Object><Key>{escape(name)}</Key></Object>" for name in names)
    body = f"<Delete>{objects}</Delete>".encode()
    headers = checksum(body)
    return by(data.admins, lambda c: has(c.s3("POST", f"/{own(c)}?delete", body, headers), b"<Deleted>", len(names)))


@kind
def s3_delete_short_names(data: Fixtures) -> Action:
    return delete_objects(data, [str(number) for number in range(data.page)])


@kind
def s3_delete_long_names(data: Fixtures) -> Action:
    return delete_objects(data, [long_name(number) for number in range(data.page)])


@kind
def s3_dense_xml(data: Fixtures) -> Action:
    """Unknown elements are skipped, but parsed."""
    body = b"<Delete><Object><Key>k</Key></Object>" + b"<a><b/></a>" * 4990 + b"</Delete>"
    return by(data.admins, lambda c: has(c.s3("POST", f"/{own(c)}?delete", body, checksum(body)), b"<Deleted>"))


@kind
def s3_list_objects(data: Fixtures) -> Action:
    target = f"/{data.names}?list-type=2&fetch-owner=true&max-keys={data.page}"
    return slowly(data.admins, lambda c: has(c.s3("GET", target), b"<Contents>", data.page))


@kind
def s3_list_versions(data: Fixtures) -> Action:
    target = f"/{data.described}?versions&encoding-type=url"
    return by(data.admins, lambda c: has(c.s3("GET", target), b"<Version>", data.page))


@kind
def s3_list_metadata(data: Fixtures) -> Action:
    target = f"/{data.described}?versions&metadata=true"
    return by(data.admins, lambda c: expect(b"<UserMetadata>" in c.s3("GET", target).body, "no metadata is listed"))


@kind
def s3_list_uploads(data: Fixtures) -> Action:
    target = f"/{data.described}?uploads"
    return by(data.admins, lambda c: has(c.s3("GET", target), b"<Upload>", data.page))


@kind
def s3_list_parts(data: Fixtures) -> Action:
    target = f"/parts/object?uploadId={data.upload}&max-parts={data.page}"
    return by(data.admins, lambda c: has(c.s3("GET", target), b"<Part>", data.page))


@kind
def s3_complete_upload(data: Fixtures) -> Action:
    """The parts are too small for S3. That is found only after both lists are in memory."""
    etag = hashlib.md5(b"x").hexdigest()
    parts = "".join(f'<Part><PartNumber>{n + 1}</PartNumber><ETag>"{etag}"</ETag></Part>' for n in range(data.entries))
    body = f"<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>".encode()
    target = f"/parts/object?uploadId={data.upload}"
    return by(data.admins, lambda c: has(c.s3("POST", target, body, status=400), b"<Code>EntityTooSmall"))


@kind
def s3_list_buckets(data: Fixtures) -> Action:
    count = data.buckets
    return lambda _: has(data.owner.s3("GET", "/?prefix=0"), b"<Bucket>", count)


@kind
def s3_configurations(data: Fixtures) -> Action:
    rule = ("<Rule><ID>{0}</ID><Status>Enabled</Status><Filter><Prefix>expiring/{0}/</Prefix></Filter>"
            "<Expiration><Days>1000</Days></Expiration></Rule>")
    lifecycle = f"<LifecycleConfiguration>{''.join(map(rule.format, range(data.page)))}</LifecycleConfiguration>"
    origins = "".join(f"<AllowedOrigin>http://{number}.test</AllowedOrigin>" for number in range(12))
    cors = f"<CORSRule><AllowedMethod>GET</AllowedMethod>{origins}</CORSRule>" * 100

    def configure(client: Client) -> None:
        policy = dense_policy(20 * 1024, Principal={"AWS": f"arn:aws:iam::{client.account}:root"},
                              Resource=f"arn:aws:s3:::{own(client)}/*")
        documents = {"lifecycle": lifecycle, "cors": f"<CORSConfiguration>{cors}</CORSConfiguration>", "policy": policy}
        for name, text in documents.items():
            client.s3("PUT", f"/{own(client)}?{name}", text.encode(), checksum(text.encode()))
            client.s3("GET", f"/{own(client)}?{name}")

    return by(data.admins, configure)


@kind
def s3_small_objects(data: Fixtures) -> Action:
    bucket, body = data.sizes, os.urandom(128 * 1024)

    def use(number: int) -> None:
        client = data.admins[number % ACCOUNTS]
        for step in range(3):
            path = f"/{own(client)}/small-{number}-{step}"
            client.s3("PUT", path, body)
            expect(client.s3("GET", path).body == body, f"{path} has other bytes")
            client.s3("HEAD", path)
            client.s3("GET", f"/{bucket}/small")

    return use


@kind
def s3_transfers(data: Fixtures) -> Action:
    large, medium = os.urandom(LARGE_BYTES), os.urandom(2 * MIB)

    def transfer(number: int) -> None:
        client, body = data.admins[number % ACCOUNTS], large if number < STREAMS else medium
        path = f"/{own(client)}/transfer-{number}"
        client.s3("PUT", path, body)
        expect(client.s3("GET", path).body == body, f"{path} has other bytes")

    return transfer


@kind
def s3_slow_downloads(data: Fixtures) -> Action:
    target = f"/{data.sizes}/large"
    return slowly(data.admins, lambda c: c.s3("GET", target, headers={"range": f"bytes=0-{8 * MIB}"}))


@kind
def s3_copies(data: Fixtures) -> Action:
    """Encryption keeps the copy from being a link."""
    bucket = data.sizes

    def copy(number: int) -> None:
        client = data.admins[number % ACCOUNTS]
        source = f"/{bucket}/{'large' if number < STREAMS else 'medium'}"
        headers = {"x-amz-copy-source": source, "x-amz-server-side-encryption": "AES256"}
        has(client.s3("PUT", f"/{own(client)}/copy-{number}", headers=headers), b"<ETag>")

    return copy


# Swift


@kind
def swift_list_objects(data: Fixtures) -> Action:
    target = f"/v1/AUTH_a0/{data.names}?format=json"
    return slowly(data.resellers, lambda c: has(c.swift("GET", target), b'"hash"', data.entries))


@kind
def swift_list_containers(data: Fixtures) -> Action:
    count = data.buckets
    return by(data.resellers, lambda c: has(c.swift("GET", "/v1/AUTH_a0?format=xml&prefix=0"), b"<container>", count))


@kind
def swift_bulk_delete(data: Fixtures) -> Action:
    """Most names are in a missing container. They take the same memory, but no time in the log."""
    def body_for(client: Client) -> bytes:
        containers = [own(client)] * data.page + ["missing"] * (data.entries - data.page)
        return "\n".join(f"{name}/{quote(long_name(number))}" for number, name in enumerate(containers)).encode()

    bodies = {client.name: body_for(client) for client in data.admins}

    def delete(client: Client) -> None:
        target = f"/v1/AUTH_{client.account}?bulk-delete"
        has(client.swift("POST", target, bodies[client.name]), f"Number Not Found: {data.entries}\n".encode())

    return by(data.admins, delete)


@kind
def swift_put_manifests(data: Fixtures) -> Action:
    """Every fourth is filled up to 8 MiB with inline data."""
    filling = [{"data": base64.b64encode(bytes(540)).decode()}] * (9 * data.page)
    bodies = [json.dumps(json.loads(data.manifest) + filling).encode()] + [data.manifest] * 3
    target = "/v1/AUTH_a0/own-a0/manifest-{}?multipart-manifest=put"
    return lambda n: data.resellers[n % ACCOUNTS].swift("PUT", target.format(n), bodies[n // ACCOUNTS % 4])


@kind
def swift_static_large_objects(data: Fixtures) -> Action:
    target = f"{data.large_objects}/static"

    def read(client: Client) -> None:
        has(client.swift("GET", target, headers={"range": "bytes=0-1"}), b"x", 2)
        has(client.swift("GET", f"{target}?multipart-manifest=get&format=raw"), b'"path"', data.page)

    return by(data.resellers, read)


@kind
def swift_dynamic_large_objects(data: Fixtures) -> Action:
    target = f"{data.large_objects}/dynamic"
    return lambda n: data.resellers[n % ACCOUNTS].swift("GET" if n % 3 else "HEAD", target, b"", {"range": "bytes=0-1"})


@kind
def swift_extract_archives(data: Fixtures) -> Action:
    """Bzip2 has the largest decoder."""
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w:bz2") as tar:
        for number, content in enumerate([os.urandom(1024) * 1024, b"x", b"y"]):
            file = tarfile.TarInfo(f"extracted/{number}")
            file.size = len(content)
            tar.addfile(file, io.BytesIO(content))
    body, query = archive.getvalue(), "?extract-archive=tar.bz2"
    return by(data.admins, lambda c: has(c.swift("PUT", own_swift(c) + query, body), b"Created: 3"))


@kind
def swift_web_listings(data: Fixtures) -> Action:
    path = f"/v1/AUTH_a0/{data.described}"
    public = {"x-container-read": ".r:*,.rlistings", "x-container-meta-web-listings": "on"}
    data.owner.swift("POST", path, headers=public)
    return lambda _: has(data.owner.http("swift", "GET", f"{path}/"), b'class="item ', (data.page + 1) // 2)


@kind
def logins(data: Fixtures) -> Action:
    """A verified password is cached, so the users log in for the first time, at Swift or at the native API."""
    prefix, users = f"user{time.monotonic_ns()}", max(2, data.page // 25)

    def name(number: int) -> str:
        return f"a{number % users % ACCOUNTS}:{prefix}-{number % users}"

    for number in range(users):
        data.store.cairn("user", "create", "--create-account", name(number), "--role", "reader", "--key", PASSWORD)

    def log_in(number: int) -> None:
        if number % 2:
            data.owner.native("Users/Login", field(1, name(number)) + field(2, PASSWORD))
        else:
            data.owner.http("swift", "GET", "/auth/v1.0", headers={"x-auth-user": name(number), "x-auth-key": PASSWORD})

    return log_in


# IAM and STS


@kind
def iam_policies(data: Fixtures) -> Action:
    policy, prefix = dense_policy(20 * 1024), time.monotonic_ns()

    def manage(number: int) -> None:
        client = data.admins[number % ACCOUNTS]
        created = client.query("iam", Action="CreatePolicy", PolicyName=f"p{prefix}-{number}", PolicyDocument=policy)
        client.query("iam", Action="GetPolicyVersion", PolicyArn=str(created.text("Arn")), VersionId="v1")
        client.query("iam", Action="ListPolicies", MaxItems="1000")

    return manage


@kind
def sts_sessions(data: Fixtures) -> Action:
    policy = dense_policy(2048)
    return by(data.admins, lambda c: c.query("sts", Action="AssumeRole", RoleArn="arn:xxx:xxx:xxx:xxxx",
                                             RoleSessionName="job", Policy=policy))


# The console


@kind
def console_folders(data: Fixtures) -> Action:
    target = f"/folder?account=a0&container={data.names}"
    return slowly(data.resellers, lambda c: c.console("GET", target))


@kind
def console_sorted_folders(data: Fixtures) -> Action:
    target = f"/folder?account=a0&container={data.names}&sort=largest"
    return by(data.resellers, lambda c: c.console("GET", target))


@kind
def console_pages(data: Fixtures) -> Action:
    place = f"account=a0&container={data.described}"
    pages = [f"/object?{place}&name={quote(long_name(0))}", f"/settings?{place}", "/files?account=a0", "/access"]
    return lambda number: data.owner.console("GET", pages[number % len(pages)])


@kind
def console_delete(data: Fixtures) -> Action:
    """A page of names, first with the question and then confirmed."""
    form = urlencode([("chosen", "o" + quote(long_name(number))) for number in range(data.page // 5)]).encode()

    def delete(client: Client) -> None:
        target = f"/delete?account={client.account}&container={own(client)}"
        client.console("POST", target, form)
        client.console("POST", f"{target}&sure=yes", form, status=303)

    return by(data.admins, delete)


@kind
def console_archives(data: Fixtures) -> Action:
    target = f"/tar?account=a0&container={data.sizes}"
    return slowly(data.resellers, lambda c: c.console("POST", target, b"chosen=osmall&chosen=oinline&chosen=omedium"))


# The native API


def native_listing(data: Fixtures, bucket: str, options: bytes = b"") -> Action:
    request = field(1, "a0") + field(2, bucket) + field(3, field(6, 10_000) + options)
    return by(data.resellers, lambda c: expect(c.native("Metadata/ListObjects", request), "the page is empty"))


@kind
def native_list_objects(data: Fixtures) -> Action:
    return native_listing(data, data.names)


@kind
def native_list_properties(data: Fixtures) -> Action:
    return native_listing(data, data.described, field(7, True) + field(9, True))


@kind
def native_remove_objects(data: Fixtures) -> Action:
    """Every other request has the longest names."""
    lists = [b"".join(field(4, field(1, name(number))) for number in range(data.page)) for name in (str, long_name)]

    def remove(number: int) -> None:
        client = data.admins[number % ACCOUNTS]
        request = field(1, os.urandom(16)) + field(2, client.account) + field(3, own(client))
        reply = client.native("Metadata/RemoveObjects", request + lists[number // ACCOUNTS % 2])
        expect(len(list(values(reply, 1))) == data.page, "outcomes are missing")

    return remove


def upload_reference(data: Fixtures) -> bytes:
    return field(1, "a0") + field(2, "parts") + field(3, "object") + field(4, bytes.fromhex(data.upload))


@kind
def native_list_parts(data: Fixtures) -> Action:
    request = field(1, upload_reference(data)) + field(3, 10_000)
    return by(data.resellers, lambda c: c.native("Uploads/ListParts", request))


@kind
def mixed(data: Fixtures) -> Action:
    """All kinds above at once."""
    names = list(KINDS)
    actions = [KINDS[name](data) for name in names[: names.index("mixed")]]
    return lambda number: actions[number % len(actions)](number)


@kind
def native_complete_upload(data: Fixtures) -> Action:
    """Comes last, because it ends the upload. All clients but one repeat a completion."""
    reference = upload_reference(data)
    listed = values(data.owner.native("Uploads/ListParts", field(1, reference) + field(3, 10_000)), 2)
    parts = b"".join(field(3, field(1, n + 1) + field(2, next(values(part, 2)))) for n, part in enumerate(listed))
    request = field(2, reference) + parts + field(4, f"{'0' * 32}-{data.entries}")
    return by(data.resellers, lambda c: c.native("Uploads/CompleteUpload", field(1, os.urandom(16)) + request))
