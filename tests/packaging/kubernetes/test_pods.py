"""The tasks of the manual's page on Kubernetes, with running pods."""

import contextlib
import json
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
import urllib3
import yaml  # type: ignore
from control_plane import LOGS, Refused, Release, wait_until
from kubelet import Kubelet
from pod_network import CACHE_SECONDS
from s3_load import ACCESS_KEY, BUCKET, SECRET_KEY, Load, Service, s3_client

from support import image
from support.data import content
from support.writers import SIZES, under_load

DECLARED = yaml.safe_load(Path(__file__).with_name("declared.yaml").read_text())
LOKI_SECRET = "$(POD_NAME)\"'\\secret"


class Store(Release):
    def __init__(self, kubelet: Kubelet, namespace: str, volumes: int, **values: Any) -> None:
        values |= {
            "data": {"storageClass": "disks"},
            "volumes": {"storageClass": "disks", "count": volumes},
            "s3": {"existingSecret": "s3", "buckets": [BUCKET]},
            "minReadySeconds": CACHE_SECONDS,
            # Fewer Raft groups, because six servers share this machine.
            "extraEnv": [{"name": "CAIRN_PARTITIONS", "value": "4"}],
        }
        super().__init__(kubelet.plane, namespace, **values)
        self.kubelet, self.service = kubelet, Service(self)
        self.load = Load(self.service)
        self.create_secret("s3", AWS_ACCESS_KEY_ID=ACCESS_KEY, AWS_SECRET_ACCESS_KEY=SECRET_KEY)
        self.create_secret("loki", secret=LOKI_SECRET)

    def cairn(self, command: str, ordinal: int = 0) -> str:
        return image.podman("exec", self.kubelet.pod(ordinal).id, "cairn", *command.split())

    def address(self, ordinal: int) -> str:
        return f"cairn-{ordinal}.cairn-pods.{self.namespace}.svc.cluster.local:7800"

    def wait(self, goal: str, condition: Callable[[], object]) -> None:
        def checked() -> object:
            self.kubelet.check()
            return condition()

        wait_until(goal, checked)

    def roll_out(self, **changes: Any) -> None:
        self.apply(**changes)
        self.wait("all pods are current and ready", self.is_rolled_out)

    @contextlib.contextmanager
    def replacing(self, *ordinals: int) -> Iterator[None]:
        """Keeps the successors of some pods from starting until the block ends."""
        self.kubelet.held = {f"cairn-{ordinal}" for ordinal in ordinals}
        old = {self.kubelet.pod(ordinal).metadata["uid"] for ordinal in ordinals}
        try:
            yield
            self.wait("the pods are gone", lambda: not old & self.pod_ids() and not self.is_rolled_out())
        finally:
            self.kubelet.held = set()
        self.wait("the new pods are ready", self.is_rolled_out)

    def check_declarations(self) -> None:
        s3 = s3_client(self.kubelet.pod(0).address, "LOKI1", LOKI_SECRET)
        assert [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]] == ["empty", "logs.example", "vault"]
        assert s3.get_bucket_lifecycle_configuration(Bucket="logs.example")["Rules"][0]["Expiration"]["Days"] == 90
        assert s3.get_bucket_cors(Bucket="vault")["CORSRules"][0]["MaxAgeSeconds"] == 2_000_000
        assert self.cairn("apply /run/cairn/apply/store.toml --plan --json") == ""


def test_a_single_server(kubelet: Kubelet) -> None:
    store = Store(kubelet, "single", volumes=3, swift={"enabled": True})
    with kubelet.running(store.namespace):
        store.roll_out()
        assert not store.all("poddisruptionbudgets")
        for _ in SIZES:
            store.load.step()
        for path in ("7800/metrics", "8080/info", "9001/"):
            assert urllib3.request("GET", f"http://{kubelet.pod(0).address}:{path}").status == 200
        assert "http://127.0.0.1:9001" in store.cairn("console --url http://127.0.0.1:9001")

        store.uninstall()
        assert kubelet.pod(0).exit_status == 0
        # For another group, the kubelet makes every file group-writable, even the credentials.
        store.roll_out(podSecurityContext={"fsGroup": 2000}, **DECLARED)
        store.load.read_all()
        store.check_declarations()
        assert "shop:loki" in store.cairn("user list")

        store.call("DELETE", "persistentvolumeclaims/volume3-cairn-0")
        with store.replacing(0):
            store.call("DELETE", "pods/cairn-0")
        store.cairn("cluster health --require-tolerance 1 --wait 4m")
        store.cairn("volume rebuild 3 --no-wait")
        store.cairn("cluster health --require-tolerance 2 --wait 4m")

        store.call("DELETE", "statefulsets/cairn?propagationPolicy=Orphan")
        store.wait("the StatefulSet is gone", lambda: not store.all("statefulsets"))
        store.apply(volumes=store.values["volumes"] | {"count": 4})
        with store.replacing(0):
            store.call("DELETE", "pods/cairn-0")
        assert "cairn-0.volume4" in store.cairn("volume list")

        store.roll_out(replicas=3, confirmScaling="1-to-3")
        store.cairn("member list --voters 3 --wait 4m")
        store.cairn("cluster health --may-stop --wait 4m")
        store.load.read_all()


def test_a_rolling_update_pauses_for_dns_caches(kubelet: Kubelet) -> None:
    pause = 15
    store = Store(kubelet, "pause", volumes=1, replicas=3)
    with kubelet.running(store.namespace):
        store.roll_out()
        second = kubelet.pod(1)
        store.apply(minReadySeconds=pause, podAnnotations={"revision": "2"})
        store.wait("the second pod is deleted", lambda: second.deleted_at)
        first = kubelet.pod(2)
        assert second.deleted_at - first.started_at >= pause
        # A disruption budget counts only readiness.
        assert first.ready_at - first.started_at >= pause
        if kubelet.plane.knows_min_ready_seconds():
            # Kubernetes stores whole seconds.
            assert second.deleted_at - first.ready_at >= pause - 1
        store.helm("uninstall", "cairn")


def test_a_second_replica_set(kubelet: Kubelet) -> None:
    if kubelet.plane.minor_version() < 34:
        pytest.skip("one release of Kubernetes is enough")
    store = Store(kubelet, "second-set", volumes=1, replicas=3)
    # Names are hashed to partitions, so this many of them reach both sets.
    objects = {f"bucket{number}": content(number, SIZES[number % len(SIZES)]) for number in range(12)}

    def write(key: str) -> None:
        for bucket, data in objects.items():
            store.service.put(bucket, key, data)

    with kubelet.running(store.namespace):
        store.roll_out(s3=store.values["s3"] | {"buckets": list(objects)})
        write("before")
        old = [kubelet.pod(ordinal) for ordinal in range(3)]

        store.roll_out(replicas=6, metadata={"sets": 2, "setSize": 3})
        assert {(pod.hook_status, pod.exit_status) for pod in old} == {(0, 0)}
        store.cairn("member list --voters 6 --wait 4m")
        sets = json.loads(store.cairn("member move --wait 4m --json", 5))["sets"]
        addresses = [store.address(ordinal) for ordinal in range(6)]
        assert [sorted(row["nodes"]) for row in sets] == [addresses[:3], addresses[3:]]
        assert [len(row["partitions"]) for row in sets] == [2, 2]

        write("after")
        for bucket, data in objects.items():
            for key in ("before", "after"):
                assert store.service.get(bucket, key) == data
        store.helm("uninstall", "cairn")


def evict(store: Store, name: str) -> None:
    eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
    store.call("POST", f"pods/{name}/eviction", eviction)


def stop_two_pods(store: Store) -> None:
    """While one of three pods is away, a second can be neither evicted nor deleted."""
    first, second = store.kubelet.pod(2), store.kubelet.pod(1)
    budget = "poddisruptionbudgets/cairn"
    store.wait("an eviction is allowed", lambda: store.call("GET", budget)["status"]["disruptionsAllowed"])
    with store.replacing(2):
        evict(store, first.name)
        with pytest.raises(Refused, match="disruption budget"):
            evict(store, second.name)
        store.wait("the first pod has stopped", lambda: first.exit_status is not None)
        store.call("DELETE", f"pods/{second.name}")
        log = LOGS / f"{store.namespace}-{second.name}.log"
        store.wait("the hook objects", lambda: "waiting: " in log.read_text() or second.hook_status is not None)
        assert second.is_in_hook
    assert (first.hook_status, second.hook_status) == (0, 0)


def grow(store: Store) -> None:
    for replicas in (5, 6):
        before = store.pod_ids()
        store.roll_out(replicas=replicas)
        assert before < store.pod_ids(), "scaling restarted a pod"
        store.cairn("member list --voters 5 --wait 4m", replicas - 1)
    assert len({pod["spec"]["nodeName"] for pod in store.all("pods").values()}) == 6


def lose_the_first_pod_with_its_claims(store: Store) -> None:
    def members() -> list[Any]:
        return [json.loads(line) for line in store.cairn("member list --json", 1).splitlines()]

    (old,) = [member["id"] for member in members() if member["address"] == store.address(0)]
    for claim in store.all("persistentvolumeclaims"):
        if claim.endswith("-0"):
            store.call("DELETE", f"persistentvolumeclaims/{claim}")
    with store.replacing(0):
        store.kubelet.pod(0).has_lost_power = True
    store.wait("the old member is gone", lambda: all(member["id"] != old for member in members()))
    store.cairn("member list --voters 5 --wait 4m")
    store.cairn("cluster health --require-tolerance 2 --wait 4m")


def roll(store: Store) -> None:
    old = [store.kubelet.pods[uid] for uid in store.pod_ids()]
    store.roll_out(s3=store.values["s3"] | {"buckets": [BUCKET, "added"]})
    assert {(pod.hook_status, pod.exit_status) for pod in old} == {(0, 0)}
    store.service.request(lambda s3: s3.head_bucket(Bucket="added"))


def scale_down(store: Store) -> None:
    for ordinal in (5, 4, 3):
        store.cairn(f"host drain cairn-{ordinal} --wait 4m")
        store.cairn(f"host remove cairn-{ordinal}")
    store.cairn(f"member remove {store.address(3)} {store.address(4)}")
    store.cairn("member list --voters 3 --wait 4m")
    store.roll_out(replicas=3, confirmScaling="6-to-3")
    store.cairn(f"user delete operator@{store.address(5).removesuffix(':7800')}")
    store.cairn("cluster health --require-tolerance 2 --wait 4m")


def exchange_addresses(store: Store) -> None:
    """Two pods crash, and each returns at the other's address while the name server still has the old ones."""
    one, other = store.kubelet.pod(0), store.kubelet.pod(1)
    store.kubelet.next_addresses = {one.name: other.address, other.name: one.address}
    with store.replacing(0, 1):
        for ordinal, pod in enumerate((one, other)):
            store.kubelet.network.cache[store.address(ordinal).split(":")[0]] = (time.monotonic() + 15, pod.address)
            pod.has_lost_power = True
    store.cairn("cluster health --may-stop --wait 4m", 2)


def test_a_cluster(kubelet: Kubelet) -> None:
    # The ids that OpenShift would assign.
    ids = {"runAsUser": 1000680000, "runAsGroup": None, "fsGroup": 1000680000}
    store = Store(kubelet, "cluster", volumes=3, replicas=3, podSecurityContext=ids, **DECLARED)

    def perform(*steps: Callable[[Store], None]) -> None:
        for step in steps:
            print(time.strftime("%T"), step.__name__)
            step(store)

    with kubelet.running(store.namespace):
        perform(Store.roll_out, Store.check_declarations)
        with under_load([store.load]):
            perform(stop_two_pods, grow, lose_the_first_pod_with_its_claims, roll, scale_down)
        perform(exchange_addresses)
        store.load.read_all()
        perform(Store.uninstall)
