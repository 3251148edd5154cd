"""One faulty host or link at a time."""

import contextlib
import os
import re
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from namespaces import Network
from servers import MIB, Cluster

from support.advice import follow
from support.waiting import wait_until


@pytest.fixture
def cluster(tmp_path):
    with contextlib.ExitStack() as stack:
        yield Cluster(Network(3, stack), tmp_path, stack)


def wait_for(event, holds):
    wait_until(event, lambda: holds() or None, pause=0.3)


def wait_for_problem(cluster, text):
    wait_for(text, lambda: any(problem.startswith(text) for problem in cluster.status()["problems"]))


def test_only_an_end_of_a_broken_link_may_stop(cluster):
    leader, *followers = cluster.by_leadership()
    one, other = sorted(followers)
    assert cluster.put(leader, "first", os.urandom(MIB)).status == 200
    cluster.cairn(f"cluster health --may-stop node{leader} --wait 1m").check_returncode()
    cluster.network.cut(one, other)
    wait_for_problem(cluster, f"node{one} cannot reach node{other};")
    assert cluster.status()["problem_kinds"] == ["link_broken"]
    for command in ("status", "health"):
        assert "any one host" not in cluster.cairn(f"cluster {command}").stdout.splitlines()[0]
    refusal = cluster.cairn(f"cluster health --may-stop node{leader}")
    assert refusal.returncode == 1 and f"node{one} cannot reach node{other}" in refusal.stdout
    assert cluster.cairn(f"cluster health --without node{leader}").returncode == 1
    cluster.cairn(f"cluster health --may-stop node{one} --wait 1m").check_returncode()
    follow(cluster, "link_broken", by_hand=cluster.network.heal, says="check the cables, routes and firewalls")


@pytest.mark.parametrize("packets", ["all", "large"])
def test_may_stop_knows_a_link_that_has_just_broken(cluster, packets):
    leader, one, other = cluster.by_leadership()
    cluster.cairn(f"cluster health --may-stop node{leader} --wait 1m").check_returncode()
    if packets == "all":
        cluster.network.cut(one, other)
    else:
        cluster.network.isolate(one, "meta length gt 1400")
    refusal = cluster.cairn(f"cluster health --may-stop node{leader}")
    assert refusal.returncode == 1 and "cannot reach" in refusal.stdout, refusal


def test_a_leader_hands_over_before_it_marks_a_running_host_down(cluster):
    leader, middle, far = cluster.by_leadership()
    cluster.network.cut(leader, far)
    assert cluster.put(far, "object", os.urandom(MIB)).status == 200
    wait_for_problem(cluster, f"node{min(leader, far)} cannot reach")
    assert cluster.by_leadership()[0] == middle
    assert not any("is marked down" in server.log() for server in cluster.servers.values())


def test_an_abandoned_request_never_lands_over_a_newer_write(cluster):
    healthy, _, cut_off = cluster.by_leadership()
    requests = {"deleted": ("DELETE", b""), "small": ("PUT", b"old"), "large": ("PUT", b"old" * 60_000)}
    for name in requests:
        assert cluster.put(cut_off, name, b"first").status == 200
    cluster.network.isolate(cut_off)
    connections = []
    for name, (method, body) in requests.items():
        connections.append(cluster.request(cut_off, method, name, body).open())
        connections[-1].sendall(body)
    # The client's timeout.
    time.sleep(1)
    for connection in connections:
        connection.close()
    bound = time.monotonic() + 10
    for name in requests:
        assert cluster.put(healthy, name, b"newer").status == 200
    time.sleep(max(0, bound - time.monotonic()))
    cluster.network.heal()

    def ended_requests():
        return len(re.findall(r"method=(PUT|DELETE) path=/bucket/\w", cluster.servers[cut_off].log()))

    wait_for("the abandoned requests end", lambda: ended_requests() == 2 * len(requests))
    cluster.wait_until_healthy()
    assert [cluster.get(cut_off, name).body for name in requests] == [b"newer"] * len(requests)


def test_a_gateway_sends_no_chunks_over_a_broken_link(cluster):
    leader, one, other = cluster.by_leadership()
    cluster.network.cut(one, other)
    wait_for_problem(cluster, f"node{min(one, other)} cannot reach")
    data = os.urandom(MIB)
    assert cluster.put(one, "object", data).status == 200
    assert cluster.get(leader, "object").body == data
    assert cluster.get(other, "object").body == data
    assert len(list(cluster.scratch.glob("node*/chunks/*/*"))) == 6
    assert not list(cluster.scratch.glob(f"node{other}?/chunks/*/*"))


def test_a_follower_that_returns_deposes_nobody(cluster):
    follower = cluster.by_leadership()[-1]
    cluster.network.isolate(follower)
    wait_for_problem(cluster, f"node{follower} cannot reach")
    wait_for("the volumes are down", lambda: cluster.status()["volumes"]["down"] == 3)
    before = cluster.terms()
    cluster.network.heal()
    cluster.wait_until_healthy()
    assert cluster.terms() == before


def test_a_host_gets_partitions_back_only_once_it_is_well(cluster):
    slow = cluster.by_leadership()[0]
    with cluster.network.throttled(slow, "10mbit"):
        wait_for("the slow host leads nothing", lambda: cluster.partitions_led()[slow] == 0)
        # Longer than a well host waits.
        end = time.monotonic() + 40
        while time.monotonic() < end:
            assert cluster.partitions_led()[slow] == 0
            time.sleep(1)
    wait_for("the leaders are spread", lambda: max(cluster.partitions_led().values()) <= 7)


def test_a_slow_host_is_named_and_neither_leads_nor_serves_downloads(cluster):
    slow, healthy, _ = cluster.by_leadership()
    data = os.urandom(MIB)
    for number in range(16):
        assert cluster.put(healthy, str(number), data).status == 200
    with contextlib.ExitStack() as throttle:
        throttle.enter_context(cluster.network.throttled(slow, "10mbit"))
        wait_for("the slow host leads nothing", lambda: cluster.partitions_led()[slow] == 0)
        assert f"node{slow} is slow" in cluster.cairn("cluster status").stdout
        before = cluster.network.bytes_sent(slow)
        assert all(cluster.get(healthy, str(number)).body == data for number in range(16))
        assert cluster.network.bytes_sent(slow) - before < 2 * MIB
        follow(cluster, "host_slow", by_hand=throttle.close, says=f"check the speed and the load of node{slow}")


def test_a_gateway_that_is_cut_off_gives_up_before_its_timeout(cluster):
    host = cluster.by_leadership()[-1]
    cluster.network.isolate(host)
    wait_for_problem(cluster, f"node{host} cannot reach")
    wait_for("the gateway gives up", lambda: cluster.get(host, "object").status == 503)
    assert "has not responded for" in cluster.servers[host].log()
    cluster.network.heal()
    wait_for("the gateway serves again", lambda: cluster.get(host, "object").status == 404)


@pytest.mark.parametrize("rank", [0, -1], ids=["leader", "follower"])
def test_uploads_go_on_beside_a_wrong_mtu(cluster, rank):
    hosts = cluster.by_leadership()
    faulty, healthy = hosts[rank], hosts[1]
    data = os.urandom(MIB)
    assert cluster.put(healthy, "before", data).status == 200
    cluster.network.isolate(faulty, "meta length gt 1400")
    assert cluster.put(healthy, "after", data).status == 200
    assert cluster.get(healthy, "after").body == data
    wait_for("the MTU is named", lambda: "MTU" in cluster.cairn("cluster status").stdout)
    follow(cluster, "link_broken", by_hand=cluster.network.heal, says="check the MTU")


@pytest.mark.parametrize("loss", ["kill", "isolate"])
def test_an_upload_outlasts_a_host(cluster, loss):
    lost, healthy, _ = cluster.by_leadership()
    data = os.urandom(12 * MIB)
    with ThreadPoolExecutor() as pool:
        upload = pool.submit(cluster.put_slowly, healthy, "film", data, 12)
        wait_for("chunks arrive", lambda: any(f.stat().st_size for f in cluster.scratch.glob(f"node{lost}?/tmp/*")))
        cluster.servers[lost].kill() if loss == "kill" else cluster.network.isolate(lost)
        assert upload.result().status == 200
    assert cluster.get(healthy, "film").body == data


def test_uploads_outlast_the_restart_of_the_other_servers(cluster):
    data = os.urandom(20 * MIB)
    for gateway in cluster.network.hosts:
        with ThreadPoolExecutor() as pool:
            upload = pool.submit(cluster.put_slowly, gateway, f"film{gateway}", data, 60)
            wait_for("chunks arrive", lambda: any(cluster.scratch.glob(f"node{gateway}?/tmp/*")))
            for host in cluster.network.others(gateway):
                cluster.restart(host)
            assert upload.result().status == 200
        assert cluster.get(gateway, f"film{gateway}").body == data


def test_a_restarted_node_does_not_wait_for_one_that_is_long_gone(cluster):
    _, dead, restarted = cluster.by_leadership()
    cluster.servers[dead].kill()
    # Longer than the five seconds for which the remaining node must have missed it.
    time.sleep(8)
    cluster.servers[restarted].replace("env")
    cluster.servers[restarted].ready()
    assert "starting with a quorum" not in cluster.servers[restarted].log()
