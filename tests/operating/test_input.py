"""Variables, files and data directories as people really have them."""

import json
import os
import pathlib
import subprocess

import pytest

from support.build import binary
from support.data import content
from support.store import MIB, Store
from support.temporary import FREE_PORTS
from support.waiting import eventually_true


def refused_start(directory, **variables):
    """The message of a server that must not start."""
    environment = FREE_PORTS | {"CAIRN_DATA": str(directory / "data")} | variables
    done = subprocess.run([binary(), "server"], cwd=directory, env=environment, capture_output=True, text=True,
                          timeout=60, check=False)
    assert done.returncode, done.stderr
    return done.stderr


def warnings(store):
    return [line for line in store.log().splitlines() if " WARN " in line]


def test_variables_are_understood_or_named():
    store = Store()
    store.environment |= {
        "CAIRN_VOLUMES": f"{store.directory}/disk{{01...03}} {store.directory}/extra\r", "CAIRN_PARTITIONS": '"1"',
        "CAIRN_PRIVATE_BUCKETS": "On", "CAIRN_HASH_DOWNLOADS": "1 ", "CAIRN_S3_REGION": "", "CAIRN_APPLY": "",
        "CAIRN_S3_BUCKETS": "'one,two'\r", "CAIRN_S3_ACCESS_KEY": "app", "CAIRN_S3_SECRET_KEY": '"change-me"',
        "CAIRN_S3_PRIVATE_BUCKETS": "true", "CAIRN_ROOT_USER": "app", "CAIRN_META": "127.0.0.1:1",
        "CAIRN_PORT": "tcp://10.0.0.1:9000", "CAIRN_PORT_9000_TCP_ADDR": "10.0.0.1",
        "CAIRN_S3_SERVICE_HOST": "10.0.0.1", "CAIRN_TEST_BIN": "cairn", "CAIRN_ACCOUNT": "default"}
    with store:
        volumes = sorted(path.parent.name for path in pathlib.Path(store.directory).glob("*/volume.json"))
        assert volumes == ["disk01", "disk02", "disk03", "extra"]
        assert store.user("default:admin").s3.get_public_access_block(Bucket="two")
        expected = ["CAIRN_APPLY is empty", "CAIRN_S3_REGION is empty", "CAIRN_META is ignored: `cairn server`",
                    "CAIRN_PARTITIONS has quotes", "CAIRN_S3_BUCKETS has quotes", "CAIRN_S3_SECRET_KEY has quotes",
                    "did you mean CAIRN_PRIVATE_BUCKETS?", "did you mean CAIRN_S3_ACCESS_KEY?"]
        lines = [line for line in warnings(store) if "CAIRN_" in line]
        assert [text for text in expected if not any(text in line for line in lines)] == []
        assert len(lines) == len(expected), lines
        assert "change-me" not in store.log()


@pytest.mark.parametrize(("name", "value"), [
    ("CAIRN_PRIVATE_BUCKETS", "maybe"), ("CAIRN_S3_REGION", "eu west"), ("CAIRN_S3_URL", "s3.example.net"),
    ("CAIRN_CACHE", "much"), ("CAIRN_IDLE_TIMEOUT", "1ms"), ("CAIRN_APPLY", "missing.toml"), ("CAIRN_LISTEN", "7800"),
    ("CAIRN_VOLUMES", "disk{1..4}"), ("CAIRN_VOLUMES", "./disk{1,2}"), ("CAIRN_DATA", "data{1...4}"),
    ("CAIRN_PEERS", ""), ("CAIRN_CLUSTER_TLS", "true"), ("CAIRN_PARTITIONS", "0"),
    ("CAIRN_TOKEN_LIFETIME", "0"), ("CAIRN_VOLUMES", '"a","b"')])
def test_an_error_names_its_variable(tmp_path, name, value):
    assert name in refused_start(tmp_path, **{name: value}).split("error: ")[-1]


FOLDERS = ["@eaDir", "#recycle", ".snapshot", "lost+found"]
FILES = [".DS_Store", "Thumbs.db", ".nfs000000000001"]


def litter(root):
    """Adds what a NAS and its clients do to every directory, but only to a few of a volume's chunk directories."""
    for folder, names, files in list(os.walk(root)):
        path = pathlib.Path(folder)
        is_foreign = set(path.parts) & set(FOLDERS)
        if is_foreign or path.parent.name == "chunks" and not files and path.name > "02":
            continue
        for name in set(FOLDERS) - set(names):
            (path / name).mkdir()
            (path / name / "index").write_text("foreign")
        for name in FILES + [f"._{name}" for name in files if not name.startswith(".")]:
            (path / name).write_text("foreign")


def count_litter(root):
    paths = (pathlib.Path(folder, name) for folder, _, files in os.walk(root) for name in files)
    return sum(path.stat().st_size == len("foreign") for path in paths)


def test_a_store_lives_among_the_files_of_a_nas():
    store = Store("--volume", "data/a", "--volume", "data/b", "--partitions", "1", "--snapshot-log", "64KiB")
    data = pathlib.Path(store.data)
    for name in ("a", "b", "meta"):
        (data / name).mkdir(parents=True)
    litter(data)
    with store:
        s3 = store.user().s3
        s3.create_bucket(Bucket="photos")
        s3.put_object(Bucket="photos", Key="large", Body=content(1, MIB))
        for number in range(4):
            s3.put_object(Bucket="photos", Key=f"small{number}", Body=content(number, 100_000))
        eventually_true(lambda: list(data.glob("meta/**/*.snapshot")))
        # The indexes are rebuilt after a crash.
        store.process.kill()
        store.stop()
        # Earlier releases took a pattern for the name of one directory.
        (data / "b").rename(data / "b{1...4}")
        store.options[store.options.index("data/b")] = "data/b{1...4}"
        litter(data)
        littered = count_litter(data)
        store.log_file.write_text("")

        store.start()
        assert store.user().client().get_object(Bucket="photos", Key="large")["Body"].read() == content(1, MIB)
        store.cairn("cluster", "status", "--wait", "60s")
        assert not (data / "b1").exists()
        assert store.stop() == 0
        assert count_litter(data) == littered
        assert sum("the volume has entries of other programs" in line for line in warnings(store)) == 2
        assert "damaged" not in store.log()
        assert len(warnings(store)) < 10


@pytest.mark.needs("bindfs")
@pytest.mark.parametrize(("options", "variable", "lack"), [
    (["--perms=0755", "--chmod-ignore"], "CAIRN_DATA", "cannot keep a file private"),
    (["--rename-deny"], "CAIRN_VOLUMES", "file system cannot rename")])
def test_an_unsuitable_file_system_is_named_at_the_first_start(tmp_path, options, variable, lack):
    for name in ("real", "share"):
        (tmp_path / name).mkdir()
    subprocess.run(["bindfs", "--no-allow-other", *options, "real", "share"], cwd=tmp_path, check=True)
    try:
        assert lack in refused_start(tmp_path, **{variable: str(tmp_path / "share")})
    finally:
        subprocess.run(["fusermount", "-u", tmp_path / "share"], check=True)


CORS = {"AllowedOrigins": ["https://app.example"], "AllowedMethods": ["GET", "PUT"]}
EXPIRY = {"ID": "old", "Status": "Enabled", "Filter": {"Prefix": "tmp/"}, "Expiration": {"Days": 3}}


def apply(store, folder, bucket, field, data, *options, code=0):
    (folder / "file.json").write_bytes(data if isinstance(data, bytes) else json.dumps(data, indent=1).encode())
    (folder / "store.toml").write_text(f'account.main.bucket.{bucket}.{field} = "file.json"')
    return store.cairn("apply", folder / "store.toml", *options, code=code).decode()


def test_files_load_as_they_are_published(store, s3, bucket, tmp_path):
    apply(store, tmp_path, bucket, "cors_file", [CORS])
    apply(store, tmp_path, bucket, "lifecycle_file", [EXPIRY | {"Transitions": []}])
    statement = {"Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": f"arn:aws:s3:::{bucket}/*"}
    apply(store, tmp_path, bucket, "policy_file", {"Policy": json.dumps({"Statement": [statement]})})
    windows = json.dumps([CORS], indent=1).replace("\n", "\r\n")
    for form in (CORS, {"CORSRules": [CORS]}, {"CORSConfiguration": {"CORSRules": [CORS]}},
                 windows.encode("utf-16"), windows.encode("utf-8-sig")):
        assert apply(store, tmp_path, bucket, "cors_file", form) == "no changes\n"
    assert apply(store, tmp_path, bucket, "lifecycle_file", {"Rules": [EXPIRY]}) == "no changes\n"
    assert apply(store, tmp_path, bucket, "policy_file", {"Statement": [statement]}, "--plan")


@pytest.mark.parametrize(("field", "data", "expected"), [
    ("cors_file", [CORS, CORS | {"AllowedOrigins": ["https://a.example/"]}], 'rule 2: the origin "https://a.example/"'),
    ("cors_file", {"CORSRules": [CORS | {"AllowedOrigins": ["https://a.example/"]}]}, "rule 1: the origin"),
    ("cors_file", b'[{"AllowedOrigins": ["a"],\n"AllowedOrigins": ["b"]}]', "is repeated at line 2"),
    ("cors_file", '[{"AllowedOrigins":\n[\u201c*\u201d]}]'.encode(), "line 2 has a typographic quotation mark"),
    ("lifecycle_file", {"Rules": [EXPIRY, EXPIRY | {"Expiration": {"days": 3}}]}, 'rule 2: "days" is not known')])
def test_an_error_names_the_file_and_the_place(store, tmp_path, field, data, expected):
    message = apply(store, tmp_path, "unused", field, data, code=2)
    assert "file.json: " in message
    assert expected in message
    assert "XML" not in message


def test_a_name_with_a_variable_is_rejected(store, tmp_path):
    (tmp_path / "store.toml").write_text('[account.main.user.u.keys."${KEY_ID}"]\nenabled = true')
    message = store.cairn("apply", tmp_path / "store.toml", code=2)
    assert b'store.toml:1: the name "${KEY_ID}" has a variable' in message


def test_a_class_that_is_away_delays_no_other_rule():
    warm = '"w1", "w2", "w3"'
    store = Store("--lifecycle-day", "1s", "--volume-silence", "3s",
                  settings=f'[server]\nvolumes = [{warm}, {{ path = "cold", class = "cold" }}]')
    with store:
        store.cairn("policy", "set", "GLACIER_IR", "plain/nb_copy=1", "--class", "cold")
        user = store.user()
        bucket = user.bucket()
        for key in ["data/a", "tmp/a"]:
            user.s3.put_object(Bucket=bucket, Key=key, Body=b"x")
        upload = user.s3.create_multipart_upload(Bucket=bucket, Key="tmp/b")
        store.stop()
        pathlib.Path(store.directory, "cairn.toml").write_text(f"[server]\nvolumes = [{warm}]")
        store.start()
        s3 = user.client()
        eventually_true(lambda: store.json("cluster", "status")["volumes"]["down"])
        move = {"Filter": {"Prefix": "data/"}, "Transitions": [{"Days": 0, "StorageClass": "GLACIER_IR"}]}
        # A pass reaches the uploads only after the versions.
        abort = {"Filter": {"Prefix": "tmp/"}, "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 1}}
        rules = [{"Status": "Enabled", **rule} for rule in (move, abort)]
        s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": rules})
        eventually_true(lambda: upload["UploadId"] not in str(s3.list_multipart_uploads(Bucket=bucket)), 20)


def test_a_pattern_of_volumes_is_expanded():
    store = Store()
    store.environment["CAIRN_VOLUMES"] = f"{store.directory}/disk{{1...4}}"
    with store:
        volumes = sorted(path.parent.name for path in pathlib.Path(store.directory).glob("*/volume.json"))
        assert volumes == ["disk1", "disk2", "disk3", "disk4"]


def test_an_unknown_variable_is_named():
    names = ["CAIRN_S3_PRIVATE_BUCKETS", "CAIRN_VOLUME", "CAIRN_S3_BUCKET", "CAIRN_ROOT_USER"]
    store = Store()
    store.environment |= dict.fromkeys(names, "true")
    with store:
        assert [name for name in names if not any(name in line for line in warnings(store))] == []


def test_a_key_with_a_variable_for_its_id_is_not_planned(store, tmp_path):
    (secret := tmp_path / "secret").touch(0o600)
    secret.write_text("a-secret-of-some-length")
    (tmp_path / "store.toml").write_text(
        '[account.main.user.u]\nbase_role = "reader"\nkeys."${KEY_ID}".secret.file = "secret"')
    assert b"has a variable" in store.cairn("apply", tmp_path / "store.toml", "--plan", code=2)


@pytest.mark.parametrize("stray", ["tmp/@eaDir/index", "chunks/{:02x}/Thumbs.db"])
def test_strays_in_every_volume_cost_one_warning_each(stray):
    with Store() as store:
        store.stop()
        for volume in pathlib.Path(store.data).glob("volumes/*/"):
            for path in {volume / stray.format(number) for number in range(20)}:
                path.parent.mkdir(exist_ok=True)
                path.write_text("foreign")
        store.log_file.write_text("")
        store.start()
        store.cairn("cluster", "status", "--wait", "60s")
        assert len(warnings(store)) < 10
