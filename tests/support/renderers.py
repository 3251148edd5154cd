"""Compares everything that shows a store's health with `cairn status`."""

import re
from typing import Any

import requests

from support.advice import describe, document, run
from support.alerts import Receiver
from support.console import ConsoleSession, text_of
from support.temporary import TemporaryServer
from support.waiting import eventually

# In the order of the values of `cairn_health_state`.
STATES = ["healthy", "attention", "degraded", "critical"]
# The classes that the console's sign may have in each state.
SIGNS = {"healthy": {"safe", "notice"}, "attention": {"warning"}, "degraded": {"warning", "danger", "unknown"},
         "critical": {"danger"}}
PROBLEMS = ("problem", "critical")
ALARMS = ("warning", *PROBLEMS)


def kinds(steps: list[dict[str, Any]], severities: tuple[str, ...] = ("planned", *ALARMS)) -> set[str]:
    return {step["kind"] for step in steps if step["severity"] in severities}


def next_step(verdict: str) -> str:
    return verdict.partition(" Next: ")[2].removesuffix(".")


def assert_renderers_agree(store: TemporaryServer, receiver: Receiver, seconds: float = 120) -> dict[str, Any]:
    """Waits for one round in which all show the same state, findings and next step. Returns that status.

    The store must send its alerts to `receiver`.
    """
    def check() -> dict[str, Any]:
        status = document(store, "status")
        try:
            # The slowest to follow a change come first.
            check_alert(receiver, status)
            check_metrics(store, status)
            check_commands(store, status)
            check_console(store, status)
        except AssertionError as failure:
            raise AssertionError(f"{failure}\nbut in `cairn status`, {describe(status)}") from failure
        return status

    return eventually(check, seconds, pause=2)


def check_alert(receiver: Receiver, status: dict[str, Any]) -> None:
    """A healthy start and planned work cause no alert."""
    alert = receiver.alerts[-1] if receiver.alerts else {"state": "healthy", "next": None, "findings": []}
    alarms = kinds(status["steps"], ALARMS)
    assert kinds(alert["findings"], ALARMS) == alarms, f"the last alert is {alert}"
    if alarms or status["state"] == "healthy":
        expected = status["state"], next_step(status["verdict"])
        assert (alert["state"], alert["next"] or "") == expected, f"the last alert is {alert}"


def check_metrics(store: TemporaryServer, status: dict[str, Any]) -> None:
    text = requests.get(f"http://{store.ready['address']}/metrics", timeout=120).text
    state = re.findall(r"(?m)^cairn_health_state (.*)", text)
    assert state == [str(STATES.index(status["state"]))], f"cairn_health_state is {state}"

    def series(name: str) -> dict[str, float]:
        return {kind: float(value) for kind, value in re.findall(rf'(?m)^{name}{{kind="(\w+)"}} (.*)', text)}

    problems = {kind for kind, count in series("cairn_problems").items() if count}
    assert problems == kinds(status["steps"], PROBLEMS), f"cairn_problems has {problems}"
    counts = series("cairn_findings")
    findings = {kind for kind, count in counts.items() if count} - {"problem"}
    # Most notes and problems have no series of their own here.
    expected = {step["kind"] for step in status["steps"] if step["kind"] in counts}
    assert findings == expected | kinds(status["steps"], ("planned", "warning")), f"cairn_findings has {findings}"


def check_commands(store: TemporaryServer, status: dict[str, Any]) -> None:
    assert status["exit_code"] == (status["state"] in ("degraded", "critical")), f"exit code {status['exit_code']}"
    expected = status["state"], kinds(status["steps"]), next_step(status["verdict"])
    health = document(store, "cluster", "health")
    shown = health["state"], kinds(health["steps"]), next_step(health["advice"]["verdict"])
    assert shown == expected, f"`cairn cluster health` has {shown}"

    problems = kinds(status["steps"], PROBLEMS)
    cluster = store.json("cluster", "status")
    assert (cluster["healthy"], set(cluster["problem_kinds"])) == (not problems, problems), cluster["problems"]
    checked = run(store, "cluster", "status", "--check")
    assert checked.returncode == bool(problems), checked
    words = {"healthy": "healthy", "attention": "working, but", "degraded": "DEGRADED", "critical": "CRITICAL"}
    assert f"\nhealth      {words[status['state']]}" in checked.stdout, checked
    assert next_step(checked.stdout.partition("\n")[0]) == next_step(status["verdict"]), checked


def check_console(store: TemporaryServer, status: dict[str, Any]) -> None:
    with ConsoleSession(store, None, "") as browser:
        page = browser.get("health").text
    lead = re.search(r'(?s)<section class="lead"><h1><span class="status (\w+)">(.*?)</section>', page)
    assert lead, page
    assert lead[1] in SIGNS[status["state"]], f"the console's sign is {lead[1]}: {text_of(lead[2])}"
    shown = text_of(lead[2]).partition(" Next: ")[2]
    assert shown == next_step(status["verdict"]).replace("`", ""), f"the console's next step is {shown!r}"
    tasks = re.search(r'(?s)id="tasks">.*?</section>', page)
    listed = text_of(tasks[0]) if tasks else ""
    assert bool(listed) == bool(status["problems"]), f"the console lists {listed!r}"
    for step in filter(None, (task["step"] for task in status["problems"])):
        assert step.replace("`", "").lower() in listed.lower(), f"the console lists {listed!r}"
