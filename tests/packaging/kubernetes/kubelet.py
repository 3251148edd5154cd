"""A stand-in for the kubelets of several nodes, which runs each Pod object under Podman.

A container that exits or fails its liveness probe is not restarted, but fails the test.
"""

import base64
import contextlib
import os
import re
import subprocess
import threading
import time
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from typing import Any

import urllib3
from control_plane import LOGS, ControlPlane, path_of, run
from pod_network import NAME_SERVER, SUBNET, PodNetwork, pod_namespace

from support import image

NODES = 6
# Each claim of the whole suite takes one, and none is reused.
DISKS = 80
TICK = 0.5


class Pod:
    def __init__(self, plane: ControlPlane, pod: Any, address: str) -> None:
        self.plane, self.address = plane, address
        self.metadata, self.spec = pod["metadata"], pod["spec"]
        self.name, self.namespace = self.metadata["name"], self.metadata["namespace"]
        (self.container,) = self.spec["containers"]
        self.security = self.spec["securityContext"] | self.container["securityContext"]
        self.id = f"cairn-{self.metadata['uid']}"
        self.home = plane.home / self.id
        self.started_at = 0.0
        self.ready_at = 0.0
        self.deleted_at = 0.0
        self.has_lost_power = False
        self.is_in_hook = False
        self.hook_status: int | None = None
        self.exit_status: int | None = None

    def call(self, method: str, kind: str, body: Any = None) -> Any:
        return self.plane.call(method, path_of(kind, self.namespace), body)

    def field(self, reference: Any) -> str:
        name, _, key = reference["fieldPath"].removeprefix("metadata.").removesuffix("']").partition("['")
        return str(self.metadata[name][key] if key else self.metadata[name])

    def environment(self) -> dict[str, str]:
        assert not self.spec["enableServiceLinks"]
        variables: dict[str, str] = {}
        for entry in self.container["env"]:
            if "value" in entry:
                value = re.sub(r"\$\((\w+)\)", lambda found: variables.get(found[1], found[0]), entry["value"])
            elif source := entry["valueFrom"].get("configMapKeyRef"):
                value = self.call("GET", f"configmaps/{source['name']}")["data"][source["key"]]
            else:
                value = self.field(entry["valueFrom"]["fieldRef"])
            variables[entry["name"]] = value
        return variables

    def projected_files(self, source: Any) -> dict[str, bytes]:
        if secret := source.get("secret"):
            data = self.call("GET", f"secrets/{secret['name']}")["data"]
            return {item["path"]: base64.b64decode(data[item["key"]]) for item in secret["items"]}
        return {item["path"]: self.field(item["fieldRef"]).encode() for item in source["downwardAPI"]["items"]}

    def prepare_volume(self, name: str) -> Path:
        """Returns the volume's directory, with the owners, modes and links that a kubelet gives it."""
        volume = next(volume for volume in self.spec["volumes"] if volume["name"] == name)
        group = self.security["fsGroup"]
        if claim := volume.get("persistentVolumeClaim"):
            bound = self.call("GET", f"persistentvolumeclaims/{claim['claimName']}")["spec"]["volumeName"]
            root = self.plane.home / str(bound)
            if not root.exists():
                # Cairn counts volumes on one file system as one disk.
                run("mount", "--mkdir", "--types=tmpfs", "--options=size=4g,mode=755", "tmpfs", root)
                (root / "lost+found").mkdir(0o700)
            if root.stat().st_gid != group or self.security.get("fsGroupChangePolicy") != "OnRootMismatch":
                run("chgrp", "-R", str(group), root)
                run("chmod", "-R", "ug+rwX", root)
                run("find", root, "-type", "d", "-exec", "chmod", "g+s", "{}", "+")
            return root
        root = self.home / name
        for source in volume["projected"]["sources"]:
            for path, contents in self.projected_files(source).items():
                file = root / "..data" / path
                file.parent.mkdir(parents=True, exist_ok=True)
                file.write_bytes(contents)
                os.chown(file, 0, group)
                file.chmod(volume["projected"]["defaultMode"] | 0o440)
        for entry in (root / "..data").iterdir():
            (root / entry.name).symlink_to(entry.relative_to(root))
        return root

    def options(self) -> Iterator[str]:
        security = self.security
        self.home.mkdir()
        search = f"{self.namespace}.svc.cluster.local svc.cluster.local cluster.local"
        full_name = f"{self.spec['hostname']}.{self.spec['subdomain']}.{self.namespace}.svc.cluster.local"
        (self.home / "resolv.conf").write_text(f"search {search}\nnameserver {NAME_SERVER}\noptions ndots:5\n")
        (self.home / "hosts").write_text(f"127.0.0.1 localhost\n{self.address} {full_name} {self.spec['hostname']}\n")
        yield from (f"--volume={self.home / file}:/etc/{file}:ro" for file in ("resolv.conf", "hosts"))
        yield from (f"--name={self.id}", f"--hostname={self.spec['hostname']}", "--no-healthcheck", "--passwd=false")
        yield f"--user={security['runAsUser']}:{security.get('runAsGroup', 0)}"
        yield f"--group-add={security['fsGroup']}"
        yield from (f"--read-only={security['readOnlyRootFilesystem']}", "--read-only-tmpfs=false")
        yield from (f"--cap-drop={capability}" for capability in security["capabilities"]["drop"])
        if not security["allowPrivilegeEscalation"]:
            yield "--security-opt=no-new-privileges"
        yield f"--memory={self.container['resources']['limits']['memory'].removesuffix('i')}"
        yield from (f"--env={name}={value}" for name, value in self.environment().items())
        for mount in self.container["volumeMounts"]:
            access = "ro" if mount.get("readOnly") else "rw"
            yield f"--volume={self.prepare_volume(mount['name'])}:{mount['mountPath']}:{access}"

    def spawn(self, *args: str) -> subprocess.Popen[bytes]:
        with (LOGS / f"{self.namespace}-{self.name}.log").open("a") as log:
            print(f"==== {time.strftime('%T')} podman {args[0]} at {self.address}", file=log, flush=True)
            return subprocess.Popen(["podman", *args], env=image.environment(), stdout=log, stderr=log)

    def report(self, is_ready: bool) -> None:
        ready = {"type": "Ready", "status": str(is_ready), "lastTransitionTime": time.strftime("%FT%TZ", time.gmtime())}
        status = {"phase": "Running", "podIP": self.address, "podIPs": [{"ip": self.address}], "conditions": [ready]}
        self.call("PATCH", f"pods/{self.name}/status", {"status": status})

    def probe(self, kind: str) -> Iterator[bool | None]:
        """Yields True after a success, False once the threshold of failures is reached, and None otherwise."""
        probe, failures = self.container[kind], 0
        ports = {port["name"]: port["containerPort"] for port in self.container["ports"]}
        url = f"http://{self.address}:{ports[probe['httpGet']['port']]}{probe['httpGet']['path']}"
        while time.monotonic() < self.started_at + probe.get("initialDelaySeconds", 0):
            yield None
        while True:
            due, failures = time.monotonic() + probe["periodSeconds"], failures + 1
            with contextlib.suppress(urllib3.exceptions.HTTPError), urllib3.PoolManager(retries=False) as http:
                if http.request("GET", url, timeout=probe["timeoutSeconds"]).status < 400:
                    failures = 0
            yield None if 0 < failures < probe["failureThreshold"] else failures == 0
            while time.monotonic() < due:
                yield None

    def supervise(self, process: subprocess.Popen[bytes]) -> None:
        startup, liveness, readiness = map(self.probe, ("startupProbe", "livenessProbe", "readinessProbe"))
        has_started = is_ready = False
        while "deletionTimestamp" not in self.metadata and not self.has_lost_power:
            assert process.poll() is None, f"{self.name} exited; see {LOGS}"
            is_alive = next(liveness if has_started else startup)
            assert is_alive is not False, f"{self.name} failed a probe"
            has_started |= bool(is_alive)
            if has_started and next(readiness) == (not is_ready):
                is_ready = not is_ready
                self.ready_at = self.ready_at or time.monotonic()
                self.report(is_ready)
            time.sleep(TICK)

    def terminate(self, process: subprocess.Popen[bytes]) -> None:
        self.deleted_at = time.monotonic()
        deadline = self.deleted_at + self.metadata["deletionGracePeriodSeconds"]
        if lifecycle := self.container.get("lifecycle"):
            hook, self.is_in_hook = self.spawn("exec", self.id, *lifecycle["preStop"]["exec"]["command"]), True
            while hook.poll() is None and time.monotonic() < deadline and not self.has_lost_power:
                time.sleep(TICK)
            self.hook_status, self.is_in_hook = hook.poll(), False
        image.podman("stop", f"--time={max(2, int(deadline - time.monotonic()))}", self.id)
        self.exit_status = process.wait()

    def run(self) -> None:
        with pod_namespace(self.id, self.address) as network:
            options = [f"--network=ns:{network}", *self.options()]
            process = self.spawn("run", *options, self.container["image"], *self.container["args"])
            self.started_at = time.monotonic()
            try:
                self.report(False)
                self.supervise(process)
                if not self.has_lost_power:
                    self.terminate(process)
            finally:
                image.podman("rm", "--force", "--time=0", "--ignore", self.id)
                process.kill()
                process.wait()
        self.call("DELETE", f"pods/{self.name}?gracePeriodSeconds=0")


class Kubelet:
    def __init__(self, plane: ControlPlane) -> None:
        self.plane, self.network = plane, PodNetwork(plane)
        self.pods: dict[str, Pod] = {}
        self.tasks: list[Future[None]] = []
        # Pods with these names are not started yet.
        self.held: set[str] = set()
        # Addresses for the next pods with these names. Other pods get an address that was never used.
        self.next_addresses: dict[str, str] = {}
        for name in (f"node{number}" for number in range(NODES)):
            metadata = {"name": name, "labels": {"kubernetes.io/hostname": name}}
            status = {"capacity": {"cpu": "8", "memory": "32Gi", "pods": "10"}}
            plane.call("POST", path_of("nodes"), {"metadata": metadata, "status": status})
        for name in (f"disk{number}" for number in range(DISKS)):
            spec = {"capacity": {"storage": "1Ti"}, "accessModes": ["ReadWriteOnce"], "storageClassName": "disks"}
            source = {"hostPath": {"path": str(plane.home / name)}}
            plane.call("POST", path_of("persistentvolumes"), {"metadata": {"name": name}, "spec": spec | source})

    @contextlib.contextmanager
    def running(self, namespace: str) -> Iterator[None]:
        stop = threading.Event()
        with ThreadPoolExecutor(4 * NODES) as threads:
            self.tasks = [threads.submit(self.watch, namespace, threads, stop)]
            try:
                yield
                self.check()
            finally:
                stop.set()
                self.tasks[0].exception()
                for pod in self.pods.values():
                    pod.has_lost_power = True

    def watch(self, namespace: str, threads: ThreadPoolExecutor, stop: threading.Event) -> None:
        while not stop.wait(TICK):
            self.network.update_records()
            for item in self.plane.call("GET", path_of("pods", namespace))["items"]:
                name, uid = item["metadata"]["name"], item["metadata"]["uid"]
                if uid in self.pods:
                    self.pods[uid].metadata = item["metadata"]
                elif "nodeName" in item["spec"] and name not in self.held:
                    address = self.next_addresses.pop(name, f"{SUBNET}.{len(self.pods) + 2}")
                    self.pods[uid] = Pod(self.plane, item, address)
                    self.tasks.append(threads.submit(self.pods[uid].run))

    def check(self) -> None:
        """Raises the error of a pod that has failed."""
        for task in filter(Future.done, self.tasks):
            task.result()

    def pod(self, ordinal: int) -> Pod:
        """The latest pod with this number."""
        return [pod for pod in list(self.pods.values()) if pod.name == f"cairn-{ordinal}"][-1]
