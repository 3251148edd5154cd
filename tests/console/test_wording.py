"""The console speaks of passwords, and of its own fields instead of flags."""

import re
from pathlib import Path

from support.console import ConsoleSession
from support.forms import FLAG, load, send
from support.store import Store

CRATES = Path(__file__).parents[2] / "crates"

# Only commands print these files' messages.
FOR_TERMINALS = {"goal/refusal.rs", "outage/cluster.rs", "outage/servers.rs"}


def literals(path):
    """The string literals of a Rust file, without its comments, its tests and the commands in `text!`."""
    code = re.sub(r"(?m)^\s*//.*|'\"'", "", path.read_text().partition("#[cfg(test)]\nmod tests {")[0])
    found = re.findall(r'((?:Run|See)\s+)?"((?:[^"\\]|\\.)*)"', code, re.S)
    return [re.sub(r"\\\n\s*", "", text) for is_command, text in found if not is_command]


def test_advice_names_flags_only_in_whole_commands():
    """The console shows these sentences as they are, and its reader has no command to add a flag to."""
    advice, faults = CRATES / "diagnosis/src", []
    for path in advice.rglob("*.rs"):
        name = path.relative_to(advice).as_posix()
        if name in FOR_TERMINALS or "tests" in name:
            continue
        for text in literals(path):
            prose = re.sub(r"\{\w*\}", "\0", re.sub("`cairn [^`]*`", "", text))
            is_part_of_command = re.fullmatch(r"cairn .*|( ?--[a-z-]+( \0| [A-Z]+)?\0?)+|\0 --policy \0", prose)
            if FLAG.search(prose) and not is_part_of_command:
                faults.append(f"{name}: {text}")
    assert not faults


def test_a_refused_goal_names_the_fields_of_the_form(store):
    operator = ConsoleSession(store, None, "")
    operator.params = {}
    store.cairn("cluster", "health", "--wait", "1m")
    for link, advice, field in [
        ("redundancy?hosts=1&disks=2", 'Possible now: "Lost hosts" 0 and "Further lost disks" 3, with "Count', "hosts"),
        ("redundancy?hosts=0&disks=15", 'Possible now: "Lost hosts" 0', "disks"),
        ("redundancy?hosts=0&disks=2", 'or tick "Count volumes as disks"', "force"),
    ]:
        page = load(operator, link)
        assert advice in page.prose and not FLAG.search(page.prose), page.prose
        [invalid] = re.findall(r"<input[^>]*aria-invalid[^>]*>", page.html)
        assert f'name="{field}"' in invalid, link


def test_no_page_of_an_operator_names_a_flag_or_a_login_key(store):
    operator = ConsoleSession(store, None, "")
    operator.params = {}
    for link in ("health", "files", "volumes", "volume?volume=1", "rebuild?volume=1", "work", "cluster", "redundancy",
                 "redundancy?hosts=0&disks=2&force=on", "redundancy?hosts=2&disks=0", "space", "access", "login",
                 "user?user=operator"):
        page = load(operator, link)
        assert page.status == 200 and not FLAG.search(page.prose) and "login key" not in page.prose.lower(), link


def test_the_login_says_what_to_use_instead_of_an_s3_pair():
    store = Store()
    store.environment |= {"CAIRN_S3_ACCESS_KEY": "configured", "CAIRN_S3_SECRET_KEY": "the configured secret"}
    with store:
        user = store.user()
        restricted = user.with_new_key(policy='{"Statement": {"Effect": "Allow", "Action": "*", "Resource": "*"}}')
        disabled = user.with_new_key()
        store.cairn("key", "set", disabled.access_key, "--disable")
        browser = ConsoleSession(store, None, "")
        browser.params = {}

        def log_in(name, password):
            page = load(browser, "login")
            return send(browser, page, page.form("Log in"), "Log in", {"user": name, "key": password})

        assert log_in("configured", "the configured secret").status == 303
        assert log_in(user.access_key, user.password).status == 303
        store.cairn("key", "set", "configured", "--disable")
        pairs = [(it.access_key, it.secret_key) for it in (user, restricted, disabled)]
        pairs += [("A" * len(user.access_key), user.secret_key), ("main:nobody", "a password")]
        pairs += [("configured", "the configured secret")]
        # The answers differ only in the name, so they tell nobody whether a key exists.
        [answer] = {log_in(name, secret).html.replace(name, "") for name, secret in pairs}
        assert "is not a password" in answer and "cairn console" in answer and "wrong" not in answer
        assert "is disabled" in answer
