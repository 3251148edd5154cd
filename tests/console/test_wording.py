"""The console speaks of passwords, and of its own fields instead of flags."""

import re
from pathlib import Path

from support.console import ConsoleSession
from support.forms import FLAG, load, send
from support.store import Store

CRATES = Path(__file__).parents[2] / "crates"

# Only commands print these files' messages.
FOR_TERMINALS = {"outage/cluster.rs", "outage/servers.rs"}


def literals(path):
    """The string literals of a Rust file, without its comments and tests."""
    code = re.sub(r"(?m)^\s*//.*|'\"'", "", path.read_text().partition("#[cfg(test)]\nmod tests {")[0])
    return [re.sub(r"\\\n\s*", "", text) for text in re.findall(r'"((?:[^"\\]|\\.)*)"', code, re.S)]


def test_each_flag_in_the_advice_has_words_for_a_browser():
    """A message that names a flag outside of a command needs a phrase in the console's `wording.rs`."""
    phrases = [text.replace("{}", "\0") for text in literals(CRATES / "console/src/wording.rs")]
    phrases = [phrase for phrase in phrases if FLAG.search(phrase)]
    advice, unknown = CRATES / "diagnosis/src", []
    for path in advice.rglob("*.rs"):
        if path.relative_to(advice).as_posix() in FOR_TERMINALS or "tests" in str(path.relative_to(advice)):
            continue
        for text in literals(path):
            rest = re.sub(r"\{\w*\}", "\0", text)
            for phrase in phrases:
                rest = rest.replace(phrase, "")
            is_part_of_command = re.fullmatch(r"cairn .*|( ?--[a-z-]+( \0| [A-Z]+)?\0?)+|\0 --policy \0", rest)
            if FLAG.search(re.sub("`[^`]*`", "", rest)) and not is_part_of_command:
                unknown.append(text)
    assert not unknown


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
