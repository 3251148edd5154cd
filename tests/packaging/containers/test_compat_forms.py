"""Compose files for MinIO, run with the real MinIO, and with only the image changed."""

import os
import re
import shutil
import tempfile
from dataclasses import dataclass
from pathlib import Path

import pytest
from compose import Compose, service
from container import ACCESS_KEY, BUCKET, COMPAT_IMAGE, SECRET_KEY, Bucket, example, samples

from support.http import Http
from support.image import podman, run
from support.waiting import wait_until

HERE = Path(__file__).parent
MINIO_IMAGE = "minio/minio"
PUBLIC_BUCKET = "assets"
ORIGIN = "http://app.example"

# boto3 would retry a closed port for many minutes.
pytestmark = pytest.mark.timeout(120, func_only=True)


@dataclass
class Form:
    """A file in forms/, and what its author expects."""

    name: str
    buckets: tuple[str, ...] = ()
    port: int = 9000
    console_port: int | None = None
    access_key: str = ACCESS_KEY
    secret_key: str = SECRET_KEY
    region: str = "us-east-1"

    def text(self) -> str:
        return (HERE / f"forms/{self.name}.yaml").read_text()


FORMS = [
    Form("server", (BUCKET, PUBLIC_BUCKET), console_port=9001),
    Form("flags-first", port=9100, console_port=9101),
    Form("shell", (BUCKET, "meta", "volumes"), access_key="minioadmin", secret_key="minioadmin"),
    Form("variables", (BUCKET,), region="eu-west-1"),
    Form("entry-point", console_port=9001),
    Form("mc-inside", (BUCKET,)),
    Form("bitnami", (BUCKET, PUBLIC_BUCKET), port=9100, console_port=9101),
    Form("bitnami-older", (BUCKET, PUBLIC_BUCKET), console_port=9001),
]


@pytest.fixture(scope="module", autouse=True)
def minio_images(compat_image: None) -> None:
    with tempfile.TemporaryDirectory(prefix="cairn-image-") as context:
        shutil.copy(os.environ["CAIRN_TEST_MINIO"], f"{context}/minio")
        shutil.copy(shutil.which("mc") or "mc", context)
        for program in ("mc", "minio"):
            podman("build", "--network=none", f"--file={HERE}/Containerfile.minio", f"--target={program}",
                   f"--tag=minio/{program}", context)


def answers(url: str, path: str) -> bool:
    try:
        return Http(url).ask("GET", path).status == 200
    except ConnectionError:
        return False


def start(compose: Compose, form: Form) -> Bucket:
    compose("up --wait --pull never minio")
    url = service("minio").url(form.port)
    # Some files have no health check, or one that only connects.
    wait_until("the store is ready", lambda: answers(url, "/minio/health/cluster"))
    return Bucket(url, form.access_key, form.secret_key, form.region)


def check_anonymous_access(bucket: Bucket, form: Form) -> None:
    stranger = Http(bucket.url)
    assert stranger.ask("GET", f"/{BUCKET}/acl").status == 403
    preflight = {"Origin": ORIGIN, "Access-Control-Request-Method": "PUT"}
    assert stranger.ok("OPTIONS", f"/{BUCKET}/new", preflight)[0]["access-control-allow-origin"] == ORIGIN
    if PUBLIC_BUCKET in form.buckets:
        bucket.client.put_object(Bucket=PUBLIC_BUCKET, Key="logo", Body=b"logo")
        assert stranger.ok("GET", f"/{PUBLIC_BUCKET}/logo")[1] == b"logo"
        assert stranger.ask("PUT", f"/{PUBLIC_BUCKET}/logo", body=b"").status == 403


def check(compose: Compose, form: Form, text: str) -> None:
    (host_directory := compose.file.parent / "data").mkdir()
    os.chown(host_directory, 1000, 1000)
    compose.load(text)
    bucket = start(compose, form)
    if "setup:" in text:
        # On Podman, Compose would replace the server, which then has another port.
        compose("run --rm --no-deps --pull never setup")
    assert {entry["Name"] for entry in bucket.client.list_buckets()["Buckets"]} == set(form.buckets)
    if not form.buckets:
        bucket.client.create_bucket(Bucket=BUCKET)
    bucket.put(objects := samples())
    bucket.client.put_object(Bucket=BUCKET, Key="acl", Body=b"private", ACL="public-read")
    check_anonymous_access(bucket, form)

    compose("down")
    bucket = start(compose, form)
    bucket.verify(objects)
    check_anonymous_access(bucket, form)
    host = bucket.url.replace("//", f"//{form.access_key}:{form.secret_key}@")
    assert run("mc", "cat", f"store/{BUCKET}/acl", MC_HOST_store=host).stdout == "private"
    if form.console_port:
        console = service("minio").url(form.console_port)
        wait_until("the console answers", lambda: answers(console, "/login"))


@pytest.mark.parametrize("form", [form for form in FORMS if MINIO_IMAGE in form.text()], ids=lambda form: form.name)
def test_with_the_real_minio(compose: Compose, form: Form) -> None:
    check(compose, form, form.text())


@pytest.mark.parametrize("form", FORMS, ids=lambda form: form.name)
def test_with_only_the_image_changed(compose: Compose, form: Form) -> None:
    check(compose, form, re.sub(r"image: \w+/minio", f"image: {COMPAT_IMAGE}", form.text()))
    assert f"{BUCKET}/" in podman("exec", service("minio").name, "mc", "ls", "local").split()
    if form.console_port:
        assert f":{form.console_port}/enter#" in podman("exec", service("minio").name, "cairn", "console")


def test_the_manual_changes_one_line_and_leads_to_the_ordinary_image(compose: Compose) -> None:
    lines = example("move-from-minio.md", "Replace MinIO in a compose file", "diff").splitlines(keepends=True)
    assert [line[0] for line in lines if line[0] != " "] == ["-", "+"]
    compose.load("".join(line[1:] for line in lines if line[0] != "-"))
    compose.up()
    bucket = Bucket(service("minio").url())
    bucket.client.create_bucket(Bucket=BUCKET)
    bucket.put(objects := samples())
    bucket.client.put_object(Bucket=BUCKET, Key="before", Body=b"", ACL="public-read")

    host = bucket.url.replace("//", f"//{ACCESS_KEY}:{SECRET_KEY}@")
    admin = run("mc", "admin", "group", "add", "store", "new", "member", MC_HOST_store=host, check=False)
    assert admin.returncode and "cairn iam group create" in admin.stderr

    # The bucket must stay private even without the setting.
    section = "move-from-minio.md", "Switch to the ordinary image"
    for command in example(*section, "sh").splitlines():
        compose(command.removeprefix("docker compose "))
    compose.load(example(*section, "yaml").replace('PUBLIC_ACLS: "true"', 'PUBLIC_ACLS: "false"'))
    compose.up()
    bucket = Bucket(service("minio").url())
    bucket.verify(objects)
    bucket.client.put_object(Bucket=BUCKET, Key="after", Body=b"", ACL="public-read")
    for key in ("before", "after"):
        assert Http(bucket.url).ask("GET", f"/{BUCKET}/{key}").status == 403
    assert "/enter#" in compose("exec minio cairn console")
