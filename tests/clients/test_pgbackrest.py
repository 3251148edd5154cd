"""pgBackRest with a real PostgreSQL. It speaks to S3 only over TLS."""

import contextlib
import functools
import os
import shutil
import tempfile
from pathlib import Path

import pytest

from support.programs import program
from support.store import over_tls

# PostgreSQL refuses to run as root.
AS_USER = {"user": "nobody"} if os.geteuid() == 0 else {}

SETTINGS = """\
[global]
repo1-type=s3
repo1-path=/backups
repo1-s3-endpoint=https://localhost:{user.store.port}
repo1-s3-uri-style=path
repo1-s3-region=us-east-1
repo1-s3-bucket={bucket}
repo1-s3-key={user.access_key}
repo1-s3-key-secret={user.secret_key}
repo1-storage-ca-file={home}/authority.pem
repo1-retention-full=1
repo1-bundle=y
start-fast=y
lock-path={home}
spool-path={home}
log-level-file=off

[db]
pg1-path={home}/data
pg1-socket-path={home}
"""


@pytest.fixture
def home(store, main, bucket):
    with tempfile.TemporaryDirectory(prefix="cairn-postgres-") as directory:
        home = Path(directory)
        shutil.copy(store.certificate, home)
        (home / "pgbackrest.conf").write_text(SETTINGS.format(user=main, bucket=bucket, home=home))
        for path in [home, *home.iterdir()] if AS_USER else []:
            shutil.chown(path, **AS_USER)
        yield home


@contextlib.contextmanager
def database(run, home):
    """Runs PostgreSQL on a socket in `home`, and yields a function that runs a statement."""
    options = f"-k {home} -h '' -F -c archive_mode=on -c archive_command='pgbackrest archive-push %p'"
    run("pg_ctl", "start", "--log", "log", "--options", options)
    try:
        yield functools.partial(run, "psql", "--host", home, "postgres", "-Atc")
    finally:
        run("pg_ctl", "stop", "--mode", "immediate")


@pytest.mark.needs("pgbackrest", "postgres")
@over_tls
def test_backup_and_recovery(main, bucket, home):
    run = functools.partial(program(main, home, PGDATA=f"{home}/data", PGBACKREST_CONFIG=f"{home}/pgbackrest.conf",
                                    PGBACKREST_STANZA="db"), **AS_USER)
    run("initdb", "--no-sync", "--wal-segsize=1")
    with database(run, home) as sql:
        run("pgbackrest", "stanza-create")
        run("pgbackrest", "backup", "--type=full")
        sql("create table numbers as select generate_series(1, 1000) n")
        run("pgbackrest", "backup", "--type=incr")
    shutil.rmtree(home / "data")
    run("pgbackrest", "restore", "--type=standby")
    with database(run, home) as sql:
        assert sql("select sum(n) from numbers") == "500500\n"
    run("pgbackrest", "stop")
    run("pgbackrest", "stanza-delete")
    assert main.keys(bucket) == []
