"""`cairn ls`, `cp`, `mv`, `rm` and `find`."""

import json
import os
import pty
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from support.data import content, unique
from support.objects import put_in_parts
from support.policies import document, s3_statement, statement
from support.store import MIB, Store, User
from support.waiting import TIMEOUT_SECONDS

ODD_NAMES = ["-x", "a b", "a%20b", "a*", "é\n", "a//b", "../up", "?q=1#f", "empty/"]
ENCRYPTION = {"Rules": [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}]}


class Shell:
    """Runs commands with the access key of a user."""

    def __init__(self, user: User) -> None:
        self.user, self.binary = user, user.store.binary
        self.environment = user.store.environment | {
            "CAIRN_ACCESS_KEY": str(user.access_key), "CAIRN_SECRET_KEY": str(user.secret_key),
            "CAIRN_ADDRESS": user.store.ready["address"]}

    def __call__(self, *words: object, code: int = 0, input: bytes = b"") -> str:
        """Returns standard output, and after a failure standard error too."""
        done = subprocess.run([self.binary, *map(str, words)], env=self.environment, input=input, capture_output=True,
                              timeout=TIMEOUT_SECONDS)
        assert done.returncode == code, (words, done.stdout, done.stderr)
        return (done.stdout + (done.stderr if code else b"")).decode()

    def use_password(self) -> None:
        """Logs in with the user's password from now on."""
        user, file = self.user, Path(unique("credentials")).absolute()
        file.touch(0o600)
        file.write_text(f'address = "{user.store.ready["address"]}"\nuser = "{user.name}"\nkey = "{user.password}"\n')
        self.environment = user.store.environment | {"CAIRN_CREDENTIALS": str(file)}

    def rows(self, *words: object) -> list[dict]:
        return [json.loads(line) for line in self(*words, "--json").splitlines()]

    def answering(self, answer: str, *words: str) -> int:
        """The exit code of a command on a terminal."""
        keyboard, terminal = pty.openpty()
        with open(keyboard, "rb"), open(terminal, "rb"):
            os.write(keyboard, f"{answer}\n".encode())
            return subprocess.run([self.binary, *words], stdin=terminal, stderr=terminal, env=self.environment,
                                  timeout=TIMEOUT_SECONDS).returncode


@pytest.fixture
def cairn(main: User, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Shell:
    monkeypatch.chdir(tmp_path)
    return Shell(main)


def fill(user: User, bucket: str, *names: str) -> str:
    """Stores objects whose data is their name, and returns the bucket's URL."""
    for name in names:
        user.s3.put_object(Bucket=bucket, Key=name, Body=b"" if name.endswith("/") else name.encode())
    return f"s3://{bucket}"


def test_ls_shows_buckets_folders_and_prefixes(cairn: Shell, main: User, bucket: str) -> None:
    assert cairn("ls", f"s3://{bucket}") == ""
    url = fill(main, bucket, "dir/a", "dir/sub/b", "dir2/c", "top")

    def names(*words: str) -> list[str]:
        return [row.get("name") or row["prefix"] for row in cairn.rows("ls", *words)]

    assert bucket in names()
    assert names(url) == ["dir/", "dir2/", "top"]
    assert names(f"{url}/dir") == names(f"{url}/dir/") == ["dir/a", "dir/sub/"]
    assert names("-r", f"{url}/dir") == ["dir/a", "dir/sub/b"]
    assert names(f"{url}/top") == names(f"{url}/to") == ["top"]
    fill(main, bucket, "top.bak", "dir")
    assert names(f"{url}/top") == ["top"] and names(f"{url}/to") == ["top", "top.bak"]
    assert names(f"{url}/dir") == ["dir", "dir/a", "dir/sub/"]
    assert "no object matches" in cairn("ls", f"{url}/none", code=5)
    assert "no such bucket" in cairn("ls", f"s3://{unique('bucket')}", code=5)
    assert "s3://BUCKET" in cairn("ls", bucket, code=2)


def test_cp_takes_files_streams_and_trees(cairn: Shell, main: User, bucket: str) -> None:
    url = f"s3://{bucket}"
    Path("in/sub").mkdir(parents=True)
    for name in "a", "b", "sub/a", "c.tmp":
        Path("in", name).write_text(name)
    cairn("cp", "in/a", "in/b", f"{url}/two/")
    cairn("cp", "-", f"{url}/piped", input=b"piped")
    assert cairn("cp", f"{url}/piped", "-") == "piped"
    cairn("cp", f"{url}/two/a", f"{url}/two/b", "new/")
    assert [Path("new", name).read_text() for name in "ab"] == ["a", "b"]

    for words, advice in [(["in/a", "in/b", f"{url}/x"], "slash"), (["-r", url, "x", "--follow-links"], "uploads"),
                          (["in", url], "add -r"), (["-", url], "no file name"), (["in/a", "x"], "both local"),
                          (["in/a"], "target is missing"), (["-r", url, "s3:/x"], "not a URL"),
                          (["-r", "in", "new", url], "one folder"), (["in/a", url, "--delete"], "--recursive")]:
        assert advice in cairn("cp", *words, code=2)
    assert "add -r" in cairn("cp", f"{url}/two", ".", code=5)
    assert main.keys(bucket) == ["piped", "two/a", "two/b"]
    cairn("cp", "missing", "in/a", f"{url}/rest/", code=1)
    assert "add -r" in cairn("cp", "in/sub", "in/b", f"{url}/rest/", code=2)
    assert "both become" in cairn("cp", "in/a", "in/sub/a", "in/c.tmp", f"{url}/rest/", code=2)
    assert main.keys(bucket, Prefix="rest") == ["rest/a", "rest/b", "rest/c.tmp"]
    assert main.read(bucket, "rest/a") == b"a"

    fill(main, bucket, "tree/old")
    cairn("cp", "in", f"{url}/tree", "--recursive", "--exclude", "*.tmp", "--delete", "--yes")
    assert main.keys(bucket, Prefix="tree") == ["tree/a", "tree/b", "tree/sub/a"]
    cairn("cp", "-r", f"{url}/tree", "out")
    assert Path("out/sub/a").read_text() == "sub/a"


def test_cp_mirrors_a_folder_within_the_store(cairn: Shell, main: User, bucket: str) -> None:
    url = fill(main, bucket, "from/a", "from/b", "from2/c", "to/b", "to/extra", "to/kept.tmp")
    cairn("cp", "-r", f"{url}/none", f"{url}/to", "--delete", code=5)
    cairn("cp", "-r", f"{url}/from", url, "--delete", code=2)
    cairn("cp", "-r", f"{url}/from", f"{url}/from/inner", code=2)
    cairn("cp", "-r", f"{url}/from", f"{url}/to", "--delete", "--yes", "--exclude", "*.tmp")
    assert main.keys(bucket, Prefix="to") == ["to/a", "to/b", "to/kept.tmp"]
    assert main.read(bucket, "to/b") == b"from/b"
    assert cairn.rows("cp", "-r", f"{url}/from", f"{url}/to")[-1]["unchanged"] == 2
    missing = unique("bucket")
    assert missing in cairn("cp", f"{url}/from/a", f"s3://{missing}", code=5)


def test_a_move_into_an_encrypting_bucket_encrypts(cairn: Shell, main: User, bucket: str) -> None:
    secret, s3 = main.bucket(), main.s3
    s3.put_bucket_encryption(Bucket=secret, ServerSideEncryptionConfiguration=ENCRYPTION)
    objects = {"empty": b"", "small": b"small", "large": content(1, MIB), "parts": content(2, 9 * MIB)}
    for name, data in objects.items():
        Path(name).write_bytes(data)
        s3.upload_file(name, bucket, name, {"Tagging": "k=v", "Metadata": {"m": "1"}, "ContentType": "a/b"})
    cairn("mv", "-r", f"s3://{bucket}", f"s3://{secret}/first")
    cairn("mv", "-r", f"s3://{secret}/first", f"s3://{secret}")
    assert main.keys(bucket) == [] and main.keys(secret) == sorted(objects)
    for name, data in objects.items():
        got = s3.get_object(Bucket=secret, Key=name)
        assert got["Body"].read() == data
        assert (got["ServerSideEncryption"], got["Metadata"], got["ContentType"]) == ("AES256", {"m": "1"}, "a/b")
        assert s3.get_object_tagging(Bucket=secret, Key=name)["TagSet"] == [{"Key": "k", "Value": "v"}]


def test_mv_resumes_and_overwrites_only_on_request(cairn: Shell, main: User, bucket: str) -> None:
    url = fill(main, bucket, "from/a", "from/b", "from/c", "from2/d", "to/c")
    main.s3.put_object_tagging(Bucket=bucket, Key="from/b", Tagging={"TagSet": [{"Key": "k", "Value": "v"}]})
    cairn("cp", f"{url}/from/a", f"{url}/to/")
    assert "--overwrite" in cairn("mv", "-r", f"{url}/from", f"{url}/to", code=1)
    assert main.keys(bucket) == ["from/c", "from2/d", "to/a", "to/b", "to/c"]
    assert main.read(bucket, "to/c") == b"to/c"
    cairn("mv", f"{url}/from/c", f"{url}/to/", code=6)
    cairn("mv", "-r", f"{url}/from", f"{url}/to", "--overwrite")
    assert main.read(bucket, "to/c") == b"from/c"
    cairn("mv", "-r", f"{url}/from", f"{url}/to", code=5)
    cairn("mv", f"{url}/to/a", f"{url}/to/", "--overwrite", code=2)
    cairn("mv", "-r", f"{url}/to", f"{url}/to/inner", code=2)
    assert "cairn cp" in cairn("mv", f"{url}/to/a", ".", code=2)
    assert main.keys(bucket) == ["from2/d", "to/a", "to/b", "to/c"]


def test_mv_upwards_leaves_what_would_land_in_its_source(cairn: Shell, main: User, bucket: str) -> None:
    url = fill(main, bucket, "a/", "a/a/x", "a/x")
    assert "within the source" in cairn("mv", "-r", f"{url}/a", url, "--overwrite", code=1)
    assert main.keys(bucket) == ["a/a/x", "x"] and main.read(bucket, "x") == b"a/x"


def test_mv_loses_no_concurrent_append(cairn: Shell, main: User, bucket: str) -> None:
    url, count = f"s3://{bucket}", 20

    def append() -> None:
        for number in range(count):
            cairn("object", "put", f"{url}/log", "-", "--append", input=f"{number}\n".encode())

    with ThreadPoolExecutor() as pool:
        writer = pool.submit(append)
        while not writer.done():
            subprocess.run([cairn.binary, "mv", f"{url}/log", f"{url}/{unique('moved')}"], env=cairn.environment,
                           capture_output=True, timeout=TIMEOUT_SECONDS)
        writer.result()
    lines = {int(line) for name in main.keys(bucket) for line in main.read(bucket, name).split()}
    assert lines == set(range(count)) and main.keys(bucket) != ["log"]


def test_folders_longer_than_a_page_are_handled_whole(cairn: Shell, main: User, bucket: str) -> None:
    url, count = fill(main, bucket, "two/1005x", "two/z"), 1010
    Path("in").mkdir()
    for number in range(count):
        Path("in", f"{number:04}").touch()
    cairn("cp", "-r", "in", f"{url}/one", "--jobs", 32)
    # The first page is excluded, which keeps the test quick.
    cairn("cp", "-r", f"{url}/one", f"{url}/two", "--delete", "--yes", "--exclude", "0*")
    assert main.keys(bucket, Prefix="two") == [f"two/{number}" for number in range(1000, count)]
    assert cairn.rows("rm", "-ry", url)[-1]["deleted"] == count + 10 and main.keys(bucket) == []


def test_rm_takes_only_its_folder_and_asks_first(cairn: Shell, main: User, bucket: str) -> None:
    url = fill(main, bucket, "dir", "dir/", "dir/a", "dir/sub/b", "dir/c.raw", "dir2/d", "top")
    assert "add -r" in cairn("rm", f"{url}/dir/", code=2)
    assert "add -r" in cairn("rm", f"{url}/dir2", code=5)
    cairn("rm", "-r", f"{url}/di", code=5)
    assert "pass --yes" in cairn("rm", "-r", url, code=2)
    assert cairn.answering("n", "rm", "-r", url) == 1 and len(main.keys(bucket)) == 7
    assert cairn.answering("y", "rm", "-r", f"{url}/dir", "--exclude", "*.raw") == 0
    cairn("rm", f"{url}/missing", f"{url}/top", code=5)
    assert main.keys(bucket) == ["dir", "dir/", "dir/c.raw", "dir2/d"]
    assert cairn.answering("n", "rm", "-r", url, "--yes") == 0 and main.keys(bucket) == []


def test_a_source_with_only_folders_deletes_nothing(cairn: Shell, main: User, bucket: str) -> None:
    url = fill(main, bucket, "unmounted/", "unmounted/disk/", "to/a")
    assert "nothing was deleted" in cairn("cp", "-r", f"{url}/unmounted", f"{url}/to", "--delete", "--yes", code=1)
    assert "to/a" in main.keys(bucket)


@pytest.mark.parametrize("option", ["--encrypt", "--delete-at=+1h"])
def test_encryption_and_expiry_make_objects_differ(cairn: Shell, bucket: str, option: str) -> None:
    url = f"s3://{bucket}"
    cairn("object", "put", f"{url}/plain/f", "-", input=b"same")
    cairn("object", "put", f"{url}/other/f", "-", option, input=b"same")
    if option != "--encrypt":
        cairn("mv", f"{url}/plain/f", f"{url}/other/f", code=6)
    cairn("mv", f"{url}/other/f", f"{url}/plain/f", code=6)
    folders = ["other", "plain"] if option == "--encrypt" else ["plain", "other"]
    for unchanged in (0, 1):
        assert cairn.rows("cp", "-r", *(f"{url}/{name}" for name in folders))[-1]["unchanged"] == unchanged


def test_a_copy_and_a_rename_need_the_right_to_the_kms_key(store: Store, main: User, bucket: str) -> None:
    key, other, name = unique("key"), main.bucket(), unique("member")
    store.cairn("kms", "create", f"{main.account}:{key}")
    main.s3.put_object(Bucket=bucket, Key="pay", Body=b"1", ServerSideEncryption="aws:kms", SSEKMSKeyId=key)
    member = store.user(f"{main.account}:{name}", "member")
    policy = document(s3_statement("*", "*", "Allow"), statement("Deny", "kms:Decrypt", "*"))
    store.cairn("iam", "policy", "put", member.name, "-", input=policy.encode())
    store.cairn("iam", "user", "set", member.name, "--attach", name)
    for verb in "cp", "mv":
        assert "kms:Decrypt" in Shell(member)(verb, f"s3://{bucket}/pay", f"s3://{other}/", code=4)
    assert "kms:Decrypt" in Shell(member)("mv", f"s3://{bucket}/pay", f"s3://{bucket}/wage", code=4)
    Shell(main)("mv", f"s3://{bucket}/pay", f"s3://{bucket}/wage")
    Shell(main)("cp", f"s3://{bucket}/wage", f"s3://{other}/")
    assert (main.keys(bucket), main.keys(other)) == (["wage"], ["wage"])


def test_excluded_files_keep_their_folders(cairn: Shell, main: User, bucket: str) -> None:
    url = fill(main, bucket, "a/private/", "a/private/x.jpg", "a/skipped/y", "a/z")
    cairn("mv", "-r", f"{url}/a", f"{url}/b", "--exclude", "*.jpg", "--exclude", "skipped")
    assert main.keys(bucket) == ["a/private/", "a/private/x.jpg", "a/skipped/y", "b/private/", "b/z"]


def test_a_target_is_a_path_that_a_download_can_restore(cairn: Shell, main: User, bucket: str) -> None:
    for target in (".", "a/../", "/a", "a//b"):
        cairn("cp", "-", f"s3://{bucket}/{target}", code=2)
    assert main.keys(bucket) == []


@pytest.mark.parametrize("verb", ["cp", "mv"])
def test_a_file_and_a_folder_get_no_common_name_unreported(cairn: Shell, main: User, bucket: str, verb: str) -> None:
    names = ["from/dir", "from/file/a", "from/other", "one", "to/dir/a", "to/file"]
    url = fill(main, bucket, *names)
    for target in "to/dir", "to/file/", "to/file/a/b":
        assert "cannot restore" in cairn(verb, f"{url}/one", f"{url}/{target}", code=6)
        cairn("cp", "-", f"{url}/{target}" + "x" * target.endswith("/"), code=6)
    cairn(verb, "-r", f"{url}/from", f"{url}/one", code=6)
    cairn("cp", "-r", ".", f"{url}/one", code=6)
    assert main.keys(bucket) == names

    errors = cairn(verb, "-r", f"{url}/from", f"{url}/to", code=1)
    assert f"named {url}/to/dir," in errors and f"named {url}/to/file," in errors
    assert main.keys(bucket, Prefix="to") == ["to/dir", "to/dir/a", "to/file", "to/file/a", "to/other"]
    # These clashes are not the command's doing.
    cairn(verb, "-r", f"{url}/to", f"{url}/again")


def test_a_file_may_replace_the_folder_that_goes(cairn: Shell, main: User, bucket: str) -> None:
    url = fill(main, bucket, "from/a", "to/a/b", "x")
    totals = cairn.rows("cp", "-r", f"{url}/from", f"{url}/to", "--delete", "--yes")[-1]
    assert (totals["transferred"], totals["deleted"]) == (1, 1)
    cairn("mv", f"{url}/x", f"{url}/x/y")
    cairn("mv", f"{url}/x/y", f"{url}/x")
    assert main.keys(bucket) == ["from/a", "to/a", "x"]


def test_every_verb_prints_the_same_fields(cairn: Shell, bucket: str) -> None:
    url = f"s3://{bucket}"
    Path("in").mkdir()
    Path("in/a").write_text("text")
    for line, source, target in [
        ("cp in/a {0}/a", "in/a", "{0}/a"), ("cp {0}/a b", "{0}/a", "b"), ("cp {0}/a {0}/b", "{0}/a", "{0}/b"),
        ("mv {0}/b {0}/c", "{0}/b", "{0}/c"), ("rm {0}/c", "{0}/c", ""), ("cp -r in {0}/d", "in/a", "{0}/d/a"),
        ("cp -r {0}/d out", "{0}/d/a", "out/a"), ("cp -r {0}/d {0}/e", "{0}/d/a", "{0}/e/a"),
        ("mv -r {0}/e {0}/f", "{0}/e/a", "{0}/f/a"), ("rm -r -y {0}/f", "{0}/f/a", ""),
    ]:
        for options in ["--dry-run"], []:
            row, *totals = cairn.rows(*line.format(url).split(), *options)
            outcome = "transferred" if target else "deleted"
            assert (row["source"], row.get("target", "")) == (source.format(url), target.format(url))
            assert (row["outcome"], row["dry_run"]) == (outcome, bool(options))
            counts = [(it[outcome], it["unchanged"], it["skipped"], it["failed"]) for it in totals]
            assert counts == [(1, 0, 0, 0)] * ("-r" in line)


def test_cp_compares_checksums_and_follows_links_on_request(cairn: Shell, main: User, bucket: str) -> None:
    Path("in").mkdir()
    Path("in/link").symlink_to("a")
    for text, options in ("old", []), ("new", ["--checksum", "--follow-links"]):
        Path("in/a").write_text(text)
        os.utime("in/a", (1e9, 1e9))
        cairn("cp", "-r", "in", f"s3://{bucket}", *options)
    assert main.read(bucket, "a") == main.read(bucket, "link") == b"new"


def test_rm_does_not_delete_an_object_twice(cairn: Shell, main: User, bucket: str) -> None:
    main.s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    url = fill(main, bucket, "a", "b", "dir/c")
    cairn("rm", f"{url}/dir/", f"{url}/a", code=2)
    cairn("rm", f"{url}/a", code=5)
    assert [row["marker"] for row in cairn.rows("ls", f"{url}/a", "--versions")] == [True, False]
    deleter = Shell(main.with_new_key(policy=json.dumps({"Version": "2012-10-17", "Statement": [
        {"Effect": "Allow", "Action": "s3:DeleteObject", "Resource": "*"}]})))
    deleter("rm", f"{url}/b")
    assert main.keys(bucket) == ["dir/c"]


def test_a_denied_name_fails_alone(main: User, bucket: str) -> None:
    url = fill(main, bucket, "a", "b", "c")
    cairn = Shell(main.with_new_key(policy=json.dumps({"Version": "2012-10-17", "Statement": [
        {"Effect": "Allow", "Action": "s3:*", "Resource": "*"},
        {"Effect": "Deny", "Action": "s3:DeleteObject", "Resource": f"arn:aws:s3:::{bucket}/b"}]})))
    assert "s3:DeleteObject" in cairn("mv", f"{url}/b", f"{url}/copy", code=4)
    assert main.keys(bucket) == ["a", "b", "c"]
    assert "not deleted" in cairn("mv", f"{url}/b", f"s3://{main.bucket()}", code=4)
    assert f"failed {url}/b" in cairn("rm", "-r", url, "--yes", code=4)
    assert main.keys(bucket) == ["b"]


def test_a_key_for_one_versioned_bucket_handles_odd_names(store: Store, main: User, bucket: str) -> None:
    main.s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    key = store.json("key", "create", "--bucket", bucket, "-a", main.account)
    cairn = Shell(User(store, key["user"], None, key["access_key"], key["secret_key"]))
    url = f"s3://{bucket}"
    for name in ODD_NAMES:
        store.cairn("object", "put", bucket, f"one/{name}", "-", "-a", main.account, input=name.encode())
    cairn("cp", "-r", f"{url}/one", f"{url}/two")
    cairn("mv", "-r", f"{url}/two", f"{url}/three")
    assert [row["url"] for row in cairn.rows("find", f"{url}/three")] == [f"{url}/three/{n}" for n in sorted(ODD_NAMES)]
    assert [cairn("cp", f"{url}/three/{name}", "-") for name in ODD_NAMES[:-1]] == ODD_NAMES[:-1]
    cairn("mv", f"{url}/one/-x", f"s3://{main.bucket()}", code=4)
    assert cairn.rows("rm", "-ry", url)[-1]["deleted"] == 2 * len(ODD_NAMES)
    assert main.keys(bucket) == []
    assert [row["marker"] for row in cairn.rows("ls", f"{url}/two/-x", "--versions")] == [True, False]


def test_a_dry_run_changes_nothing(cairn: Shell, main: User, bucket: str) -> None:
    url = fill(main, bucket, "dir/a", "to/extra")
    Path("file").write_text("file")
    before = cairn.rows("ls", "-r", url, "--versions")
    for line in ["cp file {0}", "cp {0}/dir/a new/", "cp {0}/dir/a {0}/b", "cp -r . {0} --delete", "cp -r {0} new",
                 "cp -r {0} . --delete", "cp -r {0}/dir {0}/to --delete", "mv {0}/dir/a {0}/b", "mv -r {0}/dir {0}/to",
                 "rm {0}/dir/a", "rm -r {0}"]:
        assert "would" in cairn(*line.format(url).split(), "--dry-run"), line
    cairn("rm", f"{url}/missing", "--dry-run", code=5)
    cairn("mv", f"{url}/dir/a", f"{url}/to/extra", "--dry-run", code=6)
    assert cairn.rows("ls", "-r", url, "--versions") == before and os.listdir() == ["file"]


def test_find_filters_by_name_size_time_and_tag(cairn: Shell, main: User, bucket: str) -> None:
    url = fill(main, bucket, "a.jpg", "a.jpg/b.txt", "dir/c.jpg")
    main.s3.put_object(Bucket=bucket, Key="dir/big", Body=bytes(1000), Tagging="k=v", ServerSideEncryption="AES256")

    def found(*options: str) -> list[str]:
        return [line.removeprefix(f"{url}/") for line in cairn("find", url, *options).splitlines()]

    assert found("--name", "?.jpg") == ["a.jpg", "dir/c.jpg"]
    assert found("--name", "*.jpg", "--exclude", "dir/*") == ["a.jpg"]
    assert found("--larger", "999", "--smaller", "1001") == found("--tag", "k") == found("--tag", "k=v") == ["dir/big"]
    assert found("--tag", "k=w") == found("--older-than", "1h") == []
    assert len(found("--newer-than", "1h")) == 4
    cairn("find", f"{url}/di", code=5)
    cairn("find", url, "--name", "dir/*", code=2)
    assert "shorter" in cairn("find", url, "--name", "*" * 5000, code=2)
    assert cairn("find", f"{url}/dir", "--name", "none") == ""

    decomposed = "Re\u0301sume\u0301.PDF"
    fill(main, bucket, decomposed)
    assert found("--name", "Résumé.*") == found("-i", "--name", "r?sumÉ.pdf") == [decomposed]
    assert found("--name", "résumé.*") == []


@pytest.mark.parametrize("by_default", [True, False])
def test_mv_takes_an_encrypted_copy_for_equal(cairn: Shell, main: User, bucket: str, by_default: bool) -> None:
    url, secret, s3 = fill(main, bucket, "small"), main.bucket(), main.s3
    s3.put_bucket_encryption(Bucket=secret, ServerSideEncryptionConfiguration=ENCRYPTION)
    for name in "parts", "changed":
        put_in_parts(s3, bucket, name, [b"old"])
    cairn("cp", "-r", url, f"s3://{secret}")
    put_in_parts(s3, bucket, "changed", [b"new"])
    if not by_default:
        s3.delete_bucket_encryption(Bucket=secret)
    assert "--overwrite" in cairn("mv", "-r", url, f"s3://{secret}", code=1)
    assert main.keys(bucket) == ["changed"]
    for name, data in {"small": b"small", "parts": b"old", "changed": b"old"}.items():
        got = s3.get_object(Bucket=secret, Key=name)
        assert (got["ServerSideEncryption"], got["Body"].read()) == ("AES256", data)


def test_a_folder_goes_unless_it_keeps_excluded_files(cairn: Shell, main: User, bucket: str) -> None:
    url = fill(main, bucket, "a/", "a/b/", "a/b/c", "d/", "d/t")
    assert cairn.rows("mv", "-r", f"{url}/a", f"{url}/x", "--exclude", "t")[-1]["transferred"] == 3
    assert cairn.rows("mv", "-r", f"{url}/d", f"{url}/y", "--exclude", "t")[-1]["transferred"] == 0
    assert main.keys(bucket) == ["d/", "d/t", "x/", "x/b/", "x/b/c", "y/"]


@pytest.mark.parametrize("verb", ["cp", "mv"])
def test_large_objects_of_swift_stay_with_their_segments(cairn: Shell, main: User, bucket: str, verb: str) -> None:
    url, other = fill(main, bucket, "d/a", "d/b é/1", "d/plain", "d/t", "out"), main.bucket()
    main.swift.put_object(bucket, "d/slo", json.dumps([{"path": f"/{bucket}/d/a"}]),
                          query_string="multipart-manifest=put")
    main.swift.put_object(bucket, "d/dlo", b"", headers={"x-object-manifest": f"{bucket}/d/b%20%C3%A9/"})
    for name, target in {"d/link": "d/t", "d/outward": "out"}.items():
        main.swift.put_object(bucket, name, b"", headers={"x-symlink-target": f"{bucket}/{target}"})
    cairn.use_password()
    assert "another bucket" in cairn(verb, f"{url}/d/slo", f"s3://{other}", code=2)
    said = cairn(verb, "-r", f"{url}/d", f"{url}/e", code=1)
    assert all(f"d/{name} is a Swift large object" in said for name in ("slo", "dlo", "link"))
    for name, data in {"d/slo": "d/a", "d/dlo": "d/b é/1", "d/link": "d/t", "e/outward": "out",
                       "e/plain": "d/plain"}.items():
        assert main.read(bucket, name).decode() == data
    assert main.keys(other) == [] and not {"e/slo", "e/dlo", "e/link"} & set(main.keys(bucket))
    cairn(verb, f"{url}/d/slo", f"{url}/renamed")
    assert cairn("cp", f"{url}/renamed", "-") == "d/a"


def test_errors_say_what_is_missing(cairn: Shell, main: User, bucket: str) -> None:
    url = f"s3://{bucket}"
    main.s3.put_object(Bucket=bucket, Key="tagged", Tagging="k=v")
    policy = document(s3_statement("*", "*", "Allow"), s3_statement("GetObjectTagging", "*"))
    assert "s3:GetObjectTagging" in Shell(main.with_new_key(policy=policy))("cp", f"{url}/tagged", f"{url}/b", code=4)
    assert "add -r" in cairn("rm", f"{url}/*", code=5)
    assert "credentials.toml" in cairn("share", f"{url}/tagged", "--credentials", f"{main.store.data}/secret", code=2)
    put_in_parts(main.s3, bucket, "parts", [b"parts"])
    main.store.cairn("bucket", "set", bucket, "--account", "main", "--quota", 5)
    assert "size free" in cairn("mv", f"{url}/parts", f"{url}/b", code=1)
