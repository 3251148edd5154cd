"""A program that ends without an error has stored each file that it wrote, and a failed write keeps the old object."""

import asyncio
import contextlib
import gzip
import hashlib
import io
import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import boto3
import cairn
import fsspec
import pyarrow as pa
import pyarrow.parquet as pq
import pytest

from support.temporary import TemporaryServer
from support.waiting import TIMEOUT_SECONDS

TABLE = pa.table({"n": [1, 2]})


@pytest.fixture
def program(options):
    """Runs a program in which `fs` is the file system."""

    def run(text):
        start = f"import fsspec, gc, gzip, io, sys\nfs = fsspec.filesystem('cairn', **{options})\n"
        command = [sys.executable, "-c", start + text]
        return subprocess.run(command, text=True, capture_output=True, timeout=TIMEOUT_SECONDS)

    return run


@pytest.mark.parametrize(("opener", "data"), [
    (lambda fs, _: fs.open("box/a", "wb"), bytes(3 << 20)),
    (lambda fs, _: fs.open("box/a", "w"), "text"),
    (lambda fs, _: fs.open("box/a", "w", compression="zip"), "text"),
    (lambda fs, _: io.TextIOWrapper(fs.open("box/a", "wb")), "text"),
    (lambda fs, _: gzip.open(fs.open("box/a", "wb"), "wb"), b"bytes"),
    (lambda _, options: fsspec.open("cairn://box/a", "wb", **options), b"bytes"),
    (lambda _, options: fsspec.open("cairn://box/a", "w", compression="gzip", **options), "text"),
    (lambda fs, _: pq.ParquetWriter("box/a", TABLE.schema, filesystem=fs), TABLE),
], ids=["bytes", "text", "zip", "wrapped", "gzip.open", "url", "gzip", "parquet"])
def test_a_with_block_that_raises_stores_nothing(fs, options, opener, data):
    fs.pipe("box/a", b"old")
    with pytest.raises(KeyError), opener(fs, options) as file:
        file.write(data)
        raise KeyError
    assert fs.cat("box/a") == b"old"
    with opener(fs, options) as file:
        file.write(data)
    assert fs.cat("box/a") != b"old"


def test_an_exit_stack_that_fails_stores_nothing(fs, options):
    async def write():
        async with contextlib.AsyncExitStack() as stack:
            stack.enter_context(fsspec.open("cairn://box/a", "w", **options)).write("half")
            raise KeyError

    with pytest.raises(KeyError):
        asyncio.run(write())
    assert not fs.exists("box/a")


def test_a_file_is_stored_while_another_error_is_handled(fs):
    class Reporting:
        def __enter__(self):
            pass

        def __exit__(self, *_):
            fs.write_text("box/report", "failed")

    file, other = fs.open("box/a", "w"), fs.open("box/b", "w")
    try:
        with Reporting():
            raise KeyError
    except KeyError:
        file.close()
        with other:
            other.write("complete")
    assert fs.find("box") == ["box/a", "box/b", "box/report"]


@pytest.mark.parametrize("cache", ["simplecache", "filecache"])
@pytest.mark.parametrize("mode", ["w", "wb"])
def test_a_failed_write_through_a_cache_stores_nothing(fs, options, tmp_path, cache, mode):
    def opened(name, mode):
        chained = {"cairn": options, cache: {"cache_storage": str(tmp_path)}}
        return fsspec.open(f"{cache}::cairn://box/{name}", mode, **chained)

    def write(name):
        with opened(name, "w") as file:
            file.write("complete")

    @contextlib.contextmanager
    def reporting():
        try:
            yield
        except KeyError:
            with opened("report", "w") as file:
                file.write("complete")
            raise

    write("a")
    with pytest.raises(KeyError), reporting(), contextlib.ExitStack() as stack:
        stack.callback(write, "callback")
        with opened("a", mode) as file:
            file.write("half" if mode == "w" else b"half")
            raise KeyError
    assert fs.cat("box/*") == {f"box/{name}": b"complete" for name in ["a", "callback", "report"]}
    with opened("a", "r") as file:
        assert file.read() == "complete"


@pytest.mark.parametrize("settings", [
    [], ["--versioning", "unlimited"], ["--lock", "--retention-mode", "compliance", "--retention-days", "1"],
], ids=["plain", "versioned", "locked"])
@pytest.mark.parametrize("encrypt", [False, True])
def test_a_key_appends_to_any_object(server, make_key, client, fs, settings, encrypt):
    bucket = client.container("logs")
    server.cairn("bucket", "create", "logs", "-a", bucket.account, *settings)
    app, large = type(fs)(**make_key("--bucket", "logs")), os.urandom(9 << 20)

    def append(name, data):
        with app.open(f"logs/{name}", "ab") as file:
            file.write(data)

    bucket.put("a", b"0", media_type="a/b", properties={"p": "1"}, tags={"t": "2"}, encrypt=encrypt,
               headers={"cache-control": "no-cache"})
    before = bucket.stat("a")
    append("a", large)
    with pytest.raises(KeyError), app.open("logs/a", "ab") as file:
        file.write(b"half")
        raise KeyError
    assert bucket.read("a") == b"0" + large
    for kept in "media_type", "properties", "tags", "headers", "policy", "encrypted":
        assert getattr(bucket.stat("a"), kept) == getattr(before, kept)
    with ThreadPoolExecutor() as pool:
        list(pool.map(append, ["new"] * 4, [b"1", b"2", b"3", b"4"]))
    assert bytes(sorted(bucket.read("new"))) == b"1234"


def test_an_append_that_stores_the_object_again_keeps_the_appends_in_place(server, make_key, client, fs):
    bucket = client.container("logs")
    server.cairn("bucket", "create", "logs", "-a", bucket.account, "--versioning", "unlimited")
    app = type(fs)(**make_key("--bucket", "logs"))
    bucket.put("a", b"")

    def append(filesystem, byte):
        for _ in range(8):
            with filesystem.open("logs/a", "ab") as file:
                file.write(byte)

    with ThreadPoolExecutor() as pool:
        list(pool.map(append, [app, fs], [b"1", b"2"]))
    assert bytes(sorted(bucket.read("a"))) == b"1" * 8 + b"2" * 8


def test_an_append_takes_no_object_from_its_kms_key(server, client, fs):
    bucket = client.container("box")
    server.cairn("kms", "create", f"{bucket.account}:pay")
    bucket.put("a", b"1", kms_key="pay")
    with pytest.raises(ValueError, match="kms_key="), fs.open("box/a", "ab") as file:
        file.write(b"2")
    with fs.open("box/a", "ab", kms_key="pay") as file:
        file.write(b"3")
    assert (bucket.read("a"), bucket.stat("a").has_kms_key) == (b"13", True)


def test_an_append_is_encrypted_where_the_bucket_asks_for_that(main, bucket):
    rules = {"Rules": [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}]}
    main.s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration=rules)
    fs = fsspec.filesystem("cairn", address=main.store.ready["address"], access_key_id=main.access_key,
                           secret_access_key=main.secret_key, skip_instance_cache=True)
    for text in "12":
        with fs.open(f"{bucket}/a", "a") as file:
            file.write(text)
    assert main.read(bucket, "a") == b"12"
    assert main.s3.head_object(Bucket=bucket, Key="a")["ServerSideEncryption"] == "AES256"


def test_a_generator_that_is_closed_stores_its_file(fs):
    def writing():
        with fs.open("box/a", "w") as file:
            yield file.write("text")

    next(writing())
    assert fs.cat("box/a") == b"text"


def test_files_that_are_never_closed_are_stored(fs, program):
    done = program("""if True:
        fs.open("box/bytes", "wb").write(b"data")
        fs.open("box/text", "w").write("data")
        cycle = [fs.open("box/cycle", "w")]
        cycle[0].write("data")
        cycle.append(cycle)
        del cycle
        gc.collect()
        assert fs.find("box") == ["box/bytes", "box/cycle", "box/text"]
        kept = fs.open("box/kept", "w")
        kept.write("data")
        compressed = gzip.open(fs.open("box/kept.gz", "wb"), "wt")
        compressed.write("data")
        # As in the GzipFile of Python 3.13, a part refers back to its owner.
        class Part(io.RawIOBase):
            def close(self):
                assert self.owner.closed
        compressed.buffer.part = Part()
        compressed.buffer.part.owner = compressed.buffer
        with fs.transaction, fsspec.open("cairn://box/exit", "w", **fs.storage_options) as file:
            file.write("data")
            sys.exit(0)
    """)
    assert (done.returncode, done.stderr) == (0, "")
    stored = fs.cat("box/*")
    assert gzip.decompress(stored.pop("box/kept.gz")) == b"data"
    assert stored == {f"box/{name}": b"data" for name in ["bytes", "text", "cycle", "kept", "exit"]}


@pytest.mark.parametrize("text", [
    "file = fs.open('box/a', 'w'); file.write('half'); raise KeyError",
    "with fs.open('box/a', 'w') as file: file.write('half'); sys.exit(1)",
], ids=["exception", "status"])
def test_a_program_that_fails_stores_no_open_file(fs, program, text):
    assert program(text).returncode == 1
    assert not fs.exists("box/a")


@pytest.mark.parametrize("text", [
    "fs.open('absent/a', 'wb').write(b'data')", "fs.open('absent/a', 'w').write('data')",
    "file = fs.open('absent/a', 'w'); file.write('data')",
], ids=["bytes", "text", "at exit"])
def test_an_unclosed_file_that_cannot_be_stored_fails_the_program(program, text):
    done = program(text)
    assert done.returncode == 120 and "absent/a was never closed" in done.stderr and "bucket create" in done.stderr


def test_a_forked_child_leaves_its_parents_file_alone(fs, program):
    done = program("""if True:
        import os
        file = fs.open("box/a", "w")
        file.write("data")
        if os.fork():
            assert os.wait()[1] == 0 and not fs.exists("box/a")
    """)
    assert done.returncode == 0 and fs.cat("box/a") == b"data", done.stderr


def test_a_transaction_stores_at_its_end_or_not_at_all(fs):
    with pytest.raises(KeyError), fs.transaction:
        fs.pipe("box/lost", bytes(1 << 20))
        raise KeyError
    with pytest.raises(FileNotFoundError), fs.transaction:
        fs.write_text("box/lost", "1")
        fs.write_text("absent/a", "1")
    with fs.transaction:
        fs.write_text("box/kept", "1")
        assert not fs.exists("box/kept")
    assert fs.find("box") == ["box/kept"]


def test_a_transaction_that_fails_halfway_says_so(fs, box):
    with pytest.raises(FileExistsError, match="already stored 1 of its 3 files, up to box/a"), fs.transaction:
        fs.pipe({"box/a": b"1", "box/b": b"1", "box/c": b"1"}, mode="create")
        box.put("b", b"first")
    assert list(box) == ["a", "b"]


FEW_DESCRIPTORS = "import resource; resource.setrlimit(resource.RLIMIT_NOFILE, (100, 100))\n"


def test_the_closed_files_of_a_transaction_hold_no_connections(fs, program):
    done = program(FEW_DESCRIPTORS + "with fs.transaction: fs.pipe({f'box/{n}': bytes(1_300_000) for n in range(40)})")
    assert done.returncode == 0 and len(fs.ls("box")) == 40, done.stderr


@pytest.mark.parametrize("use", ["fs.open(f'box/{n}', 'wb')", "fs.open('box/large')"], ids=["writing", "reading"])
def test_too_many_open_files_are_named_as_the_cause(box, program, use):
    box.put("large", bytes(16 << 20), policy="EC42")
    done = program(FEW_DESCRIPTORS + f"""if True:
        files = [{use} for n in range(60)]
        for file in files:
            file.write(bytes(3 << 20)) if file.writable() else file.read(8)
        for file in files:
            file.close()
    """)
    assert done.returncode == 1 and "raise `ulimit -n`" in done.stderr and "firewall" not in done.stderr, done.stderr


def test_uploads_wait_for_a_busy_server(server_binary):
    data = os.urandom(3_000_000)

    def stream(path):
        with fs.open(path, "wb") as file:
            file.write(data)

    # The memory suffices for ten uploads.
    with TemporaryServer(server_binary, ["--transfer-memory", "32MiB"]) as server, ThreadPoolExecutor(24) as pool:
        box = cairn.Client(server.ready["credentials"]).container("box")
        box.create()
        fs = fsspec.filesystem("cairn", credentials=server.ready["credentials"])
        uploads = [pool.submit(stream, f"box/stream{n}") for n in range(16)]
        uploads += [pool.submit(fs.pipe, f"box/encrypted{n}", data, encrypt=True) for n in range(8)]
        uploads += [pool.submit(fs.pipe, f"box/short{n}", data[:200_000]) for n in range(8)]
        for upload in uploads:
            upload.result()
        assert len(list(box)) == len(uploads)
        for entry in box.list():
            expected = data[:200_000] if entry.name.startswith("short") else data
            assert box.read(entry.name) == expected and entry.md5 == hashlib.md5(expected).hexdigest()


def test_s3_sees_the_same_object_whichever_client_stored_it(server, make_key, fs, box, tmp_path):
    bucket, data, local = f"same-{box.account}", os.urandom(300_000), tmp_path / "local"
    local.write_bytes(data)
    server.cairn("bucket", "create", bucket, "-a", box.account)
    key = make_key("--bucket", bucket)
    s3 = boto3.client("s3", "us-east-1", endpoint_url=server.ready["s3"], aws_access_key_id=key["access_key_id"],
                      aws_secret_access_key=key["secret_access_key"])
    clients = {
        "command": lambda name: server.cairn("object", "put", bucket, name, local, "-a", box.account),
        "module": lambda name: cairn.Client(**key).container(bucket).put(name, local),
        "pipe": lambda name: fs.pipe(f"{bucket}/{name}", data),
        "open": lambda name: fs.open(f"{bucket}/{name}", "wb").write(data),
    }
    for name in "a", "a.csv", "a.csv.gz", "a.json", "a.parquet", "A.JPG", "a.html", "a.js", "a.xml":
        seen = set()
        for client, put in clients.items():
            put(f"{client}/{name}")
            head = s3.head_object(Bucket=bucket, Key=f"{client}/{name}")
            seen.add((head["ETag"], head["ContentType"]))
        assert len(seen) == 1 and seen.pop()[0] == f'"{hashlib.md5(data).hexdigest()}"', (name, seen)
    s3.close()
