"""An operator rewinds a bucket, and undoes that."""

import datetime


def test_a_bucket_is_rewound_after_a_plan(tab, server):
    bucket = server.container("--versioning", "unlimited")
    server.put(bucket, "doc", b"good")
    micros = server.cli("bucket", "show", bucket)["modified"]
    for name in "doc", "docs", "other":
        server.put(bucket, name, b"bad")
    tab.open(f"settings?container={bucket}")
    then = datetime.datetime(1970, 1, 1) + datetime.timedelta(microseconds=micros)
    tab.page.get_by_label("Time in UTC").fill(str(then))
    tab.page.get_by_label("Prefix").fill("doc")
    tab.press("Plan a rewind")
    tab.says("Nothing has changed yet")
    tab.check("rewind")
    assert server.get(bucket, "doc") == b"bad"

    tab.press("Rewind")
    tab.says("undoes this one")
    assert (server.names(bucket), server.get(bucket, "doc")) == (["doc", "other"], b"good")
    tab.press("Undo…", "Rewind")
    tab.says("undoes this one")
    assert (server.names(bucket), server.get(bucket, "doc")) == (["doc", "docs", "other"], b"bad")


def test_a_rewind_stops_at_permanently_deleted_versions(tab, server):
    bucket = server.container("--versioning", "unlimited")
    server.put(bucket, "doc", b"good")
    micros = server.cli("bucket", "show", bucket)["modified"]
    server.put(bucket, "doc", b"bad")
    server.cli("bucket", "purge", bucket, "--keep", "1")
    tab.open(f"settings?container={bucket}")
    then = datetime.datetime(1970, 1, 1) + datetime.timedelta(microseconds=micros)
    tab.page.get_by_label("Time in UTC").fill(str(then))
    tab.press("Plan a rewind")
    tab.says("Cannot rewind completely")
    tab.forgive("409")
    tab.press("Plan without those versions…", "Rewind")
    tab.says("without the permanently deleted versions")
    assert server.names(bucket) == []
