"""Forks, signals and interpreter shutdown."""

import os
import re
import signal
import socket
import threading
from contextlib import contextmanager
from itertools import repeat
from pathlib import Path

import cairn
import pytest

from support.waiting import wait_until

CHUNK = re.compile(r"[0-9a-f]{32}.*")


def test_eight_forked_workers_make_800_objects(python):
    assert python(Path(__file__).with_name("forks.py")) == "800\n"


def test_the_interpreter_exits_with_open_files(python, box):
    box.put("a", bytes(8 << 20))
    python("-c", f"""if True:
        import cairn
        box = cairn.Client(account="{box.account}").container("box")
        reader, writer = box.open("a"), box.open("b", "wb")
        writer.write(reader.read(3 << 20))
    """)
    assert list(box) == ["a"]


@pytest.fixture(autouse=True)
def ctrl_c_is_not_ignored():
    """A shell starts its background jobs with SIGINT ignored, and Python then installs no handler."""
    previous = signal.signal(signal.SIGINT, signal.default_int_handler)
    yield
    signal.signal(signal.SIGINT, previous)


@contextmanager
def ctrl_c_after(wait):
    """Expects a KeyboardInterrupt, which comes once `wait` has returned in another thread."""
    thread = threading.Thread(target=lambda: (wait(), os.kill(os.getpid(), signal.SIGINT)))
    with pytest.raises(KeyboardInterrupt):
        thread.start()
        yield
    thread.join()


@pytest.fixture
def silent():
    """A server that never responds, and a client of it."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        yield server, cairn.Client(address=f"127.0.0.1:{server.getsockname()[1]}", user="nobody", key="k" * 32)


@pytest.mark.timeout(20)
@pytest.mark.parametrize("call", [
    lambda box: box.show(), lambda box: box.read("a"), lambda box: box.put("a", bytes(64 << 20)),
    lambda box: box.put("a", Path(__file__)),
], ids=["call", "read", "bytes", "path"])
def test_ctrl_c_interrupts_a_blocked_call(silent, call):
    server, client = silent
    with ctrl_c_after(lambda: server.accept()[0].close()):
        call(client.container("box", account="any"))


def test_ctrl_c_in_an_upload_leaves_no_object_and_no_chunk(server, box):
    def files():
        return {path for path in Path(server.data).rglob("*") if CHUNK.fullmatch(path.name)}

    before, piece = files(), os.urandom(1 << 20)
    with ctrl_c_after(lambda: wait_until("chunks are written", lambda: len(files() - before) > 12, pause=0.02)):
        box.put("a", repeat(piece))
    assert "a" not in box
    wait_until("the chunks are deleted", lambda: not files() - before, pause=0.02)


@pytest.mark.timeout(20)
def test_a_signal_handler_stores_while_a_call_waits(silent, box):
    def handler(*_):
        box.put("from the handler", b"1")
        raise KeyboardInterrupt

    server, client = silent
    previous = signal.signal(signal.SIGINT, handler)
    try:
        with ctrl_c_after(lambda: server.accept()[0].close()):
            client.accounts()
    finally:
        signal.signal(signal.SIGINT, previous)
    assert box.read("from the handler") == b"1"
