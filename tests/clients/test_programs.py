"""aws, rclone, restic, s5cmd, s3cmd and AWS's SDK for JavaScript.

Their settings are the defaults, except for part sizes that would need files of 50 MiB and more.
"""

import json
import os

import pytest

from support.data import unique
from support.programs import ODD_NAME, is_multipart, program, same_trees, write_tree
from support.store import over_both

pytestmark = over_both


@pytest.mark.needs("aws")
def test_aws(store, main, tmp_path):
    aws = program(main, tmp_path, "aws", "--endpoint-url", store.url, "s3", trust="AWS_CA_BUNDLE")
    bucket, files = unique("aws"), write_tree(tmp_path / "tree", 9)
    aws("mb", f"s3://{bucket}")
    aws("sync", "tree", f"s3://{bucket}/one")
    aws("mv", "--recursive", f"s3://{bucket}/one", f"s3://{bucket}/two")
    assert main.keys(bucket) == sorted(f"two/{name}" for name in files)
    assert is_multipart(main, bucket, "two/large")
    aws("sync", f"s3://{bucket}/two", "back")
    assert same_trees(tmp_path / "tree", tmp_path / "back")
    assert store.fetch("GET", aws("presign", f"s3://{bucket}/two/{ODD_NAME}").strip()).body == b"odd"
    aws("rb", "--force", f"s3://{bucket}")
    assert main.send("HEAD", f"/{bucket}").status == 404


def test_a_final_response_instead_of_continue_closes_the_connection(main, bucket):
    """Otherwise `aws` mistakes the status of an empty upload for that of its next upload, and hangs."""
    response = main.send("PUT", f"/{bucket}/empty", headers={"expect": "100-continue"})
    assert (response.status, response.headers["connection"]) == (200, "close")


@pytest.mark.needs("rclone")
def test_rclone(store, main, tmp_path):
    rclone = program(main, tmp_path, "rclone", "--s3-provider", "Other", "--s3-env-auth", "--s3-endpoint", store.url)
    bucket, files = unique("rclone"), write_tree(tmp_path / "tree", 6)
    rclone("sync", "--s3-upload-cutoff", "5Mi", "tree", f":s3:{bucket}/one")
    assert is_multipart(main, bucket, "one/large")
    # rclone updates only the modification time by copying the object onto itself.
    os.utime(tmp_path / "tree" / ODD_NAME, (1_000_000_000, 1_000_000_000))
    (tmp_path / "tree/d1/file 1").unlink()
    rclone("sync", "tree", f":s3:{bucket}/one")
    rclone("move", f":s3:{bucket}/one", f":s3:{bucket}/two")
    rclone("check", "tree", f":s3:{bucket}/two")
    assert json.loads(rclone("size", "--json", f":s3:{bucket}"))["count"] == len(files) - 1
    rclone("sync", f":s3:{bucket}/two", "back")
    assert same_trees(tmp_path / "tree", tmp_path / "back")
    assert (tmp_path / "back" / ODD_NAME).stat().st_mtime == 1_000_000_000
    assert store.fetch("GET", rclone("link", f":s3:{bucket}/two/{ODD_NAME}").strip()).body == b"odd"
    rclone("purge", f":s3:{bucket}")
    assert bucket not in rclone("lsd", ":s3:")


@pytest.mark.needs("restic")
def test_restic(store, main, tmp_path):
    restic = program(main, tmp_path, "restic", "-r", f"s3:{store.url}/{unique('restic')}", RESTIC_PASSWORD="secret")
    write_tree(tmp_path / "tree", 3)
    restic("init")
    restic("backup", "tree")
    (tmp_path / "tree/large").write_bytes(b"changed")
    restic("backup", "tree")
    restic("forget", "--keep-last", "1", "--prune")
    assert "no errors were found" in restic("check", "--read-data")
    restic("restore", "latest", "--target", "back")
    assert same_trees(tmp_path / "tree", tmp_path / "back/tree")


@pytest.mark.needs("s5cmd")
def test_s5cmd(store, main, tmp_path):
    s5cmd = program(main, tmp_path, "s5cmd", "--endpoint-url", store.url)
    bucket, files = unique("s5cmd"), write_tree(tmp_path / "tree", 6)
    s5cmd("mb", f"s3://{bucket}")
    s5cmd("cp", "--part-size", "5", "tree/", f"s3://{bucket}/one/")
    assert is_multipart(main, bucket, "one/large")
    assert s5cmd("sync", "--size-only", "tree/", f"s3://{bucket}/one/") == ""
    s5cmd("cp", f"s3://{bucket}/one/large", f"s3://{bucket}/copy")
    assert main.read(bucket, "copy") == files["large"]
    s5cmd("cp", f"s3://{bucket}/one/*", "back/")
    assert same_trees(tmp_path / "tree", tmp_path / "back")
    s5cmd("rm", f"s3://{bucket}/*")
    s5cmd("rb", f"s3://{bucket}")
    assert bucket not in s5cmd("ls")


def test_s3cmd(store, main, anonymous, tmp_path):
    host = f"127.0.0.1:{store.port}"
    s3cmd = program(main, tmp_path, "s3cmd", "--host", host, "--host-bucket", host,
                    "--ssl" if store.certificate else "--no-ssl")
    bucket = unique("s3cmd")
    write_tree(tmp_path / "tree", 16)
    s3cmd("mb", f"s3://{bucket}")
    s3cmd("sync", "tree/", f"s3://{bucket}/")
    assert is_multipart(main, bucket, "large")
    assert s3cmd("sync", "tree/", f"s3://{bucket}/") == ""
    s3cmd("sync", f"s3://{bucket}/", "back/")
    assert same_trees(tmp_path / "tree", tmp_path / "back")
    s3cmd("mv", f"s3://{bucket}/{ODD_NAME}", f"s3://{bucket}/moved")
    s3cmd("setacl", "--acl-public", f"s3://{bucket}/moved")
    assert anonymous.read(bucket, "moved") == b"odd"
    assert "main: FULL_CONTROL" in s3cmd("info", f"s3://{bucket}")
    s3cmd("rb", "--recursive", "--force", f"s3://{bucket}")
    assert bucket not in s3cmd("ls")


@pytest.mark.needs("javascript")
def test_javascript(store, main, tmp_path):
    node = program(main, tmp_path, "node", trust="NODE_EXTRA_CA_CERTS", NODE_PATH=os.environ["NODE_PATH"])
    script = os.path.join(os.path.dirname(__file__), "javascript", "bucket.cjs")
    assert node(script, store.url, unique("javascript"), ODD_NAME) == "done\n"
