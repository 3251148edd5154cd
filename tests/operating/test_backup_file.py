"""Which files `cairn backup` replaces."""

from support.store import Store


def test_a_backup_replaces_only_an_earlier_one_of_its_cluster(tmp_path):
    backup, older, notes = (tmp_path / name for name in ("backup", "older", "notes"))
    with Store() as store, Store() as other:
        backup.touch()
        for file in backup, older, backup:
            store.cairn("backup", file)
        other.cairn("backup", foreign := tmp_path / "foreign")
        kept = backup.read_bytes()
        assert b"another cluster" in other.cairn("backup", backup, code=2)
        assert b"another cluster" in other.cairn("backup", "--offline", foreign, "--out", backup, code=2)
        assert b"is newer" in store.cairn("backup", "--offline", older, "--out", backup, code=2)
        assert backup.read_bytes() == kept
        notes.write_text("CAIRO")
        assert b"is not a backup" in store.cairn("backup", notes, code=2)
    assert not list(tmp_path.glob(".cairn-backup-*"))
