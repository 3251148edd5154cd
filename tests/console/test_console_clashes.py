"""A file and a folder of one name within the target of a copy or a move."""

import re

import pytest

from support.console import ConsoleSession, chosen, hidden_fields, run_rounds
from support.store import User


@pytest.mark.parametrize("page", ["move", "copy"])
@pytest.mark.parametrize("is_search", [False, True])
def test_everything_is_transferred_and_each_clash_is_named(main: User, bucket: str, page: str, is_search: bool) -> None:
    # A source that has both is not the transfer's doing.
    sources = ["d/both", "d/both/x", "d/file", "d/folder/x", "d/free"]
    for name in *sources, "to/d/both", "to/d/file/x", "to/d/folder":
        main.s3.put_object(Bucket=bucket, Key=name, Body=b"data")
    browser = ConsoleSession(main.store, main.name, bucket, main.password)
    browser.params["account"] = main.account
    selected = dict(hidden_fields(browser.get("folder?search=d/")))["chosen"] if is_search else chosen("d/")
    outcome = run_rounds(browser, page, [selected], to_prefix="to", taken="replace")
    assert outcome.done == len(sources) and "<h1>A file and a folder have one name" in outcome.page
    assert re.findall(r"<li><strong><bdi>(.*?)</bdi></strong>\n", outcome.page) == ["to/d/file", "to/d/folder"]
