"""What tests can need, by the names that they give to `needs`.

A program of the system is looked for on the PATH. Only if it is missing does its Debian package matter.
"""

import glob
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from pathlib import Path

from runner import installing
from runner.installing import TESTS, Missing, cached, conda, find_program, pip, run, succeeds, virtual_environment

# Variables to set. The value of PATH and of PYTHONPATH is a directory to put first.
Environment = dict[str, str]


@dataclass(frozen=True)
class Tool:
    # Debian's packages, separated by blanks, that are installed unless `is_present`.
    packages: str = ""
    is_present: Callable[[], object] = lambda: True
    # Installs the rest, or raises `Missing`.
    prepare: Callable[[], Environment] = dict


def programs(names: str, packages: str = "", prepare: Callable[[], Environment] = dict) -> Tool:
    return Tool(packages or names, lambda: all(map(find_program, names.split())), prepare)


def from_conda(name: str, *packages: str) -> Tool:
    return Tool(prepare=lambda: {"PATH": str(conda(name, *packages) / "bin")})


def root() -> Environment:
    if os.geteuid():
        raise Missing("needs root")
    return {}


def mounts() -> Environment:
    """Tries a mount, because a container's root may not mount."""
    root()
    with tempfile.TemporaryDirectory() as directory:
        image, mount_point = Path(directory, "image"), Path(directory, "mounted")
        with image.open("wb") as file:
            file.truncate(16 << 20)
        mount_point.mkdir()
        is_formatted = succeeds(find_program("mkfs.ext4") or "mkfs.ext4", "-q", "-F", image)
        if not (is_formatted and succeeds("mount", "-o", "loop", image, mount_point)):
            raise Missing("loop devices cannot be mounted here")
        run("umount", mount_point)
    return {}


def namespaces() -> Environment:
    as_root = ["--map-root-user"] if os.geteuid() else []
    if not succeeds("unshare", "--net", "--mount", *as_root, "true"):
        raise Missing("network namespaces cannot be created here")
    return {}


def fuse() -> Environment:
    if not os.access("/dev/fuse", os.W_OK):
        raise Missing("/dev/fuse is not writable")
    return {}


def python_311() -> str | None:
    """The requirements are pinned for 3.11, the oldest Python of the module `cairn`. 3.13 also lacks lib2to3."""
    python = find_program("python3.11")
    check = "import ensurepip, lib2to3, os, sysconfig; os.stat(sysconfig.get_path('include') + '/Python.h')"
    return python if python and succeeds(python, "-c", check) else None


def base_python() -> str:
    return python_311() or str(conda("python", "python=3.11") / "bin/python")


def clients_python() -> Path:
    return virtual_environment("clients", base_python(), TESTS / "requirements.txt", "--require-hashes") / "python"


def python_tool(prepare: Callable[[], Environment]) -> Tool:
    def is_present() -> bool:
        return bool(python_311()) or not installing.may_use_apt()

    return Tool("python3.11 python3.11-venv python3.11-dev python3-lib2to3", is_present, prepare)


def other_python(suite: str, *options: str, parent: Path = TESTS) -> Tool:
    """The environment of a suite whose versions conflict with tests/requirements.txt."""
    requirements = parent / suite / "requirements.txt"
    return python_tool(lambda: {"PATH": str(virtual_environment(suite, base_python(), requirements, *options))})


# python-cloudfiles' setup.py imports the package, which is Python 2. This stub can be imported instead.
CLOUDFILES_STUB = """\
import sys
import types

package, consts = types.ModuleType("cloudfiles"), types.ModuleType("cloudfiles.consts")
package.consts, consts.__version__ = consts, "1.7.11"
sys.modules.update({"cloudfiles": package, "cloudfiles.consts": consts})
"""


def swift_sources() -> Environment:
    """OpenStack Swift with its functional tests, and python-cloudfiles converted to Python 3."""
    sources, converter = TESTS / "swift/sources.txt", TESTS / "swift/convert_cloudfiles.py"

    def install(directory: Path) -> None:
        (directory / "stub").mkdir(parents=True)
        (directory / "stub/sitecustomize.py").write_text(CLOUDFILES_STUB)
        pip(clients_python(), "download", "--require-hashes", "--no-deps", "--no-build-isolation", "--no-binary=:all:",
            "--dest", directory, "--requirement", sources, environment={"PYTHONPATH": str(directory / "stub")})
        for name in ("swift", "python-cloudfiles"):
            (directory / name).mkdir()
            [archive] = directory.glob(f"{name}-*.tar.gz")
            run("tar", "-xf", archive, "--strip-components", "1", "--no-same-owner", "-C", directory / name)
        run(clients_python(), converter, directory / "python-cloudfiles/cloudfiles", directory / "converted/cloudfiles")

    directory = cached("swift-sources", [sources, converter], install)
    return {"CAIRN_TEST_SWIFT_SOURCE": str(directory / "swift"), "PYTHONPATH": str(directory / "converted")}


def has_recent_node() -> bool:
    if not (find_program("node") and find_program("npm")):
        return False
    version = subprocess.check_output(["node", "--print", "process.versions.node"], text=True)
    return int(version.partition(".")[0]) >= 26


def javascript() -> Environment:
    """Debian's Node.js is too old, so a missing one comes from conda-forge."""
    node = {} if has_recent_node() else {"PATH": str(conda("node", "nodejs=26.10.0") / "bin")}
    files = [TESTS / "clients/javascript" / name for name in ("package.json", "package-lock.json")]

    def install(directory: Path) -> None:
        directory.mkdir()
        for file in files:
            shutil.copy(file, directory)
        run("npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund", "--loglevel", "error", directory=directory,
            environment={"PATH": os.pathsep.join([*node.values(), os.environ["PATH"]])})

    return node | {"NODE_PATH": str(cached("javascript", list(files), install) / "node_modules")}


def prometheus() -> Environment:
    """Only unpacks Debian's package, because its installation would start a service."""
    if find_program("prometheus") and find_program("promtool"):
        return {}

    def install(directory: Path) -> None:
        if not find_program("apt-get"):
            raise Missing("install prometheus and promtool")
        directory.mkdir()
        if installing.may_use_apt():
            installing.apt("apt_get", "update")
        run("apt-get", "-qq", "download", "prometheus", directory=directory)
        [package] = directory.glob("*.deb")
        run("dpkg-deb", "--extract", package, directory)
        package.unlink()

    return {"PATH": str(cached("prometheus", [], install) / "usr/bin")}


def postgres_directory() -> str | None:
    """Debian keeps the server's programs off the PATH."""
    initdb = find_program("initdb") or max(glob.glob("/usr/lib/postgresql/*/bin/initdb"), default=None)
    return initdb and os.path.dirname(initdb)


def faketime_library() -> str | None:
    places = ("/usr/lib*/faketime", "/usr/lib*/*/faketime", "/usr/lib*/libfaketime", "/usr/local/lib/faketime")
    return next((found for place in places for found in glob.glob(f"{place}/libfaketimeMT.so.1")), None)


def minio() -> Environment:
    binary = os.environ.get("CAIRN_TEST_MINIO") or conda("minio", "minio-server=2025.01.20.14.49.07") / "bin/minio"
    return {"CAIRN_TEST_MINIO": str(binary), "PATH": os.path.dirname(binary)}


def minio_2023() -> Environment:
    """The oldest MinIO of conda-forge. It stays off the PATH."""
    return {"CAIRN_TEST_MINIO_2023": str(conda("minio-2023", "minio-server=2023.08.23.10.07.06") / "bin/minio")}


def identity_tools() -> Environment:
    prefix = conda("identity", "vault=2.0.1", "opentofu=1.11.5", "terraform-provider-aws=6.46.0")
    return {"CAIRN_TEST_IDENTITY_TOOLS": str(prefix), "PATH": str(prefix / "bin"), "CHECKPOINT_DISABLE": "1"}


# As conda-forge names them.
KUBERNETES_VERSIONS = (os.environ.get("CAIRN_TEST_KUBERNETES") or "1.29.4 1.34.3").split()


def kubernetes(version: str) -> Tool:
    return from_conda("kubernetes", f"kubernetes-server={version}", "etcd=3.4.16", "kubernetes-helm=4.2.0")


def netavark() -> bool:
    return any(glob.glob("/usr/lib*/podman/netavark")) and any(glob.glob("/usr/lib*/podman/aardvark-dns"))


TOOLS = {
    # Rust links with the C compiler, and the hash function is partly C and assembly.
    "cc": programs("cc", "gcc libc6-dev"),
    "c++": programs("c++", "g++"),
    "python": python_tool(lambda: {"PATH": str(clients_python().parent)}),
    "python-admin-api": other_python("admin-api", "--require-hashes"),
    "python-buckets": other_python("buckets", "--no-compile", "--no-deps"),
    "python-import": other_python("import", "--require-hashes"),
    "python-s3fs": other_python("libraries", "--require-hashes", parent=installing.TREE / "benches"),
    "swift-sources": python_tool(swift_sources),

    "root": Tool(prepare=root),
    "mounts": programs("mount fsfreeze mkfs.ext4 mkfs.xfs xfs_io", "mount e2fsprogs xfsprogs", mounts),
    "namespaces": programs("ip unshare", "iproute2", namespaces),
    "fuse": Tool(prepare=fuse),

    **{name: programs(name) for name in
       "chromium curl git haproxy jq mmdebstrap openssl pgbackrest rclone restic shellcheck sqlite3 strace".split()},
    "aarch64": Tool("gcc-aarch64-linux-gnu libc6-dev-arm64-cross qemu-user",
                    lambda: find_program("aarch64-linux-gnu-gcc") and find_program("qemu-aarch64")
                    and os.path.exists("/usr/aarch64-linux-gnu/lib/libc.a")),
    "aws": programs("aws", "awscli"),
    "bindfs": programs("bindfs", prepare=fuse),
    "binutils": programs("objcopy readelf", "binutils"),
    "ceph": programs("radosgw ceph-mon ceph-osd"),
    "dpkg": programs("dpkg-deb", "dpkg"),
    "exfat": programs("mkfs.exfat mount.exfat-fuse", "exfatprogs exfat-fuse", fuse),
    "faketime": Tool("libfaketime", faketime_library, lambda: {"CAIRN_TEST_FAKETIME": str(faketime_library())}),
    "fonts": Tool("fonts-dejavu-core", lambda: glob.glob("/usr/share/fonts/**/DejaVuSans.ttf", recursive=True)),
    "javascript": Tool(prepare=javascript),
    "nft": programs("nft", "nftables"),
    "podman": Tool("podman runc netavark aardvark-dns iptables ca-certificates",
                   lambda: find_program("podman") and netavark(), root),
    "postgres": Tool("postgresql", postgres_directory, lambda: {"PATH": str(postgres_directory())}),
    "prometheus": Tool(prepare=prometheus),
    "systemd": programs("systemd-analyze", "systemd"),
    "tcpdump": programs("tcpdump", "tcpdump"),
    "xz": programs("xz", "xz-utils"),

    "actionlint": from_conda("actionlint", "actionlint=1.7.12"),
    "compose": from_conda("compose", "docker-compose=5.5.1"),
    "garage": from_conda("garage", "garage=2.2.0"),
    "identity": Tool(prepare=identity_tools),
    **{f"kubernetes-{version}": kubernetes(version) for version in KUBERNETES_VERSIONS},
    "litestream": from_conda("litestream", "litestream=0.5.10"),
    "mc": from_conda("mc", "minio-client=2025.08.13.08.35.41"),
    "minio": Tool(prepare=minio),
    "minio-2023": Tool(prepare=minio_2023),
    "s5cmd": from_conda("s5cmd", "s5cmd=2.3.0"),
    "seaweedfs": from_conda("seaweedfs", "seaweedfs=4.18"),
    "tofu": from_conda("opentofu", "opentofu=1.11.5"),
}


@dataclass
class Toolbox:
    """The tools of one run."""

    found: dict[str, Environment] = field(default_factory=dict)
    # Why the others are missing.
    missing: dict[str, str] = field(default_factory=dict)

    def install(self, names: Iterable[str]) -> None:
        new = [name for name in dict.fromkeys(names) if name not in self.found and name not in self.missing]
        if unknown := [name for name in new if name not in TOOLS]:
            sys.exit(f"error: tests/runner/tools.py has no tool {', '.join(unknown)}")
        packages = [package for name in new if not TOOLS[name].is_present() for package in TOOLS[name].packages.split()]
        if packages and installing.may_use_apt():
            installing.apt("install_packages", *dict.fromkeys(packages))
        for name in new:
            try:
                if not TOOLS[name].is_present():
                    raise Missing(f"not installed; on Debian, as root: apt-get install {TOOLS[name].packages}")
                self.found[name] = TOOLS[name].prepare()
            except Missing as reason:
                self.missing[name] = str(reason)

    def lacks(self, names: Iterable[str]) -> str | None:
        """Why one of these tools is missing, if any is."""
        return next((f"{name}: {self.missing[name]}" for name in names if name in self.missing), None)

    def environment(self, names: Iterable[str]) -> Environment:
        """The variables for a test that needs these tools. The first tool comes first on the PATH."""
        variables = {"CAIRN_TEST_MISSING": "\n".join(f"{name}: {reason}" for name, reason in self.missing.items())}
        paths: dict[str, list[str]] = {"PATH": [], "PYTHONPATH": [str(TESTS)]}
        for name in names:
            for variable, value in self.found.get(name, {}).items():
                if variable in paths:
                    paths[variable].append(value)
                else:
                    variables[variable] = value
        paths["PATH"] += [os.environ["PATH"], *installing.SYSTEM_PATH]
        return variables | {variable: os.pathsep.join(dict.fromkeys(path)) for variable, path in paths.items()}
