"""Injects faults into a cluster under a mixed load, heals it, and verifies every object, counter and chunk."""

import argparse
import contextlib
import json
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections import Counter
from pathlib import Path

from hosts import HOSTS, Disk, HostCluster
from load import ACCOUNT, RandomWriter, expect_account

from support import build
from support.bridge import isolate, run
from support.daemon import Daemon
from support.waiting import Failed, expect, wait_until
from support.writers import under_load


class Faults:
    """Each fault ends before the next begins. Data is destroyed only while every object has full redundancy."""

    def __init__(self, cluster: HostCluster, seed: int) -> None:
        self.cluster, self.random, self.replaced = cluster, random.Random(seed), 0
        self.kinds = [self.kill, self.kill, self.freeze, self.flip_bits, self.remove_disk]
        self.kinds += [self.partition, self.fill_disk, self.fail_disk] * isolate()

    def wait_a_while(self) -> None:
        time.sleep(self.random.uniform(2, 12))

    def daemon(self) -> Daemon:
        return self.random.choice(self.cluster.daemons)

    def disk(self) -> tuple[int, Disk]:
        host = self.random.randrange(HOSTS)
        return host, self.random.choice(self.cluster.disks[host])

    def heal(self) -> None:
        wait_until("a scrub starts", lambda: not self.cluster.root.run("worker", "run", "scrub").returncode)
        self.cluster.root.cli("cluster", "health", "--require-full-redundancy", "--wait", "200s")

    def kill(self) -> None:
        (daemon := self.daemon()).kill()
        self.wait_a_while()
        self.cluster.restart(daemon)

    def freeze(self) -> None:
        (process := self.daemon().process).send_signal(signal.SIGSTOP)
        self.wait_a_while()
        process.send_signal(signal.SIGCONT)

    def partition(self) -> None:
        run(f"ip link set to{(host := self.random.randint(1, HOSTS))} nomaster")
        self.wait_a_while()
        run(f"ip link set to{host} master hub")

    def fill_disk(self) -> None:
        filler = self.disk()[1].path / "filler"
        subprocess.run(["fallocate", "-l", "1G", filler], capture_output=True, check=False)
        self.wait_a_while()
        filler.unlink()

    def fail_disk(self) -> None:
        self.heal()
        host, disk = self.disk()
        disk.fail()
        self.wait_a_while()
        (server := self.cluster.chunks[host]).stop()
        disk.repair()
        self.cluster.restart(server)

    def flip_bits(self) -> None:
        self.heal()
        for chunk in self.random.sample(chunks := self.disk()[1].chunks(), min(20, len(chunks))):
            with contextlib.suppress(FileNotFoundError), chunk.open("r+b") as file:
                byte = file.read(1)[0]
                file.seek(0)
                file.write(bytes([byte ^ 1]))
        self.cluster.root.cli("worker", "run", "scrub", "--wait", "200s")

    def remove_disk(self) -> None:
        self.heal()
        host, disk = self.disk()
        disk.destroy()
        self.wait_a_while()
        self.replaced += 1
        disks = self.cluster.disks[host]
        disks[disks.index(disk)] = Disk(self.cluster.directory / f"new{self.replaced}")
        self.cluster.write_settings(host)
        self.cluster.chunks[host].process.send_signal(signal.SIGUSR1)
        disk.pull()


def verify_chunks(cluster: HostCluster, objects: list[tuple[str, str]]) -> str:
    """Checks that every referenced chunk is on its disk, the census counts exactly these, and orphans are deleted."""
    store = cluster.root
    wait_until("all small objects are packed", lambda: not store.cli("cluster", "health")["waiting"], pause=1)
    store.cli("worker", "set", "packs", "--pause", "1h")
    for worker in ("scrub", "comparison"):
        store.cli("worker", "run", worker, "--wait", "200s")
    store.cli("cluster", "health", "--require-full-redundancy", "--wait", "200s")
    located = (store.cli("object", "locate", *names, "-a", ACCOUNT)["chunks"] for names in objects)
    named = {(chunk["volume"], chunk["chunk"]) for chunks in located for chunk in chunks}
    disks = {json.loads((disk.path / "volume.json").read_text())["id"]: disk for disk in cluster.all_disks()}

    def files() -> set[tuple[int, str]]:
        return {(volume, chunk.name) for volume, disk in disks.items() for chunk in disk.chunks()}

    expect(named <= files(), f"chunks are missing: {list(named - files())[:10]}")
    counted = Counter({volume: store.cli("volume", "show", str(volume))["load"]["chunks"] for volume in disks})
    expect(counted == Counter(volume for volume, _ in named), f"the census counts {counted} of {len(named)} chunks")
    try:
        wait_until("all orphans are deleted", lambda: files() == named, pause=2)
    except Failed as failure:
        left, gone = sorted(files() - named), sorted(named - files())
        (cluster.directory / "workers.json").write_text(json.dumps(store.cli("worker", "list")))
        raise Failed(f"{failure}; {len(left)} are left: {left[:20]}, {len(gone)} lost: {gone[:20]}") from None
    return f"{len(named)} chunks"


def run_chaos(binary: str, scratch: Path, seconds: float, seed: int) -> None:
    with contextlib.ExitStack() as stack:
        cluster = HostCluster(binary, scratch, stack)
        store, faults, done = cluster.root, Faults(cluster, seed), Counter[str]()
        store.cli("worker", "set", "comparison", "--period", "20s")
        store.cli("worker", "set", "backup", "--pause", "1d")  # the final check expects only the writers' chunks
        token = cluster.create_swift_admin(ACCOUNT, "the key of the chaos")
        writers = [RandomWriter(number, seed, store.swift, token) for number in range(4)]

        def progress() -> str:
            changes, errors = sum(it.acknowledged for it in writers), sum(len(it.errors) for it in writers)
            return f"{changes} changes and {errors} failed requests"

        end = time.monotonic() + seconds
        with under_load(writers):
            while time.monotonic() < end:
                for fault in faults.random.sample(faults.kinds, len(faults.kinds)):
                    time.sleep(2)
                    print(f"{fault.__name__}, after {progress()}", flush=True)
                    done[fault.__name__] += 1
                    fault()
        faults.heal()
        print(f"faults: {dict(done)}\n{progress()}", flush=True)
        sizes = {place: size for writer in writers for place, size in writer.verify().items()}
        expect_account(store.swift, token, list(sizes.values()))
        print(f"verified: {len(sizes)} objects, their counters, and {verify_chunks(cluster, list(sizes))}")


def main() -> None:
    parser = argparse.ArgumentParser("tests/run --long chaos", description=__doc__)
    parser.add_argument("--binary", type=Path, help="the binary to test (default: $CAIRN_TEST_BIN)")
    parser.add_argument("--minutes", type=float, default=5, help="minimum duration of the faults (default: 5)")
    parser.add_argument("--seed", type=int, default=random.randrange(10**6), help="seeds the faults and the data")
    options = parser.parse_args()
    # Cargo could download nothing from within the namespaces.
    binary = options.binary or Path(build.binary())
    if not isolate():
        print("cannot create namespaces: skipping network partitions and full or read-only disks", file=sys.stderr)
    scratch = tempfile.mkdtemp(prefix="cairn-chaos-")
    print(f"seed {options.seed}", flush=True)
    try:
        run_chaos(str(binary.resolve()), Path(scratch), options.minutes * 60, options.seed)
    except Failed as failure:
        sys.exit(f"FAILED: {failure}\nLogs are in {scratch}")
    shutil.rmtree(scratch)


if __name__ == "__main__":
    main()
