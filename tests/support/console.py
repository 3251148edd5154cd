"""The console over plain HTTP."""

import html
import re
from dataclasses import dataclass, field
from typing import Any
from urllib.parse import quote

import requests

from support.temporary import TemporaryServer

# The size of an upload's parts.
PART = 64 << 20

SAME_ORIGIN = {"Sec-Fetch-Site": "same-origin"}


class ConsoleSession(requests.Session):
    """A user who is logged in, in a container of account `a`."""

    def __init__(self, server: TemporaryServer, user: str | None, container: str, key: str | None = "a key") -> None:
        super().__init__()
        self.url, self.params = server.ready["console"], {"account": "a", "container": container}
        self.headers.update(SAME_ORIGIN)
        if user:
            self.post("login", {"user": user, "key": key})
        else:
            self.post("enter", {"link": server.json("console")["link"]})
        assert self.cookies

    def request(self, method: str, page: str, **more: Any) -> requests.Response:  # type: ignore[override]
        more.update(allow_redirects=False, timeout=120)
        return super().request(method, f"{self.url}/{page}", **more)

    def upload(self, step: str, body: bytes | None = None, **fields: Any) -> Any:
        response = self.post(f"upload-{step}", body, params=fields, headers={"Accept": "application/json"})
        return response.json()


def is_marked(browser: ConsoleSession, bucket: str) -> bool:
    """Whether the list of buckets shows this one as public."""
    page = browser.get("files", params={"after": bucket[:-1]}).text
    row = re.search(rf"{bucket}.*?<td", page)
    assert row, page
    return row[0].count(">public<") == 1


def hidden_fields(page: requests.Response) -> list[tuple[str, str]]:
    found = re.findall(r'<input type="hidden" name="([^"]+)" value="([^"]*)"', page.text)
    return [(html.unescape(name), html.unescape(value)) for name, value in found]


def submit(browser: ConsoleSession, kind: str, fields: dict[str, Any], status: int = 303) -> requests.Response:
    """Opens the page of a configuration, and posts its form."""
    hidden = dict(hidden_fields(browser.get(f"settings?show={kind}")))
    sent = {"do": "rule", "seen": hidden["seen"], "from_page": hidden["from_page"]}
    page = browser.post(f"settings?show={kind}", sent | fields)
    assert page.status_code == status, page.text
    return page


def confirm(browser: ConsoleSession, question: requests.Response) -> None:
    assert browser.post("settings?sure=yes", hidden_fields(question)).status_code == 303


@dataclass
class RoundsOutcome:
    """How a change to a selection ended."""

    status: int
    page: str
    rounds: int = 0
    done: int = 0
    # The reason for each full name.
    failures: dict[str, str] = field(default_factory=dict)


def chosen(name: str) -> str:
    """The form value that selects a file or, if the name is empty or ends with a slash, a folder."""
    return ("f" if name.endswith("/") or not name else "o") + quote(name, safe="")


def text_of(markup: str) -> str:
    """The text of a name or a sentence, with the characters that the page spells out."""
    markup = markup.replace('<span class="odd">blank</span>', " ")
    markup = re.sub(r'<span class="odd">U\+(\w+)</span>', lambda it: chr(int(it[1], 16)), markup)
    return html.unescape(re.sub("<[^>]*>", "", markup))


def run_rounds(browser: ConsoleSession, page: str, values: list[str], prefix: str = "", **fields: str) -> RoundsOutcome:
    """Confirms `move`, `copy`, `rename`, `delete` or `restore`, and continues until the end or an interruption."""
    outcome = RoundsOutcome(0, "")
    form = [*(("chosen", value) for value in values), *fields.items()]
    while True:
        answer = browser.post(page, form, params={"prefix": prefix, "sure": "yes"})
        outcome.status, outcome.page = answer.status_code, answer.text
        outcome.rounds += 1
        if done := re.search(r"(?:Moved|Copied|Renamed|Deleted|Restored)(?: so far)?: ([\d,]+) object", answer.text):
            outcome.done = int(done[1].replace(",", ""))
        for name, reason in re.findall(r'<li><strong>(.*?)</strong> <span class="quiet">(.*)</span>', answer.text):
            outcome.failures[prefix + text_of(name)] = text_of(reason)
        form = hidden_fields(answer)
        if "progress" not in dict(form) or '<p class="alert">' in answer.text:
            return outcome
