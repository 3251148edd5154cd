"""A target is away while many names change. CAIRN_TEST_BACKLOG sets their number."""

import http.server
import os
import threading
import time

import pytest

from support.signer import Request
from support.sites import BUCKET, two_sites
from support.waiting import eventually

pytestmark = pytest.mark.long

NAMES = int(os.environ.get("CAIRN_TEST_BACKLOG", "200000"))
FOLDERS = 20


class LossyProxy(http.server.BaseHTTPRequestHandler):
    """Forwards requests to a replica. It drops the first write of `lost`, and repeats the previous write's response."""

    def do_POST(self):
        server, body = self.server, self.rfile.read(int(self.headers["content-length"]))
        is_write = self.path.endswith("=sync")
        if is_write and server.lost and server.lost in body:
            response, server.lost = server.last_write, None
        else:
            response = Request(server.target, None, "POST", self.path, body, dict(self.headers)).send()
        if is_write:
            server.last_write = response
        self.send_response_only(response.status)
        for name, value in response.headers.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(response.body)


def test_a_target_catches_up_and_a_lost_write_is_found(tmp_path):
    for number in range(NAMES // FOLDERS):
        (tmp_path / str(number)).write_text(f"file {number}")
    with two_sites() as (a, b):
        a.cairn("object", "put", "-r", BUCKET, tmp_path, "--prefix", "0/")
        a.mirror_to(b)
        b.kill()
        for start in range(0, NAMES // FOLDERS, 1000):
            keys = [{"Key": f"0/{number}"} for number in range(start, min(start + 1000, NAMES // FOLDERS))]
            a.admin.s3.delete_objects(Bucket=BUCKET, Delete={"Objects": keys})
        for folder in range(1, FOLDERS):
            a.cairn("object", "put", "-r", BUCKET, tmp_path, "--prefix", f"{folder}/")
        a.kill()
        a.start()

        def reports_the_backlog():
            status = a.replication("status")
            assert (status["state"], status["queued"], a.gauge("queued")) == ("failing", NAMES, NAMES)

        eventually(reports_the_backlog, 120)
        assert len({row["name"] for row in a.rows("replication", "status", BUCKET, "--names")}) == NAMES
        assert "cannot verify" in a.replication("verify", code=1)

        b.start()
        began = time.monotonic()
        verdict = a.replication("verify")
        print(f"{NAMES} names were sent and verified in {time.monotonic() - began:.0f} s")
        assert (verdict["versions"], verdict["left_out"]) == (NAMES + NAMES // FOLDERS, 0)

        with http.server.ThreadingHTTPServer(("127.0.0.1", 0), LossyProxy) as proxy:
            proxy.target, proxy.lost = b.url, b"7/lost on the way"
            threading.Thread(target=proxy.serve_forever, daemon=True).start()
            a.stop()
            a.set_remote(f"127.0.0.1:{proxy.server_port}")
            a.start()
            for name in "7/arrives", "7/lost on the way":
                a.put(name)
                a.catch_up()
            assert not b.admin.keys(BUCKET, Prefix="7/lost")
            verdict = a.replication("verify", code=1)
            assert (verdict["differences"], verdict["names"]) == (1, ["7/lost on the way"])
            assert a.replication("verify")["equal"]
            proxy.shutdown()
        assert a.versions() == b.versions()
