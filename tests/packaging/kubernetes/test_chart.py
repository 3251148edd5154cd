"""What the chart renders and refuses. No pod runs here."""

import base64
import json
import re
import tomllib
from pathlib import Path
from typing import Any

import pytest
import yaml  # type: ignore
from control_plane import CHART, ControlPlane, Refused, Release, run, wait_until

DECLARED = Path(__file__).with_name("declared.yaml")
REQUIRED = "--set=image.repository=localhost/cairn,clusterSecret.existingSecret=mine"


def render(*args: str | Path, stdin: str = "") -> dict[str, Any]:
    objects = yaml.safe_load_all(run("helm", "template", "cairn", CHART, REQUIRED, *args, stdin=stdin))
    return {item["kind"]: item for item in objects if item}


def test_lint() -> None:
    run("helm", "lint", "--strict", CHART)
    run("helm", "lint", "--strict", CHART, REQUIRED, "--set=replicas=3,serviceMonitor.enabled=true", "-f", DECLARED)


def test_the_chart_has_the_version_of_the_binary() -> None:
    manifest = tomllib.loads((CHART / "../../Cargo.toml").read_text())
    assert (
        yaml.safe_load((CHART / "Chart.yaml").read_text())["appVersion"] == manifest["workspace"]["package"]["version"]
    )


def test_the_values_in_the_manual_are_accepted() -> None:
    examples = re.findall(r"```yaml\n(.*?)```", (CHART / "../docs/install/kubernetes.md").read_text(), re.DOTALL)
    assert examples
    for example in examples:
        render("-f", "-", stdin=example)


@pytest.mark.parametrize(
    ("setting", "cause"),
    [
        ("replica=3", "replica.* not allowed"),
        ("replicas=0", "replicas.*1"),
        ("replicas=2", "two servers lose their majority"),
        ("replicas=9,metadata.sets=2", "need 10 replicas"),
        ("metadata.setSize=4", "setSize.*one of"),
        ("volumes.count=0", "count.*1"),
        ("volumes.size=50GB", "size.*pattern"),
        ("image.repository=", "image.repository is empty"),
        ("image.repository=cairn:1", "repository.*pattern"),
        ("clusterSecret.existingSecret=", "every run would generate another cluster secret"),
        ("s3.buckets={My_Bucket}", "buckets.*pattern"),
        ("podSecurityContext.runAsUser=0", "runAsUser.*1"),
        (r"podLabels.app\.kubernetes\.io/name=x", "which the chart sets"),
        ("extraEnv[0].name=CAIRN_DATA", "CAIRN_DATA, which is already set"),
        ("ingress.hosts.swift=a.example", "needs swift.enabled"),
        ("ingress.hosts.s3=a.example,ingress.hosts.console=a.example", "its own host"),
        ("declarations.account.a.bucket.logs.expire=1", "expire.* not allowed"),
        ("declarations.account.a.bucket.logs.policy_file=p.json", "declarationFiles has no such file"),
        ("declarations.account.a.user.u.password=literal", "password.*object"),
        ("declarations.account.a.user.u.base_role=operator", "base_role.*one of"),
    ],
)
def test_a_bad_value_is_refused(setting: str, cause: str) -> None:
    with pytest.raises(Refused, match=cause):
        render("--set", setting)


def test_the_delay_of_readiness_is_bounded() -> None:
    def delay(*args: str) -> int:
        (container,) = render(*args)["StatefulSet"]["spec"]["template"]["spec"]["containers"]
        return int(container["readinessProbe"].get("initialDelaySeconds", 0))

    long_pause = "--set=replicas=3,minReadySeconds=600"
    assert delay("--kube-version=1.27.0", "--set=minReadySeconds=600") == 0
    assert delay("--kube-version=1.27.0", "--set=replicas=3") == 30
    assert delay("--kube-version=1.34.0-eks-1", long_pause) == 60
    with pytest.raises(Refused, match="set minReadySeconds to at most 60"):
        delay("--kube-version=1.33.4-eks-1", long_pause)


def test_remotes_become_settings_and_secrets() -> None:
    remote = {"url": "https://b.example", "accounts": ["acme"], "mode": "mirror"}
    values = {"remotes": {"b": {**remote, "key_file": {"secretKeyRef": {"name": "site-b", "key": "b.toml"}}}}}
    pod = render("-f", "-", stdin=json.dumps(values))["StatefulSet"]["spec"]["template"]
    settings = tomllib.loads(pod["metadata"]["annotations"]["apply.cairn/remotes.toml"])
    assert settings["s3"]["remote"] == [{**remote, "name": "b", "key_file": "/run/cairn/remotes/b/key_file"}]
    secret = {"name": "site-b", "items": [{"key": "b.toml", "path": "remotes/b/key_file"}]}
    assert {"secret": secret} in pod["spec"]["volumes"][0]["projected"]["sources"]


def test_declarations_keep_their_types() -> None:
    annotations = render("-f", DECLARED)["StatefulSet"]["spec"]["template"]["metadata"]["annotations"]
    expected = yaml.safe_load(DECLARED.read_text())["declarations"]
    user = expected["account"]["shop"]["user"]["loki"]
    user["password"] = user["keys"]["LOKI1"]["secret"] = {"file": "/run/cairn/declared/loki/secret"}
    found = tomllib.loads(annotations["apply.cairn/store.toml"])
    assert json.dumps(found, sort_keys=True) == json.dumps(expected, sort_keys=True)


def test_the_platform_may_assign_the_ids() -> None:
    ids = {"runAsUser", "runAsGroup", "fsGroup"}
    for value, expected in (("false", ids), ("true", set())):
        objects = render(f"--set=platformAssignsIds={value}")
        assert ids & set(objects["StatefulSet"]["spec"]["template"]["spec"]["securityContext"]) == expected


def test_the_service_monitor_selects_every_pod_once(plane: ControlPlane) -> None:
    monitor = render("--set=serviceMonitor.enabled=true,serviceMonitor.labels.release=prometheus")["ServiceMonitor"]
    assert monitor["metadata"]["labels"]["release"] == "prometheus"
    release = Release(plane, "monitored")
    release.apply()
    selector = ",".join(map("=".join, monitor["spec"]["selector"]["matchLabels"].items()))
    (service,) = release.all(f"services?labelSelector={selector}").values()
    assert service["spec"]["ports"][0]["name"] == monitor["spec"]["endpoints"][0]["port"]


def test_kubernetes_accepts_every_option(plane: ControlPlane) -> None:
    release = Release(plane, "options")
    notes = release.apply(
        replicas=3,
        fullnameOverride="n" * 52,
        ipv6=True,
        spread="preferred",
        stopWaitSeconds=0,
        swift={"enabled": True},
        service={"type": "NodePort", "annotations": {"a": "1"}},
        ingress={
            "className": "nginx",
            "annotations": {"a": "1"},
            "hosts": {api: f"{api}.example" for api in ("s3", "console", "swift")},
            "tlsSecret": "certificate",
        },
        imagePullSecrets=[{"name": "pull"}],
        nodeAffinity={"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 1, "preference": {}}]},
        nodeSelector={"a": "1"},
        tolerations=[{"operator": "Exists"}],
        topologySpreadConstraints=[{"maxSkew": 1, "topologyKey": "zone", "whenUnsatisfiable": "ScheduleAnyway"}],
        podLabels={"a": "1"},
        podAnnotations={"a": "1"},
        extraEnv=[{"name": "CAIRN_PARTITIONS", "value": "4"}],
        extraVolumes=[{"name": "extra", "emptyDir": {}}],
        extraVolumeMounts=[{"name": "extra", "mountPath": "/extra"}],
    )
    assert "cairn console --url https://console.example" in notes
    wait_until("the pods are admitted", lambda: len(release.all("pods")) == 3)


def test_the_cluster_secret_never_changes(plane: ControlPlane) -> None:
    def secret() -> str:
        return base64.b64decode(release.call("GET", "secrets/cairn-secret")["data"]["secret"]).decode()

    release = Release(plane, "secret")
    release.apply()
    first = secret()
    wait_until("the pod exists", lambda: release.all("pods"))
    release.apply()
    release.helm("rollback", "cairn")
    release.uninstall()
    release.apply()
    assert secret() == first

    release.create_secret("other", secret="0" * 64)
    with pytest.raises(Refused, match="other is not a copy"):
        release.apply(clusterSecret={"existingSecret": "other"})
    release.create_secret("copy", secret=first + "\n")
    release.apply(clusterSecret={"existingSecret": "copy"})
    release.call("DELETE", "secrets/cairn-secret")
    release.uninstall()
    with pytest.raises(Refused, match="the claims of cairn exist"):
        release.apply(clusterSecret={})


def test_unsafe_scaling_is_refused(plane: ControlPlane) -> None:
    release = Release(plane, "scaling", volumes={"count": 2})
    release.apply()
    with pytest.raises(Refused, match="until you set a redundancy goal"):
        release.apply(replicas=5)
    release.apply(replicas=5, confirmScaling="1-to-5")
    wait_until("the pods exist", lambda: len(release.all("pods")) == 5)
    with pytest.raises(Refused, match="confirmScaling=5-to-3"):
        release.apply(replicas=3)
    with pytest.raises(Refused, match="cannot become a single server"):
        release.apply(replicas=1, confirmScaling="5-to-1")
    release.uninstall()
    with pytest.raises(Refused, match="confirmScaling=5-to-3"):
        release.apply(replicas=3)
    with pytest.raises(Refused, match="would leave out the claim volume2"):
        release.apply(volumes={"count": 1})


@pytest.mark.parametrize(
    ("setting", "ordinals"),
    [
        ("replicas=4", "0,1,2,3"),
        ("replicas=7,metadata=null", "0,1,2,3,4"),
        ("replicas=7,metadata.sets=2,metadata.setSize=3", "0,1,2/3,4,5"),
        ("replicas=10,metadata.sets=2", "0,1,2,3,4/5,6,7,8,9"),
    ],
)
def test_the_first_pods_form_the_sets(setting: str, ordinals: str) -> None:
    peers = render("--set", setting)["ConfigMap"]["data"]["peers"]
    assert re.sub(r"cairn-(\d+)[^,/]*", r"\1", peers) == ordinals


def test_no_pod_changes_its_set(plane: ControlPlane) -> None:
    release = Release(plane, "sets")
    release.apply(replicas=3)
    release.apply(replicas=6, metadata={"sets": 2, "setSize": 3})
    for metadata in ({"sets": 2, "setSize": 5}, {"sets": 1, "setSize": 3}):
        with pytest.raises(Refused, match="take cairn-3 out of set 1"):
            release.apply(replicas=10, metadata=metadata)
    release.apply(replicas=3, metadata={"sets": 1}, confirmScaling="6-to-3")
