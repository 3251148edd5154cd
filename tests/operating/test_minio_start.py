"""The binary under the name `minio`. tests/packaging/containers runs whole compose files."""

import json
import os
import subprocess
from pathlib import Path
from typing import Any

import pytest
from botocore.exceptions import ClientError  # type: ignore[import-untyped]
from urllib3 import encode_multipart_formdata

from support.as_minio import KEY, SECRET, SETTINGS, client, link_names, serve
from support.daemon import ANY_PORT, Daemon
from support.http import Http
from support.waiting import eventually_true


@pytest.fixture
def home(tmp_path: Path) -> Path:
    return link_names(tmp_path)


def readable(server: Daemon) -> dict[str, bool]:
    """Uploads with `public-read` to each bucket, and returns whether strangers can read the bucket's objects."""
    s3 = client(server)
    stranger = Http(server.ready()["s3"])
    found = {}
    for name in (bucket["Name"] for bucket in s3.list_buckets()["Buckets"]):
        s3.put_object(Bucket=name, Key=str(server.process.pid), Body=b"data", ACL="public-read")
        keys = [entry["Key"] for entry in s3.list_objects_v2(Bucket=name)["Contents"]]
        statuses = {stranger.ask("GET", f"/{name}/{key}").status for key in keys}
        assert statuses in ({200}, {403}), name
        assert stranger.ask("GET", f"/{name}").status == 403, name
        assert stranger.ask("PUT", f"/{name}/new", body=b"").status == 403, name
        found[name] = statuses == {200}
    return found


def test_only_policies_publish_also_after_a_restart_and_with_cairn_server(home: Path) -> None:
    for name in ("meta", "opened"):
        (home / "data" / name).mkdir(parents=True)
    bitnami = KEY | {"MINIO_DATA_DIR": "data", "MINIO_CERTS_DIR": "certs", "MINIO_UPDATE": "off", "MINIO_APP": "x",
                     "MINIO_DEFAULT_BUCKETS": "plain,assets:public,closed:download"}
    read = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::opened/*"}
    expected = {"assets": True, "opened": True, "closed": False, "made": False, "meta": False, "plain": False}
    with serve(home, "minio server", bitnami) as server:
        s3 = client(server)
        s3.create_bucket(Bucket="made", ACL="public-read-write")
        s3.put_object(Bucket="made", Key="kept", Body=b"kept")
        s3.put_bucket_policy(Bucket="opened", Policy=json.dumps({"Version": "2012-10-17", "Statement": [read]}))
        s3.delete_bucket_policy(Bucket="closed")
        assert readable(server) == expected
        preflight = {"Origin": "http://app.test", "Access-Control-Request-Method": "PUT"}
        for listener, is_allowed in (("s3", True), ("console", False)):
            reply = Http(server.ready()[listener]).ask("OPTIONS", "/plain/key", preflight)
            assert ("access-control-allow-origin" in reply.headers) == is_allowed
        subprocess.run([home / "cairn", "bucket", "create", "cli"], env={"CAIRN_DATA": "data"}, cwd=home, check=True)
        # This reserves the name, without which strangers cannot address the bucket.
        s3.put_bucket_acl(Bucket="cli", ACL="private")
        expected["cli"] = False
    assert 'these variables are ignored: MINIO_APP, MINIO_UPDATE"' in server.log()
    assert SECRET not in server.log()

    with serve(home, "minio server", bitnami) as server:
        assert readable(server) == expected

    ordinary = f"cairn server --data data --swift-listen none --s3-listen {ANY_PORT}"
    with serve(home, ordinary, {}) as server:
        assert client(server).get_object(Bucket="made", Key="kept")["Body"].read() == b"kept"
        assert readable(server) == expected

    with serve(home, ordinary, {"CAIRN_IGNORE_PUBLIC_ACLS": "false"}) as server:
        s3 = client(server)
        s3.delete_public_access_block(Bucket="cli")
        for entry in s3.list_objects_v2(Bucket="cli")["Contents"]:
            s3.delete_object(Bucket="cli", Key=entry["Key"])
        assert readable(server) == expected | {"cli": True}
    assert sorted(path.name for path in (home / "data").iterdir()) == [".cairn", "_cairn", "meta", "opened"]


def test_the_older_key_variables_work_from_a_file(home: Path) -> None:
    (home / "password").write_text(SECRET + "\n")
    variables = {"MINIO_ACCESS_KEY": "app", "MINIO_SECRET_KEY_FILE": "password", "MINIO_DEFAULT_BUCKETS": "own:public"}
    with serve(home, f"minio server --console-address {ANY_PORT} new/data", variables) as server:
        # MinIO's own image does not know Bitnami's variable, so there the bucket is private.
        assert readable(server) == {"own": False}
    assert "variables are ignored" not in server.log()


def test_the_operator_login_needs_a_key_pair(home: Path) -> None:
    command = f"server --data data --swift-listen none --s3-listen {ANY_PORT} --console-listen {ANY_PORT}"
    done = subprocess.run([home / "cairn", *command.split()], env=SETTINGS | {"CAIRN_CONSOLE_KEY_IS_OPERATOR": "on"},
                          cwd=home, capture_output=True, text=True, timeout=60)
    assert done.returncode == 2 and "needs a key pair: set CAIRN_S3_ACCESS_KEY" in done.stderr, done.stderr
    assert not (home / "data").exists()


@pytest.mark.parametrize(("arguments", "variables", "files", "cause", "remedy"), [
    ("data", {}, "", "no default password", "MINIO_ROOT_PASSWORD: "),
    ("data", {"MINIO_ROOT_USER": "app"}, "", "MINIO_ROOT_PASSWORD: the variable is not set", "a key needs"),
    ("data", KEY | {"MINIO_ROOT_PASSWORD": "short"}, "", "MINIO_ROOT_PASSWORD", "8"),
    ("data", KEY, ".minio.sys/format.json photos/cat/xl.meta", "MinIO's data cannot be read", "format.json"),
    ("data", KEY, "photos/2026/cat.jpg", 'photos" has files', "mc mirror"),
    ("data", KEY, "meta/node.json .cairn/meta/node.json", "two stores", "move one"),
    ("http://127.0.0.1:0/data{1...4}", KEY, "", "several servers", "cluster.md"),
    ("data", KEY, "_cairn/meta/node.json .cairn/meta/node.json", "two stores", "move one"),
    ("data/{1...2}", KEY, "1/_cairn/meta/node.json 2/.cairn/meta/node.json", "two stores", "leave out"),
    ("data/{1...2}", KEY, "2/.minio.sys/format.json", "MinIO's data cannot be read", "format.json"),
    ("data{1..4}", KEY, "", "no range", "three dots"),
    ("data data/inner", KEY, "", "are nested", "separate directory"),
    ("data{1...4}", KEY | {"CAIRN_VOLUMES": "other"}, "", "CAIRN_VOLUMES", "in one place"),
    ("data", KEY | {"MINIO_VOLUMES": "other"}, "", "MINIO_VOLUMES", "remove one"),
    ("data", {"MINIO_ROOT_USER_FILE": "access_key"}, "", "MINIO_ROOT_USER_FILE is ignored", "no default password"),
    ("data", KEY | {"MINIO_IDENTITY_LDAP_LOOKUP_BIND_PASSWORD": SECRET}, "", "MINIO_IDENTITY_LDAP_", "OpenID Connect"),
    ("data", KEY | {"MINIO_KMS_AUTO_ENCRYPTION": "on"}, "", "MINIO_KMS_AUTO_ENCRYPTION", "default encryption"),
    ("data", KEY | {"MINIO_API_ROOT_ACCESS": "off"}, "", "MINIO_API_ROOT_ACCESS", "cairn server"),
    ("data", KEY | {"MINIO_SCHEME": "https"}, "", "MINIO_SCHEME", "public.crt"),
    ("data", KEY | {"MINIO_DOMAIN": "s3..test"}, "", "MINIO_DOMAIN", "s3.example.net"),
    ("", KEY | {"MINIO_DATA_DIR": "data", "MINIO_CERTS_DIR": "certs", "MINIO_DEFAULT_BUCKETS": "one:open"}, "",
     "MINIO_DEFAULT_BUCKETS", "NAME:download"),
    ("data --address 9000", KEY, "", "--address", "HOST:PORT"),
    ("--anonymous data", KEY, "", "cannot hide names", "Remove --anonymous"),
    ("data --ftp address=127.0.0.1:0", KEY, "", "no FTP", "rclone serve"),
])
def test_bad_input_changes_nothing(home: Path, arguments: str, variables: dict[str, str], files: str, cause: str,
                                   remedy: str) -> None:
    for number, name in enumerate(files.split(), 1):
        path = home / "data" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        identity = {"format": 2, "id": number, "cluster": f"{number:032x}", "partitions": 2, "founding": []}
        path.write_text(json.dumps(identity) if path.name == "node.json" else "")

    def snapshot() -> dict[Path, int]:
        return {path: path.lstat().st_mtime_ns for path in home.rglob("*")}

    before = snapshot()
    done = subprocess.run([home / "minio", "server", *arguments.split()], env=SETTINGS | variables, cwd=home,
                          capture_output=True, text=True, timeout=60)
    assert done.returncode == 2 and cause in done.stderr and remedy in done.stderr, done.stderr
    assert SECRET not in done.stderr
    assert snapshot() == before


def check_leading_slashes(s3: Any) -> None:
    def keys() -> list[str]:
        return [entry["Key"] for entry in s3.list_objects_v2(Bucket="files").get("Contents", [])]

    statements = [{"Effect": effect, "Principal": "*", "Action": "s3:GetObject",
                   "Resource": f"arn:aws:s3:::files/{path}"}
                  for effect, path in (("Allow", "*"), ("Deny", "private/*"))]
    s3.put_bucket_policy(Bucket="files", Policy=json.dumps({"Version": "2012-10-17", "Statement": statements}))
    s3.put_object(Bucket="files", Key="/open", Body=b"data")
    s3.copy_object(Bucket="files", Key="//private/copy", CopySource="files//open")
    form = s3.generate_presigned_post("files", "/form")
    body, content_type = encode_multipart_formdata(form["fields"] | {"file": ("name", b"data")})
    stranger = Http(s3.meta.endpoint_url)
    assert stranger.ask("POST", "/files", {"Content-Type": content_type}, body=body).status == 204
    assert keys() == ["form", "open", "private/copy"]
    assert stranger.ask("GET", "/files//open").status == 200
    assert stranger.ask("GET", "/files///private/copy").status == 403
    s3.delete_object(Bucket="files", Key="/open")
    s3.delete_objects(Bucket="files", Delete={"Objects": [{"Key": "/form"}, {"Key": "/private/copy"}]})
    assert keys() == []


def test_keys_lose_leading_slashes_also_with_cairn_server(home: Path) -> None:
    (home / "data/files").mkdir(parents=True)
    with serve(home, f"minio server --console-address {ANY_PORT} data", KEY) as server:
        check_leading_slashes(client(server))
    with serve(home, f"cairn server --data data/.cairn --swift-listen none --s3-listen {ANY_PORT}", {}) as server:
        check_leading_slashes(client(server))


def test_a_listed_key_with_a_leading_slash_never_reaches_another_object(home: Path) -> None:
    (home / "data/files").mkdir(parents=True)
    with serve(home, f"minio server --console-address {ANY_PORT} data", KEY) as server:
        s3 = client(server)
        s3.put_object(Bucket="files", Key="//")
        s3.put_object(Bucket="files", Key="/a", Body=b"kept")
        subprocess.run([home / "cairn", "object", "put", "files", "/a", "-"], input=b"other",
                       env={"CAIRN_DATA": "data"}, cwd=home, check=True)
        for call, arguments in ((s3.delete_object, {"Key": "/a"}), (s3.put_object, {"Key": "/a"}),
                                (s3.delete_objects, {"Delete": {"Objects": [{"Key": "/a"}]}}),
                                (s3.copy_object, {"Key": "copy", "CopySource": "files//a"})):
            with pytest.raises(ClientError, match="ambiguous"):
                call(Bucket="files", **arguments)
        assert s3.get_object(Bucket="files", Key="a")["Body"].read() == b"kept"


def test_an_ordinary_store_named_like_the_hidden_one_keeps_leading_slashes(home: Path) -> None:
    variables = {"CAIRN_S3_ACCESS_KEY": "app", "CAIRN_S3_SECRET_KEY": SECRET, "CAIRN_S3_BUCKETS": "files"}
    with serve(home, f"cairn server --data .cairn --swift-listen none --s3-listen {ANY_PORT}", variables) as server:
        s3 = client(server)
        s3.put_object(Bucket="files", Key="/a")
        assert s3.list_objects_v2(Bucket="files")["Contents"][0]["Key"] == "/a"


@pytest.mark.needs("curl")
def test_the_script_for_mc_uploads_with_the_key_of_the_servers_file(home: Path) -> None:
    (home / "data/files").mkdir(parents=True)
    (home / "icons/deep").mkdir(parents=True)
    (home / "icons/a b+ü%.PNG").write_bytes(b"image")
    (home / "icons/deep/empty").touch()
    (home / "config.env").write_text(f"# The key\r\nexport MINIO_ROOT_USER=app\r\nMINIO_ROOT_PASSWORD='{SECRET}'\r\n")
    variables = {"MINIO_CONFIG_ENV_FILE": "config.env", "MINIO_ROOT_USER": "overridden"}
    with serve(home, "minio server data", variables) as server:
        s3 = client(server)

        def mc(*words: str) -> subprocess.CompletedProcess[str]:
            script = Path(__file__).parents[2] / "deploy/compat/mc"
            # The alias `local` has the default address, which is not this server's.
            (home / "mc").write_text(script.read_text().replace("http://127.0.0.1:9000", s3.meta.endpoint_url)
                                     .replace("/run/cairn", str(home)))
            return subprocess.run(["bash", "mc", *words], env=variables | {"PATH": os.environ["PATH"]}, cwd=home,
                                  capture_output=True, text=True, timeout=60)

        for command in ("cp --recursive icons/ local/files/inside/", "cp -r icons local/files",
                        "cp config.env local/files/renamed", "cp config.env local/files/folder/"):
            done = mc(*command.split())
            assert done.returncode == 0, done.stderr
        assert [entry["Key"] for entry in s3.list_objects_v2(Bucket="files")["Contents"]] == [
            "folder/config.env", "icons/a b+ü%.PNG", "icons/deep/empty", "inside/a b+ü%.PNG", "inside/deep/empty",
            "renamed"]
        image = s3.get_object(Bucket="files", Key="inside/a b+ü%.PNG")
        assert (image["ContentType"], image["Body"].read()) == ("image/png", b"image")
        for command, cause in {"cp icons local/files": "add --recursive", "cp mc local/missing": "NoSuchBucket",
                               "cp local/files/renamed local/files/copy": "no local file",
                               "cp local/files/renamed ./copy": "not supported",
                               "ls -r local/files": "not supported"}.items():
            done = mc(*command.split())
            assert done.returncode == 1 and cause in done.stderr, command


def test_settings_without_effect_get_a_warning(home: Path) -> None:
    (home / "password").write_text(SECRET)
    variables = {"MINIO_ROOT_USER": "app", "MINIO_ROOT_USER_FILE": "access_key", "MINIO_ROOT_PASSWORD": "overridden",
                 "MINIO_ROOT_PASSWORD_FILE": "password", "MINIO_CONFIG_ENV_FILE": "config.env",
                 "MINIO_DOMAIN": "localhost:9000", "MINIO_AUDIT_WEBHOOK_ENDPOINT": "http://audit.invalid"}
    with serve(home, "minio server data --config-dir config -S certs --memlimit 1G", variables) as server:
        assert client(server).list_buckets()["Buckets"] == []
        assert f"API: {server.ready()['s3']}" in server.log()
        reply = Http(server.ready()["s3"]).ask("GET", "/")
        assert reply.status == 403 and b"AccessDenied" in reply.body
    warnings = "".join(line for line in server.log().splitlines() if "ignored" in line)
    for name in (*list(variables)[1:], "--config-dir", "--certs-dir", "--memlimit"):
        assert name in warnings


def test_only_abandoned_uploads_without_a_rule_are_aborted(home: Path) -> None:
    with serve(home, "minio server data", KEY | {"MINIO_API_STALE_UPLOADS_EXPIRY": "0h0m1s"}) as server:
        s3 = client(server)
        s3.create_bucket(Bucket="files")
        rule = {"Status": "Enabled", "Filter": {"Prefix": "a/"},
                "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 7}}
        s3.put_bucket_lifecycle_configuration(Bucket="files", LifecycleConfiguration={"Rules": [rule]})
        for key in ("a/has a rule", "b/abandoned"):
            s3.create_multipart_upload(Bucket="files", Key=key)

        def open_uploads() -> list[str]:
            return [entry["Key"] for entry in s3.list_multipart_uploads(Bucket="files").get("Uploads", [])]

        eventually_true(lambda: "b/abandoned" not in open_uploads())
        assert open_uploads() == ["a/has a rule"]
