"""The systemd units that read chunks, under this machine's systemd in a container without a network."""

import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from support.image import ROOT, podman, run
from support.waiting import wait_until

NAME = "systemd"
UNITS = "etc/systemd/system"
SECRET = "/etc/cairn/secret"
CLUSTER = """
[meta]
listen = "127.0.0.1:7800"
[metadata]
default_policy = "SINGLE"
[chunk]
listen = "127.0.0.1:7801"
meta = ["127.0.0.1:7800"]
volumes = ["/disks/a"]
"""


def shell(script: str) -> str:
    return podman("exec", "--env=CAIRN_CREDENTIALS=/var/lib/cairn/credentials.toml", NAME, "sh", "-ec", script)


@pytest.fixture
def root(tmp_path: Path) -> Path:
    """Starts a systemd that knows only Cairn's units, and returns its root directory."""
    tmp_path.chmod(0o755)
    for directory in (UNITS, "etc/cairn", "var/lib", "var/log", "var/tmp", "programs"):
        (tmp_path / directory).mkdir(parents=True)
    for directory in ("bin", "lib", "lib64"):
        (tmp_path / directory).symlink_to(f"usr/{directory}")
    shutil.copy(os.environ["CAIRN_TEST_STATIC_BIN"], tmp_path / "programs/cairn")
    for unit in ROOT.glob("deploy/*.service"):
        shutil.copy(unit, tmp_path / UNITS)
    for target in ("default", "sysinit"):
        (tmp_path / UNITS / f"{target}.target").write_text("[Unit]\n")
    (tmp_path / UNITS / "service.d").mkdir()
    (tmp_path / UNITS / "service.d/log.conf").write_text("[Service]\nStandardOutput=append:/var/log/units\n")
    (tmp_path / "etc/passwd").write_text("root:x:0:0::/root:\ncairn:x:900:900::/nonexistent:\n")
    (tmp_path / "etc/group").write_text("root:x:0:\ncairn:x:900:\n")
    podman(
        "run", "--detach", "--tty", f"--name={NAME}", "--network=none", "--systemd=always",
        # The units have mount namespaces.
        "--cap-add=SYS_ADMIN",
        f"--env=SYSTEMD_UNIT_PATH=/{UNITS}", "--env=SYSTEMD_GENERATOR_PATH=/nonexistent",
        "--volume=/usr:/usr:ro", f"--volume={tmp_path}/programs:/usr/local/bin:ro", "--tmpfs=/disks",
        "--rootfs", str(tmp_path), "/lib/systemd/systemd",
    )
    is_running = ("podman", "exec", NAME, "systemctl", "is-system-running")
    wait_until("systemd runs", lambda: run(*is_running, check=False).returncode == 0, seconds=30)
    # LoadCredential= needs shared mounts, which systemd sets up only outside containers.
    shell("mount --make-shared /run")
    shell("install -d -o cairn /disks/a")
    return tmp_path


def trace_download(root: Path, role: str) -> str:
    """Stores and downloads an object, and returns the daemon's calls of `openat2`."""
    data = os.urandom(1 << 20)
    (root / "sent").write_bytes(data)
    shell("cairn cluster status --wait 30s || cat /var/log/units; cairn object put --create-bucket bucket object /sent")
    (process,) = re.findall(rf"(\d+)\s+/usr/local/bin/cairn {role}", podman("top", NAME, "hpid", "args"))
    command = ["strace", "--follow-forks", "--trace=openat2", f"--attach={process}", f"--output={root}/calls"]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as strace:
        try:
            assert strace.stderr and "attached" in strace.stderr.readline()
            shell("cairn object get bucket object /received")
        finally:
            strace.terminate()
    assert (root / "received").read_bytes() == data
    return (root / "calls").read_text()


def assert_opens_from_cache(calls: str) -> None:
    assert re.search(r"\) += \d+$", calls, re.MULTILINE), calls


def test_a_chunk_server_opens_chunks_from_the_cache(root: Path) -> None:
    (root / "etc/cairn/cairn.toml").write_text(CLUSTER)
    shell(f"""
        cairn secret new {SECRET}
        systemctl start cairn-meta cairn-chunk
        cairn ready 127.0.0.1:7801 --wait 30s || cat /var/log/units
        cairn user create root --role operator --secret-file {SECRET} --meta 127.0.0.1:7800 --out $CAIRN_CREDENTIALS
    """)
    assert_opens_from_cache(trace_download(root, "chunk"))


def test_the_server_of_the_manual_opens_chunks_from_the_cache(root: Path) -> None:
    page = (ROOT / "deploy/docs/install/single-server.md").read_text()
    shell(re.findall(r"```sh\n(chown.*?)```", page, re.DOTALL)[0])
    (root / "etc/cairn/cairn.toml").write_text('[server]\nvolumes = ["/disks/a"]\n')
    shell("systemctl start cairn-server")
    assert_opens_from_cache(trace_download(root, "server"))


def test_the_server_opens_the_store_that_a_dynamic_user_has_left(root: Path) -> None:
    (root / "etc/cairn/cairn.toml").touch()
    drop_in = root / UNITS / "cairn-server.service.d/dynamic.conf"
    drop_in.parent.mkdir()
    drop_in.write_text("[Service]\nUser=\nDynamicUser=yes\n")
    shell("systemctl daemon-reload; systemctl start cairn-server")
    trace_download(root, "server")
    shell("systemctl stop cairn-server")
    drop_in.unlink()
    shell("""
        systemctl daemon-reload
        systemctl start cairn-server
        cairn ready --wait 30s || cat /var/log/units
        cairn object get bucket object /kept
    """)
    assert (root / "kept").read_bytes() == (root / "sent").read_bytes()
