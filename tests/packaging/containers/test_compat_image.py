"""The compatibility image: its scripts and its refusals."""

import json
from pathlib import Path

import pytest
from container import ACCESS_KEY, BUCKET, COMPAT_IMAGE, SECRET_KEY, Bucket, start

from support.image import ROOT, podman, run

pytestmark = pytest.mark.usefixtures("compat_image")

KEY = [f"--env=MINIO_ROOT_USER={ACCESS_KEY}", f"--env=MINIO_ROOT_PASSWORD={SECRET_KEY}"]
LDAP = "MINIO_IDENTITY_LDAP_SERVER_ADDR"


@pytest.mark.parametrize(("options", "directory", "file", "words"), [
    pytest.param([], "/data", None, ["MINIO_ROOT_USER", "MINIO_ROOT_PASSWORD"], id="no key"),
    pytest.param(KEY, "/data", ".minio.sys/format.json", ["MinIO's data", "format.json"], id="broken drive"),
    pytest.param(KEY, "http://127.0.0.{1...4}/data", None, ["server", "cluster.md"], id="several servers"),
    pytest.param(KEY, "/data", "photos/cat.jpg", ["/data/photos", "upload"], id="files in a bucket"),
    pytest.param([*KEY, f"--env={LDAP}=127.0.0.1:636"], "/data", None, [LDAP, "remove"], id="LDAP"),
])
def test_bad_input_is_explained_and_changes_nothing(
    tmp_path: Path, options: list[str], directory: str, file: str | None, words: list[str]
) -> None:
    def files() -> dict[Path, int]:
        return {path: path.stat().st_ctime_ns for path in [tmp_path, *tmp_path.rglob("*")]}

    if file:
        (tmp_path / file).parent.mkdir()
        (tmp_path / file).write_text("{}")
    before = files()
    done = run("podman", "run", "--network=none", "--timeout=30", f"--volume={tmp_path}:/data", *options, COMPAT_IMAGE,
               "server", directory, check=False)
    assert done.returncode in (1, 2)
    for word in words:
        assert word.lower() in done.stderr.lower()
    assert files() == before


def test_a_service_without_volumes_stores_in_an_anonymous_one() -> None:
    server = start(*KEY, image=COMPAT_IMAGE)
    (mount,) = json.loads(podman("inspect", server.name))[0]["Mounts"]
    assert Path(mount["Source"], "_cairn/meta/node.json").exists()
    assert podman("exec", server.name, "wget", "-qO-", "http://127.0.0.1:9000/minio/health/live").strip() == "live"


def test_the_entry_point_chooses_the_program(tmp_path: Path) -> None:
    for name in ("minio", "cairn"):
        (tmp_path / name).write_text(f'#!/bin/sh\necho {name} "$@"\n')
        (tmp_path / name).chmod(0o755)

    def started(command: str, data: str = "") -> str:
        script = f"{ROOT}/deploy/compat/entrypoint"
        return run(script, *command.split(), PATH=str(tmp_path), CAIRN_DATA=data).stdout.strip()

    assert started("") == started("server") == started("minio server") == "minio server"
    for command in ("server /data", "server --quiet data", "--certs-dir=/certs server --address :1 /data"):
        assert started(command) == started(command, "/other") == f"minio {command}"
    for command in ("server --data /data", "server --private-buckets --data=/data", "--json bucket show server", "-V"):
        assert started(command) == f"cairn {command}"
    assert started("server --listen :1", "/data") == "cairn server --listen :1"


def test_the_script_for_mc() -> None:
    secret = 'a"b\\c:d@e$f&g'
    options = [f"--env=CAIRN_S3_ACCESS_KEY={ACCESS_KEY}", f"--env=CAIRN_S3_SECRET_KEY={secret}", "--user=4321",
               f"--env=MC_HOST_variable=http://{ACCESS_KEY}:{secret}@localhost:9000"]
    server = start(*options, image=COMPAT_IMAGE, command="server --data /data --s3-listen 0.0.0.0:9000")

    def mc(command: str) -> str:
        return podman("exec", server.name, "mc", *command.split())

    assert "is ready" in mc("ready local")
    mc(f"alias set own http://localhost:9000/ {ACCESS_KEY} {secret} --api S3v4")
    mc(f"mb own/{BUCKET}")
    mc(f"mb -p variable/{BUCKET} local/more/")
    Bucket(server.url(), secret_key=secret).put({"a <b>+ü\\n%": b"abc", "folder/c": b""})
    assert [line.split("]")[1].strip() for line in mc(f"ls own/{BUCKET}").splitlines()] == [
        "3B a <b>+ü\\n%", "0B folder/"]
    for command, cause in {
        f"alias set wrong http://localhost:9000 {ACCESS_KEY} wrong-secret": "SignatureDoesNotMatch",
        "ready wrong": "no alias",
        f"mb own/{BUCKET}": "already exists",
        "mb -p own/x": "InvalidBucketName",
        "mb --with-lock own/locked": "--with-lock is not supported",
        "ls own/missing": "NoSuchBucket",
        f"anonymous set download own/{BUCKET}": "the real mc",
        "admin group list own": "the real mc",
    }.items():
        with pytest.raises(RuntimeError, match=cause):
            mc(command)
    assert [line.split()[-1] for line in mc("ls local").splitlines()] == ["more/", f"{BUCKET}/"]
