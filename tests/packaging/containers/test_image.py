"""The image, run with `podman run`."""

import os
import shutil
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from container import ACCESS_KEY, BUCKET, DECLARED, IMAGE, SECRET_KEY, Bucket, samples, start

from support.http import Http
from support.image import ROOT, compressed_bytes, podman, run
from support.waiting import wait_until

RESTRICTED = ["--read-only", "--read-only-tmpfs=false", "--cap-drop=all", "--security-opt=no-new-privileges",
              "--passwd=false"]


def test_the_image_is_small_and_has_one_program_with_its_licences() -> None:
    assert compressed_bytes(IMAGE) < 28_000_000
    root = Path(podman("mount", podman("create", IMAGE)))
    assert [file.name for file in root.rglob("*") if file.is_file() and file.stat().st_mode & 0o111] == ["cairn"]
    assert "GNU LESSER GENERAL PUBLIC LICENSE" in (root / "usr/share/doc/cairn/NOTICE").read_text()


def test_a_dynamic_binary_is_not_packaged_as_static(tmp_path: Path) -> None:
    done = run(f"{ROOT}/deploy/package", "--static", "amd64", "--binary", "/bin/sh", "--out", str(tmp_path),
               check=False)
    assert done.returncode == 1 and "is not a static binary" in done.stderr
    assert not list(tmp_path.iterdir())


def test_the_build_context_has_no_build_output_and_no_secret(tmp_path: Path) -> None:
    source = {"Cargo.toml", "crates/cairn/src/main.rs", "deploy/package"}
    others = {"target/cairn", "crates/python/target/a", "cairn-data/secret", "deploy/cairn-data/secret", "deploy/.env"}
    for name in source | others:
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).touch()
    shutil.copy(ROOT / ".dockerignore", tmp_path)
    (tmp_path / "Containerfile").write_text("FROM scratch\nCOPY . /\n")
    podman("build", "--tag", "context", str(tmp_path))
    root = Path(podman("mount", podman("create", "context", "none")))
    assert {name for name in source | others if (root / name).exists()} == source


def test_a_published_port_is_enough() -> None:
    server = start()
    key = server.cli("key", "create", "operator")
    bucket = Bucket(server.url(), key["access_key"], key["secret_key"])
    bucket.client.create_bucket(Bucket=BUCKET)
    bucket.put(objects := samples())
    bucket.verify(objects)
    assert b"<html" in Http(server.url(9001)).ok("GET", "/login")[1]


def test_mc_uses_the_declared_key_and_bucket(tmp_path: Path) -> None:
    url = start(*DECLARED).url()
    (tmp_path / "sent").write_bytes(body := os.urandom(20 << 20))
    for command in (f"alias set store {url} {ACCESS_KEY} {SECRET_KEY}", "ready store", "mb store/more",
                    f"cp {tmp_path}/sent store/{BUCKET}", f"mirror store/{BUCKET} store/more",
                    "anonymous set download store/more"):
        run("mc", "--config-dir", f"{tmp_path}/mc", *command.split())
    assert Http(url).ok("GET", "/more/sent")[1] == body


@pytest.mark.parametrize(("user", "mount", "command"), [
    ("1000670000:0", "/var/lib/cairn", ""),
    ("4321:4321", "/data", "server --data /data"),
])
def test_data_survives_the_container_of_any_user(user: str, mount: str, command: str) -> None:
    options = [*DECLARED, *RESTRICTED, f"--user={user}", f"--volume=data:{mount}"]
    first = start(*options, command=command)
    Bucket(first.url()).put(objects := samples())
    first.remove()
    # Docker gives a new volume the owner and the mode of the image's directory, whoever the user is.
    assert Path(podman("mount", podman("create", IMAGE)) + mount).stat().st_mode & 0o777 == 0o777
    second = start(*options, command=command)
    Bucket(second.url()).verify(objects)
    second.cli("cluster", "status", "--wait", "120s")


def test_the_user_and_the_data_directory_are_those_of_earlier_images(tmp_path: Path) -> None:
    os.chown(tmp_path, 10001, 10001)
    start(f"--volume={tmp_path}:/var/lib/cairn").remove()
    assert (tmp_path / "data/secret").stat().st_uid == 10001


def test_the_image_does_not_override_a_settings_file(tmp_path: Path) -> None:
    (file := tmp_path / "cairn.toml").write_text('[server]\ndata = "/data/own"\n[s3]\nlisten = "127.0.0.1:9100"\n')
    server = start(f"--volume={file}:/cairn.toml", command="server --config /cairn.toml")
    server.cli("ready", "localhost:9100")
    server.cli("user", "show", "operator", "--credentials", "/data/own/credentials.toml")


@pytest.mark.parametrize(("mode", "advice"), [("rw", "runs as user 10001"), ("ro", "mount a writable volume")])
def test_a_volume_that_cannot_be_written_is_explained(tmp_path: Path, mode: str, advice: str) -> None:
    tmp_path.chmod(0o755)
    done = run("podman", "run", f"--volume={tmp_path}:/data:{mode}", IMAGE, "server", "--data", "/data", check=False)
    assert done.returncode and "/data" in done.stderr and advice in done.stderr
    assert not list(tmp_path.iterdir())


def test_a_provider_is_found_in_dns_and_checked_against_the_authorities(tmp_path: Path) -> None:
    run(*"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=provider".split(),
        "-addext", "basicConstraints=critical,CA:FALSE", "-out", f"{tmp_path}/pem", "-keyout", f"{tmp_path}/key")
    (tmp_path / "login").write_text(f'key_id = "{ACCESS_KEY}"\nkey = "{SECRET_KEY}"\n')
    (tmp_path / "login").chmod(0o600)
    (tmp_path / "cairn.toml").write_text(
        f'[[server.buckets]]\nurl = "s3://{BUCKET}/cairn"\nendpoint = "https://provider:9000"\n'
        'key_file = "/files/login"\ncapacity = "1GiB"\nclass = "cold"\n')
    podman("network", "create", "both")
    options = ["--network=both", "--user=0", f"--volume={tmp_path}:/files"]
    start(*options, "--name=provider", command="server --tls-cert /files/pem --tls-key /files/key")
    server = start(*options, "--env=CAIRN_CONFIG=/files/cairn.toml")
    # Without authorities, the server would not even connect.
    wait_until("the certificate is rejected", lambda: "is not trusted: no known authority" in server.log())


def test_a_busy_server_stays_within_256_mib() -> None:
    # A host with more cores runs more threads.
    server = start(*DECLARED, "--memory=256m", "--memory-swap=256m", "--env=TOKIO_WORKER_THREADS=12",
                   "--publish=127.0.0.1::7800")
    metrics = Http(server.url(7800)).ok("GET", "/metrics")[1].decode()
    assert f"cairn_transfer_memory_limit_bytes {(256 << 20) // 3}" in metrics
    bucket, large = Bucket(server.url()), os.urandom(24 << 20)

    def transfer(number: int) -> None:
        small = {f"{number}/{n}": os.urandom(120_000 if n % 2 else 1000) for n in range(120)}
        objects = small if number % 2 else {str(number): large}
        bucket.put(objects)
        bucket.verify(dict(list(objects.items())[:10]))

    with ThreadPoolExecutor(64) as pool:
        list(pool.map(transfer, range(64)))
    print(Path(f"/proc/{server.state()['Pid']}/status").read_text())
    server.remove()
