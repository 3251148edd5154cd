"""A store that serves S3, and its users with their clients."""

import contextlib
import functools
import pathlib
import subprocess
from collections.abc import Iterator
from typing import Any
from urllib.parse import urlsplit

import boto3  # type: ignore[import-untyped]
import botocore  # type: ignore[import-untyped]
import pytest
from botocore.config import Config  # type: ignore[import-untyped]
from botocore.exceptions import ClientError  # type: ignore[import-untyped]

from support.build import binary
from support.daemon import log_errors
from support.data import unique
from support.signer import REGION, Request, Response
from support.temporary import TemporaryServer

# The domains of virtual-hosted buckets and websites.
DOMAIN, WEBSITE_DOMAIN = "s3.test", "website.test"

MIB = 1024 * 1024

# These give a test other servers as its fixture `store`.
over_tls = pytest.mark.parametrize("store", ["https"], indirect=True)
over_both = pytest.mark.parametrize("store", ["http", "https"], indirect=True)


class Store(TemporaryServer):
    """A `cairn server` with S3 and websites. `settings` is the text of its configuration file."""

    def __init__(self, *options: str, tls: bool = False, settings: str = "") -> None:
        super().__init__(binary(), ["--config", "cairn.toml", *options])
        self.environment |= {"CAIRN_WEBSITE_LISTEN": "127.0.0.1:0", "CAIRN_S3_DOMAINS": DOMAIN,
                             "CAIRN_WEBSITE_DOMAINS": WEBSITE_DOMAIN, "CAIRN_PARTITIONS": "4"}
        # Many tests publish by an ACL. Those of the default pass `--allow-public-acls=false`.
        self.environment["CAIRN_ALLOW_PUBLIC_ACLS"] = "true"
        pathlib.Path(self.directory, "cairn.toml").write_text(settings)
        self.users: dict[str, User] = {}
        self.anonymous = User(self)
        # The file with the certificate that clients must trust.
        self.certificate = make_certificates(self.directory) if tls else None
        if tls:
            self.options += ["--tls-cert", "server.pem", "--tls-key", "server.key"]

    @property
    def url(self) -> str:
        return str(self.ready["s3"])

    @property
    def port(self) -> int | None:
        return urlsplit(self.url).port

    def user(self, name: str = "main:admin", role: str = "admin") -> "User":
        """Returns the user `account:name` with an access key, and creates it on first use."""
        if name not in self.users:
            password = self.json("user", "create", "--create-account", name, "--role", role)["key"]
            self.users[name] = User(self, name, password).with_new_key()
        return self.users[name]

    def fetch(self, method: str, url: str, body: bytes | str = b"", headers: dict[str, Any] | None = None) -> Response:
        """Sends a request without a signature to a whole URL, such as a presigned one."""
        return Request(url, self.certificate, method, "/" + "".join(url.split("/", 3)[3:]), body, headers).send()

    def website(self, bucket: str, target: str = "/", method: str = "GET",
                headers: dict[str, Any] | None = None) -> Response:
        headers = {"host": f"{bucket}.{WEBSITE_DOMAIN}"} | (headers or {})
        return self.fetch(method, self.ready["website"] + target, headers=headers)

    def saved_by_compression(self) -> int:
        """Measures the disks, and returns the bytes that compression saves."""
        terms = self.json("usage", "--measure")["terms"]
        return -sum(int(term["bytes"]) for term in terms if term["name"] == "compression")


class User:
    """A user with one access key, or without any: the anonymous one."""

    def __init__(self, store: Store, name: str = "", password: str | None = None, access_key: str | None = None,
                 secret_key: str | None = None) -> None:
        self.store, self.name, self.password = store, name, password
        self.account = name.rpartition(":")[0]
        self.access_key, self.secret_key = access_key, secret_key

    def with_new_key(self, *options: str, policy: str | None = None) -> "User":
        """The same user with another access key. `policy` is text in JSON."""
        options += ("--policy", "-") if policy else ()
        key = self.store.json("key", "create", self.name, *options, input=(policy or "").encode())
        return User(self.store, self.name, self.password, key["access_key"], key["secret_key"])

    def client(self, virtual: bool = False, **config: Any) -> Any:
        """A new client of boto3, without retries. `config` is for botocore's Config."""
        url = self.store.url
        usual: dict[str, Any] = {"retries": {"total_max_attempts": 1}}
        if virtual:
            url, usual["s3"] = url.replace("127.0.0.1", DOMAIN), {"addressing_style": "virtual"}
        if not self.access_key:
            usual["signature_version"] = botocore.UNSIGNED
        return boto3.client("s3", endpoint_url=url, region_name=REGION, verify=self.store.certificate,
                            aws_access_key_id=self.access_key, aws_secret_access_key=self.secret_key,
                            config=Config(**usual | config))

    @functools.cached_property
    def s3(self) -> Any:
        return self.client()

    @functools.cached_property
    def swift(self) -> Any:
        # Most tests do not need this client, and its import is slow.
        import swiftclient  # type: ignore[import-untyped]

        return swiftclient.Connection(self.store.ready["swift"] + "/auth/v1.0", self.name, self.password, retries=0,
                                      cacert=self.store.certificate)

    def bucket(self, **more: Any) -> str:
        """Creates a bucket, and returns its name."""
        name = unique("bucket")
        self.s3.create_bucket(Bucket=name, **more)
        return name

    def read(self, bucket: str, key: str, **more: Any) -> bytes:
        return bytes(self.s3.get_object(Bucket=bucket, Key=key, **more)["Body"].read())

    def keys(self, bucket: str, **more: Any) -> list[str]:
        """The keys of the first page of a listing."""
        return [one["Key"] for one in self.s3.list_objects_v2(Bucket=bucket, **more).get("Contents", [])]

    def request(self, method: str, target: str, body: bytes | str = b"", headers: dict[str, Any] | None = None,
                **signing: Any) -> Request:
        """A signed request that is not sent yet."""
        request = Request(self.store.url, self.store.certificate, method, target, body, headers)
        return request.sign(self.access_key, self.secret_key or "", **signing) if self.access_key else request

    def send(self, *arguments: Any, **more: Any) -> Response:
        return self.request(*arguments, **more).send()


@contextlib.contextmanager
def serving(*options: str, **more: Any) -> Iterator[Store]:
    """A `Store` that must neither panic nor exit with an error."""
    with Store(*options, **more) as store:
        try:
            yield store
        except AssertionError as failure:
            failure.add_note(log_errors(store.log()))
            raise
    assert not store.faults()


@contextlib.contextmanager
def raises_s3_error(status: int, code: str | None = None) -> Iterator[dict[str, Any]]:
    """Expects boto3 to raise this error. Afterwards the dictionary holds boto3's response."""
    response: dict[str, Any] = {}
    with pytest.raises(ClientError) as caught:
        yield response
    response.update(caught.value.response)
    got = response["ResponseMetadata"]["HTTPStatusCode"], response["Error"].get("Code")
    assert got == (status, code or got[1]), (got, response["Error"])


def make_certificates(directory: str | pathlib.Path) -> str:
    """Creates a CA and a server certificate signed by it. Returns the path of the CA's certificate."""
    def make(name: str, *more: str) -> None:
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                        "-subj", f"/CN={name}", "-keyout", f"{name}.key", "-out", f"{name}.pem", *more],
                       cwd=directory, check=True, capture_output=True)

    make("authority")
    make("server", "-CA", "authority.pem", "-CAkey", "authority.key", "-addext", "basicConstraints=CA:FALSE", "-addext",
         f"subjectAltName=IP:127.0.0.1,DNS:localhost,DNS:{DOMAIN},DNS:*.{DOMAIN},DNS:*.{WEBSITE_DOMAIN}")
    return str(pathlib.Path(directory, "authority.pem"))
