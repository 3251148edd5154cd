"""`cairn object put` and `get`: names, rights, modes, links and `--delete`."""

import os
import pty
import subprocess
from pathlib import Path

import pytest

from support.store import Store
from support.transfers import DENIED, FAILURE, NOT_FOUND, USAGE, Client, link, mode_of, new_bucket, read_tree, write
from support.waiting import TIMEOUT_SECONDS

as_root = pytest.mark.skipif(os.geteuid() != 0, reason="only root gives files to other users")


@pytest.fixture
def name(store: Store) -> str:
    return new_bucket(store)


@pytest.fixture
def cli(store: Store, name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Client:
    """The operator, in an empty directory."""
    monkeypatch.chdir(tmp_path)
    return Client(store, name)


def test_two_files_after_a_folder_are_refused(cli: Client, name: str) -> None:
    write(Path("a.jpg"), "cat")
    write(Path("b.jpg"), "dog")
    cli.run("put", f"s3://{name}/", "a.jpg")
    for verb in ("put", "get"):
        for url in (f"s3://{name}/", f"s3://{name}"):
            assert "takes one file" in cli.run(verb, url, "a.jpg", "b.jpg", code=USAGE).stderr
    assert (cli.run("get", f"s3://{name}/a.jpg").stdout, Path("b.jpg").read_text()) == ("cat", "dog")


def test_two_matches_of_a_pattern_are_refused(cli: Client, name: str) -> None:
    for file in "a.jpg", "b.jpg", "d/a.jpg", "e/a.jpg":
        write(Path(file), file)
    cli.run("put", name, "a.jpg", "./a.jpg")
    for verb in "put", "get":
        for matches in ("a.jpg", "b.jpg"), ("./a.jpg", "./b.jpg"), ("d/a.jpg", "e/a.jpg"):
            assert f"s3://{name}/{' '.join(matches)}" in cli.run(verb, name, *matches, code=USAGE).stderr
    assert (cli.names(name), cli.run("get", name, "a.jpg").stdout) == (["a.jpg"], "a.jpg")
    assert Path("b.jpg").read_text() == "b.jpg"
    for words in [(name, "a.jpg", "a.jpg"), (name, "a.jpg", "d/a.jpg"), (f"s3://{name}/a.jpg", "b.jpg")]:
        cli.run("put", *words)
    assert cli.run("get", name, "a.jpg").stdout == "b.jpg"


@pytest.mark.needs("mounts", "exfat")
def test_names_that_a_file_system_merges_are_reported(cli: Client, name: str, exfat: Path) -> None:
    files = ["D/x", "d/x", "d/y", "É", "é", "other", *(f"{letter}{n}" for letter in "Ff" for n in range(4))]
    for file in files:
        # Neither the size nor the time tells the files apart.
        os.utime(write(Path("in", file), file.ljust(5)), (1e9, 1e9))
    cli.run("put", "-r", name, "in")
    for _ in range(2):
        rows = cli.rows("get", "-r", name, exfat / "out", "--jobs", 16, code=FAILURE)
        failed = [row["object"] for row in rows if row.get("outcome") == "failed"]
        saved = {file: entry.data for file, entry in read_tree(exfat / "out").items() if entry.kind == "file"}
        assert saved == {file: file.ljust(5).encode() for file in files if file not in failed} and len(saved) >= 7

    cli.run("get", f"s3://{name}/F0", exfat)
    assert "spelled differently" in cli.run("get", f"s3://{name}/f0", exfat, code=FAILURE).stderr
    cli.run("get", f"s3://{name}/F0", exfat)

    # The old spelling counts as surplus, but it is the only file.
    write(exfat / "mirror/X")
    cli.run("get", "-r", f"s3://{name}/D", exfat / "mirror", "--delete", "--yes", code=FAILURE)
    assert os.listdir(exfat / "mirror") == ["X"]


def test_an_open_descriptor_gets_the_data_alone(cli: Client, name: str) -> None:
    cli.run("put", name, "a", write(Path("a"), "data\n"))
    Path("stdout").symlink_to("/proc/self/fd/1")
    assert cli.run("get", name, "a", "stdout").stdout == "data\n"
    script = f"""get() {{ "$0" object get {name} a "$1"; }}
                 {{ get stdout; get stdout; echo end; }} > log; get stdout >> log; get /dev/fd/3 3>> log"""
    subprocess.run(["sh", "-ec", script, cli.binary], env=cli.environment, check=True, timeout=TIMEOUT_SECONDS)
    assert Path("log").read_text() == "data\ndata\nend\ndata\ndata\n" and Path("stdout").is_symlink()


@as_root
@pytest.mark.parametrize("recursive", [True, False])
def test_a_download_keeps_what_it_replaces_and_inherits_the_group(cli: Client, name: str, recursive: bool) -> None:
    files = ["key", "tool", "shared/new"]
    for file in files:
        write(Path("in", file), "the new text")
    cli.run("put", "-r", name, "in")
    os.chown(write(Path("out/key"), mode=0o640), 1234, 5678)
    write(Path("out/tool"), mode=0o4755)
    Path("out/shared").mkdir()
    os.chown("out/shared", -1, 100)
    Path("out/shared").chmod(0o2775)
    for words in [("-r", name, "out")] if recursive else [(name, file, f"out/{file}") for file in files]:
        cli.run("get", *words)
    found = [(mode_of(path), path.stat().st_uid, path.stat().st_gid) for path in (Path("out", it) for it in files)]
    assert found == [(0o640, 1234, 5678), (0o755, 0, os.getegid()), (0o644, 0, 100)]
    assert Path("out/key").read_text() == "the new text"


def test_one_file_keeps_its_mode_but_no_setuid_bit(cli: Client, name: str) -> None:
    for stored, restored in [(0o600, 0o600), (0o6755, 0o755)]:
        cli.run("put", name, f"{stored}", write(Path("file"), mode=stored))
        warnings = cli.run("get", name, f"{stored}", f"{stored}").stderr
        assert mode_of(Path(f"{stored}")) == restored and ("setuid" in warnings) == (stored != restored)
    assert "setuid" in cli.run("get", "-r", name, "out").stderr
    assert sorted(entry.mode for entry in read_tree(Path("out")).values()) == [0o600, 0o755]


def test_a_restore_of_nothing_fails(cli: Client, name: str) -> None:
    assert "has no objects" in cli.run("get", "-r", name, "empty").stderr
    cli.run("put", name, "host/db", write(Path("db")))
    for path in ("hots", "host/*", "host/db"):
        assert f"no such folder: {path}/" in cli.run("get", "-r", f"s3://{name}/{path}", "out", code=NOT_FOUND).stderr
    assert not Path("out").exists()


@pytest.mark.parametrize(("before", "after"), [("docs", "docs/a"), ("docs/a", "docs")])
def test_a_file_and_a_folder_of_one_name_are_reported(cli: Client, name: str, before: str, after: str) -> None:
    for directory, file in [("old", before), ("new", after)]:
        write(Path(directory, file))
        write(Path(directory, "docs.txt"))
    cli.run("put", "-r", name, "old")
    assert "cannot restore both" in cli.run("put", "-r", name, "new", code=FAILURE).stderr
    assert cli.names(name) == ["docs", "docs.txt", "docs/a"]
    cli.run("put", "-r", name, "new", "--delete", "--yes")
    cli.run("get", "-r", name, "old", "--delete", "--yes")
    assert read_tree(Path("old")) == read_tree(Path("new"))


@pytest.mark.parametrize("kind", ["versioned", "locked"])
def test_a_second_backup_needs_no_right_to_change_versions(store: Store, cli: Client, kind: str) -> None:
    bucket = new_bucket(store, kind)
    app = Client(store, bucket, "bucket")
    touched, hidden = write(Path("in/a")), write(Path("in/b"))
    app.run("put", "-r", bucket, "in")
    os.utime(touched, (1e9, 1e9))
    hidden.chmod(0o600)
    write(Path("in/c"))
    done = app.run("put", "-r", bucket, "in")
    assert "stored 2 files" in done.stdout and "a: the data is stored already, but its new time" in done.stderr
    assert [row["name"] for row in cli.rows("list", bucket, "--versions")] == ["a", "b", "b", "c"]
    app.run("get", "-r", bucket, "out")
    assert mode_of(Path("out/b")) == 0o600


def test_denials_fail_only_their_own_names(store: Store, cli: Client, name: str) -> None:
    private = [f"private/{number:02}" for number in range(40)]
    for file in ["a", *private, "z"]:
        write(Path("in", file), mode=0o600)
    uploader = Client(store, name, "uploader")
    assert [uploader.rows("put", "-r", name, "in")[-1]["transferred"] for _ in range(2)] == [42, 0]
    fenced = Client(store, name, "fenced")
    rows = fenced.rows("get", "-r", name, "out", "--jobs", "1", code=DENIED)
    assert [row["object"] for row in rows if row.get("outcome") == "failed"] == private
    assert {file: entry.mode for file, entry in read_tree(Path("out")).items()} == {"a": 0o600, "z": 0o600}
    fenced.run("get", "-r", name, "out", "--exclude", "private/*")


def test_a_file_that_is_left_out_fails_the_command(cli: Client, name: str) -> None:
    write(Path("in/z"))
    os.mkfifo("in/pipe")
    assert cli.run("put", "-r", name, "in", code=FAILURE).stderr.count("in/pipe") == 1
    assert cli.names(name) == ["z"]
    cli.run("put", "-r", name, "in", "--exclude", "pipe")


def test_nothing_is_written_through_a_restored_link(cli: Client, name: str) -> None:
    outside = write(Path("outside/file"), "precious").parent.absolute()
    before = read_tree(outside)
    Path("links").mkdir()
    link(Path("links/d"), str(outside))
    link(Path("links/f"), str(outside / "file"))
    cli.run("put", "-r", name, "links")
    cli.run("put", name, "d/file", write(Path("files/d/file"), "other"))
    cli.run("get", "-r", name, "out", code=FAILURE)
    assert read_tree(Path("out")) == read_tree(Path("links"))
    write(Path("files/f"), "other")
    cli.run("put", "-r", name, "files", "--delete", "--yes")
    assert "is a symbolic link" in cli.run("get", f"s3://{name}/f", "out", code=USAGE).stderr
    assert "2 of 2 files not saved" in cli.run("get", "-r", name, "out", code=FAILURE).stderr
    cli.run("get", "-r", name, "out", "--delete", "--yes")
    assert read_tree(Path("out")) == read_tree(Path("files")) and read_tree(outside) == before


def test_modes_and_links_of_s3fs_and_rclone_are_restored(cli: Client, name: str) -> None:
    for key, mode in {"s3fs": "33152", "rclone": "100750", "link": "41471"}.items():
        cli.run("put", name, key, write(Path("data"), "s3fs"), "-p", f"mode={mode}")
    cli.run("get", "-r", name, "out")
    assert (mode_of(Path("out/s3fs")), mode_of(Path("out/rclone")), os.readlink("out/link")) == (0o600, 0o750, "s3fs")
    cli.run("put", "-r", f"s3://{name}/again", "out")
    assert cli.rows("show", name, "again/s3fs")[0]["properties"]["mode"] == "0100600"


def test_an_empty_or_unreadable_source_deletes_nothing(cli: Client, name: str) -> None:
    write(Path("in/kept"))
    assert "nothing was deleted" in cli.run("get", "-r", name, "in", "--delete", code=FAILURE).stderr
    cli.run("put", "-r", name, "in")
    Path("unmounted/disk").mkdir(parents=True)
    write(Path("unreadable/new"))
    link(Path("unreadable/broken"), "nowhere")
    write(Path("too-long", *["x" * 250] * 5))
    for source in ("unmounted", "unreadable", "too-long"):
        done = cli.run("put", "-r", name, source, "--delete", "-y", "--follow-links", code=FAILURE)
        assert "nothing was deleted" in done.stderr
    assert cli.names(name) == ["disk/", "kept", "new"]


def test_a_download_deletes_only_with_consent_and_after_its_success(cli: Client, name: str) -> None:
    cli.run("put", name, "renamed//old", write(Path("out/renamed/old")))
    write(Path("out/kept/a"))
    before = read_tree(Path("out"))
    assert "pass --yes" in cli.run("get", "-r", name, "out", "--delete", code=USAGE).stderr
    assert "nothing was deleted" in cli.run("get", "-r", name, "out", "--delete", "--yes", code=FAILURE).stderr
    assert read_tree(Path("out")) == before
    cli.run("delete", name, "renamed//old")
    cli.run("put", name, "new", "out/renamed/old")
    cli.run("get", "-r", name, "out", "--delete", "--yes", "--exclude", "kept")
    assert sorted(map(str, Path("out").rglob("*"))) == ["out/kept", "out/kept/a", "out/new"]


def test_delete_asks_at_a_terminal(cli: Client, name: str) -> None:
    cli.run("put", name, "old", write(Path("in/new")))
    for answer, options, names in [(b"n\n", [], ["old"]), (b"", ["--yes"], ["new"])]:
        ours, theirs = pty.openpty()
        os.write(ours, answer)
        subprocess.run([cli.binary, "object", "put", "-r", name, "in", "--delete", *options], env=cli.environment,
                       stdin=theirs, stderr=theirs, timeout=TIMEOUT_SECONDS)
        os.close(theirs)
        os.close(ours)
        assert cli.names(name) == names


def test_a_dry_run_names_its_work_and_changes_nothing(cli: Client, name: str) -> None:
    cli.run("put", name, "old", write(Path("in/new")))
    assert cli.run("put", "-r", name, "in", "--delete", "--dry-run").stdout.splitlines() == [
        f"would store in/new as s3://{name}/new", f"would delete s3://{name}/old",
        f"would store 1 file (4 B) in {name}; 1 to delete"]
    assert "would store" in cli.run("put", name, "new", "in/new", "--dry-run").stdout
    assert "would save" in cli.run("get", name, "old", "file", "--dry-run").stdout
    assert f"would save s3://{name}/old to out/old" in cli.run("get", "-r", name, "out", "--dry-run").stdout
    assert (cli.names(name), os.listdir()) == (["old"], ["in"])
