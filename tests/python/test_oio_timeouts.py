"""OpenIO's timeouts, against a server that stops."""

import os
import re
import signal
import socket
import time
from contextlib import contextmanager
from itertools import chain, repeat
from pathlib import Path

import cairn
import pytest
from oio import ObjectStorageApi
from oio.common import exceptions as exc

from support.temporary import TemporaryServer

AT, PIECE = ("acme", "box"), os.urandom(1 << 20)

# The library's own limits are 30 s.
SOON_SECONDS = 10


@pytest.fixture(scope="module")
def server(server_binary):
    """A dedicated server, because these tests suspend it."""
    with TemporaryServer(server_binary) as daemon:
        yield daemon


@pytest.fixture
def api(server):
    api = ObjectStorageApi("NS", credentials=server.ready["credentials"], connection_timeout=60, write_timeout="60")
    api.container_create(*AT)
    yield api
    server.process.send_signal(signal.SIGCONT)


@pytest.fixture
def stop(server):
    def stop():
        server.process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, server.process.pid, os.WSTOPPED)

    return stop


@contextmanager
def times_out(match):
    start = time.monotonic()
    with pytest.raises(exc.OioTimeout, match=match) as raised:
        yield raised
    assert time.monotonic() - start < SOON_SECONDS


def test_read_timeout_limits_requests_and_stalled_downloads(api, stop, tmp_path):
    (tmp_path / "large").write_bytes(PIECE * 48)
    api.object_create(*AT, tmp_path / "large")
    pieces = api.object_fetch(*AT, "large", read_timeout=2)[1]
    size = len(next(pieces))
    # Time that the reader spends between pieces does not count towards the timeout.
    time.sleep(2.1)
    size += len(next(pieces))
    stop()
    with times_out("received no data for 2s"):
        for piece in pieces:
            size += len(piece)
    assert size < 48 << 20
    with times_out("deadline") as raised:
        api.container_show(*AT, read_timeout=0.2)
    assert isinstance(raised.value, exc.ServiceBusy)


def test_write_timeout_limits_stalled_uploads_and_their_commit(api, server, stop):
    def stopping():
        stop()
        yield PIECE

    with times_out("nothing was stored"):
        api.object_create(*AT, obj_name="a", data=chain([PIECE], stopping(), repeat(PIECE)), write_timeout=0.5)
    with times_out("did not finish") as raised:
        api.object_create(*AT, Path(__file__), write_timeout=0.2)
    assert isinstance(raised.value.__cause__, cairn.Indeterminate)
    for error in (raised.value, raised.value.__cause__):
        assert str(error).count("the change may have been made") == 1
    server.process.send_signal(signal.SIGCONT)
    assert not api.object_head(*AT, "a")


def test_connection_timeout_does_not_apply_to_an_open_connection(api, stop):
    api.container_show(*AT, connection_timeout=0.2)
    stop()
    with times_out("deadline"):
        api.container_show(*AT, connection_timeout=0.2, read_timeout=0.6)


@pytest.mark.parametrize("call", [
    lambda api: api.account_list(), lambda api: api.object_fetch(*AT, "a"),
    lambda api: api.object_create(*AT, obj_name="a", data=b"1"),
], ids=["call", "fetch", "create"])
@pytest.mark.parametrize("listens", [False, True], ids=["refused", "unanswered"])
def test_connection_timeout_fails_a_call_to_an_unreachable_server(server, tmp_path, listens, call):
    with socket.socket() as dead, socket.socket() as first:
        dead.bind(("127.0.0.1", 0))
        if listens:
            # A listener with a full backlog ignores new connections.
            dead.listen(0)
            first.connect(dead.getsockname())
        text = Path(server.ready["credentials"]).read_text()
        (tmp_path / "dead.toml").touch(0o600)
        (tmp_path / "dead.toml").write_text(re.sub(r'"[^"]+:\d+"', f'"127.0.0.1:{dead.getsockname()[1]}"', text))
        with times_out("no server accepted a connection within 200ms"):
            call(ObjectStorageApi("NS", credentials=tmp_path / "dead.toml", connection_timeout=0.2))
