"""Nothing crosses the network of a cluster in clear: neither of a new one, nor after an upgrade from 0.5."""

import contextlib
import os
import shutil
import subprocess
import sys
import threading
import tomllib
from pathlib import Path

import pytest
from hosts import FOUNDERS, PEERS, Hosts
from wire import S3_PORT, found_in, recording

from support import build
from support.bridge import address
from support.daemon import ENVIRONMENT
from support.sets import Tenant
from support.writers import S3, CommandLine, SequentialWriter, under_load

BUCKET, NAME, PROPERTY = "planted-bucket", "planted-object-name", "planted-property"
USER, PASSWORD = "default:planted-user", "the planted password"
ACCESS_KEY, SECRET_KEY = "planted-access-key", "the-planted-secret-key"
LINE = b"the planted bytes of an object\n"
SMALL, LARGE = LINE * 10, LINE * 40_000

PYTHON_PROGRAM = """
import sys, cairn
address, access_key, secret_key, bucket, name = sys.argv[1:]
container = cairn.Client(address=address, access_key_id=access_key, secret_access_key=secret_key).container(bucket)
content = sys.stdin.buffer.read()
container.put(name, content)
assert container.read(name) == content
"""


@pytest.fixture
def stack():
    with contextlib.ExitStack() as stack:
        yield stack


def planted(hosts):
    values = {"bucket": BUCKET, "name": NAME, "property": PROPERTY, "user": "planted-user", "password": PASSWORD,
              "access key": ACCESS_KEY, "secret key": SECRET_KEY, "bytes": LINE.decode(),
              "operator's password": tomllib.loads(Path(hosts.root.credentials).read_text())["key"],
              "cluster secret": hosts.secret.read_text().split()[0],
              # HTTP/2 compresses its headers, so a token would not show.
              "gRPC": "PRI * HTTP/2", "token": "Bearer "}
    raw_secret = {"raw cluster secret": bytes.fromhex(values["cluster secret"])}
    return {name: value.encode() for name, value in values.items()} | raw_secret


def tenant(hosts, host):
    return Tenant("default", hosts.root, f"http://{address(host)}:{S3_PORT}", ACCESS_KEY, SECRET_KEY)


def create_bucket_and_key(hosts):
    hosts.root.cli("bucket", "create", BUCKET)
    hosts.root.cli("user", "create", "default:application", "--role", "admin")
    hosts.root.cli("key", "create", "default:application", "--access-key", ACCESS_KEY, "--secret-key", SECRET_KEY)


def use_command_line_and_s3(hosts):
    for number, content in enumerate([SMALL, LARGE]):
        name = f"{NAME}-{number}"
        hosts.root.cli("object", "put", BUCKET, name, "-", "-p", f"note={PROPERTY}", data=content)
        assert hosts.root.run("object", "get", BUCKET, name, "-").stdout == content
        tenant(hosts, 2).ok("PUT", f"/{BUCKET}/{name}-s3", content)
        assert tenant(hosts, 3).ok("GET", f"/{BUCKET}/{name}-s3").body == content
    assert NAME.encode() in hosts.root.run("object", "list", BUCKET).stdout


def use_libraries(hosts):
    """Both log in with the access key, and have no public key."""
    file = hosts.scratch / f"{NAME}-rust"
    file.write_bytes(LARGE)
    login = {"CAIRN_ADDRESS": PEERS, "CAIRN_ACCESS_KEY": ACCESS_KEY, "CAIRN_SECRET_KEY": SECRET_KEY}
    subprocess.run([os.environ["CAIRN_TEST_EXAMPLE"], "default", BUCKET, file], env=ENVIRONMENT | login, check=True)

    site = hosts.scratch / "site"
    shutil.unpack_archive(os.environ["CAIRN_TEST_WHEEL"], site, "zip")
    arguments = [f"{address(1)}:7800", ACCESS_KEY, SECRET_KEY, BUCKET, f"{NAME}-python"]
    subprocess.run([sys.executable, "-c", PYTHON_PROGRAM, *arguments], env=ENVIRONMENT | {"PYTHONPATH": str(site)},
                   input=LARGE, check=True)


def repair(hosts):
    chunks = set(hosts.scratch.glob("disk2?/chunks/*/*"))
    hosts.root.cli("object", "put", BUCKET, f"{NAME}-damaged", "-", data=LARGE)
    lost = set(hosts.scratch.glob("disk2?/chunks/*/*")) - chunks
    assert lost
    lost.pop().unlink()
    hosts.root.cli("object", "repair", BUCKET, f"{NAME}-damaged")


def use_everything(hosts):
    hosts.root.cli("user", "create", USER, "--role", "reader", "--key", PASSWORD)
    use_command_line_and_s3(hosts)
    use_libraries(hosts)
    repair(hosts)
    hosts.root.cli("backup", str(hosts.scratch / "backup"))


def assert_nothing_in_clear(hosts, file):
    assert file.stat().st_size > 8 * len(LARGE)
    assert found_in(file, planted(hosts)) == []


def test_a_new_cluster_sends_nothing_in_clear(tmp_path, stack):
    hosts = Hosts(build.binary(), tmp_path, stack)
    with recording(tmp_path / "wire"):
        hosts.found_by_joins()
        create_bucket_and_key(hosts)
        use_everything(hosts)
    assert_nothing_in_clear(hosts, tmp_path / "wire")


class LoadBalancer:
    """Sends the requests to the gateways in turn, except to one that is drained."""

    def __init__(self, hosts):
        self.gateways = {host: S3(tenant(hosts, host)) for host in FOUNDERS}
        self.in_use = threading.Lock()

    def next(self):
        host = next(iter(self.gateways))
        self.gateways[host] = self.gateways.pop(host)
        return self.gateways[host]

    def put(self, bucket, name, content):
        with self.in_use:
            return self.next().put(bucket, name, content)

    def get(self, bucket, name):
        with self.in_use:
            return self.next().get(bucket, name)

    @contextlib.contextmanager
    def drained(self, host):
        with self.in_use:
            gateway = self.gateways.pop(host)
        yield
        with self.in_use:
            self.gateways[host] = gateway


class ReadingWriter(SequentialWriter):
    def step(self):
        super().step()
        self.attempt(lambda: self.read(self.acknowledged // 2))


@pytest.mark.parametrize("roles, mode", [("server", "offered"), ("meta chunk gateway", "offered"),
                                         ("server", "required"), ("meta chunk gateway", "used")])
def test_a_rolling_upgrade_fails_no_request_and_leaves_nothing_in_clear(tmp_path, stack, roles, mode):
    hosts = Hosts(str(build.released()), tmp_path, stack)
    found = hosts.found_servers if roles == "server" else hosts.found_daemons
    found("--cluster-tls", mode)
    with recording(tmp_path / "before"):
        create_bucket_and_key(hosts)
        use_command_line_and_s3(hosts)
    if mode == "offered":
        # The search finds what is there.
        leaked = {"bucket", "name", "secret key", "bytes", "operator's password", "gRPC", "token"}
        assert leaked <= set(found_in(tmp_path / "before", planted(hosts)))

    hosts.binary = hosts.root.binary = build.binary()
    balancer = LoadBalancer(hosts)
    apis = {"s3": balancer, "native": CommandLine(hosts.root)}
    writers = [ReadingWriter(name, api, [BUCKET], 0.05) for name, api in apis.items()]
    with recording(tmp_path / "during"), under_load(writers):
        for role in roles.split():
            for host in FOUNDERS:
                hosts.root.cli("cluster", "health", "--may-stop", f"node{host}", "--wait", "2m")
                with balancer.drained(host):
                    hosts.replace(role, host)
        assert hosts.root.cli("cluster", "upgrade")["to"] == 15
    assert [error for writer in writers for error in writer.errors] == []
    if mode != "offered":
        assert found_in(tmp_path / "during", planted(hosts)) == []

    with recording(tmp_path / "after"):
        for writer in writers:
            writer.verify()
        use_everything(hosts)
        hosts.join(4)
    assert_nothing_in_clear(hosts, tmp_path / "after")
