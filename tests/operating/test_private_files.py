"""No other user of the machine can read a store's files, whatever the umask."""

import os
from pathlib import Path

from support.store import Store

OTHERS = 0o077


def test_a_store_is_private_and_a_start_closes_an_open_one(tmp_path: Path) -> None:
    volumes = [tmp_path / name for name in "abc"]
    for volume in volumes:
        volume.mkdir()
        volume.chmod(0o755)
    before = os.umask(0)
    try:
        with Store(*(f"--volume={volume}" for volume in volumes)) as store:
            user = store.user()
            user.s3.put_object(Bucket=user.bucket(), Key="k", Body=bytes(300_000))
            store.stop()
            data = Path(store.data)
            tops = [data / "meta", *(entry for volume in volumes for entry in volume.iterdir())]
            paths = [*tops, *(path for top in tops for path in top.rglob("*"))]
            assert [path for path in paths if path.stat().st_mode & OTHERS] == []

            # Earlier releases left these modes. Only the secret's shares were private.
            for path in tops:
                if path.is_dir():
                    path.chmod(0o755)
            store.start()
            store.stop()
            assert [path for path in tops if path.stat().st_mode & OTHERS] == []
            assert {volume.stat().st_mode & 0o777 for volume in volumes} == {0o755}
    finally:
        os.umask(before)
