"""S3 load through every gateway during each fault, on three and on five hosts."""

import contextlib
import os
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from faults import FAULTS
from history import NO_OBJECT, Client, History, Operation, verdict
from namespaces import Network
from servers import MIB, Cluster

FAULT_SECONDS = 14


@pytest.fixture(scope="module", params=[3, 5], ids=["three", "five"])
def cluster(request, tmp_path_factory):
    with contextlib.ExitStack() as stack:
        yield Cluster(Network(request.param, stack), tmp_path_factory.mktemp("cluster"), stack)


@pytest.mark.parametrize("fault", FAULTS)
def test_healthy_hosts_serve_a_linearizable_history(cluster, fault):
    cluster.wait_until_healthy()
    hit, healthy = FAULTS[fault].hosts(cluster)
    history, stop, film = History(cluster), threading.Event(), os.urandom(4 * MIB)

    def work(host):
        while not stop.wait(0.15):
            history.step(host, 60 if host in healthy else 3)

    with ThreadPoolExecutor(16) as pool:
        clients = [pool.submit(work, host) for host in cluster.network.hosts * 2]
        upload = pool.submit(cluster.put_slowly, healthy[-1], "film", film, FAULT_SECONDS + 5)
        try:
            stop.wait(2)
            FAULTS[fault].inject(cluster, hit, FAULT_SECONDS)
            assert upload.result().status == 200
        finally:
            stop.set()
        for client in clients:
            client.result()
    assert [failure for failure in history.failures if failure[0] in healthy] == []
    assert cluster.get(healthy[0], "film").body == film
    for name, operations in history.operations.items():
        assert Client(history, healthy[0], 60).get(name)
        assert len(operations) > 10
        assert verdict(operations) == "Ok", operations
    assert Client(history, healthy[0], 60).list_pair()
    assert any(NO_OBJECT in operation.value for operation in history.pair_operations), "nothing was renamed"
    assert verdict(history.pair_operations) == "Ok", history.pair_operations


def write(start, end, value, condition="*", is_answered=True):
    return Operation(start, end, condition, value, is_answered)


def read(start, end, value):
    return Operation(start, end, f"={value}")


RENAME = write(2, 5, "none,a", "=a,*")

VIOLATIONS = {
    "a stale read": [write(2, 3, "b"), read(4, 5, "a")],
    "a lost write": [read(2, 3, NO_OBJECT)],
    "two winners": [write(2, 4, "b", "=a"), write(3, 5, "c", "=a")],
    "a deleted object returns": [write(2, 3, NO_OBJECT), read(4, 5, "a")],
    "a refusal without a cause": [Operation(2, 3, "!a")],
    "a write lands twice": [write(2, 3, "b", is_answered=False), read(3, 4, "b"), write(5, 6, "c"), read(7, 8, "b")],
    "an abandoned write lands late": [write(2, 3, "b", is_answered=False), write(30, 31, "c"), read(32, 33, "b")],
    "both names during a rename": [RENAME, Operation(3, 4, "=a,=a")],
    "neither name during a rename": [RENAME, Operation(3, 4, "=none,=none")],
    "a rename removes a newer object": [RENAME, write(3, 4, "b"), Operation(6, 7, "=none,=a")],
}


@pytest.mark.parametrize("violation", VIOLATIONS)
def test_the_checker_finds(violation):
    assert verdict([write(0, 1, "a"), *VIOLATIONS[violation]]) == "Illegal"


def test_the_checker_lets_unanswered_writes_land_or_not():
    unanswered = [write(2, 3, value, is_answered=False) for value in ("b", "c", NO_OBJECT)]
    assert verdict([write(0, 1, "a"), *unanswered, read(4, 5, "a"), read(6, 7, "b")]) == "Ok"


@pytest.mark.parametrize("listed", ["=a,=none", "=none,=a"])
def test_the_checker_accepts_either_name_during_a_rename(listed):
    assert verdict([write(0, 1, "a"), RENAME, Operation(3, 4, listed)]) == "Ok"
