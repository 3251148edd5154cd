#!/usr/bin/env python3
"""Do the commands still print the JSON fields of the previous release, and does the server still export its metrics?

    tests/released/fields.py check BINARY FILE    every line of FILE must hold for BINARY; there may be more fields
    tests/released/fields.py record BINARY FILE   writes the fields and metrics of BINARY, with their types

Both start `cairn server` on free ports of 127.0.0.1 and stop it.
"""

import contextlib
import json
import os
import re
import sys
import tempfile
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

from support.http import Http
from support.server import Server
from support.waiting import Failed, expect, wait_until

COMMANDS = """
account create acme
account show acme
user create acme:ada --role admin
user show acme:ada
key create acme:ada --access-key TESTADA --secret-key secret-of-ada
key set TESTADA --disable
key list acme:ada
key delete TESTADA
policy list
container create c --versioning unlimited --quota 1GiB
container create locked --lock --retention-mode governance --retention-days 1
container show locked
container list
object put locked o small --legal-hold
object lock locked o --retention-mode governance --retain-until +2d
object unlock locked o --legal-hold
object show locked o
object put c o large --md5 --perfdata
object get c o copy --perfdata
object head c o --trust-level complete
object locate c o --chunk-info
object explain c o
object repair c o
object link c o c link
object delete c link
object list c --versions --properties
object put -r c tree
object save -r c saved
container purge c --keep 1
cluster upgrade
cluster health --wait 100s
cluster status
cluster lost
volume list
volume show 1
rebalance --plan
worker run comparison --wait 100s
worker run scrub --wait 100s
worker set scrub --period 20d
worker list
member list
token --role chunk
console --url http://127.0.0.1:1
secret status data/secret
backup backup
backup check backup
container flush c
iam policy put acme:read policy.json
iam policy list
iam policy show acme:read
iam group create acme:readers --attach read
iam user set acme:ada --join readers
iam user show acme:ada
iam group show acme:readers
iam group list
iam role create acme:analyst --issuer https://sso.example --audience cairn --claim groups=data --attach read
iam role show acme:analyst
iam role list
iam limit acme:ada --requests 500
iam check acme:ada s3:GetObject c/o
iam revoke acme:analyst --role
kms create acme:payroll
kms rotate acme:payroll
kms disable acme:payroll
kms list
apply store.toml --plan
apply store.toml
object put c o large
object change-policy c o TWOCOPIES --wait 100s
container rewind c --to 2020-01-01T00:00:00Z
redundancy set --disk-failures 2 --force --plan
redundancy set --disk-failures 2 --force --yes
redundancy show --wait 100s
cluster set --policies-bind all --plan
replication accept replica --user ada --account acme
replication status replica --account acme
replication promote replica --account acme
account set acme --quota 1GiB
key create acme:ada --access-key TESTENDS --secret-key secret-of-ada --expires 90d
key set TESTENDS --expires 30d
key list
user set acme:ada --disable
user list
account set acme --disable
account set acme --enable
user set acme:ada --enable
iam check acme:ada s3:GetObject c/o --protocol swift
kms create acme:unused --vault main/unused
kms delete acme:unused
object put c folder/o large
bucket du c
bucket rewind c --to 2020-01-01T00:00:00Z --key TESTENDS
storage-policy list
usage --measure
usage --account default
top --once
cluster set --min-parity 1 --plan
cluster set --min-parity 1 --yes
cluster set --confirm-clock --yes
remote add b {s3} --key-file sites.toml --new-key --account shop
remote list --account shop
remote remove b --account shop
status
key create --bucket locked
object put s3://c/folder/url small
object show s3://c/folder/url
bucket list
worker run backup --wait 100s
backup --offline backup --out offline
restore backup --data restored --address 127.0.0.1:1 --plan
"""

POLICY = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "s3:GetObject", "Resource": "*"}]}

TYPES = {bool: "boolean", int: "number", float: "number", str: "string", list: "list", dict: "object"}


def fields(path: str, value: Any) -> Iterator[str]:
    """A line for each field, and one for its type. A null or an empty list gives `PATH*`: no field in it is known."""
    yield path
    if value is not None:
        yield f"{path}: {TYPES[type(value)]}"
    if value is None or value == []:
        yield f"{path}*"
    elif isinstance(value, dict):
        for name, inner in value.items():
            yield from fields(f"{path}.{name}", inner)
    elif isinstance(value, list):
        for inner in value:
            yield from fields(f"{path}[]", inner)


def printed(server: Server) -> set[str]:
    Path("policy.json").write_text(json.dumps(POLICY))
    Path("store.toml").write_text("[account.shop.bucket.logs]\n")
    Path("small").write_bytes(b"small")
    Path("large").write_bytes(b"large" * 40_000)
    Path("tree").mkdir()
    Path("tree/file").write_bytes(b"file")
    ready = server.daemon.ready()
    found = set(fields("server | ", ready))
    for api in ("s3", "swift"):
        Http(ready[api]).ask("GET", "/v1/AUTH_acme")
    return found | of_commands(server, filter(None, COMMANDS.splitlines()))


def of_commands(server: Server, commands: Iterable[str]) -> set[str]:
    found: set[str] = set()
    for command in commands:
        done = server.run(*command.format_map(server.daemon.ready()).split(), "--json")
        expect(not done.returncode, f"cairn {command}: {done.stderr.decode()}")
        for line in done.stdout.splitlines():
            found.update(fields(f"{command} | ", json.loads(line)))
    return found


def promises(found: set[str]) -> list[str]:
    """The lines to record: one for each field, with its type if that is known."""
    typed = {line.rpartition(": ")[0] for line in found}
    return sorted(line for line in found - typed if not line.endswith("*") and " | : " not in line)


def expect_fields(promised: Iterable[str], found: set[str]) -> None:
    unknown = tuple(line[:-1] + below for line in found if line.endswith("*") for below in (".", "[]", ":"))
    gone = sorted(line for line in set(promised) - found if not line.startswith(unknown))
    expect(not gone, "\n".join(["these fields are gone, or have another type:", *gone]))


def metrics(server: Server) -> set[str]:
    page = Http(server.daemon.ready()["metrics"]).ok("GET", "/metrics")[1].decode()
    found = {f"metric | {name}: {kind}" for name, kind in re.findall(r"(?m)^# TYPE (\w+) (\w+)", page)}
    for name, labels in re.findall(r"(?m)^(\w+)\{(.*)\}", page):
        found.update(f"metric | {name} by {label}" for label in re.findall(r'(\w+)="', labels))
    return found


@contextlib.contextmanager
def new_server(binary: str) -> Iterator[Server]:
    with tempfile.TemporaryDirectory() as scratch, contextlib.chdir(scratch):
        with Server(binary, f"{scratch}/data", "--partitions=2", "--metrics-by-bucket") as server:
            yield server


def record(binary: str, file: Path) -> None:
    with new_server(binary) as server:
        found = printed(server)
        wait_until("the last gauges are set", lambda: any("cairn_worker" in it for it in metrics(server)), pause=0.5)
        found |= metrics(server)
    file.write_text("".join(f"{line}\n" for line in promises(found)))


def check(binary: str, file: Path) -> None:
    promised = set(file.read_text().splitlines())
    promised_metrics = {line for line in promised if line.startswith("metric | ")}
    with new_server(binary) as server:
        expect_fields(promised - promised_metrics, printed(server))
        # Workers set their gauges in their own time.
        with contextlib.suppress(Failed):
            wait_until("all metrics are exported", lambda: promised_metrics <= metrics(server), pause=0.5)
        gone = sorted(promised_metrics - metrics(server))
        expect(not gone, "\n".join(["these metrics are gone:", *gone]))
    print(f"all {len(promised)} fields and metrics are there")


if __name__ == "__main__":
    verbs = {"check": check, "record": record}
    if len(sys.argv) != 4 or sys.argv[1] not in verbs:
        sys.exit(__doc__)
    try:
        verbs[sys.argv[1]](os.path.abspath(sys.argv[2]), Path(sys.argv[3]).resolve())
    except Failed as failure:
        sys.exit(str(failure))
