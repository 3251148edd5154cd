"""Does what `cairn status` prints for a finding, and expects a healthy store."""

import json
import os
import re
import shlex
import subprocess
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from support import waiting
from support.daemon import ENVIRONMENT
from support.temporary import CALL_TIMEOUT
from support.waiting import eventually

# A step may lead to another step of its kind, as those of a recovery do.
MAX_ROUNDS = 6
# Each look at the status may start a census.
PAUSE_SECONDS = 0.7
PLACEHOLDER = re.compile(r"\b[A-Z]{2,}\b")

# An entry of `steps` in `cairn status --json`.
Step = dict[str, Any]


def run(store: Any, *arguments: str, terminal: int | None = None) -> subprocess.CompletedProcess[str]:
    """Runs the command line as the first operator of a `TemporaryServer`, or of anything else with `credentials`."""
    credentials = getattr(store, "credentials", None) or store.ready["credentials"]
    environment = {"CAIRN_TIMEOUT": CALL_TIMEOUT} | getattr(store, "environment", ENVIRONMENT)
    return subprocess.run([store.binary, *arguments], text=True, stdin=terminal or subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=terminal or subprocess.PIPE,
                          env=environment | {"CAIRN_CREDENTIALS": str(credentials)},
                          timeout=2 * waiting.TIMEOUT_SECONDS)


def run_and_agree(store: Any, *arguments: str) -> subprocess.CompletedProcess[str]:
    """Runs a command at a terminal, and answers its question with yes."""
    keyboard, terminal = os.openpty()
    try:
        os.write(keyboard, b"y\n")
        done = run(store, *arguments, terminal=terminal)
        done.stderr = os.read(keyboard, 1 << 16).decode(errors="replace")
        return done
    finally:
        os.close(keyboard)
        os.close(terminal)


def document(store: Any, *command: str) -> dict[str, Any]:
    """The JSON of a command that reports on health, with its `exit_code`."""
    done = run(store, *command, "--json")
    assert '"steps"' in done.stdout, f"cairn {' '.join(command)} has no report: {done.stdout}{done.stderr}"
    return dict(json.loads(done.stdout), exit_code=done.returncode)


def describe(status: dict[str, Any]) -> str:
    lines = [f"{step['kind']} ({step['severity']}): {step['text']}; {step['step']}" for step in status["steps"]]
    return "\n".join([f"the state is {status['state']}", *lines])


def steps_of(status: dict[str, Any], kinds: Sequence[str]) -> list[Step]:
    return [step for step in status["steps"] if step["kind"] in kinds and step["step"]]


def is_healthy(status: dict[str, Any]) -> bool:
    return status["state"] == "healthy" and all(step["severity"] == "note" for step in status["steps"])


def without_breaks(text: str) -> str:
    return "".join(text.lower().split())


def printed_steps(store: Any, kinds: Sequence[str]) -> list[Step]:
    """Waits until each kind has a step, and until people can read these steps too."""
    def look() -> list[Step]:
        status = document(store, "status")
        steps = steps_of(status, kinds)
        assert {step["kind"] for step in steps} == set(kinds), f"no step for each of {kinds}: {describe(status)}"
        text = run(store, "status").stdout
        if any(step["severity"] == "note" for step in steps):
            text += run(store, "cluster", "health").stdout
        if any(step["severity"] == "problem" for step in steps):
            text += run(store, "cluster", "status").stdout
        for step in steps:
            # Of a problem's steps only the most urgent is printed.
            printed = [step["step"], step["text"]] if step["severity"] in ("problem", "critical") else [step["step"]]
            assert any(without_breaks(it) in without_breaks(text) for it in printed), f"{step} is not in:\n{text}"
        return steps

    return eventually(look, waiting.TIMEOUT_SECONDS, PAUSE_SECONDS)


def commands_of(steps: list[Step], choose: str | tuple[str, ...] | None) -> list[str]:
    """The chosen commands, each once and in their order."""
    commands = dict.fromkeys(command for step in steps for command in step["commands"])
    return [command for command in commands if choose is not None and command.startswith(choose)]


def paste(store: Any, command: str, values: Mapping[str, object] | None = None, agrees: bool = False) -> None:
    """Runs a printed command, in which only words in capitals are replaced."""
    words = shlex.split(PLACEHOLDER.sub(lambda name: str((values or {}).get(name[0], name[0])), command))
    done = run_and_agree(store, *words) if agrees else run(store, *words)
    print(f"$ cairn {shlex.join(words)}\n{done.stderr}{done.stdout}")
    assert done.returncode == 0, f"cairn {shlex.join(words)}: {done.returncode}, {done.stderr}{done.stdout}"


def follow(store: Any, kinds: str | Sequence[str], by_hand: Callable[[], object] | None = None, says: str = "",
           choose: str | tuple[str, ...] | None = "", values: Mapping[str, object] | None = None,
           then: Sequence[str] = (), agrees: bool = False) -> None:
    """Waits for findings, carries out their steps, and waits until they are gone and the store is healthy.

    `kinds` must be a literal: a static check reads from these calls which findings have a test.
    `by_hand` does the physical part first, and `says` has the words of the step that ask for it.
    Then the printed commands run: those that start with `choose`, or none if that is `None`. `values` has their words
    in capitals. A command that appears later runs too, if it belongs to one of `kinds` or of `then`.
    With `agrees`, the commands run at a terminal, and their questions are answered with yes.
    """
    names = [kinds] if isinstance(kinds, str) else list(kinds)
    steps = printed_steps(store, names)
    assert says or not by_hand, "name the words of the step that ask for this work"
    assert any(says in f"{step['text']}; {step['step']}" for step in steps), f"no step says {says!r}: {steps}"
    commands = commands_of(steps, choose)
    assert commands or says, f"there is nothing to do in {steps}"
    assert commands or not choose, f"no command starts with {choose!r}: {steps}"
    if by_hand:
        by_hand()
    done: list[str] = []

    def further_commands() -> list[str]:
        status = document(store, "status")
        remaining = steps_of(status, [*names, *then])
        further = [command for command in commands_of(remaining, choose) if command not in done]
        assert further or (is_healthy(status) and not remaining), f"after {done}, {describe(status)}"
        return further

    for _ in range(MAX_ROUNDS):
        for command in commands:
            paste(store, command, values, agrees)
        done += commands
        if not (commands := eventually(further_commands, waiting.TIMEOUT_SECONDS, PAUSE_SECONDS)):
            return
    raise AssertionError(f"the steps do not end: {done}")
