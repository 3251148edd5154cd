"""A real Prometheus scrapes a server and a second gateway, and evaluates the dashboards and the alerts."""

import json
import re
import subprocess
from pathlib import Path

import pytest
import requests

from support.build import TREE
from support.daemon import free_addresses
from support.data import content
from support.signer import Request
from support.temporary import TemporaryServer
from support.waiting import TIMEOUT_SECONDS, eventually

DEPLOY = TREE / "deploy"
UPLOADS = 10
OBJECT_BYTES = 10_000
ODD_NAME = 'a\\"b\\\\c}é'


class Prometheus:
    def __init__(self, address):
        self.url = f"http://{address}/api/v1"

    def get(self, path, **parameters):
        try:
            response = requests.get(f"{self.url}/{path}", parameters, timeout=30)
        except requests.ConnectionError as error:
            raise AssertionError("Prometheus is not listening") from error
        assert response.ok, response.text
        return response.json()["data"]

    def values(self, query):
        return [float(series["value"][1]) for series in self.get("query", query=query)["result"]]

    def expect(self, query, value):
        def check():
            assert self.values(query) == [value], query

        eventually(check, TIMEOUT_SECONDS)


@pytest.fixture(scope="module")
def store(start):
    """A server that has just started, with a bucket that is filled to its quota.

    The gauges of sizes are set right after a start. Later passes cannot be ordered, and a busy machine puts minutes
    between them. test_space.py waits for those.
    """
    store = start("--metrics-by-bucket")
    s3 = store.user().client()
    s3.create_bucket(Bucket="films")
    for number in range(UPLOADS):
        s3.put_object(Bucket="films", Key=str(number), Body=bytes(OBJECT_BYTES))
    store.cairn("bucket", "set", "films", "--account", "main", "--quota", UPLOADS * OBJECT_BYTES)
    store.cairn("account", "set", "main", "--quota", "1GiB")
    store.cairn("object", "put", "--create-bucket", "--account", "main", ODD_NAME, "object", "-", input=b"old")
    assert store.stop() == 0
    store.start()
    return store


@pytest.fixture(scope="module")
def gateway(store):
    gateway = TemporaryServer(store.binary, ["--admin-listen", "127.0.0.1:0", "--metrics-by-bucket"])
    gateway.command = ["gateway", "--meta", store.ready["address"], "--secret", f"{store.data}/secret"]
    with gateway:
        yield gateway


@pytest.fixture(scope="module")
def traffic(store, gateway):
    """Replaces each object with one of the same size and reads it, half through each gateway."""
    user = store.user()
    for number, daemon in enumerate([store, gateway] * (UPLOADS // 2)):
        for method, body in (("PUT", content(number, OBJECT_BYTES)), ("GET", b"")):
            request = Request(daemon.ready["s3"], None, method, f"/films/{number}", body)
            assert request.sign(user.access_key, user.secret_key).send().status == 200
    user.swift.put_object(ODD_NAME, "object", b"odd")


@pytest.fixture(scope="module")
def prometheus(store, gateway, traffic, tmp_path_factory):
    directory = tmp_path_factory.mktemp("prometheus")
    targets = [store.ready["address"], gateway.ready["address"]]
    settings = {
        "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
        "rule_files": [str(DEPLOY / "alerts.yml")],
        "scrape_configs": [{"job_name": "cairn", "static_configs": [{"targets": targets}]}],
    }
    (directory / "settings.yml").write_text(json.dumps(settings))
    [address] = free_addresses(1)
    options = ["--config.file=settings.yml", "--storage.tsdb.path=data", f"--web.listen-address={address}"]
    with subprocess.Popen(["prometheus", *options], cwd=directory) as process:
        try:
            prometheus = Prometheus(address)
            prometheus.expect("sum(up)", len(targets))
            yield prometheus
        finally:
            process.kill()


@pytest.mark.needs("prometheus")
def test_the_gateways_add_up(prometheus):
    puts = 'cairn_gateway_request_duration_seconds_bucket{operation="PutObject", le="60"}'
    prometheus.expect(f"count({puts})", 2)
    prometheus.expect(f"sum({puts})", UPLOADS)
    total = UPLOADS * OBJECT_BYTES
    prometheus.expect("sum(cairn_gateway_received_bytes_total)", total + len(b"odd"))
    prometheus.expect('sum(cairn_account_received_bytes_total{account="main"})', total + len(b"odd"))
    for metric in ("cairn_bucket_received_bytes_total", "cairn_bucket_sent_bytes_total", "cairn_bucket_bytes"):
        prometheus.expect(f'sum({metric}{{account="main", bucket="films"}})', total)
    prometheus.expect("sum(cairn_requests_total) - sum(cairn_bucket_requests_total)", 0)


@pytest.mark.needs("prometheus")
def test_names_arrive_unchanged(prometheus):
    for metric in ("cairn_bucket_received_bytes_total", "cairn_bucket_bytes"):
        prometheus.expect(f"sum({metric}{{bucket={json.dumps(ODD_NAME)}}})", len(b"odd"))


@pytest.mark.needs("prometheus")
@pytest.mark.parametrize("dashboard", sorted(path.name for path in DEPLOY.glob("grafana/*.json")))
def test_every_panel_evaluates(prometheus, dashboard):
    for panel in json.loads((DEPLOY / "grafana" / dashboard).read_text())["panels"]:
        for target in panel["targets"]:
            query = target["expr"].replace("$__rate_interval", "1m").replace("$__range", "1h")
            prometheus.values(query)
            # Other dashboards have panels that are empty while nothing is wrong.
            if dashboard == "usage.json":
                prometheus.expect(f"group({query})", 1)


@pytest.mark.needs("prometheus")
def test_every_rule_evaluates_and_a_full_bucket_is_noticed(prometheus):
    prometheus.expect('ALERTS{alertname="CairnFinding", kind="near_quota"}', 1)
    [group] = prometheus.get("rules")["groups"]
    assert [rule for rule in group["rules"] if rule["health"] != "ok"] == []
    assert prometheus.values('ALERTS{alertname=~"CairnRequests.*|CairnCritical"}') == []


@pytest.mark.needs("prometheus")
def test_alerts_fire_only_beyond_their_thresholds():
    subprocess.run(["promtool", "test", "rules", Path(__file__).with_name("alert-cases.yml")], check=True)


def test_every_metric_has_a_help_text(store, gateway, traffic):
    for daemon in (store, gateway):
        text = requests.get(f"http://{daemon.ready['address']}/metrics", timeout=30).text
        names = set(re.findall(r"(?m)^# TYPE (\w+)", text))
        assert names and names == set(re.findall(r"(?m)^# HELP (\w+) \w+ \w", text))


def test_metrics_name_no_account_or_bucket_by_default(http_store):
    def scrape():
        text = requests.get(f"http://{http_store.ready['address']}/metrics", timeout=30).text
        assert "cairn_requests_total" in text
        return text

    user = http_store.user()
    user.s3.put_object(Bucket=user.bucket(), Key="object", Body=b"data")
    text = eventually(scrape)
    assert "account=" not in text
    assert "bucket=" not in text
