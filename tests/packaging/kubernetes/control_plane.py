"""Kubernetes' own etcd, API server, scheduler and controllers on 127.0.0.1, and Helm releases in them."""

import contextlib
import json
import os
import re
import secrets
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import urllib3

from support import waiting

CHART = Path(__file__).resolve().parents[3] / "deploy/helm"
LOGS = Path(os.environ["CAIRN_TEST_LOGS"])
SERVER = "https://127.0.0.1:6443"
IMAGE = {"repository": "localhost/cairn", "tag": "test"}
GROUPS = {"statefulsets": "apps", "endpointslices": "discovery.k8s.io", "poddisruptionbudgets": "policy"}
CONTROLLERS = "statefulset,endpointslice,disruption,garbagecollector,persistentvolume-binder,pvc-protection"


class Refused(Exception):
    """A command or the API server refused a request."""


def run(*command: str | Path, stdin: str = "") -> str:
    done = subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=400)
    if done.returncode:
        raise Refused(f"{command[0]}: {done.stdout}{done.stderr}")
    return done.stdout


def wait_until(goal: str, condition: Callable[[], object], seconds: float = 400) -> None:
    waiting.wait_until(f"{goal}; see {LOGS}", condition, pause=0.5, seconds=seconds)


def path_of(kind: str, namespace: str = "") -> str:
    group = GROUPS.get(re.split("[/?]", kind)[0])
    return (f"/apis/{group}/v1" if group else "/api/v1") + (namespace and f"/namespaces/{namespace}") + f"/{kind}"


class ControlPlane:
    def __init__(self, home: Path) -> None:
        self.home, self.config = home, home / "kubeconfig"
        self.token = secrets.token_hex()
        subject = ["-subj", "/CN=test", "-addext", "subjectAltName=IP:127.0.0.1"]
        # Cairn rejects an authority's certificate as a server's.
        subject += ["-addext", "basicConstraints=CA:FALSE"]
        run("openssl", "req", "-x509", "-nodes", *subject, "-keyout", home / "key", "-out", home / "cert")
        (home / "tokens").write_text(f"{self.token},test,test,system:masters\n")
        config = {
            "clusters": [{"name": "test", "cluster": {"server": SERVER, "certificate-authority": f"{home}/cert"}}],
            "users": [{"name": "test", "user": {"token": self.token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
            "current-context": "test",
        }
        self.config.write_text(json.dumps(config))
        self.http = urllib3.PoolManager(maxsize=16, ca_certs=f"{home}/cert", timeout=60)

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        home = self.home
        with contextlib.ExitStack() as stack:

            def start(*command: str) -> None:
                with (LOGS / f"{command[0]}.log").open("w") as log:
                    stack.callback(stack.enter_context(subprocess.Popen(command, stdout=log, stderr=log)).kill)

            start("etcd", f"--data-dir={home}/etcd")
            start(
                "kube-apiserver",
                "--etcd-servers=http://127.0.0.1:2379",
                "--bind-address=127.0.0.1",
                "--advertise-address=127.0.0.1",
                "--endpoint-reconciler-type=none",
                "--service-cluster-ip-range=10.96.0.0/24",
                "--disable-admission-plugins=ServiceAccount,TaintNodesByCondition",
                f"--tls-cert-file={home}/cert",
                f"--tls-private-key-file={home}/key",
                f"--token-auth-file={home}/tokens",
                f"--service-account-issuer={SERVER}",
                f"--service-account-key-file={home}/key",
                f"--service-account-signing-key-file={home}/key",
            )
            wait_until("the API server answers", self.is_ready, 120)
            common = [f"--kubeconfig={self.config}", "--leader-elect=false", "--secure-port=0"]
            start("kube-controller-manager", *common, f"--controllers={CONTROLLERS}", "--pvclaimbinder-sync-period=2s")
            start("kube-scheduler", *common)
            yield

    def is_ready(self) -> bool:
        with contextlib.suppress(urllib3.exceptions.HTTPError, Refused):
            return bool(self.call("GET", path_of("services/kubernetes", "default")))
        return False

    def minor_version(self) -> int:
        return int(self.call("GET", "/version")["minor"].rstrip("+"))

    def knows_min_ready_seconds(self) -> bool:
        """Whether the rolling update of a parallel StatefulSet waits for `minReadySeconds`."""
        return self.minor_version() >= 34

    def call(self, method: str, path: str, body: Any = None) -> Any:
        media = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": media}
        response = self.http.request(method, SERVER + path, json=body, headers=headers)
        if response.status >= 300:
            raise Refused(f"{method} {path}: {response.data.decode()}")
        return response.json()


class Release:
    """The release `cairn`, in a new namespace that enforces the restricted profile."""

    def __init__(self, plane: ControlPlane, namespace: str, **values: Any) -> None:
        self.plane, self.namespace = plane, namespace
        self.values = {"image": IMAGE} | values
        labels = {"pod-security.kubernetes.io/enforce": "restricted"}
        plane.call("POST", path_of("namespaces"), {"metadata": {"name": namespace, "labels": labels}})

    def call(self, method: str, kind: str, body: Any = None) -> Any:
        return self.plane.call(method, path_of(kind, self.namespace), body)

    def all(self, kind: str) -> dict[str, Any]:
        return {item["metadata"]["name"]: item for item in self.call("GET", kind)["items"]}

    def create_secret(self, name: str, **entries: str) -> None:
        self.call("POST", "secrets", {"metadata": {"name": name}, "stringData": entries})

    def helm(self, *args: str | Path, stdin: str = "") -> str:
        return run("helm", "--kubeconfig", self.plane.config, "--namespace", self.namespace, *args, stdin=stdin)

    def apply(self, **changes: Any) -> str:
        """Installs or upgrades the release. Accepted changes stay for later calls."""
        notes = self.helm("upgrade", "--install", "cairn", CHART, "-f", "-", stdin=json.dumps(self.values | changes))
        self.values |= changes
        return notes

    def uninstall(self) -> None:
        self.helm("uninstall", "cairn")
        wait_until("the pods are gone", lambda: not self.all("pods"))

    def pod_ids(self) -> set[str]:
        return {pod["metadata"]["uid"] for pod in self.all("pods").values()}

    def ready_addresses(self) -> list[str]:
        """The addresses to which the Service sends clients."""
        slices = self.all("endpointslices?labelSelector=kubernetes.io/service-name=cairn").values()
        endpoints = [endpoint for item in slices for endpoint in item["endpoints"] or []]
        return [endpoint["addresses"][0] for endpoint in endpoints if endpoint["conditions"]["ready"]]

    def is_rolled_out(self) -> bool:
        state = self.call("GET", "statefulsets/cairn")
        counts = {state["status"].get(count) for count in ("replicas", "updatedReplicas", "availableReplicas")}
        is_current = state["status"].get("observedGeneration") == state["metadata"]["generation"]
        return bool(is_current and counts | {len(self.ready_addresses())} == {state["spec"]["replicas"]})
