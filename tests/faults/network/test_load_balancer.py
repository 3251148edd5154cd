"""Three servers behind the manual's HAProxy."""

import contextlib
import signal
import time
from concurrent.futures import ThreadPoolExecutor

from namespaces import Network
from servers import ACCESS_KEY, BUCKET, SECRET_KEY, Cluster, send_within

from support.bridge import address
from support.haproxy import load_balancer
from support.signer import Request
from support.waiting import wait_until

# An attempt that is on its way when the client hangs up expires after this time.
EXPIRY_SECONDS = 10

# A third of these reach the frozen server.
CHANGES = {f"{method}-{len(body)}-{number}": (method, body)
           for method, body in (("DELETE", b""), ("PUT", b"old"), ("PUT", b"old" * 60_000)) for number in range(9)}


def test_a_request_abandoned_at_a_frozen_server_never_lands_over_a_newer_write(tmp_path):
    with contextlib.ExitStack() as stack, ThreadPoolExecutor(len(CHANGES)) as pool:
        cluster = Cluster(Network(3, stack), tmp_path, stack)
        url = stack.enter_context(load_balancer([f"http://{address(host)}:9000" for host in cluster.servers], tmp_path))
        healthy, _, frozen = cluster.by_leadership()

        def is_served(name, method, body):
            request = Request(url, None, method, f"/{BUCKET}/{name}", body).sign(ACCESS_KEY, SECRET_KEY)
            response = send_within(request, 3)
            return response is not None and response.status < 300

        for name in CHANGES:
            wait_until("the first write", lambda: is_served(name, "PUT", b"first"))
        cluster.process(frozen).send_signal(signal.SIGSTOP)
        assert False in list(pool.map(lambda name: is_served(name, *CHANGES[name]), CHANGES))
        time.sleep(EXPIRY_SECONDS + 1)
        for name in CHANGES:
            assert cluster.put(healthy, name, b"newer").status == 200
        cluster.process(frozen).send_signal(signal.SIGCONT)
        cluster.wait_until_healthy()
        wait_until("the server writes again", lambda: cluster.put(frozen, "other", b"").status == 200)
        # The server finishes its requests before it ends.
        cluster.servers[frozen].stop()
        assert [name for name in CHANGES if cluster.get(healthy, name).body != b"newer"] == []
