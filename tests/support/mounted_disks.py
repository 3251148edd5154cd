"""Disks in memory, each with a file system of its own. The test must declare that it needs `mounts`."""

import itertools
import subprocess
import tempfile
from pathlib import Path
from typing import Self


class MountedDisks:
    """Mount points below `root`. A disk keeps its files while it is unmounted, until it is replaced."""

    def __init__(self, root: Path, count: int, size: str = "300m") -> None:
        self.root, self.size = root, size
        self.paths: list[Path] = []
        self.mounted: set[Path] = set()
        # Where each path's file system is also mounted, so that it outlives an unmount.
        self._devices: dict[Path, Path] = {}
        self._initial_count = count

    def __enter__(self) -> Self:
        try:
            for _ in range(self._initial_count):
                self.add()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        for path in self.paths:
            self.destroy(path)

    def add(self) -> Path:
        path = self.root / f"disk{len(self.paths) + 1}"
        path.mkdir()
        self.paths.append(path)
        self.replace(path)
        return path

    def replace(self, path: Path) -> None:
        """Mounts an empty disk."""
        self.destroy(path)
        device = Path(tempfile.mkdtemp(prefix="device-", dir=self.root))
        # Private, or the unmount of one path would reach the other.
        options = ["--make-private", "-t", "tmpfs", "-o", f"size={self.size}"]
        subprocess.run(["mount", *options, "none", device], check=True)
        self._devices[path] = device
        self.mount(path)

    def move(self, source: Path, target: Path) -> None:
        """Mounts the disk of `source` at `target` instead, which must have none."""
        self.unmount(source)
        self._devices[target] = self._devices.pop(source)
        self.mount(target)

    def destroy(self, path: Path) -> None:
        self.unmount(path)
        if device := self._devices.pop(path, None):
            subprocess.run(["umount", "--lazy", device], check=True)

    def destroy_and_shift(self, path: Path) -> None:
        """Each later disk moves one path up, as after a reboot with device names in fstab."""
        self.destroy(path)
        for free, following in itertools.pairwise(self.paths[self.paths.index(path):]):
            self.move(following, free)

    def is_destroyed(self, path: Path) -> bool:
        return path not in self._devices

    def mount(self, path: Path) -> None:
        subprocess.run(["mount", "--bind", self._devices[path], path], check=True)
        self.mounted.add(path)

    def unmount(self, path: Path) -> None:
        if path in self.mounted:
            subprocess.run(["umount", "--lazy", path], check=True)
            self.mounted.remove(path)


class SystemDisk:
    """An ext4 at `path`, which can fail under a running server."""

    def __init__(self, image: Path, path: Path) -> None:
        self.image, self.path = image, path

    def __enter__(self) -> Self:
        self.path.mkdir(exist_ok=True)
        subprocess.run(["mkfs.ext4", "-q", "-J", "size=4", "-E", "nodiscard", self.image, "1G"], check=True)
        subprocess.run(["mount", "-o", "loop,noinit_itable", self.image, self.path], check=True)
        # The loop device keeps the file until the unmount.
        self.image.unlink()
        (self.path / "lost+found").rmdir()
        self.path.chmod(0o700)
        return self

    def __exit__(self, *_: object) -> None:
        subprocess.run(["umount", "--lazy", self.path], check=True)

    def fail(self) -> None:
        """From now on every read and write fails, also of the page cache."""
        subprocess.run(["xfs_io", "-x", "-c", "shutdown", self.path], check=True)

    def replace(self) -> None:
        """Mounts an empty disk."""
        self.__exit__()
        self.__enter__()
