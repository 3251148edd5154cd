"""Health checks at the S3 port."""

import json
import os
import signal
from concurrent.futures import ThreadPoolExecutor
from threading import Event

from support.advice import follow
from support.sets import SetCluster
from support.temporary import TemporaryServer
from support.waiting import eventually, wait_until

PATHS = ["/health/live", "/minio/health/live", "/health/ready", "/minio/health/ready", "/",
         "/minio/health/cluster/read", "/minio/health/cluster"]


def test_each_health_check_fails_when_its_condition_does(start):
    store = start()
    gateway = TemporaryServer(store.binary, ["--admin-listen", "127.0.0.1:0"])
    gateway.command = ["gateway", "--meta", store.ready["address"], "--secret", f"{store.data}/secret"]

    def pass_only(count):
        def check():
            statuses = [store.fetch("GET", gateway.ready["s3"] + path).status for path in PATHS]
            passing = [403 if path == "/" else 200 for path in PATHS[:count]]
            assert statuses == passing + [503] * (len(PATHS) - count)

        eventually(check)

    with gateway:
        pass_only(7)
        store.cairn("policy", "set", "WIDE", "ec/algo=rs_vand,k=4,m=4", "--default")
        pass_only(6)
        store.cairn("policy", "set", "WIDER", "ec/algo=rs_vand,k=8,m=2", "--default")
        pass_only(5)
        store.stop()
        pass_only(2)
        store.start()
    assert not gateway.faults()


def test_a_gateway_reports_transfers_that_wait_while_other_requests_succeed(store, tmp_path):
    with SetCluster(store.binary, tmp_path, 1) as cluster, ThreadPoolExecutor() as pool:
        tenant = cluster.tenant("acme")
        tenant.ok("PUT", "/files")
        tenant.ok("PUT", "/files/key", os.urandom(300_000))
        [chunk_server] = [it.process for it in cluster.daemons if os.path.basename(it.name).startswith("chunk")]
        is_done = Event()

        def download():
            while not is_done.wait(0.2):
                tenant.s3("GET", "/files/key")

        def is_stalled():
            tenant.s3("HEAD", "/files/key")
            status = json.loads(cluster.root.run("cluster", "status", "--json").stdout or "{}")
            return "gateway_stalled" in status.get("problem_kinds", [])

        def end_stall():
            is_done.set()
            chunk_server.send_signal(signal.SIGCONT)

        chunk_server.send_signal(signal.SIGSTOP)
        pool.submit(download)
        try:
            wait_until("status reports the stall", is_stalled, pause=2)
            assert store.fetch("GET", cluster.s3_url + "/minio/health/cluster").status == 503
            assert store.fetch("GET", cluster.s3_url + "/health/ready").status == 200, "the fault is shared"
            assert cluster.root.run("cluster", "health").returncode == 1
            follow(cluster.root, "gateway_stalled", by_hand=end_stall, says="if no other problem explains the stall")
        finally:
            end_stall()
