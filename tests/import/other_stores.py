"""Real Garage, SeaweedFS and Ceph on 127.0.0.1, each with one node and the same access key."""

import json
import pathlib
import subprocess
import uuid

import boto3
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError

from support.daemon import free_ports
from support.waiting import eventually

# Garage demands these forms.
KEY, SECRET = "GK" + "0" * 24, "5" * 64


class Server:
    """Runs while it is entered."""

    key, secret, has_versions = KEY, SECRET, True

    def __init__(self, directory):
        self.directory, self.processes = pathlib.Path(directory), []
        self.port, *self.ports = free_ports(8)
        self.url = f"http://127.0.0.1:{self.port}"

    def __enter__(self):
        try:
            self.start()
            eventually(self.is_ready, 120)
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        for process in self.processes:
            process.kill()
            process.wait()

    def spawn(self, *command):
        with open(self.directory / "log", "ab") as log:
            self.processes.append(subprocess.Popen(command, cwd=self.directory, stdout=log, stderr=log))

    def run(self, *command):
        done = subprocess.run(command, cwd=self.directory, capture_output=True, text=True, timeout=300)
        assert done.returncode == 0, (command, done.stderr)
        return done.stdout

    def is_ready(self):
        try:
            s3 = self.s3()
            if not s3.list_buckets()["Buckets"]:
                s3.create_bucket(Bucket="ready")
            s3.put_object(Bucket="ready", Key="ready", Body=bytes(100_000))
        except (BotoCoreError, ClientError) as error:
            raise AssertionError((self.directory / "log").read_text()[-2000:]) from error

    def s3(self):
        config = Config(max_pool_connections=32, request_checksum_calculation="when_required",
                        response_checksum_validation="when_required")
        return boto3.client("s3", endpoint_url=self.url, region_name="us-east-1", aws_access_key_id=KEY,
                            aws_secret_access_key=SECRET, config=config)


class Garage(Server):
    has_versions = False

    def start(self):
        rpc = f"127.0.0.1:{self.ports[0]}"
        (self.directory / "garage.toml").write_text(
            f'metadata_dir = "meta"\ndata_dir = "data"\nreplication_factor = 1\nrpc_secret = "{SECRET}"\n'
            f'rpc_bind_addr = "{rpc}"\nrpc_public_addr = "{rpc}"\n'
            f'[s3_api]\ns3_region = "us-east-1"\napi_bind_addr = "127.0.0.1:{self.port}"\n')
        garage = ["garage", "-c", "garage.toml"]
        self.spawn(*garage, "server")
        eventually(lambda: self.run(*garage, "status"), 60)
        node = self.run(*garage, "node", "id", "-q").partition("@")[0]
        for command in [f"layout assign -z one -c 1G {node}", "layout apply --version 1",
                        f"key import --yes {KEY} {SECRET}", f"key allow --create-bucket {KEY}"]:
            self.run(*garage, *command.split())


class SeaweedFS(Server):
    def start(self):
        identity = {"name": "root", "credentials": [{"accessKey": KEY, "secretKey": SECRET}],
                    "actions": ["Admin", "Read", "Write", "List", "Tagging"]}
        (self.directory / "s3.json").write_text(json.dumps({"identities": [identity]}))
        names = [f"{part}.port{kind}" for part in ("master", "volume", "filer") for kind in ("", ".grpc")]
        names.append("s3.port.grpc")
        self.spawn("weed", "server", "-dir=.", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false",
                   "-master.volumeSizeLimitMB=64", "-volume.max=100", "-s3", "-s3.config=s3.json",
                   f"-s3.port={self.port}", "-s3.port.iceberg=0",
                   *(f"-{name}={port}" for name, port in zip(names, self.ports, strict=True)))


class Ceph(Server):
    """A monitor, an OSD that stores in memory, and the gateway. Swift has the user `root:swift`."""

    def start(self):
        here, monitor = self.directory, f"[v2:127.0.0.1:{self.ports[0]}]"
        fsid = uuid.uuid4()
        (here / "ceph.conf").write_text(f"""[global]
fsid = {fsid}
mon host = {monitor}
public network = 127.0.0.0/8
auth cluster required = none
auth service required = none
auth client required = none
ms bind msgr1 = false
ms mon client mode = crc
run dir = {here}
crash dir = {here}
admin socket =
log file = {here}/$name.log
mon cluster log file = {here}/cluster.log
mon data = {here}/mon
mon data avail crit = 0
osd data = {here}/osd
osd objectstore = memstore
memstore device bytes = 2000000000
osd pool default size = 1
osd pool default pg num = 1
osd pool default pgp num = 1
osd crush chooseleaf type = 0
rgw data = {here}/rgw
rgw frontends = beast endpoint=127.0.0.1:{self.port}
rgw thread pool size = 32
[osd]
public addr = 127.0.0.1
cluster addr = 127.0.0.1
""")
        conf = ["-c", str(here / "ceph.conf")]
        (here / "osd").mkdir()
        self.run("monmaptool", "--create", "--fsid", str(fsid), "--addv", "a", monitor, "monmap")
        self.run("ceph-mon", *conf, "--mkfs", "-i", "a", "--monmap", "monmap")
        self.spawn("ceph-mon", *conf, "-f", "-i", "a")
        osd = str(uuid.uuid4())
        self.run("ceph", *conf, "osd", "new", osd)
        self.run("ceph-osd", *conf, "--mkfs", "-i", "0", "--osd-uuid", osd)
        self.spawn("ceph-osd", *conf, "-f", "-i", "0")
        admin = ["radosgw-admin", *conf]
        self.run(*admin, "user", "create", "--uid=root", "--display-name=root", f"--access-key={KEY}",
                 f"--secret={SECRET}")
        self.run(*admin, "subuser", "create", "--uid=root", "--subuser=root:swift", "--access=full", "--key-type=swift",
                 f"--secret={SECRET}")
        self.spawn("radosgw", *conf, "-f")
